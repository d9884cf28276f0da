// The cursor of a page: the place of its last entry in the order of the query. It has the primary key beside the term, so
// the next page continues among the entries with the same index key. It refers to no snapshot, and so never expires.

import { invalid } from '../../base/errors.ts'
import { shown } from '../../bytes/explained.ts'

/** `term` is '' in the order of the primary keys. */
export interface IndexPosition {
  readonly term: string
  readonly primary: string
}

/** `order` identifies the order of the query. */
export const cursorOf = (order: string, { term, primary }: IndexPosition): string =>
  Buffer.from(JSON.stringify([order, term, primary])).toString('base64url')

export function placeOf(order: string, cursor: unknown): IndexPosition {
  const [found, term, primary] = decodeFields(cursor)
  if (found === order && typeof term === 'string' && typeof primary === 'string') return { term, primary }
  throw invalid(
    `The cursor ${shown(cursor)} does not belong to this query. Pass what page() has returned for the same orderBy and reverse.`
  )
}

function decodeFields(cursor: unknown): unknown[] {
  try {
    return typeof cursor === 'string' ? [...JSON.parse(Buffer.from(cursor, 'base64url').toString())] : []
  } catch {
    return []
  }
}
