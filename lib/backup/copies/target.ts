// Target: turns an empty or missing directory into a database.
//
//   lock → tables (written by the caller) → (KEY) → IDENTITY → manifest → sync → CURRENT → sync
//
// The directory is a database only once CURRENT exists, so `open` refuses the incomplete files that a crash leaves
// behind. The copy is a separate database: it has its own identity, and its log begins after the last write in its
// tables. A restore marks its files with RESTORE.tmp, so that the next one may continue with its tables
// (restored-tables.ts). That file is empty, or has the key line of a data key that the restore has made.

import native from '#native'
import { invalid, VarveError } from '../../base/errors.ts'
import { limitAccess } from '../../disk/access.ts'
import { refuseBuildOutput } from '../../disk/build-output.ts'
import { type DataKey, type Random, wrappedAtStart } from '../../disk/data-key.ts'
import { lockDirectory, makeDirectories, removeLock } from '../../disk/directory.ts'
import {
  currentName,
  identityName,
  isIgnorable,
  join,
  keyName,
  keyNames,
  manifestName,
  parseName,
  restoringName,
  tableName,
  temporaryName,
  withoutUsersKey
} from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { writeIdentity } from '../../disk/identity.ts'
import { renewKeyCopies } from '../../disk/key-files.ts'
import { refuseOtherStore } from '../../disk/other-stores.ts'
import { inTurns } from '../../disk/steps.ts'
import { lineageOfCopy } from '../../engine/tree/lineage.ts'
import { encodeStateSteps, putInForce } from '../../engine/tree/manifest.ts'
import { lastNumberOf, type TableFile, type Version, withoutMembership } from '../../engine/tree/version.ts'
import type { Catalogue } from './catalogue.ts'
import type { Keyring } from './keyring.ts'
import type { TakeoverOption } from './takeover.ts'

/**
 * The version of a checkpoint or backup. A copy is an independent database, even that of a member. It has no log, so no
 * record above the flushed ones can be missing.
 */
export function versionOfCopy(version: Version, { takeOverArchive = false }: TakeoverOption = {}): Version {
  const { levels, flushed, options, timeAnchor, dataFormat } = version
  const lineage = lineageOfCopy(version, takeOverArchive)
  return {
    levels,
    flushed: withoutMembership(flushed),
    syncedIndex: flushed.index,
    options,
    lineage,
    timeAnchor,
    dataFormat
  }
}

const manifestNumberOf = ({ levels }: Version): number => 1 + lastNumberOf(levels)

/** Makes a locked directory with the tables of this version a database. */
export async function finishCopy(disk: Disk, directory: string, version: Version, identity: Uint8Array): Promise<void> {
  const number = manifestNumberOf(version)
  if (disk.key !== undefined) await renewKeyCopies(disk, directory)
  await writeIdentity(disk, directory, identity)
  await disk.writeFile(join(directory, manifestName(number)), await inTurns(encodeStateSteps(version, number + 1)))
  await putInForce(disk, directory, manifestName(number))
}

const isRestored = (name: string): boolean =>
  name !== restoringName && !['foreign', 'lock'].includes(parseName(name).kind)

const isTable = (name: string): boolean => parseName(name).kind === 'table'

/** Removes the files of an incomplete restore, except RESTORE.tmp. Returns whether it has kept a table. */
async function removeRestored(disk: Disk, directory: string, keepsTables: boolean): Promise<boolean> {
  const all = withoutUsersKey(await disk.list(directory)).filter(isRestored)
  const names = all.filter((name) => !(keepsTables && isTable(name)))
  if (names.includes(currentName)) {
    await disk.unlink(join(directory, currentName))
    await disk.syncDirectory(directory)
  }
  for (const name of names) if (name !== currentName) await disk.unlink(join(directory, name))
  await disk.syncDirectory(directory)
  return names.length < all.length
}

/** REQUIRES: the directory is locked, and has no data but that of an incomplete restore. */
export async function beginRestore(disk: Disk, directory: string): Promise<void> {
  const mark = join(directory, restoringName)
  if ((await disk.stored.statIfThere(mark)) === undefined) await disk.stored.writeFile(mark, new Uint8Array(0))
  await removeRestored(disk, directory, true)
}

/** Cleans up after a restore that has not ended. The directory stays marked as long as it has tables. */
export async function leaveRestore(disk: Disk, directory: string, keepsTables: boolean): Promise<void> {
  if (!(await removeRestored(disk, directory, keepsTables))) await disk.unlink(join(directory, restoringName))
}

/** Whether a restore that has failed with this error keeps its tables for the next attempt. */
export const mayContinueAfter = (error: unknown): boolean =>
  error instanceof VarveError && ['VARVE_BUCKET', 'VARVE_ARCHIVE_CONFLICT'].includes(error.code)

interface RestoreKeys {
  readonly keyring: Keyring
  readonly catalogue: Catalogue
  readonly random: Random
}

/** The data key of a restore that has begun. A new one is stored, because the next attempt needs it for the tables. */
export async function keyOfRestore(
  { stored }: Disk,
  directory: string,
  { keyring, catalogue, random }: RestoreKeys
): Promise<DataKey | undefined> {
  const mark = join(directory, restoringName)
  const begun = wrappedAtStart(await stored.readFile(mark), mark)
  const key = keyring.keyOfRestored(catalogue, random, begun)
  if (key !== undefined && ![begun, catalogue.dataKey?.wrapped].includes(key.wrapped))
    await stored.writeFile(mark, key.line)
  return key
}

export class Target {
  readonly directory: string
  /** The disk that is bound to the directory. */
  disk: Disk
  readonly #lock: native.Lock
  readonly #made: MadeDirectories
  readonly #names: string[] = []
  #isRestore = false

  private constructor(disk: Disk, lock: native.Lock, made: MadeDirectories) {
    this.disk = disk
    this.directory = made.directory
    this.#made = made
    this.#lock = lock
  }

  /**
   * Creates the directory, or takes over an empty one. The path must be absolute. `what` is the name of the call, for
   * errors. With a key, the database is encrypted.
   */
  static async make(outside: Disk, directory: string, what: 'restore' | 'checkpoint', key?: DataKey): Promise<Target> {
    await refuseOtherStore(outside, directory)
    const isThere = (await outside.statIfThere(directory)) !== undefined
    const made = { outside, directory, paths: isThere ? [] : await makeDirectories(outside, directory) }
    let disk: Disk | undefined
    let target: Target | undefined
    try {
      disk = await outside.hold(directory)
      if (key !== undefined) {
        disk = disk.encrypted()
        disk.useKey(key)
      }
      target = new Target(disk, await lockDirectory(disk, directory, true), made)
      await target.#checkEmpty(what)
      return target
    } catch (error) {
      if (target !== undefined) await removeLock(target.disk, directory, target.#lock)
      if (disk !== undefined) await releaseAndRemove(disk, made)
      throw error
    }
  }

  /** Like `make`, but it also takes over the directory of an interrupted restore, with its tables. */
  static async forRestore(outside: Disk, directory: string, keys: RestoreKeys, source: string): Promise<Target> {
    refuseBuildOutput(directory)
    const target = await Target.make(outside, directory, 'restore')
    target.#isRestore = true
    try {
      await target.limitAccess(source)
      await beginRestore(target.disk, directory)
      const key = await keyOfRestore(target.disk, directory, keys)
      if (key === undefined) return target
      target.disk = target.disk.encrypted()
      target.disk.useKey(key)
      return target
    } catch (error) {
      await target.discard(true)
      throw error
    }
  }

  async #checkEmpty(what: string): Promise<void> {
    const all = (await this.disk.list(this.directory)).filter((name) => !isIgnorable(name))
    const isRepeated = what === 'restore' && all.includes(restoringName) && !all.includes(currentName)
    const names = isRepeated ? all.filter((name) => parseName(name).kind === 'foreign') : all
    const [first] = names
    if (first === undefined) return
    const rest = names.length > 1 ? ` and ${names.length - 1} more` : ''
    throw invalid(`${what} needs a directory that is empty or missing; ${this.directory} holds ${first}${rest}.`)
  }

  /** Makes the directory no more readable than `source`. REQUIRES: no table was written yet. */
  limitAccess(source: string): Promise<void> {
    const { outside, directory, paths } = this.#made
    return limitAccess(outside, { path: directory, root: directory, isNew: paths.length > 0 }, source)
  }

  /** The path for a table. `discard` removes it. */
  pathOf(table: Pick<TableFile, 'number'>): string {
    const name = tableName(table.number)
    this.#names.push(name)
    return join(this.directory, name)
  }

  /** Makes the directory a database with this version, and releases it. */
  async finish(version: Version, identity: Uint8Array, options?: TakeoverOption): Promise<void> {
    const { disk } = this
    const name = manifestName(manifestNumberOf(version))
    this.#names.push(identityName, name, temporaryName(identityName), temporaryName(currentName))
    if (disk.key !== undefined) this.#names.push(temporaryName(keyName), ...keyNames)
    await finishCopy(disk, this.directory, versionOfCopy(version, options), identity)
    if (this.#isRestore) await disk.unlink(join(this.directory, restoringName))
    native.release(this.#lock)
    disk.release()
  }

  /** Removes all created files, as far as possible. Called after a failure. Only a restore can keep its tables. */
  async discard(keepsTables = false): Promise<void> {
    const { disk } = this
    try {
      // Without CURRENT the directory is no database. If CURRENT cannot be removed, the other files stay too, so that
      // the database remains complete.
      const current = join(this.directory, currentName)
      if ((await disk.statIfThere(current)) !== undefined) await disk.unlink(current)
      if (this.#isRestore) await leaveRestore(disk, this.directory, keepsTables)
      else for (const name of this.#names) await disk.unlink(join(this.directory, name)).catch(() => undefined)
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
