// A third of the slots moves to a second shard at the default rate, while clients increment counters in these slots and
// in others. The longest write to a moving slot, with its redirect, is an upper bound for the pause.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { slotCount, slotOf } from '../dist/server/topology/slots.js'
import { waitFor } from './support/nodes.mjs'
import { hundredths, limit } from './support/report.mjs'
import { withShards } from './support/shards.mjs'
import { sized } from './support/trial.mjs'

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
      const sets = keys.map((key, i) => ['set', key, values.subarray(i * valueBytes, (i + 1) * valueBytes)])
      for (const [error] of await redis.pipeline(sets).exec()) if (error) throw error
      at += keys.length
      moving += keys.filter(isMoving).length
    }
  )
  return moving
}

/** Adds the time of each increment to `times`, and fails if one is lost or doubled. */
async function increment(key, port, times, goesOn) {
  const connect = (to) => new Redis(to, '127.0.0.1', { retryStrategy: null, enableReadyCheck: false })
  let redis = connect(port)
  const once = () =>
    redis.incr(key).catch((error) => {
      const moved = /^MOVED .*:(\d+)$/.exec(error.message)
      if (moved === null && !error.message.startsWith('TRYAGAIN')) throw error
      if (moved === null) return once()
      redis.disconnect()
      redis = connect(Number(moved[1]))
      return once()
    })
  try {
    let count = await once()
    do {
      const sentMs = performance.now()
      if ((await once()) !== ++count) throw new Error(`The increment ${count} of ${key} was lost or doubled.`)
      times.push(performance.now() - sentMs)
      await sleep(pauseMs)
    } while (goesOn())
  } finally {
    redis.disconnect()
  }
}

async function whileWriting(groups, work) {
  const port = groups[0].port(await groups[0].leader())
  const cpuSeconds = () => groups.reduce((sum, nodes) => sum + nodes.cpuSeconds(), 0)
  const [startMs, startSeconds] = [performance.now(), cpuSeconds()]
  let isOver = false
  const working = work().finally(() => {
    isOver = true
  })
  const timesOf = async (moves) => {
    const times = []
    const keys = Array.from({ length: 100 }, (_, i) => `counter:${i}`).filter((key) => isMoving(key) === moves)
    await Promise.all(keys.slice(0, writers).map((key) => increment(key, port, times, () => !isOver)))
    return times.sort((a, b) => a - b)
  }
  const [moving, others] = await Promise.all([timesOf(true), timesOf(false), working])
  return {
    seconds: hundredths((performance.now() - startMs) / 1_000),
    cpuSeconds: hundredths(cpuSeconds() - startSeconds),
    writes: moving.length + others.length,
    movingMaxMs: hundredths(moving.at(-1)),
    othersMaxMs: hundredths(others.at(-1)),
    othersP99Ms: hundredths(others[Math.floor(others.length * 0.99)])
  }
}

const ask = async (nodes, ...words) => nodes.use(await nodes.leader(), (redis) => redis.call(...words))

/** The time of each step that the nodes have logged. */
function stepsOf(nodes) {
  const lines = nodes.ids.flatMap((id) => nodes.log(id).match(/^.*has reached a step.*\}$/gm) ?? [])
  const steps = lines.map((line) => JSON.parse(line))
  for (const { step, reason } of steps) if (step === 'aborted') throw new Error(`The move was aborted: ${reason}`)
  return Object.fromEntries(steps.map(({ step, time }) => [step, new Date(time).getTime()]))
}

async function move([source, target]) {
  await ask(source, 'CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, lastSlot, 'NODE', await ask(target, 'CLUSTER', 'MYID'))
  for (const step of ['released', 'cleaned']) await waitFor(`the step ${step}`, () => stepsOf(source)[step])
}

export function run({ directory, entries, valueBytes = 1_000, count: size = sized(3, 1) }) {
  return withShards(directory, { count: 2, size }, async (groups) => {
    const [source, target] = groups
    console.log(`writing ${(entries * valueBytes) / 1e6} MB`)
    const movedKeys = await fill(source, entries, valueBytes)
    // Lets flushes and compactions end.
    await sleep((entries * valueBytes) / 200_000)
    const quiet = await whileWriting(groups, () => sleep(sized(5_000, 100)))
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
