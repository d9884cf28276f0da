// Time that can jump ahead, for the date of a database and for the timers of the engine. Between the jumps it passes as
// usual. A timer that a jump passes fires once, as after the sleep of a machine.

import { timers } from '../../../dist/lib/base/timers.js'

export class JumpingTime {
  #real = { monotonicMs: timers.monotonicMs, after: timers.after }
  #skippedMs = 0
  /** For each pending timer, the function that sets it again. */
  #pending = new Set()

  constructor() {
    Object.assign(timers, { monotonicMs: this.#monotonicMs, after: this.#after })
  }

  dateMs = () => Date.now() + this.#skippedMs

  #monotonicMs = () => this.#real.monotonicMs() + this.#skippedMs

  #after = (ms, call, keepsAlive) => {
    const dueMs = this.#monotonicMs() + ms
    let cancel
    const fire = () => {
      this.#pending.delete(set)
      call()
    }
    const set = () => {
      cancel?.()
      cancel = this.#real.after(Math.max(0, dueMs - this.#monotonicMs()), fire, keepsAlive)
    }
    set()
    this.#pending.add(set)
    return () => {
      if (this.#pending.delete(set)) cancel()
    }
  }

  jump(ms) {
    this.#skippedMs += ms
    for (const set of this.#pending) set()
  }

  end() {
    Object.assign(timers, this.#real)
  }
}
