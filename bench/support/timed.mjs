// Runs a workload for a given time, or a given number of times.

import { setTimeout as sleep } from 'node:timers/promises'
import { each } from './data.mjs'
import { sized } from './trial.mjs'

export const defaultSeconds = sized(5, 0.01)

/** Returns the operations per second of `run`, which resolves to their number, and the longest gap of a timer of 1 ms. */
async function measured(run) {
  const start = performance.now()
  let [tick, gapMs] = [start, 0]
  const timer = setInterval(() => {
    gapMs = Math.max(gapMs, performance.now() - tick)
    tick = performance.now()
  }, 1)
  try {
    const operations = await run(start)
    const perSecond = Math.round((operations / (performance.now() - start)) * 1000)
    await sleep(5)
    return { perSecond, gapMs: Math.round(gapMs * 10) / 10 }
  } finally {
    clearInterval(timer)
  }
}

/** Calls `work` `calls` times, `inFlight` times at once. Each call counts as `weight` operations. */
export const counted = ({ work, inFlight = 1, calls, weight = 1 }) =>
  measured(async () => weight * (await each(calls, inFlight, work)))

/** Repeats such rounds of calls until the time is over, at least once. */
export const timed = (seconds, { work, inFlight = 1, calls = sized(64, 2) * inFlight, weight = 1 }) =>
  measured(async (start) => {
    let operations = 0
    do operations += weight * (await each(calls, inFlight, work))
    while (performance.now() - start < seconds * 1000)
    return operations
  })
