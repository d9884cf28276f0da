// The commands backups and restore. The command line of varve does the work, on a node.
import { healthLine, nodeNames, readOutputs } from './cluster.mjs'
import { DeployError } from './commands.mjs'
import { ask, untilServing } from './lifecycle.mjs'
import { inRegion, runOnNodes } from './ssm.mjs'

const volume = '/var/lib/varve'
const downloadSeconds = 12 * 3_600
const serviceSeconds = 180
const roomFactor = 1.1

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

function readArchiveOutputs(commands) {
  commands.need('terraform', 'aws')
  return readOutputs(commands)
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
    throw new DeployError(`${causes}No node can read the archive.`)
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

const [first, ...others] = nodeNames
const data = `${volume}/data`
const restored = `${volume}/restored`
const sizeLine = `du --summarize --block-size=1 ${restored}`

/** The sum of the numbers in an answer; undefined if it has none. */
const bytesIn = ({ output }) => output.match(/\d+/g)?.reduce((sum, bytes) => sum + Number(bytes), 0)

/**
 * The cluster keeps running until the backup is downloaded and verified. Its data is then renamed. With --delete-data it
 * is deleted, and that of the first node already before the download.
 */
class Restore {
  #commands
  #outputs
  /** What a failure leaves behind. */
  #state = 'The cluster is unchanged.'

  constructor(commands, outputs) {
    this.#commands = commands
    this.#outputs = outputs
  }

  /** A node that misses a step would return with the data of the old cluster. */
  checkNodes() {
    return this.#step('Checking the nodes.', nodeNames, `mountpoint ${volume}`, 'A restore needs all nodes.')
  }

  /** Returns the minimum size of the backup. */
  async findBackup(url, flags) {
    const line = varveLine('restore', url, restored, ...flags, '--dry-run', '--json')
    const answers = await this.#step('Looking for the backup.', [first], line)
    return this.#commands.isDry ? 0 : JSON.parse(answers.get(first).output).bytes
  }

  async emptyFirstNode() {
    if (!(await this.#confirms(`${first} will stop and delete its data, to make room for the backup.`)))
      throw new DeployError(this.#state)
    const advice = `The others may lack its data. Enlarge the volumes, or stop varve on ${first} and delete ${data} yourself.`
    await this.#step(
      `Checking that ${first} can stop.`,
      [first],
      `test ! -e ${data} || ${healthLine('canstop')}`,
      advice
    )
    this.#state = `${first} is stopped, and the others keep their data. Run this command again, or on ${first}: sudo rm -rf ${restored} ${data} && sudo systemctl start varve`
    await this.#step(`Emptying ${first}.`, [first], `systemctl stop varve && rm -rf ${data}`)
  }

  /** `varve restore` continues an incomplete download, which has the file RESTORE.tmp. */
  async download(url, flags) {
    // The nodes may still run 0.8.0, which takes the archive over without the flag.
    const takeover = '$(varve restore --help | grep -om1 -e --take-over-archive)'
    const line = `test -e ${restored}/RESTORE.tmp || rm -rf ${restored} && ${varveLine('restore', url, restored, ...flags)} ${takeover} && chown -R varve:varve ${restored}`
    const advice = `What has arrived may be left in ${restored} for the next attempt. If the volume is too small, use --delete-data.`
    const answers = await this.#step(`${first} downloads and verifies ${url}.`, [first], line, advice, downloadSeconds)
    this.#say(answers.get(first).text)
  }

  /** Before the download. What an earlier attempt has left on the first node counts as room. */
  async checkRoomFor(bytes) {
    const shortage = await this.#shortageOn(nodeNames, bytes)
    if (shortage !== undefined) throw new DeployError(shortage + this.#state)
  }

  /** The log of an archive adds to its base, so only the download shows the whole size. */
  async checkRoomForDownload() {
    const sizes = await this.#step('Measuring the backup.', [first], sizeLine)
    const shortage = await this.#shortageOn(others, bytesIn(sizes.get(first)))
    if (shortage !== undefined) await this.#giveUp(shortage)
  }

  async confirm() {
    if (!(await this.#confirms('This backup will replace all data of the cluster.'))) await this.#giveUp()
  }

  async replaceData(deletesData) {
    const before = `${data}-before-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}`
    this.#state = 'Nodes are stopped. Remove the cause and run this command again.'
    await this.#step('Stopping the nodes.', nodeNames, 'systemctl stop varve')
    await this.#step(`Moving their data to ${before}.`, nodeNames, `test ! -e ${data} || mv -T ${data} ${before}`)
    await this.#step(`${first} takes the backup.`, [first], `mv -T ${restored} ${data}`)
    if (deletesData) {
      this.#state = `${first} has the backup. Do not repeat this command, but run on each node: sudo rm -rf ${before} && sudo systemctl start varve`
      await this.#step('Deleting the old data.', nodeNames, `rm -rf ${before}`)
    }
    await this.#step('Starting the nodes as a new cluster.', nodeNames, 'systemctl start varve')
    await untilServing(this.#commands, this.#outputs)
    this.#say(
      `The backup is restored.${deletesData ? '' : ` Delete ${before} on each node when you have checked the data.`}`
    )
  }

  /** The nodes receive the backup beside their old data, and need some room to work with it. */
  async #shortageOn(nodes, bytes) {
    const line = `df --output=avail --block-size=1 ${volume} && if test -e ${restored}; then ${sizeLine}; fi`
    const rooms = await this.#step('Measuring the free space.', nodes, line)
    const small = nodes.filter((name) => bytesIn(rooms.get(name)) < roomFactor * bytes)
    if (small.length === 0) return undefined
    return `${small.join(', ')}: no room for the backup beside the data. Enlarge the volumes, or use --delete-data. `
  }

  async #giveUp(cause = '') {
    await this.#step('Removing the download.', [first], `rm -r ${restored}`)
    throw new DeployError(cause + this.#state)
  }

  async #confirms(warning) {
    const { name } = this.#outputs.settings
    return this.#commands.isDry || (await ask(`${warning} Type the cluster's name (${name}) to go on: `)) === name
  }

  async #step(title, nodes, line, advice = '', seconds = serviceSeconds) {
    this.#say(title)
    const answers = await runOnNodes(this.#commands, this.#outputs, nodes, line, { seconds })
    const causes = [...answers].filter(([, { ok }]) => !ok).map(([node, { text }]) => `${node}: ${text}`)
    if (causes.length === 0 || this.#commands.isDry) return answers
    throw new DeployError([...causes, advice, this.#state].filter(Boolean).join('\n'))
  }

  #say(text) {
    if (!this.#commands.isDry) console.log(text)
  }
}

export async function restore(commands, options) {
  const outputs = readArchiveOutputs(commands)
  const [url, ...flags] = sourceOf(commands, outputs, options)
  if (options['allow-plain']) flags.push('--allow-plain')
  const deletesData = options['delete-data']
  const steps = new Restore(commands, outputs)
  await steps.checkNodes()
  const bytes = await steps.findBackup(url, flags)
  if (deletesData) await steps.emptyFirstNode()
  else await steps.checkRoomFor(bytes)
  await steps.download(url, flags)
  if (!deletesData) await steps.checkRoomForDownload()
  await steps.confirm()
  await steps.checkNodes()
  await steps.replaceData(deletesData)
}
