// Completion: adds the derived operations to a batch. That reads the entries which the batch replaces. If these are not
// in memory, the batch waits in the write queue while read threads fetch them.

import type { Batch } from '../../bytes/batch.ts'
import { addDerived, type Derived, type Fetches } from './derived.ts'

/** After this many rounds the disk is read synchronously: the cache drops the blocks before they are used. */
const roundsMax = 4

export class Completion {
  readonly batch: Batch
  readonly #spaces: ReadonlyMap<number, Derived>
  #fetching: Promise<unknown> | undefined
  #rounds = 0
  #isDone = false
  #failure: { readonly error: unknown } | undefined

  constructor(batch: Batch, spaces: ReadonlyMap<number, Derived>) {
    this.batch = batch
    this.#spaces = spaces
  }

  /**
   * Completes the batch from memory, or else returns a promise after which to try again. Unless `isNext`, earlier
   * writes are not applied yet, so it only fetches what it will probably need.
   */
  prepare(isNext: boolean): Promise<unknown> | undefined {
    if (this.#fetching !== undefined || this.#rounds++ >= roundsMax) return this.#fetching
    const fetches: Fetches = []
    const mark = this.batch.mark()
    this.#derive(fetches)
    this.#isDone = isNext && fetches.length === 0
    if (!this.#isDone) this.batch.rewind(mark)
    if (fetches.length === 0) return undefined
    this.#fetching = Promise.allSettled(fetches).then(() => {
      this.#fetching = undefined
    })
    return this.#fetching
  }

  /** Blocks if the disk is still needed. Throws if the batch is refused. REQUIRES: earlier writes are applied. */
  finish(): void {
    if (!this.#isDone) this.#derive(undefined)
    if (this.#failure !== undefined) throw this.#failure.error
  }

  #derive(fetches: Fetches | undefined): void {
    this.#failure = undefined
    try {
      addDerived(this.batch, this.#spaces, fetches)
    } catch (error) {
      this.#failure = { error }
    }
  }
}
