// TopK: the k nearest matches so far. It tests the documents of candidates, the nearest first, and only while they can
// still enter the result. So conditions, permissions and orphans never make the result short or inexact.

import type { Steps } from '../../../base/source.ts'
import { distanceOf } from '../../../engine/read/neighbours.ts'
import type { Document } from '../../model/document.ts'
import { coveredBy } from '../../model/stored-index.ts'
import { bytesOfVector, type VectorOptions } from '../../model/vector.ts'
import type { Match, PlannedNearest, PlannedQuery } from '../query.ts'
import type { QueryReader } from '../reader.ts'
import { Results } from '../results.ts'
import { type Candidate, Selection } from '../selection.ts'

/** Candidates, sorted by distance and then by key. */
export interface Run {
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

export class TopK {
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
  readonly #cursorRank: string
  /** The rank of the document that was tested last. */
  #rank = ''

  constructor(reader: QueryReader, query: PlannedQuery, nearest: PlannedNearest) {
    const { after, offset = 0 } = query
    const limit = Math.max(0, Math.min(query.limit ?? unlimited, nearest.count - offset))
    const where = { and: [query.where ?? { and: [] }, { test: (document: Document) => this.#isInRange(document) }] }
    const window = { offset: limit === 0 ? 0 : offset, limit }
    const unordered = { nearest: undefined, order: undefined, after: undefined, reverse: false }
    this.nearest = nearest
    this.metric = (nearest.attribute.vector as VectorOptions).metric
    this.selection = new Selection(reader, { ...query, ...unordered, ...window, where })
    this.results = new Results(this.selection, true)
    this.#enough = query.wantsTotal === true ? nearest.count : window.offset + limit
    this.#radius = Math.fround(nearest.distanceMax ?? unlimited)
    this.#cursorRank = after === undefined ? '' : after.term + after.key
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

  /**
   * Tests the candidates of a few runs, the nearest first. Returns false if `givesUp`, asked before each, has ended it.
   */
  *addRuns(runs: readonly Run[], givesUp?: () => Steps<boolean>): Steps<boolean> {
    const { reader } = this.selection
    const heads = runs.flatMap((run) => headOf(run, 0))
    while (heads.length > 0) {
      const head = heads.reduce((a, b) => (a.rank <= b.rank ? a : b))
      const lastRank = this.#lastRank
      if (lastRank !== undefined && head.rank >= lastRank) break
      if (givesUp !== undefined && (yield* givesUp())) return false
      if (head.rank > this.#cursorRank && !reader.isOwn(head.candidate.key))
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
    return distance <= this.#radius && this.#rank > this.#cursorRank
  }
}

/** Returns the candidate at a position of a run, in an array that is empty at the end of the run. */
function headOf(run: Run, at: number): { run: Run; at: number; candidate: Candidate; rank: string }[] {
  if (at === run.count) return []
  const candidate = run.candidateAt(at)
  return [{ run, at, candidate, rank: rankOf(run.distanceAt(at), candidate.key) }]
}

export interface Measured {
  readonly key: string
  readonly distance: number
}

/** Returns a run of the items, which it sorts in place. */
export function runOf<Item extends Measured>(items: Item[], candidateOf: (item: Item) => Candidate): Run {
  items.sort((a, b) => a.distance - b.distance || Number(a.key > b.key) - Number(a.key < b.key))
  return {
    count: items.length,
    distanceAt: (i) => (items[i] as Item).distance,
    candidateAt: (i) => candidateOf(items[i] as Item)
  }
}

/**
 * Returns the distance as Redis reports it: a 32-bit float, which is the same on all processors. It is NaN if `stored`
 * is not a vector of the same length.
 */
export const distance = (metric: VectorOptions['metric'], vector: Float32Array, stored: Uint8Array): number =>
  distanceOf(metric, bytesOfVector(vector), stored)
