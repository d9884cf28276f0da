// ExactScan: the candidates of a condition with their exact terms, and in the order of those (model/exact-terms.ts).
// It reads the documents of each group of index entries, and sorts them. Other entries pass through.

import type { Steps } from '../../base/source.ts'
import { groupOf, isShared, storedTermOf } from '../model/exact-terms.ts'
import { behind, intersection, isEmpty } from '../model/spans.ts'
import type { Condition, IndexPosition, Ranked } from './query.ts'
import { fetched, type QueryReader } from './reader.ts'
import { Ranking } from './results.ts'
import { type Candidates, type Ranges, Scan } from './scan.ts'
import { type Candidate, isBehind } from './selection.ts'

/** The most candidates that are held if the reader has limits. A larger group is read again for the next ones. */
const heldMax = 4_096

interface ExactOptions {
  readonly reverse: boolean
  readonly earlier?: readonly Condition[] | undefined
  /** The position of a cursor. Candidates that are not behind it may be left out. */
  readonly after?: IndexPosition | undefined
}

export class ExactScan implements Candidates {
  readonly #reader: QueryReader
  readonly #ranges: Ranges
  readonly #condition: Condition
  readonly #options: ExactOptions
  #scan: Scan
  /** The candidate that was taken from the scan last, if it is not handled yet. */
  #next: Candidate | undefined
  /** The rest of a group, with the first candidate at the end. */
  #sorted: Ranked[] = []
  #after: IndexPosition | undefined

  /** REQUIRES: the ranges are those of a condition. */
  constructor(reader: QueryReader, ranges: Ranges, options: ExactOptions) {
    this.#reader = reader
    this.#ranges = ranges
    this.#condition = ranges.condition as Condition
    this.#options = options
    this.#after = options.after
    this.#scan = new Scan(reader, ranges, options.reverse, options.earlier)
  }

  take(): Candidate | undefined {
    if (this.#sorted.length > 0) {
      const { rank, key } = this.#sorted.pop() as Ranked
      const term = rank.slice(0, rank.length - key.length)
      return { key, through: this.#condition, term, earlier: this.#options.earlier }
    }
    const next = this.#next ?? this.#scan.take()
    const waits = next !== undefined && isShared(this.#condition.attribute, next.term as string)
    this.#next = waits ? next : undefined
    return waits ? undefined : next
  }

  fill(wanted: number): Steps<boolean> {
    return this.#next === undefined ? this.#scan.fill(wanted) : this.#sortGroup(this.#next)
  }

  *#sortGroup(first: Candidate): Steps<boolean> {
    const reader = this.#reader
    const group = groupOf(first.term as string, this.#condition.fixedIntegers)
    const limit = reader.limits === undefined ? Number.POSITIVE_INFINITY : heldMax
    const ranking = new Ranking<Ranked>(limit, this.#options.reverse)
    let isCut = false
    let next: Candidate | undefined = first
    do {
      const candidate: Candidate = next
      for (const ranked of yield* fetched(reader, () => this.#ranksOf(candidate)))
        if (ranking.add(ranked) !== undefined) isCut = true
      if (reader.spend(10)) yield
      next = group === undefined ? undefined : this.#scan.take()
      while (group !== undefined && next === undefined && (yield* this.#scan.fill(1))) next = this.#scan.take()
    } while (next?.term?.startsWith(group as string) === true)
    this.#next = next
    this.#sorted = (yield* ranking.sorted(reader)).reverse()
    if (isCut) this.#repeat(group ?? (first.term as string), (this.#sorted[0] as Ranked).rank)
    return true
  }

  #ranksOf({ key, term, ahead }: Candidate): Ranked[] {
    const reader = this.#reader
    const condition = this.#condition
    const after = this.#after
    const document = reader.isOwn(key) ? undefined : reader.document(key, ahead)
    if (document === undefined) return []
    const terms = condition.exactTermsIn(document, reader.termsOf(document, condition))
    reader.spend(terms.size + (document.size >>> 5))
    return [...terms]
      .filter((exact) => condition.accepts(exact) && storedTermOf(exact) === term)
      .map((exact) => ({ rank: exact + key, key }))
      .filter(({ rank }) => isBehind(after, rank, this.#options.reverse))
  }

  // Begins the scan again at a group, for its candidates behind a rank.
  #repeat(group: string, after: string): void {
    const { reverse, earlier } = this.#options
    const rest = reverse ? { start: '', end: behind(group) } : { start: group, end: undefined }
    const spans = this.#ranges.spans.map((span) => intersection(span, rest)).filter((span) => !isEmpty(span))
    this.#scan = new Scan(this.#reader, { ...this.#ranges, spans }, reverse, earlier)
    this.#next = undefined
    this.#after = { term: after, key: '' }
  }
}
