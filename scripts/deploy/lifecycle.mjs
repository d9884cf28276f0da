// The commands init, plan, apply and destroy.
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { inRoot } from '../support/project.mjs'
import { checkAccount } from './account.mjs'
import { askNodes, bootLogOf, findOutputs, leaderOf, nameOfMember, nodeNames, readOutputs } from './cluster.mjs'
import { DeployError } from './commands.mjs'
import { ensureSecrets } from './secrets.mjs'
import { checkStop, nextToStop } from './stopping.mjs'

export function init(commands, { terraform }) {
  commands.terraform('init', ...terraform)
  if (!commands.isDry && !existsSync(inRoot('terraform', 'terraform.tfvars')))
    console.log(
      '\nThere is no terraform/terraform.tfvars: all variables have their defaults. terraform.tfvars.example shows them.'
    )
}

export function plan(commands, { terraform }) {
  commands.need('terraform')
  for (const obstacle of checkAccount(commands, variablesIn(terraform)).obstacles) console.error(obstacle)
  ensureArtefact(commands, terraform)
  commands.terraform('plan', ...terraform)
}

export async function apply(commands, { terraform, 'replace-nodes': replaces, force, 'ignore-health': ignoresHealth }) {
  commands.need('terraform', 'aws')
  const { obstacles, hasNodes } = checkAccount(commands, variablesIn(terraform))
  for (const obstacle of obstacles) console.error(obstacle)
  // A change of a running cluster may need no new instance.
  if (obstacles.length > 0 && !hasNodes && !force)
    throw new DeployError('Nothing was created. To try it all the same, add --force.')
  ensureArtefact(commands, terraform)
  const before = ignoresHealth || replacedBy(terraform).length === 0 ? undefined : findOutputs(commands)
  if (before !== undefined) await checkStop(commands, before, replacedBy(terraform))
  commands.terraform('apply', ...terraform)
  const outputs = readOutputs(commands)
  ensureSecrets(commands, outputs)
  await untilServing(commands, outputs, {
    outdated: replaces ? outputs.outdated_nodes : [],
    skipsRemoved: ignoresHealth
  })
  if (replaces) await replaceNodes(commands, outputs, terraform, ignoresHealth)
  else if (outputs.outdated_nodes.length > 0)
    console.log(
      `${outputs.outdated_nodes.join(', ')}: made from older settings. Replace one by one: scripts/deploy.sh apply --replace-nodes`
    )
}

const variablesIn = (terraform) => terraform.filter((option) => /^-var(-file)?=/.test(option))

/** Creates the archive with varve and Node.js if it is missing, unless the Terraform variables name another one. */
function ensureArtefact(commands, terraform) {
  const question = 'var.artefact == null ? var.architecture : "given"'
  const printed = commands.askTerraform(['console', ...variablesIn(terraform)], '"arm64"', question)
  // Terraform may print warnings and messages about the lock around the value.
  const answer = /^"(\w+)"$/m.exec(printed)?.[1]
  if (answer === undefined) throw new DeployError(`Terraform does not name the architecture. It printed: ${printed}`)
  if (answer === 'given') return
  const path = inRoot('terraform', 'artefact', `varve-linux-${answer}.tar.gz`)
  if (commands.isDry || !existsSync(path)) commands.run('node', [inRoot('scripts', 'artefact.mjs'), `--arch=${answer}`])
}

const startMs = 15 * 60_000
const pollMsMax = 10_000

/**
 * Waits until all nodes answer and there is a leader. After `startMs` in which no node has received more of its data,
 * it shows the boot logs, and throws. It waits for none of the `outdated` nodes, because their replacement may be the
 * cure. If there are any, it needs no leader either. With `skipsRemoved` it waits only for members of the cluster.
 */
export async function untilServing(commands, outputs, { outdated = [], skipsRemoved = false } = {}) {
  let deadline = Date.now() + startMs
  const shares = new Map()
  const giveUp = async (names, message) => {
    for (const name of names) console.error(`${await bootLogOf(commands, outputs, name)}\n`)
    throw new DeployError(message)
  }
  let said = ''
  for (let pollMs = 1_000; ; pollMs = Math.min(2 * pollMs, pollMsMax)) {
    const states = await askNodes(commands, outputs)
    if (commands.isDry) return
    const members = states.get(leaderOf(states))?.cluster?.members.map(({ name }) => nameOfMember(name))
    const isAwaited = (name) => !outdated.includes(name) && !(skipsRemoved && members?.includes(name) === false)
    const silent = nodeNames.filter((name) => states.get(name).cluster === undefined && isAwaited(name))
    if (silent.length === 0 && outdated.length > 0) return
    if (silent.length === 0 && leaderOf(states) !== undefined) return console.log('All nodes serve.')
    const failed = silent.filter((name) => states.get(name).hasFailedSetup)
    if (failed.length > 0) {
      const options = failed.map((name) => `'${replacing(name)}'`).join(' ')
      const advice = `Remove the cause, then run: scripts/deploy.sh apply ${options}`
      await giveUp(failed, `The setup of ${failed.join(', ')} has failed. ${advice}`)
    }
    for (const [name, { progress }] of states) {
      if (progress === undefined || progress === shares.get(name)) continue
      shares.set(name, progress)
      deadline = Date.now() + startMs
      console.log(`${name} has ${progress} of the data.`)
    }
    const state = silent.length > 0 ? `${silent.join(', ')} not serving yet` : 'no node leads'
    if (Date.now() > deadline)
      await giveUp(
        silent.length > 0 ? silent : nodeNames,
        `The cluster does not serve after ${startMs / 60_000} minutes: ${state}.`
      )
    if (state !== said) console.log(`Waiting: ${state}`)
    said = state
    await sleep(pollMs)
  }
}

const replacing = (name) => `-replace=aws_instance.node["${name}"]`

/** The nodes that the options for Terraform replace. */
const replacedBy = (terraform) =>
  nodeNames.filter((name) =>
    terraform.some((option) => [replacing(name), '-replace=aws_instance.node'].includes(option))
  )

/** Replaces outdated nodes one after another. */
async function replaceNodes(commands, outputs, terraform, ignoresHealth) {
  let left = commands.isDry ? nodeNames : outputs.outdated_nodes
  // These nodes have been replaced already. Replacing them again, beside another one, would stop two nodes.
  const options = terraform.filter((option) => !option.startsWith('-replace='))
  if (left.length === 0) console.log('All nodes have the current settings.')
  for (let present = outputs; left.length > 0;) {
    const name = await nextToStop(commands, present, left, ignoresHealth)
    if (!commands.isDry) console.log(`\nReplacing ${name}. Its data volume stays.`)
    commands.terraform('apply', replacing(name), ...options)
    left = left.filter((other) => other !== name)
    present = readOutputs(commands)
    await untilServing(commands, present, { outdated: left, skipsRemoved: ignoresHealth })
  }
}

const dryState = {
  values: { root_module: { resources: nodeNames.map((name) => volume(name, `<volume of ${name}>`)) } }
}

function volume(index, id) {
  const values = {
    id,
    size: 0,
    availability_zone: '<zone>',
    arn: '::: <region>',
    tags_all: { 'varve:cluster': '<name>' }
  }
  return { type: 'aws_ebs_volume', index, values }
}

/** The data volumes in Terraform's state. They stay there when everything else has been destroyed. */
function readVolumes(commands) {
  const state = JSON.parse(commands.askTerraform(['show', '-json'], JSON.stringify(dryState)))
  const resources = state.values?.root_module?.resources ?? []
  return resources
    .filter(({ type, mode = 'managed' }) => type === 'aws_ebs_volume' && mode === 'managed')
    .map(({ index, values }) => ({
      node: index,
      id: values.id,
      size: values.size,
      zone: values.availability_zone,
      region: values.arn.split(':')[3].trim(),
      cluster: values.tags_all['varve:cluster']
    }))
}

/** Whether `destroy` leaves this address in Terraform's state. */
export const isKept = (address) => /^data\.|^aws_ebs_volume\.|\.backup$/.test(address)

/**
 * The resources that `destroy` removes, without their indexes.
 * @param {string} listed The output of `terraform state list`.
 */
export function targetsOf(listed) {
  const resources = listed.split('\n').map((address) => address.replace(/\[.*\]$/, ''))
  return [...new Set(resources)].filter((address) => address && !isKept(address))
}

export async function destroy(commands, { terraform, 'delete-data': deletesData }) {
  commands.need('terraform', ...(deletesData ? ['aws'] : []))
  const volumes = readVolumes(commands)
  // The volumes are protected against `terraform destroy`. So the command names all other resources. The volumes stay
  // in the state, and the next apply attaches them again.
  const listed = commands.askTerraform(
    ['state', 'list'],
    'aws_vpc.main\naws_instance.node["node1"]\n<all other resources>'
  )
  const targets = targetsOf(listed)
  if (targets.length > 0) commands.terraform('destroy', ...targets.map((address) => `-target=${address}`), ...terraform)
  if (listed.split('\n').includes('aws_s3_bucket.backup'))
    console.log('The bucket with the backups is kept, and AWS bills it.')
  if (volumes.length === 0) return console.log('There are no data volumes.')
  if (deletesData) await deleteVolumes(commands, volumes)
  else {
    console.log('\nThese data volumes are kept, and AWS bills them. The next apply uses them again.')
    for (const { node, id, size, zone } of volumes) console.log(`  ${node}  ${id}  ${size} GiB  ${zone}`)
    console.log('Delete them with: scripts/deploy.sh destroy --delete-data')
  }
}

async function deleteVolumes(commands, volumes) {
  const [{ cluster }] = volumes
  if (!commands.isDry) {
    for (const { node, id, size, zone } of volumes) console.log(`  ${node}  ${id}  ${size} GiB  ${zone}`)
    const typed = await ask(`All data of the cluster will be lost. Type its name (${cluster}) to delete the volumes: `)
    if (typed !== cluster) throw new DeployError('The volumes are kept.')
  }
  for (const { id, region, node } of volumes) {
    const { failure } = commands.tryAsk('aws', ['ec2', 'delete-volume', '--region', region, '--volume-id', id], '')
    if (failure !== undefined && !failure.includes('InvalidVolume.NotFound')) throw new DeployError(failure)
    commands.askTerraform(['state', 'rm', `aws_ebs_volume.data["${node}"]`], '')
    if (!commands.isDry) console.log(`${id} is deleted`)
  }
  console.log('The next apply restores the data from the bucket, unless you delete its folder archive/.')
}

/** A pipe can deliver the answers to several questions at once. */
const answers = []

/** Reads a line from standard input; empty at its end. */
export async function ask(question) {
  process.stdout.write(question)
  if (answers.length === 0 && !process.stdin.readableEnded) {
    const lines = createInterface({ input: process.stdin }).on('line', (line) => answers.push(line.trim()))
    await new Promise((resolve) => lines.once('line', resolve).once('close', resolve))
    lines.close()
  }
  return answers.shift() ?? ''
}
