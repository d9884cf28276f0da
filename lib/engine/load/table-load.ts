// TableLoad: takes in much data without the log and the memtable. Batches are sorted in runs (SortedRuns), merged into
// tables (LoadedTables), and enter the tree atomically (install.ts). Until then no read sees them.
//
// Each call has to settle before the next one. Closing the database discards the load.

import native from '#native'
import { onAbort } from '../../base/abort.ts'
import { assert } from '../../base/assert.ts'
import { noop } from '../../base/empty.ts'
import { Batch } from '../../bytes/batch.ts'
import { frameStartBytes } from '../../bytes/frame.ts'
import { join, loadName, tableName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { startTask } from '../../disk/tasks.ts'
import { tableBytesMaxOn } from '../compaction/file-sizes.ts'
import { flushFacts } from '../compaction/flusher.ts'
import type { Layout } from '../compaction/layout.ts'
import { type NewFile, writtenTables } from '../tree/new-files.ts'
import type { TableFile } from '../tree/version.ts'
import type { Spaces } from '../write/spaces/spaces.ts'
import { type InstallableTables, type InstallContext, installTables } from './install.ts'

export interface LoadContext extends InstallContext {
  readonly directory: string
  readonly environment: { readonly random: (bytes: number) => Uint8Array }
  readonly recovered: { readonly disk: Disk; readonly manifest: object | undefined }
  readonly layout: Layout
  readonly spaces: Spaces
  /** When the database closes, it aborts `closing`, and waits for the work in `copies`. */
  readonly closing: AbortController
  readonly copies: Set<Promise<unknown>>
  readonly isClosed: boolean
  nextNumber(): number
  checkNotClosed(): void
}

/** Whether this thread may write tables, and no feed, archive, member, process, server or waiter needs the log. */
export function mayBypassLog({ recovered, settings, log, writer, health, isClosed }: LoadContext): boolean {
  const isWritable = recovered.manifest !== undefined && !isClosed && (writer.failure ?? health.refusal) === undefined
  return isWritable && settings.archive === undefined && !log.hasReaders && !writer.observers.wantsPuts
}

/** The most memory that the merge may need. With memtables of 16 MiB, a load reaches 32 MiB at about 7 GB. */
const mergeBytesMaxOf = (memoryBytes: number): number => Math.min(32 << 20, memoryBytes / 8)
/** The free space that a load leaves on the disk besides that for its tables, as a number of runs. */
const spareRuns = 8

/** The latest installation of each database. They run in turn, because each skips sequences that another would use. */
const installations = new WeakMap<LoadContext, Promise<unknown>>()

export class TableLoad {
  /** True if the memory or the disk has no room for another run. The caller should then add nothing more. */
  isFull = false
  readonly #context: LoadContext
  readonly #runs: SortedRuns
  readonly #check: () => void
  readonly #unwatch: () => void
  /** True if the disk has no room for the tables, so that the operations have to go through the log. */
  #lacksDisk = false
  #running: Promise<unknown> = Promise.resolve()
  #closed: Promise<void> | undefined

  /** `check` is called between the steps of the load, and cancels it by throwing. */
  constructor(context: LoadContext, check: () => void = noop) {
    assert(mayBypassLog(context), 'a load begins only if it may bypass the log')
    this.#context = context
    this.#runs = new SortedRuns(context)
    this.#check = () => {
      context.checkNotClosed()
      check()
    }
    this.#unwatch = onAbort(context.closing.signal, () => void this.close())
  }

  /** Whether the load has less than one run. Writes through the log are cheaper for so little data. */
  get isSmall(): boolean {
    return this.#runs.added.bytes < this.#runs.runBytes
  }

  /** Adds the puts and deletes of the batch, which are copied before the call returns. The last one of a key wins. */
  add(batch: Batch): Promise<void> | undefined {
    this.#check()
    return this.#runs.add(batch) ? this.#track(this.#endRun()) : undefined
  }

  async #endRun(): Promise<void> {
    const { recovered, directory, health, settings } = this.#context
    const { added, runBytes, sizes } = this.#runs
    const freeBytes = await recovered.disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY)
    // Short entries take more space in a table than in a batch.
    const roomBytes = freeBytes - health.reserveBytes - 2 * added.bytes - spareRuns * runBytes
    this.#lacksDisk = roomBytes < 0
    this.isFull = roomBytes < spareRuns * runBytes || sizes.memoryBytes > mergeBytesMaxOf(settings.memoryBytes)
    if (!this.isFull) await this.#runs.sortRun()
  }

  /**
   * Merges the runs and installs the tables. Resolves to true when the entries are visible and on disk, or to false if
   * the caller has to write `batches` through the log. `isAllowed` is called several times, and can refuse until just
   * before the edit. Its argument is true once the merge has found a key that was added twice.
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

  async *batches(): AsyncGenerator<Batch, void> {
    for (const batches = this.#runs.batches(); ;) {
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
      if (!this.isSmall) {
        health.noteFreedSpace()
        // If the temporary file has stopped the puts, the rest of the load must not be refused for it.
        await startTask(health.measure()).catch(noop)
      }
      copies.delete(closed)
    })
    copies.add(closed)
    this.#closed = closed
    return closed
  }
}

const runBytesMax = 64 << 20
const batchHeaderBytes = 8

/**
 * Collects batches, and lets a thread sort each run of them into a temporary file (native/core/load/sorter.h). One
 * buffer is filled while the other one is sorted.
 */
class SortedRuns {
  readonly sorter: native.Sorter
  readonly runBytes: number
  readonly added = { operations: 0, bytes: 0 }
  /** The totals of the runs that are in the file. */
  sizes: native.SorterSizes = { blocks: 0, entries: 0, memoryBytes: 0, valueBytesMax: 0 }
  readonly #context: LoadContext
  readonly #path: string
  #filling = Buffer.allocUnsafeSlow(0)
  #filledBytes = 0
  #other = Buffer.allocUnsafeSlow(0)
  #sorting: Promise<void> | undefined
  /** The index of the last block of each run in the file. */
  readonly #lastBlocks = new Set<number>()
  #mayHaveHeads = false

  constructor(context: LoadContext) {
    this.#context = context
    this.#path = join(context.directory, loadName(context.nextNumber()))
    this.sorter = native.createSorter(context.engine, this.#path)
    this.runBytes = Math.min(context.settings.memtableBytes, runBytesMax)
  }

  /** Copies the operations of the batch. Returns true if they complete a run, which the caller passes to `sortRun`. */
  add(batch: Batch): boolean {
    batch.endBatch()
    const { frame, payloadBytes, operations } = batch
    const neededBytes = this.#filledBytes + payloadBytes
    if (neededBytes > this.#filling.length) {
      // The first batch gets no more than it needs, because it may be the only one.
      const grown = Buffer.allocUnsafeSlow(
        this.added.bytes === 0 ? neededBytes : neededBytes + Math.ceil(this.runBytes * 1.25)
      )
      this.#filling.copy(grown, 0, 0, this.#filledBytes)
      this.#filling = grown
    }
    this.#filledBytes += frame.copy(this.#filling, this.#filledBytes, frameStartBytes, frameStartBytes + payloadBytes)
    this.#mayHaveHeads ||= batch.mayHaveHeads
    this.#context.writer.observers.presence.note(batch.systemPrefixes)
    this.added.operations += operations
    this.added.bytes += payloadBytes
    return this.#filledBytes >= this.runBytes
  }

  /** Hands the filled buffer to a thread, and does not wait for its sort. Rejects if the run before it has failed. */
  async sortRun(): Promise<void> {
    await this.#sorting
    const filled = this.#filling
    const job = native.sortRun(this.#context.engine, this.sorter, filled.subarray(0, this.#filledBytes))
    this.#sorting = outcome(job).then((sizes) => {
      this.sizes = sizes
      this.#lastBlocks.add(sizes.blocks - 1)
    })
    this.#sorting.catch(noop)
    this.#filling = this.#other
    this.#filledBytes = 0
    this.#other = filled
  }

  /** Sorts the last run, and resolves when all operations are in the file. Nothing may be added afterwards. */
  async finish(): Promise<void> {
    await this.sortRun()
    await this.#sorting
    this.#freeBuffers()
  }

  /**
   * Yields all operations in begun batches. Operations on the same key keep their order. If there may be collections,
   * each run is one batch, because sorting separates a head from its subkeys, and they have to be stored together.
   */
  async *batches(): AsyncGenerator<Batch, void> {
    await this.#sorting
    for (let block = 0, batch = new Batch(); block < this.sizes.blocks; block++) {
      addFirstBatch(batch, await outcome(native.readRunBlock(this.#context.engine, this.sorter, block)))
      if (this.#mayHaveHeads && !this.#lastBlocks.has(block)) continue
      yield batch
      batch = new Batch()
    }
    for (let at = 0; at < this.#filledBytes;) {
      const batch = new Batch()
      at += addFirstBatch(batch, this.#filling.subarray(at))
      yield batch
    }
  }

  async close(): Promise<void> {
    await this.#sorting?.catch(noop)
    this.#freeBuffers()
    // The file is closed first, so that the thread that removes it frees its pages, and not the event loop.
    native.release(this.sorter)
    // A file that cannot be removed here is removed at the next open.
    if (this.#sorting !== undefined) await this.#context.recovered.disk.unlink(this.#path).catch(noop)
  }

  #freeBuffers(): void {
    for (const { buffer, length } of [this.#filling, this.#other]) if (length > 0) native.freeBuffer(buffer)
    this.#filling = this.#other = Buffer.allocUnsafeSlow(0)
  }
}

/** Copies the operations of the first batch of a payload, and returns the offset of the next. */
function addFirstBatch(target: Batch, payload: Buffer): number {
  const end = batchHeaderBytes + payload.readUInt32LE(0)
  const count = payload.readUInt32LE(4)
  target.addEncoded({ encoded: payload.subarray(batchHeaderBytes, end), count, growingPuts: count })
  return end
}

/** The least number of sequences that are left free for writes during the merge. Each loaded byte adds one more. */
const sequencesAheadMin = 2 ** 24

/**
 * Merges sorted runs into disjoint tables, and owns their files until they are installed.
 *
 * The entries have to be newer than the writes that are made during the merge. So their sequences lie ahead of the log,
 * which skips to them later. Each table has one sequence, which also identifies its value file.
 */
class LoadedTables implements InstallableTables {
  readonly files: TableFile[] = []
  readonly sequenceFirst: number
  keys = 0
  isInstalled = false
  readonly #context: LoadContext
  readonly #runs: SortedRuns
  #partitions = 0
  #nextPartition = 0
  #entriesRead = 0

  constructor(context: LoadContext, runs: SortedRuns) {
    this.#context = context
    this.#runs = runs
    this.sequenceFirst = native.visibleSequence(context.engine) + sequencesAheadMin + runs.added.bytes
  }

  /** The log restarts right after this sequence, because a repair without a manifest reports a gap as lost writes. */
  get sequenceLast(): number {
    return this.sequenceFirst + Math.max(0, this.#partitions - 1)
  }

  /** Merges the runs into tables, on two threads. `check` is called before each table, and cancels by throwing. */
  async write(check: () => void): Promise<void> {
    const { engine, settings, tree, health, installer } = this.#context
    await this.#runs.finish()
    await installer.raiseFormat()
    const tableBytes = Math.min(settings.tableBytes, tableBytesMaxOn(tree.version, health.spaceBytes))
    this.#partitions = await outcome(native.divideRuns(engine, this.#runs.sorter, tableBytes))
    const lanes = [true, false].map(async (usesFlushLane) => {
      try {
        while (this.#nextPartition < this.#partitions) {
          check()
          await this.#writePartition(this.#nextPartition++, usesFlushLane)
        }
      } finally {
        this.#nextPartition = this.#partitions
      }
    })
    await Promise.allSettled(lanes)
    await Promise.all(lanes)
    assert(this.#entriesRead === this.#runs.sizes.entries, 'a load has not merged all of its entries')
  }

  async #writePartition(partition: number, usesFlushLane: boolean): Promise<void> {
    const { engine, layout, tree } = this.#context
    const { sorter, sizes } = this.#runs
    const table = layout.lastingOptions(tree.version)
    const bytesMin = layout.largeValueBytes(tree.version)
    const output = this.#newFile()
    const separates = bytesMin > 0 && sizes.valueBytesMax >= bytesMin
    const values = separates ? { bytesMin, output: this.#newFile(), table } : undefined
    const source = { sorter, partition, sequence: this.sequenceFirst + partition, usesFlushLane }
    const result = await outcome(native.loadJob(engine, { ...source, output, table, values, facts: flushFacts([]) }))
    this.files.push(...writtenTables(values === undefined ? [output] : [output, values.output], result))
    this.#entriesRead += result.entriesIn
    this.keys += result.entriesOut
  }

  /** Names a new file. The name is temporary, because a repair without a manifest takes every table as live data. */
  #newFile(): NewFile {
    const { directory, environment } = this.#context
    const number = this.#context.nextNumber()
    return { number, path: join(directory, loadName(number)), id: environment.random(16) }
  }

  async open(): Promise<void> {
    const { directory, recovered, tree, installer } = this.#context
    await installer.resumeAfterFullDisk()
    for (const file of this.files) {
      await recovered.disk.rename(join(directory, loadName(file.number)), join(directory, tableName(file.number)))
      await tree.open(file)
    }
    await recovered.disk.syncDirectory(directory)
  }

  /** Removes the files, unless the manifest names them or may name them. */
  async close(): Promise<void> {
    const { directory, recovered, tree, installer } = this.#context
    if (this.isInstalled || installer.failure !== undefined) return
    for (const { number } of this.files) {
      tree.forget(number)
      for (const name of [loadName(number), tableName(number)])
        await recovered.disk.unlink(join(directory, name)).catch(noop)
    }
  }
}
