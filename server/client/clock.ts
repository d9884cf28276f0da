// The clock and timers of the client. They are captured when the module is loaded, so that calls still end in time if a
// test installs fake timers later.

import type { Clock } from '../../lib/internal/base.ts'

const { setTimeout, clearTimeout } = globalThis
/** Calls a function after the pending microtasks of this turn. */
export const nextTick: typeof process.nextTick = process.nextTick.bind(process)

/** Its timers keep the process alive. */
export const realClock: Clock = {
  monotonicMs: performance.now.bind(performance),
  dateMs: Date.now,
  after: (ms, call) => {
    const timer = setTimeout(call, ms)
    return () => clearTimeout(timer)
  }
}
