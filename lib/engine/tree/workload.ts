// Workload: tells from the last flushes how fast the database is written to, and whether writes outweigh reads.

import native from '#native'
import { timers } from '../../base/timers.ts'
import type { LsmTree } from './lsm-tree.ts'
import type { ReadReport } from './read-work.ts'
import { keyLevelsOf } from './version.ts'

/** A database is mostly read if it has more gets and scanned entries than this for each written entry. */
const readsPerWriteMax = 4
/** This many flushes in a row begin steady writes, or end them. */
const flushesMin = 2

export class Workload {
  /** Whether full memtables follow each other, with few reads between them. */
  hasSteadyWrites: boolean
  /** `hasSteadyWrites` without regard to pauses of the writes. */
  hasSteadyFlushes: boolean
  /** The rate at which the last memtables were filled. */
  bytesPerMs = 0
  readonly #engine: native.Engine
  readonly #tree: LsmTree
  /** The kind of the last flush, and how many of that kind there have been in a row. */
  #row: { readonly isSteady: boolean; readonly flushes: number }
  /** The reads of other processes so far. */
  readonly #reported = { filterChecks: 0, entriesScanned: 0 }
  #last: { readonly ms: number; readonly sequence: number; readonly checks: number; readonly scanned: number }

  constructor(engine: native.Engine, tree: LsmTree, hasSteadyWrites: boolean) {
    this.#engine = engine
    this.#tree = tree
    this.hasSteadyWrites = this.hasSteadyFlushes = hasSteadyWrites
    // A short run may flush only once.
    this.#row = { isSteady: false, flushes: flushesMin - 1 }
    this.#last = { ms: timers.monotonicMs(), sequence: tree.version.flushed.sequence, checks: 0, scanned: 0 }
  }

  /** Has to be called when a flush of the frozen memtables begins. */
  noteFlush(): void {
    const { frozen, version } = this.#tree
    const [newest] = frozen
    if (newest === undefined) return
    const last = this.#last
    const own = native.engineStats(this.#engine)
    const checks = own.filterChecks + this.#reported.filterChecks
    const scanned = own.entriesScanned + this.#reported.entriesScanned
    this.#last = { ms: timers.monotonicMs(), sequence: newest.upTo.sequence, checks, scanned }
    const bytes = frozen.reduce((sum, { memtable }) => sum + native.memtableStats(memtable).bytes, 0)
    this.bytesPerMs = bytes / Math.max(1, this.#last.ms - last.ms)
    // A get checks about one filter of each sorted run.
    const [level0 = [], ...deeper] = keyLevelsOf(version)
    const runs = level0.length + deeper.filter((tables) => tables.length > 0).length
    const reads = (checks - last.checks) / Math.max(1, runs) + scanned - last.scanned
    const isSteady = 2 * bytes >= newest.fullBytes && reads <= readsPerWriteMax * (this.#last.sequence - last.sequence)
    this.#row = { isSteady, flushes: isSteady === this.#row.isSteady ? this.#row.flushes + 1 : 1 }
    if (this.#row.flushes >= flushesMin) this.hasSteadyWrites = this.hasSteadyFlushes = isSteady
  }

  noteReads({ filterChecks, entriesScanned }: ReadReport): void {
    this.#reported.filterChecks += filterChecks
    this.#reported.entriesScanned += entriesScanned
  }

  /** There have been hardly any writes for a while. */
  noteQuiet(): void {
    this.hasSteadyWrites = false
    this.bytesPerMs = 0
    if (this.#row.isSteady) this.#row = { isSteady: true, flushes: 0 }
  }
}
