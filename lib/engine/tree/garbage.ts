// What space is worth, how much garbage the value files hold, and how much they may hold.

import { limits } from '../../options/options.ts'
import { totalsOf } from './totals.ts'
import { fileBytesOf, type TableFile, type Version, valueFilesOf } from './version.ts'

/** The bytes that an optional merge may write for each byte that it frees. docs/internals/compaction.md says when each applies. */
export const prices = { full: 100, idle: 8, tight: 4, busy: 1, littleGarbage: 1 / 8 } as const

/** A table takes at most this share of the disk space that is free or used by the database. */
export const tableDiskShare = 1 / 32

/**
 * The garbage that value files may hold, as a share of the rest of the database. Under random overwrites, a smaller
 * share means that more live values are copied. Values that newer ones in the upper levels hide are not counted yet.
 */
export const garbageMax = { busy: 0.32, idle: 1 / prices.idle } as const

/** In a small database, garbage beyond the limit slows writers down from the size of this many memtables on. */
const slowFromMemtables = 12

export const shareOf = ({ garbageBytes = 0, valueBytes = 1 }: TableFile): number =>
  Math.min(1, garbageBytes / valueBytes)

function sizesOf(version: Version): { garbage: number; rest: number } {
  const garbage = totalsOf(valueFilesOf(version)).garbageFileBytes
  return { garbage, rest: Math.max(1, fileBytesOf(version.levels) - garbage) }
}

/** The garbage of the value files, as a share of the rest of the database. */
export function garbageShareOf(version: Version): number {
  const { garbage, rest } = sizesOf(version)
  return garbage / rest
}

/**
 * How far the value GC is behind. Backpressure slows writers down by the number of tables on level 0, so the garbage
 * above `garbageMax.busy` is converted to that scale. The result reaches `level0Slow` when this excess is a twentieth
 * of the rest of a large database. It stays below `level0Stop`, so garbage never stops writers.
 */
export function garbageBacklogOf(version: Version, memtableBytes: number): number {
  const { garbage, rest } = sizesOf(version)
  const bytesPerTable = Math.max(slowFromMemtables * memtableBytes, rest / 20) / limits.level0Slow
  return Math.min(
    (limits.level0Slow + limits.level0Stop) / 2,
    Math.max(0, garbage - garbageMax.busy * rest) / bytesPerTable
  )
}
