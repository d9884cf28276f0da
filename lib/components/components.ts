// Components: creates the components of an open database and connects them. All spaces of the database share them.
// Its open mode (open-mode.ts) supplies what differs if another thread or process writes the files.

import { EventEmitter } from 'node:events'
import native from '#native'
import type { Archiver } from '../backup/archive/writer/archiver.ts'
import type { Interruption } from '../base/abort.ts'
import { WakeSignal } from '../base/clock.ts'
import type { DataFormat } from '../base/data-format.ts'
import { noop } from '../base/empty.ts'
import { VarveError } from '../base/errors.ts'
import { type Emit, type EventName, type Events, logEvent } from '../base/events.ts'
import type { RestClock } from '../base/rest.ts'
import { timers } from '../base/timers.ts'
import { Dispatcher } from '../changes/dispatcher.ts'
import type { History } from '../changes/history.ts'
import { KeyCounts } from '../changes/key-counts.ts'
import type { CollectionCalls } from '../collections/calls/calls.ts'
import { OrphanGc } from '../collections/calls/orphan-gc.ts'
import { CrashGuard } from '../disk/crash-guard.ts'
import { nameOf } from '../disk/files.ts'
import { IdleMaintenance } from '../engine/compaction/idle-maintenance.ts'
import { Layout } from '../engine/compaction/layout.ts'
import { LeveledPicker } from '../engine/compaction/leveled.ts'
import { Scheduler } from '../engine/compaction/scheduler.ts'
import { Log } from '../engine/log/log.ts'
import { Time } from '../engine/log/time.ts'
import { EntryReader } from '../engine/read/entry.ts'
import type { Pins, Point } from '../engine/read/pins.ts'
import { Slabs } from '../engine/read/slabs.ts'
import { Snapshot } from '../engine/read/snapshot.ts'
import { Turn } from '../engine/read/turn.ts'
import { CacheSize, type CacheSizing } from '../engine/tree/cache-size.ts'
import { CloseDeadline } from '../engine/tree/close-deadline.ts'
import { Damage } from '../engine/tree/damage.ts'
import { FileGc } from '../engine/tree/file-gc.ts'
import { Health } from '../engine/tree/health.ts'
import { Installer } from '../engine/tree/installer.ts'
import { LsmTree } from '../engine/tree/lsm-tree.ts'
import type { Manifest } from '../engine/tree/manifest.ts'
import { MemtableSize } from '../engine/tree/memtable-size.ts'
import { type FlushedState, withoutMembership } from '../engine/tree/version.ts'
import { Applier } from '../engine/write/applier.ts'
import { Checker } from '../engine/write/checks.ts'
import { Decisions } from '../engine/write/decisions.ts'
import { ReadOrder } from '../engine/write/read-order.ts'
import type { Spaces, SpacesContext } from '../engine/write/spaces/spaces.ts'
import type { Transactions, TransactionsContext } from '../engine/write/transactions/transactions.ts'
import type { Writer, WriterContext } from '../engine/write/writer.ts'
import type { Evictor } from '../eviction/evictor.ts'
import { Evictors } from '../eviction/evictors.ts'
import type { CacheBounds, EvictorOptions } from '../eviction/types.ts'
import { type Environment, limits, type Settings, systemClock } from '../options/options.ts'
import { settingsWith } from '../options/stored-options.ts'
import { Activation } from './activation.ts'
import { budgetOf } from './memory-budget.ts'
import type { AccessRules, Admin, ConditionalWrites, OpenMode } from './open-mode.ts'
import type { Recovered } from './recovery.ts'
import { ShortRun } from './short-run.ts'
import { hasQuickCompactions, shrinkWhileIdle } from './shrinking.ts'
import { SpaceCompressions } from './space-compressions.ts'
import { AnchorStore } from './time-anchor.ts'

export class Components {
  readonly directory: string
  readonly settings: Settings
  readonly environment: Environment
  readonly recovered: Recovered
  readonly engine: native.Engine
  readonly mode: OpenMode
  readonly access: AccessRules
  readonly admin: Admin
  readonly tree: LsmTree
  readonly cacheSize: CacheSizing
  readonly layout: Layout
  readonly spaceCompressions: SpaceCompressions
  readonly log: Log
  readonly health: Health
  readonly damage: Damage
  readonly installer: Installer
  readonly scheduler: Scheduler
  readonly idleMaintenance: IdleMaintenance
  readonly fileGc: FileGc
  readonly crashGuard: CrashGuard
  readonly writer: Writer
  /** Only in a cluster member: applies entries that the group has committed. Direct writes are refused there. */
  readonly applier: Applier | undefined
  readonly time: Time
  /** Undefined if the database writes no files. */
  readonly anchorStore: AnchorStore | undefined
  readonly restClock: RestClock
  readonly entries: EntryReader
  readonly order: ReadOrder
  readonly decisions: Decisions
  readonly conditional: ConditionalWrites
  readonly transactions: Transactions
  readonly spaces: Spaces
  readonly orphanGc: OrphanGc = new OrphanGc(this)
  readonly shortRun: ShortRun = new ShortRun(this)
  readonly activation = new Activation()
  readonly closeDeadline = new CloseDeadline()
  readonly turn = new Turn()
  readonly slabs = new Slabs()
  readonly pins: Pins
  readonly events = new EventEmitter()
  /** Running checkpoints, backups and changes of the format. Closing the database aborts or awaits them. */
  readonly copies = new Set<Promise<unknown>>()
  /** Running passes of the orphan GC of indexes and collections, and steps of `compact`. Closing the database waits for them. */
  readonly orphanGcPasses = new Set<Promise<void>>()
  /** @see Database.skipUnbuiltIndexes */
  skipsUnbuiltIndexes = false
  /** In an owner: identifies the thread or process that is running the steps of a migration (migrating.ts). */
  migrationRunner: unknown
  archiver: Archiver | undefined
  /** These two are undefined until a space gets a bound. */
  evictors: Evictors | undefined
  usedCaches: CacheBounds | undefined
  isClosed = false
  closed: Promise<void> | undefined
  /** In an owner: stops serving other threads or processes when the database closes. */
  stopServing: (() => Promise<void>) | undefined
  /** The directory of a temporary database. Closing removes it. */
  temporary: { remove(): Promise<void> } | undefined
  readonly #released = new WakeSignal()
  #isReleased = false
  /** The files that were reported as damaged, and not yet as readable again. */
  #damagedFiles: Set<string> | undefined
  #nextNumber: number
  #dispatcher: Dispatcher | undefined
  // These are created at their first use, which loads their code.
  #collections: CollectionCalls | undefined
  #history: History | undefined
  #keyCounts: KeyCounts | undefined
  #closing: AbortController | undefined

  /** `createMode` runs before the components exist. It may keep its argument, but read only the fields above `mode`. */
  constructor(
    directory: string,
    asked: Settings,
    environment: Environment,
    recovered: Recovered,
    createMode: (components: Components) => OpenMode
  ) {
    const { options } = recovered.version
    const settings = settingsWith(asked, options)
    this.directory = directory
    this.settings = settings
    this.environment = environment
    this.recovered = recovered
    this.engine = recovered.engine
    this.mode = createMode(this)
    const { factories, access, admin, treeOf } = this.mode
    this.access = access
    this.admin = admin
    this.#nextNumber = recovered.nextNumber
    for (const [name, listener] of Object.entries(settings.events)) this.events.on(name, listener)
    const { memtableBytes, tableBytes } = settings
    // The memory of an attached thread belongs to the owner.
    this.cacheSize =
      treeOf?.cacheSize ??
      (settings.attach && !settings.shared ? undefined : budgetOf(settings)?.join(this)) ??
      new CacheSize(this.engine, settings)
    const memtableSize = new MemtableSize(settings, () => this.health.freeBytes)
    this.tree =
      treeOf?.tree ??
      new LsmTree(
        { engine: this.engine, directory, memtableBytes, tableBytes, memtableSize, cacheSize: this.cacheSize },
        recovered.version,
        recovered.tables,
        recovered.memtable,
        recovered.damaged
      )
    this.layout = new Layout(settings, options?.spaces)
    this.health = this.#makeHealth()
    this.log = this.#makeLog()
    this.time = this.#makeTime()
    this.restClock = restClockOf(this.time, settings)
    this.pins = factories.pins({
      clock: this.time.local,
      ageMsMax: settings.limits.snapshotAgeMaxMs,
      emit: this.emit,
      onClosed: () => this.idleMaintenance.noteClosed(),
      onRefreshed: () => void this.fileGc.collect()
    })
    this.fileGc = new FileGc(recovered.disk, directory, this.tree, this.health.held, recovered.lock)
    this.tree.pins.onRelease = () => this.health.noteRelease()
    this.crashGuard = new CrashGuard({ disk: recovered.disk, directory, emit: this.emit, names: recovered.guardNames })
    this.installer = this.#makeInstaller()
    this.spaceCompressions = new SpaceCompressions(this.layout, recovered.manifest && this.installer, this)
    this.anchorStore = recovered.manifest && new AnchorStore(this.time, this.installer)
    this.damage = this.#makeDamage()
    this.scheduler = this.#makeScheduler()
    this.idleMaintenance = this.#makeIdleMaintenance()
    this.writer = factories.writer(this.#writerContext())
    this.applier = this.#makeApplier()
    this.entries = new EntryReader(this.engine)
    this.spaces = factories.spaces(this.#spacesContext())
    const { engine, writer, spaces, entries, time, turn } = this
    this.order = new ReadOrder(spaces.blocked, writer, () => this.checkOpen())
    this.decisions = new Decisions(writer, spaces.blocked, new Checker(engine, entries, time))
    this.conditional = factories.conditional({ writer, spaces, decisions: this.decisions, entries, time, turn })
    this.transactions = factories.transactions(this.#transactionsContext())
    if (recovered.manifest !== undefined) this.#startBackgroundWork()
  }

  #startBackgroundWork(): void {
    if (this.#isMember) void this.log.prepare().catch(() => undefined)
    if (this.recovered.isResumed === true) this.activation.activateLater()
    else this.activation.activate()
    this.activation.whenActive(() => {
      if (this.#isMember || this.tree.pressure() !== 'none' || hasQuickCompactions(this)) this.scheduler.wake()
      else this.scheduler.wakeSoon()
      this.idleMaintenance.wake()
      if (this.recovered.isResumed === true) void this.log.dropReleased(this.tree.version.flushed.index).catch(noop)
    })
    this.shortRun.begin()
  }

  #makeTime(): Time {
    const { clock, attach } = this.settings
    const { flushed, timeAnchor } = this.recovered.version
    if (this.#isMember) return new Time(clock, flushed.timeMs, undefined, 'member')
    return new Time(clock, this.log.state().timeMs, timeAnchor, attach ? 'follower' : 'owner')
  }

  #makeLog(): Log {
    const { engine, directory, settings, environment, recovered } = this
    return new Log({
      engine,
      disk: recovered.disk,
      lock: recovered.lock,
      directory,
      segmentBytes: recovered.segmentBytes,
      isMember: this.#isMember,
      beginSession: recovered.isResumed === true ? () => this.#beginSession() : undefined,
      retention: recovered.retention,
      syncIntervalMs: settings.syncIntervalMs,
      nextNumber: this.nextNumber,
      random: environment.random,
      onPoison: this.#onPoison,
      onSegment: () => this.health.check(),
      isWriting: () => this.writer.isWriting,
      whenFree: (work) => this.writer.whenFree(work)
    })
  }

  // Whatever changes a file ends the visit, also a write that another thread or process has sent.
  #beginSession(): Promise<void> | undefined {
    const synced = this.recovered.manifest?.begin(this.nextNumber)
    void Promise.resolve().then(() => this.activation.activate())
    return synced
  }

  #makeHealth(): Health {
    const { directory, tree, settings, recovered, emit } = this
    return new Health({
      disk: recovered.disk,
      lock: recovered.lock as native.Lock,
      directory,
      tree,
      reserveBytes: settings.limits.diskReserveBytes,
      freeBytes: recovered.freeBytes,
      reserveBytesMax: limits.diskReserveBytes,
      segmentBytes: recovered.segmentBytes,
      isOverBudget: () => this.cacheSize.isOverBudget(),
      resumeAfterFullDisk: async () => {
        await this.log.resumeAfterFullDisk()
        await this.installer.resumeAfterFullDisk()
      },
      compactedBytes: () => this.scheduler.compactedBytes,
      hasOldSnapshot: () => (this.pins.sequences()[0] ?? Number.POSITIVE_INFINITY) < this.position().sequence,
      collectFiles: () => this.fileGc.collect(),
      onLost: this.#onPoison,
      onMeasured: () => {
        if (this.activation.isActive) this.scheduler.noteSpace()
      },
      onStop: (isStopped) => {
        void this.log.recycleSegments(!isStopped).catch(() => undefined)
        if (!isStopped) this.scheduler.retryNow()
      },
      emit
    })
  }

  #makeInstaller(): Installer {
    const { directory, tree, fileGc, recovered } = this
    return new Installer({
      disk: recovered.disk,
      directory,
      tree,
      fileGc,
      manifest: recovered.manifest as Manifest,
      begin: () => this.log.begin(),
      nextNumber: this.nextNumber,
      currentNumber: () => this.#nextNumber,
      provableIndex: this.provableIndex,
      reserveBytes: () => this.health.reserveBytes,
      onPoison: this.#onPoison,
      onFilesRemoved: () => {
        this.pins.noteView()
        this.health.noteFreedSpace()
        this.idleMaintenance.wake()
      }
    })
  }

  #makeDamage(): Damage {
    const { recovered, directory, tree, emit } = this
    const onReadable = (): void => {
      this.scheduler.wake()
      this.idleMaintenance.wake()
    }
    return new Damage({ disk: recovered.disk, directory, tree, onReadable, emit })
  }

  #makeScheduler(): Scheduler {
    const { engine, directory, tree, log, installer, health, environment, emit } = this
    const { memtableBytes, tableBytes, memoryBytes } = this.settings
    return new Scheduler({
      engine,
      directory,
      tree,
      damage: this.damage,
      layout: this.layout,
      nextNumber: this.nextNumber,
      random: environment.random,
      emit,
      log,
      installer,
      health,
      poison: (error) => this.poison(error),
      picker: new LeveledPicker({ memtableBytes, tableBytes, memoryBytes }),
      memtableBytes,
      tableBytes,
      activity: () => this.idleMaintenance.activity,
      snapshots: () => this.pins.sequences(),
      expiredMs: () => Math.min(this.position().timeMs, this.pins.oldestTimeMs())
    })
  }

  #makeIdleMaintenance(): IdleMaintenance {
    const { engine, tree, health, scheduler, settings, time, pins, emit } = this
    return new IdleMaintenance({
      engine,
      tree,
      health,
      scheduler,
      memtableBytes: settings.memtableBytes,
      now: time.local,
      pinned: () => ({
        sequence: pins.sequences()[0] ?? Number.MAX_SAFE_INTEGER,
        timeMs: pins.oldestTimeMs()
      }),
      position: () => this.position(),
      advanceTime: (timeMs) => this.advanceTime(timeMs),
      written: () => (this.applier ?? this.writer).counts.payloadBytes,
      rotate: () => this.writer.whenFree(() => this.rotate()),
      shrinkLog: this.#isMember ? undefined : () => shrinkWhileIdle(this),
      emit
    })
  }

  #writerContext(): WriterContext {
    const { engine, tree, log, scheduler, idleMaintenance, health, fileGc, turn, settings, emit, time } = this
    const { durability, memtableBytes } = settings
    const rules = {
      durability,
      memtableBytes,
      budget: budgetOf(settings),
      refusal: this.#isMember ? memberRefusal() : undefined
    }
    return { engine, tree, log, scheduler, idleMaintenance, health, fileGc, turn, clock: time.stamp, emit, ...rules }
  }

  #spacesContext(): SpacesContext {
    const { engine, tree, writer, turn, slabs, time } = this
    const isFollowing = this.recovered.lock === undefined
    const onDropped = (): void => this.#dispatcher?.noteDrop()
    return {
      database: this,
      engine,
      tree,
      writer,
      turn,
      slabs,
      clock: time.now,
      isReplicated: this.#isMember,
      isFollowing,
      onDropped
    }
  }

  #transactionsContext(): TransactionsContext {
    const { engine, writer, spaces, decisions, turn, time, settings } = this
    const snapshot = (): Snapshot => this.snapshot(this.snapshot)
    const lastSequence = (): number => native.visibleSequence(engine)
    const entriesMax = settings.limits.checkedEntriesMax
    return { writer, spaces, decisions, snapshot, lastSequence, time, turn, emit: this.emit, entriesMax }
  }

  get #isMember(): boolean {
    return this.recovered.version.member !== undefined && this.recovered.manifest !== undefined
  }

  #makeApplier(): Applier | undefined {
    if (!this.#isMember) return undefined
    const { engine, tree, scheduler, idleMaintenance, turn, time, recovered } = this
    return new Applier(
      {
        engine,
        tree,
        scheduler,
        idleMaintenance,
        turn,
        time,
        observers: this.writer.observers,
        occupy: (work) => this.writer.occupy(work),
        failure: () => this.writer.failure,
        onPoison: this.#onPoison
      },
      recovered.version.flushed
    )
  }

  get history(): History {
    this.#history ??= this.mode.factories.history()
    return this.#history
  }

  get keyCounts(): KeyCounts {
    this.#keyCounts ??= new KeyCounts(this.history)
    return this.#keyCounts
  }

  get caches(): CacheBounds {
    this.usedCaches ??= this.mode.factories.caches()
    return this.usedCaches
  }

  addEvictor(options: EvictorOptions): Evictor {
    this.evictors ??= new Evictors(this)
    return this.evictors.add(options)
  }

  /** It is aborted when the database begins to close. */
  get closing(): AbortController {
    this.#closing ??= new AbortController()
    if (this.isClosed) this.#abort()
    return this.#closing
  }

  #abort(): void {
    if (this.#closing?.signal.aborted === false)
      this.#closing.abort(new VarveError('VARVE_ABORTED', 'The copy was cancelled by closing its database.'))
  }

  get collections(): CollectionCalls {
    if (this.#collections !== undefined) return this.#collections
    this.#collections = this.mode.factories.collections()
    if (this.isClosed) this.#collections.endWaits()
    return this.#collections
  }

  /** Refuses further calls, ends those that wait, and cancels the running copies. */
  beginClosing(): void {
    this.spaces.blocked.endHolds()
    this.isClosed = true
    this.activation.end()
    this.shortRun.beginClosing()
    this.#collections?.endWaits()
    this.#history?.wake()
    this.#abort()
  }

  /** Is the last step of closing. */
  endClosing(): void {
    this.closeDeadline.end()
    this.#isReleased = true
    this.#released.wake()
  }

  /** Ends a wait for code of the user, which may never end. The directory is free by then. */
  readonly byClosing: Interruption = (interrupt) => {
    if (this.#isReleased) interrupt(closedError())
    return this.#released.listen(() => interrupt(closedError()))
  }

  get dispatcher(): Dispatcher {
    this.#dispatcher ??= new Dispatcher(this.mode.factories.changeSource(), this)
    return this.#dispatcher
  }

  readonly nextNumber = (): number => this.#nextNumber++

  readonly #onPoison = (error: Error): void => void this.poison(error)

  /** Refuses all further writes. Returns the error to report to callers. */
  poison(error: Error): Error {
    return this.writer.poison(error)
  }

  /**
   * The position of the last record that is in memtables or tables. Outside a cluster that is the last record of the
   * log.
   */
  position(): FlushedState {
    return this.applier?.position ?? withoutMembership(this.log.state())
  }

  /**
   * Returns the index up to which the log is certainly on disk. If recovery finds a log that lacks one of these
   * entries, the log is damaged. In a cluster member, entries that are not applied do not count, because the group may
   * replace them by fewer entries.
   */
  readonly provableIndex = (): number => {
    const { syncedIndex } = this.log.state()
    return this.applier === undefined ? syncedIndex : Math.min(syncedIndex, this.applier.position.index)
  }

  get declarations(): OpenMode['declarations'] {
    return this.mode.declarations
  }

  get dataFormat(): DataFormat {
    return this.tree.version.dataFormat ?? 1
  }

  /** Resolves when `dataFormat` is at least this. Writes raise it to `baseFormat` by themselves. */
  async prepareFormat(format: DataFormat): Promise<void> {
    if (this.dataFormat >= format) return
    this.checkOwner()
    if (this.writer.failure !== undefined) throw this.writer.failure
    // Closing waits for it, so that no manifest is written after the lock is released.
    const raising = this.installer.raiseFormat(format)
    this.copies.add(raising)
    await raising.finally(() => this.copies.delete(raising))
  }

  now(): Point {
    return this.access.now()
  }

  /** Precedes each read. Unlike `checkNotClosed`, it may also catch up with the owner. */
  checkOpen(): void {
    this.access.beforeRead()
  }

  /** Precedes each write of the program. */
  checkWritable(): void {
    this.#checkMayWrite()
    this.shortRun.hasWritten = true
    if (!this.activation.isActive) this.activation.activate()
  }

  /** `checkWritable` for the writes of background work. */
  checkBackgroundWrite(): void {
    if (!this.shortRun.isFinishing) this.#checkMayWrite()
  }

  #checkMayWrite(): void {
    this.access.beforeWrite()
    if (this.settings.readOnly) throw readOnlyRefusal()
    if (this.applier !== undefined) throw memberRefusal()
  }

  /** Throws if the files must not be changed. A cluster member passes this check, but not `checkWritable`. */
  checkOwner(): void {
    this.access.checkNotAttached()
    this.checkNotClosed()
    if (this.settings.readOnly) throw readOnlyRefusal()
  }

  checkNotClosed(): void {
    if (this.isClosed) throw closedError()
  }

  /** `opened`: the public method that was called. Its caller is recorded for the report of old snapshots. */
  snapshot(opened: (...options: never[]) => unknown): Snapshot {
    this.checkOpen()
    return new Snapshot(this.pins, this.now(), opened)
  }

  /** Adds an empty record with this time to the log; a member asks its leader for one. Returns false if it cannot. */
  advanceTime(timeMs: number): boolean {
    if (!this.#isMember) return !this.writer.isWriting && this.log.advanceTime(timeMs)
    this.emit('time-wanted', { timeMs })
    return true
  }

  /** Starts a flush of the memtable. Returns false if the database cannot flush. */
  flushSoon(): boolean {
    if (!this.#canFlush) return false
    this.writer.whenFree(() => this.rotate()).catch(this.#onPoison)
    return true
  }

  /** Blocks until the frozen memtables are flushed, if the database can flush. */
  finishFlushes(): void {
    if (this.#canFlush && this.tree.frozen.length > 0) this.scheduler.finishFlushes(0)
  }

  get #canFlush(): boolean {
    const { readOnly, attach } = this.settings
    return !this.isClosed && !readOnly && !attach && this.writer.failure === undefined
  }

  /** Freezes the memtable unless it is empty. */
  rotate(): void {
    if (this.tree.isMemtableEmpty) return
    this.activation.activate()
    this.tree.rotate(this.position())
    this.scheduler.wake()
  }

  readonly emit: Emit = (event, detail) => {
    // The components that have the files write to the same logger.
    if (event !== 'damage' || this.mode.isOwner?.() !== true) logEvent(this.settings.logger, event, detail)
    this.callListeners(event, detail)
  }

  /** A sharing process hears of a damaged table both from its own reads and from the owner, and reports it once. */
  callListeners(event: EventName, detail: unknown): void {
    if (event === 'damage') {
      const { file, error } = detail as Events['damage']
      const name = nameOf(file)
      this.#damagedFiles ??= new Set()
      if (this.#damagedFiles.has(name) === (error !== undefined)) return
      if (!this.#damagedFiles.delete(name)) this.#damagedFiles.add(name)
    }
    this.events.emit(event, detail)
  }
}

/** The `clock` of a user is more likely to jump, so it is read more often. */
const restClockOf = (time: Time, { clock }: Settings): RestClock => ({
  after: (ms, call) => timers.after(ms, call),
  dateMs: time.local,
  readingMsMax: clock === systemClock ? undefined : 1_000
})

const closedError = (): VarveError => new VarveError('VARVE_CLOSED', 'The database is closed.')

const readOnlyRefusal = (): VarveError => new VarveError('VARVE_READ_ONLY', 'The database was opened with readOnly.')

const memberRefusal = (): VarveError =>
  new VarveError('VARVE_READ_ONLY', 'This database belongs to a cluster member. Write to it through the server.')
