// LiveRecovery: reads the state of a directory without a lock, while another process may write to it. The result is a
// state that the database has had, with all writes that were acknowledged before the call.
//
// - A table never changes, and stays readable through its descriptor after the writer has removed it. So the pool of
//   descriptors does not get it.
// - The writer reuses a segment of the log only after the manifest has recorded a flush. So a replay counts only if the
//   manifest records the same flush before and after it. Otherwise it is repeated.
// - A writer that flushes faster than the log can be replayed soon has all those writes in tables. Any part of the log
//   will do then, and the log is left out if the next flush spoils that replay, too.
// - An error is reported only if it recurs while the manifest stays the same.

import native from '#native'
import { VarveError } from '../../base/errors.ts'
import { loadState, numbersOf, type Recovered } from '../../components/recovery.ts'
import { noDatabase } from '../../disk/directory.ts'
import { join } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { replay } from '../../engine/log/replay.ts'
import type { OpenedTable } from '../../engine/tree/lsm-tree.ts'
import { currentManifest } from '../../engine/tree/manifest.ts'
import type { ManifestTail } from '../../engine/tree/manifest-tail.ts'
import { openTables, withDescriptorNeed } from '../../engine/tree/open-tables.ts'
import { emptyVersion, identityOf, type TableFile, type Version } from '../../engine/tree/version.ts'
import type { Settings } from '../../options/options.ts'

export interface LiveContext {
  readonly disk: Disk
  readonly directory: string
  readonly settings: Settings
  readonly engine: native.Engine
  readonly manifests: ManifestTail
  /** The state of a cluster member is wanted, although it may have uncommitted writes. */
  readonly followsMember: boolean
}

export interface LiveState extends Pick<Recovered, 'version' | 'tables' | 'memtable' | 'cut'> {
  /** An engine that has the replayed log. The caller releases it. */
  readonly replayed: native.Engine
}

/**
 * After this many flushes the tables have all earlier writes. The first one may have begun before the call. The second
 * one takes all memtables that were frozen at the call, and the third one the memtable that was active.
 */
const flushesMax = 3
const sameErrorsMax = 3
const attemptsMax = 1_000

export class LiveRecovery {
  readonly #context: LiveContext
  readonly #given: ReadonlyMap<string, OpenedTable>
  /** The tables that attempts have opened. Later attempts use them again. */
  readonly #opened = new Map<string, OpenedTable>()
  #flushedIndex: number | undefined
  #flushes = 0
  /** The name and length of the manifest that was read last. */
  #manifest = ''
  /** The version that was read last. */
  #version = emptyVersion

  /** `given`: tables that are open already. They still belong to the caller. */
  constructor(context: LiveContext, given: readonly (readonly [TableFile, OpenedTable])[] = []) {
    this.#context = context
    this.#given = new Map(given.map(([file, table]) => [identityOf(file), table]))
  }

  /** Resolves to 'member' for the directory of a cluster member, whose log may have uncommitted entries. */
  async run(): Promise<LiveState | 'member'> {
    try {
      const state = await this.#repeat()
      if (state !== 'member') for (const file of state.version.levels.flat()) this.#opened.delete(identityOf(file))
      return state
    } catch (error) {
      throw withDescriptorNeed(error, this.#context.directory, this.#version)
    } finally {
      for (const { handle } of this.#opened.values()) native.release(handle)
    }
  }

  async #repeat(): Promise<LiveState | 'member'> {
    const { disk, directory, settings } = this.#context
    const failures = new Map<string, number>()
    for (let attempts = 0; attempts < attemptsMax; attempts++) {
      try {
        const state = await this.#attempt()
        if (state !== undefined) return state
      } catch (error) {
        const failure = `${this.#manifest} ${String(error)}`
        failures.set(failure, (failures.get(failure) ?? 0) + 1)
        if (failures.get(failure) !== sameErrorsMax) continue
        // If a file is missing, this throws an error that says what refers to it.
        await loadState(disk, directory, await disk.list(directory), settings, 'standalone')
        throw error
      }
    }
    const text = `The writer of ${directory} replaces its files faster than they can be opened. Try again.`
    throw new VarveError('VARVE_LOCKED', text, { file: directory })
  }

  // Resolves to undefined if the log may have changed during the replay.
  async #attempt(): Promise<LiveState | 'member' | undefined> {
    const { disk, directory, settings, engine } = this.#context
    const { name, version } = await this.#readManifest()
    if (version.member !== undefined && !this.#context.followsMember) return 'member'
    const needsLog = this.#flushes < flushesMax
    const readsLog = this.#flushes <= flushesMax
    const tables = await this.#openTables(version)
    const segments = readsLog ? numbersOf(await disk.list(directory), 'wal') : []
    const memtable = native.createMemtable(engine, settings.memtableBytes)
    const replayed = native.createEngine(disk.executor, disk.fs, 0)
    let isValid = false
    try {
      const evidence = readsLog ? version : { ...version, syncedIndex: 0 }
      const { cut } = await replay(replayed, directory, segments, evidence, memtable)
      const after = needsLog ? await this.#readManifest() : { name, version }
      isValid = after.name === name && after.version.flushed.index === version.flushed.index
      return isValid ? { version, tables, memtable, replayed, cut } : undefined
    } finally {
      if (!isValid) for (const handle of [memtable, replayed]) native.release(handle)
    }
  }

  async #readManifest(): Promise<{ name: string; version: Version }> {
    const { disk, directory } = this.#context
    const name = await currentManifest(disk, directory)
    if (name === undefined) throw noDatabase(directory)
    const path = join(directory, name)
    const bytes = await disk.readFile(path)
    this.#manifest = `${name} ${bytes.length}`
    const version = await this.#context.manifests.read(path, bytes)
    this.#version = version
    const { index } = version.flushed
    if (index > (this.#flushedIndex ?? index)) this.#flushes++
    this.#flushedIndex = index
    return { name, version }
  }

  async #openTables(version: Version): Promise<Map<number, OpenedTable>> {
    const { engine, directory } = this.#context
    const known = (file: TableFile) => this.#given.get(identityOf(file)) ?? this.#opened.get(identityOf(file))
    const files = version.levels.flat()
    const wanted = files.filter((file) => known(file) === undefined)
    const { tables, failures } = await openTables({ engine, directory, pooling: () => 0 }, version, wanted)
    for (const file of wanted) {
      const table = tables.get(file.number)
      if (table !== undefined) this.#opened.set(identityOf(file), table)
    }
    for (const error of failures.values()) throw error
    return new Map(files.map((file) => [file.number, known(file) as OpenedTable]))
  }
}
