// Completion: completes a batch with its *derived* operations, which update the indexes of the spaces that it writes.
//
// To remove the old index entries, it has to read the values that the batch replaces. `prepare` tries that without
// waiting. If a value is not in memory, it starts a fetch and takes the added operations back, and the batch waits in
// the write queue for the next round. `finish` is called just before the batch is written.

import type { Batch } from '../../bytes/batch.ts'
import { addDerived, type Deriving, type Fetches } from './derived.ts'

/** After this many rounds the disk is read synchronously: the cache drops the blocks before they are used. */
const roundsMax = 4

export class Completion {
  readonly batch: Batch
  readonly #spaces: ReadonlyMap<number, Deriving>
  #fetching: Promise<unknown> | undefined
  #rounds = 0
  #isDone = false
  /** The error of the last round, such as a duplicate in a unique index. Only that of the final round counts. */
  #failure: { readonly error: unknown } | undefined

  constructor(batch: Batch, spaces: ReadonlyMap<number, Deriving>) {
    this.batch = batch
    this.#spaces = spaces
  }

  /**
   * Makes one round. Returns a promise if it has to be called again after a fetch. `isNext` says that all earlier
   * writes are applied. Without it the values may still change, so the round only warms the cache.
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
