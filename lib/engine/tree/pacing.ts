// Pacing: while the database is being written to, limits background work to the rate that keeps up with the writes.
//
// If writers wait for syncs, this leaves the disk to them, so flushes are paced too. Otherwise it leaves the processors
// to the event loop and to flushes, because together with a compaction these can need more processors than there are.
// The host of a virtual machine, or the CPU quota of a container, would then suspend the whole process for the rest of
// its period, which blocks the event loop for 10 to 20 ms.
//
// Optional merges often run when the writes have ended. They also yield to reads from the disk.

import native from '#native'
import { limits } from '../../options/options.ts'
import { Alarm } from './alarm.ts'
import type { LsmTree } from './lsm-tree.ts'
import type { Workload } from './workload.ts'

/** What background work yields to: writers, writers that wait for syncs, or the commits of a cluster. */
export type Waiting = keyof typeof ranks
const ranks = { writes: 1, syncs: 2, commits: 3 } as const

/**
 * Work stays paced for at least this long after the last write, and for at most twice as long. Nothing is written while
 * a sync is delayed, and a compaction that then sped up would delay the next sync too.
 */
const paceMs = { writes: 20, commits: 250 } as const

/** The bytes that a job may read for each byte that is written to the database meanwhile. */
const multiples = { flush: 3, compaction: 6 } as const
/**
 * Rates in bytes a millisecond. `synced` is the most beside syncs while compactions keep up, and lies below the 125 MiB/s
 * of a cloud disk. `unsteady` is the least for a compaction without steady writes, because reads gain from it, and
 * `needed` for one that a call or a full disk waits for. Without syncs, the least rates are twice as high.
 */
const rates = { least: 24_000, unsteady: 64_000, synced: 100_000, needed: 200_000 } as const
/** Each overdue table raises the rate of compactions by this factor. From `overdueMax` on they run at full speed. */
const perOverdueTable = 1.5
const overdueMax = 4
const fullSpeed = 0
/** An optional merge runs at the least rate after an interval in which this many reads have had to wait for the disk. */
const manyDiskReads = { count: 20, intervalMs: 100 } as const

export interface PacingContext {
  readonly tree: LsmTree
  readonly workload: Workload
  readonly isNeededSoon: () => boolean
  /** The files of a cache have a bound, for which writers may have to wait. */
  readonly hasCache: () => boolean
  readonly isFlushAwaited: () => boolean
  /** The number of reads so far that have had to wait for the disk, without those of background work. */
  readonly diskReads: () => number
}

export class Pacing {
  readonly #context: PacingContext
  readonly #alarm = new Alarm(() => this.#goOn())
  readonly #readsAlarm = new Alarm(() => this.#checkReads())
  /** The result of `diskReads` when that alarm was set. */
  #diskReads = 0
  #yieldsToReads = false
  #job: number | undefined
  #flushJob: number | undefined
  #isUrgent = false
  #isOptional = false
  /** The highest rank that has waited since the alarm was set, and the one that was last applied. 0: none. */
  #asked = 0
  #granted = 0
  #yieldsToSyncs = false
  /** How often a compaction was slowed down for syncs. */
  yields = 0

  constructor(context: PacingContext) {
    this.#context = context
  }

  /** The database is being written to, or a writer waits for a sync. */
  yieldTo(waiting: Waiting): void {
    const rank = ranks[waiting]
    if (rank <= this.#asked) return
    this.#asked = rank
    if (!this.#alarm.isSet) this.#goOn()
    else if (rank > this.#granted) this.#grant(rank)
  }

  #goOn(): void {
    const rank = this.#asked
    this.#asked = 0
    this.#grant(rank)
    if (rank > 0) this.#alarm.set(rank === ranks.commits ? paceMs.commits : paceMs.writes)
  }

  #grant(rank: number): void {
    this.#granted = rank
    this.update()
  }

  #watchReads(diskReads?: number): void {
    if (this.#readsAlarm.isSet) return
    if (this.#job !== undefined && this.#isOptional) {
      this.#diskReads = diskReads ?? this.#context.diskReads()
      this.#readsAlarm.set(manyDiskReads.intervalMs)
    } else this.#yieldsToReads = false
  }

  #checkReads(): void {
    const diskReads = this.#context.diskReads()
    this.#yieldsToReads = diskReads - this.#diskReads >= manyDiskReads.count
    this.#watchReads(diskReads)
    this.update()
  }

  /** Sets the rates of the running jobs. */
  update(): void {
    if (this.#flushJob !== undefined) native.throttle(this.#flushJob, Math.round(this.flushRate))
    if (this.#job === undefined) return
    this.#watchReads()
    const rate = this.compactionRate
    const yieldsToSyncs = rate !== fullSpeed && this.#hasSyncs
    if (yieldsToSyncs && !this.#yieldsToSyncs) this.yields++
    this.#yieldsToSyncs = yieldsToSyncs
    native.throttle(this.#job, Math.round(rate))
  }

  /** A member commits all the time, so a compaction that is needed soon does not yield to that. */
  get #hasSyncs(): boolean {
    return this.#granted === ranks.commits ? !this.#context.isNeededSoon() : this.#granted === ranks.syncs
  }

  get flushRate(): number {
    const { tree, workload, isFlushAwaited, hasCache } = this.#context
    if (this.#granted < ranks.syncs || tree.frozen.length > 1 || isFlushAwaited() || hasCache()) return fullSpeed
    return Math.max(rates.least, multiples.flush * workload.bytesPerMs)
  }

  get compactionRate(): number {
    const { tree, workload, isNeededSoon, hasCache } = this.#context
    const overdue = Math.max(0, tree.overdueTables)
    if (this.#isUrgent || tree.frozen.length > 1) return fullSpeed
    const keepingUp = multiples.compaction * workload.bytesPerMs
    // Tiering may have left more tables on level 0 than usual, so `overdue` does not show that writers are ahead.
    const mayYield = tree.backlog < limits.level0Tiered.most && !isNeededSoon() && !hasCache()
    if (this.#yieldsToReads && this.#isOptional && mayYield)
      return Math.max(Math.min(keepingUp, rates.synced), rates.least)
    if (this.#granted === 0 || overdue >= overdueMax) return fullSpeed
    const usual = workload.hasSteadyWrites ? rates.least : rates.unsteady
    const least = isNeededSoon() ? rates.needed : hasCache() ? rates.synced : usual
    const rate = this.#hasSyncs ? Math.max(Math.min(keepingUp, rates.synced), least) : Math.max(keepingUp, 2 * least)
    return rate * perOverdueTable ** overdue
  }

  /** Whether the job of a compaction is running, as far as the outcomes of jobs were delivered. */
  get isMerging(): boolean {
    return this.#job !== undefined && native.progress(this.#job) !== undefined
  }

  /** A writer blocks until the work is done, so that runs at full speed. */
  hurry(): void {
    this.#yieldsToReads = false
    this.#grant(0)
  }

  /** Controls this compaction until `end`. */
  begin(
    job: number,
    { isUrgent = false, isOptional = false }: { isUrgent?: boolean; isOptional?: boolean } = {}
  ): void {
    this.#isUrgent = isUrgent
    this.#isOptional = isOptional
    this.#job = job
    this.#yieldsToSyncs = false
    this.update()
  }

  end(): void {
    this.#job = undefined
  }

  /** Controls this flush; undefined: it has ended. */
  setFlush(job: number | undefined): void {
    this.#flushJob = job
    this.update()
  }

  /** Flushes go on at full speed. */
  close(): void {
    this.#alarm.end()
    this.#readsAlarm.end()
    this.#asked = ranks.commits
    this.hurry()
  }
}
