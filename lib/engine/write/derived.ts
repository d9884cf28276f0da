// Derived: entries that are computed from those of a space and written in the same batch. indexes/ computes them, and
// `Completion` adds them to a batch.

import { checkHeapAt, heapCosts } from '../../base/heap.ts'
import type { Batch } from '../../bytes/batch.ts'
import { type LoggedOperation, operationsOf } from '../../bytes/batch-reader.ts'
import type { Turn } from '../read/turn.ts'
import type { Workspace } from './workspace/workspace.ts'

/** Collects reads from the disk instead of waiting for them. They never reject. If there are any, the result is void. */
export type Fetches = Promise<unknown>[]

export type Slices = Generator<undefined, void, void>

export interface Derived {
  /**
   * Adds the operations that follow from those of a batch, and returns the work that is left. With `fetches` that yields
   * after each slice of long work. If either throws, nothing of the batch is written.
   */
  derive(operations: readonly LoggedOperation[], batch: Batch, fetches: Fetches | undefined): Slices | undefined
  /** `derive` for a long write of one hash, without decoding its batch. After a CacheMiss, the batch has to be rewound. */
  deriveHash(workspace: Workspace, key: Uint8Array, batch: Batch, mayBlock: boolean): void
  /** The error with which an index by function refuses this put while no migration runs. It does not look for duplicates. */
  refusalByFunctions(put: LoggedOperation): Error | undefined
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
function* addDerived(batch: Batch, spaces: ReadonlyMap<number, Deriving>, fetches: Fetches | undefined): Slices {
  const operations: LoggedOperation[] = []
  for (const operation of operationsOf(batch.openPayload(), true))
    checkHeapAt('batch', operations.push(operation), heapCosts.write)
  for (const [id, derived] of spaces) {
    if (operations.some(({ space }) => space === id)) yield* derived.derive(operations, batch, fetches) ?? []
  }
}

/** After this many rounds the disk is read synchronously: the cache drops the blocks before they are used. */
const roundsMax = 4
/** The cost of a slice in point reads. */
const sliceWeight = 256

/** One attempt to derive the operations. */
interface Round {
  readonly mark: ReturnType<Batch['mark']>
  readonly fetches: Fetches
  readonly slices: Slices
}

/**
 * Completes a batch with its *derived* operations, which update the indexes of the spaces that it writes.
 *
 * To remove the old index entries, it has to read the values that the batch replaces. `prepare` tries that without
 * waiting. If a value is not in memory, it starts a fetch and takes the added operations back, and the batch waits in
 * the write queue for the next round. `finish` is called just before the batch is written.
 *
 * A long round pauses. The batch is then at the front of the write queue, so no value changes meanwhile.
 */
export class Completion {
  readonly batch: Batch
  readonly #spaces: ReadonlyMap<number, Deriving>
  readonly #turn: Turn
  #waiting: Promise<unknown> | undefined
  #paused: Round | undefined
  #rounds = 0
  #isDone = false
  /** The error of the last round, such as a duplicate in a unique index. Only that of the final round counts. */
  #failure: { readonly error: unknown } | undefined

  constructor(batch: Batch, spaces: ReadonlyMap<number, Deriving>, turn: Turn) {
    this.batch = batch
    this.#spaces = spaces
    this.#turn = turn
  }

  /**
   * Makes one round, or continues it. Returns a promise if it has to be called again after a fetch or a pause. `isNext`
   * says that all earlier writes are applied. Without it the values may still change, so the round only warms the cache.
   */
  prepare(isNext: boolean): Promise<unknown> | undefined {
    if (this.#waiting !== undefined) return this.#waiting
    if (this.#paused === undefined && this.#rounds++ >= roundsMax) return undefined
    const round = this.#paused ?? this.#newRound()
    const { mark, fetches, slices } = round
    this.#paused = undefined
    while (this.#advance(slices) && isNext) {
      const pause = this.#turn.spend(sliceWeight)
      if (pause === undefined) continue
      this.#paused = round
      return this.#waitFor(pause)
    }
    this.#isDone = isNext && fetches.length === 0
    if (!this.#isDone) this.batch.rewind(mark)
    return fetches.length === 0 ? undefined : this.#waitFor(Promise.all(fetches))
  }

  /**
   * Blocks if the disk is still needed, and begins a paused round again. Throws if the batch is refused. REQUIRES:
   * earlier writes are applied.
   */
  finish(): void {
    if (this.#paused !== undefined) this.batch.rewind(this.#paused.mark)
    if (!this.#isDone) this.#advance(addDerived(this.batch, this.#spaces, undefined))
    if (this.#failure !== undefined) throw this.#failure.error
  }

  #newRound(): Round {
    const fetches: Fetches = []
    return { mark: this.batch.mark(), fetches, slices: addDerived(this.batch, this.#spaces, fetches) }
  }

  #waitFor(awaited: Promise<unknown>): Promise<unknown> {
    this.#waiting = awaited.then(() => {
      this.#waiting = undefined
    })
    return this.#waiting
  }

  /** Returns whether there is a further slice. */
  #advance(slices: Slices): boolean {
    this.#failure = undefined
    try {
      return slices.next().done !== true
    } catch (error) {
      this.#failure = { error }
      return false
    }
  }
}
