// Divides a merge that is too large by key range. Its upper tables are cut where tables below them end, and each piece
// is later merged on its own. All functions are pure.

import { bytesOf, type TableFile } from '../tree/version.ts'
import { tablesOf } from './merges.ts'
import { type Compaction, neededBytesOf, type Room } from './picker.ts'

/** A piece that is still too large is cut again. */
const piecesMax = 64
/** The keys of the upper tables may be spread unevenly, so the pieces are planned with this share of the limit. */
const plannedShare = 0.8
/** Cutting upper tables that are more than this share of their merge takes nearly as long as that merge. */
const upperShareMax = 1 / 3

export const fits = (compaction: Compaction, { spaceBytes }: Room): boolean => neededBytesOf(compaction) <= spaceBytes

/** Whether the compaction fits, and need not be divided to be short. */
export function isWithin(compaction: Compaction, room: Room): boolean {
  const bytes = neededBytesOf(compaction)
  const isShort = bytes <= (room.partBytes ?? bytes)
  return fits(compaction, room) && (isShort || bytesOf(compaction.inputs[0]?.tables ?? []) > upperShareMax * bytes)
}

/** The last keys of groups of the lower tables. A group with its share of the upper tables is within the limit. */
function groupEndsOf(merge: Compaction, { spaceBytes, partBytes = spaceBytes }: Room): Buffer[] {
  const lower = merge.inputs[1]?.tables ?? []
  const share = (plannedShare * Math.min(spaceBytes, partBytes)) / bytesOf(tablesOf(merge.inputs))
  const groupBytes = bytesOf(lower) * Math.max(1 / piecesMax, Math.min(share, 1 / 2))
  let bytes = 0
  return lower.flatMap(({ fileBytes, keyLast }, at) => {
    bytes += fileBytes
    if (bytes + (lower[at + 1]?.fileBytes ?? Number.POSITIVE_INFINITY) <= groupBytes) return []
    bytes = 0
    return [keyLast]
  })
}

/** Whether the table has keys, or ranges of them, both up to `key` and after it. */
function isDividedBy({ keyFirst, keyLast, boundIsRangeEnd }: TableFile, key: Buffer): boolean {
  return keyFirst.compare(key) <= 0 && keyLast.compare(boundIsRangeEnd ? Buffer.concat([key, Buffer.of(0)]) : key) > 0
}

/**
 * Returns the compaction that cuts the upper tables of a merge of two levels; undefined if that is not possible. Tables
 * of level 0 go to the level above the other one, which has to be empty. Other tables stay on their level.
 */
function cutOf(merge: Compaction, room: Room): Compaction | undefined {
  const [upper, lower] = merge.inputs
  if (upper === undefined || lower === undefined || (upper.level === 0 && lower.level === 1)) return undefined
  const cutAfter = groupEndsOf(merge, room)
  // Each cut has to make the pieces narrower, or it would be repeated for ever.
  const divides = (key: Buffer): boolean => upper.tables.some((table) => isDividedBy(table, key))
  if (upper.level > 0 && !cutAfter.slice(0, -1).some(divides)) return undefined
  const outputLevel = upper.level > 0 ? upper.level : lower.level - 1
  return { reason: merge.reason, inputs: [upper], outputLevel, isMove: false, cutAfter, cutsAlways: true }
}

/** Returns a merge of two levels, or the first of its parts. Returns undefined if the disk has no room for either. */
export function firstPartOf(merge: Compaction, room: Room): Compaction | undefined {
  if (isWithin(merge, room)) return merge
  return [cutOf(merge, room), merge].find((part) => part !== undefined && fits(part, room))
}
