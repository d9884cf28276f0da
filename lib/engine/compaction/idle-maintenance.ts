// IdleMaintenance: finds out whether the database is idle, which raises the price of space for optional merges. It then
// also does what those depend on: it flushes memtables that hold or hide much garbage, and advances the time of the log.
// Last, it lets the log give back its space.
//
// Writes, edits and closed snapshots wake it. It then checks once a second, and starts when there have been hardly any
// writes for a few seconds. When nothing more is worth doing it sleeps, if necessary until more entries will have
// expired. While the disk is full it does not wait for writes to stop.

import native from '#native'
import { backoffMs } from '../../base/backoff.ts'
import { WakeSignal } from '../../base/clock.ts'
import { toVarveError, VarveError } from '../../base/errors.ts'
import type { Emit } from '../../base/events.ts'
import { type RestClock, rest, type Wake } from '../../base/rest.ts'
import { timers } from '../../base/timers.ts'
import { outcome } from '../../disk/jobs.ts'
import { backgroundBackoff, isTransientIoError } from '../../disk/retries.ts'
import { startTask } from '../../disk/tasks.ts'
import { limits } from '../../options/options.ts'
import { Alarm } from '../tree/alarm.ts'
import { prices } from '../tree/garbage.ts'
import type { Health } from '../tree/health.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { expiryParts } from '../tree/version.ts'
import { nextExpiryMs } from './expiry.ts'
import type { Activity } from './optional-merges.ts'
import type { Scheduler } from './scheduler.ts'

export interface IdleMaintenanceCounts {
  /** Compactions that only removed garbage. */
  reclaims: number
  /** How often the share of garbage was estimated. */
  estimates: number
  /** Empty records that advanced the time of the log. */
  emptyRecords: number
}

export interface IdleMaintenanceContext {
  readonly engine: native.Engine
  readonly tree: LsmTree
  readonly health: Health
  readonly scheduler: Scheduler
  readonly memtableBytes: number
  readonly now: () => number
  /** The lowest sequence and the oldest time of all open snapshots and iterators. */
  readonly pinned: () => { readonly sequence: number; readonly timeMs: number }
  /** The position of the last record in memtables or tables. */
  readonly position: () => { readonly timeMs: number; readonly sequence: number }
  /** Adds an empty record with this time to the log. Returns false if it could not be written. */
  readonly advanceTime: (timeMs: number) => boolean
  /** Total bytes of all writes. */
  readonly written: () => number
  /** Freezes the memtable, so that it is flushed. Waits for a thread that writes a large batch. */
  readonly rotate: () => Promise<void>
  /** Frees the space that the log does not need, and returns whether that took a flush. undefined: it needs all. */
  readonly shrinkLog: (() => Promise<boolean>) | undefined
  readonly emit: Emit
}

const tickMs = 1_000
/** Maintenance starts after this many seconds with hardly any writes. */
const quietTicks = 5
/** After this many, the writes do not count as steady. */
const untieringTicks = 2
/** A second counts as quiet if fewer bytes than this share of a memtable are written. */
const quietShare = 1 / 80
/** The shortest time between two empty records. */
const advanceMsMin = 60_000
/** A timer misses a suspend and a jump of the date, so the date is read this often while an expiry is awaited. */
const readingMsMax = 60_000
/** Idle maintenance ignores the expired entries of memtables below this size. The limit is lower if memtables are small. */
const worthBytes = 1 << 20
/** A memtable is sampled again when it has grown by this factor. */
const growthMin = 17 / 16

export class IdleMaintenance {
  readonly #context: IdleMaintenanceContext
  readonly #worthBytes: number
  #expiries: { readonly memtable: native.Memtable; readonly bytes: number; readonly partsMs: number[] } | undefined
  /** The date from which the memtable is worth flushing for its expired entries. */
  #flushMs = Number.POSITIVE_INFINITY
  readonly #alarm = new Alarm(() => this.#tick())
  /** Ends the sleep. */
  readonly #woken = new WakeSignal()
  #isAwake = false
  /** The date at which the last step began. It may have missed what has expired since. */
  #steppedMs = 0
  #quiet = 0
  #written = 0
  /** For how many seconds nothing at all has been written. */
  #still = 0
  #running: Promise<void> | undefined
  /** Why the last step did nothing: because of open snapshots or iterators, or of the time between empty records. */
  #waitsForPins = false
  #waitsForTime = false
  #timePassedMs = Number.NEGATIVE_INFINITY
  /** The runs in a row that have ended with an error that may pass. */
  #failures = 0
  #isOver = false
  #isFinishing = false
  #emptyRecords = 0
  /** Limits the work while the database is closing. */
  #mayGoOn = (): boolean => true

  constructor(context: IdleMaintenanceContext) {
    this.#context = context
    this.#worthBytes = Math.min(worthBytes, context.memtableBytes / 4)
  }

  get counts(): IdleMaintenanceCounts {
    const { reclaims, optional } = this.#context.scheduler
    return { reclaims, estimates: optional.surveys, emptyRecords: this.#emptyRecords }
  }

  get activity(): Activity {
    if (this.#isOver || this.#hasWrittenSinceTick) return 'writing'
    if (this.#isFinishing) return 'closing'
    if (this.#quiet < quietTicks) return this.#quiet > 0 ? 'pausing' : 'writing'
    return this.#isStill ? 'still' : 'idle'
  }

  /** Something was written. */
  noteWrite(): void {
    if (!this.#isAwake) this.wake()
  }

  /** A snapshot or iterator was closed. */
  noteClosed(): void {
    if (this.#waitsForPins) this.wake()
  }

  wake(): void {
    if (this.#isOver || this.#isAwake) return
    this.#isAwake = true
    this.#quiet = 0
    this.#woken.wake()
    this.#alarm.clear()
    this.#alarm.set(tickMs)
  }

  #tick(): void {
    const { written, memtableBytes, health, scheduler } = this.#context
    this.#isAwake = true
    const bytes = written()
    if (bytes !== this.#written) health.check()
    this.#quiet = bytes - this.#written < memtableBytes * quietShare ? this.#quiet + 1 : 0
    this.#still = bytes === this.#written ? this.#still + 1 : 0
    this.#written = bytes
    if (health.state === 'poisoned') return
    if (this.#quiet >= untieringTicks) scheduler.noteQuiet()
    // In a pause, reads may pay for a merge of level 0.
    else if (this.#quiet > 0) scheduler.wake()
    if (this.#isQuiet) this.#running ??= this.#run()
    else this.#alarm.set(tickMs)
  }

  get #isQuiet(): boolean {
    return this.#quiet >= quietTicks || this.#context.health.refusal !== undefined
  }

  async #run(): Promise<void> {
    try {
      while (!this.#isOver && this.#mayGoOn() && !this.#haveWritesResumed() && (await this.#step()));
      this.#failures = 0
    } catch (error) {
      this.#failures = isTransientIoError(error) ? this.#failures + 1 : 0
      this.#report(error)
    }
    this.#running = undefined
    if (this.#haveWritesResumed()) this.#alarm.set(tickMs)
    else this.#sleep()
  }

  // Steady writes would give each step a new memtable to flush, so the steps would never end.
  #haveWritesResumed(): boolean {
    return this.#context.health.refusal === undefined && this.#hasWrittenSinceTick
  }

  get #hasWrittenSinceTick(): boolean {
    const { written, memtableBytes } = this.#context
    return written() - this.#written >= memtableBytes * quietShare
  }

  // A full disk is already reported, and closing is no error.
  #report(error: unknown): void {
    const code = error instanceof VarveError ? error.code : undefined
    if (!this.#isOver && code !== 'VARVE_DISK_FULL' && code !== 'VARVE_CLOSED')
      this.#context.emit('background-error', { what: 'upkeep', error: toVarveError(error) })
  }

  // Sleeps until it is woken or more entries will have expired. It continues after a second while the disk is full, and
  // until the writes have ended, which some work waits for. After an error that may pass, it continues after a backoff.
  #sleep(): void {
    const { tree, health, now } = this.#context
    this.#isAwake = false
    if (health.refusal !== undefined || !this.#isStill) {
      this.wake()
      return
    }
    if (this.#failures > 0) {
      this.#alarm.set(backoffMs(this.#failures, backgroundBackoff))
      return
    }
    const soonestMs = this.#timePassedMs + advanceMsMin
    const flushMs = this.#flushMs > this.#steppedMs ? this.#flushMs : Number.POSITIVE_INFINITY
    const expiryMs = Math.min(flushMs, nextExpiryMs(tree.version, this.#steppedMs))
    const dueMs = Math.max(soonestMs, this.#waitsForTime ? 0 : expiryMs)
    if (this.#isOver || dueMs === Number.POSITIVE_INFINITY) return
    // The `clock` of a user may stand and then jump, so no pause is longer than the whole wait.
    const readingMs = Math.min(Math.max(dueMs - this.#steppedMs, tickMs), readingMsMax)
    const clock: RestClock = { after: (ms, call) => timers.after(ms, call), dateMs: now, readingMsMax: readingMs }
    const onWake: Wake = (isDue) => {
      if (isDue) this.#alarm.set(tickMs)
    }
    // Nothing here is urgent, so the rest begins with its longest pause.
    if (rest(clock, dueMs, this.#woken, onWake, Number.POSITIVE_INFINITY) === undefined) onWake(true)
  }

  // Returns whether something was done, so that there may be more to do.
  async #step(): Promise<boolean> {
    const { scheduler, now, pinned, position } = this.#context
    this.#steppedMs = now()
    this.#waitsForTime = false
    const { sequence, timeMs } = pinned()
    this.#waitsForPins = sequence < position().sequence || timeMs < this.#steppedMs
    await this.#makeRoom()
    await scheduler.drain(() => this.#mayGoOn())
    if (this.#isOver || !this.#mayGoOn()) return false
    if (await this.#isFlushWorth()) return await this.#flush()
    if (this.#isOver) return false
    return this.#advanceTime() || (await this.#shrinkLog())
  }

  get #isStill(): boolean {
    // The first of the quiet seconds may have had the last write.
    return this.#still >= quietTicks - 1 && this.#written === this.#context.written()
  }

  async #shrinkLog(): Promise<boolean> {
    const { shrinkLog, health } = this.#context
    if (shrinkLog === undefined || this.#isOver || !this.#isStill || health.refusal !== undefined) return false
    return await shrinkLog()
  }

  async #flush(): Promise<boolean> {
    const { scheduler, rotate } = this.#context
    await rotate()
    await scheduler.drainFlushes()
    return true
  }

  async #isFlushWorth(): Promise<boolean> {
    const { tree, health, scheduler, now } = this.#context
    const { bytes, expiring } = native.memtableStats(tree.memtable)
    this.#flushMs = Number.POSITIVE_INFINITY
    if (expiring > 0 && bytes >= this.#worthBytes) {
      if (health.refusal !== undefined) return true
      this.#flushMs = await this.flushPaysFromMs()
    }
    if (this.#isOver || tree.isMemtableEmpty) return false
    return this.#flushMs <= now() || (await startTask(scheduler.optional.flushPays(scheduler.occasionBeside())))
  }

  /** The time from which the expired entries of the memtable pay for its flush; Infinity if never. */
  async flushPaysFromMs(): Promise<number> {
    const { engine, tree, scheduler } = this.#context
    const { memtable } = tree
    const { usedBytes: bytes } = native.memtableStats(memtable)
    const freedMin = scheduler.optional.flushBytes / prices.idle
    if (freedMin > bytes) return Number.POSITIVE_INFINITY
    if (this.#expiries?.memtable !== memtable || bytes >= growthMin * this.#expiries.bytes)
      this.#expiries = { memtable, bytes, partsMs: await outcome(native.sampleExpiries(engine, memtable)) }
    return this.#expiries.partsMs[Math.round((expiryParts * freedMin) / bytes) - 1] ?? Number.POSITIVE_INFINITY
  }

  // On a full disk a flush frees log segments, and brings tombstones to the entries that they delete. If a frozen
  // memtable does not fit on the disk, it may fit together with later deletes, because the result is smaller.
  async #makeRoom(): Promise<void> {
    const { tree, health, rotate } = this.#context
    const isPausing = this.#quiet > 0 || this.#isFinishing
    if (health.refusal !== undefined && isPausing && tree.frozen.length < limits.frozenMax - 1) await rotate()
  }

  // Compaction uses the time of the log, which does not advance without writes.
  #advanceTime(): boolean {
    const { position, advanceTime, now, pinned, scheduler } = this.#context
    const nowMs = now()
    const untilMs = Math.min(nowMs, pinned().timeMs)
    if (untilMs <= position().timeMs || !scheduler.optional.gainsFromTime(untilMs, scheduler.occasionBeside()))
      return false
    this.#waitsForTime = nowMs < this.#timePassedMs + advanceMsMin
    if (this.#waitsForTime || !advanceTime(nowMs)) return false
    this.#timePassedMs = nowMs
    this.#emptyRecords++
    return true
  }

  /** The database is closing: does at once what is worth doing, as long as `mayGoOn` passes. */
  async finish(mayGoOn: () => boolean): Promise<void> {
    this.#mayGoOn = mayGoOn
    this.#isFinishing = true
    this.#alarm.end()
    await this.#running
    this.#written = this.#context.written()
    await this.#run()
  }

  /** Starts no further work. */
  end(): void {
    this.#isOver = true
    this.#woken.wake()
    this.#alarm.end()
  }

  async close(): Promise<void> {
    this.end()
    await this.#running
  }
}
