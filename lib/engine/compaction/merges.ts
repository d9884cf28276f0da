// Selects the tables that have to be merged together. All functions are pure.
//
// For each key, a level has newer entries than the levels below it. So a table can pass a level only together with the
// tables that it overlaps there.

import { totalsOf } from '../tree/totals.ts'
import { bytesOf, keyLevelsOf, overlapOf, spanOf, type TableFile, type Version } from '../tree/version.ts'
import type { Compaction } from './picker.ts'

export type Inputs = Compaction['inputs']

export const tablesOf = (inputs: Inputs): TableFile[] => inputs.flatMap(({ tables }) => tables)

export const inputBytesOf = (inputs: Inputs): number => inputs.reduce((sum, { tables }) => sum + bytesOf(tables), 0)

/** The tables of a level below level 0 that overlap the span of the inputs. */
export function overlapping(
  tables: readonly TableFile[] | undefined,
  inputs: readonly TableFile[]
): readonly TableFile[] {
  const span = spanOf(inputs)
  return span === undefined || tables === undefined ? [] : tables.slice(...overlapOf(tables, span.first, span.last))
}

/** The smallest key above the space of a stored key, which begins with the id of that space as a varint. */
export function endOfSpace(key: Buffer): Buffer {
  const idLast = key.findIndex((byte) => byte < 128)
  // The end of a range tombstone may be an incomplete varint.
  return idLast < 0 ? Buffer.of(...key, 1) : Buffer.of(...key.subarray(0, idLast), key.readUInt8(idLast) + 1)
}

/** The oldest table of level 0, with all that share a space with it or with each other. The others cannot overlap them. */
export function oldestGroupOf({ levels: [level0 = []] }: Version): TableFile[] {
  const group = new Set<TableFile>()
  let end: Buffer | undefined
  for (const table of level0.toSorted((a, b) => a.keyFirst.compare(b.keyFirst))) {
    if (end !== undefined && table.keyFirst.compare(end) >= 0) {
      if (group.has(level0.at(-1) as TableFile)) break
      group.clear()
    }
    group.add(table)
    if (end === undefined || table.keyLast.compare(end) >= 0) end = endOfSpace(table.keyLast)
  }
  return level0.filter((table) => group.has(table))
}

/** The tables with all that they have to take along to `outputLevel`, from the highest level down. */
export function withTablesBelow(
  { levels }: Version,
  level: number,
  tables: readonly TableFile[],
  outputLevel: number
): Inputs {
  const inputs = [{ level, tables }]
  const edges = [...tables]
  for (let next = level + 1; next <= outputLevel; next++) {
    const below = overlapping(levels[next], edges)
    if (below.length === 0) continue
    inputs.push({ level: next, tables: below })
    edges.push(below[0] as TableFile, below.at(-1) as TableFile)
  }
  return inputs
}

/** Adds to the result of `withTablesBelow` the tables from level 1 on that need no further table below them. */
export function withTablesAbove({ levels }: Version, inputs: Inputs, outputLevel: number): Inputs {
  const given = tablesOf(inputs)
  const taken = new Set(given)
  const all = inputs.filter(({ level }) => level === outputLevel)
  for (let level = outputLevel - 1; level > 0; level--) {
    const lower = levels.slice(level + 1, outputLevel + 1)
    const isFree = (table: TableFile): boolean =>
      taken.has(table) || lower.every((below) => overlapping(below, [table]).every((one) => taken.has(one)))
    const tables = overlapping(levels[level], given).filter(isFree)
    for (const table of tables) taken.add(table)
    if (tables.length > 0) all.unshift({ level, tables })
  }
  return all
}

/** The sorted runs below these tables of a level that overlap their span. Each older table of level 0 is one. */
export function runsBelow(version: Version, level: number, tables: readonly TableFile[]): (readonly TableFile[])[] {
  const [level0 = [], ...deeper] = keyLevelsOf(version)
  const older = level > 0 ? [] : level0.slice(level0.findLastIndex((table) => tables.includes(table)) + 1)
  return [...older.map((table) => [table]), ...deeper.slice(level)]
    .map((run) => overlapping(run, tables))
    .filter((run) => run.length > 0)
}

/** At most this many evenly spaced tables of a level. Its size differs at each pick, so each table gets its turn. */
export function sampleOf(tables: readonly TableFile[], countMax: number): readonly TableFile[] {
  if (tables.length <= countMax) return tables
  const stride = Math.ceil(tables.length / countMax)
  const sample: TableFile[] = []
  for (let at = totalsOf(tables).bytes % stride; at < tables.length; at += stride) sample.push(tables[at] as TableFile)
  return sample
}

// References are cheap to merge, and each one that waits may hide a large value below it. So their values count several
// times towards the limit of their level.
export const heldBy = (tables: readonly TableFile[] = []): number =>
  totalsOf(tables).bytes + 3 * totalsOf(tables).referredBytes
