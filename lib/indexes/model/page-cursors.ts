// The cursors that `page` returns, in the library and in the client.
//
// A *position* (query/options.ts) is the place of one entry in the order of a query. As a cursor it asks for the entries
// behind that place. With the prefix below it asks for those before it, which are read backwards, the nearest first.

import type { QueryPage } from './types.ts'

/** No position begins like this. Without a position it asks for the last page. */
const backwardsPrefix = 'before_'
/** Asks for the first page. It follows a previous page whose entries have all been deleted. */
const startCursor = 'start'

export const cursorBefore = (position = ''): string => backwardsPrefix + position

export const readsBackwards = (cursor: unknown): cursor is string =>
  typeof cursor === 'string' && cursor.startsWith(backwardsPrefix)

/** Returns undefined if the read begins at one end of the result. */
export function positionIn<Cursor>(cursor: Cursor): Cursor | string | undefined {
  if (readsBackwards(cursor)) return cursor.slice(backwardsPrefix.length) || undefined
  return cursor === startCursor ? undefined : cursor
}

/** The entries that were read for a cursor, in the order in which they were read. */
export interface PageRead<Key, Value> {
  readonly entries: [Key, Value][]
  /** The position of the first entry. It is needed only if the cursor has a position. */
  readonly first: string | undefined
  /** The position of the last entry, if further entries follow in the direction of the read. */
  readonly last: string | undefined
}

export function pageFor<Key, Value>(
  cursor: string | undefined,
  { entries, first, last }: PageRead<Key, Value>
): QueryPage<Key, Value> {
  const hasPosition = positionIn(cursor) !== undefined
  if (!readsBackwards(cursor)) return { entries, cursor: last, ...(hasPosition && { previous: cursorBefore(first) }) }
  return {
    entries: entries.reverse(),
    cursor: hasPosition ? (first ?? startCursor) : undefined,
    ...(last !== undefined && { previous: cursorBefore(last) })
  }
}
