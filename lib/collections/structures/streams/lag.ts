// The number of entries that a group has read, and its lag, by the rules of Redis 8.
import type { StoredGroup } from './group.ts'
import type { GroupPosition } from './group-records.ts'
import { compareIds, isLowest, type StreamId } from './ids.ts'
import type { StoredStream } from './stream.ts'

type Counters = Pick<StoredStream, 'size' | 'lastId' | 'maxDeletedId' | 'entriesAdded'>

/** Whether an entry from this id on was deleted, other than by trimming. */
const hasGapFrom = ({ maxDeletedId }: Counters, id: StreamId): boolean =>
  compareIds(id, maxDeletedId) <= 0 && !isLowest(maxDeletedId)

/** How many of all entries that were ever added come up to an id. It is known only at the ends of a stream. */
export function addedUpTo(stream: Counters, firstId: StreamId, id: StreamId): bigint | undefined {
  const { size, lastId, maxDeletedId, entriesAdded } = stream
  const toLast = compareIds(id, lastId)
  if (entriesAdded === 0n || (size === 0 && toLast <= 0)) return entriesAdded
  if (compareIds(id, maxDeletedId) < 0 && !isLowest(id)) return undefined
  if (toLast === 0) return entriesAdded
  const toFirst = compareIds(id, firstId)
  if (toLast > 0 || toFirst > 0 || hasGapFrom(stream, firstId)) return undefined
  return entriesAdded - BigInt(toFirst < 0 ? size : size - 1)
}

/** The position of a group that has delivered the entry with this id and rank. */
export function positionAfter(stream: Counters, before: GroupPosition, id: StreamId, rank: number): GroupPosition {
  const { lastId, entriesRead } = before
  // Before the first entry, a trim may have removed some that the group has not read.
  if (rank > 0 && entriesRead !== undefined && !hasGapFrom(stream, lastId))
    return { lastId: id, entriesRead: entriesRead + 1n }
  // Only the order of the first id matters, and to read it might need the disk.
  return { lastId: id, entriesRead: addedUpTo(stream, rank === 0 ? id : lastId, id) }
}

/** The number of entries that the group has not delivered yet; undefined where Redis cannot tell. */
export function lagOf({ stream, lastId, entriesRead }: StoredGroup): bigint | undefined {
  const { size, firstId, entriesAdded } = stream
  if (size === 0) return 0n
  if (compareIds(lastId, firstId) < 0 && !hasGapFrom(stream, firstId)) return BigInt(size)
  const read =
    entriesRead !== undefined && !hasGapFrom(stream, lastId) ? entriesRead : addedUpTo(stream, firstId, lastId)
  return read === undefined ? undefined : read > entriesAdded ? 0n : entriesAdded - read
}
