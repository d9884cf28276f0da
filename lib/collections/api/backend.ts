// Backend: what the classes of collections need of the library or of a client. A request names one atomic operation, and
// has only bytes, numbers and flags, so it can also be sent to another thread.

import type { CounterCodec } from '../../bytes/counters.ts'
import type { Row, StreamArguments, StreamReads, StreamWrites } from './streams/requests.ts'

/** The types of collections. */
export type CollectionType = 'hash' | 'list' | 'set' | 'sortedSet' | 'stream'

/** The type of what a key holds. 'string' is a value that `put` has stored, in any encoding. */
export type KeyType = CollectionType | 'string'

/** @internal */
export type Item = Buffer | number

/** The arguments of a request. Unless they are an array, there are many, and each is encoded when it is read. @internal */
export interface Items {
  readonly length: number
  at(index: number): Item | undefined
}

/** Elements in a row. An element of a hash is a field and a value, and one of a sorted set a member and a score. @internal */
export type Elements = readonly (Item | Row)[]

/**
 * The operations that read, with their items and answers. A `range` is minimum, maximum, offset and limit (-1 for none).
 * Ranks are inclusive and count from the end if they are negative. A missing bound of members is an infinite number.
 * @internal
 */
export interface Reads extends StreamReads {
  type: KeyType | undefined
  size: number
  /** Fields or members → their values or scores. */
  get: readonly (Item | undefined)[]
  /** Fields or members → whether each exists. */
  has: readonly boolean[]
  /** A field → the milliseconds until it expires. */
  ttl: number | undefined
  /** A member, or a value of a list → its rank or index. */
  find: number | undefined
  /** A `range`; none for a hash or set. */
  range: Elements
  /** A `range` of scores or members. */
  count: number
  /** A count. */
  random: Elements
  /** For sorted sets, the weight of each key, or none. */
  union: Elements
  intersection: Elements
  difference: Elements
}

/** The operations that write. @internal */
export interface Writes extends StreamWrites {
  clear: undefined
  /** Elements → how many are new; for a list, its size. */
  add: number
  /** Fields or members → how many existed. */
  delete: number
  /** A field or member, and a number → the sum. */
  increment: number
  /** A field → whether it exists. Without the flag `expiry`, it stops expiring. */
  expire: boolean
  /** A count. */
  pop: Elements
  /** An index and a value → whether the index exists. */
  replace: boolean
  /** A pivot and a value → whether the pivot exists. */
  insert: boolean
  /** A value, and a limit or 0 → how many were removed. */
  remove: number
  /** The first and the last index to keep. */
  trim: undefined
  /** A `range` → how many were removed. */
  deleteRange: number
  /** From the first key to the second → the value. */
  move: Buffer | undefined
}

/** @internal */
export type Answers = Reads & Writes

/** @internal */
export interface Flags {
  /** The operation works at the end, or from the end on. `insert` inserts after the pivot. */
  readonly isLast?: boolean
  /** `move` adds at the end of its target. */
  readonly isToLast?: boolean
  readonly only?: 'new' | 'existing' | undefined
  readonly direction?: 'up' | 'down' | undefined
  readonly by?: 'rank' | 'score' | 'member'
  readonly excludesMin?: boolean
  readonly excludesMax?: boolean
  readonly repeats?: boolean
  readonly aggregate?: 'sum' | 'min' | 'max' | undefined
  /** For `increment` of a hash. It is the only flag that cannot be sent to another thread. */
  readonly codec?: CounterCodec | undefined
  /** For `add` and `expire` of a hash. */
  readonly expiry?: { readonly ms: number; readonly isRelative: boolean } | undefined
  readonly stream?: StreamArguments
}

/** @internal */
export interface CollectionRequest<Name extends keyof Answers = keyof Answers> {
  readonly name: Name
  readonly type: CollectionType
  /** The key of the collection, then those of other operands. */
  readonly keys: readonly [Buffer, ...Buffer[]]
  readonly items: Items
  readonly flags: Flags
}

/** Options of every call of a collection. */
export interface CollectionCallOptions {
  /** Only in a client: the time limit in milliseconds. */
  readonly timeoutMs?: number | undefined
  /** Only in a client: rejects the call when it is aborted. A request that was already sent may still be executed. */
  readonly signal?: AbortSignal | undefined
}

/** Options of the calls that read a collection. */
export interface CollectionReadOptions extends CollectionCallOptions {
  /** A result of `db.snapshot()` to read from. Not in a transaction or a client. */
  readonly snapshot?: { readonly sequence: number; readonly timeMs: number } | undefined
}

/** Options of the calls that change a collection. */
export interface CollectionWriteOptions extends CollectionCallOptions {
  /** true: resolves only when the write is on disk. A transaction takes this option itself. */
  readonly sync?: boolean | undefined
}

/** Options of the calls that take elements, and can wait for them. Not in a transaction. */
export interface CollectionWaitOptions extends Omit<CollectionWriteOptions, 'signal'> {
  /** If there is no element, waits this long for one. Infinity waits without a limit. Default: 0. */
  readonly waitMs?: number | undefined
  /** Ends the wait, and rejects the call. A call that has already taken an element resolves to it. */
  readonly signal?: AbortSignal | undefined
}

/** The pages of an iteration. @internal */
export interface Cursor {
  /** A page may be empty. Undefined at the end. */
  next(): Promise<Elements | undefined>
  close(): void
}

/** @internal */
export interface Backend {
  /** Collections can be combined if they have the same scope. */
  readonly scope: unknown
  /** The names of the options that it supports. */
  readonly readOptions: readonly string[]
  readonly writeOptions: readonly string[]
  read<Name extends keyof Reads>(
    request: CollectionRequest<Name>,
    options?: CollectionReadOptions
  ): Promise<Reads[Name]>
  write<Name extends keyof Writes>(
    request: CollectionRequest<Name>,
    options?: CollectionWriteOptions
  ): Promise<Writes[Name]>
  /**
   * Runs the request until its answer is neither undefined nor an empty array, for `waitMs` at most. It may resolve to
   * undefined in place of an empty array. A transaction does not have this.
   */
  wait?<Name extends keyof Answers>(
    request: CollectionRequest<Name>,
    options: CollectionWaitOptions & { readonly waitMs: number }
  ): Promise<Answers[Name] | undefined>
  iterate(request: CollectionRequest<'range'>, options?: CollectionReadOptions): Cursor
  /** Like `read`, but it may answer with a cursor on a snapshot, so that the bytes of all elements are never in memory. */
  readRange?(request: CollectionRequest<'range'>, options?: CollectionReadOptions): Promise<Elements | Cursor>
  /** Counts decoded elements. Returns a promise if the event loop has to continue first. */
  spend(count: number): Promise<void> | undefined
  /** A monotonic clock. */
  monotonicMs(): number
  /** Whether a write that has failed in this way may have been executed, and the caller can go on. */
  isReplyLost?(error: unknown): boolean
  /** If a paused owner has caused the error: resolves when the pause ends, at the signal, or at `close`. */
  outlastPause?(error: unknown, signal: AbortSignal): Promise<unknown> | undefined
  /** The error for an invalid argument. */
  invalid(message: string): Error
}

/** Neither side keeps a reference to the bytes of the other. @internal */
export interface Coder<Type> {
  encode(value: unknown): Buffer
  decode(bytes: Buffer): Type
  /** Without one, counters are decimal text. */
  counterCodec?(): CounterCodec | undefined
}

/** Where a collection is. @internal */
export interface BoundKey {
  readonly backend: Backend
  readonly key: Buffer
  /** The key as it appears in messages. */
  shownKey(): string
}
