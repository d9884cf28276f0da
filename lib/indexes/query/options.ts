// Checks the options of the library's queries and translates them, also for a server that has got them from a client.
//
// A cursor (model/page-cursors.ts) holds the *position* of an entry in the order of the query. That has the primary key beside the
// term, so the next page continues among the entries with the same index key. It refers to no snapshot, and never expires.

import { invalid } from '../../base/errors.ts'
import { encodedKeyHash } from '../../base/hash.ts'
import { checkOptions } from '../../base/known-options.ts'
import { rangeNames } from '../../base/selection.ts'
import { describeType, type Encoding } from '../../bytes/codec.ts'
import type { CallEncodings, KeyEncoding, ValueEncoding } from '../../bytes/encodings.ts'
import { shown } from '../../bytes/explained.ts'
import { limitOf } from '../../engine/read/bounds.ts'
import { asksForMissing } from '../model/conditions.ts'
import { includesPosition, positionIn, readsBackwards } from '../model/page-cursors.ts'
import { keySpanOf } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { Query } from '../model/types.ts'
import { bytesOfVector, queryVectorOf } from '../model/vector.ts'
import {
  Condition,
  conjunctsOf,
  type IndexPosition,
  missingIn,
  type PlannedNearest,
  type PlannedQuery,
  type Ranked
} from './query.ts'
import { requiredOrderOf } from './selection.ts'

export type AnyQuery = Query<unknown, unknown> & CallEncodings<KeyEncoding, ValueEncoding>

export const readNames: readonly string[] = ['reverse', 'limit', 'snapshot', 'signal', 'keyEncoding', 'valueEncoding']
const queryNames = ['where', 'range', 'filter', 'orderBy', 'nearest', 'cursor', ...readNames]

/**
 * Checks and translates a query. The caller adds `filter`, because that needs decoded entries. `isMixed`: the space has all
 * kinds of keys, as on a server, so an `orderBy` without `where` and `range` selects the entries that have its field.
 */
export function plannedOf(
  query: AnyQuery,
  indexNamed: (name: string) => StoredIndex,
  keyEncoding: Encoding,
  isMixed = false
): PlannedQuery {
  checkOptions('query', query, queryNames)
  const { where = {}, range, orderBy, filter, cursor } = query
  if (typeof where !== 'object' || where === null) throw invalid(`where must be an object, not ${describeType(where)}.`)
  if (filter !== undefined && typeof filter !== 'function')
    throw invalid(`filter must be a function, not ${describeType(filter)}.`)
  if (range !== undefined) checkOptions('range', range, rangeNames)
  const names = Object.keys(where)
  const missing = names.filter((name) => asksForMissing(name, where[name], orderBy))
  const conditions: Condition[] = []
  for (const name of names) if (!missing.includes(name)) conditions.push(Condition.of(indexNamed(name), where[name]))
  const isBackwards = readsBackwards(cursor)
  const position = positionIn(cursor)
  if (orderBy !== undefined && !Object.hasOwn(where, orderBy)) {
    const selects = isMixed && names.length === 0 && range === undefined
    conditions.push(selects ? new Condition(indexNamed(orderBy), {}) : Condition.ofAll(indexNamed(orderBy)))
  }
  const planned: PlannedQuery = {
    where: { and: [...conditions, ...missing.map((name) => missingIn(indexNamed(name)))] },
    missing,
    keys: range && keySpanOf(range, keyEncoding),
    order: conditions.find(({ index }) => index.record.name === orderBy),
    nearest: nearestOf(query, indexNamed),
    reverse: (query.reverse === true) !== isBackwards,
    isBackwards,
    limit: limitOf(query.limit)
  }
  return position === undefined ? planned : { ...planned, after: placeOf(planned, position, includesPosition(cursor)) }
}

function nearestOf(
  { nearest, orderBy, reverse }: AnyQuery,
  indexNamed: (name: string) => StoredIndex
): PlannedNearest | undefined {
  if (nearest === undefined) return undefined
  checkOptions('nearest', nearest, ['index', 'vector', 'distanceMax'])
  const { index: name, vector, distanceMax } = nearest
  if (orderBy !== undefined || reverse === true)
    throw invalid('A query with nearest is sorted by distance. Leave out orderBy and reverse.')
  if (typeof name !== 'string') throw invalid(`The index of nearest must be a name, not ${describeType(name)}.`)
  if (distanceMax !== undefined && (typeof distanceMax !== 'number' || Number.isNaN(distanceMax)))
    throw invalid(`distanceMax must be a number, not ${Number.isNaN(distanceMax) ? 'NaN' : describeType(distanceMax)}.`)
  const index = indexNamed(name)
  const attribute = index.definition.attributes[0]
  if (attribute?.vector === undefined)
    throw invalid(`The index '${name}' has no vectors. For nearest, declare an index with the option vector.`)
  return {
    index,
    attribute,
    vector: queryVectorOf(vector, attribute.vector),
    count: Number.POSITIVE_INFINITY,
    distanceMax
  }
}

function orderNameOf(query: PlannedQuery): string {
  const { nearest } = query
  if (nearest !== undefined) return `~${encodedKeyHash(bytesOfVector(nearest.vector))} ${nearest.index.record.name}`
  const isByKey = requiredOrderOf(query, conjunctsOf(query.where))?.term !== undefined
  return `${(query.reverse === true) !== (query.isBackwards === true) ? '-' : '+'}${isByKey ? '' : (query.order?.index.record.name ?? '')}`
}

export const cursorAfter = (query: PlannedQuery, { rank, key }: Ranked): string =>
  Buffer.from(JSON.stringify([orderNameOf(query), rank.slice(0, rank.length - key.length), key])).toString('base64url')

function placeOf(query: PlannedQuery, cursor: unknown, isIncluded: boolean): IndexPosition {
  const [found, term, key] = decodeFields(cursor)
  if (found === orderNameOf(query) && typeof term === 'string' && typeof key === 'string')
    return { term, key, isIncluded }
  throw invalid(
    `The cursor ${shown(cursor)} does not belong to this query. Pass what page() has returned for the same ${query.nearest ? 'nearest' : 'orderBy and reverse'}.`
  )
}

function decodeFields(cursor: unknown): unknown[] {
  try {
    return typeof cursor === 'string' ? [...JSON.parse(Buffer.from(cursor, 'base64url').toString())] : []
  } catch {
    return []
  }
}
