// Scheduler: decides when flushes and compactions run in the background. At most one of each runs at a time.
//
// A frozen memtable starts a flush. Each installed flush or compaction asks for the next compaction: an optional one
// (optional-merges.ts), or the one that is due. An estimate that an optional merge needs takes the place of a
// compaction, so no table is replaced while it runs.
//
// Failed work is reported and tried again after growing delays. Writers wait meanwhile if too many memtables are frozen; on a
// full disk, without descriptors, or once the failures have lasted, they are refused instead.
//
// Flushes and compactions are tasks (disk/tasks.ts), so a synchronous write can run their steps itself.

import native from '#native'
import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { type Cancel, sleep, WakeSignal } from '../../base/clock.ts'
import { noop } from '../../base/empty.ts'
import { toVarveError, VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { isFull, isOutOfDescriptors, isPermanent, isShortage } from '../../disk/fs.ts'
import { settleJobs } from '../../disk/jobs.ts'
import { afterwards, finish, startTask, type Task, withShortcut } from '../../disk/tasks.ts'
import { limits } from '../../options/options.ts'
import { Alarm } from '../tree/alarm.ts'
import type { Health } from '../tree/health.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { Pacing, type Waiting } from '../tree/pacing.ts'
import type { ReadReport } from '../tree/read-work.ts'
import { bytesOf, fileBytesOf, type TableFile, valueLevel } from '../tree/version.ts'
import { Workload } from '../tree/workload.ts'
import { joinOfLevel0 } from './candidates.ts'
import { Flusher, type FlusherContext } from './flusher.ts'
import { Forecast } from './forecast.ts'
import { MergeRoom } from './merge-room.ts'
import {
  type Activity,
  type Occasion,
  OptionalMerges,
  type OptionalMergesContext,
  type Step
} from './optional-merges.ts'
import { type Compaction, neededBytesOf, type Room, type Tiering } from './picker.ts'
import { CompactionRunner, type CompactionRunnerContext } from './runner.ts'
import { joinCreditAfter } from './small-files.ts'
import { runTablesOf } from './tiers.ts'

export interface SchedulerContext extends CompactionRunnerContext, FlusherContext, Omit<OptionalMergesContext, 'room'> {
  readonly health: Health
  readonly activity: () => Activity
  /** Refuses all further writes. Returns the error to report to callers. */
  readonly poison: (error: Error) => Error
}

/** Chooses compactions ahead of the picker, to keep the files of a cache small. @see Picker.pick */
export interface SpaceLimit {
  pick(timeMs: number, oldestSnapshot: number, spaceBytes: number): Compaction | undefined
}

export interface BackgroundCounts {
  readonly flushes: number
  readonly compactions: number
  readonly collections: number
  readonly moves: number
  readonly flushBytes: number
  readonly compactionBytesRead: number
  readonly compactionBytesWritten: number
}

type Work = 'flush' | 'compaction'

interface Failing {
  /** The number of attempts in a row that have failed. */
  readonly tries: number
  readonly error: unknown
}

const backoff: Backoff = { firstMs: 20, mostMs: 5_000 }
/** Nothing tells when descriptors are free again, and an attempt without them fails early. */
const descriptorBackoff: Backoff = { firstMs: 20, mostMs: 500 }
/** After this many failures (more than a second), the calls that wait for the work reject with the error. */
const toldTries = 7
/** After this many (20 seconds), writes are refused instead of waiting. */
const refusingTries = 12
/** A merge of level 0 may be followed by that of another level, and by a value GC. */
const followingMax = 3
const firstWakeMs = 50
/** A run of a program that has lasted longer is not expected to end soon. */
export const shortRunMsMax = 60_000
/** A merge that may be cancelled is divided if it reads more than this many tables of the usual size. */
const partTables = 1.5
/** A join of tables of level 0 takes at most this share of the free space, because they may be held. */
const level0JoinShare = 1 / 4

const reclaiming = new Set<Compaction['reason']>(['kept', 'expired', 'tombstones', 'garbage', 'values'])

const isAborted = (error: unknown): boolean => error instanceof VarveError && error.code === 'VARVE_ABORTED'

const hasLasted = ({ tries, error }: Failing): boolean => tries >= refusingTries && !isShortage(error)

export class Scheduler {
  readonly spaceLimits = new Set<SpaceLimit>()
  readonly #context: SchedulerContext
  readonly #flusher: Flusher
  readonly #compactions: CompactionRunner
  readonly optional: OptionalMerges
  readonly room: MergeRoom
  readonly #workload: Workload
  readonly #pacing: Pacing
  readonly #stalled: StalledWriters
  readonly #wakeSignal = new WakeSignal()
  readonly #pauses = new RetryPauses()
  readonly #firstWake = new Alarm(() => this.wake())
  readonly #openedMs = timers.monotonicMs()
  #flushing: Promise<void> | undefined
  #compacting: Promise<void> | undefined
  /** What `#compacting` does, unless a call has requested it. */
  #step: (Step & { readonly isOptional: boolean; isCancelled?: true }) | undefined
  #wasOptionalLast = false
  #isTiered: boolean
  /** Whether a due merge was too slow for the deadline of `close`. */
  #hasMissedDeadline = false
  /** Number of calls that wait for room. */
  #roomCalls = 0
  /** The optional merges that have freed garbage while the database was idle, or its disk full. */
  reclaims = 0
  #closing = false
  #ending = false
  #mayCompact = true
  #gaveUp = false
  /** The error after which neither flush nor compaction can succeed any more. */
  #permanentFailure: Error | undefined
  /** Number of calls that keep automatic compactions from starting. */
  #paused = 0
  /** Number of callers that wait for a compaction. */
  #callers = 0
  /** A compaction is due, but there is not enough disk space for it. */
  #isShort = false
  /** The kinds of work whose last attempt has failed. */
  readonly #failing = new Map<Work, Failing>()
  /** Number of failed attempts of all flushes and compactions. */
  #failures = 0
  /** What joins of small files may still read, and the bytes of the flushes that this includes. */
  readonly #joins = { creditBytes: 0, flushBytes: 0 }
  /** The number of running calls of `withoutJoins`. */
  #joinsHeld = 0
  #flushWaiters: ((error: Error) => void)[] = []

  constructor(context: SchedulerContext) {
    this.#context = context
    const { engine, tree, picker } = context
    // A restart under steady writes must not undo the tiering.
    this.#isTiered = picker.isTiered(tree.version)
    this.#workload = new Workload(engine, tree, this.#isTiered)
    this.room = new MergeRoom(context.health)
    this.optional = new OptionalMerges({ ...context, room: this.room }, () => this.#wakeCompaction())
    this.#pacing = new Pacing({
      tree,
      workload: this.#workload,
      isNeededSoon: () => this.#paused > 0 || this.#callers > 0 || this.#isDiskTight,
      hasCache: () => this.spaceLimits.size > 0,
      isFlushAwaited: () => this.#flushWaiters.length > 0 || this.#isDiskTight,
      diskReads: () => native.engineStats(engine).wouldBlock
    })
    this.#stalled = new StalledWriters(context.tree)
    this.#flusher = new Flusher(context, this.#pacing)
    this.#compactions = new CompactionRunner(context, this.#pacing)
  }

  get counts(): BackgroundCounts {
    const { flushes, flushBytes } = this.#flusher.counts
    const { compactions, collections, moves, compactionBytesRead, compactionBytesWritten } = this.#compactions.counts
    return { flushes, compactions, collections, moves, flushBytes, compactionBytesRead, compactionBytesWritten }
  }

  /** What the running compaction has written so far. */
  get compactedBytes(): number {
    return this.#compactions.writtenBytes
  }

  /** How often a compaction was slowed down for syncs. */
  get yields(): number {
    return this.#pacing.yields
  }

  /** Whether a flush or a compaction is running. */
  get isWorking(): boolean {
    return (this.#flushing ?? this.#compacting) !== undefined
  }

  /** Whether a flush or a compaction is running or due. */
  get hasWork(): boolean {
    return this.isWorking || this.#pickDue() !== undefined
  }

  /** Whether puts may soon be refused unless a compaction frees space. */
  get #isDiskTight(): boolean {
    const { freeBytes, comfortableBytes } = this.#context.health
    return freeBytes !== undefined && freeBytes < 2 * comfortableBytes
  }

  get #failure(): Error | undefined {
    return this.#context.installer.failure ?? this.#permanentFailure
  }

  /** Starts the flush and the compaction that are due. */
  wake(): void {
    if (this.#context.tree.pressure() !== 'stall') this.#context.health.endFailingWork()
    this.#context.health.reportChange()
    if (this.#closing || this.#gaveUp || this.#failure !== undefined) return
    if (this.#flushing === undefined && this.#context.tree.frozen.length > 0) {
      this.#workload.noteFlush()
      this.#flushing = afterwards(startTask(this.#retrying('flush', () => this.#flusher.run())), () => {
        this.#flushing = undefined
        this.#flushWaiters = []
        this.#stalled.update()
        this.wake()
      })
    }
    this.#pacing.update()
    this.#wakeCompaction()
  }

  /** There have been hardly any writes for a while. */
  noteQuiet(): void {
    // Writers that have to wait are quiet too.
    if (this.#context.tree.pressure() !== 'none') return
    const hadSteadyWrites = this.#workload.hasSteadyWrites
    this.#workload.noteQuiet()
    if (hadSteadyWrites) this.wake()
  }

  /** Another process has read the database. */
  noteReads(report: ReadReport): void {
    this.#workload.noteReads(report)
    if (report.work === undefined) return
    this.optional.readWork.add(report.work)
    this.#wakeCompaction()
  }

  /** `wake` after a moment. A process that ends before then would only pay for a compaction that it cancels. */
  wakeSoon(): void {
    this.#firstWake.set(firstWakeMs)
  }

  #wakeCompaction(): void {
    if (!this.#mayCompact || this.#paused > 0 || this.#compacting !== undefined || this.#failure !== undefined) return
    const step = this.#nextStep()
    if (step === undefined) return
    this.#step = step
    this.#wasOptionalLast = step.isOptional
    this.#compacting = afterwards(startTask(this.#retrying('compaction', () => startTask(this.#take(step)))), () => {
      this.#compacting = this.#step = undefined
      this.#stalled.update()
      this.wake()
    })
  }

  #nextStep(): (Step & { readonly isOptional: boolean }) | undefined {
    const due = this.#pickDue(this.spaceLimits)
    this.#isShort = false
    const optional = due === undefined || this.#mayDefer(due) ? this.#nextOptional(due) : undefined
    if (optional !== undefined) return { ...optional, isOptional: true }
    if (due === undefined) this.#checkShortage()
    const merge = due ?? this.#pickForDeletes() ?? this.#pickJoin()
    return merge && { merge, isOptional: false }
  }

  /** Whether an optional merge may go first. Value GC does not wait, because such a merge would add to its backlog. */
  #mayDefer({ isUrgent, outputLevel }: Compaction): boolean {
    if (isUrgent === true || outputLevel === valueLevel) return false
    return !this.#wasOptionalLast || (this.#context.tree.overdueTables <= 0 && !this.#failing.has('compaction'))
  }

  #nextOptional(due: Compaction | undefined): Step | undefined {
    const occasion = this.occasionBeside(due)
    // A program that waits for compactions looks idle, but should not wait for those of an idle database.
    const isWaiting = this.#callers > 0 && (occasion.activity === 'idle' || occasion.activity === 'still')
    const activity = isWaiting ? 'pausing' : occasion.activity
    return this.room.choose(
      (spaceBytes) => this.optional.next({ ...occasion, activity, room: { ...occasion.room, spaceBytes } }),
      (step) => ('merge' in step ? step.merge : undefined)
    )
  }

  occasionBeside(due?: Compaction): Occasion {
    const activity = this.#context.activity()
    const room = this.#roomOf(activity === 'closing' || this.#hasInheritedWork)
    const tiering = !this.#isTiered ? undefined : this.#workload.hasSteadyWrites ? 'steady' : 'left'
    return { activity, room, due, tiering, needsRoom: this.#roomCalls > 0, isEnding: this.#ending }
  }

  /** What is due before the first flush was left by the last run, and this run may be as short. */
  get #hasInheritedWork(): boolean {
    return this.#flusher.counts.flushes === 0 && timers.monotonicMs() - this.#openedMs < shortRunMsMax
  }

  #pickDue(spaceLimits?: Iterable<SpaceLimit>): Compaction | undefined {
    const room = this.#roomOf(this.#hasMissedDeadline || this.#hasInheritedWork)
    return this.room.choose(
      (spaceBytes) => this.#pick({ ...room, spaceBytes }, spaceLimits),
      (merge) => merge
    )
  }

  #roomOf(isInParts: boolean): Room {
    const { health, tableBytes } = this.#context
    return { spaceBytes: health.spaceBytes, partBytes: isInParts ? partTables * tableBytes : undefined }
  }

  /** Tiering begins with steady writes, and lasts until optional merges have brought the levels back to their sizes. */
  #updateTiering(): Tiering | undefined {
    const { tree, picker, health } = this.#context
    const workload = this.#workload
    const mayTier = this.spaceLimits.size === 0 && tree.busy.size === 0 && health.freeBytes !== undefined
    // A merge of level 0 into the base level can take long, and writers must not wait for it.
    const isBehind = (tree.version.levels[0]?.length ?? 0) >= limits.level0Tiered.most
    const isWanted = workload.hasSteadyWrites || isBehind || (this.#isTiered && picker.isTiered(tree.version))
    const limitBytes = mayTier && isWanted ? picker.tieredLimit(tree.version, health.spaceBytes) : 0
    this.#isTiered = limitBytes > 0
    // Puts have to leave room for a copy of level 0. With little room, it does not wait through a pause of the writes.
    const hasRoom = health.spaceBytes >= fileBytesOf(tree.version.levels)
    const isSteady = hasRoom ? workload.hasSteadyFlushes : workload.hasSteadyWrites
    const waitsForMore = this.#isTiered && (isSteady || isBehind)
    tree.level0Trigger = waitsForMore ? runTablesOf(tree.version) : limits.level0Trigger
    return this.#isTiered ? { limitBytes, runTables: tree.level0Trigger } : undefined
  }

  #pick(room: Room, spaceLimits: Iterable<SpaceLimit> = []): Compaction | undefined {
    const { tree, picker, expiredMs, snapshots } = this.#context
    const oldest = snapshots()[0] ?? Number.MAX_SAFE_INTEGER
    const tiering = this.#updateTiering()
    const wishes = [...spaceLimits].map((limit) => limit.pick(expiredMs(), oldest, room.spaceBytes))
    const wished = wishes.find((wish) => wish?.isUrgent) ?? wishes.find((wish) => wish !== undefined)
    return wished ?? picker.pick(tree.version, tree.busy, room, tiering)
  }

  /** A bulk load has added files without a flush. */
  noteLoaded(bytes: number): void {
    this.#joins.creditBytes = joinCreditAfter(this.#joins.creditBytes, bytes)
  }

  /** Starts no join of small files during the work. */
  async withoutJoins(work: () => Promise<void>): Promise<void> {
    this.#joinsHeld++
    try {
      await work()
    } finally {
      this.#joinsHeld--
    }
  }

  /** While level 0 cannot be merged, the flushes of deletes must not add to it until their writers have to wait. */
  #pickForDeletes(): Compaction | undefined {
    const { tree, health } = this.#context
    const isLong = this.#isShort && (tree.version.levels[0]?.length ?? 0) >= limits.level0Slow
    return isLong ? joinOfLevel0(tree.version, tree.busy, level0JoinShare * health.spaceBytes) : undefined
  }

  #pickJoin(): Compaction | undefined {
    if (this.#joinsHeld > 0) return undefined
    const { tree, picker, health } = this.#context
    const joins = this.#joins
    const { flushBytes } = this.#flusher.counts
    joins.creditBytes = joinCreditAfter(joins.creditBytes, flushBytes - joins.flushBytes)
    joins.flushBytes = flushBytes
    if (joins.creditBytes === 0 || this.#ending || this.#isShort || health.refusal !== undefined) return undefined
    const picked = picker.join(tree.version, tree.busy, this.room.safeBytes, joins.creditBytes)
    if (picked === undefined || !this.room.allows(picked)) return undefined
    joins.creditBytes -= bytesOf(picked.inputs[0]?.tables ?? [])
    return picked
  }

  // If a compaction is due but does not fit on the disk, writers are refused before they would wait for it in vain.
  #checkShortage(): void {
    const { health, tree } = this.#context
    if (health.spaceBytes === Number.POSITIVE_INFINITY) return
    const picked = this.#pick({ spaceBytes: Number.POSITIVE_INFINITY })
    if (picked === undefined) return
    this.#isShort = true
    if (tree.pressure() === 'none') return
    const wholeBytes = neededBytesOf(picked) + (health.held.hasHolder ? health.reserveBytes : 0)
    const bytes = Math.ceil(Math.min(wholeBytes, Math.max(health.mergePartBytes, health.spaceBytes + 1)))
    if (health.takeFromCopies(bytes - health.spaceBytes)) return
    const error = new VarveError('VARVE_DISK_FULL', `a compaction that is due needs ${bytes} bytes`)
    health.noteFullDisk(error, bytes)
    this.#stalled.release()
  }

  /** The free space was measured. */
  noteSpace(): void {
    if (this.#isShort || this.#context.health.isTight) this.#wakeCompaction()
  }

  *#take(step: Step & { readonly isOptional: boolean; isCancelled?: true }): Task<void> {
    const { activity, health } = this.#context
    const wasRefusing = health.refusal !== undefined
    try {
      if ('estimate' in step) return yield* this.#estimate(step.estimate)
      const isUpkeep = wasRefusing || !['writing', 'pausing'].includes(activity())
      const outputs = yield* this.#compact(step.merge)
      if (!step.isOptional) return
      this.optional.noteMerged(step.merge, outputs)
      if (isUpkeep && reclaiming.has(step.merge.reason)) this.reclaims++
    } catch (error) {
      if (!this.#mayCompact || (step.isCancelled && isAborted(error))) return
      if (!isFull(error) || 'estimate' in step) throw error
      if (!(yield* this.#noteNoRoom(step.merge, step.isOptional, error, wasRefusing))) throw error
    }
  }

  *#estimate(task: Task<void>): Task<void> {
    try {
      yield* task
    } catch (error) {
      this.#context.damage.setAside(error)
      throw error
    }
  }

  // If the disk is too full for a due compaction, puts are refused. Otherwise level 0 would grow until writers have to wait
  // for ever. Returns whether the next compaction may follow at once.
  *#noteNoRoom(compaction: Compaction, isOptional: boolean, error: VarveError, wasRefusing: boolean): Task<boolean> {
    const { health } = this.#context
    const hasGainedRoom = health.takeFromCopies(Number.POSITIVE_INFINITY)
    yield* health.measure()
    if (hasGainedRoom) return true
    // If puts have resumed since the compaction began, its error may be outdated. The next attempt shows that.
    const hasResumed = wasRefusing && health.refusal === undefined
    const bytes = neededBytesOf(compaction)
    // Puts need not wait for the room of a compaction that will not be picked again.
    if (!hasResumed) health.noteFullDisk(error, !isOptional && bytes <= health.spaceBytes ? bytes : 0)
    if (isOptional) this.optional.noteFullDisk(compaction, health.spaceBytes)
    return false
  }

  *#compact(compaction: Compaction): Task<TableFile[]> {
    const { tree, picker, health } = this.#context
    const outputLimits = picker.outputLimitsOf(compaction, tree.version, health.spaceBytes)
    const outputs = yield* this.#compactions.run(compaction, outputLimits)
    health.noteCompacted()
    this.#failing.delete('compaction')
    // The last measurement may have counted both the inputs and the outputs.
    if ((health.isTight || health.isWatchingHolders) && !compaction.isMove) yield* health.measureAfterRemovals()
    return outputs
  }

  /** The database is being written to, or a writer waits for a sync: slows down a compaction that is not urgent. */
  yieldTo(waiting: Waiting): void {
    this.#pacing.yieldTo(waiting)
  }

  /** Resolves when writers may continue. */
  backpressureEnd(): Promise<void> {
    return this.#pauses.awaited(this.#stalled.pass())
  }

  /**
   * Resolves when all frozen memtables up to this index of the log are flushed. Rejects with the reason if that is not
   * possible soon, for example because the disk is full.
   */
  async drainFlushes(upToIndex = Number.MAX_SAFE_INTEGER): Promise<void> {
    const { tree } = this.#context
    while (tree.version.flushed.index < upToIndex && (tree.frozen.length > 0 || this.#flushing !== undefined)) {
      if (this.#closing || this.#gaveUp) throw new VarveError('VARVE_CLOSED', 'The database is closing.')
      if (this.#failure !== undefined) throw this.#failure
      this.wake()
      const failed = new Promise<void>((_, reject) => this.#flushWaiters.push(reject))
      this.#pacing.update()
      await this.#pauses.awaited(Promise.race([this.#flushing, failed]))
    }
  }

  /** Resolves when no flush or compaction is due, or when `mayGoOn` refuses to wait for the next compaction. */
  async drain(mayGoOn?: () => boolean): Promise<void> {
    for (;;) {
      await this.drainFlushes()
      this.#wakeCompaction()
      if (this.#compacting === undefined || mayGoOn?.() === false) return
      await this.#compacting
    }
  }

  /** A caller waits for compactions. That keeps the process alive, and raises their rate. */
  async #awaited(work: Promise<void>): Promise<void> {
    this.#callers++
    try {
      await this.#pauses.awaited(work)
    } finally {
      if (--this.#callers === 0) this.#wakeCompaction()
    }
  }

  /** `drain` for a user's call. It keeps the process alive, and rejects if compactions keep failing. */
  async drainAwaited(): Promise<void> {
    if (this.#context.tree.aside.size > 0) await this.#context.damage.checkAgain()
    const before = this.#failing.get('compaction')
    const mayGoOn = (): boolean => {
      const failing = this.#failing.get('compaction')
      if (failing !== undefined && failing !== before && failing.tries >= toldTries) throw failing.error
      return true
    }
    await this.#awaited(this.drain(mayGoOn))
  }

  /** `drainAwaited` that frees all garbage for which there is room, as on a full disk. */
  async freeSpace(): Promise<void> {
    this.#roomCalls++
    try {
      await this.drainAwaited()
    } finally {
      this.#roomCalls--
    }
  }

  /** Runs `work`, and meanwhile cancels the merges that cannot end in the remaining time. */
  async withDeadline(remainingMs: () => number, work: () => Promise<void>): Promise<void> {
    const onTooSlow = (): void => {
      const step = this.#step
      if (step?.isOptional === true && 'merge' in step) this.optional.noteTooSlow(step.merge)
      if (this.#hasMissedDeadline || step === undefined) this.endCompactions()
      else this.#cancelStep()
      this.#hasMissedDeadline = true
    }
    const forecast = new Forecast({ progress: () => this.#compactions.progress, remainingMs, onTooSlow })
    await work().finally(() => forecast.end())
  }

  #cancelStep(): void {
    if (this.#step !== undefined) this.#step.isCancelled = true
    this.#compactions.cancel()
  }

  /**
   * Returns a test that passes until compactions have read this many further bytes, or an attempt has failed. It also
   * fails during a requested compaction, which may be of any size.
   */
  allowance(bytes: number): () => boolean {
    const { counts } = this.#compactions
    const endBytes = counts.compactionBytesRead + bytes
    const failures = this.#failures
    return () => counts.compactionBytesRead < endBytes && this.#failures === failures && this.#paused === 0
  }

  /** `drain` within an allowance, for writers that wait for it. It never rejects. */
  workOff(bytes: number): Promise<void> {
    return this.#awaited(this.drain(this.allowance(bytes))).catch(noop)
  }

  /** `workOff` that blocks. */
  workOffNow(bytes: number): void {
    const mayGoOn = this.allowance(bytes)
    this.finishFlushes(0)
    while (mayGoOn() && this.#finishCompaction());
  }

  /**
   * Does for a synchronous writer what the event loop would have done. One flush and one compaction stay in the
   * background. It waits for a merge only where other writers are slowed down.
   */
  catchUp(): void {
    const { tree } = this.#context
    this.finishFlushes(1)
    settleJobs()
    const isQuick = (): boolean => !this.#pacing.isMerging && !this.optional.isSampling
    while ((isQuick() || tree.backlog >= limits.level0Slow) && this.#finishCompaction());
  }

  /** Blocks until at most this many memtables are frozen, unless a flush fails. */
  finishFlushes(frozenMax: number): void {
    this.wake()
    // The second flush takes all memtables that were frozen during the first.
    for (let left = 2; left > 0 && this.#context.tree.frozen.length > frozenMax; left--) {
      this.#pacing.hurry()
      finish(this.#flushing)
    }
  }

  // Returns whether a compaction has succeeded.
  #finishCompaction(): boolean {
    const failures = this.#failures
    this.#pacing.hurry()
    return finish(this.#compacting) && this.#failures === failures
  }

  /** Resolves when the running compaction, and a few that follow from it, have ended or failed. */
  async finishCompactions(): Promise<void> {
    for (let count = 0; count < followingMax && !this.#gaveUp;) {
      const isEstimate = this.#step !== undefined && 'estimate' in this.#step
      const failures = this.#failures
      await (this.#compacting && this.#awaited(this.#compacting))
      if (!isEstimate || this.#failures > failures) count++
    }
  }

  /** Runs a requested compaction. `pick` chooses it when no other compaction is running. */
  runExclusive(pick: () => Compaction | undefined): Promise<void> {
    return this.exclusively(async () => {
      const picked = pick()
      if (picked === undefined || !this.#mayCompact) return
      const damage = this.#compactions.damageIn(picked)
      if (damage !== undefined) throw damage
      await startTask(this.#compact(picked)).catch((error) => {
        throw this.#poisonIfPermanent(error)
      })
    })
  }

  /** Runs `work` while no compaction is running, and starts none until it ends. */
  async exclusively(work: () => Promise<void>): Promise<void> {
    this.#paused++
    try {
      while (this.#compacting !== undefined) await this.#pauses.awaited(this.#compacting)
      const running = work()
      const over = running
        .then(
          () => undefined,
          () => undefined
        )
        .finally(() => {
          this.#compacting = undefined
        })
      this.#compacting = over
      // Waits for `over` first: the code that runs after `work` must find that no compaction is running.
      await over
      await running
    } finally {
      this.#paused--
      this.#stalled.update()
      this.wake()
    }
  }

  /** A compaction is not repeated here, but picked again after its pause. */
  *#retrying(what: Work, work: () => Promise<void>): Task<void> {
    for (;;) {
      try {
        yield work()
        this.#failing.delete(what)
        // The refusal of writes stays if the other kind of work has caused it.
        if (![...this.#failing.values()].some(hasLasted)) this.#context.health.endFailingWork()
        return
      } catch (error) {
        if (!this.#noteFailure(what, error)) return
        const tries = (this.#failing.get(what)?.tries ?? 0) + 1
        this.#failing.set(what, { tries, error })
        this.#releaseWaiting(what, error as Error, tries)
        const delayMs = backoffMs(tries, isOutOfDescriptors(error) ? descriptorBackoff : backoff)
        if ((yield this.#pause(delayMs)) === 'interrupted' || what === 'compaction') return
      }
    }
  }

  /** Returns whether the work is to be tried again. */
  #noteFailure(what: string, error: unknown): boolean {
    this.#failures++
    if (this.#closing) return false
    this.#context.emit('background-error', { what, error: toVarveError(error) })
    if (this.#poisonIfPermanent(error) !== error) return false
    this.#gaveUp ||= this.#ending
    return !this.#ending && !(error instanceof VarveError && error.code === 'VARVE_POISONED')
  }

  /** Ends the waits for work that will not succeed soon. The writes of delayed writers are already in the log. */
  #releaseWaiting(what: string, error: Error, tries: number): void {
    if (isShortage(error) || tries >= refusingTries) {
      if (!isFull(error)) this.#context.health.noteFailingWork(error)
      this.#stalled.release()
    }
    if (what === 'flush' && tries >= (isShortage(error) ? 2 : toldTries))
      for (const reject of this.#flushWaiters.splice(0)) reject(error)
  }

  #pause(ms: number): Promise<unknown> {
    const endMs = timers.monotonicMs() + ms
    return withShortcut(this.#pauses.paused(sleep(timers, ms, this.#wakeSignal)), () => timers.monotonicMs() >= endMs)
  }

  // After a permanent error nothing is tried again. All further writes are refused, and callers get the returned error.
  #poisonIfPermanent(error: unknown): unknown {
    if (!isPermanent(error) || this.#ending) return error
    this.#permanentFailure ??= this.#context.poison(error as Error)
    return this.#permanentFailure
  }

  /** There may be free space or descriptors again: repeats failed work at once. */
  retryNow(): void {
    this.#failing.delete('compaction')
    this.#wakeSignal.wake()
    this.wake()
  }

  /**
   * The database begins to close. Failed flushes are not repeated, because the log has their entries, and no writer is
   * delayed. A merge that only serves reads is cancelled.
   */
  end(): void {
    this.#ending = true
    if (this.#step !== undefined && 'merge' in this.#step && this.#step.merge.isForReads === true) this.#cancelStep()
    this.#wakeSignal.wake()
    this.#stalled.disable()
  }

  /** Cancels the running compaction, and starts no other. Flushes continue. */
  endCompactions(): void {
    this.#mayCompact = false
    this.#wakeSignal.wake()
    this.#stalled.disable()
    this.#compactions.close()
    this.optional.close()
  }

  /** Stops delaying writers, because nothing more will be written. */
  stopDelayingWriters(): void {
    this.#stalled.disable()
  }

  /** Whether failed work was abandoned because the database is closing. */
  get gaveUp(): boolean {
    return this.#gaveUp
  }

  async close(): Promise<void> {
    this.#closing = true
    this.#firstWake.end()
    this.endCompactions()
    await this.#flushing
    await this.#compacting
  }
}

/** The pause before failed work is repeated keeps the process alive only while a call waits for that work. */
class RetryPauses {
  readonly #counts = { pauses: 0, calls: 0 }
  #cancelKeepAlive: Cancel | undefined

  paused<Result>(pause: Promise<Result>): Promise<Result> {
    return this.#counted('pauses', pause)
  }

  awaited<Result>(work: Promise<Result>): Promise<Result> {
    return this.#counted('calls', work)
  }

  #counted<Result>(kind: 'pauses' | 'calls', pending: Promise<Result>): Promise<Result> {
    const end = (): void => this.#add(kind, -1)
    this.#add(kind, 1)
    pending.then(end, end)
    return pending
  }

  #add(kind: 'pauses' | 'calls', count: number): void {
    this.#counts[kind] += count
    if (this.#counts.pauses > 0 && this.#counts.calls > 0) {
      this.#cancelKeepAlive ??= timers.after(Number.MAX_SAFE_INTEGER, noop, true)
    } else {
      this.#cancelKeepAlive?.()
      this.#cancelKeepAlive = undefined
    }
  }
}

/** Lets writers wait while flushes and compactions do not keep up. */
class StalledWriters {
  readonly #tree: LsmTree
  #waiting: (() => void)[] = []
  #isDisabled = false

  constructor(tree: LsmTree) {
    this.#tree = tree
  }

  /** Resolves when writers may continue. */
  pass(): Promise<void> {
    if (this.#isDisabled || this.#tree.pressure() !== 'stall') return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  /** Lets the waiting writers continue if the pressure is low enough. */
  update(): void {
    if (this.#isDisabled || this.#tree.pressure() !== 'stall') this.release()
  }

  /** Lets the waiting writers continue, whatever the pressure. Later writers may have to wait again. */
  release(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
  }

  /** No writer has to wait from here on. */
  disable(): void {
    this.#isDisabled = true
    this.release()
  }
}
