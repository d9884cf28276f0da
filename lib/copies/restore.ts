// Restores a backup to a database in an empty or missing directory.
//
// The copied bytes are compared with the checksums of the catalogue. A backup in a directory is also verified before
// anything is written; one in a bucket is downloaded only once.

import { type BucketOptions, bucketOptionNames } from '../options/bucket.ts'
import { type Environment, realEnvironment } from '../options/options.ts'
import { bytesOf } from '../tree/version.ts'
import { catalogueOf } from './backups.ts'
import { Cancellation, type CopyOptions, checkOptions, checkPath, Progress } from './cancellation.ts'
import { versionOf } from './catalogue.ts'
import { withDisk } from './environment.ts'
import { Target } from './target.ts'
import { checkDestination, type Destination, withVault } from './vault.ts'

/** Options of `restore`. */
export interface RestoreOptions extends CopyOptions, BucketOptions {
  /** The number of the backup. Default: the newest backup. */
  readonly backup?: number
}

/** The result of `restore`. */
export interface Restored {
  /** The number of the backup. */
  readonly id: number
  readonly tables: number
  readonly bytes: number
  /** The database contains all writes up to this sequence. */
  readonly sequence: number
}

/**
 * Creates a database from a backup. `dest` is the directory or URL of the backups, and `directory` the directory for the
 * database, which must be empty or missing. A damaged backup leaves nothing there.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_CORRUPTION, VARVE_INVALID_ARGUMENT, VARVE_LOCKED, VARVE_DISK_FULL,
 * VARVE_ABORTED, VARVE_BUCKET, VARVE_ENCRYPTION_KEY
 * @example
 * import { open, restore } from 'varve'
 * await restore('./backups', './restored')
 * const db = await open('./restored')
 */
export async function restore(dest: string, directory: string, options: RestoreOptions = {}): Promise<Restored> {
  return restoreIn(dest, directory, options, realEnvironment)
}

/**
 * `restore` with a file system and executor that the caller provides.
 * @internal
 */
export async function restoreIn(
  dest: Destination,
  directory: string,
  options: RestoreOptions,
  environmentOf: () => Environment
): Promise<Restored> {
  checkDestination('restore', dest)
  checkPath('restore', directory)
  checkOptions('restore', options, ['backup', ...bucketOptionNames])
  const cancellation = new Cancellation('The restore', options.signal)
  cancellation.check()
  return withDisk(async (disk, environment) => {
    const path = disk.absolute(directory)
    return withVault(disk, dest, 'read', options, async (vault) => {
      const catalogue = catalogueOf(vault.place, await vault.list(), options.backup)
      const bytes = bytesOf(catalogue.tables.map(({ table }) => table))
      const progress = new Progress(vault.isLocal ? bytes * 2 : bytes, options)
      if (vault.isLocal) await vault.restoreTables(catalogue, undefined, progress, cancellation)
      const target = await Target.make(disk, path, 'restore')
      try {
        await vault.restoreTables(catalogue, target, progress, cancellation)
        await target.finish(versionOf(catalogue), environment.random(16))
      } catch (error) {
        await target.discard()
        throw error
      }
      return { id: catalogue.id, tables: catalogue.tables.length, bytes, sequence: catalogue.flushed.sequence }
    })
  }, environmentOf).catch((error) => Promise.reject(cancellation.reason(error)))
}
