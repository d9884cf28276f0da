// Adds `count` jobs to a queue of BullMQ and then works them off, 50 at a time. It connects to the first of `ports`, or
// to a server of its own in `path`. Prints as JSON the jobs per second, and the processor time for a job in this process
// and in the servers of all `ports`.

import { Queue, Worker } from 'bullmq'
import { Redis } from 'ioredis'

const { count, ports, path } = JSON.parse(process.argv[2])
const concurrency = 50
const text = 'v'.repeat(100)

const embedded = path && (await (await import('../../dist/server/start/index.js')).serve({ path }))
const connection = embedded?.connection ?? { host: '127.0.0.1', port: ports[0] }
// The clients connect again until their servers listen.
const servers = ports.map((port) => new Redis(port, '127.0.0.1').on('error', () => {}))

async function microseconds() {
  const texts = await Promise.all(servers.map((server) => server.info('cpu')))
  const figures = texts.join('').matchAll(/^used_cpu_(?:sys|user):(.*)/gm)
  const { user, system } = process.cpuUsage()
  return [...figures].reduce((sum, [, seconds]) => sum + 1e6 * seconds, user + system)
}

const [before, beganMs] = [await microseconds(), performance.now()]
const queue = new Queue('jobs', { connection })
let [added, completed] = [0, 0]
await Promise.all(
  Array.from({ length: concurrency }, async () => {
    while (added < count) await queue.add('mail', { n: added++, text })
  })
)
const worker = new Worker('jobs', async (job) => job.data.n, { connection, concurrency })
await new Promise((resolve, reject) => {
  worker.on('error', reject).on('completed', () => ++completed === count && resolve())
})
const rate = (1000 * count) / (performance.now() - beganMs)
console.log(JSON.stringify({ rate, micros: ((await microseconds()) - before) / count }))

await Promise.all([worker.close(), queue.close(), ...servers.map((server) => server.quit())])
await embedded?.close()
