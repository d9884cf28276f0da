// Makes a backup: a copy of the database in a directory or a bucket (repository/repository.ts). Tables that an earlier
// backup has stored there are not copied again, even if that backup was interrupted.
//
// The memtable is flushed first, so only tables have to be copied. Every copied table is verified before the catalogue
// is written. The backup exists as soon as its catalogue does.

import { invalid, VarveError } from '../../base/errors.ts'
import { accessOf } from '../../disk/access.ts'
import { readIdentity } from '../../disk/identity.ts'
import { ancestryOf } from '../../engine/tree/lineage.ts'
import { bytesOf, filesOf, type TableFile, type Version } from '../../engine/tree/version.ts'
import { type BucketOptions, bucketOptionNames } from '../../options/bucket.ts'
import { OutageWait } from '../buckets/outage.ts'
import { Cancellation, type CopyOptions, checkOptions } from './cancellation.ts'
import { type Catalogue, type CataloguedTable, idText, storedOf } from './catalogue.ts'
import { refusePlainCopy } from './plain-copies.ts'
import {
  type BackupRepository,
  checkDestination,
  type Destination,
  type Listed,
  withRepository
} from './repository/repository.ts'
import { type CopySource, locationOf } from './source.ts'
import { storedTable } from './tables.ts'
import { versionOfCopy } from './target.ts'
import { type TableSink, transferTables } from './transfer.ts'

/** Options of `backup`. */
export interface BackupOptions extends CopyOptions, BucketOptions {
  /**
   * false copies all tables again, even those that an earlier backup has stored. This repairs damaged files of earlier
   * backups. Default true.
   */
  readonly incremental?: boolean | undefined
}

/** The result of `backup`. */
export interface Backup {
  /** The number of the backup, for the option `backup` of `restore`. */
  readonly id: number
  /** The number of table files that the backup consists of, and their total size. */
  readonly tables: number
  readonly bytes: number
  /** How many of these tables had to be copied, and their total size. Earlier backups had stored the others. */
  readonly tablesCopied: number
  readonly bytesCopied: number
  /** The backup contains all writes up to this sequence. */
  readonly sequence: number
}

/** A table of the version that is being copied. */
interface Planned {
  readonly stored: TableFile
  /** The checksum in an earlier catalogue. */
  readonly known: number | undefined
  /** Whether the repository has a file of that name and size. */
  readonly isStored: boolean
}

/** What an archive decides about a base backup. @internal */
export interface BaseOptions extends Pick<Catalogue, 'timeline'> {
  /** The backup rejects with VARVE_EXISTS if this id is taken. Default: the next free one. */
  readonly id?: number
  /** Called when all tables are stored. */
  readonly beforeCatalogue?: (version: Version) => Promise<void>
}

/** @internal */
export async function backup(
  source: CopySource,
  dest: Destination,
  options: BackupOptions = {},
  base?: BaseOptions
): Promise<Backup> {
  checkDestination('backup', dest)
  checkOptions('backup', options, ['incremental', ...bucketOptionNames])
  if (options.incremental !== undefined && typeof options.incremental !== 'boolean') {
    throw invalid('incremental must be true or false.')
  }
  const cancellation = new Cancellation('The backup', source.closing, options.signal)
  cancellation.check()
  try {
    return await withRepository(
      source.outside,
      dest,
      'add',
      {
        ...options,
        source: accessOf(source.directory),
        signal: cancellation.signal,
        outage: new OutageWait(options, base !== undefined)
      },
      async (repository) => {
        if (base === undefined && (await repository.isArchive())) {
          throw invalid(
            `${repository.place} holds an archive, which makes its own backups. Use another prefix or directory.`
          )
        }
        return new BackupRun(source, repository, options, base ?? {}).run(cancellation)
      }
    )
  } catch (error) {
    throw cancellation.reason(error)
  }
}

// A member keeps its IDENTITY when its cluster is recovered, but its backups then come after those of the lost members.
function firstIdOf(listed: readonly Listed[], database: string, lineage: Version['lineage']): number | undefined {
  const [line] = ancestryOf(lineage)
  const oldest = listed.find(({ catalogue }) => catalogue?.database === database && catalogue.lines[0] === line)
  return oldest?.catalogue?.firstId ?? oldest?.id
}

class BackupRun implements TableSink {
  readonly #source: CopySource
  readonly #repository: BackupRepository
  readonly #options: BackupOptions
  readonly #base: BaseOptions
  readonly #planned = new Map<TableFile, Planned>()
  /** The tables that are in the repository, by the identities of their files. */
  readonly #done = new Map<string, { readonly checksum: number; readonly isCopied: boolean }>()
  /** The identities of the files that this backup has added to the repository, also for an earlier version. */
  readonly #made = new Set<string>()
  readonly #requestsAtStart: number | undefined
  #id = 0
  #earlier: readonly Listed[] = []

  constructor(source: CopySource, repository: BackupRepository, options: BackupOptions, base: BaseOptions) {
    this.#source = source
    this.#repository = repository
    this.#options = options
    this.#base = base
    this.#requestsAtStart = source.requestCount?.()
  }

  get tablesAtOnce(): number {
    const { quiet, busy } = this.#repository.tablesAtOnce
    const requests = this.#source.requestCount?.()
    return requests !== undefined && requests === this.#requestsAtStart ? quiet : busy
  }

  async run(cancellation: Cancellation): Promise<Backup> {
    const base = this.#base
    const { clock, disk, directory } = this.#source
    try {
      const version = await transferTables(this.#source, this, this.#options, cancellation)
      const tables = version.levels.flatMap((files, level) => files.map((table) => this.#catalogued(level, table)))
      await base.beforeCatalogue?.(version)
      const database = await readIdentity(disk, directory)
      cancellation.check()
      const { flushed, options, lineage, timeAnchor, dataFormat } = versionOfCopy(version)
      const described = {
        createdMs: clock(),
        database,
        firstId: base.id === undefined ? firstIdOf(this.#earlier, database, lineage) : undefined,
        flushed,
        options,
        lineage,
        timeAnchor,
        dataFormat,
        tables,
        dataKey: disk.key
      }
      const location = this.#source.isTemporary ? undefined : locationOf(this.#source)
      while (!(await this.#repository.add({ id: this.#id, location, timeline: base.timeline, ...described }))) {
        if (base.id !== undefined)
          throw new VarveError('VARVE_EXISTS', `${this.#repository.place} has a backup ${base.id} already.`)
        this.#id++
      }
      const files = tables.map(storedOf)
      const copied = files.filter((stored) => this.#isCopied(stored))
      const counts = { tablesCopied: copied.length, bytesCopied: bytesOf(copied) }
      return { id: this.#id, tables: tables.length, bytes: bytesOf(files), ...counts, sequence: flushed.sequence }
    } catch (error) {
      const made = [...this.#planned.values()]
        .map(({ stored }) => stored)
        .filter(({ id }) => this.#made.has(idText(id)))
      // Files that are not removed here are used or removed by a later backup.
      if (made.length > 0) await this.#repository.discard(this.#id, made).catch(() => undefined)
      throw error
    }
  }

  async prepare(version: Version): Promise<readonly TableFile[]> {
    const repository = this.#repository
    const files = new Map<TableFile, TableFile>()
    for (const table of filesOf(version.levels)) files.set(table, await storedTable(this.#source, table))
    const { listed, tables: catalogued } = await repository.inventory()
    // The log of an archive is newer than its bases, so the uploader decides there.
    if (this.#base.id === undefined && listed.findLast(({ catalogue }) => catalogue)?.catalogue?.wrapped)
      await refusePlainCopy(this.#source, repository.place)
    this.#id = this.#base.id ?? 1 + Math.max(0, ...listed.map((one) => one.id))
    this.#earlier = listed
    await repository.collectBefore([...files.values()])
    const faultOf = await repository.tableFaults()
    const missing: TableFile[] = []
    this.#planned.clear()
    for (const [table, stored] of files) {
      const id = idText(stored.id)
      const known = catalogued.get(id)
      const isStored = (await faultOf(stored)) === undefined
      this.#planned.set(table, { stored, known: known?.checksum, isStored })
      if (isStored && this.#done.has(id)) continue
      if (isStored && known?.bytes === stored.fileBytes && this.#options.incremental !== false)
        this.#done.set(id, { checksum: known.checksum, isCopied: false })
      else missing.push(table)
    }
    return missing
  }

  async add(table: TableFile): Promise<void> {
    const { stored, known, isStored } = this.#planned.get(table) as Planned
    const isLeftOver = isStored && known === undefined && this.#options.incremental !== false
    const found = isLeftOver ? await this.#repository.compareTable(this.#source, table, stored) : undefined
    const checksum = found ?? (await this.#repository.addTable(this.#source, table, known, stored))
    this.#done.set(idText(stored.id), { checksum, isCopied: found === undefined })
    if (known === undefined && !isStored) this.#made.add(idText(stored.id))
  }

  #isCopied({ id }: TableFile): boolean {
    return this.#done.get(idText(id))?.isCopied === true
  }

  #catalogued(level: number, table: TableFile): CataloguedTable {
    const { stored } = this.#planned.get(table) as Planned
    return { level, table, checksum: this.#done.get(idText(stored.id))?.checksum as number, stored }
  }
}
