// Creates and locks the directory of a database.

import { hostname } from 'node:os'
import native from '#native'
import { sleep } from '../base/clock.ts'
import { invalid, lockAdvice, VarveError } from '../base/errors.ts'
import { checkPermission } from '../base/permissions.ts'
import { keepAliveTimers, timers } from '../base/timers.ts'
import { join, lockName, parentOf } from './files.ts'
import { type Disk, isNotFound } from './fs.ts'
import { together } from './together.ts'

/**
 * Creates the directory and its missing parents, and syncs each new name. Returns the paths that were created,
 * outermost first.
 */
export async function makeDirectories(disk: Disk, directory: string): Promise<string[]> {
  checkPermission('write', directory)
  return makeWithParents(disk, directory)
}

async function makeWithParents(disk: Disk, directory: string): Promise<string[]> {
  const parent = parentOf(directory)
  const make = () => together([disk.makeDirectory(directory), disk.syncDirectory(parent)])
  const made = await make().then(
    () => [],
    async (error: unknown) => {
      if (!isNotFound(error) || parent === directory) throw error
      const parents = await makeWithParents(disk, parent)
      await make()
      return parents
    }
  )
  return [...made, directory]
}

export const noDatabase = (directory: string): VarveError =>
  new VarveError('VARVE_NOT_FOUND', `There is no database in ${directory}.`, { file: directory })

export const incompleteRestore = (directory: string): VarveError =>
  new VarveError(
    'VARVE_NOT_FOUND',
    `The restore into ${directory} is not complete. Repeat it, or open the directory with archive.restoreIfMissing. To give it up, empty the directory.`,
    { file: directory }
  )

const lockPauseMs = 10

/**
 * Locks an existing directory, and waits up to `timeoutMs` for that. The error VARVE_LOCKED names the process that holds
 * it. Locks that are not exclusive are shared among readers.
 */
export async function lockDirectory(
  disk: Disk,
  directory: string,
  exclusive: boolean,
  timeoutMs = 0
): Promise<native.Lock> {
  if (exclusive) checkPermission('write', directory)
  const owner = `process ${process.pid} on ${hostname()}`
  const endMs = timers.monotonicMs() + timeoutMs
  for (;;) {
    const isLast = timers.monotonicMs() >= endMs
    try {
      return await disk.lock(join(directory, lockName), exclusive, owner)
    } catch (error) {
      if (!(error instanceof VarveError) || error.code !== 'VARVE_LOCKED') throw error
      if (isLast) throw locked(directory, error)
    }
    await sleep(keepAliveTimers, Math.min(lockPauseMs, timeoutMs))
  }
}

function locked(directory: string, cause: VarveError): VarveError {
  const holder = String((cause.cause as Error | undefined)?.message ?? 'another process')
  const text = `${directory} is open already, by ${holder}. Close it there first.${lockAdvice}`
  return new VarveError('VARVE_LOCKED', text, { cause, file: directory })
}

export const releaseLock = (lock: native.Lock): void => native.release(lock)

/**
 * Removes LOCK and releases it. On POSIX systems the file is removed first, because another process could lock it as
 * soon as it is released. Windows refuses to remove a locked file, so there the lock is released first. If another
 * process locks the file in between, Windows also refuses to remove it.
 */
export async function removeLock(disk: Disk, directory: string, lock: native.Lock): Promise<void> {
  const isWindows = process.platform === 'win32'
  const remove = () => disk.unlink(join(directory, lockName)).catch(() => undefined)
  if (!isWindows) await remove()
  native.release(lock)
  if (isWindows) await remove()
}

/**
 * Throws if the argument is not a valid path. `what` is the name of the call.
 * @internal
 */
export function checkPath(what: string, path: unknown): asserts path is string {
  if (typeof path !== 'string' || path === '') throw invalid(`${what} takes the path of a directory.`)
  if (path.includes('\0')) throw invalid('A path must not contain a null character.')
}
