// The rules for tiered levels: under steady writes, the levels above the last one hold sorted runs of any size, and
// are merged only when they run out of levels or of room. All functions are pure. docs/internals/compaction.md has the design.

import { limits } from '../../options/options.ts'
import { totalsOf } from '../tree/totals.ts'
import { bytesOf, overlapOf, type TableFile, type Version } from '../tree/version.ts'
import {
  heldBy,
  type Inputs,
  inputBytesOf,
  overlapping,
  sampleOf,
  tablesOf,
  withTablesAbove,
  withTablesBelow
} from './merges.ts'
import type { Compaction, PickerOptions } from './picker.ts'

const lastLevel = limits.levels - 1
/** The size of the tiered levels over that of the last one. The least is about what they hold without tiering. */
const share = { least: 0.1, most: 0.3 } as const
/** Beyond the least, the tiered levels take this share of the disk space that the other files leave. */
const spaceShare = 1 / 5
/** Tiering needs this share of the last level as free space. */
const freeShareMin = 0.15
/** Level 0 waits for further tables while it is smaller than this share of the last level. Its merge needs that much free space. */
const level0Share = 0.09
/** A merge should read at most this many memtables, or this many tables of the last level, because level 0 waits for it. */
const mergedMax = { memtables: 32, tables: 3 } as const
/** A run is cut into at most this many tables by one merge, unless they reach their full size. */
const cutsMax = 32
/** A table is cut from this share of `tableBytes` on. */
const cutShare = 1 / 16
const samples = { moves: 256, merges: 48, lastEnds: 512, runEnds: 128 } as const
/** The largest ratio of the sizes of two neighbouring runs that the schedule follows. A terabyte needs about that. */
const ratioMax = 16
/** Real runs are not exact multiples of each other. */
const ratioSlack = 0.5

/** The size of the levels between level 0 and the last one. */
export const tieredBytesOf = ({ levels }: Version): number =>
  levels.slice(1, lastLevel).reduce((sum, tables) => sum + heldBy(tables), 0)

/** The limit for `tieredBytesOf`. It is 0 if tiering does not pay, or if the disk has no room for it. */
export function tieredLimitOf(version: Version, options: PickerOptions, spaceBytes: number): number {
  const { bytes, referredBytes } = totalsOf(version.levels[lastLevel])
  // Merges do not copy large values, and later merges would only hide more of their garbage.
  if (bytes <= limits.baseMemtables * options.memtableBytes || referredBytes > bytes) return 0
  const weight = bytes + referredBytes
  if (spaceBytes < Math.max(2 * mergedBytesMaxOf(version, options), freeShareMin * weight)) return 0
  const roomBytes = spaceShare * (spaceBytes + tieredBytesOf(version))
  return Math.max(share.least * weight, Math.min(share.most * weight, roomBytes))
}

/** The number of tables at which level 0 becomes a run. Larger runs are merged less often. */
export function runTablesOf({ levels }: Version): number {
  const [level0 = []] = levels
  const { least, most } = limits.level0Tiered
  const tableBytes = Math.max(1, heldBy(level0)) / Math.max(1, level0.length)
  return Math.min(most, Math.max(least, Math.ceil((level0Share * heldBy(levels[lastLevel])) / tableBytes)))
}

export const mergedBytesMaxOf = ({ levels }: Version, { memtableBytes }: PickerOptions): number =>
  Math.max(mergedMax.memtables * memtableBytes, mergedMax.tables * totalsOf(levels[lastLevel]).fileBytesMax)

/** What a merge brings to the last level, over what it rewrites there. */
export function gainOf(inputs: Inputs): number {
  let upper = 0
  let last = 1
  for (const { level, tables } of inputs) {
    if (level === lastLevel) last += bytesOf(tables)
    else upper += heldBy(tables)
  }
  return upper / last
}

/**
 * Returns the deepest of these levels that has most of its bytes in wide tables. A table is wide if it overlaps much of
 * the last level, so that a merge of its key range is long. A few do not count, because skewed writes put some in each run.
 */
export function wideLevelOf({ levels }: Version, runs: Inputs): number | undefined {
  const { bytes, fileBytesMax } = totalsOf(levels[lastLevel])
  const bytesMax = Math.max(level0Share * bytes, mergedMax.tables * fileBytesMax)
  const isWide = (table: TableFile): boolean => bytesOf(overlapping(levels[lastLevel], [table])) > bytesMax
  return runs.findLast(({ level, tables }) => level > 0 && 2 * bytesOf(tables.filter(isWide)) > bytesOf(tables))?.level
}

/** Moves tables to the deepest level that they reach without a merge. Small ones stay, so that they are joined. */
export function pickMove({ levels }: Version, smallBytes: number): Compaction | undefined {
  for (let level = lastLevel - 1; level > 0; level--) {
    const reach = (table: TableFile): number => {
      let deepest = level
      while (deepest < lastLevel && overlapping(levels[deepest + 1], [table]).length === 0) deepest++
      return table.fileBytes < smallBytes && (level === 1 || deepest === lastLevel) ? level : deepest
    }
    const movable = sampleOf(levels[level] ?? [], samples.moves).filter((table) => reach(table) > level)
    if (movable[0] === undefined) continue
    const outputLevel = reach(movable[0])
    const tables = movable.filter((table) => reach(table) === outputLevel)
    return { reason: 'size', inputs: [{ level, tables }], outputLevel, isMove: true }
  }
  return undefined
}

/** Merges the runs of the key range with the largest gain into the last level. */
export function pickRange(version: Version, options: PickerOptions): Compaction | undefined {
  const bytesMax = mergedBytesMaxOf(version, options)
  let best: { inputs: Inputs; rank: number } | undefined
  for (let level = 1; level < lastLevel; level++) {
    for (const table of sampleOf(version.levels[level] ?? [], samples.merges)) {
      const inputs = withTablesBelow(version, level, [table], lastLevel)
      const rank = gainOf(inputs) * Math.min(1, bytesMax / inputBytesOf(inputs))
      if (best === undefined || rank > best.rank) best = { inputs, rank }
    }
  }
  return best && intoLastLevel(version, best.inputs)
}

export const intoLastLevel = (version: Version, inputs: Inputs): Compaction => ({
  reason: 'range',
  inputs: withTablesAbove(version, inputs, lastLevel),
  outputLevel: lastLevel,
  isMove: false
})

/** Makes room for a table of level 1, by merging the newest runs of its key range. */
export function pickRuns(version: Version, table: TableFile, options: PickerOptions): Compaction {
  const all = withTablesBelow(version, 1, [table], lastLevel)
  const outputLevel = deepestOf(all)
  let inputs: Inputs = all.filter(({ level }) => level <= outputLevel)
  // Older runs have narrower tables, so a long merge begins with some of those.
  while (inputs.length > 2 && inputBytesOf(inputs) > mergedBytesMaxOf(version, options)) {
    const { level, tables } = inputs[1] as Inputs[number]
    inputs = withTablesBelow(version, level, tables.slice(0, 1), outputLevel)
  }
  if (outputLevel === lastLevel) return intoLastLevel(version, inputs)
  return aligned({ reason: 'runs', inputs, outputLevel, isMove: false }, version, options)
}

/**
 * The level of the oldest run that is due, by the binomial schedule. If the second run is n times as large as the
 * first, the run at depth d is due unless it is more than (n + d - 1) / d times as large as the one above it.
 */
function deepestOf(runs: Inputs): number {
  const sizes = runs.map(({ tables }) => bytesOf(tables))
  const [first = 1, second = 0] = sizes
  const ratio = Math.min(ratioMax, Math.max(1, second / first)) + ratioSlack
  let depth = 2
  for (let due = Math.max(first, second); depth < runs.length; depth++) {
    due *= (ratio + depth - 1) / depth
    if ((sizes[depth] as number) > due) break
  }
  return runs[depth - 1]?.level ?? lastLevel
}

/** Lets the outputs end where tables of all deeper levels end, so that a key range can be merged on its own. */
export function aligned(merge: Compaction, { levels }: Version, { tableBytes }: PickerOptions): Compaction {
  const tables = tablesOf(merge.inputs)
  const between = levels.slice(merge.outputLevel + 1, lastLevel)
  const isInside = (run: readonly TableFile[], key: Buffer): boolean => {
    const [start, end] = overlapOf(run, key, key)
    if (start === end) return false
    // A range tombstone that was cut after the key ends at the next possible key.
    const { keyLast, boundIsRangeEnd } = run[start] as TableFile
    return keyLast.compare(boundIsRangeEnd ? Buffer.concat([key, Buffer.of(0)]) : key) > 0
  }
  const last = overlapping(levels[lastLevel], tables)
  const ending = new Set<TableFile | undefined>(sampleOf(last, samples.lastEnds))
  // A sample alone would miss the few ends that wide tables leave.
  for (const run of last.length > samples.lastEnds ? between : []) {
    for (const { keyLast } of sampleOf(overlapping(run, tables), samples.runEnds))
      ending.add(last[overlapOf(last, keyLast, keyLast)[0]])
  }
  const ends = last.filter((table) => ending.has(table)).map(({ keyLast }) => keyLast)
  const common = ends.filter((key) => !between.some((run) => isInside(run, key)))
  const cutBytesMin = Math.ceil(Math.max(cutShare * tableBytes, totalsOf(tables).plainBytes / cutsMax / 1.5))
  return { ...merge, cutAfter: common.length * 4 < Math.min(ends.length, cutsMax) ? ends : common, cutBytesMin }
}
