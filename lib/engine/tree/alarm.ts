// Alarm: a timer for background work. It does not keep the process alive.

import { type Timer, timers } from '../../base/timers.ts'

export class Alarm {
  readonly #ring: () => void
  #timer: Timer | undefined
  #isOver = false

  constructor(ring: () => void) {
    this.#ring = ring
  }

  get isSet(): boolean {
    return this.#timer !== undefined
  }

  /** Rings once after `ms`. Has no effect if the alarm is already set. */
  set(ms: number): void {
    if (this.#timer !== undefined || this.#isOver) return
    this.#timer = timers.after(ms, () => {
      this.#timer = undefined
      this.#ring()
    })
  }

  clear(): void {
    timers.cancel(this.#timer)
    this.#timer = undefined
  }

  /** Clears the alarm, and ignores later calls of `set`. */
  end(): void {
    this.#isOver = true
    this.clear()
  }
}
