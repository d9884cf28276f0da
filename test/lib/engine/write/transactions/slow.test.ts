// For how long a slow transaction holds up other writes. The time is virtual.
import { expect, test } from 'vitest'
import { sleep } from '../../../../../lib/base/clock.ts'
import { timers } from '../../../../../lib/base/timers.ts'
import { Machine, machineTime, useMachineTime } from '../../../support/machine.ts'

useMachineTime()

/** Counts every 100 ms for a minute, or until the transaction has succeeded, whose runs take this long. */
async function besideCounter(msOf: (run: number) => number) {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ durability: 'os' }))
  const outcome = { isDone: false, longestWaitMs: 0 }
  let runs = 0
  const ended = db.transaction(async (tx) => {
    await tx.increment('hot')
    await sleep(machineTime(), msOf(++runs))
  })
  ended.then(
    () => (outcome.isDone = true),
    () => undefined
  )
  const count = async () => {
    for (const endMs = timers.monotonicMs() + 60_000; !outcome.isDone && timers.monotonicMs() < endMs;) {
      const startMs = timers.monotonicMs()
      await db.increment('hot')
      outcome.longestWaitMs = Math.max(outcome.longestWaitMs, timers.monotonicMs() - startMs)
      await sleep(machineTime(), 100)
    }
  }
  await machine.run(count(), 10_000)
  await machine.run(db.close())
  return { ...outcome, longestWaitMs: 500 * Math.ceil(outcome.longestWaitMs / 500 - 0.1) }
}

test.each<[string, (run: number) => number, boolean, number]>([
  ['takes 3 s succeeds', () => 3000, true, 3000],
  ['hangs holds up writes for the time of three runs', (run) => (run < 5 ? 350 : 3_600_000), false, 1000],
  ['becomes ever slower holds up writes for 4 s', (run) => (run < 5 ? 3000 : 3_600_000), false, 4000],
  ['always takes longer than writes may wait holds up none', () => 5000, false, 0]
])('a transaction that %s', async (_, msOf, isDone, longestWaitMs) => {
  const outcome = await besideCounter(msOf)
  expect([outcome.isDone, Math.abs(outcome.longestWaitMs)]).toEqual([isDone, longestWaitMs])
})
