// BackupRepository: backups that share their tables, in a directory or a bucket. Both have the same files:
//
//   tables/<identity>.sst       a table, named by its 128-bit identity
//   backups/000003.catalogue    one backup (catalogue.ts)
//
// Invariants
//  1. A table and its name are durable before a catalogue refers to it. A table file never changes afterwards.
//  2. Files that no catalogue refers to are left over from an interrupted call. A backup uses one only after comparing it
//     with its own table. While a catalogue is damaged nothing is removed, because it may refer to any table.

import { fileURLToPath, pathToFileURL } from 'node:url'
import { VarveError } from '../../../base/errors.ts'
import { isUrl } from '../../../base/urls.ts'
import { checkPath } from '../../../disk/directory.ts'
import type { Disk } from '../../../disk/fs.ts'
import type { TableFile } from '../../../engine/tree/version.ts'
import { parseLocation } from '../../../options/bucket.ts'
import { systemClock } from '../../../options/options.ts'
import { Bucket, type BucketAccess, openBucket } from '../../buckets/bucket.ts'
import { isCold } from '../../buckets/cold.ts'
import type { OutageWait } from '../../buckets/outage.ts'
import {
  type Catalogue,
  type CataloguedTable,
  decodeCatalogue,
  encodeCatalogue,
  idText,
  storedOf
} from '../catalogue.ts'
import { inParallel, type TransferCounts, transfersAtOnce } from '../parallel.ts'
import type { CopySource } from '../source.ts'
import type { Target } from '../target.ts'
import { BucketFiles } from './bucket.ts'
import { CatalogueCache, type KnownTables, type Summary } from './catalogue-cache.ts'
import { DirectoryFiles } from './directory.ts'
import { type Access, cataloguePattern, digitsOf, noBackups, type RepositoryFiles, type StoredFile } from './files.ts'

/** A path, a URL, or a bucket that the caller has opened and closes. */
export type Destination = string | Bucket

export interface CatalogueFile extends StoredFile {
  readonly id: number
}

/** A catalogue, or the reason why it cannot be read. */
type Reading<Content> =
  | { readonly catalogue: Content; readonly error?: undefined }
  | { readonly catalogue?: undefined; readonly error: VarveError }

export type Listed = CatalogueFile & Reading<Summary>

export interface Inventory {
  /** All backups, the oldest first. */
  readonly listed: Listed[]
  /** The tables that the readable catalogues name. */
  readonly tables: KnownTables
}

export const storedNameOfId = (id: string): string => `tables/${id}.sst`
export const storedName = ({ id }: TableFile): string => storedNameOfId(idText(id))
export const catalogueName = (id: number): string => `backups/${String(id).padStart(6, '0')}.catalogue`
/** Other files may belong to another program that uses the same prefix. */
export const removablePattern: RegExp = /^tables\/[\da-f]{32}\.sst(\.tmp)?$|^backups\/\d+\.catalogue\.tmp$/
/** An interrupted backup that has stored no table for this long is abandoned. */
const resumableMs = 2 * 86_400_000
/** Limits the catalogues that are read from a bucket at once. */
const readsMax = { count: 8, bytes: 1 << 20 } as const
const unreadableCodes = ['VARVE_CORRUPTION', 'VARVE_UNSUPPORTED', 'VARVE_TOO_LARGE', 'VARVE_ENCRYPTION_KEY']

/** Whether the fault is that of one stored file. Other errors prove nothing about the file. */
export const isUnreadable = (error: unknown): error is VarveError =>
  error instanceof VarveError && (unreadableCodes.includes(error.code) || isCold(error))

/** `what` is the name of the call. */
export function checkDestination(what: string, dest: unknown): void {
  if (!(dest instanceof Bucket)) checkPath(what, dest)
}

/** Opens a repository for the duration of `use`. Resolves a relative path within the call. */
export async function withRepository<Result>(
  outside: Disk,
  dest: Destination,
  access: Access,
  options: BucketAccess & { readonly signal?: AbortSignal | undefined; readonly outage?: OutageWait | undefined },
  use: (repository: BackupRepository) => Promise<Result>
): Promise<Result> {
  const place = typeof dest === 'string' ? resolve(outside, dest, options) : dest
  let files: RepositoryFiles | undefined
  try {
    files = await (typeof place === 'string'
      ? DirectoryFiles.open(outside, place, access, options.signal, options.source)
      : BucketFiles.open(place.waitingWith(options.outage), access, options.signal))
    const repository = new BackupRepository(
      files,
      typeof place === 'string' ? new CatalogueCache() : CatalogueCache.of(place)
    )
    // A mistyped prefix must not pass for a repository without damage.
    const isChecked = place === dest || files.isLocal || access === 'add'
    if (!isChecked && (await isEmpty(files, access))) throw noBackups(files.place)
    return await use(repository)
  } finally {
    await files?.close()
    if (place !== dest && typeof place !== 'string') place.close()
  }
}

// Pruning also removes the tables of a first backup that was abandoned.
async function isEmpty(files: RepositoryFiles, access: Access): Promise<boolean> {
  if ((await Array.fromAsync(files.list('backups'))).length > 0) return false
  return access !== 'remove' || (await Array.fromAsync(files.list('tables'))).length === 0
}

// The path and the URL of a directory lead to the same kind of repository, so that both use the same lock.
function resolve(outside: Disk, dest: string, options: BucketAccess): Destination {
  const location = isUrl(dest) ? parseLocation(dest) : undefined
  if (location?.kind === 's3') return openBucket(dest, options)
  const path = outside.absolute(location?.path ?? dest)
  return options.encryptionKey === undefined ? path : openBucket(pathToFileURL(path).href, options)
}

const damaged = (what: string, file: string, offset = 0): VarveError =>
  new VarveError('VARVE_CORRUPTION', `${what} (${file} at ${offset}).`, { file, offset })

const newestMsOf = (files: readonly StoredFile[]): number =>
  files.reduce((newest, { modifiedMs = 0 }) => Math.max(newest, modifiedMs), 0)

export class BackupRepository {
  /** The path or URL. */
  readonly place: string
  readonly isLocal: boolean
  readonly tablesAtOnce: TransferCounts
  readonly #files: RepositoryFiles
  readonly #cache: CatalogueCache
  /** The unreadable catalogues, by name. Such a fault may pass, so the next user of the cache tries them again. */
  readonly #faults = new Map<string, VarveError>()

  constructor(files: RepositoryFiles, cache: CatalogueCache) {
    this.#cache = cache
    this.#files = files
    this.place = files.place
    this.isLocal = files.isLocal
    this.tablesAtOnce = files.isLocal ? { quiet: 1, busy: 1 } : transfersAtOnce()
  }

  /** What a restored database must be no more readable than (disk/access.ts). */
  accessOf(folder: 'backups' | 'log'): string {
    const place = this.#files.placeOf(folder)
    return place.startsWith('file:') ? fileURLToPath(place) : place
  }

  /** The oldest comes first. This reads none of them. */
  async catalogueFiles(): Promise<CatalogueFile[]> {
    const files: CatalogueFile[] = []
    for await (const file of this.#files.list('backups')) {
      const id = Number(cataloguePattern.exec(file.name)?.[1])
      if (!Number.isNaN(id)) files.push({ ...file, id })
    }
    return files.sort((a, b) => a.id - b.id)
  }

  /** Reads a catalogue, even if the cache has it. Resolves to undefined if it was removed. */
  async read(file: CatalogueFile): Promise<Reading<Catalogue> | undefined> {
    try {
      const bytes = await this.#files.read(file.name)
      return bytes && { catalogue: await decodeCatalogue(this.#files.placeOf(file.name), bytes) }
    } catch (error) {
      if (!isUnreadable(error)) throw error
      this.#cache.forget(file)
      this.#faults.set(file.name, error)
      return { error }
    }
  }

  /** Lists the catalogues, and reads those that are new or have changed. */
  async inventory(): Promise<Inventory> {
    const files = await this.catalogueFiles()
    this.#cache.keepOnly(files)
    const bytesMax = files.reduce((most, { bytes }) => Math.max(most, bytes), 1)
    const atOnce = this.isLocal ? 1 : Math.min(readsMax.count, Math.ceil(readsMax.bytes / bytesMax))
    const listed: Listed[] = []
    await inParallel(files.values(), atOnce, async (file) => {
      const read = async () => (this.#faults.has(file.name) ? undefined : (await this.read(file))?.catalogue)
      const catalogue = await this.#cache.summaryOf(file, read)
      const error = this.#faults.get(file.name)
      if (catalogue !== undefined) listed.push({ ...file, catalogue })
      else if (error !== undefined) listed.push({ ...file, error })
    })
    listed.sort((a, b) => a.id - b.id)
    const readable = listed.filter(({ error }) => error === undefined)
    // If the key fits one catalogue, the others are damaged.
    const wrongKey = listed.find(({ error }) => error?.code === 'VARVE_ENCRYPTION_KEY')
    if (wrongKey !== undefined && readable.length === 0) throw wrongKey.error
    const tables = this.#cache.tablesOf(readable)
    return tables === undefined ? this.inventory() : { listed, tables }
  }

  /** Whether the backups are the bases of an archive, which keeps its log beside them. */
  async isArchive(): Promise<boolean> {
    const newest = Math.max(1, (await this.catalogueFiles()).at(-1)?.id ?? 0)
    // An intact archive is recognised without a listing of its pruned log (archive/log/chain.ts).
    return (await this.#hasLogFrom(newest)) || (newest > 1 && this.#hasLogFrom(1))
  }

  async #hasLogFrom(first: number): Promise<boolean> {
    for await (const { name } of this.#files.list('log', digitsOf(first - 1)))
      if (/^log\/\d{12,}$/.test(name)) return true
    return false
  }

  /** Lists the tables. The returned function tells why a restore could not use one of them, or gives undefined. */
  async tableFaults(): Promise<(table: TableFile) => Promise<VarveError | 'missing' | undefined>> {
    const stored = new Map((await Array.fromAsync(this.#files.list('tables'))).map((file) => [file.name, file]))
    return async (table) => {
      const file = stored.get(storedName(table))
      if (file?.bytes !== table.fileBytes) return 'missing'
      return this.#files.refuseCold?.(file).then(
        () => undefined,
        (error: VarveError) => (isCold(error) ? error : Promise.reject(error))
      )
    }
  }

  /** Copies a table of the database, and returns its checksum. `known` is the checksum in an earlier catalogue. */
  addTable(source: CopySource, table: TableFile, known: number | undefined, stored = table): Promise<number> {
    const name = storedName(stored)
    return this.#files.addTable(name, source, table, (crc) => {
      if (crc === (known ?? crc)) return
      throw damaged('A table is not the one that was backed up before', this.#files.placeOf(name))
    })
  }

  /** Returns the checksum of a table that an interrupted backup has stored, or undefined if its file is not intact. */
  compareTable(source: CopySource, table: TableFile, stored: TableFile): Promise<number | undefined> {
    return this.#files
      .compareTable(storedName(stored), source, table)
      .catch((error) => (isUnreadable(error) ? undefined : Promise.reject(error)))
  }

  /** Adds a backup, and resolves when it is durable. Returns false if another writer has taken its id. */
  async add(catalogue: Catalogue): Promise<boolean> {
    const bytes = await encodeCatalogue(catalogue)
    return this.#files.addCatalogue(catalogueName(catalogue.id), bytes, () => this.#checkStored(catalogue))
  }

  async #checkStored(catalogue: Catalogue): Promise<void> {
    // A lease does not stop the lifecycle rules of a bucket, and runs out unnoticed on a suspended machine.
    const faultOf = await this.tableFaults()
    for (const table of catalogue.tables.map(storedOf)) {
      const fault = await faultOf(table)
      if (fault === 'missing')
        throw damaged('A table was removed during the backup', this.#files.placeOf(storedName(table)))
      if (fault !== undefined) throw fault
    }
  }

  /** Removes a backup. `collect` then frees the tables that only this backup needed. */
  remove({ name }: Listed): Promise<void> {
    return this.#files.removeCatalogue(name)
  }

  /**
   * Removes the files that no backup needs, after the backups `gone` were removed. It spares the tables with which an
   * interrupted backup can continue, unless all backups were removed. Returns the number and size of the removed tables.
   * `known` has the tables of all backups before the removal, because the times of copied files do not show their order.
   */
  collect(gone: readonly StoredFile[], known: KnownTables): Promise<{ tables: number; bytes: number }> {
    return this.#collect((unused, listed) => {
      const isAbandoned = Math.abs(systemClock() - newestMsOf(unused)) > resumableMs
      if (isAbandoned || (listed.length === 0 && gone.length > 0)) return unused
      const completeMs = newestMsOf([...listed, ...gone])
      const catalogued = new Set([...known.keys()].map(storedNameOfId))
      return unused.filter(
        ({ name, modifiedMs = 0 }) => catalogued.has(name) || modifiedMs <= completeMs || !name.endsWith('.sst')
      )
    })
  }

  /** Removes the files that neither the backups need, nor a new one with these tables. */
  async collectBefore(tables: readonly TableFile[]): Promise<void> {
    const names = new Set(tables.map(storedName))
    await this.#collect((unused) => unused.filter(({ name }) => !names.has(name)))
  }

  async #collect(
    choose: (unused: StoredFile[], listed: readonly Listed[]) => StoredFile[]
  ): Promise<{ tables: number; bytes: number }> {
    const removed = await this.#files.removeUnused(async () => {
      const { listed, tables } = await this.inventory()
      if (listed.some(({ error }) => error !== undefined)) return []
      const needed = new Set([...tables.keys()].map(storedNameOfId))
      const files = [
        ...(await Array.fromAsync(this.#files.list('tables'))),
        ...(await Array.fromAsync(this.#files.list('backups')))
      ]
      const unused = files.filter(({ name }) => removablePattern.test(name) && !needed.has(name))
      return choose(unused, listed)
    })
    const tables = removed.filter(({ name }) => name.endsWith('.sst')).length
    return { tables, bytes: removed.reduce((sum, { bytes }) => sum + bytes, 0) }
  }

  /** Removes the new tables of the failed backup `id`, even while a catalogue is damaged. */
  async discard(id: number, tables: readonly TableFile[]): Promise<void> {
    // In a bucket, another backup may have stored the same tables meanwhile.
    if (!this.isLocal) return
    // The catalogue may exist even though syncing it failed. Its tables must stay then.
    if ((await this.catalogueFiles()).some((one) => one.id === id)) return
    await this.#files.removeUnused(async () =>
      tables.map((table) => ({ name: storedName(table), bytes: table.fileBytes }))
    )
  }

  /** Reads a table, and copies it if there is a target. Throws VARVE_CORRUPTION if it differs from its catalogue. */
  async checkTable(one: CataloguedTable, target?: Pick<Target, 'disk' | 'pathOf'>): Promise<void> {
    const table = storedOf(one)
    const name = storedName(table)
    const file = this.#files.placeOf(name)
    const sum = await this.#files.checksum(name, target && { disk: target.disk, path: target.pathOf(one.table) })
    if (sum === undefined) throw damaged('A table of the backup is missing', file)
    if (sum.bytes !== table.fileBytes) {
      const what = `A table of the backup has ${sum.bytes} bytes instead of ${table.fileBytes}`
      throw damaged(what, file, Math.min(sum.bytes, table.fileBytes))
    }
    if (sum.crc !== one.checksum) throw damaged('A table of the backup does not match its checksum', file)
  }
}
