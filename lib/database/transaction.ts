// Transaction: reads from a snapshot, sees its own writes, and commits all of them or none
// (engine/write/transactions/attempt.ts).

import { checkArguments, checkDeletedRange, checkQuery } from '../base/arguments.ts'
import { checkUpdater, runUpdater } from '../base/callbacks.ts'
import { invalid } from '../base/errors.ts'
import { encodedKeyHash } from '../base/hash.ts'
import { textOf } from '../base/key-text.ts'
import { withInherited } from '../base/known-options.ts'
import { checkNoneUpdating, checkNotUpdating, runningUpdates } from '../base/running-updates.ts'
import { isEmptyObject } from '../base/selection.ts'
import { CacheMiss } from '../base/source.ts'
import { describeType, encodeKey, encodeValue, keyBytes, textOfKey } from '../bytes/codec.ts'
import {
  type CallEncodings,
  counterCodecOf,
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  type KeyOf,
  type ValueEncoding,
  type ValueOf
} from '../bytes/encodings.ts'
import { decodeValueAt, holdsCollection } from '../bytes/explained.ts'
import type { Input, RangeKey } from '../bytes/input.ts'
import { transactionBackend, transactionCalls } from '../collections/calls/backends.ts'
import { Collections } from '../collections/calls/collections.ts'
import type { Update } from '../collections/calls/transaction-calls.ts'
import { keyExpiryOf } from '../collections/structures/field-expiry/trailer.ts'
import { isPaged } from '../collections/structures/head.ts'
import type { Components } from '../components/components.ts'
import { boundsToDelete, type RangeOptions } from '../engine/read/bounds.ts'
import type { StoredEntry } from '../engine/read/entry.ts'
import type { CollectionsOption, IteratorOptions } from '../engine/read/iterator.ts'
import { checkAddend, incremented, touched } from '../engine/write/conditional.ts'
import { type ExpiryOptions, expiresAtOf, givenExpiryOf, never, touchedExpiryOf } from '../engine/write/expiry.ts'
import type { InSpace } from '../engine/write/operations.ts'
import type { Access, Accessible } from '../engine/write/transactions/access.ts'
import type { TransactionAttempt } from '../engine/write/transactions/attempt.ts'
import { TransactionIterator } from '../engine/write/transactions/iterator.ts'
import {
  isPendingHead,
  isTouchedPaged,
  type Pending,
  type PendingWrites
} from '../engine/write/transactions/pending.ts'
import { unwritten } from '../engine/write/workspace/workspace.ts'
import { countMatches, hasConditions, queryEntries, queryPage } from '../indexes/local/queries.ts'
import type { Scope } from '../indexes/local/reader.ts'
import { type Index, IndexReads } from '../indexes/local/secondary-index.ts'
import type { AnyIndexes, Nearest, Neighbour, NeighbourPage, QueryPage } from '../indexes/model/types.ts'
import type { AnyQuery } from '../indexes/query/options.ts'
import { ofSpace, ofTransaction, withoutPaging } from './parameters.ts'
import { toEntry } from './point-reads.ts'
import type { Space } from './space.ts'
import type { CountIn, Entry, QueryIn } from './space-options.ts'

/** @internal */
type UsedSpace = Accessible & { readonly scope: Scope }

/**
 * The values of a `Transaction` without type arguments. Programs rely on reading them as strings, so this is neither
 * `unknown` nor `any`. The mark lets `put` take any value. It is on a literal, so that a comparison still narrows the
 * type, and it is no symbol, so that the declarations of a program can spell it.
 */
type Unstated = string | ('' & { readonly '~unstated': true })
type AnyIfUnstated<Value> = Value extends string ? ('~unstated' extends keyof Value ? unknown : never) : never

/**
 * A running transaction, which `db.transaction` passes to its function. Reads see the snapshot of the transaction and
 * its own writes. The writes are stored when the function has returned. After that, all calls fail with VARVE_CLOSED.
 */
export class Transaction<Key = string, Value = Unstated, Indexes = AnyIndexes> extends Collections<Key, Value> {
  readonly #components: Components
  readonly #attempt: TransactionAttempt
  readonly #space: UsedSpace
  readonly #access: Access
  readonly #pending: PendingWrites

  /** @internal */
  constructor(components: Components, attempt: TransactionAttempt, space: UsedSpace) {
    const access = attempt.accessOf(space)
    super(access, () => transactionBackend(components, access.space, attempt))
    this.#components = components
    this.#space = space
    this.#attempt = attempt
    this.#access = access
    this.#pending = attempt.pendingOf(this.#access.space)
  }

  /** Resolves to the value, or to undefined if the key is missing. */
  async get<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: CallEncodings<AskedKey, AskedValue>,
    ...further: []
  ): Promise<ValueOf<AskedValue, Value> | undefined> {
    if (options !== undefined || further.length > 0) checkArguments(ofTransaction.get, options, ...further)
    const { keyEncoding, valueEncoding } = this.#encodings(options)
    const bytes = keyBytes(keyEncoding, key)
    const entry = await this.#stored(bytes, textOf(bytes))
    this.#access.space.usage?.touch(encodedKeyHash(bytes))
    if (entry?.isTyped) throw holdsCollection(bytes)
    return entry && (decodeValueAt(bytes, valueEncoding, entry.value) as ValueOf<AskedValue, Value>)
  }

  /** Resolves to the values in the order of the keys, with undefined for each missing key. */
  async getMany<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    keys: readonly Input<KeyOf<AskedKey, Key>>[],
    options?: CallEncodings<AskedKey, AskedValue>,
    ...further: []
  ): Promise<(ValueOf<AskedValue, Value> | undefined)[]> {
    if (!Array.isArray(keys)) throw invalid(`getMany takes an array of keys, not ${describeType(keys)}.`)
    checkArguments(ofTransaction.get, options, ...further)
    const values: (ValueOf<AskedValue, Value> | undefined)[] = []
    for (const key of keys) values.push(await this.get(key, options, ...further))
    return values
  }

  /** Resolves to whether the key exists. */
  async has<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: CallEncodings<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<boolean> {
    if (options !== undefined || further.length > 0) checkArguments(ofTransaction.get, options, ...further)
    const bytes = keyBytes(this.#encodings(options).keyEncoding, key)
    return (await this.#stored(bytes, textOf(bytes))) !== undefined
  }

  /** Like `getEntry` of a space. An entry that the transaction itself has written has the sequence -1. */
  async getEntry<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: CallEncodings<AskedKey, AskedValue>,
    ...further: []
  ): Promise<Entry<ValueOf<AskedValue, Value>> | undefined> {
    if (options !== undefined || further.length > 0) checkArguments(ofTransaction.get, options, ...further)
    const { keyEncoding, valueEncoding } = this.#encodings(options)
    const bytes = keyBytes(keyEncoding, key)
    const entry = await this.#stored(bytes, textOf(bytes))
    this.#access.space.usage?.touch(encodedKeyHash(bytes))
    return entry && toEntry<ValueOf<AskedValue, Value>>(bytes, entry, valueEncoding)
  }

  /** Like `ttl` of a space. It is 1 if the entry has expired since the transaction began. */
  async ttl<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: CallEncodings<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<number | undefined> {
    if (options !== undefined || further.length > 0) checkArguments(ofTransaction.get, options, ...further)
    const bytes = keyBytes(this.#encodings(options).keyEncoding, key)
    const entry = await this.#stored(bytes, textOf(bytes))
    if (entry === undefined) return undefined
    const expiresAt = keyExpiryOf(entry) ?? never
    return expiresAt === never ? Number.POSITIVE_INFINITY : Math.max(1, expiresAt - this.#attempt.time.now())
  }

  async #stored(key: Uint8Array, text: string): Promise<StoredEntry | undefined> {
    this.#attempt.check()
    const state = this.#pending.busyState(text)
    if (state !== undefined) await state.busy
    const own = state === undefined ? this.#pending.get(text) : state.write
    if (own === undefined) return this.#attempt.read(this.#access, key, text)
    const value = this.#ownValue(own)
    if (value === undefined || own.type === 'del') return undefined
    const written = { sequence: unwritten, expiresAt: own.expiresAtMs }
    if (!isTouchedPaged(own)) return { value, ...written, ...(isPendingHead(own) && { isTyped: true }) }
    const stored = await this.#attempt.read(this.#access, key, text)
    return stored && { value: stored.value, ...written }
  }

  #ownValue(own: Pending): Buffer | undefined {
    if (own.type === 'del') return undefined
    const isGone = own.expiresAtMs !== 0 && own.expiresAtMs <= this.#attempt.timeMs
    // A copy, because the caller may write into the returned bytes.
    return isGone ? undefined : Buffer.from(own.value as Uint8Array)
  }

  /** Stores a value under a key when the transaction commits. */
  put<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    value: Input<ValueOf<AskedValue, Value>> | AnyIfUnstated<ValueOf<AskedValue, Value>>,
    options?: ExpiryOptions & CallEncodings<AskedKey, AskedValue>,
    ...further: []
  ): void {
    this.#attempt.check()
    if (options !== undefined || further.length > 0) checkArguments(ofTransaction.put, options, ...further)
    const { keyEncoding, valueEncoding } = this.#encodings(options)
    const encoded = encodeValue(valueEncoding, value)
    // A copy, because the caller may change the bytes before the commit.
    const kept = typeof encoded === 'string' ? encoded : Uint8Array.prototype.slice.call(encoded)
    const expiresAtMs = expiresAtOf(options, this.#attempt.time)
    const keyed = encodeKey(keyEncoding, key)
    if (runningUpdates.length > 0) checkNotUpdating(this.#pending, keyed)
    this.#pending.set(textOfKey(keyed), { type: 'put', value: kept, expiresAtMs })
  }

  /** Removes a key when the transaction commits. */
  del<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: CallEncodings<AskedKey, ValueEncoding>,
    ...further: []
  ): void {
    this.#attempt.check()
    if (options !== undefined || further.length > 0) checkArguments(ofTransaction.del, options, ...further)
    const keyed = encodeKey(this.#encodings(options).keyEncoding, key)
    if (runningUpdates.length > 0) checkNotUpdating(this.#pending, keyed)
    this.#pending.set(textOfKey(keyed), { type: 'del' })
  }

  /** Removes all keys of a range when the transaction commits. `{}` is the whole space, and any other range needs a bound. */
  deleteRange<AskedKey extends KeyEncoding = KeyEncoding>(
    range: RangeOptions<RangeKey<KeyOf<AskedKey, Key>>>,
    options?: CallEncodings<AskedKey, ValueEncoding>,
    ...further: []
  ): void {
    this.#attempt.check()
    if (!isEmptyObject(range)) checkDeletedRange(ofSpace.range, range)
    checkArguments(ofTransaction.deleteRange, options, ...further)
    const { start, end } = boundsToDelete(range, this.#encodings(options).keyEncoding)
    checkNoneUpdating(this.#pending, { start, end })
    this.#pending.deleteRange({
      start: start === null ? '' : textOf(start),
      end: end === null ? undefined : textOf(end)
    })
  }

  /** Like `increment` of a space. It reads the key, so another write to it is a conflict. */
  async increment<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    by = 1,
    options?: ExpiryOptions & CallEncodings<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<number> {
    checkArguments(ofTransaction.increment, options, ...further)
    checkAddend(by)
    const { keyEncoding, valueEncoding } = this.#encodings(options)
    const bytes = keyBytes(keyEncoding, key)
    const increment = {
      by,
      codec: counterCodecOf(valueEncoding),
      expiresAtMs: expiresAtOf(options, this.#attempt.time)
    }
    return this.#update(bytes, (entry) => {
      const { sum, value, expiresAtMs } = incremented(bytes, entry, increment)
      return { result: sum, put: { value, expiresAtMs, flags: 0 } }
    })
  }

  /** Like `update` of a space. It reads the key, so another write to it is a conflict. */
  update<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    change: (value: Value | undefined) => Value,
    options?: ExpiryOptions & CallEncodings<AskedKey, never>
  ): Promise<Value>
  /** If the function returns undefined, nothing is written, and the call resolves to undefined. */
  update<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    change: (value: Value | undefined) => Value | undefined,
    options?: ExpiryOptions & CallEncodings<AskedKey, never>
  ): Promise<Value | undefined>
  /** With a `valueEncoding` of its own. */
  update<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    change: (value: ValueOf<AskedValue, Value> | undefined) => ValueOf<AskedValue, Value> | undefined,
    options?: ExpiryOptions & CallEncodings<AskedKey, AskedValue>
  ): Promise<ValueOf<AskedValue, Value> | undefined>
  async update(
    key: unknown,
    change: (value: never) => unknown,
    options?: ExpiryOptions & CallEncodings<KeyEncoding, ValueEncoding>,
    ...further: []
  ): Promise<unknown> {
    this.#attempt.check()
    checkUpdater(change, invalid)
    checkArguments(ofTransaction.update, options, ...further)
    const { keyEncoding, valueEncoding } = this.#encodings(options)
    const bytes = keyBytes(keyEncoding, key)
    const expiresAtMs = givenExpiryOf(options, this.#attempt.time)
    this.#access.space.usage?.touch(encodedKeyHash(bytes))
    let paged: Buffer | undefined
    const readPages = async () => (paged = (await this.#access.entry(bytes))?.value)
    return this.#update(bytes, (entry) => {
      if (entry?.isTyped && !isPaged(entry)) throw holdsCollection(bytes)
      if (entry?.isTyped && paged === undefined) throw new CacheMiss(readPages)
      // A copy, because the function may write into the bytes that it gets.
      const old = entry && decodeValueAt(bytes, valueEncoding, Buffer.from(paged ?? entry.value))
      const result = runUpdater(this.#pending, bytes, change, old as never, invalid)
      if (result === undefined) return { result }
      const value = encodeValue(valueEncoding, result)
      return { result, put: { value, expiresAtMs: expiresAtMs ?? entry?.expiresAt ?? never, flags: 0 } }
    })
  }

  /** Changes the expiry of an entry or a collection. Resolves to whether the key exists. */
  async touch<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options: ExpiryOptions & CallEncodings<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<boolean> {
    checkArguments(ofTransaction.touch, options, ...further)
    return this.#expireAt(
      keyBytes(this.#encodings(options).keyEncoding, key),
      touchedExpiryOf(options, this.#attempt.time)
    )
  }

  /** Removes the expiry of an entry or a collection. Resolves to whether the key exists. */
  async persist<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: CallEncodings<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<boolean> {
    checkArguments(ofTransaction.persist, options, ...further)
    return this.#expireAt(keyBytes(this.#encodings(options).keyEncoding, key), never)
  }

  #expireAt(key: Uint8Array, expiresAtMs: number): Promise<boolean> {
    return this.#update(key, (entry) => {
      const put = entry && touched(entry, expiresAtMs)
      return put === undefined ? { result: entry !== undefined } : { result: true, put }
    })
  }

  #update<Result>(key: Uint8Array, update: Update<Result>): Promise<Result> {
    if (runningUpdates.length > 0) checkNotUpdating(this.#pending, key)
    const { space } = this.#access
    return transactionCalls(this.#components, space, this.#attempt).update(space, key, update)
  }

  /** Iterates over the entries of a range in key order. */
  iterator<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: TransactionIteratorOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> = {},
    ...further: []
  ): TransactionIterator<[KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>]> {
    checkArguments(ofTransaction.iterator, options, ...further)
    return this.#iterate(options)
  }

  /** Iterates over the keys of a range. */
  keys<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: TransactionIteratorOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> & CollectionsOption = {},
    ...further: []
  ): TransactionIterator<KeyOf<AskedKey, Key>> {
    checkArguments(ofTransaction.iterator, options, ...further)
    return this.#iterate({ ...withInherited(options), values: false })
  }

  /** Iterates over the values of a range. */
  values<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: TransactionIteratorOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> = {},
    ...further: []
  ): TransactionIterator<ValueOf<AskedValue, Value>> {
    checkArguments(ofTransaction.iterator, options, ...further)
    return this.#iterate({ ...withInherited(options), keys: false })
  }

  #iterate<Item>(options: IteratorOptions<unknown, KeyEncoding, ValueEncoding>): TransactionIterator<Item> {
    this.#attempt.check()
    const access = { ...this.#access, ...this.#encodings(options) }
    const iterator = new TransactionIterator<Item>(this.#attempt, access, this.#pending, options)
    this.#attempt.track(iterator)
    return iterator
  }

  /** With `nearest`, the entries are `[key, value, distance]`, and the nearest comes first. */
  query<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue> & { readonly nearest: Nearest }
  ): Promise<Neighbour<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>[]>
  /** Like `query` of a space. A write that would change the result before the commit is a conflict. */
  query<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue>
  ): Promise<[KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>][]>
  async query(query: object, ...further: []): Promise<unknown> {
    checkQuery('query', query, further)
    return await queryEntries(this.#scopeOf(this.#space), query as AnyQuery)
  }

  /** With `nearest`, the entries are `[key, value, distance]`, and the nearest comes first. */
  page<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue> & { readonly nearest: Nearest }
  ): Promise<NeighbourPage<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>>
  /** Like `page` of a space. */
  page<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue>
  ): Promise<QueryPage<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>>
  async page(query: object, ...further: []): Promise<unknown> {
    checkQuery('page', query, further)
    return await queryPage(this.#scopeOf(this.#space), query as AnyQuery)
  }

  /** Like `count` of a space. It reads each counted entry. */
  async count<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: CountIn<Key, Value, Indexes, AskedKey, AskedValue> = {},
    ...further: []
  ): Promise<number> {
    if (hasConditions(options as AnyQuery)) checkQuery('count', options, further)
    else checkArguments(ofTransaction.count, withoutPaging(options), ...further)
    if (options.collections !== true || hasConditions(options as AnyQuery))
      return countMatches(this.#scopeOf(this.#space), options as AnyQuery)
    let count = 0
    for await (const _ of this.#iterate({ ...withInherited(options), limit: -1, values: false })) count++
    return count
  }

  /** Returns the reads of an index of this space within the transaction. */
  index<Name extends keyof Indexes & string>(name: Name): IndexReads<Key, Value, Indexes[Name]>
  /** Returns the reads of an index of any space within the transaction. */
  index<ItsKey, ItsValue, Wanted>(index: Index<ItsKey, ItsValue, Wanted>): IndexReads<ItsKey, ItsValue, Wanted>
  index(index: unknown, options?: unknown, next?: unknown): IndexReads<unknown, unknown, never> {
    checkArguments(ofTransaction.index, options, next)
    if (index instanceof IndexReads) return new IndexReads(this.#scopeOf(index), index.live)
    if (typeof index !== 'string') throw invalid(`index takes an index or its name, not ${describeType(index)}.`)
    const scope = this.#scopeOf(this.#space)
    return new IndexReads(scope, scope.indexed.named(index))
  }

  #scopeOf({ scope }: { readonly scope: Scope }): Scope {
    const attempt = this.#attempt
    attempt.check()
    const { space } = attempt.accessOf(scope.space)
    const freeze = () => transactionCalls(this.#components, space, attempt).freeze(space)
    return { ...scope, transaction: { attempt, freeze } }
  }

  /** Returns an object that reads and writes another space of the database within this transaction. */
  space<OtherKey, OtherValue, OtherIndexes = AnyIndexes>(
    space: Space<OtherKey, OtherValue, OtherIndexes>
  ): Transaction<OtherKey, OtherValue, OtherIndexes>
  space<OtherKey, OtherValue>(space: InSpace<OtherKey, OtherValue>): Transaction<OtherKey, OtherValue>
  space(space: unknown, options?: unknown, next?: unknown): unknown {
    this.#attempt.check()
    checkArguments(ofTransaction.space, options, next)
    return new Transaction(this.#components, this.#attempt, space as UsedSpace)
  }

  #encodings(options: CallEncodings<KeyEncoding, ValueEncoding> | undefined): Encodings {
    return encodingsOf(options, this.#access)
  }
}

/** Options of the iterators of a transaction. */
export interface TransactionIteratorOptions<
  Key,
  AskedKey extends KeyEncoding = never,
  AskedValue extends ValueEncoding = never
> extends RangeOptions<Key>,
    CallEncodings<AskedKey, AskedValue> {
  /** true: iterates from the last key of the range to the first. */
  readonly reverse?: boolean | undefined
  /** The maximum number of entries; -1 or Infinity for all. */
  readonly limit?: number | undefined
}
