// Log: manages the write-ahead log: its segment files, syncs, and the removal of old segments. The native code writes
// the records.
//
// The next segment is created before the switch to it, which is then one synchronous call. Until it exists, the active
// segment grows. Only one sync runs at a time; everything that is appended meanwhile is covered by the next one (group
// commit).
//
// A segment reserves little space at first, and more as it fills. Once much has been written, the log reserves ahead
// until the database is idle: the next segment is created early and at its full size, and the files of dropped segments
// are reused. The log of a cluster member always does so, because it has to store votes even on a full disk.
//
// When the disk is full, the active segment is sealed after its last complete record, and the header of the next
// segment records this position. Nothing is appended until there is a next segment.
//
// A resumed log (components/recovery.ts) stays as it was replayed until `begin`, which every change calls first.
//
// As an example of group commit, one synced put starts a sync, and 63 others arrive while it runs. That sync may have
// missed them, so they wait for the next one. The 64 puts thus cost two syncs.

import native from '#native'
import { type Cancel, WakeSignal } from '../../base/clock.ts'
import { noBytes } from '../../base/empty.ts'
import { toVarveError, VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { join, walName } from '../../disk/files.ts'
import { callNative, type Disk, isFull, isPermanent } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { isTransientIoError } from '../../disk/retries.ts'
import { afterwards, finish, ignoringError, resultOf, startTask, type Task, withShortcut } from '../../disk/tasks.ts'
import type { OpenLogs } from './open-logs.ts'
import { RecycledSegments } from './recycled-segments.ts'
import type { LogReader, Retention } from './retention.ts'
import { SyncChoice } from './sync-choice.ts'
import { SyncSleep } from './sync-sleep.ts'
import { WriteBuffering } from './write-buffering.ts'

export interface LogOptions {
  readonly engine: native.Engine
  readonly disk: Disk
  readonly lock?: native.Lock | undefined
  readonly directory: string
  readonly segmentBytes: number
  readonly isMember: boolean
  /** Set if the log is resumed: `Manifest.begin`. No record counts as synced before its promise has resolved. */
  readonly beginSession: (() => Promise<void> | undefined) | undefined
  readonly retention: Retention
  readonly syncIntervalMs: number
  readonly nextNumber: () => number
  readonly random: (bytes: number) => Uint8Array
  /** A background sync failed, so nothing more may be written. */
  readonly onPoison: (error: Error) => void
  /** A segment was created, or could not be: a good moment to check the free disk space. */
  readonly onSegment: () => void
  /** Whether a write thread is using the log. Calls that change the log would block until it is done. */
  readonly isWriting: () => boolean
  /** Runs `work` while no write thread is using the log. */
  readonly whenFree: <Result>(work: () => Result) => Promise<Result>
}

const noop = 2
const syncMark = 5
const recordKindRoom = Buffer.alloc(256)
/** The space of a new segment while the log does not reserve ahead. */
export const firstReservedBytes: number = 32 << 10
/** The log reserves ahead when this share of a segment has been written. */
const busyShare = 1 / 4
const longRecordBytes = 4 << 20
/** Room for the header of a segment, which `noteAppend` does not count. */
const headerBytesMax = 1 << 10
/** The space that an open log keeps behind its records, so that recovery does not take it for a closed one. */
const spareBytes = 8
/** If the timer of `syncSoon` is so late, the program does not return to the event loop. */
const timerLateMs = 5

export class Log {
  readonly #options: LogOptions
  readonly #recycled: RecycledSegments
  readonly #buffering: WriteBuffering
  readonly #syncSleep = new SyncSleep({ sleep: native.pauseForSync, monotonicMs: timers.monotonicMs })
  readonly #choice = new SyncChoice(timers.monotonicMs)
  /** The log switches to the next segment when `#bytes` reaches this size. */
  readonly #fullBytes: number
  /** The size of the records in the active segment. */
  #bytes: number
  /** The segment that was created in advance, and becomes the active one at the next switch. */
  #next: { readonly segment: native.Segment; readonly number: number } | undefined
  /** Set while `#next` is being created. */
  #preparing: Promise<void> | undefined
  /** Whether `#runSyncs` has a sync in flight. A call of `sync` then only joins `#waiting`. */
  #running = false
  #syncBeganMs = 0
  /** Shared by the callers that wait for the next sync, because the running one may not cover their records. */
  #waiting: PromiseWithResolvers<void> | undefined
  /** Set while the timer of `syncSoon` is pending. */
  #cancelTimer: Cancel | undefined
  #syncDueMs = 0
  /** Whether a record was appended since `#runSyncs` began its last sync. If so, `#mark` writes no mark. */
  #appended = false
  /** The cached result of `longIndex`. A long record resets it to undefined. */
  #longIndex: number | undefined = 0
  /** Resolves when the sync that has begun last is done. */
  lastSync: Promise<void> | undefined = undefined
  /** Whether a full disk has ended the active segment. Nothing may be appended until `rotate` has succeeded. */
  #isSealed = false
  /** Set when `close` has made its last sync. No segment, timer or mark is begun afterwards. */
  #closed = false
  /** Whether the next segment is preallocated early and at its full size, and dropped segments are kept for reuse. */
  #reservesAhead: boolean
  /** The bytes that were appended since the log has stopped reserving ahead. */
  #recentBytes = 0
  #openLogs: OpenLogs | undefined
  /** Whether `#openLogs` has asked this log to close its files to save descriptors. The next use clears it. */
  #isResting = false
  #closingFiles: Promise<void> = Promise.resolve()
  /** Undefined once the log has an active segment. */
  #beginSession: LogOptions['beginSession']
  /** Set until the session is on disk. It never rejects. */
  #sessionSync: Promise<void> | undefined
  #sessionFailure: Error | undefined
  readonly #retention: Retention
  #firstIndex: number
  /** Is woken by each record, and when the log fails. Listeners run within the write, and have to allow for false alarms. */
  readonly changes = new WakeSignal()
  /** Set if the log is archived. */
  onFlush: (() => void) | undefined = undefined
  /** Set while other processes read the files. It is called after each record, and no record is held in memory. */
  publish: (() => void) | undefined = undefined
  /** While this is set, the next segment is neither begun nor removed, because a restart needs it. */
  keepsNext = false

  constructor(options: LogOptions) {
    this.#options = options
    this.#recycled = new RecycledSegments(options.disk, options.segmentBytes, options.lock)
    this.#buffering = new WriteBuffering(options.engine)
    // Switching early leaves room for the record that fills the segment. Longer files are reused only in a burst.
    this.#fullBytes = options.segmentBytes - (options.segmentBytes >>> 4)
    this.#bytes = this.activeUsedBytes
    this.#firstIndex = this.state().firstIndex
    this.#retention = options.retention
    this.#reservesAhead = options.isMember
    this.#beginSession = options.beginSession
  }

  /** Continues a resumed log in its last segment. It waits for no sync. After an error it may be called again. */
  begin(): void {
    if (this.#beginSession === undefined) return
    const synced = this.#beginSession()
    callNative(() => native.resumeWal(this.#options.engine, this.#options.segmentBytes))
    this.#beginSession = undefined
    if (synced !== undefined) this.#sessionSync = startTask(this.#awaitSession(synced))
    this.#noteUse()
  }

  *#awaitSession(synced: Promise<void>): Task<void> {
    try {
      yield synced
    } catch (error) {
      this.#sessionFailure = new VarveError('VARVE_IO_ERROR', (error as Error).message, { cause: error })
      this.#options.onPoison(this.#sessionFailure)
    }
    this.#sessionSync = undefined
  }

  /** The index of the first entry in the log; the index after the last one if the log is empty. */
  get firstIndex(): number {
    return this.#firstIndex
  }

  /** The size of the log on disk, without prepared and recycled segments. */
  get bytes(): number {
    return this.#activeBytes + this.#retention.sealedBytes
  }

  get #activeBytes(): number {
    return native.walSizes(this.#options.engine).activeBytes
  }

  get activeUsedBytes(): number {
    return native.walSizes(this.#options.engine).activeUsedBytes
  }

  /** The size of the records in all segments. */
  get usedBytes(): number {
    return native.walSizes(this.#options.engine).usedBytes
  }

  /** Whether other members, or change feeds after a restart, may ask for flushed entries. */
  get isKeptForOthers(): boolean {
    return this.#options.isMember || this.#retention.hasHistory
  }

  /** Whether a member, a process, an archive, or a present or later change feed needs each write in the log. */
  get hasReaders(): boolean {
    return this.#options.isMember || this.#retention.isOn || this.publish !== undefined
  }

  /** The bytes that can be appended to the reserved space. `usesNext`: the prepared segment may be begun afterwards. */
  roomBytes(usesNext: boolean): number {
    const activeBytes = Math.max(0, this.#fullBytes - this.#bytes)
    if (!usesNext || this.#next === undefined) return activeBytes
    // A record that ends beyond `#fullBytes` causes the switch to the next segment.
    return Math.max(0, this.#options.segmentBytes - this.#bytes - headerBytesMax)
  }

  /** The position of the last record, and the synced index. */
  state(): native.LogState & { firstIndex: number; needsSync: boolean } {
    return native.walState(this.#options.engine)
  }

  /**
   * No later record that this process has appended is too long to be read within a turn. REQUIRES: no thread is
   * writing.
   */
  get longIndex(): number {
    this.#longIndex ??= this.state().index
    return this.#longIndex
  }

  /** Whether an append has failed before it wrote anything, while it opened or read a file. It may then be repeated. */
  isIntactAfter(error: unknown): boolean {
    return isTransientIoError(error) && native.walState(this.#options.engine).isPoisoned !== true
  }

  /** Counts an appended record, and switches to the next segment if the active one is full. */
  noteAppend(bytes: number): void {
    this.#bytes += bytes
    if (bytes > longRecordBytes) this.#longIndex = undefined
    this.#appended = true
    this.publish?.()
    this.changes.wake()
    if (this.#isResting) this.#noteUse()
    if (!this.#reservesAhead) this.#noteRecent(bytes)
    if (this.#bytes < this.#fullBytes) return
    try {
      this.rotate()
    } catch (error) {
      // The record is in the log, so a failed switch does not fail its write. On a full disk the active segment grows
      // until a next one exists.
      if (isFull(error)) this.#prepareSoon()
      else this.#options.onPoison(toVarveError(error))
    }
  }

  #noteRecent(bytes: number): void {
    this.#recentBytes += bytes
    if (this.#recentBytes < this.#options.segmentBytes * busyShare) return
    this.#reservesAhead = true
    this.#prepareSoon()
  }

  /** Creates the next segment in advance. */
  prepare(): Promise<void> {
    this.#preparing ??= afterwards(startTask(this.#create()), () => {
      this.#preparing = undefined
    })
    return this.#preparing
  }

  /** Blocks until the segment that is being created exists. */
  finishPreparing(): void {
    finish(this.#preparing)
  }

  // Each append to a full segment gets here, and must not leave another reaction on the promise.
  #prepareSoon(): void {
    if (this.#preparing === undefined) void this.prepare().catch(() => undefined)
  }

  *#create(): Task<void> {
    if (this.#next !== undefined || this.#closed) return
    const { engine, disk, directory, segmentBytes } = this.#options
    const number = this.#options.nextNumber()
    const path = join(directory, walName(number))
    let segment: native.Segment | undefined
    try {
      const make = (yield* this.#recycled.moveTo(path)) ? native.recycleSegment : native.createSegment
      const reservedBytes = this.#reservesAhead ? segmentBytes : firstReservedBytes
      segment = yield* resultOf(outcome(make(engine, path, reservedBytes, segmentBytes)))
      yield disk.syncDirectory(directory)
    } catch (error) {
      yield* this.#remove(number, segment)
      if (isPermanent(error) && !this.#closed) this.#options.onPoison(error as Error)
      throw error
    } finally {
      this.#options.onSegment()
    }
    this.#next = { segment, number }
  }

  // After a permanent error, the file is left to the next open.
  *#remove(number: number, segment: native.Segment | undefined): Task<void> {
    const { directory } = this.#options
    if (segment !== undefined) native.release(segment)
    yield* ignoringError(this.#recycled.removals.remove(join(directory, walName(number))))
  }

  /** Switches to the next segment. Returns false, and starts to create one, if it does not exist yet. */
  rotate(): boolean {
    if (this.keepsNext) return false
    const next = this.#next
    if (next === undefined) {
      this.#prepareSoon()
      return false
    }
    this.begin()
    this.#next = undefined
    const { engine, random } = this.#options
    const sealedBytes = this.#activeBytes
    try {
      callNative(() => native.activateSegment(engine, next.segment, next.number, random(16), random(8)))
    } catch (error) {
      if (isFull(error)) void startTask(this.#remove(next.number, next.segment))
      else native.release(next.segment)
      throw error
    }
    native.release(next.segment)
    this.#retention.noteSealed(this.state().index, sealedBytes)
    this.#isSealed = false
    this.#bytes = 0
    this.#noteUse()
    if (this.#reservesAhead) this.#prepareSoon()
    return true
  }

  /** Seals the active segment after a full disk. Later records go to the next segment as soon as there is one. */
  sealActive(): void {
    this.#isSealed = true
    try {
      this.rotate()
    } catch {
      // The next write reports the error.
    }
  }

  /**
   * Resolves when records can be appended again after a full disk, and the next segment exists. Rejects while there is
   * no space.
   */
  async resumeAfterFullDisk(): Promise<void> {
    await this.prepare()
    if (this.#isSealed) {
      this.rotate()
      await this.prepare()
    }
    if (this.isHeld) await this.sync()
  }

  /** Whether files of dropped segments are kept for reuse. Turning it off removes the kept files. */
  async recycleSegments(keeps: boolean): Promise<void> {
    this.#recycled.keep(keeps)
    if (!keeps) await startTask(this.#recycled.clear())
  }

  /**
   * Called before a record is appended. `waitsForDisk`: all writers of the record wait until it is on disk, so it may
   * stay in memory until the next sync.
   */
  expect(waitsForDisk: boolean): void {
    if (this.#beginSession !== undefined) this.begin()
    this.#buffering.expect(waitsForDisk && this.publish === undefined)
  }

  /** Whether appended records stay in memory until the next sync. */
  get isHeld(): boolean {
    return this.#buffering.isOn
  }

  /**
   * Resolves when everything that was appended before the call is on disk. `writes`: the number of new writes that wait
   * for it, or 0 if the event loop has other work meanwhile.
   */
  sync(writes = 0): Promise<void> {
    this.#syncSleep.join(writes)
    this.#waiting ??= Promise.withResolvers<void>()
    const { promise } = this.#waiting
    if (!this.#running) void this.#runSyncs()
    return promise
  }

  /** `sync` that blocks. */
  syncNow(): void {
    finish(this.#sessionSync)
    if (this.#sessionFailure !== undefined) throw this.#sessionFailure
    callNative(() => native.syncNow(this.#options.engine))
    this.#buffering.noteSync()
    this.#syncDueMs = timers.monotonicMs() + this.#options.syncIntervalMs
  }

  /** Whether the sync of `syncSoon` should have begun, and the event loop has not got to it. */
  get isSyncOverdue(): boolean {
    return this.#cancelTimer !== undefined && timers.monotonicMs() > this.#syncDueMs + timerLateMs
  }

  /** For how long the running sync has waited for the disk; 0 if none is running. */
  get syncPendingMs(): number {
    return this.#running ? timers.monotonicMs() - this.#syncBeganMs : 0
  }

  async #runSyncs(): Promise<void> {
    this.#running = true
    this.#syncBeganMs = timers.monotonicMs()
    while (this.#waiting !== undefined) {
      if (this.#sessionSync !== undefined) await this.#sessionSync
      const waiter: PromiseWithResolvers<void> = this.#waiting
      this.#waiting = undefined
      this.lastSync = waiter.promise
      this.#syncBeganMs = timers.monotonicMs()
      this.#appended = false
      try {
        if (this.#sessionFailure !== undefined) throw this.#sessionFailure
        const isHeld = this.#buffering.isOn
        const isQueued = isHeld && this.#choice.begin()
        const job = outcome(native.syncJob(this.#options.engine, isQueued))
        this.#syncSleep.begin(isQueued)
        await job
        if (isHeld) this.#choice.end()
        this.#syncSleep.end()
        this.#buffering.noteSync()
        waiter.resolve()
      } catch (error) {
        waiter.reject(toVarveError(error))
      }
    }
    this.#running = false
  }

  /** Starts a sync within the configured interval. If it fails, nothing more may be written. */
  syncSoon(): void {
    if (this.#cancelTimer !== undefined || this.#closed) return
    this.#syncDueMs = timers.monotonicMs() + this.#options.syncIntervalMs
    this.#cancelTimer = timers.after(this.#options.syncIntervalMs, () => {
      this.#cancelTimer = undefined
      this.sync().then(
        () => this.#mark(),
        (error: Error) => this.#noteFailedSync(error)
      )
    })
  }

  // On a full disk nothing is lost: all unsynced records are still in memory or in the file. The next sync tries again.
  #noteFailedSync(error: Error): void {
    if (!isFull(error)) this.#options.onPoison(error)
  }

  // Appends a mark after a sync if no record follows it. It lets recovery distinguish damage from a torn end.
  #mark(): void {
    if (this.#appended || this.#closed || this.#options.isWriting()) return
    try {
      native.appendRecord(this.#options.engine, syncMark, 0, 0, 0, 0, recordKindRoom, 0)
      this.#noteUse()
    } catch {
      // The mark is optional. The next append reports the error.
    }
  }

  /** Appends an empty record that advances the log's time. Returns false if it could not be written. */
  advanceTime(timeMs: number): boolean {
    const { term } = this.state()
    try {
      this.begin()
      callNative(() =>
        native.appendRecord(this.#options.engine, noop, Math.max(1, term), 0, timeMs, 0, recordKindRoom, 0)
      )
    } catch (error) {
      if (isFull(error)) this.sealActive()
      else if (!this.isIntactAfter(error)) this.#options.onPoison(toVarveError(error))
      return false
    }
    this.noteAppend(recordKindRoom.length)
    return true
  }

  /** Recovery discards a log that ends before the tables do, and with it the history. */
  *beforeFlush(): Task<void> {
    this.onFlush?.()
    if (this.#retention.outlivesProcess) yield* this.#trySync()
  }

  /** Resolves to whether the log is synced. */
  trySync(): Promise<boolean> {
    return startTask(this.#trySync())
  }

  *#trySync(): Task<boolean> {
    try {
      yield withShortcut(this.sync(), () => this.syncNow())
      return true
    } catch (error) {
      this.#noteFailedSync(error as Error)
      return false
    }
  }

  /** Keeps the entries from this index on, even if they are flushed, as far as the size of the log allows. */
  keepFrom(index: number, reader?: LogReader): void {
    this.#retention.keepFrom(index, reader)
  }

  /**
   * Prepares a restart of the log after `position`, which new tables reach. REQUIRES: the returned function is called
   * in the same event-loop turn in which these tables become visible.
   */
  async prepareRestart(position: native.LogPosition): Promise<() => void> {
    await this.prepare()
    this.begin()
    return () => {
      native.resetWal(this.#options.engine, position, noBytes)
      if (!this.rotate()) throw new VarveError('VARVE_CLOSED', 'The log was closed while it was being reset.')
      this.#firstIndex = this.state().firstIndex
    }
  }

  /**
   * Drops segments whose entries are all flushed, up to `index`, and not kept for other members. Their files are reused
   * or removed. `isBurst`: writers have filled another memtable during the flush. A log that keeps entries for others
   * has its own limit, and ignores that.
   */
  dropBelow(index: number, isBurst = false): Promise<void> {
    return startTask(this.#dropUnneeded(index, isBurst))
  }

  *#dropUnneeded(index: number, isBurst: boolean): Task<void> {
    const { disk, directory } = this.#options
    const retention = this.#retention
    const { isOn } = retention
    const free = (isOn ? yield* ignoringError(disk.freeBytes(directory)) : undefined) ?? Number.POSITIVE_INFINITY
    // Appends, rotations and other drops leave this sum unchanged.
    const spaceBytes = free + this.bytes
    // The limit is computed at the drop itself, because a reader may begin during the sync before it.
    const limit = (): number => retention.droppable(this.#activeBytes, spaceBytes)
    yield* this.#drop(() => Math.min(index, limit()), isBurst && !isOn)
  }

  /** `dropBelow`, if a reader has released a segment since the flush. */
  async dropReleased(index: number): Promise<void> {
    if (!this.#retention.hasUnneeded(index)) return
    this.begin()
    await this.dropBelow(index)
  }

  /** `dropBelow` without regard to `keepFrom`. */
  dropAll(index: number): Promise<void> {
    return startTask(this.#drop(() => index, false))
  }

  *#drop(lastIndex: () => number, isBurst: boolean): Task<void> {
    // A segment may only be dropped when a later segment is on disk. With durability 'os' nothing else syncs the log.
    if (!(yield* this.#trySync())) return
    let paths: string[] | undefined
    const drop = (): string[] => {
      if (paths !== undefined) return paths
      paths = native.dropSegments(this.#options.engine, lastIndex())
      // Readers of the log can run before this task continues.
      this.#firstIndex = this.state().firstIndex
      this.#retention.noteFirst(this.#firstIndex)
      return paths
    }
    // A caller that blocks anyway does not wait until the event loop has heard of the end of a write thread.
    yield withShortcut(this.#options.whenFree(drop), drop)
    yield* this.#recycled.add(drop(), isBurst)
    if (!this.#reservesAhead) yield* this.#recycled.clear()
  }

  /** Replaces an active segment that has `bytesMin` of records, and drops it if its entries are flushed. */
  async shrink(index: number, bytesMin: number = this.#fullBytes): Promise<void> {
    if (this.#closed || this.activeUsedBytes < bytesMin) return
    await this.prepare()
    if (await this.#options.whenFree(() => this.rotate())) await this.dropBelow(index)
  }

  /** Continues in a file that has never held records. The next flush can then drop all files that have any. */
  async beginUnusedSegment(): Promise<void> {
    await this.stopReserving()
    do await this.prepare()
    while (!this.#closed && !this.keepsNext && !(await this.#options.whenFree(() => this.rotate())))
  }

  /** Removes the next segment and the files that wait for reuse, until much is written again. */
  async stopReserving(): Promise<void> {
    this.#recentBytes = 0
    this.#reservesAhead = false
    await this.#preparing?.catch(() => undefined)
    if (!this.#reservesAhead && !this.keepsNext) await this.#removePrepared()
  }

  /** Frees the space that the active segment has reserved, unless it is at most `keptBytes`. */
  async trim(keptBytes: number = 2 * firstReservedBytes): Promise<void> {
    const { activeBytes, activeUsedBytes } = native.walSizes(this.#options.engine)
    if (activeBytes - activeUsedBytes <= keptBytes) return
    try {
      this.#buffering.expect(false)
      await outcome(native.trimWal(this.#options.engine, this.#closed ? 0 : spareBytes))
    } catch {
      // The space stays in use until the next open.
    }
    this.#noteUse()
  }

  /** From here on the files are closed while many other logs are in use. */
  shareDescriptors(openLogs: OpenLogs): void {
    this.#openLogs = openLogs
    if (this.#beginSession === undefined) this.#noteUse()
  }

  #noteUse(): void {
    this.#isResting = false
    this.#openLogs?.noteUse(this)
  }

  /** Syncs the log and closes its files, unless it is used meanwhile. The next append opens them again. */
  closeFiles(): void {
    this.#isResting = true
    this.#closingFiles = this.#closingFiles.then(async () => {
      if (!this.#isResting) return
      try {
        this.#buffering.expect(false)
        await this.sync()
      } catch (error) {
        return this.#noteFailedSync(error as Error)
      }
      if (this.#isResting) native.closeWalFiles(this.#options.engine)
    })
  }

  async #removePrepared(): Promise<void> {
    const next = this.#next
    this.#next = undefined
    if (next !== undefined) await startTask(this.#remove(next.number, next.segment))
    await startTask(this.#recycled.clear()).catch(() => undefined)
  }

  /** Syncs and marks the end of the log, and removes the prepared segments. */
  async close(): Promise<void> {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
    this.#openLogs?.remove(this)
    this.#openLogs = undefined
    await this.#closingFiles
    await this.#preparing?.catch(() => undefined)
    try {
      if (native.walState(this.#options.engine).needsSync) await this.sync()
      this.#buffering.end()
      this.#mark()
      if (native.walState(this.#options.engine).needsSync) await this.sync()
    } catch (error) {
      // Only records whose writers were told about the full disk remain unsynced.
      if (!isFull(error)) throw error
    } finally {
      this.#closed = true
      await this.#removePrepared()
      await this.#recycled.removals.close()
    }
  }
}
