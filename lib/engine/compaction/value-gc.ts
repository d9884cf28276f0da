// Selects value files to be rewritten without their garbage. Such a compaction is called a value GC. All functions
// are pure.
//
// A value becomes garbage when a compaction drops its reference, and that compaction adds its size to `garbageBytes` of
// the file. These sums only choose the files: the value GC itself looks for the reference of each value.

import { garbageShareOf, prices, shareOf } from '../tree/garbage.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { totalsOf } from '../tree/totals.ts'
import {
  filesOf,
  keyLevelsOf,
  liveBytesOf,
  overlaps,
  type TableFile,
  type Version,
  valueFilesOf,
  valueLevel
} from '../tree/version.ts'
import { valuesMax } from './file-sizes.ts'
import { tablesOf } from './merges.ts'
import type { Compaction } from './picker.ts'

/** A file with this share of garbage is so cheap to collect that the other files do not matter. */
const cheapShare = 0.8
/** This many small files in a row are merged. A file is small if that many of it fit into an output. */
const smallFiles = 8
const filesMax = 64

export interface ValueGcLimits {
  /** The garbage that may stay, as a share of the rest of the database. */
  readonly garbage: number
  /** Neighbours are merged up to this size. */
  readonly outputBytes: number
  /** In a large database, neighbours with much garbage are merged up to this size. */
  readonly grownBytes?: number
  /** The output must fit into this space. */
  readonly spaceBytes: number
}

/** Decides without reading the table: a reference has the key and the sequence of its value. */
export const mayReferTo = (table: TableFile, file: TableFile): boolean =>
  table.referredBytes !== undefined &&
  table.sequenceFirst <= file.sequenceLast &&
  file.sequenceFirst <= table.sequenceLast &&
  overlaps(table, file.keyFirst, file.keyLast)

/** The tables in which a value GC searches for references: all but the damaged ones that cannot have any. */
export function searchedBy({ inputs }: Compaction, { version, aside }: LsmTree): Compaction['inputs'] {
  const files = tablesOf(inputs)
  const isSearched = (table: TableFile): boolean =>
    !aside.has(table.number) || files.some((file) => mayReferTo(table, file))
  return keyLevelsOf(version).map((tables, level) => ({ level, tables: tables.filter(isSearched) }))
}

function worstOf(
  files: readonly TableFile[],
  isFree: (file: TableFile) => boolean
): { worst: number; worstAt: number } {
  let worst = 0
  let worstAt = 0
  if (totalsOf(files).garbageBytes === 0) return { worst, worstAt }
  for (let at = 0; at < files.length; at++) {
    const file = files[at] as TableFile
    const share = shareOf(file)
    if (share <= worst || !isFree(file)) continue
    worst = share
    worstAt = at
  }
  return { worst, worstAt }
}

/** Returns undefined if no value GC is due. `busy` has the files that are set aside as damaged. */
export function pickValueGc(
  version: Version,
  busy: ReadonlySet<number>,
  limits: ValueGcLimits
): Compaction | undefined {
  const files = valueFilesOf(version)
  if (files.length === 0) return undefined
  const damaged = busy.size === 0 ? [] : filesOf(keyLevelsOf(version)).filter(({ number }) => busy.has(number))
  const isCollectable = (file: TableFile): boolean =>
    busy.size === 0 || (!busy.has(file.number) && !damaged.some((table) => mayReferTo(table, file)))
  // Garbage that has to stay does not count, or the other files would be rewritten for the least garbage.
  const collectable =
    busy.size === 0 ? version : { ...version, levels: version.levels.with(valueLevel, files.filter(isCollectable)) }
  const outputBytes = Math.min(limits.outputBytes, limits.spaceBytes)
  const isFree = (file: TableFile): boolean => isCollectable(file) && liveBytesOf(file) <= limits.spaceBytes
  const isSmall = (file: TableFile): boolean => liveBytesOf(file) * smallFiles <= outputBytes && isFree(file)
  const { worst, worstAt } = worstOf(files, isFree)
  if (worst >= cheapShare || (worst > 0 && garbageShareOf(collectable) > limits.garbage)) {
    const joins = (file: TableFile): boolean => isSmall(file) || (isFree(file) && shareOf(file) >= 0.8 * worst)
    const grownBytes = Math.min(limits.grownBytes ?? 0, limits.spaceBytes)
    const perFreedMax = Math.max(prices.idle, 1 / limits.garbage)
    return withNeighbours(files, worstAt, outputBytes, joins, { grownBytes, perFreedMax })
  }
  let inRow = 0
  for (let at = 0; at < files.length; at++) {
    inRow = isSmall(files[at] as TableFile) ? inRow + 1 : 0
    if (inRow === smallFiles) return withNeighbours(files, at, outputBytes, isSmall)
  }
  return undefined
}

/** Selects the first of the `wanted` files, with those that follow it and fit into the same output. */
export function pickWanted(version: Version, wanted: ReadonlySet<number>, outputBytes: number): Compaction | undefined {
  const files = valueFilesOf(version)
  const isWanted = ({ number }: TableFile): boolean => wanted.has(number)
  const at = files.findIndex(isWanted)
  return at < 0 ? undefined : withNeighbours(files, at, outputBytes, isWanted)
}

// Only neighbours are merged, so that each sequence belongs to one file.
function withNeighbours(
  files: readonly TableFile[],
  at: number,
  outputBytes: number,
  joins: (file: TableFile) => boolean,
  { grownBytes = outputBytes, perFreedMax }: { grownBytes?: number; perFreedMax?: number } = {}
): Compaction {
  let start = at
  let end = at + 1
  let bytes = liveBytesOf(files[at] as TableFile)
  let { entries, garbageBytes = 0 } = files[at] as TableFile
  const takes = (file: TableFile | undefined): boolean => {
    if (file === undefined || end - start >= filesMax || !joins(file)) return false
    const mayGrow = grownBytes > outputBytes && entries + file.entries <= valuesMax
    if (bytes + liveBytesOf(file) > (mayGrow ? grownBytes : outputBytes)) return false
    const freed = garbageBytes + (file.garbageBytes ?? 0)
    if (perFreedMax !== undefined && bytes + liveBytesOf(file) > perFreedMax * freed) return false
    garbageBytes = freed
    bytes += liveBytesOf(file)
    entries += file.entries
    return true
  }
  while (takes(files[start - 1])) start--
  while (takes(files[end])) end++
  const inputs = [{ level: valueLevel, tables: files.slice(start, end) }]
  return { reason: 'values', inputs, outputLevel: valueLevel, isMove: false }
}
