// Transaction: reads from a snapshot, sees its own writes, and commits all of them or none.
//
// Transactions are serializable. The read set contains the sequence of each key that was read (or its absence), and for
// ranges the consumed part with its number of entries. At the commit the writer checks that all of this is unchanged,
// and writes in the same step. So the result is the same as if the whole transaction had run at that moment. For a
// transaction without writes, it is the same as if the transaction had run when its snapshot was taken.

import { invalid, VarveError } from '../base/errors.ts'
import { Batch } from '../bytes/batch.ts'
import { decodeBytes, encodeKey, encodeValue, keyBytes, nameOf } from '../bytes/codec.ts'
import type { Input } from '../bytes/input.ts'
import { limits } from '../options/options.ts'
import { boundsOf, type RangeOptions } from '../read/bounds.ts'
import type { IteratorOptions } from '../read/iterator.ts'
import type { Snapshot } from '../read/snapshot.ts'
import type { Turn } from '../read/turn.ts'
import type { Access, Accessible } from './access.ts'
import { type ExpiryOptions, expiresAtOf } from './expiry.ts'
import type { InSpace } from './operations.ts'
import { type Pending, PendingWrites, textOf, textOfKey } from './pending.ts'
import type { ReadSet } from './read-set.ts'
import { foreignSpaceError, type KnownSpace, type Spaces } from './spaces.ts'
import { TransactionIterator, type TransactionReads } from './transaction-iterator.ts'

/**
 * One attempt of a transaction. The Transaction objects for its spaces share it.
 * @internal
 */
export class Attempt implements TransactionReads {
  readonly readSet: ReadSet
  readonly sequence: number
  readonly timeMs: number
  readonly now: () => number
  readonly turn: Turn
  readonly #snapshot: Snapshot
  readonly #spaces: Spaces
  readonly #pending = new Map<KnownSpace, PendingWrites>()
  readonly #iterators = new Set<{ close(): Promise<void> }>()
  #isOver = false

  constructor(readSet: ReadSet, snapshot: Snapshot, spaces: Spaces, now: () => number, turn: Turn) {
    this.#spaces = spaces
    this.turn = turn
    this.readSet = readSet
    this.#snapshot = snapshot
    this.sequence = snapshot.sequence
    this.timeMs = snapshot.timeMs
    this.now = now
  }

  accessOf(space: Accessible): Access {
    if (typeof (space as Partial<Accessible> | undefined)?.access !== 'function') throw foreignSpaceError()
    const access = space.access(this.#snapshot)
    if (access.space.owner !== this.#spaces) throw foreignSpaceError()
    return access
  }

  check(): void {
    if (this.#isOver) throw new VarveError('VARVE_CLOSED', 'The transaction is over: its function has returned.')
  }

  pendingOf(space: KnownSpace): PendingWrites {
    let pending = this.#pending.get(space)
    if (pending === undefined) {
      pending = new PendingWrites()
      this.#pending.set(space, pending)
    }
    return pending
  }

  /** The spaces that the attempt has used. */
  get spaces(): Iterable<KnownSpace> {
    return this.#pending.keys()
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

/**
 * A running transaction, which `db.transaction` passes to its function. Reads see the snapshot of the transaction and
 * its own writes. The writes are stored when the function has returned. After that, all calls fail with VARVE_CLOSED.
 */
export class Transaction<Key = string, Value = string> {
  readonly #attempt: Attempt
  readonly #access: Access
  readonly #pending: PendingWrites

  /** @internal */
  constructor(attempt: Attempt, space: Accessible) {
    this.#attempt = attempt
    this.#access = attempt.accessOf(space)
    this.#pending = attempt.pendingOf(this.#access.space)
  }

  /** Resolves to the value, or to undefined if the key is missing. */
  async get(key: Input<Key>): Promise<Value | undefined> {
    const bytes = this.#keyBytes(key)
    const value = await this.#stored(bytes, textOf(bytes))
    return value === undefined ? undefined : (decodeBytes(this.#access.valueEncoding, value) as Value)
  }

  /** Resolves to the values in the order of the keys, with undefined for each missing key. */
  async getMany(keys: readonly Input<Key>[]): Promise<(Value | undefined)[]> {
    if (!Array.isArray(keys)) throw invalid(`getMany takes an array of keys, not ${nameOf(keys)}.`)
    const values: (Value | undefined)[] = []
    for (const key of keys) values.push(await this.get(key))
    return values
  }

  /** Resolves to whether the key exists. */
  async has(key: Input<Key>): Promise<boolean> {
    const bytes = this.#keyBytes(key)
    return (await this.#stored(bytes, textOf(bytes))) !== undefined
  }

  async #stored(key: Uint8Array, text: string): Promise<Buffer | undefined> {
    this.#attempt.check()
    const own = this.#pending.get(text)
    if (own !== undefined) return this.#ownValue(own)
    const entry = await this.#access.entry(key)
    this.#attempt.check()
    this.#attempt.readSet.noteKey(
      this.#access.space.id,
      text,
      key,
      entry?.sequence,
      entry !== undefined && entry.expiresAt > 0
    )
    return entry?.value
  }

  #ownValue(own: Pending): Buffer | undefined {
    if (own.type === 'del') return undefined
    const isGone = own.expiresAtMs !== 0 && own.expiresAtMs <= this.#attempt.timeMs
    // A copy, because the caller may write into the returned bytes.
    return isGone ? undefined : Buffer.from(own.value as Uint8Array)
  }

  /** Stores a value under a key when the transaction commits. */
  put(key: Input<Key>, value: Input<Value>, options?: ExpiryOptions): void {
    this.#attempt.check()
    const encoded = encodeValue(this.#access.valueEncoding, value)
    // A copy, because the caller may change the bytes before the commit.
    const kept = typeof encoded === 'string' ? encoded : Uint8Array.prototype.slice.call(encoded)
    const expiresAtMs = expiresAtOf(options, this.#attempt.now)
    this.#pending.set(this.#keyText(key), { type: 'put', value: kept, expiresAtMs })
  }

  /** Removes a key when the transaction commits. */
  del(key: Input<Key>): void {
    this.#attempt.check()
    this.#pending.set(this.#keyText(key), { type: 'del' })
  }

  /** Removes all keys of a range when the transaction commits. */
  deleteRange(range: RangeOptions<Input<Key>>): void {
    this.#attempt.check()
    const { start, end } = boundsOf(range, this.#access.keyEncoding)
    this.#pending.deleteRange({
      start: start === null ? '' : textOf(start),
      end: end === null ? undefined : textOf(end)
    })
  }

  /** Iterates over the entries of a range in key order. */
  iterator(options: TransactionIteratorOptions<Input<Key>> = {}): TransactionIterator<[Key, Value]> {
    return this.#iterate(options)
  }

  /** Iterates over the keys of a range. */
  keys(options: TransactionIteratorOptions<Input<Key>> = {}): TransactionIterator<Key> {
    return this.#iterate({ ...options, values: false })
  }

  /** Iterates over the values of a range. */
  values(options: TransactionIteratorOptions<Input<Key>> = {}): TransactionIterator<Value> {
    return this.#iterate({ ...options, keys: false })
  }

  #iterate<Item>(options: IteratorOptions<unknown>): TransactionIterator<Item> {
    this.#attempt.check()
    const iterator = new TransactionIterator<Item>(this.#attempt, this.#access, this.#pending, options)
    this.#attempt.track(iterator)
    return iterator
  }

  /** Returns an object that reads and writes another space of the database within this transaction. */
  space<OtherKey, OtherValue>(space: InSpace<OtherKey, OtherValue>): Transaction<OtherKey, OtherValue> {
    this.#attempt.check()
    return new Transaction<OtherKey, OtherValue>(this.#attempt, space as unknown as Accessible)
  }

  #keyBytes(key: Input<Key>): Uint8Array {
    return keyBytes(this.#access.keyEncoding, key)
  }

  #keyText(key: Input<Key>): string {
    return textOfKey(encodeKey(this.#access.keyEncoding, key))
  }
}

/** Options of the iterators of a transaction. */
export interface TransactionIteratorOptions<Key> extends RangeOptions<Key> {
  /** true: iterates from the last key of the range to the first. */
  readonly reverse?: boolean
  /** The maximum number of entries; -1 or Infinity for all. */
  readonly limit?: number
}
