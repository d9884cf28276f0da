// Opens the tables of a version. In a large database most of them are only *listed*: the size of the file is compared
// with the manifest, and the first read loads the table (docs/internals/files.md#opening-tables).

import native from '#native'
import { VarveError } from '../../base/errors.ts'
import { join, tableName } from '../../disk/files.ts'
import { callNative, isOutOfDescriptors } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { isDiskFault } from '../../disk/retries.ts'
import type { OpenedTable } from './lsm-tree.ts'
import { isValueFile, type TableFile, type Version } from './version.ts'

export interface TableSource {
  readonly engine: native.Engine
  readonly directory: string
  readonly pooling: (file: TableFile) => native.Pooling
  /** Whether a table that the disk fails to read is listed if possible, so that only its reads fail. */
  readonly listsUnreadable?: boolean
}

export interface OpenedTables {
  /** The caller releases them, also if there are failures. */
  readonly tables: ReadonlyMap<number, OpenedTable>
  /** The errors of the other tables. */
  readonly failures: ReadonlyMap<number, unknown>
  /** The version in which each opened table has the fields by which the next open can list it. */
  readonly version: Version
}

/** With at most this many files, all tables are loaded at once. That is quick, and reveals more damage at the open. */
const loadedFilesMax = 64
/** The event loop spends about a millisecond on a batch. A disk serves the inodes of several batches at a time. */
const batches = { files: 64, running: 4 } as const

const countOf = ({ levels }: Version): number => levels.reduce((sum, level) => sum + level.length, 0)
const isLarge = (version: Version): boolean => countOf(version) > loadedFilesMax

type Listable = TableFile & Required<Pick<TableFile, 'blocks' | 'dataBytes' | 'filterBytes'>>

const isListable = (file: TableFile): file is Listable => file.blocks !== undefined && file.rangeTombstones === 0

/** Opens the `wanted` files of the version, which are all of them by default. */
export async function openTables(
  source: TableSource,
  version: Version,
  wanted: readonly TableFile[] = version.levels.flat()
): Promise<OpenedTables> {
  const { engine, directory, pooling } = source
  const tables = new Map<number, OpenedTable>()
  const failures = new Map<number, unknown>()
  const completed = new Map<number, TableFile>()

  async function load(file: TableFile): Promise<void> {
    const { number, id } = file
    try {
      const job = native.openTable(engine, join(directory, tableName(number)), number, id, pooling(file))
      const { table, pinnedBytes, properties } = await outcome(job)
      tables.set(number, { handle: table, pinnedBytes })
      const { blocks, dataBytes, filterBytes } = properties
      if (file.blocks === undefined) completed.set(number, { ...file, blocks, dataBytes, filterBytes })
    } catch (error) {
      if (source.listsUnreadable && isDiskFault(error) && isListable(file)) await list(source, [file], tables)
      if (!tables.has(number)) failures.set(number, error)
    }
  }

  let next = 0
  async function work(): Promise<void> {
    while (next < wanted.length) {
      const batch = wanted.slice(next, next + batches.files)
      next += batches.files
      if (isLarge(version)) await list(source, batch.filter(isListable), tables)
      await Promise.all(batch.filter(({ number }) => !tables.has(number)).map(load))
    }
  }

  await Promise.all(Array.from({ length: batches.running }, work))
  if (completed.size === 0) return { tables, failures, version }
  const levels = version.levels.map((level) => level.map((file) => completed.get(file.number) ?? file))
  return { tables, failures, version: { ...version, levels } }
}

/** Opens one file of the version, and blocks meanwhile. It is not pooled. */
export function openTableNow(engine: native.Engine, directory: string, version: Version, file: TableFile): OpenedTable {
  const tables = isLarge(version) && isListable(file) ? [listedOf({ directory, pooling: () => 0 }, file)] : []
  const { table, pinnedBytes } = callNative(
    () =>
      native.listTablesNow(engine, { tables })[0] ??
      native.openTableNow(engine, join(directory, tableName(file.number)), file.number, file.id)
  )
  return { handle: table, pinnedBytes }
}

/** For a process that pools no file of the version: adds to a lack of descriptors how many it needs. */
export function withDescriptorNeed(error: unknown, directory: string, version: Version): unknown {
  if (!(error instanceof VarveError) || !isOutOfDescriptors(error) || countOf(version) === 0) return error
  const text =
    `The process has too many open files. A reader or a shared process keeps all ${countOf(version)} tables and value ` +
    `files of ${directory} open, because the writer may remove them. Raise the limit well above that with ulimit -n.`
  return new VarveError(error.code, text, { cause: error.cause, file: directory })
}

// A table that is left out is loaded instead, which reports what is wrong with it.
async function list(source: TableSource, files: readonly Listable[], tables: Map<number, OpenedTable>): Promise<void> {
  try {
    const listed = await outcome(
      native.listTables(source.engine, { tables: files.map((file) => listedOf(source, file)) })
    )
    files.forEach(({ number }, i) => {
      const one = listed[i]
      if (one !== undefined) tables.set(number, { handle: one.table, pinnedBytes: one.pinnedBytes })
    })
  } catch {
    // The manifest has a number that no table can have.
  }
}

function listedOf({ directory, pooling }: Omit<TableSource, 'engine'>, file: Listable): native.ListedTable {
  return {
    path: join(directory, tableName(file.number)),
    number: file.number,
    id: file.id,
    pooling: pooling(file),
    entries: file.entries,
    values: isValueFile(file) ? file.entries : 0,
    blocks: file.blocks,
    sequenceFirst: file.sequenceFirst,
    sequenceLast: file.sequenceLast,
    dataBytes: file.dataBytes,
    filterBytes: file.filterBytes,
    fileBytes: file.fileBytes,
    referredBytes: file.referredBytes ?? 0,
    keyFirst: file.keyFirst,
    keyLast: file.keyLast
  }
}
