// Stops the wall clock for one test, so that a pause of the machine lets no entry expire. Timers keep running.
import { beforeEach, onTestFinished } from 'vitest'

/** Stops `Date.now` until the end of the test, and returns a function that advances it. */
export function stopClock(): (ms: number) => void {
  const original = Date
  const { now } = original
  let nowMs = now()
  original.now = () => nowMs
  onTestFinished(() => {
    original.now = now
  })
  return (ms) => {
    nowMs += ms
  }
}

/** These tests of @keyv/test-suite read entries that live for one or three seconds. None of them waits for a timer. */
const hurriedKeyvTests = [
  '.set(key, value, ttl) sets a value that expires',
  '.get([keys]) should return array values',
  '.get([keys]) should return array values with undefined'
]

export function stopClockInKeyvSuite(): void {
  beforeEach(({ task }) => {
    if (hurriedKeyvTests.includes(task.name)) stopClock()
  })
}
