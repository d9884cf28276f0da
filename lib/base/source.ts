// Source: entries in numbered spaces, at one moment, with synchronous reads. A read that would have to wait throws a
// CacheMiss. Its caller undoes what it has done, awaits the fetch and begins again.

import { assert } from './assert.ts'
import type { KeyList } from './key-list.ts'

export interface Entry {
  readonly value: Buffer
  /** The sequence number of the write that created the entry. It changes with every write of the key. */
  readonly sequence: number
  /** Milliseconds since 1970. Undefined: the entry does not expire. */
  readonly expiresAt: number | undefined
  /** The value is a head: of a collection, or of a paged string. @internal */
  readonly isTyped?: true | undefined
  /** The time by which the fields of a hash have expired, if that is not `nowMs` of the source. @internal */
  readonly fieldsAtMs?: number
}

/** The properties of a put, as bits. */
export const putFlags = {
  /** It stores the head of a collection. */
  typed: 1,
  /** It may be left out of the log if the same atomic batch writes its key again. */
  merged: 2,
  /** It belongs to a removal, so a full disk accepts it like a delete. */
  shrinking: 4,
  /** With `shrinking`: it adds data after a removal, so its workspace checks it against a part of the reserve. */
  fromReserve: 8,
  /** With `typed`: the key holds a value. A delete is logged first, which tells change feeds that the value is gone. */
  overValue: 16
} as const

/** The keys from `gte` on and below `lt`. A missing bound means no limit. */
export interface Range {
  readonly gte?: Uint8Array
  readonly lt?: Uint8Array
}

export interface PageRange extends Range {
  readonly reverse?: boolean
  /** If false, the values of a page may be empty. */
  readonly values?: boolean
  /** If true, a page includes the heads of collections. It always has those of paged strings. */
  readonly collections?: boolean
}

export interface PageLimits {
  readonly entriesMax: number
  /** The limit for keys and values together. A page ends with the entry that reaches it. */
  readonly bytesMax: number
}

/** `isTyped`: the value is a head. */
export type Pair = readonly [key: Buffer, value: Buffer] & { readonly isTyped?: true }

/** A page takes a bounded time to read, so it may be short or empty although the range goes on. */
export interface Page {
  readonly entries: readonly Pair[]
  /** The part of the range after the page; undefined at its end. */
  readonly rest: PageRange | undefined
}

/** @see Source.getMany */
export type Entries = readonly (Entry | undefined | null)[]

/** The bytes of a value. For a text encoding, ASCII may be a string instead. */
export type Stored = Buffer | string

/**
 * An entry of an index, or a key of the documents. `key` is the key of the document to which an index entry refers, and
 * is otherwise empty. `ahead` is the value of that document, if it was read ahead.
 */
export type IndexEntry = readonly [storedKey: string, key: string, ahead?: Stored | undefined]

/** @see Source.pageAhead */
export interface AheadRequest {
  /** The range of the index entries, as latin1 text. */
  readonly span: { readonly start: string; readonly end: string | undefined }
  readonly reverse: boolean
  /** The most entries to read. */
  readonly limit: number
  /** Whether ASCII values are returned as strings. */
  readonly asText: boolean
}

export interface AheadPage {
  readonly entries: readonly IndexEntry[]
  /** Whether the range ends with this page. Only then may it be empty. */
  readonly isLast: boolean
}

/** The vectors within a distance of one. A vector is the bytes of its 32-bit floats. */
export interface Neighbourhood {
  readonly metric: 'cosine' | 'l2' | 'ip'
  readonly vector: Uint8Array
  readonly distanceMax: number
}

/** The entries in the first part of a range whose values lie in a neighbourhood, sorted by distance and then by key. */
export interface Neighbours {
  readonly count: number
  distanceAt(i: number): number
  /** As latin1 text. */
  keyAt(i: number): string
  /** The number of all entries in the part. */
  readonly compared: number
  /** The range after the part; undefined at its end. */
  readonly rest: Range | undefined
}

/** Gets a value as a part of a buffer, which is valid only during the call. It must not read a source. */
export type ValueVisitor = (bytes: DataView, start: number, end: number) => void

export interface Visited {
  readonly count: number
  /** The range after the visited entries; undefined at its end. */
  readonly rest: Range | undefined
}

/** What tables hold of a range, with deleted and overwritten entries. */
export interface TableShare {
  readonly entries: number
  readonly bytes: number
}

/** A position in the log, for the writes of one space. */
export interface LogMark {
  readonly space: number
  readonly index: number
  readonly sequence: number
  readonly lineage: object
}

export interface WrittenKey {
  /** As latin1 text. */
  readonly key: string
  readonly sequence: number
  readonly expires: boolean
  /** The delete of a range has this. Its `key` is the start of the range. */
  readonly range?: { readonly end: string | undefined }
}

/** A part of the log. */
export interface WrittenKeys {
  /** The sequence of the state that the source shows. */
  readonly shown: number
  /** The end of the part. Without `keys`, it is not before `shown`. */
  readonly mark: LogMark
  /** Undefined if the log cannot tell them, as after a flush or a bulk load. */
  readonly keys: readonly WrittenKey[] | undefined
}

export interface Source {
  /** The time by which entries have expired, in milliseconds since 1970. */
  readonly nowMs: number
  /** Set if this source only gives other numbers to the spaces of that one. @internal */
  readonly original?: Source
  /** Without `wantsValue`, the value of the entry may be empty. */
  get(space: number, key: Uint8Array, wantsValue: boolean): Entry | undefined
  /**
   * Reads up to 64 entries in about half the time that `get` takes for them. An entry is null if only `get` can read it,
   * as one that is long or not in memory. It never throws.
   */
  getMany?(space: number, keys: KeyList): Entries | undefined
  page(space: number, range: PageRange, limits: PageLimits): Page
  /**
   * Reads a page of the entries of an index, and looks up their values as keys of `documents`. It returns the short, plain
   * values that are in memory and have not expired by `nowMs`, and leaves the others to `get`. Undefined if only `page`
   * can read the entries. @internal
   */
  pageAhead?(index: number, documents: number, request: AheadRequest): AheadPage | undefined
  /** The number of keys, with those of collections. It may read far fewer of them than pages would. REQUIRES: a snapshot. */
  count?(space: number, range: Range): Promise<number>
  /** `count` at once, which stops above `keysMax`. Undefined if only pages can tell, as when it needs the disk. */
  countUpTo?(space: number, range: Range, keysMax: number, withCollections?: boolean): number | undefined
  /** `count` at once, from what earlier counts have found. Undefined if the range is new to them, or has changed. */
  recallCount?(space: number, range: Range): number | undefined
  /**
   * Reads the next part of the log, unless the mark has reached the state of this source. Undefined if that state is not
   * one of the log, as with writes that are not stored. It may throw a CacheMiss. @internal
   */
  writtenKeys?(space: number, after: LogMark | undefined): WrittenKeys | undefined
  /** A position in the range with about `rank` keys before it, or fewer. It is a guess from the last `count`, and reads nothing. */
  boundNear?(space: number, range: Range, rank: number): Uint8Array | undefined
  /** An estimate, which reads nothing. @internal */
  tableShare?(space: number, range: Range): TableShare | undefined
  /** The position that follows about this many entries of `tableShare`; undefined if it has fewer. @internal */
  tableBound?(space: number, range: Range, entries: number): Uint8Array | undefined
  /** The keys of a range whose puts are not stored yet, so that a snapshot lacks them. It may throw a CacheMiss. @internal */
  unstoredKeys?(space: number, range: Range): Uint8Array[]
  /**
   * Visits the first values of a range, much faster than a page returns them. Undefined if only a page can read the
   * first one, as when it needs the disk. REQUIRES: the space has no heads. @internal
   */
  visitValues?(space: number, range: Range, visit: ValueVisitor): Visited | undefined
  /**
   * Compares the first few megabytes of a range on a thread. Undefined if the source cannot do that, as without a
   * snapshot, or if the range is empty. The caller then reads a page, and may ask again for the rest. @internal
   */
  nearest?(space: number, range: Range, around: Neighbourhood): Promise<Neighbours> | undefined
  /**
   * Brings the entries of these keys into the cache, and their large values up to `valueBytesMax` in all, by default none.
   * The reads of all calls of a turn wait for the disk together. Never rejects.
   */
  prefetch(space: number, keys: readonly Uint8Array[], valueBytesMax?: number): Promise<unknown>
  /** Frees what fetches have kept for the repeated reads, as far as those have returned it. */
  forget(): void
}

export class CacheMiss {
  readonly fetch: () => Promise<unknown>
  /** The fetch may take long or much memory, and only a snapshot is sure to keep its result. */
  readonly isLong: boolean

  constructor(fetch: () => Promise<unknown>, isLong = false) {
    this.fetch = fetch
    this.isLong = isLong
  }
}

/** The miss of a read that needs the disk. Other misses wait for earlier writes, a long copy or a new format. */
export class DiskMiss extends CacheMiss {}

/** Long work as a generator. It yields nothing between two slices, or what it has to wait for. */
export type Steps<Result> = Generator<CacheMiss | Promise<unknown> | undefined, Result, void>

/** Steps that only pause between their slices, and never wait. */
export type Pausing<Result> = Generator<undefined, Result, void>

/** Takes all steps without a pause. `runSteps` (steps.ts) is for those that may wait. REQUIRES: none needs a fetch. */
export function atOnce<Result>(steps: Steps<Result>): Result {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value
    assert(!(step.value instanceof Promise), 'steps that are taken at once must not wait for a promise')
  }
}
