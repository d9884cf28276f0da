// The cursor of a page: the place of its last entry in the order of the query. It has the primary key beside the term, so
// the next page continues among the entries with the same index key. It refers to no snapshot, and so never expires.

import { invalid } from '../../base/errors.ts'
import { encodedKeyHash } from '../../base/hash.ts'
import { shown } from '../../bytes/explained.ts'
import { bytesOfVector } from '../model/vector.ts'
import type { IndexPosition, PlannedQuery, Ranked } from './planned.ts'
import { conjunctsOf } from './predicate.ts'
import { requiredOrderOf } from './selection.ts'

function orderNameOf(query: PlannedQuery): string {
  const { nearest } = query
  if (nearest !== undefined) return `~${encodedKeyHash(bytesOfVector(nearest.vector))} ${nearest.index.record.name}`
  const isByKey = requiredOrderOf(query, conjunctsOf(query.where))?.term !== undefined
  return `${query.reverse === true ? '-' : '+'}${isByKey ? '' : (query.order?.index.record.name ?? '')}`
}

export const cursorAfter = (query: PlannedQuery, { rank, key }: Ranked): string =>
  Buffer.from(JSON.stringify([orderNameOf(query), rank.slice(0, rank.length - key.length), key])).toString('base64url')

export function placeOf(query: PlannedQuery, cursor: unknown): IndexPosition {
  const [found, term, key] = decodeFields(cursor)
  if (found === orderNameOf(query) && typeof term === 'string' && typeof key === 'string') return { term, key }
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
