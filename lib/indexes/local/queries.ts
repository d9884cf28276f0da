// The library's `query`, `page`, `count` and `explain`.

import { unlessAborted } from '../../base/abort.ts'
import { passes } from '../../base/callbacks.ts'
import { invalid } from '../../base/errors.ts'
import { withInherited } from '../../base/selection.ts'
import type { Steps } from '../../base/source.ts'
import { encodingsOf } from '../../bytes/encodings.ts'
import { limitOf, type RangeOptions } from '../../engine/read/bounds.ts'
import type { CollectionsOption } from '../../engine/read/iterator.ts'
import type { LiveIndex } from '../local/live-index.ts'
import type { Document } from '../model/document.ts'
import { everything, intersection, keySpanOf } from '../model/spans.ts'
import type { Explanation, QueryPage } from '../model/types.ts'
import { type AnyQuery, cursorAfter, plannedOf } from '../query/options.ts'
import type { Match, PlannedQuery } from '../query/query.ts'
import { fetched } from '../query/reader.ts'
import { explain, runQuery, totalOf } from '../query/run.ts'
import type { Decoded } from './read-entry.ts'
import { LocalReader, type Scope, theRead } from './reader.ts'

const defaultPageEntries = 100

export const queryEntries = (scope: Scope, query: AnyQuery): Promise<Decoded[]> => read(scope, query, entriesOf)

export const explainQuery = (scope: Scope, query: AnyQuery): Promise<Explanation> => read(scope, query, explain)

export function queryPage(scope: Scope, query: AnyQuery): Promise<QueryPage<unknown, unknown>> {
  const limit = limitOf(query?.limit ?? defaultPageEntries)
  if (limit === 0) throw invalid('The limit of a page must be at least 1.')
  // One more entry shows whether there is a next page.
  const longer = { ...withInherited(query), limit: Math.min(limit + 1, Number.MAX_SAFE_INTEGER) }
  return read(scope, longer, (reader, planned) => pageOf(reader, planned, limit))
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

function read<Result>(
  scope: Scope,
  query: AnyQuery,
  steps: (reader: LocalReader, planned: PlannedQuery) => Steps<Result>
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
  const work = LocalReader.open(scope, indexes, { snapshot, signal, encodings }).then(async (reader) => {
    try {
      return await reader.run(steps(reader, filter ? { ...planned, filter: onDecoded(reader, filter) } : planned))
    } finally {
      reader.close()
    }
  })
  return unlessAborted(theRead, signal, work)
}

const onDecoded =
  (reader: LocalReader, filter: (value: unknown, key: unknown) => boolean) =>
  (document: Document): boolean => {
    const entry = reader.decoded(document)
    return passes(filter(entry[1], entry[0]))
  }

function* entriesOf(reader: LocalReader, planned: PlannedQuery): Steps<Decoded[]> {
  return yield* decodeAll(reader, (yield* runQuery(reader, planned)).matches)
}

function* pageOf(reader: LocalReader, planned: PlannedQuery, limit: number): Steps<QueryPage<unknown, unknown>> {
  const { matches } = yield* runQuery(reader, planned)
  const cursor = matches.length > limit ? cursorAfter(planned, matches[limit - 1] as Match) : undefined
  return { entries: yield* decodeAll(reader, matches.slice(0, limit)), cursor }
}

function* decodeAll(reader: LocalReader, matches: readonly Match[]): Steps<Decoded[]> {
  const entries: Decoded[] = []
  for (const { key, document, distance } of matches) {
    const entry =
      document.kind === 'value' ? reader.decoded(document) : yield* fetched(reader, () => reader.decoded(document))
    reader.noteUse(key)
    // The overloads for nearest give users the longer type.
    entries.push(distance === undefined ? entry : (entry.concat(distance) as Decoded))
    if (reader.spend(1)) yield
  }
  return entries
}
