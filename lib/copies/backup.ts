// Makes a backup: a copy of the database in a backup directory (vault.ts). Tables that an earlier backup has stored
// there are not copied again.
//
// The memtable is flushed first, so only tables have to be copied. Every copied table is read back and verified before
// the catalogue is written. The backup exists as soon as its catalogue does.

import { invalid, VarveError } from '../base/errors.ts'
import { readIdentity } from '../disk/identity.ts'
import { bytesOf, type TableFile, type Version } from '../tree/version.ts'
import { Cancellation, type CopyOptions, checkOptions, checkPath, Progress } from './cancellation.ts'
import { type CataloguedTable, idText } from './catalogue.ts'
import { type CopySource, withPinned } from './source.ts'
import { copyTable } from './tables.ts'
import { versionOfCopy } from './target.ts'
import { Vault } from './vault.ts'

/** Options of `backup`. */
export interface BackupOptions extends CopyOptions {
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

/** @internal */
export async function backup(source: CopySource, dest: string, options: BackupOptions = {}): Promise<Backup> {
  checkPath('backup', dest)
  checkOptions('backup', options, ['incremental'])
  if (options.incremental !== undefined && typeof options.incremental !== 'boolean') {
    throw invalid('incremental must be true or false.')
  }
  const path = source.outside.absolute(dest)
  const cancellation = new Cancellation('The backup', source.closing, options.signal)
  cancellation.check()
  try {
    const vault = await Vault.write(source.outside, path, true)
    try {
      return await withPinned(source, cancellation, ({ version }) =>
        new BackupRun(source, vault, options, cancellation).run(version)
      )
    } finally {
      vault.close()
    }
  } catch (error) {
    throw cancellation.reason(error)
  }
}

class BackupRun {
  readonly #source: CopySource
  readonly #vault: Vault
  readonly #options: BackupOptions
  readonly #cancellation: Cancellation
  /** Files that this run has created and that no catalogue names yet. */
  readonly #made: string[] = []
  #tablesCopied = 0
  #bytesCopied = 0

  constructor(source: CopySource, vault: Vault, options: BackupOptions, cancellation: Cancellation) {
    this.#source = source
    this.#vault = vault
    this.#options = options
    this.#cancellation = cancellation
  }

  async run(version: Version): Promise<Backup> {
    await this.#vault.collect()
    const listed = await this.#vault.list()
    const known: Known = new Map(
      listed.flatMap(({ catalogue }) => catalogue?.tables ?? []).map((one) => [idText(one.table.id), one])
    )
    const id = 1 + Math.max(0, ...listed.map((one) => one.id))
    const { clock, disk, directory } = this.#source
    try {
      const tables = await this.#copyTables(version, known)
      await this.#vault.syncTables()
      const database = await readIdentity(disk, directory)
      this.#cancellation.check()
      const { flushed, options, lineage, allowsCollections } = versionOfCopy(version)
      await this.#vault.add({ id, createdMs: clock(), database, flushed, options, lineage, allowsCollections, tables })
      const bytes = bytesOf(version.levels.flat())
      const { sequence } = version.flushed
      const copied = { tablesCopied: this.#tablesCopied, bytesCopied: this.#bytesCopied }
      return { id, tables: tables.length, bytes, ...copied, sequence }
    } catch (error) {
      await this.#discard(id)
      throw error
    }
  }

  async #copyTables(version: Version, known: Known): Promise<CataloguedTable[]> {
    const progress = new Progress(bytesOf(version.levels.flat()), this.#options)
    const catalogued: CataloguedTable[] = []
    for (const [level, tables] of version.levels.entries()) {
      for (const table of tables) {
        this.#cancellation.check()
        const checksum = await this.#checksumOf(table, known)
        catalogued.push({ level, table, checksum })
        progress.add(table.fileBytes)
      }
    }
    return catalogued
  }

  // Makes sure that the table is in the vault, and returns the checksum of its file.
  async #checksumOf(table: TableFile, known: Known): Promise<number> {
    const { disk } = this.#vault
    const path = this.#vault.tablePath(table.id)
    const there = known.get(idText(table.id))
    if (there !== undefined && this.#options.incremental !== false) {
      const stat = await disk.statIfThere(path)
      if (stat?.size === table.fileBytes && there.table.fileBytes === table.fileBytes) return there.checksum
    }
    const temporary = `${path}.tmp`
    if ((await disk.statIfThere(temporary)) !== undefined) await disk.unlink(temporary)
    this.#made.push(temporary)
    const checksum = await copyTable(this.#source, table, disk, temporary, this.#cancellation)
    if (there !== undefined && there.checksum !== checksum) {
      throw new VarveError('VARVE_CORRUPTION', `A table is not the one that was backed up before (${path} at 0).`, {
        file: path,
        offset: 0
      })
    }
    if (there === undefined) this.#made.push(path)
    await disk.rename(temporary, path)
    this.#tablesCopied++
    this.#bytesCopied += table.fileBytes
    return checksum
  }

  // Files that cannot be removed here are removed by the next backup.
  async #discard(id: number): Promise<void> {
    const listed = await this.#vault.list().catch(() => undefined)
    // The catalogue may exist even though syncing it failed. Its tables must stay then.
    if (listed === undefined || listed.some((one) => one.id === id)) return
    for (const path of this.#made) await this.#vault.disk.unlink(path).catch(() => undefined)
  }
}
