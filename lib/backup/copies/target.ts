// Target: turns an empty or missing directory into a database.
//
//   lock → tables (written by the caller) → IDENTITY → manifest → sync → CURRENT → sync
//
// The directory is a database only once CURRENT exists, so `open` refuses the incomplete files that a crash leaves
// behind. The copy is a separate database: it has its own identity, and its log begins after the last write in its
// tables.

import native from '#native'
import { invalid } from '../../base/errors.ts'
import { lockDirectory, makeDirectories, removeLock } from '../../disk/directory.ts'
import { currentName, identityName, join, lockName, manifestName, tableName, temporaryName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { writeIdentity } from '../../disk/identity.ts'
import { refuseOtherStore } from '../../disk/other-stores.ts'
import { lineageOfCopy } from '../../engine/tree/lineage.ts'
import { encodeState, putInForce } from '../../engine/tree/manifest.ts'
import { type TableFile, type Version, withoutMembership } from '../../engine/tree/version.ts'

/**
 * The version of a checkpoint or backup. A copy is an independent database, even that of a member. It has no log, so no
 * record above the flushed ones can be missing.
 */
export function versionOfCopy(version: Version): Version {
  const { levels, flushed, options, allowsCollections } = version
  const lineage = lineageOfCopy(version)
  return {
    levels,
    flushed: withoutMembership(flushed),
    syncedIndex: flushed.index,
    options,
    lineage,
    allowsCollections
  }
}

const manifestNumberOf = ({ levels }: Version): number => 1 + Math.max(0, ...levels.flat().map(({ number }) => number))

/** Makes a locked directory with the tables of this version a database. */
export async function finishCopy(disk: Disk, directory: string, version: Version, identity: Uint8Array): Promise<void> {
  const number = manifestNumberOf(version)
  await writeIdentity(disk, directory, identity)
  await disk.writeFile(join(directory, manifestName(number)), encodeState(versionOfCopy(version), number + 1))
  await putInForce(disk, directory, manifestName(number))
}

export class Target {
  readonly directory: string
  /** The disk that is bound to the directory. */
  readonly disk: Disk
  readonly #lock: native.Lock
  readonly #made: MadeDirectories
  readonly #names: string[] = []

  private constructor(disk: Disk, lock: native.Lock, made: MadeDirectories) {
    this.disk = disk
    this.directory = made.directory
    this.#made = made
    this.#lock = lock
  }

  /**
   * Creates the directory, or takes over an empty one. The path must be absolute. `what` is the name of the call, for
   * errors.
   */
  static async make(outside: Disk, directory: string, what: string): Promise<Target> {
    await refuseOtherStore(outside, directory)
    const isThere = (await outside.statIfThere(directory)) !== undefined
    const made = { outside, directory, paths: isThere ? [] : await makeDirectories(outside, directory) }
    let disk: Disk | undefined
    let target: Target | undefined
    try {
      disk = await outside.hold(directory)
      target = new Target(disk, await lockDirectory(disk, directory, true), made)
      await target.#checkEmpty(what)
      return target
    } catch (error) {
      if (target !== undefined) await removeLock(target.disk, directory, target.#lock)
      if (disk !== undefined) await releaseAndRemove(disk, made)
      throw error
    }
  }

  async #checkEmpty(what: string): Promise<void> {
    // LOCK exists because the directory is locked. A failed copy may also have left it.
    const names = (await this.disk.list(this.directory)).filter((name) => name !== lockName)
    const [first] = names
    if (first === undefined) return
    const rest = names.length > 1 ? ` and ${names.length - 1} more` : ''
    throw invalid(`${what} needs a directory that is empty or missing; ${this.directory} holds ${first}${rest}.`)
  }

  /** The path for a table. `discard` removes it. */
  pathOf(table: Pick<TableFile, 'number'>): string {
    const name = tableName(table.number)
    this.#names.push(name)
    return join(this.directory, name)
  }

  /** Makes the directory a database with this version, and releases it. */
  async finish(version: Version, identity: Uint8Array): Promise<void> {
    const { disk } = this
    const name = manifestName(manifestNumberOf(version))
    this.#names.push(identityName, name, temporaryName(identityName), temporaryName(currentName))
    await finishCopy(disk, this.directory, version, identity)
    native.release(this.#lock)
    disk.release()
  }

  /** Removes all created files, as far as possible. Called after a failure. */
  async discard(): Promise<void> {
    const { disk } = this
    try {
      // Without CURRENT the directory is no database. If CURRENT cannot be removed, the other files stay too, so that
      // the database remains complete.
      const current = join(this.directory, currentName)
      if ((await disk.statIfThere(current)) !== undefined) await disk.unlink(current)
      for (const name of this.#names) await disk.unlink(join(this.directory, name)).catch(() => undefined)
    } catch {
      // The caller reports the error that led here.
    }
    await removeLock(disk, this.directory, this.#lock)
    await releaseAndRemove(disk, this.#made)
  }
}

interface MadeDirectories {
  readonly outside: Disk
  readonly directory: string
  /** The directories that were created, outermost first. */
  readonly paths: readonly string[]
}

// Releases the directory, because Windows refuses to remove an open directory. Then removes the directories that `make`
// has created and that are empty. Removes nothing if another directory has taken the path meanwhile.
async function releaseAndRemove(disk: Disk, { outside, directory, paths }: MadeDirectories): Promise<void> {
  const [mine, there] = await Promise.all([disk, outside].map((one) => one.stat(directory).catch(() => undefined)))
  disk.release()
  if (mine === undefined || mine.inode !== there?.inode || mine.device !== there.device) return
  for (const path of [...paths].reverse()) await outside.removeDirectory(path).catch(() => undefined)
}
