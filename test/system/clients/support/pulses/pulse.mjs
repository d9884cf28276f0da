// node pulse.mjs <kind> <package> <settings>
// Begins a call five times a second, also while earlier ones wait, as a web server does. For each call that succeeds while
// no earlier one waits, it prints when that began, in milliseconds of the machine's monotonic clock.
import { setTimeout as sleep } from 'node:timers/promises'

const [kind, name, settings] = process.argv.slice(2)
const library = await import(name)
const options = new Function(`return ${settings}`)()
const key = `{pulse-${process.pid}}`
const nowMs = () => Number(process.hrtime.bigint() / 1_000_000n)
const note = (error) => console.error(String(error))
const nodes = (port) => [1, 2, 3].map((member) => ({ host: `10.77.0.${member}`, port }))

const waiting = new Set()

function print(beganMs) {
  const [oldestMs = beganMs] = waiting
  if (oldestMs >= beganMs) console.log(`began ${beganMs}`)
}

const counting = (client) => (beganMs) => client.incr(key).then(() => print(beganMs))

async function nodeRedis(client) {
  await client.on('error', note).connect()
  return counting(client)
}

async function bullmq(connection) {
  const queue = new library.Queue(key, { connection }).on('error', note)
  new library.Worker(key, async ({ data }) => print(data.beganMs), { connection }).on('error', note)
  return (beganMs) => queue.add('pulse', { beganMs }, { removeOnComplete: true })
}

const kinds = {
  Redis: () => counting(new library.Redis(options).on('error', note)),
  Cluster: () => counting(new library.Cluster(nodes(9000), options).on('error', note)),
  createSentinel: () =>
    nodeRedis(library.createSentinel({ name: 'varve', sentinelRootNodes: nodes(9000), ...options })),
  createCluster: () =>
    nodeRedis(library.createCluster({ rootNodes: nodes(9000).map((socket) => ({ socket })), ...options })),
  async Client() {
    const addresses = nodes(9000).map(({ host, port }) => `${host}:${port}`)
    const client = await library.Client.connect({ addresses, ...options })
    return counting({ incr: (key) => client.increment(key) })
  },
  Queue: () => bullmq(options),
  async QueueOnCluster() {
    const { Cluster } = await import('ioredis')
    const redisOptions = { ...options.redisOptions, maxRetriesPerRequest: null }
    return bullmq(new Cluster(nodes(9000), { ...options, redisOptions }).on('error', note))
  }
}

const call = await kinds[kind]()
for (; ; await sleep(200)) {
  const beganMs = nowMs()
  waiting.add(beganMs)
  call(beganMs)
    .catch(note)
    .finally(() => waiting.delete(beganMs))
}
