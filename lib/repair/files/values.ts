// The part of a repair that makes tables and value files agree: no reference may remain without its value.

import type native from '#native'
import { join, tableName } from '../../disk/files.ts'
import { isValueFile, type TableFile } from '../../engine/tree/version.ts'
import type { KeyBound, Lost } from './lost.ts'
import { type Examined, type RepairContext, salvage, withOpened } from './tables.ts'

export const holdsValues = ({ table }: Examined): boolean => table !== undefined && isValueFile(table)

/** A repair drops references without counting their values as garbage. This makes `compact()` rewrite the file. */
export const withUncountedGarbage = (file: TableFile): TableFile =>
  isValueFile(file) ? { garbageBytes: 0, ...file } : file

/** Removes the references whose values are lost. Reports their keys, unless the report of a damaged file has them. */
export async function dropLostReferences(
  context: RepairContext,
  examined: readonly Examined[]
): Promise<readonly Examined[]> {
  // A dry run has not saved the intact values of damaged files, so their references would count as lost.
  if (context.isDryRun && examined.some(({ damaged }) => damaged !== undefined)) return examined
  const reported = examined.flatMap(({ damaged }) => damaged?.lost ?? [])
  const files = examined.flatMap(({ table }) => table ?? []).filter(isValueFile)
  return withOpened(context, files, async (values) => {
    const checked: Examined[] = []
    for (const one of examined) checked.push(await withoutLostReferences(context, one, values, reported))
    return checked
  })
}

async function withoutLostReferences(
  context: RepairContext,
  one: Examined,
  values: readonly native.Table[],
  reported: readonly Lost[]
): Promise<Examined> {
  const { number, table: file, damaged } = one
  if (file?.referredBytes === undefined) return one
  const source = { path: join(context.directory, tableName(file.number)), id: file.id, values }
  const error = 'The table refers to values that are lost.'
  const found = await salvage({ ...context, isDryRun: true }, { number, file }, source, error)
  if (found.damaged.lost.length === 0) return one
  const saved = context.isDryRun ? found : await salvage(context, { number, file }, source, error)
  const further = saved.damaged.lost.filter((lost) => !isReported(lost, reported))
  if (further.length === 0) return { ...one, table: saved.table }
  const lost = [...(damaged?.lost ?? []), ...further]
  return { ...one, table: saved.table, damaged: { ...(damaged ?? saved.damaged), lost } }
}

// A range of lost references takes no bytes. Its ends may belong to different value files.
const isReported = (lost: Lost, reported: readonly Lost[]): boolean =>
  lost.kind === 'keys' &&
  lost.bytes === 0 &&
  [lost.first, lost.last].every((end) => reported.some((range) => contains(range, end)))

const contains = (range: Lost, key: KeyBound | undefined): boolean =>
  range.kind === 'keys' && isInOrder(range.first, key) && isInOrder(key, range.last)

const isInOrder = (a: KeyBound | undefined, b: KeyBound | undefined): boolean =>
  a === undefined || b === undefined || (a.space - b.space || a.key.compare(b.key)) <= 0
