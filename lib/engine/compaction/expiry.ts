// What the manifest tells about the expired and deleted entries of tables. All functions are pure.

import { totalsOf } from '../tree/totals.ts'
import { expiryParts, keyLevelsOf, type TableFile, type Version } from '../tree/version.ts'

export const hasExpired = ({ expiring, expiresFirstMs }: TableFile, timeMs: number): boolean =>
  expiring > 0 && timeMs >= expiresFirstMs

/** Whether the table has tombstones, expired entries, or old versions that were kept for snapshots. */
export const listsGarbage = (table: TableFile, timeMs: number): boolean =>
  table.tombstones + table.rangeTombstones + table.snapshotSequenceLast > 0 || hasExpired(table, timeMs)

/**
 * The share of the table and its large values that has expired, rounded down to whole parts. A table without
 * `expiryPartsMs` counts with all its expiring entries, and at least one part. So it is rewritten once, and gets them.
 */
export function expiredShareOf(table: TableFile, timeMs: number): number {
  if (!hasExpired(table, timeMs)) return 0
  if (table.expiryPartsMs === undefined) return Math.max(1 / expiryParts, table.expiring / table.entries)
  let parts = 0
  while ((table.expiryPartsMs[parts] ?? Number.POSITIVE_INFINITY) <= timeMs) parts++
  return parts / expiryParts
}

/** Whether the table has many expiring entries, however small they are, and all of them have expired. */
export const hasManyExpired = (table: TableFile, timeMs: number): boolean =>
  table.expiring > 0 && table.expiring * expiryParts >= table.entries && timeMs >= table.expiresLastMs

/** The first time after `timeMs` at which one of the two functions above changes its result for a table; Infinity if never. */
export function nextExpiryMs(version: Version, timeMs: number): number {
  let next = Number.POSITIVE_INFINITY
  const note = (moment: number): void => {
    if (moment > timeMs && moment < next) next = moment
  }
  for (const tables of keyLevelsOf(version)) {
    if (totalsOf(tables).expiring === 0) continue
    for (const table of tables) {
      if (table.expiring === 0 || table.expiresFirstMs >= next) continue
      for (const moment of table.expiryPartsMs ?? [table.expiresFirstMs]) note(moment)
      if (hasManyExpired(table, table.expiresLastMs)) note(table.expiresLastMs)
    }
  }
  return next
}
