// A backlog of BullMQ jobs that is far larger than the memory. All jobs are added, and then a worker completes them. Its rate
// is compared with that for a short queue. The server needs a memory limit of 1 GB that includes the page cache, as in a
// container.
//
// BullMQ numbers the jobs, so their keys are neighbours on disk. With the name `backlog_random` they have random ids instead.
// With `backlog_mixed` they have priorities and delays, so they wait in sorted sets and do not run in the order of their keys.

import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import { makeOrders, makeRandom } from '../support/data.mjs'
import { floor, hundredths, limit, printRows } from '../support/report.mjs'
import { isTrial, sized } from '../support/trial.mjs'
import { withServer } from '../support/watched-server.mjs'

const jobsAtOnce = 500
const concurrency = 50
const shortQueue = { jobs: sized(5_000, 100), warmUps: sized(3, 0) }
/** The space has this long to come back. */
const idleSeconds = sized(300, 0)
const megabytes = (bytes) => Math.round(bytes / 1e6)

const connectionTo = (server) => ({ host: '127.0.0.1', port: server.port })
const markOf = async (server, jobs) => ({ jobs, ms: performance.now(), ...(await server.ask('usage')) })

/** The figures for the periods between pairs of marks. */
function figuresOf(periods) {
  const sum = (name) => periods.reduce((total, [start, end]) => total + end[name] - start[name], 0)
  return {
    perSecond: Math.round((1000 * sum('jobs')) / sum('ms')),
    serverUs: Math.round(sum('cpuUs') / sum('jobs')),
    readKB: hundredths(sum('readBytes') / sum('jobs') / 1000)
  }
}

/** Returns the marks before and after the jobs, and the size of their data. */
async function add(server, queue, count, jobOf) {
  const start = await markOf(server, 0)
  let [bytes, adding] = [0, undefined]
  for (let first = 0; first < count; first += jobsAtOnce) {
    const jobs = Array.from({ length: Math.min(jobsAtOnce, count - first) }, (_, i) => jobOf(first + i, count))
    bytes += JSON.stringify(jobs[0].data).length * jobs.length
    await adding
    if (first > 0 && first % 1e6 === 0) console.log(`${first} jobs are added.`)
    adding = queue.addBulk(jobs)
  }
  await adding
  return { period: [start, await markOf(server, count)], bytes }
}

/** Completes `count` jobs, and checks that each comes once. Returns the marks around each of the parts. */
async function work(server, queue, count, parts, onPart = () => {}) {
  const isSeen = new Uint8Array(count)
  const run = async ({ data: { number, order } }) => {
    if (isSeen[number]++ !== 0 || order.type !== 'order') throw new Error(`Job ${number} is wrong, or has come twice.`)
  }
  const worker = new Worker(queue.name, run, { connection: connectionTo(server), concurrency })
  const marks = []
  try {
    await new Promise((resolve, reject) => {
      let completed = 0
      worker.on('error', reject).on('failed', (_, error) => reject(error))
      worker.on('completed', () => {
        // The first job marks the start, so that the time for connecting does not count.
        if (++completed < Math.max(1, Math.round((count * marks.length) / parts))) return
        marks.push(markOf(server, completed))
        if (marks.length > 1) Promise.all(marks.slice(-2)).then(onPart, reject)
        if (completed === count) resolve()
      })
    })
  } finally {
    await worker.close()
  }
  const left = await queue.getJobCountByTypes()
  if (left !== 0) throw new Error(`The queue still has ${left} jobs.`)
  return (await Promise.all(marks)).flatMap((mark, i, all) => (i === 0 ? [] : [[all[i - 1], mark]]))
}

async function measureShortQueue(server, queue, rounds, jobOf) {
  const [added, worked] = [[], []]
  for (let round = 0; round < shortQueue.warmUps + rounds; round++) {
    added.push((await add(server, queue, shortQueue.jobs, jobOf)).period)
    worked.push(...(await work(server, queue, shortQueue.jobs, 1)))
  }
  return { adding: figuresOf(added.slice(shortQueue.warmUps)), working: figuresOf(worked.slice(shortQueue.warmUps)) }
}

/** Waits until the files are below `bytes` and have stopped shrinking. Returns when they reached their final size. */
async function waitForSpace(server, bytes) {
  let least = { bytes: server.diskBytes(), seconds: 0 }
  for (let seconds = 1; seconds <= idleSeconds && (least.bytes > bytes || seconds < least.seconds + 15); seconds++) {
    await sleep(1000)
    const now = server.diskBytes()
    if (now < least.bytes) least = { bytes: now, seconds }
  }
  return { bytes: server.diskBytes(), seconds: least.seconds }
}

/** Returns a function that makes one of `count` jobs. */
function makeJobs(name) {
  const order = makeOrders(makeRandom())
  let made = 0
  const randomBytes = () => createHash('sha1').update(String(made++)).digest()
  const optionsOf = {
    backlog: () => ({}),
    backlog_random: () => ({ jobId: `job-${randomBytes().toString('hex', 0, 16)}` }),
    // The longest delay is shorter than the work on the other jobs, so the worker is never idle.
    backlog_mixed: (count, bytes = randomBytes()) => ({
      priority: 1 + (bytes[0] % 10),
      delay: bytes[1] % 4 === 0 ? 1 + (bytes.readUInt32BE(2) % Math.ceil(count / 20)) : 0
    })
  }[name]
  return (number, count) => ({ name: 'order', data: { number, order: order() }, opts: optionsOf(count) })
}

async function measure(server, queue, { entries, rounds }, jobOf) {
  const short = await measureShortQueue(server, queue, rounds, jobOf)
  console.log(`A short queue: ${short.working.perSecond} jobs a second. Adding ${entries} jobs …`)
  let peakBytes = 0
  const watch = setInterval(() => (peakBytes = Math.max(peakBytes, server.diskBytes())), 1000).unref()
  const { period, bytes } = await add(server, queue, entries, jobOf)
  peakBytes = Math.max(peakBytes, server.diskBytes())
  const progress = (part) => console.log(`${part[1].jobs} jobs are completed: ${JSON.stringify(figuresOf([part]))}`)
  const tenths = await work(server, queue, entries, 10, progress)
  clearInterval(watch)
  const endBytes = server.diskBytes()
  const idle = await waitForSpace(server, peakBytes / 20)

  const [adding, working] = [figuresOf([period]), figuresOf(tenths)]
  const parts = tenths.map((tenth, i) => ({ name: `backlog, tenth ${i + 1}`, ...figuresOf([tenth]) }))
  const results = [
    { name: 'short queue, adding', ...short.adding },
    { name: 'backlog, adding', ...adding },
    { name: 'short queue, working', ...short.working },
    { name: 'backlog, working', ...working },
    ...parts
  ]
  const sizesMB = {
    'data of the jobs': megabytes(bytes),
    'most resident memory of the server': megabytes((await server.ask('usage')).residentBytesMax),
    'files at their largest': megabytes(peakBytes),
    'files after the last job': megabytes(endBytes),
    [`files ${idle.seconds} s later`]: megabytes(idle.bytes)
  }
  printRows(results)
  printRows(Object.entries(sizesMB).map(([name, MB]) => ({ name, MB })))
  const slowest = Math.min(...parts.map(({ perSecond }) => perSecond))
  const limits = [
    floor('adding, ratio to a short queue', hundredths(adding.perSecond / short.adding.perSecond), 0.5),
    floor('working, ratio to a short queue', hundredths(working.perSecond / short.working.perSecond), 0.5),
    floor('the same in the slowest tenth', hundredths(slowest / short.working.perSecond), 0.5),
    limit('files in the end, of their largest size', hundredths((100 * idle.bytes) / peakBytes), 5, '%')
  ]
  return { results, sizesMB, limits }
}

export function run({ names: [name], entries, directory, flags, UsageError }) {
  const rounds = Number(flags.rounds ?? sized(10, 1))
  if (!Number.isSafeInteger(rounds) || rounds < 1) throw new UsageError('--rounds takes a whole number from 1 on.')
  return withServer(join(directory, 'data'), async (server) => {
    if ((await server.ask('usage')).availableBytes > 2 ** 30 && !isTrial())
      throw new UsageError(`Limit the memory to 1 GB: systemd-run --scope -p MemoryMax=1G npm run bench -- ${name}`)
    const defaultJobOptions = { removeOnComplete: true }
    const queue = new Queue('orders', { connection: connectionTo(server), defaultJobOptions })
    try {
      return await measure(server, queue, { entries, rounds }, makeJobs(name))
    } finally {
      await queue.close()
    }
  })
}
