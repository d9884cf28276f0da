// The sizes of the files that compactions write. They grow with the database, so that a terabyte has some thousands of
// files. All functions are pure. docs/internals/compaction.md gives the reasons for the limits.

import { limits } from '../../options/options.ts'
import { tableDiskShare } from '../tree/garbage.ts'
import { totalsOf } from '../tree/totals.ts'
import { fileBytesOf, type TableFile, type Version, valueLevel } from '../tree/version.ts'
import type { PickerOptions } from './picker.ts'

const lastLevel = limits.levels - 1
/** Files double in size while their level has room for this many of the larger ones. */
const filesMin = 256
/** Level 0 has to take the writes during the merge of such a file. So the limit follows the size of a memtable. */
const grownMax = { memtables: 32, bytes: 512 << 20, spaceShare: 1 / 16 } as const
/** A table of the level above the last one then overlaps about one table of that. */
const upperShare = 1 / 8
/** The writer of a table holds its index, which has a key and about 40 bytes for each block. */
const index = { bytesMax: 8 << 20, entryBytes: 40, blockBytes: 4096 } as const

/** The entries of a grown value file. A value GC reads a table for each of them. */
export const valuesMax = 1 << 15

/** The writer of a table holds about 10 bytes for each key. */
export const entriesMaxOf = ({ memoryBytes = Number.POSITIVE_INFINITY }: PickerOptions): number =>
  Math.min(Math.max(Math.floor(memoryBytes / 128), 1 << 19), 1 << 22)

/** The size of the files of a level in a small database. Puts leave room on the disk for a copy of a value file. */
export const leastBytesOn = (level: number, { memtableBytes, tableBytes }: PickerOptions): number =>
  level === valueLevel ? Math.min(memtableBytes, tableBytes) : tableBytes

/** On a small disk, tables are smaller than `tableBytes`, because puts have to leave room for their copies. */
export const tableBytesMaxOn = ({ levels }: Version, spaceBytes: number): number =>
  Math.max(index.blockBytes * 4, Math.floor(tableDiskShare * (fileBytesOf(levels) + spaceBytes)))

/** The size at which a file of the level is complete. `spaceBytes` is the free space for compactions. */
export function fileBytesOn(level: number, version: Version, options: PickerOptions, spaceBytes: number): number {
  const least = leastBytesOn(level, options)
  if (level < lastLevel - 1 || version.options?.tableBytes !== undefined) return least
  const totals = totalsOf(version.levels[Math.max(level, lastLevel)])
  const most = Math.min(
    (level === valueLevel ? totals.bytes : totals.plainBytes) / filesMin,
    options.memtableBytes * grownMax.memtables,
    options.memoryBytes ?? grownMax.bytes,
    grownMax.bytes,
    spaceBytes * grownMax.spaceShare
  )
  let bytes = least
  while (2 * bytes <= most * (level < lastLevel ? upperShare : 1)) bytes *= 2
  return bytes
}

/** The size to which a table may grow if its keys are as long as the bounds of this one. */
export const bytesMaxForKeysOf = ({ keyFirst, keyLast }: TableFile): number =>
  Math.floor(index.bytesMax / (Math.max(keyFirst.length, keyLast.length) + index.entryBytes)) * index.blockBytes
