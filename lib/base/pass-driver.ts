// PassDriver: runs the steps of a background pass on a timer, one at a time. A database, a server and the leader of a
// cluster use it for the orphan GC and for the removal of expired fields.

import type { Cancel, Clock } from './clock.ts'
import type { Wake } from './rest.ts'

export interface DrivenPass {
  /** Does the next part of the work. Resolves to the pause before the next step, or to undefined to stop for good. */
  step(): Promise<number | undefined>
  /**
   * Is called after each pause. Returns undefined if a step is needed, and otherwise begins a rest (rest.ts). The next
   * step comes when that is due, or one pause after a write.
   */
  rest?(wake: Wake): Cancel | undefined
  /** The pause after a step that has failed. */
  readonly retryMs: number
  /** Is called with the error of a failed step. */
  onError?(error: unknown): void
  /** A set in which the driver keeps the running step, so that a database can wait for it before it closes. */
  readonly running?: Set<Promise<void>>
}

export class PassDriver {
  readonly #clock: Pick<Clock, 'after'>
  readonly #pass: DrivenPass
  #cancelTimer: Cancel | undefined
  #isEnded = false

  constructor(clock: Pick<Clock, 'after'>, pass: DrivenPass) {
    this.#clock = clock
    this.#pass = pass
  }

  /** Runs the first step after `pauseMs`. It has no effect after an earlier `start` or `end`. */
  start(pauseMs: number): void {
    if (this.#cancelTimer === undefined) this.#runAfter(pauseMs)
  }

  /** Begins no further step. A running one continues. */
  end(): void {
    this.#isEnded = true
    this.#cancelTimer?.()
  }

  #runAfter(pauseMs: number | undefined): void {
    if (pauseMs === undefined || this.#isEnded) return
    this.#cancelTimer = this.#clock.after(pauseMs, () => {
      const endRest = this.#pass.rest?.((isDue) => (isDue ? this.#begin() : this.#runAfter(pauseMs)))
      if (endRest === undefined) this.#begin()
      else this.#cancelTimer = endRest
    })
  }

  #begin(): void {
    const { running } = this.#pass
    const step: Promise<void> = this.#run().then(() => void running?.delete(step))
    running?.add(step)
  }

  async #run(): Promise<void> {
    try {
      this.#runAfter(await this.#pass.step())
    } catch (error) {
      this.#pass.onError?.(error)
      this.#runAfter(this.#pass.retryMs)
    }
  }
}
