// A third of the slots moves to a second shard at the default rate, while clients increment counters in these slots and
// in others. The longest write to a moving slot, with its redirect, is an upper bound for the pause. `handoverMs` is
// the longest of the writes that were redirected.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { slotCount, slotOf } from '../../dist/server/base/topology/slots.js'
import { waitFor } from '../support/nodes.mjs'
import { hundredths, limit } from '../support/report.mjs'
import { withShards } from '../support/shards.mjs'
import { sized } from '../support/trial.mjs'

const lastSlot = Math.floor(slotCount / 3) - 1
const writers = 4
const pauseMs = 5
const isMoving = (key) => slotOf(Buffer.from(key)) <= lastSlot

/** Returns the number of keys in the moving slots. */
async function fill(nodes, entries, valueBytes) {
  const batch = Math.min(5_000, Math.ceil(2 ** 20 / valueBytes))
  let [at, moving] = [0, 0]
  await nodes.repeat(
    () => at < entries,
    async (redis) => {
      const keys = Array.from({ length: Math.min(batch, entries - at) }, (_, i) => `fill:${1e9 + at + i}`)
      const values = randomBytes(keys.length * valueBytes)
      await redis.mset(keys.flatMap((key, i) => [key, values.subarray(i * valueBytes, (i + 1) * valueBytes)]))
      at += keys.length
      moving += keys.filter(isMoving).length
    }
  )
  return moving
}

/** Records each increment, and fails if one is lost or doubled. Like a cluster client, it is connected to both shards. */
async function increment(key, ports, record, goesOn) {
  const connections = ports.map((port) => new Redis(port, '127.0.0.1', { retryStrategy: null }))
  let [owner] = connections
  const once = () =>
    owner.incr(key).catch((error) => {
      if (error.message.startsWith('MOVED') && owner === connections[0]) owner = connections[1]
      else if (!/^(TRYAGAIN|CLUSTERDOWN)/.test(error.message)) throw error
      return once()
    })
  try {
    let count = await once()
    do {
      const [sentMs, asked] = [performance.now(), owner]
      if ((await once()) !== ++count) throw new Error(`The increment ${count} of ${key} was lost or doubled.`)
      record(performance.now() - sentMs, owner !== asked)
      await sleep(pauseMs)
    } while (goesOn())
  } finally {
    for (const redis of connections) redis.disconnect()
  }
}

async function whileWriting(groups, work) {
  const ports = await Promise.all(groups.map(async (nodes) => nodes.port(await nodes.leader())))
  let handoverMs = 0
  const cpuSeconds = () => groups.reduce((sum, nodes) => sum + nodes.cpuSeconds(), 0)
  const [startMs, startSeconds] = [performance.now(), cpuSeconds()]
  let isOver = false
  const working = work().finally(() => {
    isOver = true
  })
  const timesOf = async (moves) => {
    const times = []
    const record = (ms, isRedirected) => {
      times.push(ms)
      if (isRedirected) handoverMs = Math.max(handoverMs, hundredths(ms))
    }
    const keys = Array.from({ length: 100 }, (_, i) => `counter:${i}`).filter((key) => isMoving(key) === moves)
    await Promise.all(keys.slice(0, writers).map((key) => increment(key, ports, record, () => !isOver)))
    return times.sort((a, b) => a - b)
  }
  const [moving, others] = await Promise.all([timesOf(true), timesOf(false), working])
  return {
    seconds: hundredths((performance.now() - startMs) / 1_000),
    cpuSeconds: hundredths(cpuSeconds() - startSeconds),
    writes: moving.length + others.length,
    handoverMs,
    movingMaxMs: hundredths(moving.at(-1)),
    othersMaxMs: hundredths(others.at(-1)),
    othersP99Ms: hundredths(others[Math.floor(others.length * 0.99)])
  }
}

const ask = async (nodes, ...words) => nodes.use(await nodes.leader(), (redis) => redis.call(...words))

/** The time of each step that the nodes have logged. */
function stepsOf(nodes) {
  const lines = nodes.ids.flatMap((id) => nodes.log(id).match(/^.*"a move of slots .*\}$/gm) ?? [])
  const steps = lines.map((line) => JSON.parse(line))
  const failure = steps.find(({ step = 'aborted' }) => step === 'aborted')
  if (failure !== undefined) throw new Error(`The move has failed: ${JSON.stringify(failure)}`)
  return Object.fromEntries(steps.map(({ step, time }) => [step, new Date(time).getTime()]))
}

async function move([source, target]) {
  await ask(source, 'CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, lastSlot, 'NODE', await ask(target, 'CLUSTER', 'MYID'))
  await waitFor('the beginning of the move', () => stepsOf(source).copying)
  // The failure of a writer ends the nodes.
  while (source.ids.length > 0 && stepsOf(source).cleaned === undefined) await sleep(100)
}

export function run({ directory, entries, valueBytes = 1_000, count: size = sized(3, 1) }) {
  let movedKeys
  const prepare = async (nodes) => {
    console.log(`writing ${(entries * valueBytes) / 1e6} MB`)
    movedKeys = await fill(nodes, entries, valueBytes)
  }
  return withShards(directory, { count: 2, size, prepare }, async (groups) => {
    const [source, target] = groups
    // Lets flushes and compactions end.
    await sleep((entries * valueBytes) / 200_000)
    const quiet = await whileWriting(groups, () => sleep(sized(5_000, 100)))
    console.log('moving the slots')
    const moving = await whileWriting(groups, () => move(groups))
    const steps = stepsOf(source)
    const cpuSeconds = moving.cpuSeconds - (quiet.cpuSeconds * moving.writes) / quiet.writes
    const cost = {
      movedMB: hundredths((movedKeys * valueBytes) / 1e6),
      copySeconds: (steps.fenced - steps.copying) / 1_000,
      fenceMs: steps.released - steps.fenced,
      cleanupSeconds: (steps.cleaned - steps.released) / 1_000,
      cpuSecondsPerGB: hundredths(cpuSeconds / ((movedKeys * valueBytes) / 1e9))
    }
    console.table({ quiet, moving })
    console.table({ cost })
    console.log(`The CPU time per moved GB is that of all ${2 * size} nodes, without that of the clients' writes.`)
    const misplaced =
      Math.abs((await ask(target, 'DBSIZE')) - writers - movedKeys) +
      Math.abs((await ask(source, 'DBSIZE')) - writers - (entries - movedKeys))
    const limits = [
      limit('longest write to a moving slot', moving.movingMaxMs, 100, 'ms'),
      limit('p99 of writes to other slots', moving.othersP99Ms, Math.max(25, hundredths(3 * quiet.othersP99Ms)), 'ms'),
      limit('missing or surplus keys', misplaced, 0, '')
    ]
    return { limits, figures: { quiet, moving, cost } }
  })
}
