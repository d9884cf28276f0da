// Chooses the levels of loaded tables. A table goes as deep as it can while all older entries of its keys stay below it.

import { limits } from '../../options/options.ts'
import {
  isValueFile,
  keyLevelsOf,
  overlaps,
  type TableFile,
  type Version,
  type VersionEdit,
  valueLevel
} from '../tree/version.ts'

const meets = (tables: readonly TableFile[], { keyFirst, keyLast }: TableFile): boolean =>
  tables.some((table) => overlaps(table, keyFirst, keyLast))

export const meetsLevel0 = ({ levels }: Version, files: readonly TableFile[]): boolean =>
  files.some((file) => meets(levels[0] ?? [], file))

/**
 * Tables of level 0 that are in the way move down by the same rule. Undefined if level 0 would slow writers down.
 * REQUIRES: the files are disjoint, and no compaction is running.
 */
export function placementOf(version: Version, files: readonly TableFile[]): VersionEdit | undefined {
  const levels = keyLevelsOf(version).map((tables) => [...tables])
  const levelOf = (table: TableFile): number => {
    const met = levels.findIndex((tables) => meets(tables, table))
    return met < 0 ? levels.length - 1 : Math.max(0, met - 1)
  }
  const oldestFirst = meetsLevel0(version, files) ? (levels[0]?.splice(0).reverse() ?? []) : []
  const moved = oldestFirst.flatMap((table) => {
    const level = levelOf(table)
    levels[level]?.push(table)
    return level === 0 ? [] : [{ level, table }]
  })
  const loaded = files.map((table) => ({ level: isValueFile(table) ? valueLevel : levelOf(table), table }))
  const added = loaded.filter(({ level }) => level === 0).length
  if (added > 0 && added + (levels[0]?.length ?? 0) >= limits.level0Slow) return undefined
  return { add: [...moved, ...loaded], remove: moved.map(({ table }) => ({ level: 0, number: table.number })) }
}
