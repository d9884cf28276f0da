import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { type DrivenPass, PassDriver } from '../../../lib/base/pass-driver.ts'

/** Returns a driver, the pauses of its pending timers, and a function that fires the timers. */
function driven(pass: DrivenPass) {
  const timers = new Map<() => void, number>()
  const after = (ms: number, call: () => void) => {
    timers.set(call, ms)
    return () => void timers.delete(call)
  }
  const fire = async (): Promise<void> => {
    for (const call of [...timers.keys()]) if (timers.delete(call)) call()
    await setImmediate()
  }
  return { driver: new PassDriver({ after }, pass), pauses: () => [...timers.values()], fire }
}

test('each step sets the next pause, a failed one is retried, and undefined stops the pass', async () => {
  const error = new Error('The disk is full.')
  const step = vi.fn().mockResolvedValueOnce(7).mockRejectedValueOnce(error).mockResolvedValueOnce(undefined)
  const onError = vi.fn()
  const { driver, pauses, fire } = driven({ step, retryMs: 50, onError })
  for (const expected of [[3], [7], [50], []]) {
    driver.start(3)
    expect(pauses()).toEqual(expected)
    await fire()
  }
  expect(onError.mock.calls).toEqual([[error]])
})

test('end cancels the timer, and a later start has no effect', () => {
  const { driver, pauses } = driven({ step: async () => 1, retryMs: 1 })
  driver.start(1)
  driver.end()
  driver.start(1)
  expect(pauses()).toEqual([])
})

test('the owner can wait for a step that runs at the end, and no other follows it', async () => {
  const running = new Set<Promise<void>>()
  let finish = (_: number): void => {}
  const step = () =>
    new Promise<number>((resolve) => {
      finish = resolve
    })
  const { driver, pauses, fire } = driven({ step, retryMs: 1, running })
  driver.start(1)
  await fire()
  driver.end()
  expect(running.size).toBe(1)
  finish(1)
  await Promise.all(running)
  expect([running.size, pauses()]).toEqual([0, []])
})
