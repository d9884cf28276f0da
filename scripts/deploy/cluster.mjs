// Reads the state of the cluster from Terraform's outputs and from the nodes.
import { DeployError } from './commands.mjs'
import { inRegion, runOnNodes } from './ssm.mjs'

const names = ['node1', 'node2', 'node3']
const placeholders = {
  nodes: {
    value: Object.fromEntries(
      names.map((name) => [
        name,
        { instance_id: `<instance of ${name}>`, private_ip: `<address of ${name}>`, public_ip: null }
      ])
    )
  },
  settings: { value: { name: '<name>', region: '<region>', client_port: 9000, tls: true } },
  secret_arn: { value: '<secret>' },
  authority_secret_arn: { value: '<secret of the authority>' },
  backup_bucket: { value: '<bucket>' },
  archive_url: { value: '<archive>' },
  outdated_nodes: { value: [] }
}

/** The outputs of Terraform, by name; undefined if there is no cluster. */
export function findOutputs(commands) {
  const text = commands.askTerraform(['output', '-json'], JSON.stringify(placeholders))
  const outputs = Object.fromEntries(Object.entries(JSON.parse(text)).map(([name, { value }]) => [name, value]))
  return outputs.nodes === undefined ? undefined : outputs
}

export function readOutputs(commands) {
  const outputs = findOutputs(commands)
  if (outputs === undefined) throw new DeployError('There is no cluster yet. Make it with: scripts/deploy.sh apply')
  return outputs
}

/** A shell command that prints the answer of a node's health route, and fails unless its status is good. */
export const healthLine = (route) =>
  `curl --silent --show-error --fail-with-body --max-time 5 http://127.0.0.1:9080/${route}`

const stateLine = [
  'systemctl is-active varve',
  'test -e /etc/varve/setup-failed && echo setup failed',
  `timeout 10 varve-admin cluster status --json || ${healthLine('readyz')}`
].join('; ')

function stateOf({ isReached, output, text }) {
  const rows = output.split('\n')
  const json = rows.find((row) => row.startsWith('{'))
  const service = rows.includes('setup failed') ? 'not set up' : rows[0] || text
  const progress = /^accepting: .*?(\d+ %)/m.exec(output)?.[1]
  return {
    isReached,
    service,
    progress,
    hasFailedSetup: rows.includes('setup failed'),
    cluster: json && JSON.parse(json)
  }
}

/**
 * Asks each node for its state: name → { isReached, service, progress, hasFailedSetup, cluster }. `cluster` is undefined
 * if varve does not answer. `progress` is the share of a snapshot or archive that a starting node has received.
 * Does not wait for the other nodes once `isEnough` holds for a state.
 */
export async function askNodes(commands, outputs, isEnough = () => false) {
  const options = { seconds: 20, isEnough: (answer) => isEnough(stateOf(answer)) }
  const answers = await runOnNodes(commands, outputs, names, stateLine, options)
  return new Map([...answers].map(([name, answer]) => [name, stateOf(answer)]))
}

/** Throws if no node was reached. */
export function expectReached(states) {
  if (![...states.values()].some(({ isReached }) => isReached))
    throw new DeployError(
      'SSM does not reach the nodes: they are stopped or still starting, or the cluster was destroyed.'
    )
}

// SSM returns only the first 24 000 characters.
const bootLine = [
  'tail -n 40 /var/log/cloud-init-output.log | tail -c 10000',
  'journalctl --boot --no-pager --lines 40 --unit varve --unit varve-secrets --unit var-lib-varve.mount | tail -c 12000'
].join('; ')

/** The end of the logs of a node's setup and services. If SSM does not reach the node: the end of its serial console. */
export async function bootLogOf(commands, outputs, name) {
  const { isReached, text } = (await runOnNodes(commands, outputs, [name], bootLine)).get(name)
  if (isReached) return `--- The boot log of ${name}\n${text}`
  const instance = ['--instance-id', outputs.nodes[name].instance_id]
  const asking = [
    'ec2',
    'get-console-output',
    ...inRegion(outputs),
    ...instance,
    '--query',
    'Output',
    '--output',
    'text'
  ]
  const read = (...options) => {
    const { text: printed = '', failure } = commands.tryAsk('aws', [...asking, ...options], '')
    return { failure, rows: ['', 'None'].includes(printed) ? undefined : printed.split(/\r?\n/).slice(-80) }
  }
  // Without --latest, EC2 returns what it stored when the instance last started or stopped.
  const latest = read('--latest')
  const { rows, failure } = latest.rows ? latest : read()
  return `--- The console of ${name}, which SSM does not reach\n${rows?.join('\n') ?? failure ?? 'It is empty.'}`
}

export const nameOfMember = (member) => `node${member}`

/** The leader, according to the first node that knows it; undefined if no node does. */
export function leaderOf(states) {
  const leader = [...states.values()].map(({ cluster }) => cluster?.leader).find((member) => member)
  return leader === undefined ? undefined : nameOfMember(leader)
}

/** The leader's verdict on the cluster; undefined without a leader. */
export const healthOf = (states) => states.get(leaderOf(states))?.cluster?.health

/** Returns the name of a node. For leader, follower1 and follower2 it asks the cluster which node has that role. */
export async function resolveNode(commands, outputs, word) {
  if (names.includes(word)) return word
  if (!['leader', 'follower1', 'follower2'].includes(word))
    throw new DeployError(
      `There is no node "${word}". There are ${names.join(', ')}, leader, follower1 and follower2.`,
      2
    )
  const states = await askNodes(commands, outputs, ({ cluster }) => cluster?.role === 'LEADER')
  if (commands.isDry) return names[['leader', 'follower1', 'follower2'].indexOf(word)]
  expectReached(states)
  const leader = leaderOf(states)
  if (leader === undefined) throw new DeployError(`No node knows a leader. Name one of ${names.join(', ')} instead.`)
  const followers = names.filter((name) => name !== leader)
  const name = { leader, follower1: followers[0], follower2: followers[1] }[word]
  console.error(`${word} is ${name}`)
  return name
}

export const nodeNames = names
