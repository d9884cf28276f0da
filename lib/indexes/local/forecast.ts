// Forecast: ends a pass early if it cannot end in the time that `close` gives it. It is meant for the passes that start
// over in the next run. It measures their rate while the database is closing, and then counts the remaining entries once.

import { timers } from '../../base/timers.ts'
import type { Span } from '../model/spans.ts'
import type { IndexStore } from './store.ts'

/** The least size of the sample. One slow step must not decide. */
const sample = { ms: 400, steps: 16 } as const
/** The pass may become this many times faster, for example when its code is optimised. */
const speedUpMax = 2

export class Forecast {
  readonly #store: IndexStore
  readonly #space: number
  readonly #remainingMs: () => number
  #start: { readonly ms: number; readonly done: number } | undefined
  #steps = 0
  #isMade = false

  /** `space` is the id of the space that the pass reads. `remainingMs` is 0 unless `close` waits for the pass. */
  constructor(store: IndexStore, space: number, remainingMs: () => number) {
    this.#remainingMs = remainingMs
    this.#store = store
    this.#space = space
  }

  /** Follows each step, with the number of entries so far. Rejects with VARVE_CLOSED if the `rest` would take too long. */
  async check(done: number, rest: Span): Promise<void> {
    const { context } = this.#store
    if (this.#isMade || this.#remainingMs() === 0) return
    const nowMs = timers.monotonicMs()
    this.#start ??= { ms: nowMs, done }
    const spentMs = nowMs - this.#start.ms
    if (this.#steps++ < sample.steps || spentMs < sample.ms || done <= this.#start.done) return
    this.#isMade = true
    const entriesMax = Math.ceil(((done - this.#start.done) / spentMs) * speedUpMax * this.#remainingMs())
    if (entriesMax < 2 ** 40 && (await this.#store.count(this.#space, rest, entriesMax)) > entriesMax)
      context.checkNotClosed()
  }
}
