// The commands ssh, logs, status, test and tunnel. They reach the nodes through SSM.
import { randomBytes } from 'node:crypto'
import {
  askNodes,
  bootLogOf,
  expectReached,
  healthOf,
  leaderOf,
  nodeNames,
  readOutputs,
  resolveNode
} from './cluster.mjs'
import { DeployError } from './commands.mjs'
import { inRegion, runOnNodes } from './ssm.mjs'

/**
 * Opens an SSM session with a node. `document` returns the SSM document that the session runs; by default it is a
 * shell.
 */
async function startSession(commands, word, document) {
  commands.need('terraform', 'aws', 'session-manager-plugin')
  const outputs = readOutputs(commands)
  const { instance_id: target, ...node } = outputs.nodes[await resolveNode(commands, outputs, word)]
  const { name, parameters } = document?.({ node, ...outputs }) ?? {}
  const documentArgs = name === undefined ? [] : ['--document-name', name, '--parameters', JSON.stringify(parameters)]
  commands.run('aws', ['ssm', 'start-session', ...inRegion(outputs), '--target', target, ...documentArgs])
}

export const ssh = (commands, { node }) => startSession(commands, node)

async function showBootLog(commands, word) {
  commands.need('terraform', 'aws')
  const outputs = readOutputs(commands)
  const log = await bootLogOf(commands, outputs, await resolveNode(commands, outputs, word))
  if (!commands.isDry) console.log(log)
}

export async function logs(commands, { node, follow, lines, boot }) {
  if (boot && follow) throw new DeployError('--boot cannot be followed. Leave out --follow.', 2)
  if (boot) return showBootLog(commands, node)
  if (!/^[1-9]\d{0,6}$/.test(lines)) throw new DeployError(`--lines takes a whole number from 1 on, not ${lines}.`, 2)
  const journal = `sudo journalctl --unit varve --lines ${lines} --no-pager${follow ? ' --follow' : ''}`
  await startSession(commands, node, () => ({
    name: 'AWS-StartInteractiveCommand',
    parameters: { command: [journal] }
  }))
}

/** `http.port` in terraform/user-data.sh.tftpl. */
const consolePort = '9080'

export async function tunnel(commands, { node: word, port, console: isConsole }) {
  if (port !== undefined && !(Number(port) >= 1 && Number(port) <= 65_535))
    throw new DeployError(`--port takes a port from 1 to 65535, not ${port}.`, 2)
  await startSession(commands, word, ({ node, settings, secret_arn: secret }) => {
    const local = port ?? (isConsole ? consolePort : String(settings.client_port))
    if (!commands.isDry) console.log((isConsole ? consoleUsageOf : usageOf)({ local, secret, ...settings }))
    // The console always listens on the loopback address of the node, which is where this document connects.
    if (isConsole)
      return {
        name: 'AWS-StartPortForwardingSession',
        parameters: { portNumber: [consolePort], localPortNumber: [local] }
      }
    // The node does not listen on its loopback address, only on its private one.
    const parameters = { host: [node.private_ip], portNumber: [String(settings.client_port)], localPortNumber: [local] }
    return { name: 'AWS-StartPortForwardingSessionToRemoteHost', parameters }
  })
}

const fieldLine = ({ secret, region }, name) =>
  `aws secretsmanager get-secret-value --region ${region} --secret-id ${secret} --query SecretString --output text | node -p 'JSON.parse(fs.readFileSync(0)).${name}'`

const consoleUsageOf = ({ local, ...place }) =>
  `While the tunnel is open, the console is at http://127.0.0.1:${local}/. Log in as "default". This prints the password:\n\n  ${fieldLine(place, 'password')}\n`

const usageOf = ({ local, tls, ...place }) => {
  const field = (name) => fieldLine(place, name)
  return [
    'While the tunnel is open, in another terminal:',
    '',
    `  export VARVE_PASSWORD="$(${field('password')})"`,
    ...(tls ? [`  ${field('ca')} > varve-ca.pem`] : []),
    `  npx --no-install varve status --port ${local} --user default${tls ? ' --ca varve-ca.pem' : ''}`,
    ''
  ].join('\n')
}

export async function status(commands) {
  commands.need('terraform', 'aws')
  const outputs = readOutputs(commands)
  const states = await askNodes(commands, outputs)
  if (commands.isDry) return
  expectReached(states)
  const leader = leaderOf(states)
  const members = states.get(leader)?.cluster?.members ?? []
  for (const name of nodeNames) {
    const { instance_id: instance, private_ip: address } = outputs.nodes[name]
    const { isReached, service, cluster } = states.get(name)
    const lag = members.find((member) => `node${member.name}` === name)?.lag
    const role = cluster === undefined ? 'does not answer' : cluster.role.toLowerCase()
    const behind = typeof lag === 'number' && name !== leader ? `lag ${lag}` : ''
    const state = isReached ? `service ${service}  ${role}  ${behind}` : service
    console.log(`${name}  ${instance}  ${address}  ${state}`.trimEnd())
  }
  const silent = nodeNames.filter((name) => states.get(name).cluster === undefined)
  if (leader === undefined) throw new DeployError('No node leads: the cluster takes no writes.')
  const health = healthOf(states)
  console.log(health === undefined ? 'health not checked' : `${health.verdict.replace('-', ' ')}: ${health.summary}`)
  for (const { text } of health?.findings ?? []) console.log(`  ${text}`)
  if (silent.length === 0 && ['healthy', 'unchecked'].includes(health?.verdict ?? 'unchecked')) return
  if (silent.length === 0) throw new DeployError('The cluster is not healthy.')
  const { isReached, hasFailedSetup } = states.get(silent[0])
  const option = isReached && !hasFailedSetup ? '' : ' --boot'
  throw new DeployError(`${silent.join(', ')}: look at scripts/deploy.sh logs ${silent[0]}${option}`)
}

export async function test(commands) {
  commands.need('terraform', 'aws')
  const outputs = readOutputs(commands)
  const key = commands.isDry ? 'deploy-test' : `deploy-test-${randomBytes(4).toString('hex')}`
  const steps = [
    ['node1', `set ${key} works`, 'OK'],
    ['node2', `get ${key}`, 'works'],
    ['node3', `del ${key}`, 'OK']
  ]
  for (const [name, line, expected] of steps) {
    const { ok, text } = (await runOnNodes(commands, outputs, [name], `timeout 30 varve-admin ${line}`)).get(name)
    if (commands.isDry) continue
    if (!ok || text !== expected) throw new DeployError(`${name}: "${line}" answered: ${text}`)
    console.log(`${name}: ${line}: ${text}`)
  }
  if (!commands.isDry) console.log('The cluster works: what one node wrote, another one read.')
}
