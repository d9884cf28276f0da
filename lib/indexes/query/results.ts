// Results: collects the matches of one plan, and applies the offset and the limits.

import { VarveError } from '../../base/errors.ts'
import { checkHeap } from '../../base/heap.ts'
import type { Steps } from '../../base/source.ts'
import type { Document } from '../model/document.ts'
import type { Match, Ranked } from './query.ts'
import { fetched, type QueryReader } from './reader.ts'
import type { Selection } from './selection.ts'

/** The approximate memory of a match, without its rank and its document. */
const matchBytes = 200
/** A match keeps its parsed document, which may take this many times the size of its text. */
const parsedFactor = 16
/** The most bytes of documents that a sort keeps if the reader has limits. Beyond that it keeps only the ranks. */
const sortedDocumentBytesMax = 2 ** 20

type Held = Ranked & { readonly document?: Document }

const sizeOf = ({ rank, document }: Held): number => matchBytes + rank.length + (document?.bytes.length ?? 0)

export class Results {
  readonly matches: Match[] = []
  /** Whether `bytesMax` of the query has kept a match out. */
  isCut = false
  readonly #selection: Selection
  /** The heap that sorts the matches; undefined if they arrive in order. */
  readonly #ranking: Ranking<Held> | undefined
  #toSkip: number
  #bytes = 0

  constructor(selection: Selection, sorts: boolean) {
    const { offset = 0, limit = Number.POSITIVE_INFINITY } = selection.query
    this.#selection = selection
    this.#toSkip = offset
    this.#ranking = sorts ? new Ranking(offset + limit, selection.reverse) : undefined
  }

  /** The rank of the last match that the sort holds. */
  get lastRank(): string | undefined {
    return this.#ranking?.last?.rank
  }

  add(match: Match): void {
    const ranking = this.#ranking
    if (ranking === undefined) {
      if (this.#toSkip-- <= 0) this.#append(match)
    } else if (this.#selection.reader.limits === undefined) ranking.add(match)
    else {
      const held = this.#bytes + sizeOf(match) > sortedDocumentBytesMax ? { rank: match.rank, key: match.key } : match
      const dropped = ranking.add(held)
      this.#bytes += sizeOf(held) - (dropped === undefined ? 0 : sizeOf(dropped))
      this.#check(ranking.size)
    }
  }

  /** Moves the sorted matches to `matches`, and reads the documents that the sort has not kept. */
  *finish(): Steps<void> {
    if (this.#ranking === undefined) return
    const { reader } = this.#selection
    const sorted = yield* this.#ranking.sorted(reader)
    this.#bytes = 0
    for (let at = this.#toSkip; at < sorted.length && !this.isCut; at++) {
      const { rank, key, document: kept } = sorted[at] as Held
      const document = kept ?? (yield* fetched(reader, () => reader.document(key)))
      if (document !== undefined) this.#append({ rank, key, document })
      if (reader.spend(kept === undefined ? 3 : 0.1)) yield
    }
  }

  #append(match: Match): void {
    const { query, reader } = this.#selection
    if ((query.bytesMax ?? reader.limits) !== undefined) {
      this.#bytes += sizeOf(match)
      this.isCut = query.bytesMax !== undefined && this.#bytes > query.bytesMax && this.matches.length > 0
      if (this.isCut) return
      this.#check(this.matches.length + 1)
    }
    this.matches.push(match)
  }

  #check(count: number): void {
    const { limits } = this.#selection.reader
    if (limits !== undefined) checkHeap('query', parsedFactor * this.#bytes)
    if (limits === undefined || count <= 1 || (count <= limits.matchesMax && this.#bytes <= limits.bytesMax)) return
    throw new VarveError(
      'VARVE_TOO_LARGE',
      `A query can hold ${limits.matchesMax} matches and ${limits.bytesMax} bytes. Lower its limit or its offset, or narrow its conditions.`
    )
  }
}

/**
 * Keeps the first matches of a query in a binary heap, whose root is the last of them. The limit bounds its memory, and
 * it sorts in small steps, between which the event loop can continue.
 */
export class Ranking<Item extends Ranked> {
  readonly #heap: Item[] = []
  readonly #limit: number
  readonly #reverse: boolean

  constructor(limit: number, reverse: boolean) {
    this.#limit = limit
    this.#reverse = reverse
  }

  get size(): number {
    return this.#heap.length
  }

  get last(): Item | undefined {
    return this.#heap[0]
  }

  /** Adds an item. If that exceeds the limit, it removes and returns the last item. */
  add(item: Item): Item | undefined {
    const heap = this.#heap
    for (let at = heap.push(item) - 1; at > 0 && this.#precedes((at - 1) >> 1, at); at = (at - 1) >> 1)
      this.#swap(at, (at - 1) >> 1)
    return heap.length > this.#limit ? this.#takeLast() : undefined
  }

  /** Returns the items in their order, and empties the ranking. */
  *sorted(reader: Pick<QueryReader, 'spend'>): Steps<Item[]> {
    const items: Item[] = []
    while (this.#heap.length > 0) {
      items.push(this.#takeLast())
      if (reader.spend(3)) yield
    }
    return items.reverse()
  }

  #takeLast(): Item {
    const heap = this.#heap
    this.#swap(0, heap.length - 1)
    const last = heap.pop() as Item
    for (let at = 0, child = 1; child < heap.length; at = child, child = 2 * at + 1) {
      if (child + 1 < heap.length && this.#precedes(child, child + 1)) child++
      if (!this.#precedes(at, child)) break
      this.#swap(at, child)
    }
    return last
  }

  #precedes(a: number, b: number): boolean {
    const first = (this.#heap[a] as Item).rank
    const second = (this.#heap[b] as Item).rank
    return this.#reverse ? first > second : first < second
  }

  #swap(a: number, b: number): void {
    const first = this.#heap[a] as Item
    this.#heap[a] = this.#heap[b] as Item
    this.#heap[b] = first
  }
}
