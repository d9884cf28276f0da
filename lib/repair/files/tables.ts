// Verifies the tables of a damaged database, and saves the readable blocks of damaged ones.

import native from '#native'
import { verifyTableFile } from '../../backup/copies/tables.ts'
import { VarveError } from '../../base/errors.ts'
import { join, tableName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { type NewFile, newFile, outputsNeeded, writtenTables } from '../../engine/tree/new-files.ts'
import {
  emptyVersion,
  isValueFile,
  type Levels,
  overlaps,
  type TableFile,
  tableFileOf
} from '../../engine/tree/version.ts'
import { compressions, limits, tableOptions } from '../../options/options.ts'
import { type DamagedFile, lostKeysOf } from './lost.ts'
import { damageOf, type FoundState, twice } from './state.ts'

/** The disk, the engine and the settings that all steps of a repair use. */
export interface RepairContext {
  readonly disk: Disk
  readonly engine: native.Engine
  readonly directory: string
  readonly random: (bytes: number) => Uint8Array
  readonly nextNumber: () => number
  /** Names of the files that the repair has created. */
  readonly made: string[]
  readonly isDryRun: boolean
  readonly signal: AbortSignal
}

export interface Examined {
  /** Its number in the damaged state. */
  readonly number: number
  /** The table itself if it is intact, else the table with the saved entries; undefined if nothing could be saved. */
  readonly table: TableFile | undefined
  readonly damaged: DamagedFile | undefined
  readonly sequenceLast: number
}

type Known = FoundState['tables'][number]

export async function examineTable(
  context: RepairContext,
  { number, file }: Known,
  isThere: boolean
): Promise<Examined> {
  const name = tableName(number)
  const whole = { offset: 0, bytes: file?.fileBytes ?? 0, first: null, last: null, isRanges: false }
  const gone = (error: string): Examined => ({
    number,
    table: undefined,
    damaged: {
      name,
      error,
      lost: [lostKeysOf(whole, file)],
      ...(file === undefined ? {} : { entriesLost: file.entries })
    },
    sequenceLast: file?.sequenceLast ?? 0
  })
  if (!isThere) return gone('The table is missing.')
  const path = join(context.directory, name)
  const { disk } = context
  let id: Uint8Array
  try {
    id = file?.id ?? (await twice(() => outcome(native.identifyTable(disk.executor, disk.fs, path))))
  } catch (error) {
    return gone(damageOf(error).message)
  }
  try {
    const properties = await twice(() => verifyTableFile(context.engine, path, { number, id }, context))
    const table = file ?? tableFileOf(number, id, properties)
    return { number, table, damaged: undefined, sequenceLast: properties.sequenceLast }
  } catch (error) {
    const { message } = damageOf(error)
    try {
      return await salvage(context, { number, file }, { path, id }, message)
    } catch (second) {
      // The file belongs to another table.
      if (second instanceof VarveError && second.code === 'VARVE_CORRUPTION') return gone(message)
      throw second
    }
  }
}

/** Writes the readable entries to a new table. With `values`, it leaves out references to values that they lack. */
export async function salvage(
  context: RepairContext,
  { number, file }: Known,
  source: { readonly path: string; readonly id: Uint8Array; readonly values?: readonly native.Table[] },
  error: string
): Promise<Examined & { readonly damaged: DamagedFile }> {
  const { disk, isDryRun, signal } = context
  const output = isDryRun ? null : newTable(context)
  const request = { ...source, output, table: optionsFor([file]) }
  const saved = await outcome(native.salvageTable(disk.executor, disk.fs, request), signal)
  const { properties, lost, entriesLost, sequenceLast } = saved
  return {
    number,
    table: output === null || properties === null ? undefined : tableFileOf(output.number, output.id, properties),
    damaged: {
      name: tableName(number),
      error,
      lost: lost.map((span) => lostKeysOf(span, file)),
      ...(entriesLost === null ? {} : { entriesLost })
    },
    sequenceLast: Math.max(sequenceLast, file?.sequenceLast ?? 0)
  }
}

export function newTable(context: RepairContext): NewFile {
  const file = newFile(context)
  context.made.push(tableName(file.number))
  return file
}

const pooled: native.Pooling = 1

export async function withOpened<Result>(
  { engine, directory, signal }: RepairContext,
  tables: readonly TableFile[],
  use: (handles: native.Table[]) => Promise<Result>
): Promise<Result> {
  const handles: native.Table[] = []
  try {
    for (const { number, id } of tables) {
      const path = join(directory, tableName(number))
      handles.push((await twice(() => outcome(native.openTable(engine, path, number, id, pooled), signal))).table)
    }
    return await use(handles)
  } finally {
    for (const handle of handles) native.release(handle)
  }
}

const outputBytesMax = 32 << 20

/**
 * Places files whose levels are unknown. The tables are merged into one sorted run, in which the sequences tell which
 * entry of a key is the newest.
 */
export async function mergeTables(context: RepairContext, files: readonly TableFile[]): Promise<Levels> {
  const tables = files.filter((file) => !isValueFile(file))
  const run = await withOpened(context, tables, async (handles) => {
    if (handles.length === 0) return []
    const outputs = Array.from({ length: outputsNeeded(tables, outputBytesMax) }, () => newTable(context))
    const facts = { snapshots: [], expiredMs: 0, bottommost: true, deeper: [] }
    const runs = disjointRuns(tables).map((run) => run.map((at) => handles[at] as native.Table))
    const request = { runs, outputs, outputBytesMax, cutAfter: [], table: optionsFor(tables), facts }
    return writtenTables(outputs, await outcome(native.compactJob(context.engine, request), context.signal))
  })
  return [...emptyVersion.levels.slice(0, limits.levels - 1), run, files.filter(isValueFile)]
}

/** Divides the positions of the tables into the fewest runs. A merge holds buffers for only one table of each run. */
export function disjointRuns(tables: readonly TableFile[]): number[][] {
  const runs: { last: TableFile; readonly positions: number[] }[] = []
  for (const [at, table] of [...tables.entries()].sort(([, a], [, b]) => a.keyFirst.compare(b.keyFirst))) {
    const run = runs.find(({ last }) => !overlaps(last, table.keyFirst, table.keyLast))
    if (run === undefined) runs.push({ last: table, positions: [at] })
    else {
      run.last = table
      run.positions.push(at)
    }
  }
  return runs.map(({ positions }) => positions)
}

// Compressed entries stay compressed, because they might not fit on the disk otherwise.
const optionsFor = (inputs: readonly (TableFile | undefined)[]): native.TableOptions =>
  inputs.some((file) => file?.compressedBlocks !== undefined)
    ? { ...tableOptions, compression: compressions.indexOf('lz4') }
    : tableOptions
