// Flusher: writes all frozen memtables to one table of level 0, and their large values to a value file.
//
// If the keys of the first space rise, the later spaces, such as its indexes, get a second table. A table with both would
// overlap all later ones, so none of them could move down without a merge.

import native from '#native'
import { assert } from '../../base/assert.ts'
import type { Emit } from '../../base/events.ts'
import { isFull } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { resultOf, startTask, type Task } from '../../disk/tasks.ts'
import { tableOptions } from '../../options/options.ts'
import type { Log } from '../log/log.ts'
import type { Health } from '../tree/health.ts'
import type { Installer } from '../tree/installer.ts'
import type { FrozenMemtable, LsmTree } from '../tree/lsm-tree.ts'
import { newFile, writtenTables } from '../tree/new-files.ts'
import type { Pacing } from '../tree/pacing.ts'
import { isValueFile, overlaps, type TableFile, valueLevel } from '../tree/version.ts'
import type { Layout } from './layout.ts'

export interface FlusherContext {
  readonly engine: native.Engine
  readonly directory: string
  readonly tree: LsmTree
  readonly layout: Layout
  readonly log: Log
  readonly installer: Installer
  readonly health: Health
  readonly nextNumber: () => number
  readonly random: (bytes: number) => Uint8Array
  readonly snapshots: () => number[]
  readonly emit: Emit
}

const longEntryBytes = 400
/** Rising keys get a table of their own from this share of a memtable on. */
const risingShare = 1 / 4
/** The log keeps more files in a burst only if the disk has this many times the size of the memtables free. */
const roomyMemtables = 32

export class Flusher {
  readonly #context: FlusherContext
  readonly #pacing: Pacing
  readonly counts = { flushes: 0, flushBytes: 0 }
  #last: TableFile | undefined
  /**
   * Whether the last two tables did not overlap. Such tables move to the last level without a merge, so the flush has to
   * compress them. Other tables of level 0 are replaced too soon for that to pay, unless the disk is the limit.
   */
  #isInKeyOrder = false

  constructor(context: FlusherContext, pacing: Pacing) {
    this.#context = context
    this.#pacing = pacing
  }

  run(): Promise<void> {
    return startTask(this.#run())
  }

  *#run(): Task<void> {
    const { tree, health, log } = this.#context
    const batch: readonly FrozenMemtable[] = [...tree.frozen].reverse()
    const newest = batch.at(-1)
    if (newest === undefined) return
    yield* log.beforeFlush()
    try {
      yield* this.#write(batch, newest)
    } catch (error) {
      // The memtables are released already if a listener of 'flush' has thrown.
      const held = batch.filter((one) => tree.frozen.includes(one))
      const bytes = held.reduce((sum, { memtable }) => sum + native.memtableStats(memtable).bytes, 0)
      if (isFull(error)) health.noteFullDisk(error, bytes)
      throw error
    } finally {
      this.#pacing.setFlush(undefined)
    }
    const isBusy = tree.frozen.length > 0 || tree.memtableSize.isGrown
    const isBurst = isBusy && health.spaceBytes > roomyMemtables * tree.memtableBytes()
    yield log.dropBelow(newest.upTo.index, isBurst)
    health.noteFreedSpace()
  }

  // Memtables that pile up wait for the processor if their entries are short, and for the disk if they are long.
  #isDiskBound(batch: readonly FrozenMemtable[]): boolean {
    const last = this.#last
    return batch.length > 1 && last !== undefined && (last.plainBytes ?? last.fileBytes) > last.entries * longEntryBytes
  }

  *#write(batch: readonly FrozenMemtable[], newest: FrozenMemtable): Task<void> {
    const { engine, tree, installer, layout, snapshots, emit } = this.#context
    const memtables = batch.map((one) => one.memtable)
    const lasting = layout.lastingOptions(tree.version)
    const table = this.#isInKeyOrder || this.#isDiskBound(batch) ? lasting : tableOptions
    const bytesMin = layout.largeValueBytes(tree.version)
    const separates = bytesMin > 0 && memtables.some((one) => native.memtableStats(one).valueBytesMax >= bytesMin)
    const output = newFile(this.#context)
    const values = separates ? { bytesMin, output: newFile(this.#context), table: lasting } : undefined
    const risingBytes = Math.ceil(risingShare * newest.fullBytes)
    const mayCut = !separates && memtables.some((one) => native.memtableStats(one).usedBytes >= risingBytes)
    const rest = mayCut ? { bytesMin: risingBytes, output: newFile(this.#context) } : undefined
    const second = values ?? rest
    const facts = flushFacts(snapshots())
    const job = native.flushJob(engine, { memtables, output, table, facts, values, rest })
    const done = outcome(job)
    this.#pacing.setFlush(job)
    const result = yield* resultOf(done)
    const tables = writtenTables(second === undefined ? [output] : [output, second.output], result)
    for (const { sequenceLast } of tables)
      assert(sequenceLast <= newest.upTo.sequence, 'a flushed table has no entry beyond its position in the log')
    const add = tables.map((file) => ({ level: isValueFile(file) ? valueLevel : 0, table: file }))
    yield installer.install({ add, remove: [], flushed: newest.upTo }, tables, batch)
    const before = this.#last
    const written = tables[0]
    this.#last = written
    this.#isInKeyOrder =
      before !== undefined && written !== undefined && !overlaps(before, written.keyFirst, written.keyLast)
    this.counts.flushes++
    this.counts.flushBytes += result.bytesOut
    emit('flush', { tables: add.filter(({ level }) => level === 0).length, bytes: result.bytesOut })
  }
}

// A flush does not look at the tables below, so it must assume that they may contain every key.
const everything: readonly (readonly Uint8Array[])[] = [[new Uint8Array(0), new Uint8Array(65_600).fill(255)]]

export function flushFacts(snapshots: number[]): native.MergeFacts {
  return { snapshots, expiredMs: 0, bottommost: false, deeper: everything }
}
