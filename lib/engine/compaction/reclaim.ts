// Selects tables that contain enough garbage to be compacted for that reason alone. All functions are pure.
//
// Garbage is what a merge would drop: versions that only closed snapshots could see, tombstones with the entries that
// they delete, and expired entries. A table is selected only if all of its sequences are older than every open
// snapshot. Then the merge drops all of its garbage, and the table is not selected again for the same garbage.
//
// If no deeper level overlaps the table, it is rewritten on its level. Otherwise it is merged into the next level,
// because a tombstone must not be dropped before the entries that it deletes. Expired entries need not wait for that
// merge: a rewrite on their level replaces them by tombstones.

import { limits } from '../../options/options.ts'
import { writtenPerFreedMax } from '../tree/garbage.ts'
import { mayBeReclaimed, totalsOf } from '../tree/totals.ts'
import {
  bytesOf,
  expiryParts,
  keyLevelsOf,
  overlapOf,
  referredBytesOf,
  type TableFile,
  type Version,
  weightOf
} from '../tree/version.ts'
import type { Compaction } from './picker.ts'

const lastLevel = limits.levels - 1
/** An output of a split table overlaps about this many tables of the next level. */
const tablesPerOutput = 8
/** A larger table counts as several of this size. */
const countedBytesMax = 128 << 20
/** A table of a few blocks might not get smaller when it is cut, and would be selected for ever. */
const outputBytesMin = 32 << 10

export interface Garbage {
  /** A merge is worthwhile if at least one in this many of the entries or bytes that it reads is garbage. */
  readonly oneIn: number
  readonly withTombstones: boolean
  /**
   * Whether garbage of unknown size suffices: that of range tombstones, of large values, of closed snapshots, and the
   * expired entries of a table without `expiryPartsMs`.
   */
  readonly withUnknown: boolean
}

export const hasExpired = ({ expiring, expiresFirstMs }: TableFile, timeMs: number): boolean =>
  expiring > 0 && timeMs >= expiresFirstMs

/** Such a table is rewritten once, because its output has `expiryPartsMs`. */
export const hasUnknownExpired = (table: TableFile, timeMs: number): boolean =>
  table.expiryPartsMs === undefined && hasExpired(table, timeMs)

/** The share of the table's weight that has expired, rounded down to whole parts. */
function expiredShareOf({ expiryPartsMs }: TableFile, timeMs: number): number {
  let parts = 0
  while ((expiryPartsMs?.[parts] ?? Number.POSITIVE_INFINITY) <= timeMs) parts++
  return parts / expiryParts
}

export const expiredBytesOf = (tables: readonly TableFile[], timeMs: number): number =>
  tables.reduce((sum, table) => sum + expiredShareOf(table, timeMs) * weightOf([table]), 0)

/** The entries that count as expired: all expiring ones, from the time of the last, or of the first if nothing else is known. */
function expiredEntriesOf(table: TableFile, timeMs: number): number {
  return timeMs >= table.expiresLastMs || hasUnknownExpired(table, timeMs) ? table.expiring : 0
}

const entriesOf = (tables: readonly TableFile[]): number => tables.reduce((sum, table) => sum + table.entries, 0)

/** Whether the large values that so many tombstones probably delete outweigh the tables that have to be merged. */
const freesValues = (tombstones: number, tables: readonly TableFile[]): boolean =>
  tombstones * referredBytesOf(tables) > bytesOf(tables) * entriesOf(tables)

/** Whether `tables` have enough garbage, by entries or by bytes, for a merge that also reads `below`. */
function hasEnoughGarbage(
  tables: readonly TableFile[],
  below: readonly TableFile[],
  timeMs: number,
  { oneIn, withTombstones, withUnknown }: Garbage
): boolean {
  const bytes = expiredBytesOf(tables, timeMs)
  // Many expired entries may be a tiny share of the bytes.
  const hasWeight = withUnknown || bytes * writtenPerFreedMax >= bytesOf(tables) + bytesOf(below)
  let entries = 0
  for (const table of tables) {
    if (withTombstones) entries += 2 * table.tombstones
    if (hasWeight || table.expiryPartsMs === undefined) entries += expiredEntriesOf(table, timeMs)
  }
  if (entries > 0 && entries * oneIn >= entriesOf(tables) + entriesOf(below)) return true
  return bytes > 0 && bytes * oneIn >= weightOf(tables) + bytesOf(below)
}

/**
 * Whether enough of the table, together with `below`, is garbage. A range tombstone always suffices, because it is
 * unknown how much it deletes.
 */
function isWorth(table: TableFile, below: readonly TableFile[], timeMs: number, garbage: Garbage): boolean {
  if (garbage.withUnknown && table.rangeTombstones > 0) return true
  if (garbage.withUnknown && freesValues(table.tombstones, [table, ...below])) return true
  return hasEnoughGarbage([table], below, timeMs, garbage)
}

/** A quick test that most tables fail. Every table that `pickGarbage` selects passes it. */
function mayBeWorth(table: TableFile, timeMs: number, { oneIn, withTombstones, withUnknown }: Garbage): boolean {
  if (hasExpired(table, timeMs)) return true
  if (withUnknown && (table.rangeTombstones + table.snapshotSequenceLast > 0 || table.referredBytes !== undefined))
    return mayBeReclaimed(table)
  return withTombstones && 2 * table.tombstones * oneIn >= table.entries
}

/** Returns a compaction for the first table below level 0 that has enough garbage. */
export function pickGarbage(
  version: Version,
  busy: ReadonlySet<number>,
  timeMs: number,
  oldestSnapshot: number,
  garbage: Garbage
): Compaction | undefined {
  for (let level = lastLevel; level > 0; level--) {
    if (totalsOf(version.levels[level]).reclaimable === 0) continue
    for (const table of version.levels[level] ?? []) {
      if (!mayBeWorth(table, timeMs, garbage) || busy.has(table.number) || table.sequenceLast > oldestSnapshot) continue
      if (garbage.withUnknown && table.snapshotSequenceLast > 0) return inPlace(table, level, 'kept')
      if (garbage.withUnknown && hasUnknownExpired(table, timeMs)) return inPlace(table, level, 'expired')
      if (!isWorth(table, [], timeMs, garbage)) continue
      const reason = hasExpired(table, timeMs) ? 'expired' : 'tombstones'
      const [below = [], ...further] = keyLevelsOf(version)
        .slice(level + 1)
        .map((tables) => tables.slice(...overlapOf(tables, table.keyFirst, table.keyLast, table.boundIsRangeEnd)))
      if (below.length === 0 && further.every((tables) => tables.length === 0)) return inPlace(table, level, reason)
      if (below.some(({ number }) => busy.has(number)) || !isWorth(table, below, timeMs, garbage)) {
        if (expiredShareOf(table, timeMs) * garbage.oneIn >= 1) return inPlace(table, level, 'expired')
        continue
      }
      return {
        reason,
        inputs: [{ level, tables: [table] }, ...(below.length > 0 ? [{ level: level + 1, tables: below }] : [])],
        outputLevel: level + 1,
        isMove: below.length === 0
      }
    }
  }
  return undefined
}

function inPlace(table: TableFile, level: number, reason: Compaction['reason']): Compaction {
  return { reason, inputs: [{ level, tables: [table] }], outputLevel: level, isMove: false }
}

/**
 * A table of tombstones can cover most of the next level, and level 0 would wait for all of that merge. So the table is
 * first split into smaller tables on its own level, which are then selected one at a time.
 */
export function inShortSteps(picked: Compaction): Compaction {
  const [upper, lower] = picked.inputs
  const table = upper?.tables[0]
  const below = lower?.tables ?? []
  const tables = Math.max(below.length, bytesOf(below) / countedBytesMax)
  if (upper === undefined || table === undefined || tables <= 2 * tablesPerOutput) return picked
  const outputs = Math.min(
    Math.ceil(tables / tablesPerOutput),
    Math.floor(below.length / 2),
    Math.floor(table.fileBytes / outputBytesMin)
  )
  if (outputs < 2) return picked
  return { ...inPlace(table, upper.level, picked.reason), outputBytesMax: Math.ceil(table.fileBytes / outputs) }
}

/** Whether level 0 as a whole has enough garbage. */
export function isLevel0Worth(version: Version, timeMs: number, oldestSnapshot: number, garbage: Garbage): boolean {
  const level0 = version.levels[0] ?? []
  if (level0.length === 0 || level0.some((table) => table.sequenceLast > oldestSnapshot)) return false
  if (level0.some((table) => table.rangeTombstones > 0 || table.snapshotSequenceLast > 0)) return true
  return level0.some((table) => hasUnknownExpired(table, timeMs)) || hasEnoughGarbage(level0, [], timeMs, garbage)
}

/** Rewrites level 0 as one table, if its expired entries are worth that. The levels below stay as they are. */
export function pickExpiredLevel0({ levels, flushed }: Version, timeMs: number): Compaction | undefined {
  const tables = levels[0] ?? []
  // The output has to sort after the tables of later flushes.
  if (tables.length === 0 || tables.some(({ sequenceLast }) => sequenceLast > flushed.sequence)) return undefined
  const isUnknown = tables.some((table) => hasUnknownExpired(table, timeMs))
  if (!isUnknown && expiredBytesOf(tables, timeMs) * writtenPerFreedMax < bytesOf(tables)) return undefined
  const inputs = [{ level: 0, tables }]
  return { reason: 'expired', inputs, outputLevel: 0, isMove: false, outputBytesMax: Number.MAX_SAFE_INTEGER }
}

/**
 * Calls `pick` with a version in which only their expired bytes speak for the `passed` tables. Unlike busy tables, they
 * can still take part in the merges of others.
 */
export function pickPassing(
  version: Version,
  passed: ReadonlySet<number>,
  pick: (version: Version) => Compaction | undefined
): Compaction | undefined {
  if (passed.size === 0) return pick(version)
  const originals = new Map<number, TableFile>()
  const withoutHints = (table: TableFile): TableFile => {
    if (!passed.has(table.number)) return table
    originals.set(table.number, table)
    const expiresLastMs = Number.POSITIVE_INFINITY
    return { ...table, tombstones: 0, rangeTombstones: 0, snapshotSequenceLast: 0, expiresLastMs }
  }
  const levels = version.levels.map((tables) =>
    tables.some(({ number }) => passed.has(number)) ? tables.map(withoutHints) : tables
  )
  const picked = pick({ ...version, levels })
  const restored = (tables: readonly TableFile[]) => tables.map((table) => originals.get(table.number) ?? table)
  return (
    picked && { ...picked, inputs: picked.inputs.map(({ level, tables }) => ({ level, tables: restored(tables) })) }
  )
}

/** The first time after `timeMs` at which the expired entries of a table may make a merge worthwhile; Infinity if never. */
export function nextExpiryMs(version: Version, timeMs: number, { oneIn }: Garbage): number {
  let next = Number.POSITIVE_INFINITY
  const note = (moment: number): void => {
    if (moment > timeMs && moment < next) next = moment
  }
  for (const tables of keyLevelsOf(version)) {
    if (totalsOf(tables).expiring === 0) continue
    for (const table of tables) {
      if (table.expiring === 0 || table.expiresFirstMs >= next) continue
      for (const moment of table.expiryPartsMs ?? [table.expiresFirstMs]) note(moment)
      if (table.expiring * oneIn >= table.entries) note(table.expiresLastMs)
    }
  }
  return next
}
