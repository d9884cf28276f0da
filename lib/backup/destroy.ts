// Removes the files of a closed database, and its archive.

import { checkArguments } from '../base/arguments.ts'
import { VarveError } from '../base/errors.ts'
import { checkPermission } from '../base/permissions.ts'
import { checkPath, lockDirectory, removeLock } from '../disk/directory.ts'
import {
  clusterFileName,
  isGuardName,
  isSocketName,
  join,
  keyNames,
  migrationLockName,
  parseName,
  positionName,
  withoutUsersKey
} from '../disk/files.ts'
import type { Disk } from '../disk/fs.ts'
import { refuseOtherStore } from '../disk/other-stores.ts'
import type { ArchiveOptions } from '../options/archive.ts'
import { removeArchive } from './archive/remove.ts'
import { withDisk } from './copies/environment.ts'

/** Options of `destroy`. */
export interface DestroyOptions {
  /**
   * The option `archive` of the database. That archive is removed first, for good, and also if the directory is missing.
   * No database may be writing to it. Default: an archive stays.
   */
  readonly archive?: ArchiveOptions | undefined
}

/**
 * Removes a database, which must be closed, and its directory unless that has other files, such as backups. The directory
 * may be missing. After a failure, repeat the call.
 *
 * @throws VarveError: VARVE_LOCKED, VARVE_MEMBER, VARVE_OTHER_STORE, VARVE_IO_ERROR, VARVE_BUCKET,
 * VARVE_INVALID_ARGUMENT, VARVE_ARCHIVE_CONFLICT
 * @example
 * import { destroy } from 'varve'
 * await destroy('./data')
 */
export async function destroy(directory: string, options?: DestroyOptions, ...further: []): Promise<void> {
  checkArguments({ call: 'destroy', names: ['archive'], takesIndex: true }, options, ...further)
  checkPath('destroy', directory)
  await withDisk(async (disk) => {
    const path = disk.absolute(directory)
    checkPermission('write', path)
    await refuseOtherStore(disk, path)
    const archive = options?.archive
    const removeCopies = async (): Promise<void> =>
      archive === undefined ? undefined : removeArchive(disk, path, archive)
    if ((await disk.statIfThere(path)) === undefined) return removeCopies()
    await (filesOf(await disk.list(path)).length > 0 ? removeFiles(disk, path, removeCopies) : removeCopies())
    if ((await disk.list(path)).length === 0) await disk.removeDirectory(path).catch(() => undefined)
  })
}

// The data goes before CURRENT, and CURRENT before the manifest. So after an interruption `open` reports damage, and
// does not show a part of the entries. The copies of the key line go last.
const order = ['table', 'wal', 'current']

function filesOf(names: readonly string[]): string[] {
  const rankOf = (name: string): number =>
    order.indexOf(parseName(name).kind) + 1 || order.length + 2 + keyNames.indexOf(name)
  return withoutUsersKey(names)
    .filter(
      (name) =>
        isSocketName(name) ||
        isGuardName(name) ||
        name === positionName ||
        name === migrationLockName ||
        !['foreign', 'lock'].includes(parseName(name).kind)
    )
    .sort((a, b) => rankOf(a) - rankOf(b))
}

/** `first` runs under the lock, so that no `open` can restore or continue the archive meanwhile. */
async function removeFiles(disk: Disk, directory: string, first: () => Promise<void>): Promise<void> {
  if ((await disk.statIfThere(join(directory, clusterFileName))) !== undefined) {
    const text = `${directory} belongs to a member of a cluster. Run varve cluster remove, then delete the directory.`
    throw new VarveError('VARVE_MEMBER', text, { file: directory })
  }
  const lock = await lockDirectory(disk, directory, true)
  try {
    await first()
    for (const name of filesOf(await disk.list(directory))) await disk.unlink(join(directory, name))
    await disk.syncDirectory(directory)
  } finally {
    await removeLock(disk, directory, lock)
  }
}
