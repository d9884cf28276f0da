// QueryReader: everything that the planner reads. `SourceReader` implements it for a server, and local/reader.ts for
// the library. The source of a server may be a workspace, whose writes must already have their index entries.

import { bytesOf, textOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import {
  type AheadPage,
  CacheMiss,
  type IndexEntry,
  type LogMark,
  type Page,
  type PageRange,
  type Steps,
  type Stored,
  type WrittenKeys
} from '../../base/source.ts'
import { countRanges } from '../../engine/write/workspace/counting.ts'
import { type Document, documentAt, type IndexSource, ValueDocument } from '../model/document.ts'
import { beyond, type Span } from '../model/spans.ts'
import { coveredBy, indexedTermsOf, mayHaveLostFlag, type StoredIndex, unknownTerms } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import { costOf, rangeOf } from '../write/slices.ts'
import type { Condition } from './query.ts'

export interface Extent {
  /** The index to read; undefined for the keys of the documents. */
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

export const indexPageOf = ({ entries, isLast }: AheadPage, { span, reverse }: PageRequest): IndexPage => ({
  entries,
  rest: isLast ? undefined : beyond(span, (entries.at(-1) as IndexEntry)[0], reverse)
})

/** Records the part of a range on which a transaction depends. */
export interface Tracker {
  pass(storedKey: string): void
  /** Notes the end of the range. `unreported` is the number of its entries for which `pass` was not called. */
  end(unreported?: number): void
}

/** The limits for the matches that a query holds in memory. */
export interface ResultLimits {
  readonly matchesMax: number
  readonly bytesMax: number
}

export interface QueryReader {
  readonly source: IndexSource
  readonly limits: ResultLimits | undefined
  /** Whether the read is in a transaction that has written to the space. If not, `ownKeys` is empty. */
  readonly hasOwnWrites: boolean
  /** Whether it has to record all that the result depends on, as in a transaction of the library. */
  readonly isInTransaction: boolean
  page(request: PageRequest): Steps<IndexPage>
  /** With `isOfAllPlans`, the range stays recorded after `abandonPlan`. */
  track(extent: Extent, reverse: boolean, isOfAllPlans?: boolean): Tracker | undefined
  /** Makes a transaction depend on all documents in a span, without reading them. */
  trackKeys?(span: Span): Steps<void>
  /** Estimates the number of keys. It may stop counting above `keysMax`. */
  estimate(extent: Extent, keysMax: number): Steps<number>
  /** Whether the entries of a complete index prove that their documents have their terms. */
  isExact(index: StoredIndex): Steps<boolean>
  /** Counts the index entries in a span. REQUIRES: `isExact`. */
  count(index: StoredIndex, span: Span): Steps<number>
  /** Returns the keys that a transaction of the library has written, and which the indexes therefore lack. */
  ownKeys(): Iterable<string>
  /** Whether the transaction has written this key, which makes its index entries outdated. */
  isOwn(key: string): boolean
  /** Returns the document at a key. This method and `termsOf` may throw a CacheMiss. */
  document(key: string, ahead?: Stored): Document | undefined
  termsOf(document: Document, condition: Condition): Terms
  /** `Source.writtenKeys`. If it has to ask the owner of the database, it waits no longer than `waitMs`. */
  writtenKeys(after: LogMark | undefined, waitMs: number): Steps<WrittenKeys | undefined>
  /** Tells a transaction that the reads so far belong to a plan that is given up. */
  abandonPlan?(): void
  /** Throws if the entries that were read from `source` may be those of another build. */
  checkIndexes?(): void
  /** @see Source.forget */
  forget(): void
  /** Counts work, in units of about a microsecond. Returns true if the caller has to yield. */
  spend(units: number): boolean
}

/**
 * A CacheMiss with nothing to fetch, which a query yields before long work. A server then gives up its short attempt,
 * and runs the query again on a snapshot.
 */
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

const resultLimits: ResultLimits = { matchesMax: 1_000_000, bytesMax: 256 * 2 ** 20 }

export const readerOn = (source: IndexSource, counter: WorkCounter, limits: ResultLimits = resultLimits): QueryReader =>
  new SourceReader(source, counter, limits)

const pageBytesMax = 256 * 2 ** 10
/** The most entries of a first page. Most lookups have few matches, and such a page needs no memory of its own. */
const firstPageEntries = 32
/** A page with at least this many documents takes too long for the short attempt of a server. */
const manyDocuments = 200
const walkedEntries = 256
/** The work of finding a key in the tables. */
const seekUnits = 10
/** The work of reading an index entry together with its value. */
const aheadUnits = 2
const recallUnits = 100
/** The most keys that are counted directly. `Source.count` needs a snapshot, and so ends a short attempt. */
const fewKeys = 128
/** The bound above which an estimate uses `Source.count`, which counts all keys but remembers the result. */
const estimatedKeysMax = 2_048

class SourceReader implements QueryReader {
  readonly source: IndexSource
  readonly limits: ResultLimits
  readonly hasOwnWrites = false
  readonly isInTransaction = false
  readonly #counter: WorkCounter
  #entriesMax = firstPageEntries

  constructor(source: IndexSource, counter: WorkCounter, limits: ResultLimits) {
    this.source = source
    this.limits = limits
    this.#counter = counter
  }

  *page(request: PageRequest): Steps<IndexPage> {
    const { index, span, reverse, limit, readsDocuments } = request
    const entriesMax = Math.max(4, Math.min(limit, this.#entriesMax))
    this.#entriesMax = Number.POSITIVE_INFINITY
    // A hash cannot be read ahead, and the lookup of its head would be in vain.
    if (readsDocuments && index?.definition.coversHashes === false && entriesMax < manyDocuments) {
      const { source, documents } = this.source
      const asked = { span, reverse, limit: entriesMax, asText: false }
      const page = yield* fetched(this, () => source.pageAhead?.(this.#spaceOf(index), documents, asked))
      if (this.spend(seekUnits + aheadUnits * (page?.entries.length ?? 0))) yield
      if (page !== undefined) return indexPageOf(page, request)
    }
    const gte = bytesOf(span.start)
    const values = index !== undefined
    const range: PageRange =
      span.end === undefined
        ? { gte, reverse, values, collections: !values }
        : { gte, lt: bytesOf(span.end), reverse, values, collections: !values }
    const { entries, rest } = yield* this.#page(this.#spaceOf(index), range, entriesMax)
    if (readsDocuments && entries.length >= manyDocuments) yield longWork
    return {
      entries: entries.map((entry): IndexEntry => [textOf(entry[0]), index === undefined ? '' : textOf(entry[1])]),
      rest: rest && { start: rest.gte === undefined ? '' : textOf(rest.gte), end: rest.lt && textOf(rest.lt) }
    }
  }

  *#page(space: number, range: PageRange, entriesMax: number): Steps<Page> {
    const page = yield* fetched(this, () =>
      this.source.source.page(space, range, { entriesMax, bytesMax: pageBytesMax })
    )
    if (this.spend(seekUnits + 3 * page.entries.length)) yield
    return page
  }

  #spaceOf(index: StoredIndex | undefined): number {
    return index === undefined ? this.source.documents : this.source.entriesOf(index.record.id)
  }

  estimate({ index, span }: Extent, keysMax: number): Steps<number> {
    const space = this.#spaceOf(index)
    return keysMax > estimatedKeysMax ? this.#count(space, span, keysMax) : this.#countUpTo(space, span, keysMax)
  }

  count(index: StoredIndex, span: Span): Steps<number> {
    return this.#count(this.#spaceOf(index), span, Number.POSITIVE_INFINITY)
  }

  *#count(space: number, span: Span, keysMax: number): Steps<number> {
    const range = rangeOf(span)
    const recalled = yield* fetched(this, () => this.source.source.recallCount?.(space, range))
    if (this.spend(recalled === undefined ? 1 : recallUnits)) yield
    if (recalled !== undefined) return recalled
    const few = yield* this.#countUpTo(space, span, fewKeys)
    if (few <= fewKeys) return few
    const counted = yield* countRanges(this.source.source, space, [range], this.#counter)
    return counted ?? (yield* this.#countUpTo(space, span, keysMax))
  }

  *#countUpTo(space: number, span: Span, keysMax: number): Steps<number> {
    const range = rangeOf(span)
    const atOnce =
      keysMax > estimatedKeysMax
        ? undefined
        : yield* fetched(this, () => this.source.source.countUpTo?.(space, range, keysMax))
    if (this.spend(seekUnits + (atOnce ?? 0))) yield
    if (atOnce !== undefined) return atOnce
    let count = 0
    let rest: PageRange | undefined = { ...range, values: false, collections: true }
    while (rest !== undefined && count <= keysMax) {
      const page: Page = yield* this.#page(space, rest, Math.min(walkedEntries, keysMax + 1 - count))
      count += page.entries.length
      rest = page.rest
    }
    return count
  }

  *isExact(index: StoredIndex): Steps<boolean> {
    if (this.spend(1)) yield
    return index.isOrphanFree && !(yield* fetched(this, () => mayHaveLostFlag(index, this.source)))
  }

  document(key: string, ahead?: Stored): Document | undefined {
    // The expiry is left out, because queries do not need it.
    if (ahead !== undefined) return new ValueDocument(key, ahead as Buffer)
    const document = documentAt(this.source, key)
    this.#counter.spend(seekUnits + costOf(document))
    return document
  }

  termsOf(document: Document, { index, attribute }: Condition): Terms {
    const terms = indexedTermsOf(attribute, coveredBy(index.definition, document))
    // A complete index has accepted the document, so the query fails instead of leaving it out.
    return terms === unknownTerms && index.isComplete ? attribute.termsOf(document) : terms
  }

  writtenKeys(after: LogMark | undefined): Steps<WrittenKeys | undefined> {
    return fetched(this, () => this.source.source.writtenKeys?.(this.source.documents, after))
  }

  track(): undefined {
    return undefined
  }

  ownKeys(): Iterable<string> {
    return []
  }

  isOwn(): boolean {
    return false
  }

  forget(): void {
    this.source.source.forget()
  }

  spend(units: number): boolean {
    this.#counter.spend(Math.ceil(units))
    return this.#counter.isSliceOver
  }
}
