// Counts the matches of a query. Where index entries alone give the exact number, no document is read.

import { noop } from '../../base/empty.ts'
import type { Steps } from '../../base/source.ts'
import { everything, prefixed } from '../model/spans.ts'
import { isKeyedByTerm } from '../model/stored-index.ts'
import { Condition, severalTermOf } from './condition.ts'
import { isMergeable, Merge } from './merge.ts'
import { runNearest } from './nearest/plan.ts'
import type { PlannedQuery } from './planned.ts'
import { spansOf } from './plans.ts'
import { conditionsIn, isIndexed } from './predicate.ts'
import { fetched, type QueryReader } from './reader.ts'
import { Scan } from './scan.ts'
import { Search, type Sink } from './search.ts'
import { Selection } from './selection.ts'

export const discarding = (): Sink => ({ add: noop })

/** `offset` and `limit` do not matter. */
export function* totalOf(reader: QueryReader, query: PlannedQuery): Steps<number> {
  if (query.nearest !== undefined)
    return (yield* runNearest(reader, { ...query, limit: 0, wantsTotal: true }, query.nearest)).total as number
  return (yield* totalByEntries(reader, query)) ?? (yield* totalByDocuments(reader, query))
}

const dependsOnOrder = ({ order, after, eachTerm }: PlannedQuery): boolean =>
  order !== undefined && (after !== undefined || eachTerm === true)

function selectAll(reader: QueryReader, query: PlannedQuery): Selection {
  const order = query.order?.includesMissing === true && !dependsOnOrder(query) ? undefined : query.order
  return new Selection(reader, { ...query, order, offset: 0, limit: undefined })
}

export function* totalByDocuments(reader: QueryReader, query: PlannedQuery): Steps<number> {
  const search = new Search(selectAll(reader, query), discarding)
  yield* search.run()
  yield* search.addOwn(reader.ownKeys())
  return search.found
}

/** Returns undefined if only the documents can tell. */
export function* totalByEntries(reader: QueryReader, query: PlannedQuery): Steps<number | undefined> {
  if (dependsOnOrder(query) || query.filter !== undefined) return undefined
  const selection = selectAll(reader, query)
  const { conjuncts } = selection
  const required = conjuncts.some(isIndexed) ? conjuncts : query.all && [...conjuncts, query.all]
  if (required === undefined) return undefined
  for (const index of new Set(conditionsIn(required).map(({ index }) => index)))
    if (!index.isComplete || !(yield* reader.isExact(index))) return undefined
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
