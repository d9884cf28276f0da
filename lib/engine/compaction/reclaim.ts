// Selects tables that contain enough garbage to be compacted for that reason alone. All functions are pure.
//
// Garbage is what a merge would drop: versions that only closed snapshots could see, tombstones with the entries that
// they delete, and expired entries. A table is selected only if all of its sequences are older than every open
// snapshot. Then the merge drops all of its garbage, and the table is not selected again for the same garbage.
//
// If no deeper level overlaps the table, it is rewritten on its level. Otherwise it is merged into the next level,
// because a tombstone must not be dropped before the entries that it deletes.

import { limits } from '../../options/options.ts'
import { bytesOf, keyLevelsOf, overlaps, referredBytesOf, type TableFile, type Version } from '../tree/version.ts'
import type { Compaction } from './picker.ts'

const lastLevel = limits.levels - 1
/** An output of a split table overlaps about this many tables of the next level. */
const tablesPerOutput = 8
/** A table of a few blocks might not get smaller when it is cut, and would be selected for ever. */
const outputBytesMin = 32 << 10

export interface Garbage {
  /** A merge is worthwhile if at least one in this many of the entries that it reads is garbage. */
  readonly oneIn: number
  readonly withTombstones: boolean
  /** Whether garbage of unknown size suffices: that of range tombstones, of large values, and of closed snapshots. */
  readonly withUnknown: boolean
}

/** Estimates the number of expired entries, assuming that the times of expiry are evenly distributed. */
function expiredOf({ expiring, expiresFirstMs, expiresLastMs }: TableFile, timeMs: number): number {
  if (expiring === 0 || timeMs < expiresFirstMs) return 0
  if (timeMs >= expiresLastMs) return expiring
  return (expiring * (timeMs - expiresFirstMs + 1)) / (expiresLastMs - expiresFirstMs + 1)
}

const entriesOf = (tables: readonly TableFile[]): number => tables.reduce((sum, table) => sum + table.entries, 0)

/** Whether the large values that so many tombstones probably delete outweigh the tables that have to be merged. */
const freesValues = (tombstones: number, tables: readonly TableFile[]): boolean =>
  tombstones * referredBytesOf(tables) > bytesOf(tables) * entriesOf(tables)

/**
 * Whether enough of the table, together with `below`, is garbage. A range tombstone always suffices, because it is
 * unknown how much it deletes.
 */
function isWorth(table: TableFile, below: readonly TableFile[], timeMs: number, garbage: Garbage): boolean {
  if (garbage.withUnknown && table.rangeTombstones > 0) return true
  if (garbage.withUnknown && freesValues(table.tombstones, [table, ...below])) return true
  const tombstones = garbage.withTombstones ? 2 * table.tombstones : 0
  const gone = tombstones + expiredOf(table, timeMs)
  return gone > 0 && gone * garbage.oneIn >= table.entries + entriesOf(below)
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
    for (const table of version.levels[level] ?? []) {
      if (busy.has(table.number) || table.sequenceLast > oldestSnapshot) continue
      if (garbage.withUnknown && table.snapshotSequenceLast > 0) return inPlace(table, level, 'kept')
      if (!isWorth(table, [], timeMs, garbage)) continue
      const reason = expiredOf(table, timeMs) > 0 ? 'expired' : 'tombstones'
      const touches = (other: TableFile): boolean =>
        overlaps(other, table.keyFirst, table.keyLast, table.boundIsRangeEnd)
      const deeper = keyLevelsOf(version).slice(level + 1)
      if (!deeper.some((tables) => tables.some(touches))) return inPlace(table, level, reason)
      const below = (version.levels[level + 1] ?? []).filter(touches)
      if (below.some(({ number }) => busy.has(number)) || !isWorth(table, below, timeMs, garbage)) continue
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
  if (upper === undefined || table === undefined || (lower?.tables.length ?? 0) <= 2 * tablesPerOutput) return picked
  const outputs = Math.min(
    Math.ceil((lower?.tables.length ?? 0) / tablesPerOutput),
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
  const gone = level0.reduce((sum, table) => sum + 2 * table.tombstones + expiredOf(table, timeMs), 0)
  return gone > 0 && gone * garbage.oneIn >= entriesOf(level0)
}

/** When enough entries of a table will have expired after `timeMs` to make a merge worthwhile; Infinity if never. */
export function nextExpiryMs(version: Version, timeMs: number, { oneIn }: Garbage): number {
  let next = Number.POSITIVE_INFINITY
  for (const { entries, expiring, expiresFirstMs, expiresLastMs } of version.levels.flat()) {
    if (expiring * oneIn < entries || expiring === 0) continue
    const enoughMs = expiresFirstMs + Math.ceil(((expiresLastMs - expiresFirstMs) * entries) / (expiring * oneIn))
    // When just enough entries of the table have expired, the entries on the level below may still outnumber them. So
    // the time at which all entries of the table have expired is considered as well.
    for (const moment of [Math.min(enoughMs, expiresLastMs), expiresLastMs])
      if (moment > timeMs) next = Math.min(next, moment)
  }
  return next
}
