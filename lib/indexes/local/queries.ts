// The library's `query`, `page`, `count` and `explain`.

import { unlessAborted } from '../../base/abort.ts'
import { passes } from '../../base/callbacks.ts'
import { noop } from '../../base/empty.ts'
import { invalid } from '../../base/errors.ts'
import { withInherited } from '../../base/known-options.ts'
import type { Steps } from '../../base/source.ts'
import { encodingsOf } from '../../bytes/encodings.ts'
import { limitOf, type RangeOptions } from '../../engine/read/bounds.ts'
import type { CollectionsOption } from '../../engine/read/iterator.ts'
import type { LiveIndex } from '../local/live-index.ts'
import type { Document } from '../model/document.ts'
import { pageFor } from '../model/page-cursors.ts'
import { everything, intersection, keySpanOf } from '../model/spans.ts'
import type { Explanation, QueryPage } from '../model/types.ts'
import { type AnyQuery, cursorAfter, plannedOf } from '../query/options.ts'
import { Condition, conjunctsOf, type Match, type PlannedQuery } from '../query/query.ts'
import { fetched } from '../query/reader.ts'
import { explain, runQuery, totalOf } from '../query/run.ts'
import type { Decoded } from './read-entry.ts'
import { LocalReader, type Scope, theRead } from './reader.ts'

const defaultPageEntries = 100

export const queryEntries = (scope: Scope, query: AnyQuery): Promise<Decoded[]> => read(scope, query, entriesOf, true)

export const explainQuery = (scope: Scope, query: AnyQuery): Promise<Explanation> => read(scope, query, explain)

export function queryPage(scope: Scope, query: AnyQuery): Promise<QueryPage<unknown, unknown>> {
  const limit = limitOf(query?.limit ?? defaultPageEntries)
  if (limit === 0) throw invalid('The limit of a page must be at least 1.')
  // One more entry shows whether there is a next page.
  const longer = { ...withInherited(query), limit: Math.min(limit + 1, Number.MAX_SAFE_INTEGER) }
  return read(scope, longer, (reader, planned) => pageOf(reader, planned, limit, query.cursor), true)
}

/** Counts the entries of all pages of a query. Its bounds may also stand beside `range`, as for other counts. */
export function countMatches(
  scope: Scope,
  options: AnyQuery & RangeOptions<unknown> & CollectionsOption
): Promise<number> {
  const { gt, gte, lt, lte, prefix, collections, ...query } = withInherited(options)
  if (collections === true)
    throw invalid('No collection matches a query. Count them without where, range, filter and orderBy.')
  const beside = keySpanOf({ gt, gte, lt, lte, prefix }, encodingsOf(query, scope.encodings).keyEncoding)
  return read(scope, { ...query, range: query.range ?? {}, limit: -1, cursor: undefined }, (reader, planned) =>
    totalOf(reader, { ...planned, keys: intersection(planned.keys ?? everything, beside) })
  )
}

export const hasConditions = ({ where, range, filter, orderBy, nearest }: AnyQuery): boolean =>
  (where ?? range ?? filter ?? orderBy ?? nearest) !== undefined

/** `returnsEntries` is false for a count, whose result depends on all matches. */
function read<Result>(
  scope: Scope,
  query: AnyQuery,
  steps: (reader: LocalReader, planned: PlannedQuery) => Steps<Result>,
  returnsEntries = false
): Promise<Result> {
  const indexes: LiveIndex[] = []
  const named = (name: string): LiveIndex => {
    const live = scope.indexed.named(name)
    indexes.push(live)
    return live
  }
  const encodings = encodingsOf(query, scope.encodings)
  const planned = plannedOf(query, named, encodings.keyEncoding)
  const { snapshot, signal, filter } = query
  const work = LocalReader.open(scope, indexes, { snapshot, signal, encodings, isQuery: true }).then(async (reader) => {
    try {
      const result = await reader
        .run(steps(reader, filter ? { ...planned, filter: onDecoded(reader, filter) } : planned))
        .catch(async (error: unknown) => {
          // The function of a transaction may go on after the error, which tells it something about the entries.
          await reader.endQuery(false)?.catch(noop)
          throw error
        })
      if (scope.transaction !== undefined) await reader.endQuery(returnsEntries && !filter && isDecidedByIndex(planned))
      return result
    } finally {
      reader.close()
    }
  })
  return unlessAborted(theRead, signal, work)
}

/** Whether the index entries of its only condition tell which entries the query returns (query-reads.ts). */
function isDecidedByIndex({ where, order, nearest }: PlannedQuery): boolean {
  const conjuncts = conjunctsOf(where)
  const [only] = conjuncts
  return (
    conjuncts.length === 1 &&
    only instanceof Condition &&
    only.isStored &&
    !only.isRounded &&
    (order ?? nearest) === undefined
  )
}

const onDecoded =
  (reader: LocalReader, filter: (value: unknown, key: unknown) => boolean) =>
  (document: Document): boolean => {
    const entry = reader.decoded(document)
    return passes(filter(entry[1], entry[0]), invalid)
  }

/** A result that is too large for a transaction fails before it fills the heap. */
function* matchesOf(reader: LocalReader, planned: PlannedQuery): Steps<Match[]> {
  // A page reads one more entry than it returns.
  const limit = reader.resultsMax + 2
  const isBounded = (planned.limit as number) >= limit
  const { matches } = yield* runQuery(reader, isBounded ? { ...planned, limit } : planned)
  if (isBounded && matches.length === limit) reader.refuseResult()
  return matches
}

function* entriesOf(reader: LocalReader, planned: PlannedQuery): Steps<Decoded[]> {
  const entries = yield* decodeAll(reader, yield* matchesOf(reader, planned))
  return planned.isBackwards === true ? entries.reverse() : entries
}

function* pageOf(
  reader: LocalReader,
  planned: PlannedQuery,
  limit: number,
  cursor: string | undefined
): Steps<QueryPage<unknown, unknown>> {
  const matches = yield* matchesOf(reader, planned)
  const first = planned.isBackwards === true ? matches[0] && cursorAfter(planned, matches[0]) : undefined
  const last = matches.length > limit ? cursorAfter(planned, matches[limit - 1] as Match) : undefined
  return pageFor(cursor, { entries: yield* decodeAll(reader, matches.slice(0, limit)), first, last })
}

/** `isUse`: a cache counts the entries as used. */
export function* decodeAll(reader: LocalReader, matches: readonly Match[], isUse = true): Steps<Decoded[]> {
  const entries: Decoded[] = []
  for (const { key, document, distance } of matches) {
    const entry =
      document.kind === 'value' ? reader.decoded(document) : yield* fetched(reader, () => reader.decoded(document))
    if (isUse) reader.noteUse(key)
    if (reader.isInTransaction) yield* fetched(reader, () => reader.noteResult(key))
    // The overloads for nearest give users the longer type.
    entries.push(distance === undefined ? entry : (entry.concat(distance) as Decoded))
    if (reader.spend(1)) yield
  }
  return entries
}
