// Lists, verifies and removes the backups in a directory or a bucket.

import { invalid, toVarveError, VarveError } from '../../base/errors.ts'
import { isOutOfDescriptors } from '../../disk/fs.ts'
import { bytesOf } from '../../engine/tree/version.ts'
import { type BucketOptions, bucketOptionNames } from '../../options/bucket.ts'
import { type Environment, systemClock } from '../../options/options.ts'
import { isCold } from '../buckets/cold.ts'
import { OutageWait } from '../buckets/outage.ts'
import { Cancellation, type CopyOptions, checkOptions, Progress } from './cancellation.ts'
import { type Catalogue, type CataloguedTable, idText, openCatalogue } from './catalogue.ts'
import {
  clonesOf,
  type Described,
  databasesOf,
  firstIdAmong,
  retainedTogether,
  rivalsOfNewest,
  severalDatabases
} from './databases.ts'
import { withDisk } from './environment.ts'
import { KeyCheck, type VerifiedEncryption } from './key-check.ts'
import { type StorageKeyOptions, storageKeyOptionNames } from './keyring.ts'
import { inParallel } from './parallel.ts'
import {
  type BackupRepository,
  type CatalogueFile,
  checkDestination,
  type Destination,
  type Inventory,
  type Listed,
  storedName,
  storedNameOfId,
  withRepository
} from './repository/repository.ts'

/** The description of a backup that `backups` returns. */
export interface BackupInfo {
  /** The number of the backup, for the options of `restore`, `verifyBackup` and `pruneBackups`. */
  readonly id: number
  /** When the backup was made, in milliseconds since 1970. */
  readonly createdMs: number
  /** The id of the database, from its file IDENTITY. */
  readonly database: string
  /** A hash of the database's host name and path, which tells it from a clone of its disk. Not every backup has it. */
  readonly location?: string
  /** The backup contains all writes up to this sequence. */
  readonly sequence: number
  readonly tables: number
  readonly bytes: number
  /** Only if the database was encrypted. A restore then needs `storageKey`. */
  readonly isEncrypted?: true
  /** Why the description of the backup cannot be read. The other fields except `id` are 0 or empty in that case. */
  readonly error?: string
}

/** The backups whose catalogues can be read. @internal */
export const describedOf = (listed: readonly Listed[]): Described[] =>
  listed.flatMap(({ id, catalogue }) => (catalogue === undefined ? [] : { ...catalogue, id }))

const infoOf = ({ id, catalogue, error }: Listed): BackupInfo => ({
  id,
  createdMs: catalogue?.createdMs ?? 0,
  database: catalogue?.database ?? '',
  sequence: catalogue?.sequence ?? 0,
  tables: catalogue?.tables ?? 0,
  bytes: catalogue?.bytes ?? 0,
  ...(catalogue?.location === undefined ? {} : { location: catalogue.location }),
  ...(catalogue?.wrapped !== undefined && { isEncrypted: true }),
  ...(error === undefined ? {} : { error: error.message })
})

/** Options of `backups`. */
export interface ListBackupsOptions extends BucketOptions, Pick<CopyOptions, 'signal'> {}

/** @internal */
export async function backupsIn(
  dest: Destination,
  environmentOf: () => Environment,
  options: ListBackupsOptions = {}
): Promise<BackupInfo[]> {
  checkDestination('backups', dest)
  const { listed } = await withDisk(
    (disk) => withRepository(disk, dest, 'list', options, (repository) => repository.inventory()),
    environmentOf
  )
  return listed.map(infoOf)
}

/** Options of `pruneBackups`. Either `keep` or `remove` must be given. */
export interface PruneOptions extends ListBackupsOptions {
  /** Keeps this many of the newest backups of each database, and removes its older ones. */
  readonly keep?: number | undefined
  /** With `keep`: prunes only the database that has made the backup with this number. @internal */
  readonly databaseOf?: number
  /** Removes the backups with these numbers. */
  readonly remove?: readonly number[] | undefined
}

/** The result of `pruneBackups`. */
export interface Pruned {
  /** The numbers of the removed backups. */
  readonly removed: readonly number[]
  /** The number of removed table files, and their total size. */
  readonly tables: number
  readonly bytes: number
  /** Only for an archive: the number of removed log objects. `bytes` includes them. */
  readonly chunks?: number
}

/** @internal */
export async function pruneBackupsIn(
  dest: Destination,
  options: PruneOptions,
  environmentOf: () => Environment
): Promise<Pruned> {
  checkPruneOptions(dest, options)
  const prune = async (repository: BackupRepository): Promise<Pruned> => {
    const { listed, tables } = await repository.inventory()
    const { keep, remove = [], databaseOf } = options
    const gone = keep === undefined ? chosen(repository.place, listed, remove) : oldestOfEach(listed, keep, databaseOf)
    for (const one of gone) await repository.remove(one)
    return { removed: gone.map(({ id }) => id), ...(await repository.collect(gone, tables)) }
  }
  return withDisk((disk) => withRepository(disk, dest, 'remove', options, prune), environmentOf)
}

/** @internal */
export function checkPruneOptions(dest: Destination, options: PruneOptions): void {
  checkDestination('pruneBackups', dest)
  const { keep, remove } = options
  if ((keep === undefined) === (remove === undefined)) throw invalid('pruneBackups takes either keep or remove.')
  if (keep !== undefined && !(Number.isSafeInteger(keep) && keep >= 0)) {
    throw invalid(`keep must be a whole number from 0, not ${String(keep)}.`)
  }
  if (remove !== undefined && !(Array.isArray(remove) && remove.every((id) => Number.isSafeInteger(id)))) {
    throw invalid('remove must be an array of the numbers of backups.')
  }
  checkOptions('pruneBackups', options, [
    'keep',
    'remove',
    ...('databaseOf' in options ? ['databaseOf'] : []),
    ...bucketOptionNames
  ])
}

/** The bases of an archive belong to one chain, whichever database has made them. @internal */
export function toPrune(place: string, listed: readonly Listed[], { keep, remove = [] }: PruneOptions): Listed[] {
  return keep === undefined ? chosen(place, listed, remove) : oldest(listed, keep)
}

function oldestOfEach(listed: readonly Listed[], keep: number, databaseOf: number | undefined): Listed[] {
  const groups = retainedTogether(describedOf(listed), systemClock())
  const gone = groups.flatMap((backups) => {
    const ids = new Set(backups.map(({ id }) => id))
    if (databaseOf !== undefined && !ids.has(databaseOf)) return []
    // A cold catalogue does not tell its database. One from before the first backup of this database is another's.
    const sinceId = firstIdAmong(backups)
    const mayBeOwn = ({ id, error }: Listed): boolean => error !== undefined && groups.length === 1 && id >= sinceId
    return oldest(
      listed.filter((one) => ids.has(one.id) || mayBeOwn(one)),
      keep
    )
  })
  return gone.sort((a, b) => a.id - b.id)
}

function oldest(listed: readonly Listed[], keep: number): Listed[] {
  const intact = listed.filter(({ error }) => error === undefined || isCold(error))
  return intact.slice(0, Math.max(0, intact.length - keep))
}

const chosen = (dest: string, listed: readonly Listed[], ids: readonly number[]): Listed[] =>
  [...new Set(ids)].map((id) => pick(dest, listed, id))

/** Returns the backup with this number, or the newest one. Throws VARVE_NOT_FOUND if there is none. */
function pick<File extends CatalogueFile>(dest: string, listed: readonly File[], id?: number): File {
  const found = id === undefined ? listed.at(-1) : listed.find((one) => one.id === id)
  if (found !== undefined) return found
  const there = listed.length === 0 ? 'none at all' : `those are ${listed.map((one) => one.id).join(', ')}`
  const what = id === undefined ? 'no backup' : `no backup ${id}`
  throw new VarveError('VARVE_NOT_FOUND', `There is ${what} in ${dest}: ${there}.`, { file: dest })
}

/**
 * Returns the catalogue of the backup with this number, or of the newest one. Throws the reason if it cannot be read, and
 * refuses to choose between databases.
 * @internal
 */
export async function catalogueOf(repository: BackupRepository, id?: number): Promise<Catalogue> {
  // A backup may be pruned between the listing and the read.
  const removed = new Set<string>()
  for (;;) {
    const files = (await repository.catalogueFiles()).filter(({ name }) => !removed.has(name))
    const file = pick(repository.place, files, id)
    const read = await repository.read(file)
    if (read?.error !== undefined) throw read.error
    if (read !== undefined && id === undefined && files.length > 1)
      await refuseSeveralDatabases(repository, read.catalogue)
    if (read !== undefined) return read.catalogue
    removed.add(file.name)
  }
}

async function refuseSeveralDatabases(repository: BackupRepository, newest: Catalogue): Promise<void> {
  const { listed } = await repository.inventory()
  const databases = databasesOf(describedOf(listed))
  const [first, ...others] = databases
  if (first === undefined) return
  const read = async (id: number) => (await repository.read(pick(repository.place, listed, id)))?.catalogue
  const clones = await clonesOf(first, newest, read)
  if (clones.length > 1 || rivalsOfNewest(databases).length > 0)
    throw severalDatabases(repository.place, [...clones, ...others])
}

/** The result of `verifyBackup`. */
export interface VerifiedBackup {
  /** Whether all files are intact. */
  readonly ok: boolean
  /** All files that were checked. `error` describes the damage. */
  readonly files: readonly {
    readonly name: string
    readonly bytes: number
    readonly ok: boolean
    readonly error?: string
  }[]
  /** Only if all files are intact, and `storageKey` was given or a copy is encrypted. */
  readonly encryption?: VerifiedEncryption
}

/** Options of `verifyBackup`. */
export interface VerifyBackupOptions extends CopyOptions, BucketOptions, StorageKeyOptions {
  /** The number of the backup to verify. Default: all backups. */
  readonly backup?: number | undefined
}

/** @internal */
export async function verifyBackupIn(
  dest: Destination,
  options: VerifyBackupOptions,
  environmentOf: () => Environment,
  outage: OutageWait = new OutageWait(options)
): Promise<VerifiedBackup> {
  checkDestination('verifyBackup', dest)
  checkOptions('verifyBackup', options, ['backup', ...storageKeyOptionNames, ...bucketOptionNames])
  const keys = new KeyCheck(options)
  const cancellation = new Cancellation('The verification', options.signal)
  cancellation.check()
  const verify = async (repository: BackupRepository): Promise<VerifiedBackup> => {
    const listed = await repository.catalogueFiles()
    const looked = options.backup === undefined ? listed : [pick(repository.place, listed, options.backup)]
    return keys.conclude(await verifyListed(repository, looked, keys, options, cancellation))
  }
  try {
    return await withDisk((disk) => withRepository(disk, dest, 'read', { ...options, outage }, verify), environmentOf)
  } catch (error) {
    throw cancellation.reason(error)
  }
}

/** @internal */
export async function verifyListed(
  repository: BackupRepository,
  listed: readonly CatalogueFile[],
  keys: KeyCheck,
  options: CopyOptions,
  cancellation: Cancellation
): Promise<VerifiedBackup> {
  const files: VerifiedBackup['files'][number][] = []
  const tables = new Map<string, CataloguedTable>()
  for (const file of listed) {
    const read = await repository.read(file)
    if (read === undefined) continue
    const { name, bytes } = file
    const { catalogue, error: unreadable } = read
    const error = catalogue === undefined ? unreadable : forgeryOf(catalogue, keys, repository.place)
    files.push({ name, bytes, ok: error === undefined, ...told(error) })
    for (const one of catalogue?.tables ?? []) tables.set(idText(one.table.id), one)
  }
  const progress = new Progress(bytesOf([...tables.values()].map(({ table }) => table)), options)
  const firstTable = files.length
  await inParallel([...tables.values()].entries(), repository.tablesAtOnce.quiet, async ([at, one]) => {
    cancellation.check()
    let found: unknown
    try {
      await repository.checkTable(one)
    } catch (error) {
      // A bucket that cannot be reached is not damaged.
      if (error instanceof VarveError && error.code === 'VARVE_BUCKET' && !isCold(error)) throw error
      if (isOutOfDescriptors(error)) throw error
      found = error
    }
    const name = storedName(one.table)
    files[firstTable + at] = { name, bytes: one.table.fileBytes, ok: found === undefined, ...told(found) }
    progress.add(one.table.fileBytes)
  })
  // A cancelled read of the last table is no damage.
  cancellation.check()
  const isIntact = files.every((file) => file.ok) && (files.length > 0 || listed.length === 0)
  // The inventory also tells a wrong key from damage.
  const kept = isIntact ? files : withoutPruned(files, await repository.inventory())
  return { ok: kept.every((file) => file.ok), files: kept }
}

/** The error of a catalogue that the keys open, but that is not authentic. */
function forgeryOf(catalogue: Catalogue, keys: KeyCheck, place: string): unknown {
  const keyring = keys.take(catalogue.sealed?.wrapped, `Backup ${catalogue.id} in ${place}`)
  try {
    if (keyring !== undefined) openCatalogue(catalogue, keyring, place)
    return undefined
  } catch (error) {
    return error
  }
}

// A bucket has no lock for readers, so backups may be pruned during their verification.
function withoutPruned(files: VerifiedBackup['files'], { listed, tables }: Inventory): VerifiedBackup['files'] {
  const needed = new Set([...listed.map(({ name }) => name), ...[...tables.keys()].map(storedNameOfId)])
  const kept = files.filter(({ name }) => needed.has(name))
  if (kept.some(({ name }) => listed.some((one) => one.name === name))) return kept
  throw new VarveError('VARVE_NOT_FOUND', 'The backups were pruned during their verification. Verify the newer ones.')
}

const told = (error: unknown): { readonly error?: string } =>
  error === undefined ? {} : { error: toVarveError(error).message }
