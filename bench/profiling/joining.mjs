// An empty node joins a cluster with 1 GB of data while small writes go on. In `join_failover` the leader is killed when
// half of the data has arrived.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor, withNodes } from '../support/nodes.mjs'
import { fileBytes, floor, hundredths, limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const valueBytes = 10_000
const batch = 100
const writers = 4
const pauseMs = 5

async function fill(nodes, entries) {
  let at = 0
  const value = randomBytes(valueBytes)
  const keyOf = (i) => `fill:${String(at + i).padStart(9, '0')}`
  await nodes.repeat(
    () => at < entries,
    async (redis) => {
      await redis.mset(Array.from({ length: batch }, (_, i) => [keyOf(i), value]).flat())
      at += batch
    }
  )
}

/** Writes new keys during the work, and adds the acknowledged ones to `keys`. */
async function whileWriting(nodes, keys, work) {
  const times = []
  let isOver = false
  const write = async (redis) => {
    const key = `write:${randomBytes(8).toString('hex')}`
    const sentMs = performance.now()
    await redis.set(key, key)
    times.push(performance.now() - sentMs)
    keys.push(key)
    await sleep(pauseMs)
  }
  const startMs = performance.now()
  const working = work().finally(() => {
    isOver = true
  })
  await Promise.all([working, ...Array.from({ length: writers }, () => nodes.repeat(() => !isOver, write))])
  const p99Ms = hundredths(times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)])
  return { seconds: hundredths((performance.now() - startMs) / 1_000), writes: times.length, p99Ms }
}

function receivedBytes(nodes) {
  try {
    return fileBytes(join(nodes.directory(4), 'incoming'), '')
  } catch {
    return 0
  }
}

async function addNode(nodes, killAtBytes) {
  const leader = await nodes.leader()
  nodes.start(4, await nodes.use(leader, (redis) => redis.call('VARVE.CLUSTER', 'ADD', '4')))
  const observer = (leader % 3) + 1
  await waitFor('the promotion', async () => {
    if (nodes.ids.length === 4 && receivedBytes(nodes) >= killAtBytes) await nodes.kill(await nodes.leader())
    const status = (await nodes.status(observer)) ?? (await nodes.status(leader))
    return status?.members.some(({ name, role }) => name === '4' && role !== 'learner')
  })
}

async function countLost(redis, keys) {
  let lost = 0
  for (let at = 0; at < keys.length; at += 1_000) {
    const values = await redis.mget(keys.slice(at, at + 1_000))
    lost += values.filter((value, i) => value !== keys[at + i]).length
  }
  return lost
}

export function run({ names, directory, entries }) {
  const failsOver = names.includes('join_failover')
  const bytes = entries * valueBytes
  return withNodes(directory, async (nodes) => {
    console.log(`writing ${bytes / 1e6} MB`)
    await fill(nodes, entries)
    // Lets flushes and compactions end.
    await sleep(entries / 20)
    const keys = []
    const quiet = await whileWriting(nodes, keys, () => sleep(sized(5_000, 100)))
    console.log('node 4 joins')
    const joining = await whileWriting(nodes, keys, () =>
      addNode(nodes, failsOver ? bytes / 2 : Number.POSITIVE_INFINITY)
    )
    console.table({ quiet, joining })
    for (const line of nodes.log(4).match(/^.*snapshot.*$/gm) ?? []) console.log(line)
    await waitFor('node 4', async () => (await nodes.status(4))?.leader)
    const limits = [
      limit('promoted after', joining.seconds, 60, 's'),
      limit('acknowledged writes that node 4 lacks', await nodes.use(4, (redis) => countLost(redis, keys)), 0, ''),
      failsOver
        ? floor('leaders killed during the transfer', 4 - nodes.ids.length, 1)
        : limit('p99 of writes', joining.p99Ms, Math.max(25, hundredths(3 * quiet.p99Ms)), 'ms')
    ]
    // Only another source may begin again at the first byte.
    const sources = nodes.log(4).match(/"source":\d+(?=.*"heldBytes":0,)/g) ?? []
    limits.push(limit('transfers that were not resumed', sources.length - new Set(sources).size, 0, ''))
    if (!failsOver) await nodes.verify()
    return { limits, figures: { quiet, joining } }
  })
}
