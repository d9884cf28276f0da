// Finds the spaces that had a name before the present one. Operations carry only the id of their space, and a name gets
// a new id after a drop. A feed that begins before the drop has to return the operations of both ids.

import { VarveError } from '../base/errors.ts'
import type { EntryReader } from '../engine/read/entry.ts'
import type { Turn } from '../engine/read/turn.ts'
import { droppedKey, namePrefix, systemSpace } from '../engine/write/spaces/space-records.ts'
import type { Writer } from '../engine/write/writer.ts'
import type { ChangeSource, Position } from './source.ts'

export interface FormerSpacesContext {
  readonly entries: EntryReader
  readonly writer: Writer
  readonly turn: Turn
}

export interface Search {
  readonly name: string
  readonly since: Position | 'start'
  /** The last sequence at the creation of the feed. */
  readonly now: number
  /** The search ends early once this returns true. */
  readonly isCancelled: () => boolean
}

/** The ids of the spaces with this name that were dropped between `since` and `now`. */
export async function formerIdsOf(
  { entries, writer, turn }: FormerSpacesContext,
  source: ChangeSource,
  { name, since, now, isCancelled }: Search
): Promise<Set<number>> {
  const ids = new Set<number>()
  const nameKey = `${namePrefix}${name}`
  await writer.drain()
  source.checkOpen()
  // No drop follows the entry that stores the name. So the log is read only for a feed that begins before that entry.
  const stored = await entries.getFromDisk(systemSpace, nameKey, -1, 0)
  const end = Math.min(now, stored?.sequence ?? now)
  source.checkOpen()
  if (isCancelled() || (since !== 'start' && since.sequence >= end)) return ids
  // The sequences at which the name was deleted, by the index of their record, unless the record also names an id.
  const withoutId = new Map<number, number>()
  const reader = source.open(since)
  try {
    for (let isAtEnd = false; !isAtEnd && !isCancelled(); await turn.answer(undefined, 16)) {
      const slice = await reader.next()
      isAtEnd = slice.isLast || slice.sequence >= end
      for (const { operation, sequence, record } of slice.operations) {
        if (operation.space !== systemSpace || operation.type !== 'del' || sequence > end) continue
        const key = operation.key.toString()
        const id = Number(key.split(':')[1])
        if (key === nameKey) withoutId.set(record.index, sequence)
        if (key !== droppedKey(name, id)) continue
        ids.add(id)
        withoutId.delete(record.index)
      }
    }
    const [unknown] = withoutId.values()
    if (unknown !== undefined && !isCancelled()) throw unknownDrop(name, unknown)
    return ids
  } finally {
    reader.close()
  }
}

// Versions up to 0.2.0 do not log the id of a dropped space.
const unknownDrop = (name: string, sequence: number): VarveError =>
  new VarveError(
    'VARVE_HISTORY_GONE',
    `The space '${name}' was dropped at sequence ${sequence}, by an earlier version of varve. Read a snapshot and continue from its sequence.`
  )
