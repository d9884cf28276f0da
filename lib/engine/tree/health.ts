// Health: decides whether the database accepts writes, and watches the free disk space and the lock of the directory.
//
//   ok        all writes are accepted
//   slowed    flush and compaction do not keep up, so the promises of writers are delayed. Or memtables and open
//             tables take more than `memoryBytes`, so reads have no cache
//   stopped   the disk is full or nearly full: puts are refused; deletes, flushes and compactions use the reserve, and
//             reads work as usual. Or writers would wait for a flush or compaction that gets no descriptor or keeps
//             failing: all writes are refused until it succeeds. Or the archive has another writer (`conflict`)
//   poisoned  the log or the manifest could not be written. All writes are refused until the database is opened again
//
// The lock, which a network file system may lose, and the free space are checked after each new log segment, flush and
// compaction, and once a second while there are writes. No write waits for a check.
//
// Puts are accepted while the free space is at least the sum of
//   - the reserve,
//   - the size of the unflushed memtables,
//   - two log segments: the next one, and the data that may be written until the next check,
//   - the size of level 0 after these memtables are flushed, so that level 0 can be merged; or the room to rewrite the
//     largest value file, or to merge the largest table, if that is more.
//
// Before puts are refused, backups and snapshots give up the replaced tables that they keep (version-pins.ts). The
// error names the other holders of tables (held-files.ts).
//
// While puts are refused, the space is checked again after growing delays. Puts are accepted again when there is
// somewhat more than the required space, and the log and the manifest can be written.

import type native from '#native'
import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { VarveError, withoutFrames } from '../../base/errors.ts'
import type { Emit, HealthState } from '../../base/events.ts'
import { type Disk, isOutOfDescriptors, isPermanent } from '../../disk/fs.ts'
import { afterwards, finish, ignoringError, startTask, type Task } from '../../disk/tasks.ts'
import { limits } from '../../options/options.ts'
import { Alarm } from './alarm.ts'
import { tableDiskShare } from './garbage.ts'
import { HeldFiles } from './held-files.ts'
import type { LsmTree } from './lsm-tree.ts'
import { totalsOf } from './totals.ts'
import { fileBytesOf, keyLevelsOf, valueFilesOf } from './version.ts'

export interface HealthContext {
  readonly disk: Disk
  /** The lock shows whether the directory still belongs to this database. */
  readonly lock: native.Lock
  readonly directory: string
  readonly tree: LsmTree
  /**
   * Bytes to keep free. undefined: a share of the disk space that is free or used by the database, at most
   * `reserveBytesMax`.
   */
  readonly reserveBytes: number | undefined
  readonly reserveBytesMax: number
  /** The free space at the open, which the first compaction has to fit into. */
  readonly freeBytes: number | undefined
  readonly segmentBytes: number
  /** Whether the bound of memory cannot be kept. */
  readonly isOverBudget: () => boolean
  /** Makes the log and the manifest writable again after a full disk. Rejects if there is still no space. */
  readonly resumeAfterFullDisk: () => Promise<void>
  /** What the running compaction has written so far. */
  readonly compactedBytes: () => number
  /** Whether a snapshot or iterator is open that later writes have passed. */
  readonly hasOldSnapshot: () => boolean
  /** Removes the files of unused tables. */
  readonly collectFiles: () => Promise<void>
  /** The directory was removed, or another process has taken it. */
  readonly onLost: (error: Error) => void
  /** The free space was measured. */
  readonly onMeasured: () => void
  /** Puts are refused from here on (true), or accepted again (false). */
  readonly onStop: (isStopped: boolean) => void
  readonly emit: Emit
}

/** The flushed log that a member keeps for the others (member/kept-log.ts). */
export interface YieldingLog {
  /** Marks old entries for removal, and returns whether there were any. `drop` removes their files. */
  giveWay(bytes: number): boolean
  drop(): Task<void>
}

interface Stop {
  error: VarveError
  /** What has filled the disk; undefined if puts have only reached the reserve. */
  readonly cause: VarveError | undefined
  /** The space that the failed write needs. */
  neededBytes: number
  /** The largest `spaceBytes` that was measured during the stop. */
  spaceBytesMax: number
}

const checkBackoff: Backoff = { firstMs: 50, mostMs: 5_000 }
/** Share of the disk space that the database uses or that is free. */
const reserveShare = 1 / 8
const slackShare = 1 / 8
/** The disk is tight if puts can take less than this share of the database's size. */
const tightShare = 1 / 4
/** Held files are ignored up to this share of the reserve. */
const toleratedShare = 1 / 16

export class Health {
  readonly held: HeldFiles
  readonly #context: HealthContext
  readonly #alarm = new Alarm(() => this.check())
  #reserveBytes: number | undefined
  #freeBytes: number | undefined
  #stop: Stop | undefined
  #poison: Error | undefined
  #checks = 0
  #measuring: Promise<void> | undefined
  #checkingLock: Promise<void> | undefined
  #findingHolders: Promise<void> | undefined
  #reported: HealthState = 'ok'
  #isClosed = false
  /** Whether a compaction has ended since the free space was last judged. */
  #hasCompacted = false
  /** How often copies have let go of files, and how many of those times the measured free space includes. */
  readonly #releases = { noted: 0, measured: 0 }
  /** Set in a member. It gives way if no copy does. */
  keptLog: YieldingLog | undefined = undefined
  readonly counts = { stops: 0 }
  /** The error for all writes while background work cannot make room. A plain field, because each write reads it. */
  writeRefusal: VarveError | undefined = undefined
  /**
   * The error for writes while another database has the archive. Single puts and deletes in the system space pass, so
   * that users can be administered. It is not part of `refusal`, which background work takes for a lack of room.
   */
  conflict: VarveError | undefined = undefined

  constructor(context: HealthContext) {
    this.#context = context
    const { disk, directory, tree } = context
    this.held = new HeldFiles({
      disk,
      directory,
      tree,
      isWatching: () => this.isWatchingHolders,
      toleratedBytes: () => toleratedShare * this.reserveBytes,
      onReadsEnded: () => this.check()
    })
    this.#reserveBytes = context.reserveBytes
    // Without a reserve, the figure would not be renewed.
    if (context.reserveBytes !== 0) this.#freeBytes = context.freeBytes
  }

  get state(): HealthState {
    if (this.#poison !== undefined) return 'poisoned'
    if ((this.conflict ?? this.refusal) !== undefined) return 'stopped'
    const { tree, isOverBudget } = this.#context
    return tree.pressure() !== 'none' || isOverBudget() ? 'slowed' : 'ok'
  }

  /** The error for puts while they are refused. */
  get refusal(): VarveError | undefined {
    return this.writeRefusal ?? this.#stop?.error
  }

  /** The last measured free space; undefined if it is not known. */
  get freeBytes(): number | undefined {
    return this.#freeBytes
  }

  /**
   * The space that a compaction may use: the free space without what the log and flushes will need. Infinity if the
   * free space is not known.
   */
  get spaceBytes(): number {
    if (this.#freeBytes === undefined) return Number.POSITIVE_INFINITY
    return Math.max(0, this.#freeBytes - this.#upcomingBytes())
  }

  // The space for pending flushes, and for the log until the next check.
  #upcomingBytes(): number {
    const { tree, segmentBytes } = this.#context
    return tree.unflushedBytes() + 2 * segmentBytes
  }

  // The free space that is required to accept puts. It includes the full size of level 0, however much of it is
  // garbage. Without that room level 0 could not be merged, and the space of deleted entries would never be reclaimed.
  // A far larger level 0, as after a restore, is merged in parts.
  #requiredBytes(slack: number): number {
    if (this.reserveBytes === 0) return 0
    const { tree } = this.#context
    const { bytes, fileBytesMax } = totalsOf(tree.version.levels[0])
    const level0 =
      Math.min(bytes, Math.max(fileBytesMax, limits.baseMemtables * tree.memtableSize.bytes)) + tree.unflushedBytes()
    // Likewise, a file has to be copied before its garbage is freed. For a table, deletes leave half of the reserve.
    const valueFile = totalsOf(valueFilesOf(tree.version)).copiedBytesMax
    const tables = this.#tableMergeBytes - this.reserveBytes / 2
    return this.reserveBytes * (1 + slack) + this.#upcomingBytes() + Math.max(level0, valueFile, tables)
  }

  /** The room for the smallest merge with the largest table below level 0: that table, and one above it. */
  get #tableMergeBytes(): number {
    const { version } = this.#context.tree
    const largest = Math.max(
      ...keyLevelsOf(version)
        .slice(1)
        .map((tables) => totalsOf(tables).fileBytesMax)
    )
    return largest + Math.min(largest, tableDiskShare * (fileBytesOf(version.levels) + (this.#freeBytes ?? 0)))
  }

  /** The room in which every merge can run, if it goes in parts. */
  get mergePartBytes(): number {
    return Math.max(this.#tableMergeBytes, totalsOf(this.#context.tree.version.levels[0]).fileBytesMax)
  }

  /** The bytes to free so that puts are accepted again. */
  get #missingBytes(): number {
    const needed = Math.max(this.#requiredBytes(slackShare), this.#stop?.neededBytes ?? 0)
    return Math.max(0, Math.ceil(needed - (this.#freeBytes ?? needed)))
  }

  /** Whether puts may be refused after the next memtable. */
  get isNearlyFull(): boolean {
    return this.#freeBytes !== undefined && this.#freeBytes < this.comfortableBytes
  }

  /** Whether puts have little room beside the size of the database, so that garbage could fill it. */
  get isTight(): boolean {
    return this.#lacksRoomFor(tightShare)
  }

  /** Whether a copy of all tables would take the room of puts. */
  get isWatchingHolders(): boolean {
    return this.reserveBytes > 0 && this.#lacksRoomFor(1)
  }

  #lacksRoomFor(share: number): boolean {
    const ownBytes = fileBytesOf(this.#context.tree.version.levels)
    return this.#freeBytes !== undefined && this.#freeBytes < this.comfortableBytes + share * ownBytes
  }

  /** The free space with which puts are still accepted after the next memtable is written. */
  get comfortableBytes(): number {
    return this.#requiredBytes(slackShare) + this.#context.tree.memtableBytes()
  }

  get reserveBytes(): number {
    return this.#reserveBytes ?? 0
  }

  /**
   * The largest write that may use the reserve although it adds data. Such writes get half of the reserve, or half of
   * the space that was left if that is less. The rest stays for deletes and compactions.
   */
  get reserveRoomBytes(): number {
    if (this.writeRefusal !== undefined) return 0
    if (this.#stop === undefined) return Number.POSITIVE_INFINITY
    if (this.#freeBytes === undefined || this.reserveBytes === 0) return 0
    const leftBytes = Math.min(this.#stop.spaceBytesMax, this.#requiredBytes(0) - this.#upcomingBytes())
    const keptBytes = leftBytes - Math.min(leftBytes, this.reserveBytes) / 2
    // A write is stored twice: in the log, and in a table.
    return Math.max(0, (this.spaceBytes - keptBytes) / 2)
  }

  /** Judges the free space that `open` has found. Returns a promise if it is so little that it has to be examined. */
  begin(): Promise<void> | undefined {
    if (this.#freeBytes !== undefined) this.#reserveBytes ??= this.#reserveOf(this.#freeBytes)
    const hasRoom = this.#freeBytes !== undefined && !this.#lacksRoomFor(1)
    return hasRoom || this.#reserveBytes === 0 ? undefined : startTask(this.measure())
  }

  /** Starts a check of the lock and of the free space. Accepts puts again if there is enough. */
  check(): void {
    if (this.#isClosed || this.#poison !== undefined) return
    this.#checkingLock ??= afterwards(startTask(this.#checkLock()), () => {
      this.#checkingLock = undefined
    })
    if (this.#reserveBytes === 0 && this.#stop === undefined) return
    this.#measuring ??= afterwards(startTask(this.#measure(slackShare)), () => {
      this.#measuring = undefined
    })
  }

  /** `check` that ends when the free space of this moment is known. */
  *measure(): Task<void> {
    if (this.#measuring !== undefined) yield this.#measuring
    this.check()
    if (this.#measuring !== undefined) yield this.#measuring
    if (this.#findingHolders !== undefined) yield this.#findingHolders
  }

  /** `measure` for the room that the last compaction has left. */
  *measureAfterRemovals(): Task<void> {
    this.#releases.noted++
    yield* this.measure()
  }

  /** `check` that blocks until it has the results. */
  checkNow(): void {
    // A check that has begun earlier has old results.
    for (const running of [this.#checkingLock, this.#measuring]) finish(running)
    this.check()
    for (const running of [this.#checkingLock, this.#measuring]) finish(running)
  }

  *#checkLock(): Task<void> {
    const { disk, lock, onLost } = this.#context
    try {
      yield disk.renewLock(lock)
    } catch (error) {
      // Temporary errors do not prove that the directory was lost.
      if (isPermanent(error) && !this.#isClosed) onLost(error as Error)
    }
  }

  get #isFreeing(): boolean {
    return this.#releases.noted !== this.#releases.measured
  }

  *#readFreeBytes(slack: number): Task<void> {
    const { disk, directory, collectFiles } = this.#context
    do {
      const { noted } = this.#releases
      if (this.#isFreeing) {
        yield collectFiles()
        if (this.keptLog !== undefined) yield* this.keptLog.drop()
      }
      const free = yield* ignoringError(disk.freeBytes(directory))
      if (this.#isClosed) return
      this.#freeBytes = free
      this.#releases.measured = noted
      if (free === undefined) return
      this.#reserveBytes ??= this.#reserveOf(free)
      if (!this.#isFreeing) this.#takeFromCopiesIfShort(free, slack)
    } while (this.#isFreeing)
  }

  *#measure(slack: number): Task<void> {
    yield* this.#readFreeBytes(slack)
    if (this.#isClosed) return
    const free = this.#freeBytes
    // This runs beside the measurement, because copies would give way for a figure that is judged late.
    if (this.isWatchingHolders || this.held.hasHolder || this.held.bytes > 0)
      this.#findingHolders ??= afterwards(startTask(this.#findHolders()), () => {
        this.#findingHolders = undefined
      })
    this.#context.onMeasured()
    const isShort = free !== undefined && free < this.#requiredBytes(0) && !this.#canAwaitCompaction(free)
    this.#hasCompacted = false
    if (this.#stop === undefined) {
      // Nothing tells when an unseen holder has gone, and merges may wait for that.
      const ageMs = this.held.unseenAgeMs
      if (isShort) this.#stopPuts(undefined, 0)
      else if (ageMs !== undefined) this.#alarm.set(Math.max(ageMs, checkBackoff.firstMs))
      return
    }
    if (free !== undefined) this.#stop.spaceBytesMax = Math.max(this.#stop.spaceBytesMax, this.spaceBytes)
    try {
      // Deletes need a writable log and manifest, even if puts stay refused.
      yield this.#context.resumeAfterFullDisk()
      const needed = Math.max(this.#requiredBytes(slack), this.#stop.neededBytes)
      if (free === undefined || free >= needed) this.#resumePuts()
      else this.#stop.error = withoutFrames(this.#errorOf(this.#stop.cause))
    } catch {
      // There is still no space. Other errors are reported by the next use of the log or manifest.
    } finally {
      this.#checks++
      if (this.#stop !== undefined) this.#alarm.set(backoffMs(this.#checks, checkBackoff))
    }
  }

  *#findHolders(): Task<void> {
    const hadHolder = this.held.hasHolder
    yield* this.held.renew()
    if (this.#isClosed || !(hadHolder || this.held.hasHolder)) return
    if (this.#stop !== undefined) this.#stop.error = withoutFrames(this.#errorOf(this.#stop.cause))
    this.#context.onMeasured()
  }

  // A running compaction occupies the room that is required for one, and returns it at its end. Neither puts nor copies
  // have to stop for that, as long as the reserve is untouched and its outputs and the copies make up the rest.
  #canAwaitCompaction(free: number): boolean {
    const { busy, aside, pins } = this.#context.tree
    const keptBytes = this.#hasCompacted ? 0 : pins.keptForCopiesBytes
    return (
      free >= this.reserveBytes + this.#upcomingBytes() &&
      free + this.#context.compactedBytes() + keptBytes > this.#requiredBytes(0) &&
      [...busy].some((number) => !aside.has(number))
    )
  }

  /** If space is lacking at the next check, this compaction has not returned it, and the next one may not fit. */
  noteCompacted(): void {
    this.#hasCompacted = true
  }

  // A disk that is full anyway can still be backed up, unless the copy takes the room that deletes and compactions need.
  #takeFromCopiesIfShort(free: number, slack: number): void {
    const stop = this.#stop
    const lacking = Math.max(this.#requiredBytes(stop === undefined ? 0 : slack), stop?.neededBytes ?? 0) - free
    if (lacking <= 0 || (stop === undefined && this.#canAwaitCompaction(free))) return
    const { pins } = this.#context.tree
    const hasGivenWay = pins.keptForCopiesBytes > Math.min(lacking, this.spaceBytes) && pins.giveWay(lacking)
    if (hasGivenWay || this.keptLog?.giveWay(lacking) === true) this.#releases.noted++
  }

  /** Lets copies give way for work that lacks this many bytes. Returns whether space is being freed. */
  takeFromCopies(bytes: number): boolean {
    const hasGivenWay = this.#context.tree.pins.giveWay(bytes) || this.keptLog?.giveWay(bytes) === true
    if (hasGivenWay) this.noteRelease()
    return hasGivenWay || (this.#isFreeing && this.#measuring !== undefined)
  }

  /** A pin has let go of files. Puts are not refused for their space while they are being removed. */
  noteRelease(): void {
    void this.#context.collectFiles()
    if (this.#reserveBytes === 0 && this.#stop === undefined) return
    this.#releases.noted++
    void startTask(this.measure())
  }

  // The basis is the space that is used by the database or free. So the reserve is the same at each open, however full
  // the database is.
  #reserveOf(free: number): number {
    const own = fileBytesOf(this.#context.tree.version.levels)
    return Math.min(this.#context.reserveBytesMax, Math.floor((free + own) * reserveShare))
  }

  /** The disk was full for a write of `neededBytes`. Puts are refused until there is enough space. */
  noteFullDisk(error: VarveError, neededBytes: number): void {
    if (this.#isClosed || this.#poison !== undefined) return
    if (this.#stop === undefined) this.#stopPuts(error, neededBytes)
    else this.#stop.neededBytes = Math.max(this.#stop.neededBytes, neededBytes)
    this.takeFromCopies(Number.POSITIVE_INFINITY)
  }

  /** A flush or compaction will not succeed soon. Writes are refused if they would have to wait for it. */
  noteFailingWork(failure: Error): void {
    if (this.writeRefusal !== undefined || this.#context.tree.pressure() !== 'stall') return
    const until = isOutOfDescriptors(failure) ? 'the process has free file descriptors' : 'the disk works again'
    const text = `Writes are refused until ${until}: ${failure.message}.`
    const error = new VarveError('VARVE_IO_ERROR', text, { cause: failure.cause })
    this.writeRefusal = error
    this.#context.emit('stall', { reason: reasonOf(error), error })
    this.reportChange()
  }

  /** A flush or compaction has succeeded, or writers need not wait for one. */
  endFailingWork(): void {
    const error = this.writeRefusal
    if (error === undefined) return
    this.writeRefusal = undefined
    this.#context.emit('recovered', { reason: reasonOf(error) })
    this.reportChange()
  }

  noteConflict(error: VarveError | undefined): void {
    this.conflict = error
    // A listener that throws must not end the uploads.
    queueMicrotask(() => this.reportChange())
  }

  /** A flush or compaction may have freed space, so the next check follows at once. */
  noteFreedSpace(): void {
    if (this.#stop !== undefined) {
      this.#stop.neededBytes = 0
      this.#checks = 0
      this.#alarm.clear()
    }
    this.check()
  }

  #errorOf(cause: VarveError | undefined): VarveError {
    const missingBytes = this.#missingBytes
    const holders = this.describeHolders()
    return cause === undefined
      ? reserveError(this.#freeBytes ?? 0, this.reserveBytes, missingBytes, holders)
      : fullError(cause, missingBytes, holders)
  }

  /** The end of an error message, which names what keeps deleted entries on the disk. It is empty if nothing does. */
  describeHolders(): string {
    const snapshot =
      'An open snapshot or iterator keeps the entries that were deleted or replaced after it was opened: close it.'
    return ['', ...this.held.describe(), ...(this.#context.hasOldSnapshot() ? [snapshot] : [])].join(' ')
  }

  #stopPuts(cause: VarveError | undefined, neededBytes: number): void {
    const error = withoutFrames(this.#errorOf(withoutFrames(cause)))
    this.#stop = { error, cause, neededBytes, spaceBytesMax: this.#freeBytes === undefined ? 0 : this.spaceBytes }
    this.#checks = 0
    this.counts.stops++
    this.#alarm.clear()
    this.#alarm.set(checkBackoff.firstMs)
    this.#context.onStop(true)
    this.#context.emit('stall', { reason: 'disk', error, freeBytes: this.#freeBytes, reserveBytes: this.reserveBytes })
    this.reportChange()
  }

  #resumePuts(): void {
    if (this.#stop === undefined || this.#isClosed) return
    this.#stop = undefined
    this.#alarm.clear()
    this.#context.emit('recovered', { reason: 'disk', freeBytes: this.#freeBytes })
    // Without a reserve, the figure would not be renewed.
    if (this.#reserveBytes === 0) this.#freeBytes = undefined
    this.reportChange()
    this.#context.onStop(false)
  }

  /** Accepts puts again if there is space, without waiting for the next check. Rejects with the reason otherwise. */
  async resume(): Promise<void> {
    while (this.#measuring !== undefined) await this.#measuring
    if (this.#stop !== undefined) {
      this.#alarm.clear()
      this.#stop.neededBytes = 0
      this.#measuring = afterwards(startTask(this.#measure(0)), () => {
        this.#measuring = undefined
      })
      await this.#measuring
    }
    const failure = this.#poison ?? this.conflict ?? this.refusal
    if (failure !== undefined) throw failure
  }

  poison(error: Error): void {
    this.#poison = error
    this.#alarm.end()
    this.reportChange()
  }

  reportChange(): void {
    const { state } = this
    if (state === this.#reported) return
    const before = this.#reported
    this.#reported = state
    this.#context.emit('health', { health: state, before })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#alarm.end()
    await this.#measuring
    await this.#findingHolders
    await this.#checkingLock
  }
}

const reasonOf = (refusal: Error): 'descriptors' | 'io' => (isOutOfDescriptors(refusal) ? 'descriptors' : 'io')

const adviceOf = (missingBytes: number): string => (missingBytes > 0 ? `Free ${missingBytes} bytes` : 'Free some space')

function fullError(cause: VarveError, missingBytes: number, holders: string): VarveError {
  const { file, offset, message } = cause
  const text = `The disk is full: ${message}. ${adviceOf(missingBytes)}: writes then resume automatically, or at once with resume().${holders}`
  return new VarveError('VARVE_DISK_FULL', text, { cause, file, offset })
}

function reserveError(free: number, reserve: number, missingBytes: number, holders: string): VarveError {
  return new VarveError(
    'VARVE_DISK_FULL',
    `The disk is nearly full: ${free} bytes are free, too few with a reserve of ${reserve} (limits.diskReserveBytes). ` +
      `${adviceOf(missingBytes)}; deletes still work, and writes resume automatically.${holders}`
  )
}
