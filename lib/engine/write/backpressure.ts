// Backpressure: resolves the promises of written records, and delays them while flushes and compactions do not keep up.
//
// Only a synchronous write blocks the event loop. It passes where others would wait, and a loop of such writes keeps
// the event loop from running the steps of background work. So after each quarter of a memtable, a write *catches up*:
// it runs those steps itself. Eviction from a space with `maxBytes` is an exception, because it needs the event loop.
// If it lags by as many bytes as a memtable has, all synchronous writes are refused.
//
// For example, a loop awaits each of its puts. With three frozen memtables, the promises resolve at a limited rate (a
// *slowdown*). With four, they wait for a flush (a *stall*). The puts themselves are already in the log, so a loop that
// does not await them is not slowed down.

import { sleep } from '../../base/clock.ts'
import { wouldBlock } from '../../base/errors.ts'
import type { Emit } from '../../base/events.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import { finish } from '../../disk/tasks.ts'
import { limits } from '../../options/options.ts'
import type { Scheduler } from '../compaction/scheduler.ts'
import type { Log } from '../log/log.ts'
import type { Turn } from '../read/turn.ts'
import type { FileGc } from '../tree/file-gc.ts'
import type { Health } from '../tree/health.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { memtableEntryBytes } from '../tree/memtable-size.ts'
import { type PendingRecord, rejectRecord } from './pending-record.ts'

export interface BackpressureContext {
  readonly tree: LsmTree
  readonly scheduler: Scheduler
  readonly log: Log
  readonly health: Health
  readonly fileGc: FileGc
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
/** A segment of the log has half the size of a memtable, so the next one is ready in time. */
const catchUpShare = 1 / 4

/** Most work of a merge is done once for each entry, so the bytes of long entries count less. */
const mergeCostOf = (bytes: number, operations: number): number => Math.min(bytes, bytes / 6 + 100 * operations)

export class Backpressure {
  /** The bytes of all written records. */
  writtenBytes = 0
  /** Returns what writers have to wait for, if the removal of dead collections or the sweep of an index is behind. */
  keepUpWithOrphans: (() => Promise<void> | undefined) | undefined
  /** Has to follow a synchronous write, which cannot wait. Makes the steps of the sweeps that are behind. */
  keepUpNow: (() => void) | undefined
  /** Set by the archiver while it does not know that its archive is its own. A rejection fails the writers of a record. */
  beforeAnswer: (() => Promise<void>) | undefined
  /** If it is not 0, the first writers wait for the flushes that are due, and for compactions of this many bytes. */
  overdueBytes = 0
  #overdue: Promise<void> | undefined
  readonly #context: BackpressureContext
  /** Makes closing wait for a delayed record. */
  readonly #track: (work: Promise<unknown>) => void
  #isStalled = false
  #stalls = 0
  /** When the bytes that were written under pressure are within the allowed rate. */
  #paidUntilMs = 0
  /** What synchronous writes have added since they have caught up, or since the event loop has turned without a stall. */
  #aheadBytes = 0
  #awaitsTurn = false
  /** What synchronous writes have added while others would have waited for evictions, and whether that wait still lasts. */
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
    this.writtenBytes += bytes
    if (tree.pressure() !== 'slowdown') return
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
    if (delay === undefined) this.#answer(record, record.resolve)
    else this.#answerAfter(delay, record, record.resolve)
  }

  /** The same for the writers that have waited for a sync. */
  admitDurable(record: PendingRecord): void {
    const delay = this.#delayOf(record)
    if (delay === undefined) this.#answer(record, record.resolveDurable)
    else this.#answerAfter(delay, record, record.resolveDurable)
  }

  #answer(record: PendingRecord, resolve: () => void): void {
    if (this.beforeAnswer === undefined || record.isSystem) resolve()
    else this.#answerIf(this.beforeAnswer(), record, resolve)
  }

  // These two are methods of their own, because V8 allocates the variables of closures at the start of their function.
  #answerAfter(delay: Promise<unknown>, record: PendingRecord, resolve: () => void): void {
    void delay.then(() => this.#answer(record, resolve))
  }

  #answerIf(allowed: Promise<void>, record: PendingRecord, resolve: () => void): void {
    this.#track(allowed.then(resolve, (error: Error) => rejectRecord(record, error)))
  }

  /** Precedes a synchronous write. It may run listeners. REQUIRES: no thread is writing. */
  catchUp(): void {
    const { tree, scheduler, log, health, fileGc, memtableBytes } = this.#context
    if (this.#aheadBytes < memtableBytes * catchUpShare) return
    // A listener that writes must not begin the same again.
    const aheadBytes = this.#aheadBytes
    this.#aheadBytes = 0
    log.finishPreparing()
    scheduler.catchUp()
    finish(fileGc.collect())
    health.checkNow()
    if (tree.frozen.length >= limits.frozenMax) this.#aheadBytes += aheadBytes
    else if (this.#isStalled && tree.pressure() !== 'stall') this.#recover()
  }

  /** Throws if a synchronous write has to be refused. REQUIRES: `catchUp` has preceded it. */
  checkPassable(): void {
    const { tree, health, memtableBytes } = this.#context
    if (this.#aheadBytes >= memtableBytes * catchUpShare && tree.frozen.length >= limits.frozenMax)
      throw (
        health.refusal ??
        wouldBlock(
          "The memtables are full, and their flush fails (see the event 'background-error') or has called this listener."
        )
      )
    if (this.#isPassing && this.#passedBytes >= memtableBytes)
      throw wouldBlock('Synchronous writes are too far ahead of the evictions of a cache, which need the event loop.')
  }

  /** `admit` for a synchronous write. */
  pass(bytes: number, operations: number, eviction: Promise<void> | undefined): void {
    const { tree, scheduler, fileGc } = this.#context
    const addedBytes = bytes + operations * memtableEntryBytes
    this.#aheadBytes += addedBytes
    if (!this.#awaitsTurn) {
      this.#awaitsTurn = true
      timers.nextTurn(this.#noteTurn)
    }
    if (this.overdueBytes > 0) {
      const { overdueBytes } = this
      this.overdueBytes = 0
      scheduler.workOffNow(overdueBytes)
      finish(fileGc.collect())
    }
    if (!this.#isStalled && tree.pressure() === 'stall') this.#track(this.#stall())
    if (eviction !== undefined) this.#passEviction(addedBytes, eviction)
    // The end of a wait alone proves nothing, because it ends after a second in any case.
    else if (!this.#isPassing) this.#passedBytes = 0
  }

  readonly #noteTurn = (): void => {
    this.#awaitsTurn = false
    if (this.#context.tree.pressure() !== 'stall') this.#aheadBytes = 0
  }

  #passEviction(bytes: number, eviction: Promise<void>): void {
    this.#passedBytes += bytes
    if (this.#isPassing) return
    this.#isPassing = true
    this.#track(
      eviction.finally(() => {
        this.#isPassing = false
      })
    )
  }

  #awaitOverdue(record: PendingRecord): Promise<void> {
    const { scheduler, fileGc } = this.#context
    this.#overdue ??= scheduler.workOff(this.overdueBytes).then(async () => {
      await fileGc.collect()
      this.overdueBytes = 0
    })
    return this.#overdue.then(() => this.#delayOf(record))
  }

  #delayOf(record: PendingRecord): Promise<void> | undefined {
    if (this.overdueBytes > 0) return this.#awaitOverdue(record)
    const { eviction } = record
    const orphans = this.keepUpWithOrphans?.()
    const removal = eviction?.then(() => orphans) ?? orphans
    return removal === undefined ? this.#delay() : removal.then(() => this.#delay())
  }

  #delay(): Promise<void> | undefined {
    const pressure = this.#context.tree.pressure()
    if (this.#isStalled && pressure !== 'stall') this.#recover()
    if (pressure === 'none') return undefined
    const delay = pressure === 'stall' ? this.#stall() : this.#slow()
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
    if (this.#isStalled && tree.pressure() !== 'stall') this.#recover()
  }

  #recover(): void {
    this.#isStalled = false
    this.#context.emit('recovered', { reason: 'pressure' })
  }
}
