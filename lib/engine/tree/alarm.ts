// Alarm: a timer for background work. It does not keep the process alive.

import type { Cancel } from '../../base/clock.ts'
import { timers } from '../../base/timers.ts'

export class Alarm {
  readonly #ring: () => void
  #cancelTimer: Cancel | undefined
  #isOver = false

  constructor(ring: () => void) {
    this.#ring = ring
  }

  get isSet(): boolean {
    return this.#cancelTimer !== undefined
  }

  /** Rings once after `ms`. Has no effect if the alarm is already set. */
  set(ms: number): void {
    if (this.#cancelTimer !== undefined || this.#isOver) return
    this.#cancelTimer = timers.after(ms, () => {
      this.#cancelTimer = undefined
      this.#ring()
    })
  }

  clear(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }

  /** Clears the alarm, and ignores later calls of `set`. */
  end(): void {
    this.#isOver = true
    this.clear()
  }
}
