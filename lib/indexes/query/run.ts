// The entry points of the planner, which run, explain and count a query. They are generators, which the library and the
// server drive in their own ways. A count reads no document if the index entries alone give the exact number.

import { noop } from '../../base/empty.ts'
import type { Steps } from '../../base/source.ts'
import { everything, prefixed } from '../model/spans.ts'
import { isKeyedByTerm } from '../model/stored-index.ts'
import type { Explanation } from '../model/types.ts'
import { countByHashJoin } from './hash-count.ts'
import { findLacked } from './lacked.ts'
import { runNearest } from './nearest.ts'
import { type Choice, explanationOf, Search, type Sink, spansOf } from './planner.ts'
import {
  Condition,
  conditionsIn,
  isIndexed,
  type Match,
  type PlannedQuery,
  type Predicate,
  type QueryResult,
  severalTermOf
} from './query.ts'
import { fetched, type QueryReader } from './reader.ts'
import { Results } from './results.ts'
import { isMergeable, Merge, Scan } from './scan.ts'
import { Selection } from './selection.ts'

export function* runQuery(reader: QueryReader, query: PlannedQuery): Steps<QueryResult> {
  yield* findLacked(reader, query) ?? []
  if (query.nearest !== undefined) return yield* runNearest(reader, query, query.nearest)
  // A sorted page usually has a large total, for which a server may begin again on a snapshot. So that is counted first.
  const countsFirst = query.wantsTotal === true && query.order !== undefined
  let total = countsFirst ? yield* totalByEntries(reader, query) : undefined
  const selection = new Selection(reader, query)
  const search = new Search(selection, (sorts) => new Results(selection, sorts || reader.hasOwnWrites))
  const choice = yield* search.run()
  if (reader.hasOwnWrites) yield* search.addOwn(reader.ownKeys())
  yield* search.sink.finish()
  if (query.wantsTotal === true)
    total ??= search.isExhausted ? search.found : yield* (countsFirst ? totalByCandidates : totalOf)(reader, query)
  return new SearchResult(search, choice, total)
}

/** Runs a query without keeping its matches. */
export function* explain(reader: QueryReader, query: PlannedQuery): Steps<Explanation> {
  yield* findLacked(reader, query) ?? []
  if (query.nearest !== undefined) return (yield* runNearest(reader, query, query.nearest)).explanation
  const search = new Search(new Selection(reader, query), discarding)
  return explanationOf(search, yield* search.run())
}

/** The result of a search. Few callers read the explanation, so it is made on demand. */
class SearchResult implements QueryResult {
  readonly matches: Match[]
  readonly total: number | undefined
  readonly isCut: boolean
  readonly #search: Search<Results>
  readonly #choice: Choice

  constructor(search: Search<Results>, choice: Choice, total: number | undefined) {
    this.matches = search.sink.matches
    this.isCut = search.sink.isCut
    this.total = total
    this.#search = search
    this.#choice = choice
  }

  get explanation(): Explanation {
    return explanationOf(this.#search, this.#choice)
  }
}

const discarding = (): Sink => ({ add: noop })

/** Counts the matches of a query, regardless of `offset` and `limit`. */
export function* totalOf(reader: QueryReader, query: PlannedQuery): Steps<number> {
  yield* findLacked(reader, query) ?? []
  if (query.nearest !== undefined)
    return (yield* runNearest(reader, { ...query, limit: 0, wantsTotal: true }, query.nearest)).total as number
  return (yield* totalByEntries(reader, query)) ?? (yield* totalByCandidates(reader, query))
}

const dependsOnOrder = ({ order, after, eachTerm }: PlannedQuery): boolean =>
  order !== undefined && (after !== undefined || eachTerm === true)

function selectAll(reader: QueryReader, query: PlannedQuery): Selection {
  const order = query.order?.includesMissing === true && !dependsOnOrder(query) ? undefined : query.order
  return new Selection(reader, { ...query, order, offset: 0, limit: undefined })
}

/** Returns the conjuncts of a query, of which one is indexed; undefined if index entries cannot prove its matches. */
function* provableConjunctsOf(selection: Selection, query: PlannedQuery): Steps<readonly Predicate[] | undefined> {
  if (dependsOnOrder(query) || query.filter !== undefined) return undefined
  const { conjuncts, reader } = selection
  const required = conjuncts.some(isIndexed) ? conjuncts : query.all && [...conjuncts, query.all]
  if (required === undefined || conditionsIn(required).some(({ isRounded, isStored }) => isRounded || !isStored))
    return undefined
  for (const index of new Set(conditionsIn(required).map(({ index }) => index)))
    if (!(yield* reader.isExact(index))) return undefined
  return required
}

/** Counts the matches among the keys of the smallest range, by a hash join or else by testing their documents. */
function* totalByCandidates(reader: QueryReader, query: PlannedQuery): Steps<number> {
  const selection = selectAll(reader, query)
  const required = yield* provableConjunctsOf(selection, query)
  const joined = required && (yield* countByHashJoin(selection, required))
  if (joined !== undefined) return joined
  const search = new Search(selection, discarding)
  yield* search.run()
  yield* search.addOwn(reader.ownKeys())
  return search.found
}

/** Counts the matches by counting or merging index entries. Returns undefined if that cannot give their number. */
function* totalByEntries(reader: QueryReader, query: PlannedQuery): Steps<number | undefined> {
  const selection = selectAll(reader, query)
  const { conjuncts } = selection
  const required = yield* provableConjunctsOf(selection, query)
  if (required === undefined) return undefined
  const first = required[0]
  if (query.acceptsKey === undefined && first !== undefined) {
    if (required.length === 1 && first instanceof Condition) {
      const counted = yield* countRange(selection, first)
      if (counted !== undefined) return counted
    } else if (conjuncts.length === 1 && 'not' in first) {
      const all = yield* totalOf(reader, { ...query, where: undefined })
      return all - (yield* totalOf(reader, { ...query, where: first.not }))
    }
  }
  if (!isMergeable({ and: required }, true)) return undefined
  const merge = new Merge(selection, required)
  let count = 0
  while (yield* merge.fill()) {
    for (let one = merge.take(); one !== undefined; one = merge.take()) {
      if (query.acceptsKey?.(one.key) !== false) count++
      if (reader.spend(0.2)) yield
    }
  }
  return count
}

function* countRange(selection: Selection, condition: Condition): Steps<number | undefined> {
  const { reader, keys } = selection
  const { index, attribute, term } = condition
  const hasAllKeys = index.definition.keys.every(
    ({ start, end }) => keys.start <= start && (keys.end === undefined || (end !== undefined && end <= keys.end))
  )
  if (isKeyedByTerm(index) || (term === undefined && !(hasAllKeys && attribute.marksSeveral === true))) return undefined
  let count = 0
  for (const span of spansOf(condition, selection)) count += yield* reader.count(index, span)
  if (term !== undefined) return count
  // A document with several terms in the range was counted for each of them.
  const span = prefixed(severalTermOf(attribute), everything)
  const several = yield* reader.count(index, span)
  if (several === 0) return count
  if (several > count) return undefined
  const marked = new Scan(reader, { condition, spans: [span] }, false)
  while (yield* marked.fill(1)) {
    for (let one = marked.take(); one !== undefined; one = marked.take()) {
      const { key } = one
      const terms = yield* fetched(reader, () => {
        const document = reader.document(key)
        return document === undefined ? [] : [...reader.termsOf(document, condition)]
      })
      count -= Math.max(0, terms.filter((each) => condition.accepts(each)).length - 1)
      if (reader.spend(3 + terms.length)) yield
    }
  }
  return count
}
