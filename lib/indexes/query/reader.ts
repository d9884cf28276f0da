// QueryReader: all that the planner reads. `Reading` implements it for the library, and `readerOn` for a source.

import { CacheMiss, type Steps } from '../../base/source.ts'
import type { Document, IndexSource } from '../model/document.ts'
import type { Span } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { Condition } from './condition.ts'

/** The bytes of a value. For a text encoding, ASCII may be a string instead. */
export type Stored = Buffer | string

/** `ahead` is the value of the document, if it was read ahead. Among the keys of the documents, `key` is empty. */
export type IndexEntry = readonly [storedKey: string, key: string, ahead?: Stored | undefined]

export interface Extent {
  /** undefined: the keys of the documents. */
  readonly index: StoredIndex | undefined
  readonly span: Span
}

export interface PageRequest extends Extent {
  readonly reverse: boolean
  /** The number of entries that the caller expects to use. A page may have fewer or more. */
  readonly limit: number
  /** Whether the caller reads the document of each entry. */
  readonly readsDocuments: boolean
}

export interface IndexPage {
  readonly entries: readonly IndexEntry[]
  /** The part of the span after the page; undefined at its end. */
  readonly rest: Span | undefined
}

/** Learns which part of a range a transaction depends on. */
export interface Tracker {
  pass(storedKey: string): void
  /** `unreported`: the number of entries for which `pass` was not called. */
  end(unreported?: number): void
}

/** For the matches that a query holds in memory. */
export interface ResultLimits {
  readonly matchesMax: number
  readonly bytesMax: number
}

export interface QueryReader {
  readonly source: IndexSource
  readonly limits: ResultLimits | undefined
  /** false if `ownKeys` has none. */
  readonly hasOwnWrites: boolean
  page(request: PageRequest): Steps<IndexPage>
  track(extent: Extent, reverse: boolean): Tracker | undefined
  /** About the number of keys. It may stop counting above `keysMax`. */
  estimate(extent: Extent, keysMax: number): Steps<number>
  /** Whether the entries of a complete index prove that their documents have their terms. */
  isExact(index: StoredIndex): Steps<boolean>
  /** The number of index entries. REQUIRES: `isExact`. */
  count(index: StoredIndex, span: Span): Steps<number>
  /** The keys of the documents that the indexes lack, because a transaction of the library has written them. */
  ownKeys(): Iterable<string>
  /** Whether index entries for this key are outdated by such a write. */
  isOwn(key: string): boolean
  /** This and the next may throw a CacheMiss. */
  document(key: string, ahead?: Stored): Document | undefined
  termsOf(document: Document, condition: Condition): ReadonlySet<string>
  /** Throws if the entries that were read from `source` may be those of another build. */
  checkIndexes?(): void
  /** @see Source.forget */
  forget(): void
  /** Counts work, in units of about a microsecond. Returns true if the caller has to yield. */
  spend(units: number): boolean
}

/** To yield this ends the short attempt of a server, which then begins again on a snapshot. */
export const longWork: CacheMiss = new CacheMiss(async () => {}, true)

/** Repeats a read after each CacheMiss. */
export function* fetched<Result>(reader: Pick<QueryReader, 'forget'>, read: () => Result): Steps<Result> {
  for (;;) {
    try {
      const result = read()
      reader.forget()
      return result
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      yield error
    }
  }
}

export function* awaited<Result>(promise: Promise<Result>): Steps<Result> {
  let result: Result | undefined
  yield promise.then((value) => {
    result = value
  })
  return result as Result
}
