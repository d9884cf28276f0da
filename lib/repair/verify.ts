// verify: checks every byte of the files of a closed or shared database, and then the collections and indexes in them.

import native from '#native'
import { loadVersion, withDatabase } from '../backup/copies/environment.ts'
import { checkArguments } from '../base/arguments.ts'
import { isCorruption, toVarveError, VarveError } from '../base/errors.ts'
import type { Components } from '../components/components.ts'
import { Database } from '../database/database.ts'
import { openComponents } from '../database/open.ts'
import { lockDirectory } from '../disk/directory.ts'
import { identityName, join, keyNames, nameOf, parseName, positionName, tableName } from '../disk/files.ts'
import { type Disk, isOutOfDescriptors } from '../disk/fs.ts'
import { checkIdentity } from '../disk/identity.ts'
import { outcome } from '../disk/jobs.ts'
import { checkKeyCopy } from '../disk/key-files.ts'
import { replay } from '../engine/log/replay.ts'
import { bytesOf, type Version } from '../engine/tree/version.ts'
import { type Environment, realEnvironment } from '../options/options.ts'
import type { KeyOption } from '../options/values.ts'
import { checkCollections, type VerifiedCollections } from './collections/check.ts'
import { mayHaveCollections, tablesShowCollections } from './collections/traces.ts'
import { checkIndexes, type UncheckedIndex, type VerifiedIndex } from './indexes.ts'

/** A file that `verify` has checked. All segments of the log are reported as one file with the name 'wal'. */
export interface VerifiedFile {
  readonly name: string
  readonly bytes: number
  /** Whether the file is intact. */
  readonly ok: boolean
  /** A description of the damage. */
  readonly error?: string
}

/** The result of `verify`. */
export interface Verification {
  /** Whether all files and collections, and the indexes in `indexes`, are intact. */
  readonly ok: boolean
  readonly files: readonly VerifiedFile[]
  /** Left out if the database has never had a collection. */
  readonly collections?: VerifiedCollections
  /** The indexes that were compared with their entries. Left out if there are none, or if anything else is damaged. */
  readonly indexes?: readonly VerifiedIndex[]
  /** The other indexes, of which `ok` says nothing. Left out like `indexes`. */
  readonly uncheckedIndexes?: readonly UncheckedIndex[]
}

/** Options of `verify`. */
export interface VerifyOptions extends KeyOption {
  /** Called after each file with the number of verified bytes and the total number of bytes. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined
  /** Called while collections are checked, with the number of entries that were read and an estimate of their total. */
  readonly onCollectionProgress?: ((done: number, total: number) => void) | undefined
}

/**
 * Verifies every byte of a closed or shared database, and its collections and indexes by field. If there is damage, the call
 * does not reject; the result reports the damage.
 *
 * @throws VarveError: VARVE_NOT_FOUND, VARVE_LOCKED, VARVE_ENCRYPTION_KEY; VARVE_CORRUPTION if no manifest describes the files
 * @example
 * import { verify } from 'varve'
 * const { ok, files } = await verify('./data')
 * if (!ok) console.log(files.filter((file) => !file.ok))
 */
export async function verify(directory: string, options: VerifyOptions = {}): Promise<Verification> {
  checkArguments(
    { call: 'verify', names: ['encryptionKey', 'onProgress', 'onCollectionProgress'], takesIndex: true },
    options
  )
  return verifyIn(directory, options, realEnvironment)
}

/**
 * `verify` with a file system and executor that the caller provides.
 * @internal
 */
export function verifyIn(
  directory: string,
  options: VerifyOptions,
  environmentOf: () => Environment
): Promise<Verification> {
  return withDatabase(
    directory,
    options,
    async (disk, path) => {
      // The lock excludes other processes: changes during the verification would look like damage.
      const lock = await lockUnlessShared(disk, path)
      if (lock === undefined) return verifyShared(disk, path, options, environmentOf)
      try {
        const loaded = await loadVersion(disk, path)
        const files = await verifyFiles(disk, path, loaded, options)
        return await withContents(files, loaded.version, options, () => openAlone(path, true, environmentOf, options))
      } finally {
        native.release(lock)
      }
    },
    environmentOf
  )
}

async function lockUnlessShared(disk: Disk, directory: string): Promise<native.Lock | undefined> {
  try {
    return await lockDirectory(disk, directory, false)
  } catch (error) {
    const isLocked = error instanceof VarveError && error.code === 'VARVE_LOCKED'
    if (isLocked && (await disk.statIfThere(join(directory, positionName))) !== undefined) return undefined
    throw error
  }
}

// A reader checks the manifest and the log when it opens, and keeps its tables open while the owner replaces them.
async function verifyShared(
  disk: Disk,
  directory: string,
  options: VerifyOptions,
  environmentOf: () => Environment
): Promise<Verification> {
  let components: Components
  try {
    const { encryptionKey } = options
    components = await openComponents(directory, { readOnly: true, encryptionKey }, environmentOf, 'standalone')
  } catch (error) {
    if (!isCorruption(error) || error.file === undefined) throw error
    const name = nameOf(error.file)
    const bytes = (await disk.statIfThere(join(directory, name)))?.size ?? 0
    return { ok: false, files: [{ name, bytes, ok: false, error: error.message }] }
  }
  const database = new Database<unknown, unknown>(components)
  try {
    const { version } = components.tree
    const files = await verifyFiles(
      disk,
      directory,
      { ...(await loadVersion(disk, directory)), version },
      options,
      components
    )
    return await withContents(files, version, options, async () => database)
  } finally {
    await database.close()
  }
}

/** `reader` has opened the tables and replayed the log. */
async function verifyFiles(
  disk: Disk,
  directory: string,
  { name, version, bytes }: Awaited<ReturnType<typeof loadVersion>>,
  options: VerifyOptions,
  reader?: Components
): Promise<Verification> {
  const wals = (await disk.list(directory)).filter((one) => parseName(one).kind === 'wal')
  const walBytes = await Promise.all(wals.map(async (one) => (await disk.statIfThere(join(directory, one)))?.size ?? 0))
  const tables = version.levels.flat()
  const identity = await disk.statIfThere(join(directory, identityName))
  const [copies, copyBytes] = disk.key === undefined ? [[], 0] : [keyNames, disk.key.line.length]
  const total =
    bytes.length +
    copies.length * copyBytes +
    (identity?.size ?? 0) +
    bytesOf(tables) +
    walBytes.reduce((sum, one) => sum + one, 0)
  const files: VerifiedFile[] = [{ name, bytes: bytes.length, ok: true }]
  let done = bytes.length
  const note = async (file: string, size: number, check: () => Promise<unknown>): Promise<void> => {
    try {
      await check()
      files.push({ name: file, bytes: size, ok: true })
    } catch (error) {
      if (isOutOfDescriptors(error)) throw error
      files.push({ name: file, bytes: size, ok: false, error: toVarveError(error).message })
    }
    done += size
    options.onProgress?.(done, total)
  }
  if (identity !== undefined) await note(identityName, identity.size, () => checkIdentity(disk, directory))
  for (const copy of copies) await note(copy, copyBytes, () => checkKeyCopy(disk, directory, copy))
  const engine = native.createEngine(disk.executor, disk.fs, 0)
  try {
    for (const table of tables) {
      await note(tableName(table.number), table.fileBytes, async () => {
        if (reader !== undefined) return outcome(native.verifyTable(reader.tree.table(table.number).handle))
        const opened = await outcome(
          native.openTable(engine, join(directory, tableName(table.number)), table.number, table.id)
        )
        return outcome(native.verifyTable(opened.table)).finally(() => native.release(opened.table))
      })
    }
    await note(
      'wal',
      walBytes.reduce((sum, one) => sum + one, 0),
      async () => reader ?? replayOnly(engine, directory, wals, version)
    )
  } finally {
    native.release(engine)
  }
  return { ok: files.every((file) => file.ok), files }
}

async function replayOnly(
  engine: native.Engine,
  directory: string,
  wals: readonly string[],
  version: Version
): Promise<void> {
  const memtable = native.createMemtable(engine, 1 << 20)
  try {
    await replay(
      engine,
      directory,
      wals.map((name) => parseName(name).number),
      version,
      memtable
    )
  } finally {
    native.release(memtable)
  }
}

/** Opens an existing database while no other process writes to it. It builds no index. @internal */
export async function openAlone(
  path: string,
  readOnly: boolean,
  environmentOf: () => Environment,
  { encryptionKey }: KeyOption = {}
): Promise<Database<unknown, unknown>> {
  const options = readOnly ? { readOnly, lock: true } : { createIfMissing: false }
  return new Database(await openComponents(path, { ...options, encryptionKey }, environmentOf, 'standalone'))
}

async function withContents(
  files: Verification,
  version: Version,
  { onCollectionProgress: onProgress }: VerifyOptions,
  open: () => Promise<Database<unknown, unknown>>
): Promise<Verification> {
  let database: Database<unknown, unknown> | undefined
  try {
    database = await open()
    const hasCollections = await mayHaveCollections(Database.componentsOf(database))
    const collections = hasCollections ? await checkCollections(database, { onProgress }) : undefined
    // Unreadable names of spaces are an error of the check, but no damage of a file or a collection.
    const isIntact = files.ok && (collections?.damaged.length ?? 0) === 0
    const { checked, unchecked } = isIntact ? await checkIndexes(database) : { checked: [], unchecked: [] }
    const ok = isIntact && checked.every((index) => index.ok)
    return {
      ...files,
      ok,
      ...(collections && { collections }),
      ...(checked.length > 0 && { indexes: checked }),
      ...(unchecked.length > 0 && { uncheckedIndexes: unchecked })
    }
  } catch (error) {
    if (files.ok) throw error
    if (!tablesShowCollections(version)) return files
    return { ...files, collections: { count: 0, damaged: [], orphans: 0, error: toVarveError(error).message } }
  } finally {
    await database?.close()
  }
}
