// The ways of finding the candidates of a query: a range of the space, a range of an index, or the intersection of
// several index keys.

import type { Pair } from '../local/store.ts'
import { beyond, intersection, isEmpty, prefixed, type Span } from '../model/spans.ts'
import { isKeyedByTerm, storedKeyOf, termIn } from '../model/stored-index.ts'
import type { Condition } from './condition.ts'
import { aheadEntriesMax, type IndexEntry, pageAhead } from './read-ahead.ts'
import type { Reading, TrackedScan } from './reading.ts'
import type { Candidate, Selection } from './selection.ts'

/** Sorted ranges that contain all entries of the result. */
export interface Source {
  readonly space: number
  readonly spans: readonly Span[]
  /** undefined for the range of the space itself. */
  readonly condition: Condition | undefined
}

/** How the caller of a scan uses its entries. */
export interface Demand {
  readonly reverse: boolean
  /** Whether the values are decoded as text. */
  readonly asText: boolean
  /** Returns how many more entries the caller takes at least. */
  readonly wanted: () => number
}

const intersectedKeysMax = 64

/** The index entries of one term are in the order of their primary keys. */
const isOneTerm = (condition: Condition | undefined): condition is Condition & { term: string } =>
  condition?.term !== undefined && !isKeyedByTerm(condition.live)

function spansOf(condition: Condition, { keys, order, after, reverse }: Selection): Span[] {
  const { live, terms } = condition
  let spans = terms === undefined || isKeyedByTerm(live) ? condition.spans : terms.map((term) => prefixed(term, keys))
  if (condition === order && after !== undefined) {
    // The key of the cursor is included, because it may be a term that another entry has taken since.
    const key = storedKeyOf(live, after.term, after.primary)
    const rest = reverse ? { start: '', end: `${key}\0` } : { start: key, end: undefined }
    spans = spans.map((span) => intersection(span, rest))
  }
  return spans.filter((span) => !isEmpty(span))
}

export class Plans {
  readonly sources: readonly Source[]
  /** The sources whose intersection is in the order of the result. */
  readonly inOrder: readonly Source[]
  keysVisited = 0
  readonly #selection: Selection
  readonly #reading: Reading

  constructor(space: number, selection: Selection, reading: Reading) {
    this.#selection = selection
    this.#reading = reading
    const { conditions, keys, order } = selection
    const indexes = conditions.map((condition) => ({
      space: condition.live.record.id,
      spans: spansOf(condition, selection),
      condition
    }))
    const equalities = order === undefined ? indexes.filter(({ condition }) => isOneTerm(condition)) : []
    // The range of the space contains that of each equality, so it is of no use beside one.
    this.sources = equalities.length > 0 ? indexes : [...indexes, { space, spans: [keys], condition: undefined }]
    this.inOrder = equalities.length > 0 ? equalities : this.sources.filter(({ condition }) => condition === order)
  }

  /** Resolves to the source with the fewest keys, or to undefined if all have more than `keysMax`. */
  async smallest(keysMax: number): Promise<{ source: Source; keys: number } | undefined> {
    let best: { source: Source; keys: number } | undefined
    for (const source of this.sources) {
      const bound = best?.keys ?? keysMax
      let keys = 0
      for (const span of source.spans) {
        this.#reading.check()
        keys += await this.#reading.store.count(source.space, span, bound - keys)
        if (keys > bound) break
      }
      this.keysVisited += keys
      if (keys < bound || (keys === bound && (best === undefined || this.inOrder.includes(source))))
        best = { source, keys }
    }
    return best
  }

  /** Yields the entries that all of the sources have. */
  candidates(sources: readonly Source[], wanted: Demand['wanted']): AsyncGenerator<Candidate, void> {
    return sources.length === 1 ? this.#scan(sources[0] as Source, wanted) : this.#intersect(sources)
  }

  async *#scan(source: Source, wanted: Demand['wanted']): AsyncGenerator<Candidate, void> {
    const { reverse, encodings } = this.#selection
    const demand = { reverse, asText: encodings.valueEncoding.isText, wanted }
    for await (const page of scan(this.#reading, source, demand)) for (const one of page) yield one
  }

  // Reads a page of each source from the same primary key on. Then it skips to the first key that all could still have.
  async *#intersect(sources: readonly Source[]): AsyncGenerator<Candidate, void> {
    const { reverse, precedes } = this.#selection
    const { store, snapshot } = this.#reading
    for (let { keys } = this.#selection; ; ) {
      const pages: string[][] = []
      for (const { space, condition } of sources) {
        this.#reading.check()
        const part = { space, span: prefixed(condition?.term as string, keys), reverse, snapshot }
        const page = await store.page(part, intersectedKeysMax)
        const tracked = this.#reading.track(part)
        for (const [key] of page) tracked?.pass(key)
        if (page.length < intersectedKeysMax) tracked?.end()
        if (page.length === 0) return
        this.keysVisited += page.length
        pages.push(page.map(([, primary]) => primary))
      }
      for (const primary of pages.reduce((common, page) => common.filter((key) => page.includes(key))))
        yield { primary }
      const compared = pages.map((page) => page.at(-1) as string).reduce((a, b) => (precedes(a, b) ? a : b))
      const next = pages
        .map((page) => page.find((key) => precedes(compared, key)) ?? compared)
        .reduce((a, b) => (precedes(a, b) ? b : a))
      if (next === compared) keys = beyond(keys, compared, reverse)
      else keys = reverse ? { start: keys.start, end: `${next}\0` } : { start: next, end: keys.end }
    }
  }
}

/** Yields the entries of one source, page by page. A transaction depends on an entry from the moment it is taken. */
export async function* scan(
  reading: Reading,
  source: Source,
  { reverse, asText, wanted }: Demand
): AsyncGenerator<Iterable<Candidate>, void> {
  const { space, spans, condition } = source
  const { store, snapshot } = reading
  for (let span of reverse ? spans.toReversed() : spans) {
    reading.check()
    // A transaction reads each value itself, because it has to note the read.
    if (condition === undefined || reading.isInTransaction) {
      const part = { space, span, reverse, snapshot, values: condition !== undefined }
      const tracked = reading.track(part)
      for await (const page of store.pages(part)) {
        reading.checkIndexes()
        yield candidatesIn(page, condition, tracked)
      }
      tracked?.end()
      continue
    }
    // The entries that are read ahead in vain are at most half as many as those before them.
    for (let passed = 0; ; ) {
      const limit = Math.min(aheadEntriesMax, Math.max(1, wanted(), passed >> 1))
      const { entries, isLast } = await pageAhead(condition.live, { span, reverse, snapshot, limit, asText })
      reading.checkIndexes()
      yield entries.map((entry) => candidateOf(entry, condition))
      if (isLast) break
      passed += entries.length
      span = beyond(span, (entries.at(-1) as IndexEntry)[0], reverse)
    }
  }
}

function* candidatesIn(
  page: readonly Pair[],
  through: Condition | undefined,
  tracked: TrackedScan | undefined
): Generator<Candidate> {
  for (const entry of page) {
    tracked?.pass(entry[0])
    yield through === undefined ? { primary: entry[0] } : candidateOf(entry, through)
  }
}

const candidateOf = (entry: IndexEntry, through: Condition): Candidate => ({
  primary: entry[1],
  through,
  term: through.term ?? termIn(through.live, entry[0], entry[1]),
  stored: entry[2]
})
