// The commands backups and restore. The command line of varve does the work, on a node.
import { nodeNames, readOutputs } from './cluster.mjs'
import { DeployError } from './commands.mjs'
import { ask, untilServing } from './lifecycle.mjs'
import { inRegion, runOnNodes } from './ssm.mjs'

const volume = '/var/lib/varve'
const downloadSeconds = 12 * 3_600
const serviceSeconds = 180

const quoted = (word) => `'${word.replaceAll("'", "'\\''")}'`
const varveLine = (verb, ...words) => `varve ${verb} ${words.map(quoted).join(' ')} -f /etc/varve/config.yaml`

/** The backups that nodes without an archive have copied to S3, the oldest first. A name has node, series and id. */
function readNodeBackups(commands, outputs) {
  const bucket = outputs.backup_bucket
  const query = ['--prefix', 'node', '--query', "Contents[?ends_with(Key, '.catalogue')]", '--output', 'json']
  const text = commands.ask('aws', ['s3api', 'list-objects-v2', ...inRegion(outputs), '--bucket', bucket, ...query], '')
  if (commands.isDry) return [{ name: '<backup>', url: `s3://${bucket}/<node>/<series>`, id: '<id>', time: '<time>' }]
  const backups = (JSON.parse(text || 'null') ?? []).flatMap(({ Key: key, LastModified: time }) => {
    const [, series, id] = /^(node\d+\/\w+)\/backups\/0*(\d+)\.catalogue$/.exec(key) ?? []
    return series === undefined ? [] : { name: `${series}/${id}`, url: `s3://${bucket}/${series}`, id, time }
  })
  return backups.sort((a, b) => Date.parse(a.time) - Date.parse(b.time) || a.id - b.id)
}

const upgrade = 'scripts/deploy.sh apply --replace-nodes'
const olderNodes = ({ outdated_nodes: names }) =>
  names.length === 0 ? '' : ` Nodes of varve 0.2.0 cannot read S3. Remove terraform/artefact/, and run: ${upgrade}`

function readArchiveOutputs(commands) {
  commands.need('terraform', 'aws')
  const outputs = readOutputs(commands)
  if (outputs.archive_url !== undefined) return outputs
  throw new DeployError(`This cluster has no archive. Remove terraform/artefact/, and run: ${upgrade}`)
}

export async function backups(commands) {
  const outputs = readArchiveOutputs(commands)
  for (const { name, time } of readNodeBackups(commands, outputs)) console.log(`${time}  ${name}`)
  // SSM returns only the first 24 000 characters, and the newest entries are last.
  const line = `listed=$(${varveLine('backups', outputs.archive_url)}) && echo "$listed" | tail -n 150`
  const answers = [...(await runOnNodes(commands, outputs, nodeNames, line, { isEnough: ({ ok }) => ok }))]
  const [, listed] = answers.find(([, { ok }]) => ok) ?? []
  if (listed === undefined) {
    const causes = answers.map(([node, { text }]) => `${node}: ${text}\n`).join('')
    throw new DeployError(`${causes}No node can read the archive.${olderNodes(outputs)}`)
  }
  if (!commands.isDry) console.log(listed.output || 'The archive is empty. Look at: scripts/deploy.sh logs leader')
}

/** The URL and the flags for `varve restore`. */
function sourceOf(commands, outputs, options) {
  const flags = ['time', 'sequence', 'backup'].filter((name) => options[name] !== undefined)
  if (flags.length > 1) throw new DeployError('Give only one of --time, --sequence and --backup.', 2)
  if (/local/i.test(options.time ?? ''))
    throw new DeployError(
      'A node reads the time, so "local" is not your zone. Give UTC or an offset such as +01:00.',
      2
    )
  if (!options.backup?.includes('/')) return [outputs.archive_url, ...flags.map((name) => `--${name}=${options[name]}`)]
  const backup = readNodeBackups(commands, outputs).find(({ name }) => commands.isDry || name === options.backup)
  if (backup === undefined)
    throw new DeployError(`There is no backup ${options.backup}. List them with: scripts/deploy.sh backups`, 2)
  return [backup.url, `--backup=${backup.id}`]
}

/** The cluster keeps running until the backup is downloaded and verified. Its data is renamed, not deleted. */
export async function restore(commands, options) {
  const outputs = readArchiveOutputs(commands)
  const [url, ...flags] = sourceOf(commands, outputs, options)
  if (options['allow-plain']) flags.push('--allow-plain')
  const step = async (title, nodes, line, advice, seconds = serviceSeconds) => {
    if (!commands.isDry) console.log(title)
    const answers = await runOnNodes(commands, outputs, nodes, line, { seconds })
    const failed = [...answers].filter(([, { ok }]) => !ok && !commands.isDry)
    if (failed.length > 0)
      throw new DeployError([...failed.map(([node, { text }]) => `${node}: ${text}`), advice].join('\n'))
    return answers
  }
  const [first] = nodeNames
  const { name: cluster } = outputs.settings
  const restored = `${volume}/restored`
  const fetch = `rm -rf ${restored} && ${varveLine('restore', url, restored, ...flags)} && chown -R varve:varve ${restored}`
  const unchanged = 'The cluster is unchanged.'
  // A node that misses a step would return with the data of the old cluster.
  const checkNodes = () =>
    step('Checking the nodes.', nodeNames, `mountpoint ${volume}`, `A restore needs all nodes. ${unchanged}`)
  await checkNodes()
  const fetched = await step(
    `${first} downloads and verifies ${url}.`,
    [first],
    fetch,
    unchanged + olderNodes(outputs),
    downloadSeconds
  )
  if (!commands.isDry) {
    console.log(fetched.get(first).text)
    if (
      (await ask(`This backup will replace all data of the cluster. Type its name (${cluster}) to go on: `)) !== cluster
    ) {
      await step('Removing the download.', [first], `rm -r ${restored}`, unchanged)
      throw new DeployError(unchanged)
    }
  }
  await checkNodes()
  const before = `${volume}/data-before-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}`
  const again = 'Nodes are stopped, and no data is deleted. Remove the cause and run this command again.'
  await step('Stopping the nodes.', nodeNames, 'systemctl stop varve', again)
  await step(
    `Moving their data to ${before}.`,
    nodeNames,
    `test ! -e ${volume}/data || mv -T ${volume}/data ${before}`,
    again
  )
  await step(`${first} takes the backup.`, [first], `mv -T ${restored} ${volume}/data`, again)
  await step('Starting the nodes as a new cluster.', nodeNames, 'systemctl start varve', again)
  await untilServing(commands, outputs)
  if (!commands.isDry)
    console.log(`The backup is restored. Delete ${before} on each node when you have checked the data.`)
}
