// LoadedTables: merges sorted runs into disjoint tables, and owns their files until they are installed.
//
// The entries have to be newer than the writes that are made during the merge. So their sequences lie ahead of the log,
// which skips to them later. Each table has one sequence, which also identifies its value file.

import native from '#native'
import { assert } from '../../base/assert.ts'
import { noop } from '../../base/empty.ts'
import { join, loadName, tableName } from '../../disk/files.ts'
import { outcome } from '../../disk/jobs.ts'
import { flushFacts } from '../compaction/flusher.ts'
import { formatOf } from '../tree/manifest.ts'
import { type NewFile, writtenTables } from '../tree/new-files.ts'
import type { TableFile } from '../tree/version.ts'
import type { LoadContext } from './context.ts'
import type { SortedRuns } from './sorted-runs.ts'

/** The sequences that are left for other writes: this many, and one for each loaded byte. */
const sequencesAheadMin = 2 ** 24

export class LoadedTables {
  /** Tables and value files. */
  readonly files: TableFile[] = []
  readonly sequenceFirst: number
  /** The number of different keys. */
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

  /** That of the last table. A repair without a manifest would report any further one as a lost write. */
  get sequenceLast(): number {
    return this.sequenceFirst + Math.max(0, this.#partitions - 1)
  }

  /** Writes two tables at a time. `check` throws to end the work. */
  async write(check: () => void): Promise<void> {
    const { engine, settings } = this.#context
    await this.#runs.finish()
    this.#partitions = await outcome(native.divideRuns(engine, this.#runs.sorter, settings.tableBytes))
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
    const { engine, layout } = this.#context
    const { sorter, sizes } = this.#runs
    const [table, bytesMin, output] = [layout.lastingOptions(), layout.largeValueBytes, this.#newFile()]
    const separates = bytesMin > 0 && sizes.valueBytesMax >= bytesMin
    const values = separates ? { bytesMin, output: this.#newFile(), table } : undefined
    const source = { sorter, partition, sequence: this.sequenceFirst + partition, usesFlushLane }
    const result = await outcome(native.loadJob(engine, { ...source, output, table, values, facts: flushFacts([]) }))
    this.files.push(...writtenTables(values === undefined ? [output] : [output, values.output], result))
    this.#entriesRead += result.entriesIn
    this.keys += result.entriesOut
  }

  // The name is temporary, because a repair without a manifest takes each table for a part of the database.
  #newFile(): NewFile {
    const { directory, environment } = this.#context
    const number = this.#context.nextNumber()
    return { number, path: join(directory, loadName(number)), id: environment.random(16) }
  }

  /** Gives the files their final names and opens them, so that only the edit is left to do. */
  async open(): Promise<void> {
    const { directory, recovered, tree, installer } = this.#context
    await installer.resumeAfterFullDisk(formatOf(this.files))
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
