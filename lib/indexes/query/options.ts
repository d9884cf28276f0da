// Checks the options of the library's queries and translates them, also for a server that has got them from a client.

import { invalid } from '../../base/errors.ts'
import { checkOptions } from '../../base/known-options.ts'
import { describeType, type Encoding } from '../../bytes/codec.ts'
import type { CallEncodings, KeyEncoding, ValueEncoding } from '../../bytes/encodings.ts'
import { limitOf } from '../../engine/read/bounds.ts'
import { boundNames, keySpanOf } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { Query } from '../model/types.ts'
import { queryVectorOf } from '../model/vector.ts'
import { Condition } from './condition.ts'
import { placeOf } from './cursor.ts'
import type { PlannedNearest, PlannedQuery } from './planned.ts'

export type AnyQuery = Query<unknown, unknown> & CallEncodings<KeyEncoding, ValueEncoding>

export const readNames: readonly string[] = ['reverse', 'limit', 'snapshot', 'signal', 'keyEncoding', 'valueEncoding']
const queryNames = ['where', 'range', 'filter', 'orderBy', 'nearest', 'cursor', ...readNames]

/** The caller adds `filter`, because that needs decoded entries. */
export function plannedOf(
  query: AnyQuery,
  indexNamed: (name: string) => StoredIndex,
  keyEncoding: Encoding
): PlannedQuery {
  checkOptions('query', query, queryNames)
  const { where = {}, range, orderBy, filter, cursor } = query
  if (typeof where !== 'object' || where === null) throw invalid(`where must be an object, not ${describeType(where)}.`)
  if (filter !== undefined && typeof filter !== 'function')
    throw invalid(`filter must be a function, not ${describeType(filter)}.`)
  if (range !== undefined) checkOptions('range', range, boundNames)
  const conditions = Object.keys(where).map((name) => Condition.of(indexNamed(name), where[name]))
  if (orderBy !== undefined && !Object.hasOwn(where, orderBy)) conditions.push(new Condition(indexNamed(orderBy), {}))
  const planned: PlannedQuery = {
    where: { and: conditions },
    keys: range && keySpanOf(range, keyEncoding),
    order: conditions.find(({ index }) => index.record.name === orderBy),
    nearest: nearestOf(query, indexNamed),
    reverse: query.reverse === true,
    limit: limitOf(query.limit)
  }
  return cursor === undefined ? planned : { ...planned, after: placeOf(planned, cursor) }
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
