// Backpressure: resolves the promises of written records, and delays them while flushes and compactions do not keep up.
// It never blocks the event loop.
//
// A synchronous write cannot wait for flushes, compactions or evictions, because the event loop runs their steps. So it
// passes where others would wait. Such writes may add the size of one memtable, and are then refused until the wait is
// over.

import { sleep } from '../../base/clock.ts'
import { wouldBlock } from '../../base/errors.ts'
import type { Emit } from '../../base/events.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import { limits } from '../../options/options.ts'
import type { Scheduler } from '../compaction/scheduler.ts'
import type { Turn } from '../read/turn.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { memtableEntryBytes } from '../tree/memtable-size.ts'
import type { PendingRecord } from './pending-record.ts'

export interface BackpressureContext {
  readonly tree: LsmTree
  readonly scheduler: Scheduler
  readonly turn: Turn
  readonly memtableBytes: number
  readonly emit: Emit
}

/**
 * The bytes per millisecond that writers may write while memtables wait for their flush, or while level 0 has too many
 * tables. The rate falls with each further table, so it settles where compactions keep up, before writers have to stop.
 */
const rate = { flush: 400_000, level0: 60_000, perTable: 0.9 } as const
/** The time for the syncs of a flush, however small the memtable is. */
const flushMsMin = 8
const delayMsMax = 1000

/** Most work of a merge is done once for each entry, so the bytes of long entries count less. */
const mergeCostOf = (bytes: number, operations: number): number => Math.min(bytes, bytes / 6 + 100 * operations)

export class Backpressure {
  readonly #context: BackpressureContext
  /** Makes closing wait for a delayed record. */
  readonly #track: (work: Promise<unknown>) => void
  #isStalled = false
  #stalls = 0
  /** When the bytes that were written under pressure are within the allowed rate. */
  #paidUntilMs = 0
  /** What synchronous writes have added while others would have waited, and whether that wait still lasts. */
  #passedBytes = 0
  #isPassing = false

  constructor(context: BackpressureContext, track: (work: Promise<unknown>) => void) {
    this.#context = context
    this.#track = track
  }

  get isStalled(): boolean {
    return this.#isStalled
  }

  /** How often writers had to wait. */
  get stalls(): number {
    return this.#stalls
  }

  /** Must be called for each written record, before `admit`. */
  noteWritten(bytes: number, operations: number): void {
    const { tree, memtableBytes } = this.#context
    if (tree.pressure() !== 1) return
    const excess = tree.backlog - limits.level0Slow
    const most = Math.min(excess < 0 ? rate.flush : rate.level0, memtableBytes / flushMsMin)
    const bytesPerMs = most * rate.perTable ** Math.max(0, excess)
    const isMergeBehind = excess >= 0 && tree.backlog === tree.version.levels[0]?.length
    const cost = isMergeBehind ? mergeCostOf(bytes, operations) : bytes
    const nowMs = timers.monotonicMs()
    this.#paidUntilMs = Math.min(Math.max(this.#paidUntilMs, nowMs) + cost / bytesPerMs, nowMs + delayMsMax)
  }

  /** Resolves the promise of the record's writers, at once or later. */
  admit(record: PendingRecord): void {
    const delay = this.#delayOf(record) ?? this.#context.turn.spend(record.weight)
    if (delay === undefined) record.resolve()
    else void delay.then(record.resolve)
  }

  /** The same for the writers that have waited for a sync. */
  admitDurable(record: PendingRecord): void {
    const delay = this.#delayOf(record)
    if (delay === undefined) record.resolveDurable()
    else void delay.then(record.resolveDurable)
  }

  /** Throws if a synchronous write has to be refused. */
  checkPassable(): void {
    if (!this.#isPassing || this.#passedBytes < this.#context.memtableBytes) return
    throw wouldBlock(
      'Synchronous writes are too far ahead of flushes, compactions or evictions, which need the event loop.'
    )
  }

  /** `admit` for a synchronous write. */
  pass(bytes: number, operations: number, eviction: Promise<void> | undefined): void {
    if (eviction === undefined && this.#context.tree.pressure() < 2) {
      // The end of a wait alone proves nothing, because that for an eviction ends after a second in any case.
      if (!this.#isPassing) this.#passedBytes = 0
      return
    }
    this.#passedBytes += bytes + operations * memtableEntryBytes
    if (this.#isPassing) return
    this.#isPassing = true
    const wait = eviction ?? this.#stall()
    this.#track(
      wait.finally(() => {
        this.#isPassing = false
      })
    )
  }

  #delayOf({ eviction }: PendingRecord): Promise<void> | undefined {
    return eviction === undefined ? this.#delay() : eviction.then(() => this.#delay())
  }

  #delay(): Promise<void> | undefined {
    const pressure = this.#context.tree.pressure()
    if (this.#isStalled && pressure < 2) this.#recover()
    if (pressure === 0) return undefined
    const delay = pressure === 2 ? this.#stall() : this.#slow()
    if (delay !== undefined) this.#track(delay)
    return delay
  }

  #slow(): Promise<void> | undefined {
    const ms = Math.floor(this.#paidUntilMs - timers.monotonicMs())
    return ms < 1 ? undefined : sleep(keepAliveTimers, ms)
  }

  async #stall(): Promise<void> {
    const { tree, scheduler, emit } = this.#context
    if (!this.#isStalled) {
      this.#isStalled = true
      this.#stalls++
      emit('stall', { reason: 'pressure', frozen: tree.frozen.length, level0: tree.version.levels[0]?.length ?? 0 })
    }
    await scheduler.backpressureEnd()
    if (this.#isStalled && tree.pressure() < 2) this.#recover()
  }

  #recover(): void {
    this.#isStalled = false
    this.#context.emit('recovered', { reason: 'pressure' })
  }
}
