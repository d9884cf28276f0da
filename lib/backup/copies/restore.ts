// Restores a backup to a database in an empty or missing directory.
//
// The copied bytes are compared with the checksums of the catalogue. A backup in a directory is also verified before
// anything is written; one in a bucket is downloaded only once.

import { isCorruption, VarveError } from '../../base/errors.ts'
import { checkPath } from '../../disk/directory.ts'
import { bytesOf } from '../../engine/tree/version.ts'
import { type BucketOptions, bucketOptionNames } from '../../options/bucket.ts'
import type { Environment } from '../../options/options.ts'
import { OutageWait } from '../buckets/outage.ts'
import { catalogueOf } from './backups.ts'
import { Cancellation, type CopyOptions, checkOptions, Progress } from './cancellation.ts'
import { type Catalogue, narrowed, openCatalogue, versionOf } from './catalogue.ts'
import { withDisk } from './environment.ts'
import { Keyring, type StorageKeyOptions, storageKeyOptionNames } from './keyring.ts'
import { type BackupRepository, checkDestination, type Destination, withRepository } from './repository/repository.ts'
import { RestoredTables } from './restored-tables.ts'
import type { TakeoverOption } from './takeover.ts'
import { mayContinueAfter, Target } from './target.ts'

/** Options of `restore`. */
export interface RestoreOptions extends CopyOptions, BucketOptions, StorageKeyOptions, TakeoverOption {
  /** The number of the backup. Default: the newest backup. */
  readonly backup?: number | undefined
  /** Only for an archive: restores the writes up to this time. A text needs its zone, as in `2026-01-31T12:00:00Z`. */
  readonly time?: Date | number | string | undefined
  /** Only for an archive: restores the whole records up to this sequence. */
  readonly sequence?: number | undefined
}

/** The result of `restore`. */
export interface Restored {
  /** The number of the backup. In an archive, 0 stands for the empty database with which its log began. */
  readonly id: number
  readonly tables: number
  readonly bytes: number
  /** The database contains all writes up to this sequence. */
  readonly sequence: number
  /** Only for a moment of an archive: the time of the restored state, and the number of its timeline. */
  readonly timeMs?: number
  readonly series?: number
}

/** How many backups a restore tries if each is pruned before it is complete. @internal */
export const attemptsMax = 5

/** @internal */
export const prunedMeanwhile = (file: string, what: string, advice: string): VarveError =>
  new VarveError('VARVE_NOT_FOUND', `${what} was pruned from ${file} during the restore. ${advice}`, { file })

/**
 * `restore` with a file system and executor that the caller provides.
 * @internal
 */
export async function restoreIn(
  dest: Destination,
  directory: string,
  options: RestoreOptions,
  environmentOf: () => Environment,
  onlyKey?: Buffer,
  outage?: OutageWait
): Promise<Restored> {
  checkDestination('restore', dest)
  checkPath('restore', directory)
  checkOptions('restore', options, ['backup', 'takeOverArchive', ...storageKeyOptionNames, ...bucketOptionNames])
  const keyring = new Keyring(options)
  const cancellation = new Cancellation('The restore', options.signal)
  cancellation.check()
  return withDisk(async (disk, { random }) => {
    const path = disk.absolute(directory)
    let target: Target | undefined
    let tables: RestoredTables | undefined
    const restoreOne = async (repository: BackupRepository, catalogue: Catalogue): Promise<Restored> => {
      const bytes = bytesOf(catalogue.tables.map(({ table }) => table))
      const lacking = bytesOf((tables?.lacking(catalogue) ?? catalogue.tables).map(({ table }) => table))
      const progress = new Progress(repository.isLocal ? bytes + lacking : lacking, options)
      for (const one of repository.isLocal ? catalogue.tables : []) {
        await repository.checkTable(one)
        progress.add(one.table.fileBytes)
        cancellation.check()
      }
      target ??= await Target.forRestore(disk, path, { keyring, catalogue, random }, repository.accessOf('backups'))
      tables ??= new RestoredTables(repository, target, cancellation)
      await tables.load(catalogue, progress)
      await target.finish(versionOf(catalogue), random(16), options)
      target = undefined
      return { id: catalogue.id, tables: catalogue.tables.length, bytes, sequence: catalogue.flushed.sequence }
    }
    const access = { ...options, outage: outage ?? new OutageWait(options) }
    return withRepository(disk, dest, 'read', access, async (repository) => {
      for (let attempt = 1; ; attempt++) {
        const { place } = repository
        const catalogue = narrowed(
          openCatalogue(await catalogueOf(repository, options.backup), keyring, place),
          onlyKey
        )
        try {
          return await restoreOne(repository, catalogue)
        } catch (error) {
          if (!isCorruption(error)) throw error
          const listed = await repository.catalogueFiles()
          if (listed.some(({ id }) => id === catalogue.id)) throw error
          if (options.backup === undefined && attempt < attemptsMax && listed.some(({ id }) => id > catalogue.id))
            continue
          throw prunedMeanwhile(
            repository.place,
            `Backup ${catalogue.id}`,
            'Restore another one, or keep more backups.'
          )
        }
      }
    }).catch(async (error: unknown) => {
      await target?.discard(mayContinueAfter(cancellation.reason(error)))
      throw error
    })
  }, environmentOf).catch((error) => Promise.reject(cancellation.reason(error)))
}
