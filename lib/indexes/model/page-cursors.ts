// The cursors that `page` returns, in the library and in the client.
//
// A *position* (query/options.ts) is the place of one entry in the order of a query. As a cursor it asks for the entries
// behind that place. A cursor with a prefix asks for earlier entries, which are read backwards, the nearest first:
//
//   entries   a   b   c   d   e
//   cursor    c            →  d, e
//             through_c    →  c, b, a      `previous` of the page that was read with the cursor c
//             before_c     →  b, a         `previous` of a page that was read backwards, and begins with c

import type { QueryPage } from './types.ts'

/** No position begins with one of these, or is the cursor of the start. */
const prefixes = { before: 'before_', through: 'through_' } as const
/** Asks for the first page. It follows a previous page whose entries have all been deleted. */
const startCursor = 'start'

export const cursorBefore = (position: string, isIncluded = false): string =>
  (isIncluded ? prefixes.through : prefixes.before) + position

export const includesPosition = (cursor: unknown): boolean =>
  typeof cursor === 'string' && cursor.startsWith(prefixes.through)

export const readsBackwards = (cursor: unknown): boolean =>
  includesPosition(cursor) || (typeof cursor === 'string' && cursor.startsWith(prefixes.before))

/** Returns undefined if the read begins at the start of the result. */
export function positionIn<Cursor>(cursor: Cursor): Cursor | string | undefined {
  if (readsBackwards(cursor)) return String(cursor).slice(String(cursor).indexOf('_') + 1)
  return cursor === startCursor ? undefined : cursor
}

/** The entries that were read for a cursor, in the order in which they were read. */
export interface PageRead<Key, Value> {
  readonly entries: [Key, Value][]
  /** The position of the first entry. Only a backward read needs it. */
  readonly first: string | undefined
  /** The position of the last entry, if further entries follow in the direction of the read. */
  readonly last: string | undefined
}

export function pageFor<Key, Value>(
  cursor: string | undefined,
  { entries, first, last }: PageRead<Key, Value>
): QueryPage<Key, Value> {
  if (readsBackwards(cursor)) {
    const previous = last === undefined ? {} : { previous: cursorBefore(last) }
    return { entries: entries.reverse(), cursor: first ?? startCursor, ...previous }
  }
  const position = positionIn(cursor)
  return { entries, cursor: last, ...(position !== undefined && { previous: cursorBefore(position, true) }) }
}
