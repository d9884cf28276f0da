// The library's types of indexes and queries, without snapshots and functions, and with the options of a call.
import type {
  AnyIndexes,
  HashesDeclaration,
  IndexFields,
  IndexOptions,
  IndexDeclarations as LibraryDeclarations,
  Query as LibraryQuery,
  IndexReadOptions as LibraryReadOptions
} from '../../../lib/internal/client.ts'
import type { CallOptions } from '../call.ts'
import type { CallEncodings, KeyIn, ValueIn } from '../call-options.ts'
import type { KeyEncoding, ValueEncoding } from '../encoding.ts'

/** The argument of `query`, `page` and `explain`. Its `filter` runs in the client. */
export type Query<Key, Value, Indexes = AnyIndexes> = Omit<LibraryQuery<Key, Value, Indexes>, 'snapshot'> & CallOptions

/** A query with encodings of its own. */
export type QueryIn<Key, Value, Indexes, K extends KeyEncoding, V extends ValueEncoding> = Query<
  KeyIn<K, Key>,
  ValueIn<V, Value>,
  Indexes
> &
  CallEncodings<K, V>

/** The options that iterators of indexes share with queries. */
export type IndexReadOptions = Omit<LibraryReadOptions, 'snapshot'> & CallOptions

type Fields<Value> = Extract<LibraryDeclarations<never, Value>[string], IndexFields>

/** For each name of an index: its field or fields, or an object that has them in `on` beside the options. */
export type IndexDeclarations<Value> = Readonly<
  Record<string, Fields<Value> | (IndexOptions & { readonly on: Fields<Value> }) | HashesDeclaration>
>

/** @internal */
export type AnyQuery = Query<unknown, unknown> & CallEncodings
