// Sorted lists of the entries that an index lacks (lacked.ts): their computation, and their merging with stored entries.

import type { WorkCounter } from '../../base/slices.ts'
import type { IndexEntry, Steps } from '../../base/source.ts'
import { termsInSteps } from '../model/attribute.ts'
import { isRefusal } from '../model/definition.ts'
import { type Document, documentAt, hasExpiringFields } from '../model/document.ts'
import { beginsWithNull, isNullTerm } from '../model/nulls.ts'
import { beyond, type Span } from '../model/spans.ts'
import { coveredBy, type StoredIndex } from '../model/stored-index.ts'
import { costOf, retried } from '../write/slices.ts'
import type { LackedEntry } from './query.ts'
import { fetched, type IndexPage, type PageRequest, type QueryReader } from './reader.ts'
import { Ranking } from './results.ts'

/** A longer list is given up. Merging one of this length takes about a millisecond. */
export const lackedMax = { entries: 65_536, characters: 2 ** 22 } as const

export const charactersOf = ({ rank, key }: LackedEntry): number => rank.length + key.length

/** Collects the entries that the index lacks for some documents. */
export class LackedCollector implements WorkCounter {
  isSliceOver = false
  readonly #reader: QueryReader
  readonly #index: StoredIndex
  readonly #ranking = new Ranking<LackedEntry>(Number.POSITIVE_INFINITY, false)
  #characters = 0
  #hasUnknown = false

  constructor(reader: QueryReader, index: StoredIndex) {
    this.#reader = reader
    this.#index = index
  }

  /** Whether the entries are too many, or those of a document are unknown. */
  get hasFailed(): boolean {
    return this.#hasUnknown || this.#ranking.size > lackedMax.entries || this.#characters > lackedMax.characters
  }

  /** Reads a document, and returns whether it exists. */
  *add(key: string): Steps<boolean> {
    const reader = this.#reader
    const { definition } = this.#index
    const document = coveredBy(definition, yield* fetched(reader, () => documentAt(reader.source, key)))
    if (reader.spend(3 + costOf(document))) yield
    if (document === undefined) return false
    for (const term of yield* this.#termsOf(document)) {
      if (!this.#lacks(term, document)) continue
      const entry = { rank: term + key, key, expiresAt: document.expiresAt }
      this.#ranking.add(entry)
      this.#characters += charactersOf(entry)
      if (reader.spend(1)) yield
    }
    return true
  }

  spend(units: number): void {
    this.isSliceOver = this.#reader.spend(units)
  }

  *#termsOf(document: Document): Steps<Iterable<string>> {
    const { definition } = this.#index
    const attribute = definition.attributeWith('all')
    try {
      yield* definition.parsing(document, this) ?? []
      const steps = yield* retried(() => termsInSteps(attribute, document, this))
      return yield* steps ?? retried(() => attribute.termsOf(document))
    } catch (error) {
      if (!isRefusal(error)) throw error
      this.#hasUnknown = true
      return []
    }
  }

  #lacks(term: string, document: Document): boolean {
    const { storedNulls } = this.#index.definition
    if (storedNulls === 'none' || hasExpiringFields(document)) return isNullTerm(term)
    return storedNulls === 'later' && beginsWithNull(term)
  }

  sorted(): Steps<LackedEntry[]> {
    return this.#ranking.sorted(this.#reader)
  }
}

/** Merges two sorted lists. `precedes` is their order. */
export function merged<Item>(a: readonly Item[], b: readonly Item[], precedes: (a: Item, b: Item) => boolean): Item[] {
  const all: Item[] = []
  let at = 0
  for (const item of a) {
    while (at < b.length && precedes(b[at] as Item, item)) all.push(b[at++] as Item)
    all.push(item)
  }
  return all.concat(b.slice(at))
}

/** Returns the number of entries before a key. */
function positionOf(entries: readonly LackedEntry[], key: string | undefined): number {
  if (key === undefined) return entries.length
  let low = 0
  for (let high = entries.length; low < high;) {
    const middle = (low + high) >>> 1
    if ((entries[middle] as LackedEntry).rank < key) low = middle + 1
    else high = middle
  }
  return low
}

export const lackedIn = (entries: readonly LackedEntry[] | undefined, { start, end }: Span): number =>
  entries === undefined ? 0 : positionOf(entries, end) - positionOf(entries, start)

/** Returns a page of stored entries together with the lacked ones in its part of the span. */
export function withLacked(
  page: IndexPage,
  { span, reverse, limit }: PageRequest,
  lacked: readonly LackedEntry[] | undefined
): IndexPage {
  if (lacked === undefined || lacked.length === 0) return page
  const { rest } = page
  const start = positionOf(lacked, reverse && rest !== undefined ? rest.end : span.start)
  const end = positionOf(lacked, reverse || rest === undefined ? span.end : rest.start)
  if (end <= start) return page
  const taken = reverse
    ? lacked.slice(Math.max(start, end - limit), end).reverse()
    : lacked.slice(start, Math.min(end, start + limit))
  const added = taken.map(({ rank, key }): IndexEntry => [rank, key])
  const entries = merged(page.entries, added, (a, b) => a[0] < b[0] !== reverse)
  if (added.length === end - start) return { entries, rest }
  const last = added.at(-1) as IndexEntry
  return { entries: entries.slice(0, entries.indexOf(last) + 1), rest: beyond(span, last[0], reverse) }
}
