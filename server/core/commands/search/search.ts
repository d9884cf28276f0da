// FT.SEARCH index query [options] returns the number of matches and a page of them.
import { bytesOf } from '../../../../lib/internal/base.ts'
import { fetched } from '../../../../lib/internal/collections.ts'
import { type Attribute, type Document, runQuery } from '../../../../lib/internal/indexes.ts'
import { headOf } from '../../../base/protocol/chunks.ts'
import { HeldItems, itemsReply } from '../../../base/protocol/held-items.ts'
import { arrayReply, integerReply, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { mergedRows, type Part, queryCommand, type Ranked } from '../base/queries.ts'
import { Content } from './content.ts'
import { planOf, sortsNeighbours } from './plan.ts'
import { findIndex, noSuchIndex, usedIndexes } from './search-index.ts'
import { type SearchRequest, searchRequestOf } from './search-options.ts'

interface Row extends Ranked {
  /** As latin1 text. */
  readonly key: string
  /** Names and values in turn. */
  readonly fields: readonly Buffer[]
  /** Empty unless `sortsNeighbours`. */
  readonly laterRank: string
}

/** Its summary is the total. */
type Found = Part<Row, number>

function* part(db: Keyspace, request: SearchRequest, isWhole: boolean): Steps<Found> {
  const { options } = request
  const index = (yield* findIndex(db, options.index)) ?? noSuchIndex(options.index)
  const { query, distances, laterOrder } = yield* planOf(db, index, request, isWhole)
  const content = options.wantsContent ? yield* Content.create(db, index.compiled, options, distances) : undefined
  const { matches, total = 0 } = yield* runQuery(index.reader, query)
  const rows: Row[] = []
  for (const { rank, key, document } of matches) {
    const fields = content === undefined ? [] : yield* content.of(document)
    const laterRank =
      laterOrder === undefined
        ? ''
        : yield* fetched(db.collections, () => rankIn(laterOrder, document, options.isDescending))
    rows.push({ rank, key, fields, laterRank })
    db.collections.spend(1)
    if (db.isSliceOver) yield
  }
  return { rows, skipped: query.offset ?? 0, summary: total }
}

/** A document without the field comes last in both directions. */
function rankIn({ termsOf, prefix }: Attribute, document: Document, isDescending: boolean): string {
  const beyondTerms = `${prefix}\xff`
  let first = isDescending ? `${prefix}\0` : beyondTerms
  for (const term of termsOf(document)) if (term < beyondTerms && term > first === isDescending) first = term
  return first + document.key
}

function* sortedNeighbours(parts: readonly Found[], { options, query }: SearchRequest): Steps<Row[]> {
  const rows = yield* mergedRows(parts, { limit: query.knn?.count })
  rows.sort((a, b) => (a.laterRank < b.laterRank === options.isDescending ? 1 : -1))
  return rows.slice(options.offset, options.offset + options.limit)
}

const itemsPerSlice = 2_000
const simple = (text: string): Reply => ({ kind: 'simple', text })

/** Unlike the kind 'map', this is also sent in chunks if its values are encoded in part. */
const longMap = (fields: Readonly<Record<string, Reply>>): Reply =>
  itemsReply(
    Object.entries(fields).flatMap(([name, value]) => [simple(name), value]),
    'map'
  )

const wholeBytesMax = 64 * 2 ** 10

/** The same for an array. The outbox would also free the long values of a plain one, which fields may share. */
const listOf = (items: HeldItems): Reply =>
  items.bytes < wholeBytesMax
    ? items.end('array')
    : { kind: 'many', replies: [headOf(items.count)].concat(items.take()) }

function* reply(parts: readonly Found[], request: SearchRequest, { version }: Pick<Caller, 'version'>): Steps<Reply> {
  const { offset, limit, isDescending, wantsTotal, wantsContent } = request.options
  const countMax = request.query.knn?.count ?? Number.POSITIVE_INFINITY
  const rows = yield* sortsNeighbours(request)
    ? sortedNeighbours(parts, request)
    : mergedRows(parts, { offset, limit: Math.max(0, Math.min(limit, countMax - offset)), reverse: isDescending })
  const sum = parts.reduce((before, { summary }) => before + summary, 0)
  const total = integerReply(wantsTotal ? Math.min(sum, countMax) : rows.length)
  const results = new HeldItems(version)
  if (version === 2) results.add(total)
  let count = 0
  for (const { key, fields } of rows) {
    const id = valueReply(bytesOf(key))
    const items = new HeldItems(version)
    for (const field of fields) {
      items.add(valueReply(field))
      if (++count % itemsPerSlice === 0) yield
    }
    if (version === 3)
      results.add(longMap({ id, ...(wantsContent && { extra_attributes: items.end('map') }), values: arrayReply([]) }))
    else {
      results.add(id)
      if (wantsContent) results.add(items.end('array'))
    }
    if (++count % itemsPerSlice === 0) yield
  }
  if (version === 2) return listOf(results)
  return longMap({
    attributes: arrayReply([]),
    format: simple('STRING'),
    results: listOf(results),
    total_results: total,
    warning: arrayReply([])
  })
}

export const ftSearch: Command = {
  name: 'FT.SEARCH',
  arity: -3,
  flags: ['read'],
  group: 'search',
  summary: 'The number of documents that match a query, and a page of them.',
  usage:
    'index query [NOCONTENT] [RETURN count field [field ...]] [SORTBY field [ASC | DESC]] [LIMIT offset count] [WITHOUTCOUNT] [PARAMS count name value [name value ...]] [DIALECT dialect]',
  ...queryCommand({ parse: searchRequestOf, usedIndexes, part, reply })
}
