// The timers of the engine, and the clock with which it measures durations. They use the event loop directly and not
// the timer functions of JavaScript. So reads and writes are answered even if a test replaces those functions by fake
// ones, before or after it imports varve.
//
// Runtimes whose event loop offers no timers to addons (Bun, Deno) use the JavaScript timers that existed when this
// module was loaded.

import native from '#native'
import { about } from './addon.ts'

export type Timer = native.Timer | NodeJS.Timeout

export interface Timers {
  /** Milliseconds from an arbitrary start, with fractions. The value never decreases. */
  nowMs(): number
  /** Calls back once after `ms`. The process may exit before that, unless `keepsAlive` is set. */
  after(ms: number, call: () => void, keepsAlive?: boolean): Timer
  cancel(timer: Timer | undefined): void
  /** Calls back after the event loop has processed sockets and timers. */
  nextTurn(call: () => void): void
}

/** The longest delay that a timer accepts. */
const msMax = 2 ** 31 - 1

const ofTheLoop: Timers = {
  nowMs: native.nowMs,
  after: (ms, call, keepsAlive = false) => native.setTimer(Math.min(Math.ceil(ms), msMax), keepsAlive, call),
  cancel: (timer) => {
    if (timer !== undefined) native.cancelTimer(timer as native.Timer)
  },
  nextTurn: native.setImmediate
}

const { setTimeout, clearTimeout, setImmediate } = globalThis

const ofJavaScript: Timers = {
  nowMs: native.nowMs,
  after: (ms, call, keepsAlive = false) => {
    const timer = setTimeout(call, Math.min(ms, msMax))
    if (!keepsAlive) timer.unref()
    return timer
  },
  cancel: (timer) => clearTimeout(timer as NodeJS.Timeout | undefined),
  nextTurn: (call) => void setImmediate(call)
}

/** The timers of this copy of the module. The simulator replaces them with Object.assign. */
export const timers: Timers = { ...(about.hasTimers ? ofTheLoop : ofJavaScript) }

/** @see Timers.after */
export const sleep = (ms: number, keepsAlive = false): Promise<void> =>
  new Promise((resolve) => void timers.after(ms, resolve, keepsAlive))
