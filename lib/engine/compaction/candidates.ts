// Lists the candidates for optional merges. It does not judge them: optional-merges.ts takes the first that pays. All
// functions are pure.

import { limits } from '../../options/options.ts'
import { totalsOf } from '../tree/totals.ts'
import { keyLevelsOf, overlaps, type TableFile, type Version, weightOf } from '../tree/version.ts'
import { overlapping, tablesOf, withTablesAbove, withTablesBelow } from './merges.ts'
import type { Compaction, Picker, Room } from './picker.ts'

const lastLevel = limits.levels - 1
/** A smaller level 0 is not worth rewriting the level below for reads. */
const level0BytesMin = 4 << 20
/** This many of the tables that cost reads most are tried. */
const readTablesMax = 8
/** One edit drops at most this many tables, so that it is applied quickly. */
const droppedMax = 256

export interface PlacedTable {
  readonly level: number
  readonly table: TableFile
}

/** What the candidates depend on. */
export interface Choosing {
  readonly picker: Picker
  readonly version: Version
  /** These tables cannot be inputs. */
  readonly busy: ReadonlySet<number>
  readonly room: Room
}

export function dropOf(covered: readonly PlacedTable[]): Compaction | undefined {
  const level = covered[0]?.level
  if (level === undefined) return undefined
  const tables = covered.filter((one) => one.level === level).map(({ table }) => table)
  const inputs = [{ level, tables: tables.slice(0, droppedMax) }]
  return { reason: 'tombstones', inputs, outputLevel: level, isMove: false, isDrop: true }
}

/**
 * Level 0 is sorted by the last sequences of its tables, and a rewrite may lower that of its table. It keeps the order
 * unless sequences overlap, or lie ahead of the flushed log and so of later flushes. Both can happen after a repair.
 * The order of tables with disjoint keys, such as the two of one flush, does not matter.
 */
export function mayBeRewritten({ levels, flushed }: Version, { level, table }: PlacedTable): boolean {
  const isApart = (other: TableFile): boolean =>
    other === table ||
    other.sequenceLast < table.sequenceFirst ||
    table.sequenceLast < other.sequenceFirst ||
    !overlaps(other, table.keyFirst, table.keyLast, table.boundIsRangeEnd)
  return level > 0 || (table.sequenceLast <= flushed.sequence && (levels[0] ?? []).every(isApart))
}

export function rewriteOf({ level, table }: PlacedTable, reason: Compaction['reason']): Compaction {
  return { reason, inputs: [{ level, tables: [table] }], outputLevel: level, isMove: false, seesSurroundings: true }
}

/** Joins the newest tables of level 0 into one on that level; undefined if only a few fit into `bytesMax`. */
export function joinOfLevel0(version: Version, busy: ReadonlySet<number>, bytesMax: number): Compaction | undefined {
  const tables: TableFile[] = []
  let bytes = 0
  for (const table of version.levels[0] ?? []) {
    bytes += table.fileBytes
    if (bytes > bytesMax || busy.has(table.number) || !mayBeRewritten(version, { level: 0, table })) break
    tables.push(table)
  }
  if (tables.length < limits.level0Trigger) return undefined
  return { reason: 'level0', inputs: [{ level: 0, tables }], outputLevel: 0, isMove: false }
}

/** The merges that bring the tables above a table of the last level down to it, beginning with that of most levels. */
export function* mergesInto({ picker, version, busy }: Choosing, { level, table }: PlacedTable): Generator<Compaction> {
  if (level !== lastLevel) return
  const isFree = ({ inputs }: Compaction): boolean => !tablesOf(inputs).some(({ number }) => busy.has(number))
  const ofLevel0 = picker.mergeLevel0(version, busy, { spaceBytes: Number.POSITIVE_INFINITY })
  if (ofLevel0 !== undefined && tablesOf(ofLevel0.inputs).includes(table)) yield { ...ofLevel0, seesSurroundings: true }
  for (let upper = 1; upper < lastLevel; upper++) {
    const tables = overlapping(version.levels[upper], [table])
    if (tables.length === 0) continue
    const inputs = withTablesAbove(version, withTablesBelow(version, upper, tables, lastLevel), lastLevel)
    const merge = { reason: 'garbage', inputs, outputLevel: lastLevel, isMove: false, seesSurroundings: true } as const
    if (isFree(merge)) yield merge
  }
}

/** Whether reads may pay for a merge of level 0. Under tiering that is cheap, because it only makes a run. */
export function isLevel0Candidate({ levels: [level0 = []] }: Version, isTiered: boolean, isWriting: boolean): boolean {
  if (isTiered) return level0.length >= (isWriting ? limits.level0Trigger : 2)
  return !isWriting && weightOf(level0) >= level0BytesMin
}

/** The merges that take the tiered runs of one key range down, beginning with the tables that cost reads most for their size. */
export function* mergesOfRuns(
  { picker, version, busy, room }: Choosing,
  workOf: (table: TableFile) => number
): Generator<Compaction> {
  const read: (PlacedTable & { readonly rank: number })[] = []
  for (let level = 1; level < lastLevel; level++)
    for (const table of version.levels[level] ?? []) {
      const work = workOf(table)
      if (work > 0) read.push({ level, table, rank: work / table.fileBytes })
    }
  for (const { level, table } of read.sort((a, b) => b.rank - a.rank).slice(0, readTablesMax)) {
    const merge = picker.mergeDown(version, busy, room, level, [table])
    if (merge !== undefined && merge.outputLevel > level) yield merge
  }
}

/** The largest table below level 0 that passes the test; undefined if none has more than `bytesMin`. */
export function largestTableOf(
  version: Version,
  bytesMin: number,
  passes: (table: TableFile) => boolean
): PlacedTable | undefined {
  let largest: PlacedTable | undefined
  for (const [level, tables] of keyLevelsOf(version).entries()) {
    if (level === 0 || totalsOf(tables).fileBytesMax <= bytesMin) continue
    for (const table of tables)
      if (table.fileBytes > (largest?.table.fileBytes ?? bytesMin) && passes(table)) largest = { level, table }
  }
  return largest
}
