// The Clock of a server and of a cluster member.
import { performance } from 'node:perf_hooks'
import type { Cancel, Clock } from '../../../lib/internal/base.ts'

export interface ServerClock extends Clock {
  /**
   * Calls back about once a second. A chain of `after` calls cannot replace this: it would break for good if a program
   * that embeds the server used fake timers for a while.
   */
  everySecond(call: () => void): Cancel
}

// A proxy or a bound function also prints as native code, but without the name.
const isDateReal = /^function now\(\) \{\s*\[native code\]/.test(String(Date.now))
/**
 * The real `Date.now` is captured, so that expiries are still reported if a test stops the date later. A fake one is
 * not, because its date would outlast the test.
 */
const dateMs: () => number = isDateReal ? Date.now : () => Date.now()

/** The clocks and timers of the machine. The timers do not keep the process alive. */
export const systemClock: ServerClock = {
  monotonicMs: () => performance.now(),
  dateMs,
  after: (ms, call) => {
    const timer = setTimeout(call, ms).unref()
    return () => clearTimeout(timer)
  },
  everySecond: (call) => {
    const timer = setInterval(call, 1_000).unref()
    return () => clearInterval(timer)
  }
}
