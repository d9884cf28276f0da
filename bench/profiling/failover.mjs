// BullMQ jobs through kills of the leader and a power cut of all members, on varve and on Redis with Sentinel. A job is accepted
// when its `add` has resolved. It is completed if a worker has run it, and the queue has it among the completed jobs in the end.
//
// Each failure gets an equal share of the jobs, and strikes when half of them are accepted. A killed leader starts again when
// another member has taken over. The next share begins when all members have caught up.

import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import { each, makeOrders, makeRandom } from '../support/data.mjs'
import { waitFor, withNodes } from '../support/nodes.mjs'
import { PowerDisk } from '../support/power-disk.mjs'
import { floor, hundredths, limit, median, printRows } from '../support/report.mjs'
import { withSentinels } from '../support/sentinels.mjs'
import { sized } from '../support/trial.mjs'

const addsInFlight = 50
const workerCount = 2
/** With the default times, a job whose reply was lost returns to the queue after 30 to 60 seconds. */
const workerOptions = sized(
  { concurrency: 25 },
  { concurrency: 2, lockDuration: 1000, stalledInterval: 500, maxStalledCount: 100 }
)
const diskBytes = 4 * 2 ** 30

/** Each runs the work with three members, whose files are in the given directories. */
const systems = {
  varve: (root, directoryOf, work) => withNodes(root, work, { directoryOf, mayElect: true }),
  redis: (_, directoryOf, work) => withSentinels({ directoryOf, appendfsync: 'everysec' }, work),
  redis_always: (_, directoryOf, work) => withSentinels({ directoryOf, appendfsync: 'always' }, work)
}

/** A queue and its workers, with their own record of the jobs. Job `i` has the id `job-i`. */
class Jobs {
  accepted = 0
  /** Calls of `add` that have rejected. They are repeated with the same id. */
  rejected = 0
  #begun = 0
  #runs
  /** For each failure, the number of jobs that were accepted by its end. */
  #ends = []
  #lastRunMs = 0
  /** The longest `add` and the longest time without a run, during the present failure. */
  #pauses = { addMs: 0, workMs: 0 }
  #order = makeOrders(makeRandom())
  #queue
  #workers

  constructor(connection, count) {
    this.#runs = new Uint8Array(count)
    this.#queue = new Queue('orders', { connection })
    const run = async (job) => this.#ran(job.data.number)
    this.#workers = Array.from(
      { length: workerCount },
      () => new Worker('orders', run, { connection, ...workerOptions })
    )
    // They report each broken connection.
    for (const client of [this.#queue, ...this.#workers]) client.on('error', () => {})
  }

  /** Adds jobs until `end` are accepted, and calls `fail` halfway. Returns the pauses. */
  async through(end, fail) {
    this.#ends.push(end)
    const halfway = Math.floor((this.accepted + end) / 2)
    let onHalfway
    const adding = each(end - this.accepted - 1, addsInFlight, async () => {
      await this.#add()
      if (this.accepted >= halfway) onHalfway()
    })
    await Promise.race([adding, new Promise((resolve) => (onHalfway = resolve))])
    this.#pauses = { addMs: 0, workMs: 0 }
    this.#lastRunMs = performance.now()
    await Promise.all([fail(), adding])
    // The last job shows that the workers are back. It may be lost like any other.
    await this.#add()
    await waitFor('the workers', async () => this.#runs[end - 1] > 0 || (await this.#queue.getWaitingCount()) === 0)
    return { ...this.#pauses }
  }

  /** Waits until the queue has no more work, and compares it with the record. */
  async outcome() {
    await waitFor(
      'the last jobs',
      async () => (await this.#queue.getJobCountByTypes('wait', 'active', 'delayed')) === 0
    )
    const inState = async (state) => new Set(await this.#queue.getRanges([state], 0, -1))
    const [completed, failed] = [await inState('completed'), await inState('failed')]
    const counts = { accepted: this.accepted, completed: 0, failed: 0, lost: 0, ranButForgotten: 0, ranAgain: 0 }
    const missing = this.#ends.map(() => 0)
    for (const [number, runs] of this.#runs.entries()) {
      if (failed.has(`job-${number}`)) counts.failed++
      else if (runs === 0) counts.lost++
      else counts[completed.has(`job-${number}`) ? 'completed' : 'ranButForgotten']++
      if (runs > 1) counts.ranAgain++
      if (runs === 0 || !completed.has(`job-${number}`)) missing[this.#ends.findIndex((end) => number < end)]++
    }
    console.log(`  Jobs that are not completed, by the failure around which they were added: ${missing.join(', ')}`)
    return { ...counts, rejectedAdds: this.rejected }
  }

  async close() {
    await Promise.all([...this.#workers.map((worker) => worker.close(true)), this.#queue.close()])
  }

  async #add() {
    const number = this.#begun++
    const [startMs, data] = [performance.now(), { number, order: this.#order() }]
    for (;;) {
      try {
        await this.#queue.add('order', data, { jobId: `job-${number}` })
        break
      } catch (error) {
        if (performance.now() - startMs > 180_000) throw error
        this.rejected++
        await sleep(100)
      }
    }
    this.accepted++
    this.#pauses.addMs = Math.max(this.#pauses.addMs, performance.now() - startMs)
  }

  #ran(number) {
    const nowMs = performance.now()
    this.#runs[number]++
    this.#pauses.workMs = Math.max(this.#pauses.workMs, nowMs - this.#lastRunMs)
    this.#lastRunMs = nowMs
  }
}

async function killLeader(members) {
  const leader = await members.leader()
  await members.kill(leader)
  await members.leader()
  members.start(leader)
}

// The processes end first, because a sync that runs during the cut may report success.
async function cutPower(members, disks) {
  await members.killAll()
  PowerDisk.cut(disks)
  members.startAll()
  await members.leader()
}

async function measure(members, disks, entries, kills) {
  const failures = Array.from({ length: kills }, () => ['kill', () => killLeader(members)])
  if (disks.length > 0) failures.push(['power cut', () => cutPower(members, disks)])
  const jobs = new Jobs(members.connection, entries)
  process.prependOnceListener('exit', () => members.killAll())
  const pauses = { kill: [], 'power cut': [] }
  for (const [i, [name, fail]] of failures.entries()) {
    const { addMs, workMs } = await jobs.through(Math.round((entries * (i + 1)) / failures.length), fail)
    const [add, work] = [hundredths(addMs / 1000), hundredths(workMs / 1000)]
    console.log(`  ${name}: an add took up to ${add} s, and no job ran for ${work} s.`)
    pauses[name].push(Math.max(add, work))
    await members.whole()
  }
  const outcome = await jobs.outcome()
  await jobs.close()
  return {
    ...outcome,
    killMedianS: hundredths(median(pauses.kill)),
    killLongestS: Math.max(...pauses.kill),
    powerCutS: pauses['power cut'][0]
  }
}

/** Runs the work with a disk for each member, or with none if this machine cannot mount them. */
async function withDisks(pathOf, work) {
  const disks = []
  const removeAll = () => {
    for (const disk of disks.splice(0)) disk.remove()
  }
  process.prependOnceListener('exit', removeAll)
  try {
    for (const id of [1, 2, 3]) disks.push(new PowerDisk(pathOf(id), diskBytes))
  } catch (error) {
    console.log(`The power cut is left out, because it needs Linux, root and loop devices: ${error.message.trim()}`)
    removeAll()
  }
  return work(disks).finally(removeAll)
}

export async function run({ entries, directory, only = Object.keys(systems), count = sized(10, 1), UsageError }) {
  const unknown = only.find((name) => !Object.hasOwn(systems, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(systems).join(', ')}, not ${unknown}.`)
  if (entries < 100 * count) throw new UsageError(`${count} kills need --entries=${100 * count} or more.`)
  const hasRedis = spawnSync('redis-server', ['--version']).status === 0
  // A run that is interrupted or fails must not leave its servers, mounts and files behind.
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
  const results = []
  for (const name of only) {
    const isMissing = name !== 'varve' && !hasRedis
    console.log(isMissing ? `${name} is left out, because redis-server is not installed.` : `${name} …`)
    if (isMissing) continue
    const pathOf = (id) => join(directory, `${name}-disk-${id}`)
    const directoryOf = (id) => join(pathOf(id), 'data')
    const outcome = await withDisks(pathOf, (disks) =>
      systems[name](directory, directoryOf, (members) => measure(members, disks, sized(entries, 100 * count), count))
    ).catch((error) => {
      // The clients would reconnect for ever.
      console.error(error)
      process.exit(1)
    })
    results.push({ name, ...outcome })
  }
  printRows(results)
  const limits = results
    .filter(({ name }) => name === 'varve')
    .flatMap(({ accepted, completed, powerCutS }) => [
      limit('accepted jobs that are not completed', accepted - completed, 0, 'jobs'),
      floor('power cuts', Number(powerCutS !== undefined), 1)
    ])
  return { results, limits }
}
