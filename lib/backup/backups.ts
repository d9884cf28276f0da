// The public functions for backups and archives. Their code is loaded at the first call.

import { storedKey } from '../bytes/codec.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import {
  type CopiesEncryption,
  encryptionOfAny,
  listAny,
  planOfAny,
  pruneAny,
  restoreAny,
  spansOfAny,
  verifyAny
} from './archive/calls.ts'
import { checkUnused } from './archive/restore/unused.ts'
import type { ArchiveSpan } from './archive/types.ts'
import type {
  BackupInfo,
  ListBackupsOptions,
  Pruned,
  PruneOptions,
  VerifiedBackup,
  VerifyBackupOptions
} from './copies/backups.ts'
import { withDisk } from './copies/environment.ts'
import { refusePlainCopy } from './copies/plain-copies.ts'
import type { Restored, RestoreOptions } from './copies/restore.ts'

/**
 * Creates a database from a backup. `dest` is the directory or URL of the backups, and `directory` the directory for the
 * database, which must be empty or missing. A damaged backup leaves nothing there. From an archive, it restores the
 * newest moment, or that of the option `time` or `sequence`. After VARVE_BUCKET or a crash, the same call continues with
 * the tables that have arrived. If `dest` has backups of several databases, it lists them in an error unless `backup`
 * chooses one.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_CORRUPTION, VARVE_INVALID_ARGUMENT, VARVE_LOCKED, VARVE_DISK_FULL,
 * VARVE_ABORTED, VARVE_BUCKET, VARVE_ENCRYPTION_KEY
 * @example
 * import { open, restore } from 'varve'
 * await restore('./backups', './restored')
 * const db = await open('./restored')
 */
export async function restore(dest: string, directory: string, options: RestoreOptions = {}): Promise<Restored> {
  return restoreAny(dest, directory, options)
}

/** Like `restore`, but copies only the tables that one record of the system space needs. @internal */
export async function restoreSystemRecord(
  dest: string,
  directory: string,
  key: string,
  options: RestoreOptions
): Promise<Restored> {
  return restoreAny(dest, directory, options, storedKey(systemSpace, Buffer.from(key)))
}

/** The backup with which `restore` would begin, and its size. The log of an archive only adds to that. @internal */
export function planRestore(dest: string, options: RestoreOptions): Promise<Pick<Restored, 'id' | 'bytes'>> {
  return planOfAny(dest, options)
}

/** Resolves to undefined if the place has no readable copy. @internal */
export function encryptionOfCopies(dest: string, options: ListBackupsOptions): Promise<CopiesEncryption | undefined> {
  return encryptionOfAny(dest, options)
}

/** Rejects if `open` would refuse to create a database beside this archive. @internal */
export function checkArchiveUnused(dest: string, directory: string, options: ListBackupsOptions): Promise<void> {
  return checkUnused({ ...options, url: dest }, directory)
}

/** `refusePlainCopy` for the directory of a database without a key. @internal */
export function refusePlainCopyOf(directory: string, place: string): Promise<void> {
  return withDisk((disk) => refusePlainCopy({ disk, directory: disk.absolute(directory) }, place))
}

/**
 * Lists the backups in the directory or bucket `dest`, the oldest first. Those of an archive are its bases.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_BUCKET, VARVE_ENCRYPTION_KEY
 * @example
 * import { backups } from 'varve'
 * for (const { id, createdMs, bytes } of await backups('./backups')) console.log(id, new Date(createdMs), bytes)
 */
export async function backups(dest: string, options: ListBackupsOptions = {}): Promise<BackupInfo[]> {
  return listAny(dest, options)
}

/**
 * Verifies every byte of the backups in the directory or bucket `dest`. If there is damage, the call does not reject;
 * the result reports the damage. In an archive it also verifies the log. With `storageKey`, it rejects unless the keys
 * open all of the intact copies.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_LOCKED, VARVE_ABORTED, VARVE_BUCKET, VARVE_ENCRYPTION_KEY
 * @example
 * import { verifyBackup } from 'varve'
 * const { ok, files } = await verifyBackup('./backups')
 * if (!ok) console.log(files.filter((file) => !file.ok))
 */
export async function verifyBackup(dest: string, options: VerifyBackupOptions = {}): Promise<VerifiedBackup> {
  return verifyAny(dest, options)
}

/**
 * Removes backups from the directory or bucket `dest`, and the table files that no remaining backup needs. With the
 * option `keep`, each database keeps its own backups, and those whose description is unreadable are never removed; with
 * `remove` they can be. As long as there is such a backup, no table file is removed, because the backup may need any of
 * them. An archive also loses the log before its oldest remaining base.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_LOCKED, VARVE_INVALID_ARGUMENT, VARVE_BUCKET, VARVE_ENCRYPTION_KEY
 * @example
 * import { pruneBackups } from 'varve'
 * const { removed, bytes } = await pruneBackups('./backups', { keep: 7 })
 */
export async function pruneBackups(dest: string, options: PruneOptions): Promise<Pruned> {
  return pruneAny(dest, options)
}

/**
 * Lists the spans of an archive that `restore` can reach, the oldest first. Plain backups have none.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_CORRUPTION, VARVE_BUCKET, VARVE_ENCRYPTION_KEY
 * @example
 * import { archiveSpans } from 'varve'
 * for (const { first, last } of await archiveSpans('./backups')) console.log(first.timeMs, last.timeMs)
 */
export async function archiveSpans(dest: string, options: ListBackupsOptions = {}): Promise<ArchiveSpan[]> {
  return spansOfAny(dest, options)
}
