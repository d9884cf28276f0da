// A follower is down for five minutes at full load, and has to catch up while the load goes on.

import { randomBytes, randomInt } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor, withNodes } from '../support/nodes.mjs'
import { hundredths, limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const connections = sized(8, 1)
const pipeline = sized(16, 1)
const valueBytes = 4_000
const warmUpSecondsMax = 25
/** The log that is kept for followers, and the segments that are being written, prepared or kept for reuse. */
const logMiBMax = 512 + 64

function logMiB(directory) {
  const segments = readdirSync(directory).filter((name) => name.endsWith('.wal'))
  const sizeOf = (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0
  return segments.reduce((sum, name) => sum + sizeOf(name), 0) / 2 ** 20
}

/** Resolves once a node has applied what the leader had applied half a second before. */
const caughtUp = (nodes, id) =>
  waitFor('the follower', async () => {
    const target = (await nodes.status(await nodes.leader()))?.applied_index
    await sleep(500)
    return (await nodes.status(id))?.applied_index >= target
  })

async function measure(nodes, load, seconds) {
  const leader = await nodes.leader()
  const follower = (leader % 3) + 1
  /** Returns the peaks of the leader during the work. */
  const phase = async (name, work) => {
    console.log(name)
    const [startMs, before] = [performance.now(), load.writes]
    const peaks = { residentMiB: 0, logMiB: 0 }
    const ended = work.then(() => true)
    do {
      peaks.residentMiB = Math.max(peaks.residentMiB, Math.round(nodes.residentMiB(leader)))
      peaks.logMiB = Math.max(peaks.logMiB, Math.round(logMiB(nodes.directory(leader))))
    } while (!(await Promise.race([ended, sleep(250)])))
    const seconds = hundredths((performance.now() - startMs) / 1_000)
    return {
      seconds,
      writesPerSecond: Math.round((load.writes - before) / seconds),
      ...peaks,
      leader: await nodes.leader()
    }
  }
  const up = await phase('all nodes are up', sleep(1_000 * Math.min(seconds, warmUpSecondsMax)))
  await nodes.kill(follower)
  const down = await phase(`node ${follower} is down for ${seconds} s`, sleep(1_000 * seconds))
  nodes.start(follower)
  const back = await phase(`node ${follower} is back`, caughtUp(nodes, follower))
  for (const line of nodes.log(follower).match(/^.*snapshot.*$/gm) ?? []) console.log(line)
  return { up, down, back }
}

export function run({ directory, entries, seconds = sized(300, 0.1), UsageError }) {
  if (!(seconds > 0)) throw new UsageError('--seconds takes a positive number.')
  if (process.platform !== 'linux') throw new UsageError('outage reads /proc, so it needs Linux.')
  return withNodes(directory, async (nodes) => {
    const value = randomBytes(valueBytes / 2).toString('hex')
    const load = { writes: 0, isOver: false }
    const write = async (redis) => {
      await Promise.all(Array.from({ length: pipeline }, () => redis.set(`key:${randomInt(entries)}`, value)))
      load.writes += pipeline
    }
    const measuring = measure(nodes, load, seconds).finally(() => {
      load.isOver = true
    })
    const writing = Array.from({ length: connections }, () => nodes.repeat(() => !load.isOver, write))
    const [figures] = await Promise.all([measuring, ...writing])
    console.table(figures)
    await nodes.verify()
    const { up, down, back } = figures
    const limits = [
      limit("growth of the leader's memory", down.residentMiB - up.residentMiB, 96, 'MiB'),
      limit("the leader's log files", Math.max(down.logMiB, back.logMiB), logMiBMax, 'MiB'),
      limit('caught up after', back.seconds, 60, 's')
    ]
    return { limits, figures }
  })
}
