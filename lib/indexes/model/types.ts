// Option and result types of indexes and queries.

import type { Bound, RangeKey } from '../../bytes/input.ts'
import type { OrderedKey } from '../../bytes/ordered.ts'
import type { RangeOptions } from '../../engine/read/bounds.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import type { Vector, VectorOptions } from './vector.ts'

/**
 * A key of an index. An array is one key of several columns. A Date equals its text in JSON. A bigint asks an
 * index by field for an integer with all its digits; a function cannot return one.
 */
export type IndexKey = OrderedKey | Date | bigint | readonly IndexKey[]

/**
 * What the function of an index returns for an entry: an index key, or an array of them. `null` and `undefined` are
 * left out. A key of several columns is an array inside the array.
 */
export type IndexKeys = IndexKey | undefined | readonly (IndexKey | undefined)[]

/** The path of a field in a JSON value, such as 'address.city', or one path for each column of the index. */
export type IndexFields = string | readonly string[]

/** The indexes of a space whose type does not list them: any name, with any key. */
export type AnyIndexes = Readonly<Record<string, IndexKey>>

/** Options of `index`. */
export interface IndexOptions {
  /** true: a write rejects with VARVE_DUPLICATE_KEY if it would give two entries the same index key. */
  readonly unique?: boolean | undefined
  /** The index is built again when this value changes. Default: the source text of the function. */
  readonly version?: string | number | undefined
  /** true: an index by field also covers the fields of hashes. */
  readonly hashes?: boolean | undefined
  /** With `hashes`: the fields whose text is read as a number, or true for all of them. */
  readonly numeric?: boolean | readonly string[] | undefined
  /**
   * true: an index by field also stores the entries whose field, or first column, is null or absent. Queries that include
   * them then need no scan. It changes no result.
   */
  readonly nulls?: boolean | undefined
  /** The options of the vectors that the field has. With them, the index answers `nearest`. */
  readonly vector?: VectorOptions | undefined
  /** Called during a build with the number of indexed entries and the number of all entries. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined
}

/** A range or a list of index keys. A key has to meet all parts that are given. On a field, a bound matches only keys of its type. */
export interface IndexRange<Wanted = IndexKey> extends RangeOptions<Bound<Wanted>> {
  /** The only index key that matches. */
  readonly eq?: Wanted
  /** The only index keys that match. */
  readonly in?: readonly Wanted[]
}

/** The options that iterators of indexes share with queries. */
export interface IndexReadOptions {
  readonly reverse?: boolean | undefined
  /** The maximum number of entries; -1 or Infinity for all. */
  readonly limit?: number | undefined
  /** Reads the state of this snapshot, which must have been made after the index was ready. */
  readonly snapshot?: Snapshot | undefined
  /** Aborting this signal makes the read reject with VARVE_ABORTED. */
  readonly signal?: AbortSignal | undefined
}

/** Entries that have the same key in a unique index. */
export interface Duplicate<Key = unknown> {
  readonly indexKey: OrderedKey
  /** The keys of the entries. */
  readonly keys: readonly Key[]
}

/** The result of `index.verify()`. */
export interface IndexVerification<Key = unknown> {
  readonly ok: boolean
  /** The number of entries of the space. */
  readonly entries: number
  /** The number of index keys that entries have and the index lacks. */
  readonly missing: number
  /** The number of index keys that the index has and their entries lack. */
  readonly extra: number
  /**
   * The number of entries that a vector index leaves out, because their field is no vector of its length. It is missing if
   * there are none, and does not change `ok`.
   */
  readonly leftOut?: number
  /** The first duplicates, with about 1 000 keys at most. It is missing unless a unique index has some. */
  readonly duplicates?: readonly Duplicate<Key>[]
}

/** Selects the entries that have a vector in an index, and sorts them by their distance from a given one. */
export interface Nearest<Name extends string = string> {
  /** The name of an index with the option `vector`. */
  readonly index: Name
  /** The given vector: its components, or their bytes as little-endian 32-bit floats. */
  readonly vector: Vector | Uint8Array
  /** The greatest distance at which an entry is selected. */
  readonly distanceMax?: number | undefined
}

/** An entry in the result of a query with `nearest`. */
export type Neighbour<Key, Value> = [key: Key, value: Value, distance: number]

/** The result of `page` with `nearest`. */
export interface NeighbourPage<Key, Value> extends Omit<QueryPage<Key, Value>, 'entries'> {
  readonly entries: Neighbour<Key, Value>[]
}

/** The condition that selects the entries that have no key in an index. */
export interface Missing {
  readonly missing: true
}

// As the type of a method, it also accepts a function for a narrower type of values.
type Filter<Key, Value> = { test(value: Value, key: Key): boolean }['test']

/** The conditions of a query or count. An entry is selected if it meets all of them. */
export interface Conditions<Key, Value, Indexes = AnyIndexes> {
  /**
   * For each name of an index: an index key, a range, `{ in: [...] }` or `{ missing: true }`. An array is one key of several
   * columns. In an index by field, null matches a field that is null or absent.
   */
  readonly where?:
    | (string extends keyof Indexes
        ? Readonly<Record<string, IndexKey | IndexRange | Missing>>
        : { readonly [Name in keyof Indexes]?: Indexes[Name] | IndexRange<Indexes[Name]> | Missing })
    | undefined
  /** A range of the keys of the space. */
  readonly range?: RangeOptions<RangeKey<Key>> | undefined
  /** A search by vector. It selects only the entries that have a vector within `distanceMax`. */
  readonly nearest?: Nearest | undefined
  /** A condition for which there is no index. */
  readonly filter?: Filter<Key, Value> | undefined
}

/** The argument of `query`, `page` and `explain`. */
export interface Query<Key, Value, Indexes = AnyIndexes> extends Conditions<Key, Value, Indexes>, IndexReadOptions {
  /** The name of the index by whose keys the result is sorted. Null and absent fields come first. Default: the keys of the space. */
  readonly orderBy?: (keyof Indexes & string) | undefined
  /** A vector, whose nearest neighbours come first. */
  readonly nearest?: Nearest<keyof Indexes & string> | undefined
  /** The `cursor` of a page, to continue behind that page, or its `previous`, to get the entries before it. */
  readonly cursor?: string | undefined
}

/** The result of `page`. */
export interface QueryPage<Key, Value> {
  readonly entries: [Key, Value][]
  /** The cursor to pass with the same query to get the next page; undefined on the last page. */
  readonly cursor: string | undefined
  /** The cursor to pass with the same query to get the previous page. The first page has none. */
  readonly previous?: string
}

/** How a query was answered. */
export interface Explanation {
  /** The indexes through which the result was read; none if the space itself was scanned. */
  readonly indexes: readonly string[]
  /** Whether the entries had to be sorted after they were read. */
  readonly sorts: boolean
  /** Why this plan was chosen, as a sentence. */
  readonly reason: string
  /** How many entries of the space were read and tested, including those of a plan that was given up. */
  readonly entriesRead: number
  /** How many keys were only counted or compared, in order to choose a plan and to intersect indexes. */
  readonly keysVisited: number
  /** The number of entries in the result. */
  readonly results: number
}
