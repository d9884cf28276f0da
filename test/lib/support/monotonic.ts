import { onTestFinished } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'

/**
 * Until the test ends, the monotonic clock moves only when the test changes the result. A time that is ahead of the date
 * runs by that clock, so a test that sets its date back would otherwise depend on the machine's speed.
 */
export function holdMonotonicClock(): { monotonicMs: number } {
  const { monotonicMs } = timers
  const now = { monotonicMs: Math.ceil(monotonicMs()) }
  timers.monotonicMs = () => now.monotonicMs
  onTestFinished(() => void Object.assign(timers, { monotonicMs }))
  return now
}
