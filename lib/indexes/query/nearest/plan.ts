// Chooses and runs the plan of a query with `nearest`. All plans are exact:
//
// - Scanning all vectors. That costs little for each, but many documents are read in vain if few meet the conditions.
// - Looking up the vectors of the candidates in the smallest range of another index.
// - Reading the documents, while the index of the vectors is being built.
//
// Unless a range is small, the scan begins. The lookups take over when it has cost as much as they would.

import { bytesOf } from '../../../base/key-text.ts'
import type { Steps } from '../../../base/source.ts'
import type { Explanation } from '../../model/types.ts'
import { type Cover, explanationOf, Plans, Search } from '../planner.ts'
import { isIndexed, type PlannedNearest, type PlannedQuery, type QueryResult } from '../query.ts'
import { fetched, type QueryReader } from '../reader.ts'
import { type Candidate, Selection } from '../selection.ts'
import { type Measured, runOf, TopK } from './top-k.ts'
import { VectorScan } from './vector-scan.ts'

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
    const [topK, scan] = [this.#topK, this.#scan]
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
    topK.clear()
    for (let hasMore = true; hasMore && !topK.isFinal; ) {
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
