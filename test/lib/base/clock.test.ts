// Tests the ways to wait on a clock, and the delays of a backoff.
import { getEventListeners } from 'node:events'
import { describe, expect, test } from 'vitest'
import { backoffMs } from '../../../lib/base/backoff.ts'
import { sleep, WakeSignal } from '../../../lib/base/clock.ts'

function manualClock() {
  const pending = new Set<() => void>()
  const after = (_ms: number, call: () => void) => {
    pending.add(call)
    return () => void pending.delete(call)
  }
  const fire = (): void => {
    for (const call of pending) if (pending.delete(call)) call()
  }
  return { pending, after, fire }
}

describe('sleep', () => {
  test('leaves no listener on its signal', async () => {
    const [clock, { signal }] = [manualClock(), new AbortController()]
    const sleeping = sleep(clock, 5, signal)
    clock.fire()
    expect(await sleeping).toBeUndefined()
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })

  test('an abort ends present and later sleeps, and leaves no timer', async () => {
    const [clock, controller] = [manualClock(), new AbortController()]
    const sleeping = sleep(clock, 5, controller.signal)
    controller.abort()
    expect([await sleeping, await sleep(clock, 5, controller.signal)]).toEqual(['interrupted', 'interrupted'])
    expect(clock.pending.size).toBe(0)
  })

  test('a wake ends only the present sleeps', async () => {
    const [clock, signal] = [manualClock(), new WakeSignal()]
    const present = [sleep(clock, 5, signal), sleep(clock, 5, signal)]
    signal.wake()
    const later = sleep(clock, 5, signal)
    expect(clock.pending.size).toBe(1)
    clock.fire()
    expect(await Promise.all([...present, later])).toEqual(['interrupted', 'interrupted', undefined])
  })
})

test.each([
  { jitter: 0, random: 0, delays: [100, 200, 400, 800, 1_000, 1_000] },
  { jitter: 0.5, random: 0, delays: [50, 100, 200, 400, 500, 500] },
  { jitter: 0.5, random: 1, delays: [100, 200, 400, 800, 1_000, 1_000] },
  { jitter: 1, random: 0, delays: [0, 0, 0, 0, 0, 0] },
  { jitter: 1, random: 0.25, delays: [25, 50, 100, 200, 250, 250] },
  { jitter: 1, random: 1, delays: [100, 200, 400, 800, 1_000, 1_000] }
])(
  'a backoff doubles up to its limit, with jitter $jitter and the random number $random',
  ({ jitter, random, delays }) => {
    const backoff = { firstMs: 100, mostMs: 1_000, jitter }
    expect([1, 2, 3, 4, 5, 2_000].map((failures) => backoffMs(failures, backoff, random))).toEqual(delays)
  }
)
