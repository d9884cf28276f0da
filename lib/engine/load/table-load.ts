// TableLoad: takes in much data without the log and the memtable. Batches are sorted in runs (sorted-runs.ts), merged
// into tables (loaded-tables.ts), and enter the tree atomically (install.ts). Until then no read sees them.
//
// Each call has to settle before the next one. Closing the database discards the load.

import { onAbort } from '../../base/abort.ts'
import { noop } from '../../base/empty.ts'
import type { Batch } from '../../bytes/batch.ts'
import { type LoadContext, mayBypassLog } from './context.ts'
import { installTables } from './install.ts'
import { LoadedTables } from './loaded-tables.ts'
import { SortedRuns } from './sorted-runs.ts'

/** Limits the memory of a merge. With default options, a load reaches it at about 7 GB. */
const mergeBytesMax = 32 << 20
/** The disk has to keep room for this many runs besides the tables. */
const spareRuns = 8

/** The last installation of each database. They take turns, because each skips the sequences that another would use. */
const installations = new WeakMap<LoadContext, Promise<unknown>>()

export class TableLoad {
  /** Memory or disk have no room for another run, so nothing more should be added. */
  isFull = false
  readonly #context: LoadContext
  readonly #runs: SortedRuns
  readonly #check: () => void
  readonly #unwatch: () => void
  #lacksDisk = false
  #running: Promise<unknown> = Promise.resolve()
  #closed: Promise<void> | undefined

  /** `check` throws to end the work. REQUIRES: `mayBypassLog`. */
  constructor(context: LoadContext, check: () => void = noop) {
    this.#context = context
    this.#runs = new SortedRuns(context)
    this.#check = () => {
      context.checkNotClosed()
      check()
    }
    this.#unwatch = onAbort(context.closing.signal, () => void this.close())
  }

  /** Whether it is less than a run, for which ordinary writes are cheaper. */
  get isSmall(): boolean {
    return this.#runs.added.bytes < this.#runs.runBytes
  }

  /** Copies the puts and deletes of the batch before it returns. The last operation on a key counts. */
  add(batch: Batch): Promise<void> | undefined {
    this.#check()
    return this.#runs.add(batch) ? this.#track(this.#endRun()) : undefined
  }

  async #endRun(): Promise<void> {
    const { recovered, directory, health } = this.#context
    const { added, runBytes, sizes } = this.#runs
    const freeBytes = await recovered.disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY)
    // Short entries take more space in a table than in a batch.
    const roomBytes = freeBytes - health.reserveBytes - 2 * added.bytes - spareRuns * runBytes
    this.#lacksDisk = roomBytes < 0
    this.isFull = roomBytes < spareRuns * runBytes || sizes.memoryBytes > mergeBytesMax
    if (!this.isFull) await this.#runs.sortRun()
  }

  /**
   * Resolves to true when the entries are visible and on disk, or to false if they have to be written in the ordinary
   * way. `isAllowed` may refuse up to the last moment. It is told whether a key is known to have been added twice.
   */
  install(isAllowed: (hasDuplicates: boolean) => boolean): Promise<boolean> {
    this.#check()
    const installed = Promise.resolve(installations.get(this.#context)).then(() => this.#install(isAllowed))
    installations.set(this.#context, installed.catch(noop))
    return this.#track(installed)
  }

  async #install(isAllowed: (hasDuplicates: boolean) => boolean): Promise<boolean> {
    const context = this.#context
    let hasDuplicates = false
    // A damaged table keeps compactions from making room for the new ones.
    const mayInstall = (): boolean => mayBypassLog(context) && context.tree.aside.size === 0 && isAllowed(hasDuplicates)
    if (this.#lacksDisk || !mayInstall()) return false
    const tables = new LoadedTables(context, this.#runs)
    try {
      await tables.write(this.#check)
      hasDuplicates = tables.keys < this.#runs.added.operations
      if (mayInstall()) await installTables(context, tables, mayInstall)
      return tables.isInstalled
    } finally {
      await tables.close()
    }
  }

  /** Yields the operations for ordinary writes. */
  async *batches(): AsyncGenerator<Batch, void> {
    for (const batches = this.#runs.batches(); ; ) {
      this.#check()
      const next = await this.#track(batches.next())
      if (next.done === true) return
      yield next.value
    }
  }

  #track<Result>(work: Promise<Result>): Promise<Result> {
    this.#running = work.catch(noop)
    return work
  }

  /** Frees the memory and the temporary file. Never rejects. */
  close(): Promise<void> {
    if (this.#closed !== undefined) return this.#closed
    const { copies, health } = this.#context
    this.#unwatch()
    const closed: Promise<void> = this.#running.then(async () => {
      await this.#runs.close()
      if (!this.isSmall) health.noteFreedSpace()
      copies.delete(closed)
    })
    copies.add(closed)
    this.#closed = closed
    return closed
  }
}
