// Disk: asynchronous file operations on a native file system, run by an executor. All files are accessed through it.

import { constants } from 'node:os'
import native from '#native'
import { FailedAssertion } from '../base/assert.ts'
import { nativeCode, toVarveError, VarveError } from '../base/errors.ts'
import { checkPermission } from '../base/permissions.ts'
import { refuseUrl } from '../base/urls.ts'
import type { DataKey } from './data-key.ts'
import { outcome } from './jobs.ts'
import { resultOf, startTask, type Task } from './tasks.ts'

export type Stat = native.Stat

export class Disk {
  readonly fs: native.FileSystem
  readonly executor: native.Executor
  /** The same files with the bytes that they have on disk. Unless this disk is encrypted, it is this disk. */
  readonly stored: Disk
  #key: DataKey | undefined

  constructor(fs: native.FileSystem, executor: native.Executor, stored?: Disk) {
    this.fs = fs
    this.executor = executor
    this.stored = stored ?? this
  }

  /** Returns a disk that encrypts these files, and takes the place of this one. It opens no data before `useKey`. */
  encrypted(): Disk {
    return new Disk(native.encryptedFileSystem(this.stored.fs), this.executor, this.stored)
  }

  get key(): DataKey | undefined {
    return this.#key
  }

  /** Applies to the files that are opened from here on. REQUIRES: the disk is encrypted. */
  useKey(key: DataKey): void {
    native.setFileKey(this.fs, key.secret, key.line)
    this.#key = key
  }

  /** Calls `use` with a disk that has the same files under this key, or plain. */
  async withKey<Result>(key: DataKey | undefined, use: (disk: Disk) => Promise<Result>): Promise<Result> {
    if (key === undefined) return use(this.stored)
    const disk = this.encrypted()
    try {
      disk.useKey(key)
      return await use(disk)
    } finally {
      native.release(disk.fs)
    }
  }

  /** The size on disk of a table with this size. */
  storedBytes(tableBytes: number): number {
    return this.stored === this ? tableBytes : native.pagedBytes(tableBytes)
  }

  /**
   * Returns an absolute path, which stays valid if the process changes its working directory. Refuses a URL, and
   * a path that the permission model does not let the process read.
   */
  absolute(path: string): string {
    refuseUrl(path)
    const absolute = callNative(() => native.makeAbsolute(this.fs, path))
    checkPermission('read', absolute)
    return absolute
  }

  /**
   * Opens a directory and returns a Disk that is bound to it. Paths below the given absolute path lead to the opened
   * directory, even if it is renamed or replaced later. The caller has to release the result.
   */
  async hold(directory: string): Promise<Disk> {
    return new Disk(await outcome(native.holdDirectory(this.executor, this.fs, directory)), this.executor)
  }

  /** Closes the directory that `hold` opened. */
  release(): void {
    native.release(this.fs)
    if (this.stored !== this) this.stored.release()
  }

  readFile(path: string, bytesMax = 1 << 30): Promise<Buffer> {
    return outcome(native.readFile(this.executor, this.fs, path, bytesMax))
  }

  /** `readFile` that blocks. */
  readFileNow(path: string, bytesMax = 1 << 30): Buffer {
    return callNative(() => native.readFileNow(this.fs, path, bytesMax))
  }

  /** `list` that blocks. */
  listNow(path: string): string[] {
    return callNative(() => native.listNow(this.fs, path))
  }

  /** A part of a file. It is shorter than `bytesMax` only at the end of the file. */
  readRange(path: string, offset: number, bytesMax: number): Promise<Buffer> {
    return outcome(native.readRange(this.executor, this.fs, path, offset, bytesMax))
  }

  /**
   * Creates or replaces a file. Resolves when its content is on disk. Its name is durable once the directory is synced.
   */
  writeFile(path: string, bytes: Uint8Array): Promise<void> {
    return outcome(native.writeFile(this.executor, this.fs, path, bytes))
  }

  rename(from: string, to: string): Promise<void> {
    return outcome(native.rename(this.executor, this.fs, from, to))
  }

  unlink(path: string): Promise<void> {
    return outcome(native.unlink(this.executor, this.fs, path))
  }

  /** Creates a hard link on `target`. It is durable once the directory is synced. */
  link(from: string, target: Disk, to: string): Promise<void> {
    return outcome(native.link(this.executor, this.fs, from, target.fs, to))
  }

  checksumFile(path: string, signal?: AbortSignal): Promise<native.FileSum> {
    return outcome(native.checksumFile(this.executor, this.fs, path), signal)
  }

  /**
   * Copies a file to `target` and returns the checksum of the bytes that were read. Resolves when the content is on
   * disk. The name is durable once the directory is synced.
   */
  copyFile(from: string, target: Disk, to: string, signal?: AbortSignal): Promise<native.FileSum> {
    return outcome(native.copyFile(this.executor, this.fs, from, target.fs, to), signal)
  }

  makeDirectory(path: string): Promise<void> {
    return outcome(native.makeDirectory(this.executor, this.fs, path))
  }

  removeDirectory(path: string): Promise<void> {
    return outcome(native.removeDirectory(this.executor, this.fs, path))
  }

  syncDirectory(path: string): Promise<void> {
    return outcome(native.syncDirectory(this.executor, this.fs, path))
  }

  list(path: string): Promise<string[]> {
    return outcome(native.list(this.executor, this.fs, path))
  }

  stat(path: string): Promise<Stat> {
    return outcome(native.stat(this.executor, this.fs, path))
  }

  /** undefined if nothing exists at the path. */
  statIfThere(path: string): Promise<Stat | undefined> {
    return startTask(this.#statIfThere(path))
  }

  *#statIfThere(path: string): Task<Stat | undefined> {
    try {
      return yield* resultOf(this.stat(path))
    } catch (error) {
      if (isNotFound(error)) return undefined
      throw error
    }
  }

  space(path: string): Promise<native.DiskSpace> {
    return outcome(native.diskSpace(this.executor, this.fs, path))
  }

  freeBytes(path: string): Promise<number> {
    return startTask(this.#freeBytes(path))
  }

  *#freeBytes(path: string): Task<number> {
    return (yield* resultOf(this.space(path))).freeBytes
  }

  lock(path: string, exclusive: boolean, owner: string): Promise<native.Lock> {
    return outcome(native.lock(this.executor, this.fs, path, exclusive, owner))
  }

  /** Makes sure that the lock is in force. Rejects if the directory was removed or another process has taken it. */
  renewLock(lock: native.Lock): Promise<void> {
    return outcome(native.renewLock(this.executor, lock))
  }

  /** Appends to a file, which is created unless it `exists`. Resolves when all of its data is on disk. */
  append(path: string, exists: boolean, bytes: Uint8Array): Promise<void> {
    return startTask(this.#append(path, exists, bytes))
  }

  *#append(path: string, exists: boolean, bytes: Uint8Array): Task<void> {
    const file = yield* resultOf(outcome(native.openAppend(this.executor, this.fs, path, exists ? 0 : 1)))
    try {
      yield outcome(native.append(this.executor, file, bytes))
    } finally {
      native.release(file)
    }
  }

  /** Syncs the data of a file, whichever process has written it. Changes nothing, but needs the right to write. */
  syncFile(path: string): Promise<void> {
    return this.append(path, true, new Uint8Array(0))
  }

  describeSegment(path: string): Promise<string> {
    return outcome(native.describeSegment(this.executor, this.fs, path))
  }
}

export function isNotFound(error: unknown): boolean {
  return nativeCode(error) === 'NOT_FOUND'
}

const { EACCES, ELOOP, EMFILE, ENFILE, ENODEV, ENOENT, ENOTDIR, EPERM, EROFS, ESTALE } = constants.errno
const lasting = new Set<unknown>([EACCES, ELOOP, ENODEV, ENOENT, ENOTDIR, EPERM, EROFS, ESTALE])
lasting.delete(undefined) // Windows does not define ESTALE.

/**
 * Whether an operation failed for a permanent reason: the directory or a file was removed, the directory belongs to
 * another process, it is not writable, or an assertion has failed.
 */
export function isPermanent(error: unknown): boolean {
  if (error instanceof FailedAssertion || (error instanceof VarveError && error.code === 'VARVE_LOCKED')) return true
  if (nativeCode(error) === 'NOT_FOUND') return true
  return lasting.has(errnoOf(error))
}

/** Whether this process may not write a file, or the file system is read-only. */
export function isWriteDenied(error: unknown): boolean {
  const errno = errnoOf(error)
  return errno === EACCES || errno === EPERM || errno === EROFS
}

/** Whether a file could not be opened because the process or the system has too many open files. */
export function isOutOfDescriptors(error: unknown): boolean {
  const errno = errnoOf(error)
  return errno === EMFILE || errno === ENFILE
}

/** Whether the file system has no hard links, or the two paths are on different file systems. */
export function isLinkRefused(error: unknown): boolean {
  const { EXDEV, EMLINK, ENOSYS, EOPNOTSUPP, ENOTSUP } = constants.errno
  return [EXDEV, EPERM, EMLINK, ENOSYS, EOPNOTSUPP, ENOTSUP].includes(errnoOf(error) as number)
}

function errnoOf(error: unknown): unknown {
  const cause = error instanceof VarveError ? error.cause : error
  return (cause as { readonly errno?: unknown } | undefined)?.errno
}

/** Whether the disk is full. */
export function isFull(error: unknown): error is VarveError {
  return error instanceof VarveError && error.code === 'VARVE_DISK_FULL'
}

/** Whether disk space or descriptors were lacking. The operation may succeed later. */
export const isShortage = (error: unknown): boolean => isFull(error) || isOutOfDescriptors(error)

/** Runs a synchronous native call and converts its errors to VarveError. */
export function callNative<Result>(call: () => Result): Result {
  try {
    return call()
  } catch (error) {
    throw toVarveError(error)
  }
}
