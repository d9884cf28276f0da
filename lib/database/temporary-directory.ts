// TemporaryDirectory: a directory that only this user can read. If its process dies, the creation of a later one in the
// same parent removes it.
//
//   varve-temporary-XXXXXX/LOCK    locked while the directory is in use; a lock also works across containers
//   varve-temporary-XXXXXX/data/   created after the lock is taken, and removed before LOCK
//
// So `data` beside a free LOCK is abandoned, unless it is a database that another process has locked. A directory
// without `data` may be just beginning.

import { rmSync } from 'node:fs'
import { lstat, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { withDisk } from '../backup/copies/environment.ts'
import { noop } from '../base/empty.ts'
import { messageOf, VarveError } from '../base/errors.ts'
import { checkPermission } from '../base/permissions.ts'
import { lockDirectory, releaseLock } from '../disk/directory.ts'
import { lockName } from '../disk/files.ts'
import { systemClock } from '../options/options.ts'

const prefix = 'varve-temporary-'
const dataName = 'data'
/** After this time, a directory without `data` counts as abandoned. */
const beginningMsMax = 3_600_000
const removal = { recursive: true, force: true, maxRetries: 3 } as const

/** The roots that this thread uses. A sweep need not try their locks. */
const inUse = new Set<string>()

/** @internal */
export class TemporaryDirectory {
  /** It is empty at first. */
  readonly path: string
  readonly #root: string
  #unlock: () => void

  private constructor(root: string, unlock: () => void) {
    this.path = join(root, dataName)
    this.#root = root
    this.#unlock = unlock
    inUse.add(root)
  }

  static async create(parent: string = tmpdir()): Promise<TemporaryDirectory> {
    const absolute = resolve(parent)
    checkPermission('read', absolute)
    checkPermission('write', absolute)
    await TemporaryDirectory.#sweep(absolute)
    let root: string | undefined
    let directory: TemporaryDirectory | undefined
    try {
      root = await mkdtemp(join(absolute, prefix))
      directory = new TemporaryDirectory(root, await lock(root).catch(unlockedWithoutAddon))
      await mkdir(directory.path, 0o700)
      return directory
    } catch (error) {
      if (root !== undefined) (directory ?? new TemporaryDirectory(root, noop)).removeNow()
      throw error
    }
  }

  /** The `parent` that `create` was given, from the `path` of its result. */
  static parentOf(path: string): string {
    return resolve(path, '..', '..')
  }

  /** What cannot be listed or removed stays for a later sweep. */
  static async #sweep(parent: string): Promise<void> {
    for (const name of await readdir(parent).catch(() => [])) {
      if (!name.startsWith(prefix) || inUse.has(join(parent, name))) continue
      await TemporaryDirectory.#removeIfAbandoned(join(parent, name)).catch(noop)
    }
  }

  static async #removeIfAbandoned(root: string): Promise<void> {
    const stat = await lstat(root)
    // On Windows each user has a temporary directory of their own.
    if (!stat.isDirectory() || stat.uid !== (process.geteuid?.() ?? stat.uid)) return
    const names = await readdir(root)
    const isCandidate = names.includes(dataName)
      ? names.includes(lockName)
      : names.every((name) => name === lockName) && systemClock() - stat.mtimeMs > beginningMsMax
    if (!isCandidate) return
    const directory = new TemporaryDirectory(root, await lock(root))
    try {
      await checkUnlocked(directory.path)
      await directory.remove()
    } finally {
      directory.#release()
    }
  }

  /** Idempotent. */
  async remove(): Promise<void> {
    // `removeNow` tries again, and reports an error.
    await rm(this.path, removal).catch(noop)
    this.removeNow()
  }

  /** `remove` that blocks. */
  removeNow(): void {
    try {
      removeAll(this.path)
    } finally {
      // Windows refuses to remove a locked file.
      this.#release()
    }
    removeAll(this.#root)
  }

  #release(): void {
    this.#unlock()
    this.#unlock = noop
    inUse.delete(this.#root)
  }
}

/** Resolves to the function that unlocks. */
async function lock(root: string): Promise<() => void> {
  const held = await withDisk((disk) => lockDirectory(disk, root, true))
  return () => releaseLock(held)
}

/** Rejects if `data` is a database that is open. */
async function checkUnlocked(data: string): Promise<void> {
  const [directory, file] = await Promise.all([data, join(data, lockName)].map((path) => lstat(path).catch(noop)))
  if (directory?.isDirectory() !== true || file?.isFile() !== true) return
  const unlock = await lock(data)
  unlock()
}

// The command line can import into a server without the addon. No sweep touches its directory, which has no LOCK.
function unlockedWithoutAddon(error: unknown): () => void {
  if (error instanceof VarveError && error.code === 'VARVE_NATIVE_UNAVAILABLE') return noop
  throw error
}

// At an exit, the threads of a database may still add files. The retries of rmSync do not list the directory again.
function removeAll(path: string, attempts = 10): void {
  try {
    rmSync(path, removal)
  } catch (error) {
    if (attempts === 1 || (error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error
    removeAll(path, attempts - 1)
  }
}

/** `TemporaryDirectory.create` for a database, with the errors of `open`. @internal */
export function directoryForDatabase(): Promise<TemporaryDirectory> {
  return TemporaryDirectory.create().catch((cause: unknown) => {
    if (cause instanceof VarveError) throw cause
    const code = (cause as NodeJS.ErrnoException).code === 'ENOSPC' ? 'VARVE_DISK_FULL' : 'VARVE_IO_ERROR'
    const text = `A temporary database cannot be created in ${tmpdir()}: ${messageOf(cause)}. TMPDIR names another directory for it.`
    throw new VarveError(code, text, { cause, file: tmpdir() })
  })
}
