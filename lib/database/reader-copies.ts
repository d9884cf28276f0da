// The copies of a database that is open with `readOnly`. It cannot flush, so each pin reads the newest state of the
// directory, and writes the entries of its log to a table in a temporary directory. The state of the reader stays as it is.
//
// A writer knows nothing of such a pin. If it removes a table that the copy still needs, the pin has given way.

import native from '#native'
import { loadVersion } from '../backup/copies/environment.ts'
import type { CopySource, SourcePin, TablePlace } from '../backup/copies/source.ts'
import { noop } from '../base/empty.ts'
import type { Components } from '../components/components.ts'
import { runCopy } from '../components/copying.ts'
import { type Disk, isNotFound } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import { flushFacts } from '../engine/compaction/flusher.ts'
import { ManifestTail } from '../engine/tree/manifest-tail.ts'
import { newFile, writtenTables } from '../engine/tree/new-files.ts'
import {
  applyEdit,
  filesOf,
  identityOf,
  lastNumberOf,
  type TableFile,
  type Version,
  withoutMembership
} from '../engine/tree/version.ts'
import { tableOptions } from '../options/options.ts'
import { LiveRecovery, type LiveState } from '../sharing/readers/live-recovery.ts'
import { directoryForDatabase, type TemporaryDirectory } from './temporary-directory.ts'

/** `Admin.copy` for such a database. */
export function runReaderCopy<Result>(
  components: Components,
  work: (source: CopySource) => Promise<Result>
): Promise<Result> {
  components.checkNotClosed()
  return runCopy(components, (source) =>
    source.outside.withKey(source.disk.key, async (outside) => {
      const pins = new ReaderPins(components, outside)
      try {
        return await work({ ...source, flush: async () => {}, pin: pins.next, outsideTables: pins.tables })
      } finally {
        await pins.close()
      }
    })
  )
}

class ReaderPins {
  /** The table with the log of the last pin. */
  readonly tables = new Map<TableFile, TablePlace>()
  readonly #components: Components
  /** Has the key of the database. */
  readonly #outside: Disk
  #temporary: TemporaryDirectory | undefined
  #pinning: Promise<SourcePin> | undefined

  constructor(components: Components, outside: Disk) {
    this.#components = components
    this.#outside = outside
  }

  readonly next = (): Promise<SourcePin> => {
    this.#pinning = this.#pin()
    return this.#pinning
  }

  async #pin(): Promise<SourcePin> {
    const { directory, settings, engine, tree, recovered } = this.#components
    for (const { path } of this.tables.values()) await this.#outside.unlink(path)
    this.tables.clear()
    const given = tree.openFiles().map((file) => [file, tree.table(file.number)] as const)
    const manifests = new ManifestTail()
    const context = { disk: recovered.disk, directory, settings, engine, manifests, followsMember: true }
    const { version, tables, memtable, replayed } = (await new LiveRecovery(context, given).run()) as LiveState
    const borrowed = new Set(given.map(([, table]) => table))
    for (const table of tables.values()) if (!borrowed.has(table)) native.release(table.handle)
    try {
      const add = (await this.#write(memtable, version)).map((table) => ({ level: 0, table }))
      const flushed = withoutMembership(native.walState(replayed))
      const state: SourcePin['state'] = async (isFileMissing) => ({
        replaced: [],
        hasGivenWay: isFileMissing === true && (await this.#hasLostTables(version))
      })
      return { version: applyEdit(version, { add, remove: [], flushed }), unpin: noop, release: noop, state }
    } finally {
      native.release(memtable)
      native.release(replayed)
    }
  }

  async #write(memtable: native.Memtable, { levels }: Version): Promise<TableFile[]> {
    const { entries, rangeTombstones } = native.memtableStats(memtable)
    if (entries + rangeTombstones === 0) return []
    const disk = this.#outside
    const { random } = this.#components.environment
    this.#temporary ??= await directoryForDatabase()
    const output = newFile({ directory: this.#temporary.path, nextNumber: () => lastNumberOf(levels) + 1, random })
    const engine = native.createEngine(disk.executor, disk.fs, 0)
    try {
      const job = native.flushJob(engine, { memtables: [memtable], output, table: tableOptions, facts: flushFacts([]) })
      const tables = writtenTables([output], await outcome(job))
      for (const table of tables) this.tables.set(table, { disk, path: output.path })
      return tables
    } finally {
      native.release(engine)
    }
  }

  /** Whether a writer has replaced a table of this version. Otherwise a missing file is damage. */
  async #hasLostTables({ levels }: Version): Promise<boolean> {
    const { recovered, directory } = this.#components
    try {
      const present = new Set(filesOf((await loadVersion(recovered.disk, directory)).version.levels).map(identityOf))
      return filesOf(levels).some((table) => !present.has(identityOf(table)))
    } catch (error) {
      // The writer has just replaced the manifest.
      if (isNotFound(error)) return true
      throw error
    }
  }

  async close(): Promise<void> {
    await this.#pinning?.catch(noop)
    await this.#temporary?.remove()
  }
}
