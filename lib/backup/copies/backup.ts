// Makes a backup: a copy of the database in a directory or a bucket (repository/repository.ts). Tables that an earlier
// backup has stored there are not copied again.
//
// The memtable is flushed first, so only tables have to be copied. Every copied table is verified before the catalogue
// is written. The backup exists as soon as its catalogue does.

import { invalid, VarveError } from '../../base/errors.ts'
import { readIdentity } from '../../disk/identity.ts'
import { bytesOf, fileBytesOf, type TableFile, type Version } from '../../engine/tree/version.ts'
import { type BucketOptions, bucketOptionNames } from '../../options/bucket.ts'
import { Cancellation, type CopyOptions, checkOptions, Progress } from './cancellation.ts'
import { type Catalogue, type CataloguedTable, idText, storedOf } from './catalogue.ts'
import { refusePlainCopy } from './plain-copies.ts'
import { type BackupRepository, checkDestination, type Destination, withRepository } from './repository/repository.ts'
import { type CopySource, locationOf, withPinned } from './source.ts'
import { storedTable } from './tables.ts'
import { versionOfCopy } from './target.ts'

/** Options of `backup`. */
export interface BackupOptions extends CopyOptions, BucketOptions {
  /**
   * false copies all tables again, even those that an earlier backup has stored. This repairs damaged files of earlier
   * backups. Default true.
   */
  readonly incremental?: boolean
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

/** The tables of all earlier backups by their identity. */
type Known = ReadonlyMap<string, CataloguedTable>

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
      { ...options, signal: cancellation.signal },
      async (repository) => {
        if (base === undefined && (await repository.isArchive())) {
          throw invalid(
            `${repository.place} holds an archive, which makes its own backups. Use another prefix or directory.`
          )
        }
        return withPinned(source, cancellation, ({ version }) =>
          new BackupRun(source, repository, options, cancellation).run(version, base)
        )
      }
    )
  } catch (error) {
    throw cancellation.reason(error)
  }
}

class BackupRun {
  readonly #source: CopySource
  readonly #repository: BackupRepository
  readonly #options: BackupOptions
  readonly #cancellation: Cancellation
  /** Tables that this run has stored and that no catalogue names yet. */
  readonly #made: TableFile[] = []
  #tablesCopied = 0
  #bytesCopied = 0

  constructor(source: CopySource, repository: BackupRepository, options: BackupOptions, cancellation: Cancellation) {
    this.#source = source
    this.#repository = repository
    this.#options = options
    this.#cancellation = cancellation
  }

  async run(version: Version, base: BaseOptions = {}): Promise<Backup> {
    await this.#repository.collect()
    const listed = await this.#repository.list()
    // The log of an archive is newer than its bases, so the uploader decides there.
    if (base.id === undefined && listed.findLast(({ catalogue }) => catalogue)?.catalogue?.sealed)
      await refusePlainCopy(this.#source, this.#repository.place)
    const known: Known = new Map(
      listed.flatMap(({ catalogue }) => catalogue?.tables ?? []).map((one) => [idText(one.table.id), one])
    )
    let id = base.id ?? 1 + Math.max(0, ...listed.map((one) => one.id))
    const { clock, disk, directory } = this.#source
    try {
      const tables = await this.#copyTables(version, known)
      await base.beforeCatalogue?.(version)
      const database = await readIdentity(disk, directory)
      this.#cancellation.check()
      const { flushed, options, lineage, dataFormat } = versionOfCopy(version)
      const described = {
        createdMs: clock(),
        database,
        flushed,
        options,
        lineage,
        dataFormat,
        tables,
        dataKey: disk.key
      }
      const location = this.#source.isTemporary ? undefined : locationOf(this.#source)
      for (; !(await this.#repository.add({ id, location, timeline: base.timeline, ...described })); id++) {
        if (base.id !== undefined)
          throw new VarveError('VARVE_EXISTS', `${this.#repository.place} has a backup ${id} already.`)
      }
      const bytes = bytesOf(tables.map(storedOf))
      const { sequence } = version.flushed
      const copied = { tablesCopied: this.#tablesCopied, bytesCopied: this.#bytesCopied }
      return { id, tables: tables.length, bytes, ...copied, sequence }
    } catch (error) {
      // Files that are not removed here are removed by a later backup.
      await this.#repository.discard(id, this.#made).catch(() => undefined)
      throw error
    }
  }

  async #copyTables(version: Version, known: Known): Promise<CataloguedTable[]> {
    const progress = new Progress(fileBytesOf(version.levels), this.#options)
    const faultOf = await this.#repository.tableFaults()
    const catalogued: CataloguedTable[] = []
    for (const [level, tables] of version.levels.entries()) {
      for (const table of tables) {
        this.#cancellation.check()
        const stored = await storedTable(this.#source, table)
        const isStored = (await faultOf(stored)) === undefined
        const checksum = await this.#checksumOf(table, stored, known.get(idText(stored.id)), isStored)
        catalogued.push({ level, table, checksum, stored })
        progress.add(table.fileBytes)
      }
    }
    return catalogued
  }

  // Makes sure that the table is in the repository, and returns the checksum of its file.
  async #checksumOf(
    table: TableFile,
    stored: TableFile,
    known: CataloguedTable | undefined,
    isStored: boolean
  ): Promise<number> {
    if (isStored && known?.table.fileBytes === stored.fileBytes && this.#options.incremental !== false)
      return known.checksum
    const checksum = await this.#repository.addTable(this.#source, table, known?.checksum, stored)
    if (known === undefined && !isStored) this.#made.push(stored)
    this.#tablesCopied++
    this.#bytesCopied += stored.fileBytes
    return checksum
  }
}
