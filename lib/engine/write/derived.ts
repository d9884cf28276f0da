// Derived: entries that are computed from those of a space and written in the same batch. indexes/ computes them, and
// `Completion` adds them to a batch.

import { checkHeapAt, heapCosts } from '../../base/heap.ts'
import type { Batch } from '../../bytes/batch.ts'
import { type LoggedOperation, operationsOf } from '../../bytes/batch-reader.ts'
import type { Workspace } from './workspace/workspace.ts'

/** Collects reads from the disk instead of waiting for them. If there are any, the result is void. */
export type Fetches = Promise<unknown>[]

export interface Derived {
  /** Adds the operations that follow from those of a batch. If it throws, nothing of the batch is written. */
  derive(operations: readonly LoggedOperation[], batch: Batch, fetches: Fetches | undefined): void
  /** `derive` for a long write of one hash, without decoding its batch. After a CacheMiss, the batch has to be rewound. */
  deriveHash(workspace: Workspace, key: Uint8Array, batch: Batch, mayBlock: boolean): void
  /** Whether the writes of hashes have derived operations, and so may be refused. */
  readonly coversHashes: boolean
  /** Notes a batch of a server, which maintains the indexes with stored declarations itself. Returns what is left to derive. */
  forServer(): Deriving | undefined
  /** Whether `forServer` leaves anything. */
  readonly hasFunctions: boolean
  /** Adds the operations that follow from dropping the space. */
  erase(batch: Batch): void
}

export type Deriving = Pick<Derived, 'derive'>

/** Completes the open batch, which writes into these spaces. REQUIRES: all earlier writes are applied. */
function addDerived(batch: Batch, spaces: ReadonlyMap<number, Deriving>, fetches: Fetches | undefined): void {
  const operations: LoggedOperation[] = []
  for (const operation of operationsOf(batch.openPayload(), true))
    checkHeapAt('batch', operations.push(operation), heapCosts.write)
  for (const [id, derived] of spaces) {
    if (operations.some(({ space }) => space === id)) derived.derive(operations, batch, fetches)
  }
}

/** After this many rounds the disk is read synchronously: the cache drops the blocks before they are used. */
const roundsMax = 4

/**
 * Completes a batch with its *derived* operations, which update the indexes of the spaces that it writes.
 *
 * To remove the old index entries, it has to read the values that the batch replaces. `prepare` tries that without
 * waiting. If a value is not in memory, it starts a fetch and takes the added operations back, and the batch waits in
 * the write queue for the next round. `finish` is called just before the batch is written.
 */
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
