// Chooses and runs the plan of a query with `nearest`. All plans are exact:
//
// - Scanning all vectors. That costs little for each, but many documents are read in vain if few meet the conditions.
// - Looking up the vectors of the candidates in the smallest range of another index.
// - Reading the documents, while the index of the vectors is being built.
//
// Unless a range is small, the scan begins. The lookups take over when it has cost as much as they would.

import { bytesOf, textOf } from '../../base/key-text.ts'
import type { Neighbours, Range, Source, Steps } from '../../base/source.ts'
import { distanceOf } from '../../engine/read/neighbours.ts'
import type { Document } from '../model/document.ts'
import { prefixed, type Span } from '../model/spans.ts'
import { coveredBy } from '../model/stored-index.ts'
import type { Explanation } from '../model/types.ts'
import { bytesOfVector, type VectorOptions } from '../model/vector.ts'
import { type Cover, explanationOf, Plans, Search } from './planner.ts'
import {
  type IndexPosition,
  isIndexed,
  type Match,
  type PlannedNearest,
  type PlannedQuery,
  type QueryResult
} from './query.ts'
import { awaited, fetched, longWork, type QueryReader } from './reader.ts'
import { Results } from './results.ts'
import { type Candidate, isBehind, Selection } from './selection.ts'

type Account = Omit<Explanation, 'sorts' | 'results'>

/** The costs of scanning a vector and of reading a document, as multiples of one lookup of a vector. */
const costs = { scannedVector: 1 / 32, document: 8 } as const
const firstBound = 1_024
/** The most candidates in a run. Sorting them takes about a millisecond. */
const runLengthMax = 2_048

export function* runNearest(reader: QueryReader, query: PlannedQuery, nearest: PlannedNearest): Steps<QueryResult> {
  const topK = new TopK(reader, query, nearest)
  const account = yield* nearest.index.isComplete ? new IndexedSearch(topK).run() : readDocuments(topK)
  const matches = yield* topK.finish()
  return {
    matches,
    total: query.wantsTotal === true ? Math.min(topK.found, nearest.count) : undefined,
    isCut: topK.results.isCut,
    explanation: { ...account, sorts: true, results: matches.length }
  }
}

function* readDocuments(topK: TopK): Steps<Account> {
  const { reader, query } = topK.selection
  const search = new Search(new Selection(reader, { ...query, offset: 0, limit: undefined }), () => topK)
  const account = explanationOf(search, yield* search.run(false))
  const { name } = topK.nearest.index.record
  return { ...account, reason: `The index '${name}' is not complete, so the vectors were taken from the documents.` }
}

class IndexedSearch {
  readonly #topK: TopK
  readonly #plans: Plans
  readonly #scan: VectorScan
  /** The number of keys up to which ranges were counted. Unless `#cover` is set, every range has more. */
  #bound = 0
  #cover: Cover | undefined

  constructor(topK: TopK) {
    this.#topK = topK
    this.#plans = new Plans(topK.selection)
    this.#scan = new VectorScan(topK)
  }

  *run(): Steps<Account> {
    const { selection } = this.#topK
    yield* this.#scanAll()
    if (this.#cover !== undefined) yield* this.#lookUp(this.#cover)
    selection.reader.checkIndexes?.()
    for (const key of selection.reader.ownKeys()) this.#topK.add(yield* selection.examine({ key }))
    return this.#account()
  }

  *#scanAll(): Steps<void> {
    const topK = this.#topK
    const scan = this.#scan
    const givesUp = (): Steps<boolean> => this.#findsCheaperRange()
    while (!scan.isAtEnd)
      if (topK.isFinal || (yield* givesUp()) || !(yield* topK.addRuns(yield* scan.next(), givesUp))) return
    topK.selection.reader.track({ index: topK.nearest.index, span: scan.span }, false)?.end(scan.compared)
  }

  *#findsCheaperRange(): Steps<boolean> {
    const { selection, found } = this.#topK
    const cost = this.#scan.compared * costs.scannedVector + (selection.entriesRead - found) * costs.document
    if (cost < 4 * this.#bound) return false
    this.#bound = Math.max(firstBound, Math.floor(cost))
    this.#cover = yield* this.#plans.smallest(this.#bound, selection.conjuncts.filter(isIndexed))
    return this.#cover !== undefined
  }

  *#lookUp(cover: Cover): Steps<void> {
    const topK = this.#topK
    const candidates = this.#plans.candidatesOf(cover, false)
    topK.selection.reader.abandonPlan?.()
    topK.clear()
    for (let hasMore = true; hasMore && !topK.isFinal;) {
      const { distanceMax } = topK
      // The list `earlier` of a candidate grows as further candidates are taken.
      const near: (Measured & { candidate: Candidate; earlier: number })[] = []
      while (hasMore && near.length < runLengthMax) {
        const candidate = candidates.take()
        if (candidate === undefined) {
          hasMore = yield* candidates.fill(runLengthMax)
          continue
        }
        const { key, earlier } = candidate
        const distance = yield* this.#distanceAt(key)
        if (distance <= distanceMax) near.push({ key, distance, candidate, earlier: earlier?.length ?? 0 })
      }
      yield* topK.addRuns([
        runOf(near, ({ candidate, earlier }) => ({ ...candidate, earlier: candidate.earlier?.slice(0, earlier) }))
      ])
    }
  }

  /** Looks up the vector of a document, and returns its distance; NaN if the document has none. */
  *#distanceAt(key: string): Steps<number> {
    const { reader } = this.#topK.selection
    const { index, attribute } = this.#topK.nearest
    const start = attribute.prefix + key
    const space = reader.source.entriesOf(index.record.id)
    if (reader.spend(4)) yield
    const entry = yield* fetched(reader, () => reader.source.source.get(space, bytesOf(start), true))
    reader.track({ index, span: { start, end: `${start}\0` } }, false)?.end(entry === undefined ? 0 : 1)
    return entry === undefined ? Number.NaN : this.#topK.distanceTo(entry.value)
  }

  #account(): Account {
    const { selection, nearest } = this.#topK
    const { name } = nearest.index.record
    const { compared } = this.#scan
    const cover = this.#cover
    const counts = { entriesRead: selection.entriesRead, keysVisited: this.#plans.keysVisited + compared }
    if (cover === undefined)
      return { ...counts, indexes: [name], reason: `The index '${name}' was scanned (vectors: ${compared}).` }
    const others = cover.parts.flatMap(({ condition }) => condition?.index.record.name ?? [])
    const tried = compared === 0 ? '' : ` A scan was given up after ${compared} vectors.`
    const reason = `The vectors of the smallest range (keys: ${cover.keys}) were looked up in the index '${name}'.${tried}`
    return { ...counts, indexes: [...new Set([...others, name])], reason }
  }
}

/** Candidates, sorted by distance and then by key. */
interface Run {
  readonly count: number
  distanceAt(i: number): number
  candidateAt(i: number): Candidate
}

const unlimited = Number.POSITIVE_INFINITY
const bits = Buffer.alloc(4)
const signBit = 1 << 31

/** Returns the rank of a match: four bytes that sort like the distance, and then the key. */
function rankOf(distance: number, key: string): string {
  bits.writeFloatBE(distance)
  const word = bits.readInt32BE()
  bits.writeInt32BE(word < 0 ? ~word : word ^ signBit)
  return bits.toString('latin1') + key
}

function distanceIn(rank: string): number {
  bits.write(rank, 'latin1')
  const word = bits.readInt32BE()
  bits.writeInt32BE(word < 0 ? word ^ signBit : ~word)
  return bits.readFloatBE()
}

/**
 * The k nearest matches so far. It tests the documents of candidates, the nearest first, and only while they can
 * still enter the result. So conditions, permissions and orphans never make the result short or inexact.
 */
class TopK {
  readonly nearest: PlannedNearest
  readonly metric: VectorOptions['metric']
  /** The conditions of the query, with those on the distance. */
  readonly selection: Selection
  results: Results
  /** The number of matches, including those that nearer ones have replaced. */
  found = 0
  /** The number of matches that the query needs. Once it has them, only nearer ones are of interest. */
  readonly #enough: number
  readonly #radius: number
  readonly #after: IndexPosition | undefined
  /** The rank of the document that was tested last. */
  #rank = ''

  constructor(reader: QueryReader, query: PlannedQuery, nearest: PlannedNearest) {
    const { after, offset = 0, isBackwards = false } = query
    const limit = Math.max(0, Math.min(query.limit ?? unlimited, nearest.count - offset))
    const where = { and: [query.where ?? { and: [] }, { test: (document: Document) => this.#isInRange(document) }] }
    const window = { offset: limit === 0 ? 0 : offset, limit }
    const unordered = { nearest: undefined, order: undefined, after: undefined, reverse: isBackwards }
    this.nearest = nearest
    this.metric = (nearest.attribute.vector as VectorOptions).metric
    this.selection = new Selection(reader, { ...query, ...unordered, ...window, where })
    this.results = new Results(this.selection, true)
    // A previous page has the farthest matches before its cursor, so all nearer ones are tested.
    this.#enough = query.wantsTotal === true || (isBackwards && limit > 0) ? nearest.count : window.offset + limit
    this.#after = after
    const cursorDistance = isBackwards && after?.term.length === bits.length ? distanceIn(after.term) : unlimited
    this.#radius = Math.min(Math.fround(nearest.distanceMax ?? unlimited), cursorDistance)
  }

  /** Whether no further match can change the answer. */
  get isFinal(): boolean {
    return this.#lastRank === ''
  }

  /** The greatest distance at which a vector can change the answer. REQUIRES: not `isFinal`. */
  get distanceMax(): number {
    const rank = this.#lastRank
    return rank === undefined ? this.#radius : distanceIn(rank)
  }

  /** The rank that a further match has to precede; undefined while there are too few matches. */
  get #lastRank(): string | undefined {
    return this.found < this.#enough ? undefined : (this.results.lastRank ?? '')
  }

  /** Returns the distance of a stored vector from that of the query; NaN if the bytes are not a vector of the index. */
  distanceTo(stored: Uint8Array): number {
    this.selection.reader.spend(1 + (stored.length >>> 10))
    return distance(this.metric, this.nearest.vector, stored)
  }

  /** Adds a match. REQUIRES: its document is the one that was tested last. */
  add(match: Match | undefined): void {
    if (match === undefined) return
    this.found++
    this.results.add({ ...match, rank: this.#rank })
  }

  /** Tests the candidates of a few runs, the nearest first. Returns false as soon as `givesUp` returns true. */
  *addRuns(runs: readonly Run[], givesUp?: () => Steps<boolean>): Steps<boolean> {
    const { reader } = this.selection
    const heads = runs.flatMap((run) => headOf(run, 0))
    while (heads.length > 0) {
      const head = heads.reduce((a, b) => (a.rank <= b.rank ? a : b))
      const lastRank = this.#lastRank
      if (lastRank !== undefined && head.rank >= lastRank) break
      if (givesUp !== undefined && (yield* givesUp())) return false
      if (this.#isBehindCursor(head.rank) && !reader.isOwn(head.candidate.key))
        this.add(yield* this.selection.examine(head.candidate))
      heads.splice(heads.indexOf(head), 1, ...headOf(head.run, head.at + 1))
      if (reader.spend(2)) yield
    }
    return true
  }

  /** Discards the matches, so that another plan can begin. */
  clear(): void {
    this.results = new Results(this.selection, true)
    this.found = 0
  }

  *finish(): Steps<Match[]> {
    yield* this.results.finish()
    const matches: Match[] = []
    for (const { rank, key, document } of this.results.matches) {
      matches.push({ rank, key, document, distance: distanceIn(rank) })
      if (this.selection.reader.spend(1)) yield
    }
    return matches
  }

  #isInRange(document: Document): boolean {
    const { index, attribute } = this.nearest
    const stored = coveredBy(index.definition, document) && attribute.vectorOf?.(document)
    if (stored === undefined) return false
    const distance = this.distanceTo(stored)
    this.#rank = rankOf(distance, document.key)
    return distance <= this.#radius && this.#isBehindCursor(this.#rank)
  }

  #isBehindCursor(rank: string): boolean {
    return isBehind(this.#after, rank, this.selection.reverse)
  }
}

/** Returns the candidate at a position of a run, in an array that is empty at the end of the run. */
function headOf(run: Run, at: number): { run: Run; at: number; candidate: Candidate; rank: string }[] {
  if (at === run.count) return []
  const candidate = run.candidateAt(at)
  return [{ run, at, candidate, rank: rankOf(run.distanceAt(at), candidate.key) }]
}

interface Measured {
  readonly key: string
  readonly distance: number
}

/** Returns a run of the items, which it sorts in place. */
function runOf<Item extends Measured>(items: Item[], candidateOf: (item: Item) => Candidate): Run {
  items.sort((a, b) => a.distance - b.distance || Number(a.key > b.key) - Number(a.key < b.key))
  return {
    count: items.length,
    distanceAt: (i) => (items[i] as Item).distance,
    candidateAt: (i) => candidateOf(items[i] as Item)
  }
}

/** Returns the distance as Redis reports it, with the same bits on all processors; NaN if `stored` is no vector. */
export const distance = (metric: VectorOptions['metric'], vector: Float32Array, stored: Uint8Array): number =>
  distanceOf(metric, bytesOfVector(vector), stored)

interface Part {
  readonly run: Run
  readonly compared: number
  readonly rest: Range | undefined
}

const rangesMax = 4
/** The most runs that `next` returns. The more it returns at once, the fewer documents are tested in vain. */
const runsMax = 16
const pageLimits = { entriesMax: 32, bytesMax: 256 * 2 ** 10 }
const oneKey = { entriesMax: 1, bytesMax: 1 }

/**
 * Compares all vectors of an attribute with that of a query. It divides them into a few ranges, and read threads scan
 * one part of each at a time. It takes the parts in the order in which their scans began, so the speed of the threads
 * does not change the course of a query.
 */
class VectorScan {
  /** The range of the index entries to scan. */
  readonly span: Span
  compared = 0
  readonly #topK: TopK
  readonly #reader: QueryReader
  readonly #source: Source
  readonly #space: number
  /** The unread ranges for which no scan is running. */
  readonly #ranges: Range[]
  /** The running scans. They never reject, because the query may end without waiting for them. */
  readonly #started: Promise<[PromiseSettledResult<Neighbours>]>[] = []

  constructor(topK: TopK) {
    const { reader, keys } = topK.selection
    const { index, attribute } = topK.nearest
    this.span = attribute.prefix === '' ? keys : prefixed(attribute.prefix, keys)
    const { start, end } = this.span
    this.#topK = topK
    this.#reader = reader
    this.#source = reader.source.source
    this.#space = reader.source.entriesOf(index.record.id)
    this.#ranges = [{ gte: bytesOf(start), ...(end !== undefined && { lt: bytesOf(end) }) }]
  }

  get isAtEnd(): boolean {
    return this.#ranges.length + this.#started.length === 0
  }

  /**
   * Returns the candidates of the next parts. Threads go on while the caller tests them. Only the first part comes alone,
   * because its matches bound the distance for the others.
   */
  *next(): Steps<Run[]> {
    const isFirst = this.compared === 0
    const runs: Run[] = []
    yield* this.#start(runs)
    while (this.#started.length > 0 && runs.length < runsMax) {
      const [outcome] = yield* awaited(this.#started.shift() as Promise<[PromiseSettledResult<Neighbours>]>)
      if (outcome.status === 'rejected') throw outcome.reason
      this.#take(this.#partOf(outcome.value), runs)
      yield* this.#divide()
      if (!isFirst) yield* this.#start(runs)
    }
    return runs
  }

  /** Starts the next part of each range. One that no thread can scan is read at once, and added to `runs`. */
  *#start(runs: Run[]): Steps<void> {
    const { metric, nearest, distanceMax } = this.#topK
    const around = { metric, vector: bytesOfVector(nearest.vector), distanceMax }
    for (const range of this.#ranges.splice(0)) {
      const onThread = yield* fetched(this.#reader, () => this.#source.nearest?.(this.#space, range, around))
      if (onThread === undefined) this.#take(yield* this.#readPage(range, distanceMax), runs)
      else this.#started.push(Promise.allSettled([onThread]))
    }
  }

  #take({ run, compared, rest }: Part, runs: Run[]): void {
    runs.push(run)
    this.compared += compared
    if (rest !== undefined) this.#ranges.push(rest)
  }

  #partOf({ count, distanceAt, keyAt, compared, rest }: Neighbours): Part {
    const { length } = this.#topK.nearest.attribute.prefix
    return { run: { count, distanceAt, candidateAt: (i) => ({ key: keyAt(i).slice(length) }) }, compared, rest }
  }

  *#readPage(range: Range, distanceMax: number): Steps<Part> {
    const { length } = this.#topK.nearest.attribute.prefix
    const { entries, rest } = yield* fetched(this.#reader, () => this.#source.page(this.#space, range, pageLimits))
    // Threads can scan only a snapshot.
    if (rest !== undefined && this.compared === 0) yield longWork
    const near = entries
      .map(([key, value]) => ({ key: textOf(key).slice(length), distance: this.#topK.distanceTo(value) }))
      .filter(({ distance }) => distance <= distanceMax)
    if (this.#reader.spend(8 + 2 * entries.length)) yield
    return { run: runOf(near, (item) => item), compared: entries.length, rest }
  }

  // Splits ranges until there are `rangesMax`. If the halves are unequal, one ends soon, and another range is split.
  *#divide(): Steps<void> {
    if (this.#ranges.length === 0) return
    for (let tries = rangesMax - this.#ranges.length - this.#started.length; tries > 0; tries--) {
      const range = this.#ranges.shift() as Range
      const first = yield* this.#outerKey(range, false)
      const last = yield* this.#outerKey(range, true)
      const middle = first && last && keyBetween(first, last)
      if (middle === undefined) this.#ranges.push(range)
      else this.#ranges.push({ ...range, lt: middle }, { ...range, gte: middle })
    }
  }

  *#outerKey(range: Range, reverse: boolean): Steps<Buffer | undefined> {
    const keys = { ...range, reverse, values: false }
    return (yield* fetched(this.#reader, () => this.#source.page(this.#space, keys, oneKey))).entries[0]?.[0]
  }
}

/** Returns a key above `first` and not above `last`; undefined if they are equal. */
function keyBetween(first: Buffer, last: Buffer): Buffer | undefined {
  const at = last.findIndex((byte, i) => byte !== first[i])
  if (at < 0) return undefined
  const middle = Buffer.from(last.subarray(0, at + 1))
  middle[at] = Math.ceil(((first[at] ?? 0) + (last[at] as number)) / 2)
  return middle
}
