// Option and result types of the calls of a space, and the names of the options of its writes.

import type { CallEncodings, KeyEncoding, KeyOf, ValueEncoding, ValueOf } from '../bytes/encodings.ts'
import type { RangeKey } from '../bytes/input.ts'
import type { RangeOptions } from '../engine/read/bounds.ts'
import type { CollectionsOption } from '../engine/read/iterator.ts'
import type { Snapshot } from '../engine/read/snapshot.ts'
import type { ExpiryOptions } from '../engine/write/expiry.ts'
import type { BatchOperation } from '../engine/write/operations.ts'
import type { Conditions, Query } from '../indexes/model/types.ts'
import type { CompressionName } from '../options/options.ts'

/** The options of `db.space` besides the encodings. */
export interface SpaceOptions {
  /** How new files compress this space. The choice is stored with the space. Default: as the database. */
  readonly compression?: CompressionName | undefined
  /**
   * Makes the space a cache: beyond this size, the keys that were used least recently are deleted. The bound lasts until
   * the database closes or the space is dropped. Infinity removes it.
   */
  readonly maxBytes?: number | undefined
}

/** Options of a write. */
export interface WriteOptions<AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never>
  extends CallEncodings<AskedKey, AskedValue> {
  /** true: resolves only when the write is on disk, whatever the durability of the database. */
  readonly sync?: boolean | undefined
}

/** Options of a put: those of a write, and the expiry of the entry. */
export interface PutOptions<AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never>
  extends WriteOptions<AskedKey, AskedValue>,
    ExpiryOptions {}

/** Options of `load`. The expiry applies to the entries without one of their own, and `ttl` counts from the call. */
export interface LoadOptions<AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never>
  extends CallEncodings<AskedKey, AskedValue>,
    ExpiryOptions {
  /** Ends the load with VARVE_ABORTED. */
  readonly signal?: AbortSignal | undefined
}

/** What `load` takes: an array, a Map, a generator, or a stream of objects. An iterator of a database has no expiries. */
export type LoadEntries<Key, Value> = Iterable<LoadEntry<Key, Value>> | AsyncIterable<LoadEntry<Key, Value>>

/** An entry of `load`. Its own expiry replaces that of the call. */
export type LoadEntry<Key, Value> = readonly [key: Key, value: Value, expiry?: ExpiryOptions | undefined]

/** Options of a read of given keys. */
export interface ReadOptions<AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never>
  extends CallEncodings<AskedKey, AskedValue> {
  /** Reads the state of this snapshot. Default: the latest state. */
  readonly snapshot?: Snapshot | undefined
}

/** Options of `getInto` and `getIntoSync`, which decode no value. */
export type ReadIntoOptions<AskedKey extends KeyEncoding = never> = Omit<ReadOptions<AskedKey>, 'valueEncoding'>

/**
 * The condition of `putIf` and `delIf`: the key has no entry, its entry has this sequence (see `getEntry`), or its
 * entry has this value.
 */
export type Condition<Value> = { readonly absent: true } | { readonly sequence: number } | { readonly value: Value }

/** An entry with its metadata, as `getEntry` and `decide` return it. */
export interface Entry<Value> {
  readonly value: Value
  /** The number of the operation that wrote the entry. Later operations have higher numbers. */
  readonly sequence: number
  /** When the entry expires, in milliseconds since 1970; undefined if it does not expire. */
  readonly expiresAt: number | undefined
}

/**
 * The return value of the function that is passed to `decide`: the operations to write (none if left out), and the
 * value that the call of `decide` resolves to.
 */
export interface Decided<Key, Value, Result> {
  readonly operations?: readonly BatchOperation<Key, Value>[] | undefined
  readonly result: Result
}

/** Options of `clear`. */
export interface ClearOptions<Key, AskedKey extends KeyEncoding = never> extends RangeOptions<Key> {
  /** Removes at most this many entries: the first ones of the range. -1 or Infinity: all. */
  readonly limit?: number | undefined
  /** With `limit`: removes the last entries of the range instead of the first ones. */
  readonly reverse?: boolean | undefined
  /** true: resolves only when the write is on disk, whatever the durability of the database. */
  readonly sync?: boolean | undefined
  readonly keyEncoding?: AskedKey
}

/** Options of `count`. */
export interface CountOptions<Key, AskedKey extends KeyEncoding = never> extends RangeOptions<Key>, CollectionsOption {
  /** Counts the entries of this snapshot. Default: the latest state. */
  readonly snapshot?: Snapshot | undefined
  /** Aborting this signal makes the call reject with VARVE_ABORTED. */
  readonly signal?: AbortSignal | undefined
  readonly keyEncoding?: AskedKey
}

/** Options of `first` and `last`. */
export interface FirstOptions<Key, AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never>
  extends RangeOptions<Key>,
    CallEncodings<AskedKey, AskedValue> {
  /** Reads the state of this snapshot. Default: the latest state. */
  readonly snapshot?: Snapshot | undefined
}

/** A query with the encodings of its call. */
export type QueryIn<Key, Value, Indexes, AskedKey extends KeyEncoding, AskedValue extends ValueEncoding> = Query<
  KeyOf<AskedKey, Key>,
  ValueOf<AskedValue, Value>,
  Indexes
> &
  CallEncodings<AskedKey, AskedValue>

/** The options of a count that may have the conditions of a query. */
export type CountIn<Key, Value, Indexes, AskedKey extends KeyEncoding, AskedValue extends ValueEncoding> = CountOptions<
  RangeKey<KeyOf<AskedKey, Key>>,
  AskedKey
> &
  Conditions<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>, Indexes> & {
    readonly valueEncoding?: AskedValue
  }

/** @internal */
export const encodingOptions: readonly string[] = ['keyEncoding', 'valueEncoding']
/** @internal */
export const entryOptions: readonly string[] = ['ttl', 'expiresAt', ...encodingOptions]
/** @internal */
export const batchOptions: readonly string[] = ['sync']
/** @internal */
export const writeOptions: readonly string[] = ['sync', ...encodingOptions]
/** @internal */
export const putOptions: readonly string[] = ['sync', ...entryOptions]
