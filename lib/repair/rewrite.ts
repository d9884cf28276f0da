// Changes the key of a closed database, or rewrites its files under another data key or none.
//
//   (copy the tables → copy the log) → manifest → CURRENT → copies of the key line → remove the old files
//
// The rename of CURRENT is the commit. Before and after it, recovery removes the files of the other state: no manifest
// names its tables, and its segments have no valid header. A repeated call accepts the new key in place of the old one.
// It then does all the work again, because the directory does not show whether its data key is new.

import native from '#native'
import { Cancellation, type CopyOptions, checkOptions, Progress } from '../backup/copies/cancellation.ts'
import { withDirectory } from '../backup/copies/environment.ts'
import { verifyTableOn } from '../backup/copies/tables.ts'
import { baseFormat, laterFormat } from '../base/data-format.ts'
import { noop } from '../base/empty.ts'
import { invalid, isCorruption, isKeyError, VarveError } from '../base/errors.ts'
import { loadState, numbersOf } from '../components/recovery.ts'
import { type DataKey, unwrap, wrap } from '../disk/data-key.ts'
import { noteDecryption } from '../disk/decryption.ts'
import { checkPath, lockDirectory, noDatabase } from '../disk/directory.ts'
import {
  currentName,
  decryptedName,
  holdsData,
  isGuardName,
  join,
  keyNames,
  manifestName,
  parseName,
  tableName,
  walName,
  withoutUsersKey
} from '../disk/files.ts'
import { callNative, type Disk } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import { checkKeyNameIsFree, findKey, renewKeyCopies } from '../disk/key-files.ts'
import { firstReservedBytes } from '../engine/log/log.ts'
import { replay } from '../engine/log/replay.ts'
import { encodeState, putInForce } from '../engine/tree/manifest.ts'
import { bytesOf, type TableFile, type Version } from '../engine/tree/version.ts'
import { type Environment, realEnvironment, settingsOf } from '../options/options.ts'
import { type EncryptionKey, type KeyOption, keyOf, parseKey } from '../options/values.ts'
import { type Leftover, leftoversIn } from './leftovers.ts'

/** Options of `changeKey`. */
export interface ChangeKeyOptions {
  readonly encryptionKey: EncryptionKey
  readonly newEncryptionKey: EncryptionKey
}

/** The result of `changeKey`. */
export interface ChangedKey {
  /** The folders in the directory that the new key does not protect. */
  readonly leftovers: readonly Leftover[]
  /** Only if the database had the new key before the call, or was plain before its decryption. */
  readonly isKeyUnchanged?: true
}

/** Options of `rewrite`. Without `encryptionKey`, the database is plain before the call. */
export interface RewriteOptions extends CopyOptions, KeyOption {
  /**
   * null decrypts the database, and lets it write to backups and archives that are encrypted. The option is required, so
   * that a variable that is not set cannot do that.
   */
  readonly newEncryptionKey: EncryptionKey | null
}

/** The result of `rewrite`. */
export interface Rewritten extends ChangedKey {
  /** The number of table files that were written, and their total size. */
  readonly tables: number
  readonly bytes: number
}

interface Change {
  readonly oldKey: Buffer | undefined
  readonly newKey: Buffer | undefined
  readonly keepsDataKey: boolean
  readonly options: CopyOptions
}

/** `changeKey` with a file system and executor that the caller provides. @internal */
export async function changeKeyIn(
  directory: string,
  options: ChangeKeyOptions,
  environmentOf: () => Environment = realEnvironment
): Promise<ChangedKey> {
  checkPath('changeKey', directory)
  checkOptions('changeKey', options, ['encryptionKey', 'newEncryptionKey'])
  const oldKey = parseKey(options.encryptionKey)
  const newKey = parseKey(options.newEncryptionKey, 'newEncryptionKey')
  const change = { oldKey, newKey, keepsDataKey: true, options: {} }
  const { leftovers, isKeyUnchanged } = await run(directory, change, environmentOf)
  return { leftovers, ...(isKeyUnchanged && { isKeyUnchanged }) }
}

/** `rewrite` with a file system and executor that the caller provides. @internal */
export function rewriteIn(
  directory: string,
  options: RewriteOptions,
  environmentOf: () => Environment = realEnvironment
): Promise<Rewritten> {
  checkPath('rewrite', directory)
  checkOptions('rewrite', options, ['encryptionKey', 'newEncryptionKey'])
  const { newEncryptionKey } = options
  if (newEncryptionKey === undefined) throw invalid('rewrite needs newEncryptionKey: a key, or null to decrypt.')
  const newKey = newEncryptionKey === null ? undefined : parseKey(newEncryptionKey, 'newEncryptionKey')
  return run(directory, { oldKey: keyOf(options), newKey, keepsDataKey: false, options }, environmentOf)
}

async function run(path: string, change: Change, environmentOf: () => Environment): Promise<Rewritten> {
  const { newKey, keepsDataKey, options } = change
  const cancellation = new Cancellation('The rewrite', options.signal)
  cancellation.check()
  const locked = async (disk: Disk, directory: string, { random }: Environment): Promise<Rewritten> => {
    await presentKey(disk, directory, change)
    const lock = await lockDirectory(disk, directory, true)
    try {
      const before = await presentKey(disk, directory, change)
      if (before === undefined && newKey !== undefined) await checkKeyNameIsFree(disk, directory)
      // An interrupted call may have renamed CURRENT. That has to be durable before the former files are removed.
      await disk.syncDirectory(directory)
      const after = newKey && wrap(newKey, random, keepsDataKey ? before?.secret : undefined)
      const copies = !keepsDataKey && (before ?? after) !== undefined
      const context = { directory, random, cancellation, options, copies }
      const done = await disk.withKey(before, (from) =>
        disk.withKey(after, (to) => new Rewrite({ ...context, from, to }).run())
      )
      const isKeyUnchanged = before && newKey ? unwrap(newKey, before.wrapped) !== undefined : before === newKey
      return { ...done, ...(isKeyUnchanged && { isKeyUnchanged }) }
    } finally {
      native.release(lock)
    }
  }
  return withDirectory(path, locked, environmentOf).catch((error) => Promise.reject(cancellation.reason(error)))
}

async function presentKey(disk: Disk, directory: string, { oldKey, newKey }: Change): Promise<DataKey | undefined> {
  const names = await disk.list(directory)
  if (!names.includes(currentName) && !names.some(holdsData)) throw noDatabase(directory)
  return findKey(disk, directory, names, oldKey).catch((error: unknown) => {
    if (!isKeyError(error)) throw error
    return findKey(disk, directory, names, newKey).catch(() => Promise.reject(error))
  })
}

interface RewriteContext {
  /** The directory under its present data key, and under the next one. */
  readonly from: Disk
  readonly to: Disk
  readonly directory: string
  /** false: the tables and the log stay as they are. */
  readonly copies: boolean
  readonly random: Environment['random']
  readonly cancellation: Cancellation
  readonly options: CopyOptions
}

const isOfKind = (name: string, ...kinds: string[]): boolean => kinds.includes(parseName(name).kind)

function withAdvice(cause: unknown, advice: string): unknown {
  if (!(cause instanceof VarveError)) return cause
  return new VarveError(cause.code, `${cause.message} ${advice}`, { cause, file: cause.file, offset: cause.offset })
}

class Rewrite {
  readonly #context: RewriteContext
  readonly #made: string[] = []
  #nextNumber = 0

  constructor(context: RewriteContext) {
    this.#context = context
  }

  async run(): Promise<Rewritten> {
    const { from, directory } = this.#context
    const names = await from.list(directory)
    const { version, manifest } = await this.#prepare(names).catch(async (error: unknown) => {
      for (const name of this.#made) await from.unlink(join(directory, name)).catch(noop)
      throw isCorruption(error) ? withAdvice(error, 'The key was not changed. Repair the database first.') : error
    })
    // A failure from here on may follow the commit, so the new files stay.
    return this.#commit(names, version, manifest).catch((error: unknown) => {
      throw withAdvice(error, 'The change may be in force already, so keep both keys, and repeat it.')
    })
  }

  async #commit(names: readonly string[], version: Version, manifest: string): Promise<Rewritten> {
    const { to, directory, copies } = this.#context
    await putInForce(to, directory, manifest)
    if (to.key !== undefined) await renewKeyCopies(to, directory)
    else await this.#remove(keyNames.filter((name) => withoutUsersKey(names).includes(name)))
    if (to.key !== undefined && names.includes(decryptedName)) await this.#remove([decryptedName])
    if (to.key === undefined) await noteDecryption(to, directory)
    if (copies) await this.#remove(names.filter((name) => isGuardName(name) || isOfKind(name, 'table', 'wal')))
    await this.#remove(names.filter((name) => isOfKind(name, 'manifest', 'temporary')))
    const tables = copies ? version.levels.flat() : []
    return { tables: tables.length, bytes: bytesOf(tables), leftovers: await leftoversIn(to, directory) }
  }

  // Writes all files of the new state.
  async #prepare(names: readonly string[]): Promise<{ version: Version; manifest: string }> {
    const { from, to, directory, copies, cancellation } = this.#context
    const state = await loadState(from, directory, names, settingsOf({ createIfMissing: false }), 'standalone')
    this.#nextNumber = names.reduce((most, name) => Math.max(most, parseName(name).number + 1), state.nextNumber)
    const copied = copies ? await this.#copyFiles(names, state.version) : state.version
    const version = { ...copied, dataFormat: laterFormat(copied.dataFormat, baseFormat) }
    const manifest = manifestName(this.#nextNumber++)
    await to.writeFile(this.#newPath(manifest), encodeState(version, this.#nextNumber))
    cancellation.check()
    return { version, manifest }
  }

  async #copyFiles(names: readonly string[], version: Version): Promise<Version> {
    const { from, to, directory, options, cancellation } = this.#context
    // The log comes first. It proves that the manifest is complete, so that other tables are not needed.
    await this.#copyLog(numbersOf(names, 'wal'), version)
    const tables = version.levels.flat().sort((a, b) => a.number - b.number)
    const live = new Set(tables.map(({ number }) => tableName(number)))
    await this.#remove(names.filter((name) => isOfKind(name, 'table', 'temporary') && !live.has(name)))
    await this.#checkSpace(to.storedBytes(bytesOf(tables)))
    const progress = new Progress(bytesOf(tables), options)
    const copies = new Map<TableFile, TableFile>()
    for (const table of tables) {
      cancellation.check()
      const copy = { ...table, number: this.#nextNumber++ }
      const source = join(directory, tableName(table.number))
      const target = this.#newPath(tableName(copy.number))
      await from.copyFile(source, to, target, cancellation.signal)
      // If the original is damaged as well, the error names the original.
      await verifyTableOn(to, target, copy, cancellation).catch(async (error: unknown) => {
        await verifyTableOn(from, source, table, cancellation)
        throw error
      })
      copies.set(table, copy)
      progress.add(table.fileBytes)
    }
    return { ...version, levels: version.levels.map((files) => files.map((file) => copies.get(file) as TableFile)) }
  }

  async #checkSpace(bytes: number): Promise<void> {
    const { to, directory } = this.#context
    const freeBytes = await to.freeBytes(directory).catch(() => bytes)
    if (freeBytes >= bytes) return
    const text = `Rewriting ${directory} needs ${bytes} free bytes, but its disk has ${freeBytes}. Free some space.`
    throw new VarveError('VARVE_DISK_FULL', text, { file: directory })
  }

  // The header of the second segment keeps skipped sequences, and states that the copies in the first are on disk.
  async #copyLog(walNumbers: readonly number[], version: Version): Promise<void> {
    const { from, to, directory, random } = this.#context
    const reader = native.createEngine(from.executor, from.fs, 0)
    const writer = native.createEngine(to.executor, to.fs, 0)
    const memtable = native.createMemtable(reader, 1 << 20)
    const held: native.Handle[] = [memtable, reader, writer]
    const newSegment = async () => {
      const number = this.#nextNumber++
      const segment = await outcome(native.createSegment(writer, this.#newPath(walName(number)), firstReservedBytes))
      held.unshift(segment)
      await to.syncDirectory(directory)
      return { segment, number, id: random(16), life: random(8) }
    }
    try {
      await replay(reader, directory, walNumbers, version, memtable, { applies: 'none', isOwner: true })
      const copy = { ...(await newSegment()), flushedIndex: version.flushed.index, copiesAll: true }
      await outcome(native.restartJob(reader, copy))
      const { segment, number, id, life } = await newSegment()
      callNative(() => native.activateSegment(reader, segment, number, id, life))
      await outcome(native.syncJob(reader, false))
    } finally {
      for (const handle of held) native.release(handle)
    }
  }

  #newPath(name: string): string {
    this.#made.push(name)
    return join(this.#context.directory, name)
  }

  async #remove(names: readonly string[]): Promise<void> {
    const { from, directory } = this.#context
    const present = new Set(await from.list(directory))
    for (const name of names) if (present.has(name)) await from.unlink(join(directory, name))
    await from.syncDirectory(directory)
  }
}
