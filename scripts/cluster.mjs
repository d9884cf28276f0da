// Runs three nodes on this machine until Ctrl-C, with the configurations examples/config/node1.yaml to node3.yaml.
//
//   npm run cluster                     starts them, and prints a message when they are ready
//   npm run cluster -- --dir=/tmp/x     stores their data there instead of in ./data
//   npm run cluster -- --dir=/tmp/x --ports=7000,7001,7002,7100,7101,7102
//                                       uses other ports: three for clients, then three for the traffic between the
//                                       nodes; the changed configurations are written to --dir
//   npm run cluster -- --shards 3       runs its own etcd and so many shards of three nodes, with their data in
//                                       ./data/shards. --ports then takes one for the clients of each node, one for the
//                                       traffic of each node, and two for etcd
//
// Node 1 leads after each start. If a node ends, a message is printed, and the node is not restarted. So you can try
// how the others react.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { helpIfAsked } from './support/help.mjs'
import { leadFromFirst } from './support/local-leader.mjs'
import { joinShards, shardNodes } from './support/local-shards.mjs'
import { inRoot } from './support/project.mjs'
import { hasEtcd, spawnVarve, startEtcd } from './support/servers.mjs'

helpIfAsked(import.meta.url)

const options = parseOptions()
const isSharded = options.shards !== undefined
const groups = Number(options.shards ?? 1)
if (!Number.isInteger(groups) || groups < 1 || groups > 16) refuse('--shards takes a number from 1 to 16.')
const portsFrom = (first) => Array.from({ length: 3 * groups }, (_, i) => first + i)
/** For clients, for the traffic between the nodes, and for etcd. The machine's own etcd may have the usual 2379. */
const usualPorts = [...portsFrom(9000), ...portsFrom(9100), ...(isSharded ? [9379, 9380] : [])]
const ports = options.ports?.split(',').map(Number) ?? usualPorts
if (ports.length !== usualPorts.length || !ports.every(isPort) || (options.ports && options.dir === undefined)) {
  const example = usualPorts.map((port) => port - 2000)
  refuse(`--ports takes ${isSharded ? example.length : 'six'} ports, for example ${example}, and needs a --dir.`)
}
const shardsDirectory = resolve(options.dir ?? inRoot('data', 'shards'))
const began = performance.now()
const stopping = new AbortController()
const nodes = []
// With Ctrl-C the terminal signals the nodes, too. SIGTERM only reaches this process. etcd ends with it.
process.on('SIGINT', () => stopping.abort())
process.on('SIGTERM', stop)
// The nodes would outlive a closed terminal, because SIGHUP only makes them reload their files.
process.on('SIGHUP', stop)
const planned = isSharded ? await prepareShards() : [1, 2, 3].map(plainNode)
if (stopping.signal.aborted) process.exit(0)
nodes.push(...planned.map(start))

function refuse(sentence, code = 2) {
  console.error(sentence)
  process.exit(code)
}

function parseOptions() {
  const string = { type: 'string' }
  try {
    return parseArgs({ options: { dir: string, ports: string, shards: string } }).values
  } catch ({ message }) {
    refuse(`${message}. Options follow two dashes, as in "npm run cluster -- --shards 3".`)
  }
}

async function prepareShards() {
  if (!hasEtcd())
    refuse(
      'Shards need the program etcd. On Debian and Ubuntu: sudo apt install etcd-server. On macOS: brew install etcd.',
      1
    )
  const surplus = join(shardsDirectory, `shard${groups + 1}`)
  if (existsSync(surplus))
    refuse(
      `${surplus} belongs to this cluster. Raise --shards, choose another --dir, or delete it after "varve shards remove".`
    )
  const { endpoints } = await startEtcd(shardsDirectory, { ports: ports.slice(-2) }).catch(({ message }) => {
    if (stopping.signal.aborted) process.exit(0)
    const isTaken = message.includes('address already in use')
    refuse(
      isTaken
        ? `etcd needs the ports ${ports.slice(-2).join(' and ')}. If this cluster is not running already, free them or choose others with --ports.`
        : message,
      1
    )
  })
  return shardNodes(shardsDirectory, ports.slice(0, -2), endpoints)
}

function isPort(port) {
  return Number.isInteger(port) && port > 0 && port < 65_536
}

/** The configuration file of a node: the original, or a copy with the ports of --ports. */
function configOf(id) {
  const usual = inRoot('examples', 'config', `node${id}.yaml`)
  if (options.ports === undefined) return usual
  const own = join(options.dir, `node${id}.yaml`)
  mkdirSync(options.dir, { recursive: true })
  const text = readFileSync(usual, 'utf8').replaceAll(
    /(?<=port: )\d+/g,
    (port) => ports[usualPorts.indexOf(Number(port))]
  )
  writeFileSync(own, text)
  return own
}

function plainNode(id) {
  const directory = options.dir === undefined ? [] : ['--data-dir', join(options.dir, `node${id}`)]
  return { name: `node ${id}`, port: ports[id - 1], args: ['-f', configOf(id), ...directory] }
}

function start(node) {
  const { child } = spawnVarve(node.args, { cwd: inRoot() })
  for (const stream of [child.stdout, child.stderr]) {
    let rest = ''
    stream.on('data', (text) => {
      const lines = (rest + text).split('\n')
      rest = lines.pop()
      for (const line of lines) show(node, line)
    })
  }
  child.on('exit', (code, signal) => ended(node, code ?? signal))
  return Object.assign(node, { child })
}

function show(node, line) {
  // The hints that each node prints at its start do not fit a shard.
  if (!isSharded || !/^ {2}(data|http|open|try|or|stop) /.test(line)) console.log(`${node.name} | ${line}`)
  node.url ??= /^ {2}open +(http\S+)/.exec(line)?.[1]
  // This is the last line of the banner.
  if (node.isReady || !line.startsWith('  stop ')) return
  node.isReady = true
  if (!nodes.every(({ isReady }) => isReady)) return
  if (isSharded) announceShards()
  else announceNodes()
}

function seconds() {
  return ((performance.now() - began) / 1000).toFixed(1)
}

async function announceShards() {
  if (!(await joinShards(shardsDirectory, nodes, stopping.signal)))
    return fail('The shards could not be joined; see above.')
  const at = options.ports === undefined ? '' : ` --port ${ports[0]}`
  console.log(
    `\n${groups === 1 ? 'One shard serves' : `${groups} shards serve`}, after ${seconds()} s. In another terminal:\n`
  )
  console.log(`  npx --no-install varve shards status${at}`)
  console.log(`  npx --no-install varve set test1 value1${at}`)
  console.log(`  redis-cli -c -p ${ports[0]} get test1   # clients of Redis need their cluster mode\n`)
  for (const { id, shard, port, url } of nodes)
    if (id === 1) console.log(`  ${shard}: 127.0.0.1:${port}, console ${url}#shards`)
  console.log(`\nCtrl-C stops everything. The data stays in ${shardsDirectory}.\n`)
}

async function announceNodes() {
  const fault = await leadFromFirst(ports.slice(0, 3), stopping.signal)
  if (stopping.signal.aborted) return
  if (fault !== undefined)
    console.error(`\nNode 1 does not lead, so give the examples the port of the leader. ${fault}`)
  console.log(`\nThree nodes serve, after ${seconds()} s. In another terminal:\n`)
  const at = (id) => (options.ports === undefined && id === 1 ? '' : ` --port ${nodes[id - 1].port}`)
  console.log(`  npx --no-install varve cluster status${at(1)}`)
  console.log(`  npx --no-install varve set test1 value1${at(1)}              # by the leader`)
  console.log(`  npx --no-install varve get test1${at(2)}         # by any node`)
  console.log(`  printf 'PUT test2 value2\\nQUIT\\n' | nc 127.0.0.1 ${nodes[1].port}   # a follower names the leader`)
  console.log(`  kill -9 ${nodes[0].child.pid}                          # another one leads at once\n`)
}

function ended(node, how) {
  console.log(`${node.name} has ended (${how})`)
  if (isSharded && !node.isReady) fail(`${node.name} could not start; see above.`)
  if (nodes.every(({ child }) => child.exitCode !== null || child.signalCode !== null)) process.exit()
}

function fail(sentence) {
  if (stopping.signal.aborted) return
  console.error(sentence)
  process.exitCode = 1
  stop()
}

function stop() {
  stopping.abort()
  for (const { child } of nodes) child.kill('SIGTERM')
}
