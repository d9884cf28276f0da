// Which patterns of input BatchingDelay delays, and for how long. The clock is virtual.
import { expect, test } from 'vitest'
import { BatchingDelay } from '../../../../server/core/connection/batching-delay.ts'
import { seedOf } from '../../../support/campaign.ts'
import { randomOf } from '../../support/random.ts'

function connection(roundTripMs = 30) {
  let nowMs = 0
  let timerMs = 0
  const after = (ms: number) => {
    timerMs = ms
    return () => {}
  }
  const delay = new BatchingDelay({ monotonicMs: () => nowMs, after }, () => roundTripMs)
  /** Runs a cycle in which further input arrives at these times, and returns its delay. */
  return (arrivals: readonly number[], waitMs = roundTripMs, mayDelay = true): number => {
    const beganMs = nowMs
    const delayMs = delay.begin(mayDelay) === undefined ? 0 : timerMs
    nowMs += delayMs
    delay.end()
    expect(delay.begin(mayDelay)).toBeUndefined()
    for (const ms of arrivals) {
      nowMs = beganMs + ms
      delay.received()
    }
    nowMs = beganMs + delayMs + waitMs
    delay.answered()
    return delayMs
  }
}

const repeat = (count: number, cycle: () => number): number[] => Array.from({ length: count }, cycle)

test('callers that react to their replies are awaited for as long as they take', () => {
  const cycle = connection()
  expect(repeat(7, () => cycle([0.2, 2.5]))).toEqual([0, 0, 0, 0, 0, 3, 3])
  expect(repeat(5, () => cycle([0.5]))).toEqual([3, 2, 2, 2, 1])
  expect(cycle([0.5], 30, false)).toBe(0)
})

test.each([
  ['a single caller, or a pipeline in one packet', [], 30, 5],
  ['steady input', [5, 15, 25], 30, 3],
  ['requests that wait for no other member', [0.5], 0.5, 3],
  ['a request that blocks for long', [200], 5_000, 3]
])('no delay begins with %s, and a running one ends', (_, arrivals, waitMs, delayed) => {
  const cycle = connection()
  expect(repeat(20, () => cycle(arrivals, waitMs))).toEqual(Array(20).fill(0))
  repeat(100, () => cycle([0.9]))
  expect(repeat(8, () => cycle(arrivals, waitMs))).toEqual([...Array(delayed).fill(1), ...Array(8 - delayed).fill(0)])
})

test('the calls of a Promise.all are awaited, although their first attempts take two cycles', () => {
  const cycle = connection()
  const fanOut = () => {
    const delayMs = cycle([0.5])
    if (delayMs === 0) cycle([])
    return delayMs
  }
  expect(repeat(7, fanOut)).toEqual([0, 0, 0, 0, 0, 1, 1])
})

test('near members cause no delay', () => {
  const cycle = connection(1)
  expect(repeat(20, () => cycle([0.1], 5))).toEqual(Array(20).fill(0))
})

test.each([0.3, 1.4, 3, 10])(
  'random input with %d requests in a round trip loses under a hundredth of its time',
  (rate) => {
    const random = randomOf(seedOf('batching delay'))
    const cycle = connection()
    const arrivals = () => Array.from({ length: 30 }, (_, ms) => ms + 0.5).filter(() => random.below(300) < 10 * rate)
    const delays = repeat(5_000, () => cycle(arrivals()))
    expect(delays.reduce((sum, ms) => sum + ms) / (30 * delays.length)).toBeLessThan(0.01)
  }
)
