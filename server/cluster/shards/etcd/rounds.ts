// Rounds: runs a function again and again, never twice at a time.
import type { Clock } from '../../../../lib/internal/base.ts'

export class Rounds {
  readonly #clock: Clock
  readonly #round: () => Promise<number>
  /** Undefined during a round. */
  #cancel: (() => void) | undefined
  #pauseMsMax = Number.POSITIVE_INFINITY
  #dueMs = 0
  #isClosed = false

  /** `round` resolves with the pause that follows it, in milliseconds or infinite. It must not reject. */
  constructor(clock: Clock, round: () => Promise<number>) {
    this.#clock = clock
    this.#round = round
    this.#schedule(0)
  }

  /** Shortens the current pause, or the one after the current round. */
  wake(withinMs = 0): void {
    if (this.#cancel === undefined) this.#pauseMsMax = Math.min(this.#pauseMsMax, withinMs)
    else if (this.#clock.monotonicMs() + withinMs < this.#dueMs) this.#schedule(withinMs)
  }

  close(): void {
    this.#isClosed = true
    this.#cancel?.()
  }

  #schedule(ms: number): void {
    if (this.#isClosed) return
    this.#cancel?.()
    this.#dueMs = this.#clock.monotonicMs() + ms
    this.#cancel = () => {}
    if (ms === Number.POSITIVE_INFINITY) return
    this.#cancel = this.#clock.after(ms, () => {
      this.#cancel = undefined
      this.#pauseMsMax = Number.POSITIVE_INFINITY
      void this.#round().then((pauseMs) => this.#schedule(Math.min(pauseMs, this.#pauseMsMax)))
    })
  }
}
