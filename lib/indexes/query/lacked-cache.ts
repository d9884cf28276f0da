// LackedCache: the entries that an index of JSON values lacks (lacked.ts), in memory. It turns the scan of each query into
// one scan for all of them, and needs nothing stored.
//
// 1. A `Known` is exact for one sequence, and never changes. A query brings it to its own sequence, earlier or later, by
//    reading the documents that the log lists in between. So writes do nothing for it, and readers and followers have it too.
// 2. It scans only as many documents as earlier queries have read in vain. So it at most doubles their cost.
// 3. The log does not list the keys of a deleted range. So a `Known` cannot be brought back to a sequence before that.
// 4. It begins again if the log lacks the writes, or if they are more than the documents, or too large.

import type { LogMark, Steps, WrittenKey } from '../../base/source.ts'
import { contains, everything, type Span } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import { charactersOf, LackedCollector, lackedMax, merged } from './lacked-entries.ts'
import { type LackedEntry, noEntries } from './query.ts'
import { type IndexPage, longWork, type QueryReader } from './reader.ts'

interface Known {
  readonly sequence: number
  /** A read at an earlier time may show a document that had expired when it was looked for. */
  readonly fromMs: number
  readonly entries: readonly LackedEntry[]
  /** @see charactersOf */
  readonly characters: number
  /** The first expiry of an entry. */
  readonly untilMs: number
  /** The keys that are not scanned yet; undefined if there are none. */
  readonly rest: Span | undefined
  /** The number of scanned keys. */
  readonly documents: number
}

/** Writes that `known` already shows are kept for queries at earlier sequences, up to twice this number. */
const keptWrites = 1_024
const writesMax = 2 ** 17
const pageEntries = 128
/** A query waits for the log about as long as its scan would take, and at most this long. */
const waitMsMax = 250
const readsPerMs = 200

export class LackedCache {
  /** The documents that queries have read in vain, and that it may scan. */
  credit = 0
  /** The documents that the last scan of a query has read in vain. */
  scanReads = 0
  #mark: LogMark | undefined
  /** All writes behind `#floor` and up to `#mark`. */
  #writes: WrittenKey[] = []
  #writeCharacters = 0
  #floor = 0
  #known = nothingAt(0)
  /** Includes the keys of all entries. */
  #keys = new Set<string>()
  #keyCharacters = 0
  /** The credit that a scan needs. It rises after each failure, because that is likely to recur. */
  #creditMin = 0;

  /** Returns all entries that the index lacks in the state of the reader; undefined if they are not known. */
  *entriesFor(reader: QueryReader, index: StoredIndex): Steps<readonly LackedEntry[] | undefined> {
    if (this.credit < this.#creditMin) return undefined
    const sequence = yield* this.#follow(reader)
    const known = this.#known
    const keys = this.#keys
    if (sequence === undefined || sequence < this.#floor || reader.source.source.nowMs < known.fromMs) return undefined
    const writes = this.#writesBetween(known.sequence, sequence)
    if (sequence < known.sequence && writes.some(({ range }) => range !== undefined)) return undefined
    const collector = new LackedCollector(reader, index)
    const { changed, fromMs } = yield* this.#readChanged(reader, collector, known, writes)
    const scanned = yield* this.#scan(reader, collector, { ...known, fromMs })
    if (keys !== this.#keys) return undefined
    if (collector.hasFailed) return this.#giveUp(scanned)
    const added = yield* collector.sorted()
    let { entries, characters, untilMs } = known
    if (added.length > 0 || [...changed].some((key) => keys.has(key))) {
      if (reader.spend(entries.length >>> 4)) yield
      entries = merged(
        entries.filter(({ key }) => !changed.has(key)),
        added,
        (a, b) => a.rank < b.rank
      )
      characters = entries.reduce((sum, entry) => sum + charactersOf(entry), 0)
      untilMs = entries.reduce((first, { expiresAt = first }) => Math.min(first, expiresAt), Number.POSITIVE_INFINITY)
      for (const { key } of added) {
        if (keys.size < keys.add(key).size && keys === this.#keys) this.#keyCharacters += key.length
        if (reader.spend(0.2)) yield
      }
    }
    if (keys === this.#keys) this.#keep({ ...scanned, sequence, entries, characters, untilMs })
    return scanned.rest === undefined && keys === this.#keys ? entries : undefined
  }

  /** Reads the log up to the state of the reader, and returns the sequence of that. */
  *#follow(reader: QueryReader): Steps<number | undefined> {
    const waitMs = Math.min(waitMsMax, Math.ceil(this.scanReads / readsPerMs))
    for (;;) {
      const after = this.#mark
      const part = yield* reader.writtenKeys(after, waitMs)
      if (part === undefined) return undefined
      // Another query has read this part meanwhile.
      if (after !== this.#mark) continue
      const { shown, mark, keys } = part
      const room = Math.min(writesMax, this.#known.documents + 2 * keptWrites) - this.#writes.length
      this.#mark = mark
      this.#writeCharacters += charactersIn(keys ?? [])
      if (keys === undefined || keys.length > room || this.#writeCharacters > lackedMax.characters) this.#restart()
      else for (const key of keys) this.#writes.push(key)
      if (mark.sequence >= shown) return shown
      if (reader.spend(100 + (keys?.length ?? 0))) yield
    }
  }

  #writesBetween(one: number, other: number): WrittenKey[] {
    const endOf = (last: number): number => this.#writes.findLastIndex(({ sequence }) => sequence <= last) + 1
    return this.#writes.slice(endOf(Math.min(one, other)), endOf(Math.max(one, other)))
  }

  /** Collects the entries of the scanned keys that may differ between `known` and the reader. */
  *#readChanged(
    reader: QueryReader,
    collector: LackedCollector,
    known: Known,
    writes: readonly WrittenKey[]
  ): Steps<{ changed: ReadonlySet<string>; fromMs: number }> {
    const { nowMs } = reader.source.source
    const deleted = hullOfRanges(writes)
    const isDue = ({ key, expiresAt = Number.POSITIVE_INFINITY }: LackedEntry): boolean =>
      expiresAt <= nowMs || (deleted !== undefined && contains(deleted, key))
    const due = nowMs < known.untilMs && deleted === undefined ? [] : known.entries.filter(isDue)
    const changed = new Set<string>()
    const absent = new Set<string>()
    let { fromMs } = known
    for (const write of [...writes, ...due.map(({ key, expiresAt }) => ({ key, expires: expiresAt !== undefined }))]) {
      const { key } = write
      if (reader.spend(0.2)) yield
      if (known.rest !== undefined && key >= known.rest.start) continue
      if (changed.size < changed.add(key).size && !(yield* collector.add(key))) absent.add(key)
      if (write.expires && absent.has(key)) fromMs = nowMs
    }
    return { changed, fromMs }
  }

  /** Collects the entries of further keys, as far as the credit goes. */
  *#scan(reader: QueryReader, collector: LackedCollector, known: Known): Steps<Known> {
    let { rest, documents } = known
    if (rest === undefined || this.credit <= 0) return known
    yield longWork
    const end = documents + this.credit
    this.credit = this.#creditMin = 0
    while (rest !== undefined && documents <= end && !collector.hasFailed) {
      const request = { index: undefined, span: rest, reverse: false, limit: pageEntries, readsDocuments: true }
      const page: IndexPage = yield* reader.page(request)
      for (const [key] of page.entries) yield* collector.add(key)
      documents += page.entries.length
      rest = page.rest
    }
    return { ...known, rest, documents, fromMs: reader.source.source.nowMs }
  }

  #keep(known: Known): void {
    const present = this.#known
    if (known.entries.length > lackedMax.entries || known.characters > lackedMax.characters)
      return void this.#giveUp(known)
    if (known.sequence < this.#floor || known.documents < present.documents) return
    if (known.documents === present.documents && known.sequence < present.sequence) return
    this.#known = known
    if (this.#keys.size > 2 * lackedMax.entries || this.#keyCharacters > lackedMax.characters)
      return void this.#restart()
    const shown = this.#writes.findLastIndex(({ sequence }) => sequence <= known.sequence) + 1
    const isLarge = this.#writeCharacters > lackedMax.characters / 2
    if (!isLarge && shown <= 2 * keptWrites) return
    const dropped = this.#writes.splice(0, isLarge ? shown : shown - keptWrites)
    this.#floor = dropped.at(-1)?.sequence ?? this.#floor
    this.#writeCharacters -= charactersIn(dropped)
  }

  #giveUp({ documents }: Known): undefined {
    this.#restart()
    this.credit = 0
    this.#creditMin = 16 * documents
  }

  #restart(): void {
    this.#floor = this.#mark?.sequence ?? 0
    this.#known = nothingAt(this.#floor)
    this.#writes = []
    this.#keys = new Set()
    this.#writeCharacters = this.#keyCharacters = 0
  }
}

const charactersIn = (writes: readonly WrittenKey[]): number =>
  writes.reduce((sum, { key, range }) => sum + key.length + (range?.end?.length ?? 0), 0)

/** Returns the smallest span that contains all deleted ranges; undefined if there is none. */
function hullOfRanges(writes: readonly WrittenKey[]): Span | undefined {
  let hull: Span | undefined
  for (const { key, range } of writes) {
    if (range === undefined) continue
    const { start, end } = hull ?? { start: key, end: range.end }
    const isLater = range.end === undefined || (end !== undefined && range.end > end)
    hull = { start: key < start ? key : start, end: isLater ? range.end : end }
  }
  return hull
}

const nothingAt = (sequence: number): Known => ({
  sequence,
  fromMs: 0,
  entries: noEntries,
  characters: 0,
  untilMs: Number.POSITIVE_INFINITY,
  rest: everything,
  documents: 0
})
