// The timers of the engine, and the clock with which it measures durations. They use the event loop directly and not
// the timer functions of JavaScript. So reads and writes are answered even if a test replaces those functions by fake
// ones, before or after it imports varve.
//
// Runtimes whose event loop offers no timers to addons (Bun, Deno) use the JavaScript timers that existed when this
// module was loaded.

import native from '#native'
import { about } from './addon.ts'
import { type Cancel, type Clock, timerMsMax } from './clock.ts'

/** The Clock of the engine. It has no date, because each database takes that from its option `clock`. */
export interface Timers extends Omit<Clock, 'dateMs'> {
  /** The process may exit before the timer fires, unless `keepsAlive` is set. */
  after(ms: number, call: () => void, keepsAlive?: boolean): Cancel
  /** Calls back after the event loop has processed sockets and timers. */
  nextTurn(call: () => void): void
}

const ofTheLoop: Timers = {
  monotonicMs: native.nowMs,
  after: (ms, call, keepsAlive = false) => {
    const timer = native.setTimer(Math.min(Math.ceil(ms), timerMsMax), keepsAlive, call)
    return () => native.cancelTimer(timer)
  },
  nextTurn: native.setImmediate
}

const { setTimeout, clearTimeout, setImmediate } = globalThis

const ofJavaScript: Timers = {
  monotonicMs: native.nowMs,
  after: (ms, call, keepsAlive = false) => {
    const timer = setTimeout(call, Math.min(ms, timerMsMax))
    if (!keepsAlive) timer.unref()
    return () => clearTimeout(timer)
  },
  nextTurn: (call) => void setImmediate(call)
}

/** The timers of this copy of the module. The simulator replaces them with Object.assign. */
export const timers: Timers = { ...(about.hasTimers ? ofTheLoop : ofJavaScript) }

/** `timers` with `keepsAlive` set, for the functions of clock.ts. */
export const keepAliveTimers: Pick<Clock, 'after'> = { after: (ms, call) => timers.after(ms, call, true) }
