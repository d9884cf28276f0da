// TransactionAttempt: one call of the function of a transaction, with its snapshot, its reads and its writes.
//
// Transactions are serializable. The read set contains the sequence of each key that was read (or its absence), and for
// ranges the consumed part with its number of entries. At the commit the writer checks that all of this is unchanged,
// and writes in the same step. So the result is the same as if the whole transaction had run at that moment. For a
// transaction without writes, it is the same as if the transaction had run when its snapshot was taken.

import { VarveError } from '../../../base/errors.ts'
import { Batch } from '../../../bytes/batch.ts'
import { limits } from '../../../options/options.ts'
import type { StoredEntry } from '../../read/entry.ts'
import type { Snapshot } from '../../read/snapshot.ts'
import type { Turn } from '../../read/turn.ts'
import type { ExpiryTime } from '../expiry.ts'
import { foreignSpaceError, type KnownSpace, type Spaces } from '../spaces/spaces.ts'
import type { Access, Accessible } from './access.ts'
import type { TransactionReads } from './iterator.ts'
import { PendingWrites } from './pending.ts'
import type { ReadSet } from './read-set.ts'

/**
 * The Transaction objects for the spaces of a transaction share it.
 * @internal
 */
export class TransactionAttempt implements TransactionReads {
  readonly readSet: ReadSet
  readonly sequence: number
  readonly timeMs: number
  readonly time: ExpiryTime
  readonly turn: Turn
  readonly snapshot: Snapshot
  /** Whether the function needs an index that the snapshot lacks. It runs again then, whatever its outcome is. */
  isOutdated = false
  readonly #spaces: Spaces
  readonly #pending = new Map<KnownSpace, PendingWrites>()
  readonly #iterators = new Set<{ close(): Promise<void> }>()
  #isOver = false

  constructor(readSet: ReadSet, snapshot: Snapshot, spaces: Spaces, time: ExpiryTime, turn: Turn) {
    this.#spaces = spaces
    this.turn = turn
    this.readSet = readSet
    this.snapshot = snapshot
    this.sequence = snapshot.sequence
    this.timeMs = snapshot.timeMs
    this.time = time
  }

  accessOf(space: Accessible): Access {
    if (typeof (space as Partial<Accessible> | undefined)?.access !== 'function') throw foreignSpaceError()
    const access = space.access(this.snapshot)
    if (access.space.owner !== this.#spaces) throw foreignSpaceError()
    return access
  }

  check(): void {
    if (this.#isOver) throw new VarveError('VARVE_CLOSED', 'The transaction is over: its function has returned.')
  }

  /** Resolves to the entry in the snapshot, and records the read. `text` is the key as latin1 text. */
  async read(access: Access, key: Uint8Array, text: string): Promise<StoredEntry | undefined> {
    const entry = await access.entry(key)
    this.check()
    this.readSet.noteKey(access.space.id, text, key, entry?.sequence, entry !== undefined && entry.expiresAt > 0)
    return entry
  }

  pendingOf(space: KnownSpace): PendingWrites {
    let pending = this.#pending.get(space)
    if (pending === undefined) {
      pending = new PendingWrites()
      this.#pending.set(space, pending)
    }
    return pending
  }

  get spaces(): Iterable<KnownSpace> {
    return this.#pending.keys()
  }

  writtenSpaces(): KnownSpace[] {
    return [...this.#pending.keys()].filter((space) => !this.pendingOf(space).isEmpty)
  }

  get hasWrites(): boolean {
    return [...this.#pending.values()].some((pending) => !pending.isEmpty)
  }

  /**
   * Writes a large number of operations to a batch of their own, in slices between which the event loop continues.
   * Returns undefined if there are few operations.
   */
  async writeMany(): Promise<Batch | undefined> {
    let writes = 0
    for (const pending of this.#pending.values()) writes += pending.size
    if (writes <= limits.slicedOperations) return undefined
    const batch = new Batch()
    batch.beginBatch()
    for (const [space, pending] of this.#pending) {
      for (const _ of pending.writeTo(batch, space.id)) {
        if (batch.operations === limits.slicedOperations) batch.makeRoom(writes / limits.slicedOperations)
        const pause = this.turn.spend(0.5)
        if (pause !== undefined) await pause
      }
    }
    return batch
  }

  /**
   * Writes the operations to the batch, and calls `into` for each space. With `isPrepared` the batch already contains
   * the operations, so only `into` is called.
   */
  writeTo(batch: Batch, into: (space: KnownSpace) => void, isPrepared: boolean): void {
    for (const [space, pending] of this.#pending) {
      if (pending.isEmpty) continue
      into(space)
      if (!isPrepared) for (const _ of pending.writeTo(batch, space.id));
    }
  }

  track(iterator: { close(): Promise<void> }): void {
    this.#iterators.add(iterator)
  }

  /** Ends the attempt when its function has returned. Later reads and writes through the transaction throw. */
  async end(): Promise<void> {
    this.#isOver = true
    await Promise.all([...this.#iterators].map((iterator) => iterator.close()))
  }
}
