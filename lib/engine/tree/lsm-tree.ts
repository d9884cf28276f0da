// LsmTree: the current view of the database: the memtable, the frozen memtables and the version. Each change is one
// synchronous step that also passes the new view to the native code. Readers hold a view natively and never wait.
//
// Invariants
//  1. `frozen` is sorted from newest to oldest. A flush takes the oldest ones, and records in the manifest up to which
//     position the log is then in tables.
//  2. Every table of the version is open; `tables` has its handle. Only a cluster member may start with tables that are too
//     damaged to open. Reads do not see their entries, so the member must not answer reads until the tables are replaced.
//  3. Edits are installed after the manifest has them, in the same order.
//
// For example, a full memtable is *frozen*: it takes no further writes, and an empty one replaces it. A flush writes it as
// a table, and the manifest records that. One step then removes the frozen memtable and adds the table to the *version*,
// the list of all tables. So a read finds each entry before and after that step.

import native from '#native'
import { assert } from '../../base/assert.ts'
import type { VarveError } from '../../base/errors.ts'
import { join, tableName } from '../../disk/files.ts'
import { outcome } from '../../disk/jobs.ts'
import { resultOf, startTask, type Task } from '../../disk/tasks.ts'
import { limits } from '../../options/options.ts'
import type { CacheSizing } from './cache-size.ts'
import { garbageBacklogOf } from './garbage.ts'
import type { MemtableSize } from './memtable-size.ts'
import { totalsOf } from './totals.ts'
import {
  applyEdit,
  type FlushedState,
  fileBytesOf,
  filesOf,
  keptOf,
  keyLevelsOf,
  type Levels,
  type TableFile,
  type Version,
  type VersionEdit,
  valueFilesOf
} from './version.ts'
import { type ObsoleteTable, VersionPins } from './version-pins.ts'

export interface FrozenMemtable {
  readonly memtable: native.Memtable
  /** The position of the log when the memtable was frozen. Everything up to it is in this memtable or in older data. */
  readonly upTo: FlushedState
  /** The size that the memtable was made for. */
  readonly fullBytes: number
}

export interface OpenedTable {
  readonly handle: native.Table
  readonly pinnedBytes: number
}

export interface LsmTreeOptions {
  readonly engine: native.Engine
  readonly directory: string
  readonly memtableBytes: number
  readonly memtableSize: MemtableSize
  readonly cacheSize: CacheSizing
  readonly tableBytes: number
}

/**
 * How a table shares the descriptors of the process: small ones get few. REQUIRES: its file is not removed while it is
 * open.
 */
export const poolingOf = ({ fileBytes }: TableFile, tableBytes: number): native.Pooling =>
  fileBytes < Math.min(1 << 20, tableBytes / 8) ? 2 : 1

export class LsmTree {
  readonly #options: LsmTreeOptions
  readonly #tables = new Map<number, OpenedTable>()
  /** Tables that are no longer part of the version. The file GC removes their files when no view uses them. */
  readonly obsolete = new Map<number, ObsoleteTable>()
  /** Inputs of running compactions. No other compaction takes them, so the edit can be applied to any later version. */
  readonly busy = new Set<number>()
  /** Tables that a compaction could not read, with the error (damage.ts). They also stay in `busy`. */
  readonly aside = new Map<number, VarveError>()
  readonly pins: VersionPins = new VersionPins(this)
  /** The number of the first view of each table that an edit has added. */
  readonly #firstViews = new Map<number, number>()
  /** The number of tables with which level 0 is merged. The scheduler sets it. */
  level0Trigger: number = limits.level0Trigger
  #pinnedBytes = 0
  /** The levels of the engine's view; undefined if that may have other tables for them. */
  #shown: Levels | undefined
  #version: Version
  #memtable: native.Memtable
  #frozen: readonly FrozenMemtable[] = []
  #viewNumber = 0
  #garbageBacklog = 0
  #isClosed = false
  /** Is called after each change of the view. */
  onView: (() => void) | undefined

  constructor(
    options: LsmTreeOptions,
    version: Version,
    tables: ReadonlyMap<number, OpenedTable>,
    memtable: native.Memtable,
    damaged: ReadonlyMap<number, VarveError> = new Map()
  ) {
    this.#options = options
    this.#version = version
    this.#memtable = memtable
    for (const [number, table] of tables) this.#setTable(number, table)
    for (const [number, error] of damaged) {
      this.aside.set(number, error)
      this.busy.add(number)
    }
    this.#publish()
  }

  get version(): Version {
    return this.#version
  }

  get frozen(): readonly FrozenMemtable[] {
    return this.#frozen
  }

  get memtable(): native.Memtable {
    return this.#memtable
  }

  get isMemtableEmpty(): boolean {
    const { entries, rangeTombstones } = native.memtableStats(this.#memtable)
    return entries + rangeTombstones === 0
  }

  get memtableSize(): MemtableSize {
    return this.#options.memtableSize
  }

  /** The number of the current view, which increases with each new one. */
  get viewNumber(): number {
    return this.#viewNumber
  }

  isOpen(number: number): boolean {
    return this.#tables.has(number)
  }

  table(number: number): OpenedTable {
    const table = this.#tables.get(number)
    assert(table !== undefined, `table ${number} is not open`)
    return table
  }

  /** The tables of the version that are open, without the value files. */
  openTables(): readonly TableFile[] {
    return this.#openOf(filesOf(keyLevelsOf(this.#version)))
  }

  /** The tables and value files of the version that are open. */
  openFiles(): readonly TableFile[] {
    return this.#openOf(filesOf(this.#version.levels))
  }

  #openOf(files: readonly TableFile[]): readonly TableFile[] {
    return this.aside.size === 0 ? files : files.filter(({ number }) => this.#tables.has(number))
  }

  /** Opens a new table in advance, so that `install` is synchronous. */
  open(file: TableFile): Promise<void> {
    return startTask(this.#open(file))
  }

  *#open(file: TableFile): Task<void> {
    const { engine, directory, tableBytes } = this.#options
    const path = join(directory, tableName(file.number))
    const job = native.openTable(engine, path, file.number, file.id, poolingOf(file, tableBytes))
    const { table, pinnedBytes } = yield* resultOf(outcome(job))
    this.#setTable(file.number, { handle: table, pinnedBytes })
  }

  /** Closes an opened table that will not be installed. */
  forget(number: number): void {
    const opened = this.#tables.get(number)
    if (opened === undefined) return
    this.#setTable(number, undefined)
    native.release(opened.handle)
  }

  #setTable(number: number, table: OpenedTable | undefined): void {
    this.#pinnedBytes += (table?.pinnedBytes ?? 0) - (this.#tables.get(number)?.pinnedBytes ?? 0)
    if (table === undefined) this.#tables.delete(number)
    else this.#tables.set(number, table)
  }

  /** Freezes the memtable and replaces it by an empty one. */
  rotate(upTo: FlushedState): void {
    const { engine, memtableSize } = this.#options
    this.#frozen = [{ memtable: this.#memtable, upTo, fullBytes: memtableSize.bytes }, ...this.#frozen]
    memtableSize.advance(native.memtableStats(this.#memtable).bytes, this.#version.levels[0] ?? [], this.level0Trigger)
    this.#memtable = native.createMemtable(engine, memtableSize.bytes)
    this.#publish()
  }

  /**
   * Replaces the empty memtable after a load. A scan of an earlier view then knows that it may lack entries, and records
   * no empty spans (native/core/memtable/empty_spans.h).
   */
  renewMemtable(): void {
    assert(this.isMemtableEmpty, 'only an empty memtable is dropped without a flush')
    const { engine, memtableSize } = this.#options
    this.follow(this.#version, this.#tables, this.#frozen, native.createMemtable(engine, memtableSize.bytes))
  }

  /** Precedes the write of an edit, because one that cannot be installed must not reach the manifest. */
  checkEdit(edit: VersionEdit, flushed: readonly FrozenMemtable[]): void {
    assert(!this.#isClosed, 'no edit follows the close')
    for (const [age, one] of flushed.entries())
      assert(one === this.#frozen.at(-1 - age), 'a flush takes the oldest frozen memtables')
    for (const { table } of edit.add)
      assert(this.isOpen(table.number) || this.aside.has(table.number), 'a table is opened before it is installed')
    // This asserts that each level has the tables that it loses, and that its run stays disjoint.
    applyEdit(this.#version, edit)
  }

  /** Applies an edit that is in the manifest. `flushed` are the frozen memtables that its tables contain. */
  install(edit: VersionEdit, flushed: readonly FrozenMemtable[]): void {
    this.#version = applyEdit(this.#version, edit)
    const viewNumber = this.#viewNumber + 1
    const removed = new Set(edit.remove.map(({ number }) => number))
    // A table that moves to another level is removed and added.
    for (const { table } of edit.add) if (!removed.delete(table.number)) this.#firstViews.set(table.number, viewNumber)
    const gone = this.#frozen.filter((one) => flushed.includes(one))
    this.#frozen = this.#frozen.filter((one) => !flushed.includes(one))
    this.#publish()
    for (const one of gone) native.release(one.memtable)
    for (const number of removed) {
      const opened = this.#tables.get(number)
      // The next open removes the file of a damaged table that was never open.
      if (opened !== undefined)
        this.obsolete.set(number, { handle: opened.handle, views: [this.#firstViews.get(number) ?? 0, viewNumber] })
      else assert(this.aside.has(number), `table ${number} is not open`)
      this.#setTable(number, undefined)
      this.#firstViews.delete(number)
      this.aside.delete(number)
      this.busy.delete(number)
    }
  }

  /**
   * Takes a version that another process has installed, and the handles of all its tables. Only the `kept` frozen
   * memtables stay. If a `memtable` is given, it replaces the present one.
   */
  follow(
    version: Version,
    tables: ReadonlyMap<number, OpenedTable>,
    kept: readonly FrozenMemtable[],
    memtable: native.Memtable = this.#memtable
  ): void {
    for (const [number, table] of this.#tables) {
      if (tables.get(number) === table) continue
      // After a restore, the number may belong to another file.
      if (tables.has(number)) this.#shown = undefined
      this.forget(number)
    }
    for (const [number, table] of tables) if (!this.#tables.has(number)) this.#setTable(number, table)
    for (const one of this.#frozen) if (!kept.includes(one)) native.release(one.memtable)
    if (memtable !== this.#memtable) native.release(this.#memtable)
    this.#memtable = memtable
    this.#version = version
    this.#frozen = kept
    this.#publish()
  }

  /** Makes the current view visible to the readers of an engine. */
  showTo(engine: native.Engine): void {
    this.#setView(engine, this.#version.levels)
  }

  #setView(engine: native.Engine, levels: Levels, kept?: readonly number[]): void {
    const handles = levels.map((files) => this.#openOf(files).map((file) => this.table(file.number).handle))
    const frozen = this.#frozen.map((one) => one.memtable)
    native.setView(engine, this.#memtable, frozen, handles, kept)
  }

  // Passes only the tables that have changed since the last view.
  #show(): void {
    const shown = this.#shown
    const { levels } = this.#version
    const kept = shown && levels.map((files, level) => keptOf(shown[level] ?? [], files))
    const changed = kept?.map(([front, back], level) => levels[level]?.slice(front, back > 0 ? -back : undefined) ?? [])
    this.#setView(this.#options.engine, changed ?? levels, kept?.flat())
    const lacksTables = [...this.aside.keys()].some((number) => !this.#tables.has(number))
    this.#shown = lacksTables ? undefined : levels
  }

  #publish(): void {
    const { cacheSize, memtableBytes, memtableSize } = this.#options
    this.#viewNumber++
    this.#garbageBacklog = garbageBacklogOf(this.#version, memtableBytes)
    this.#show()
    const pinned = this.pinnedBytes()
    const taken = this.#frozen.reduce((sum, one) => sum + one.fullBytes, pinned + memtableSize.bytes)
    cacheSize.update(taken, fileBytesOf(this.#version.levels), pinned + this.memtableBytes())
    this.onView?.()
  }

  /** The memory that the open tables keep outside of the block cache. */
  pinnedBytes(): number {
    return this.#pinnedBytes
  }

  memtableBytes(): number {
    let sum = native.memtableStats(this.#memtable).bytes
    for (const one of this.#frozen) sum += native.memtableStats(one.memtable).bytes
    return sum
  }

  /** The approximate size of the tables that flushes would write. */
  unflushedBytes(): number {
    // A memtable contains its index from the start, which is not written to tables.
    const memtables = [{ memtable: this.#memtable, fullBytes: this.memtableSize.bytes }, ...this.#frozen]
    return memtables.reduce(
      (sum, one) => sum + Math.max(0, native.memtableStats(one.memtable).bytes - one.fullBytes / 7),
      0
    )
  }

  /** The size of the value files is divided among the levels, in proportion to what they refer to. */
  levelSizes(): { tables: number; bytes: number }[] {
    const levels = keyLevelsOf(this.#version)
    const referredBytes = levels.reduce((sum, tables) => sum + totalsOf(tables).referredBytes, 0)
    const scale = totalsOf(valueFilesOf(this.#version)).bytes / Math.max(1, referredBytes)
    return levels.map((tables) => ({
      tables: tables.length,
      bytes: totalsOf(tables).bytes + Math.round(totalsOf(tables).referredBytes * scale)
    }))
  }

  /** The work that compactions are behind with, in tables of level 0. */
  get backlog(): number {
    // A damaged table may keep level 0 from shrinking. Writers that waited for it would wait for ever.
    return this.aside.size > 0 ? 0 : Math.max(this.#version.levels[0]?.length ?? 0, this.#garbageBacklog)
  }

  /** The part of `backlog` beyond the point at which its compaction was due. */
  get overdueTables(): number {
    return this.backlog - (this.backlog === this.#garbageBacklog ? limits.level0Trigger : this.level0Trigger)
  }

  /** The backpressure on writers. A slowdown limits their rate, and a stall lets them wait for a flush or a compaction. */
  pressure(): 'none' | 'slowdown' | 'stall' {
    const level0 = this.backlog
    if (this.#frozen.length >= limits.frozenMax || level0 >= limits.level0Stop) return 'stall'
    return this.#frozen.length >= limits.frozenMax - 1 || level0 >= limits.level0Slow ? 'slowdown' : 'none'
  }

  close(): void {
    this.#isClosed = true
    for (const { handle } of this.obsolete.values()) native.release(handle)
    // A read that ends later still calls the file GC. The next open removes these files.
    this.obsolete.clear()
    for (const { handle } of this.#tables.values()) native.release(handle)
    for (const { memtable } of this.#frozen) native.release(memtable)
    native.release(this.#memtable)
  }
}
