// SharingProcess: the open mode of a database that was opened with `shared`. It is the same in every process, also in
// the owner, so the user's objects outlast a takeover. Reads use a mirror, which catches up at the start of each call.

import native from '#native'
import { noop } from '../../base/empty.ts'
import type { Ownership } from '../../base/events.ts'
import { checkPermission } from '../../base/permissions.ts'
import { timers } from '../../base/timers.ts'
import { closeComponents } from '../../components/closing.ts'
import { Components } from '../../components/components.ts'
import { createEngine } from '../../components/memory-budget.ts'
import type { AccessRules, OpenMode } from '../../components/open-mode.ts'
import { enter } from '../../components/recovery.ts'
import type { Stats } from '../../components/stats.ts'
import { join, positionName } from '../../disk/files.ts'
import { Disk, type Stat } from '../../disk/fs.ts'
import { applyKey } from '../../disk/key-files.ts'
import type { Point } from '../../engine/read/pins.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import type { ReadReport } from '../../engine/tree/read-work.ts'
import { IndexedSpace } from '../../indexes/local/indexed-space.ts'
import { realEnvironment, type Settings } from '../../options/options.ts'
import { Link } from '../rpc/link.ts'
import { receivedError } from '../rpc/messages.ts'
import { RemoteCaches } from '../rpc/remote-caches.ts'
import { emptyState, remoteFactories } from '../rpc/remote-factories.ts'
import { RemoteMigrating } from '../rpc/remote-migrating.ts'
import { RemoteSource } from '../rpc/remote-source.ts'
import { DeclaredIndexes } from './declared-indexes.ts'
import { findLogEnd } from './log-end.ts'
import type { IndexClaim, News, SentIndex, Task, TaskCall } from './messages.ts'
import { Mirror, type MirrorUser } from './mirror.ts'
import { findMirror, mirrors, type SharedMirror } from './mirrors.ts'
import { Outbox } from './outbox.ts'
import { type Candidacy, OwnerElection } from './owner-election.ts'
import { RemoteAdmin } from './remote-admin.ts'
import { type Opens, opensAt } from './thread-opens.ts'
import type { Wire } from './wire.ts'

/** The mirror also follows between reads, so that a read has little to apply, and removed files are released. */
const followMs = { busy: 4, idle: 64 } as const
/** After this long without a change, the owner is asked to report the next one, and the mirror rests until then. */
const restAfterMs = 1_000
const sliceMs = 3
/** No call waits for these tasks. The owner also ends the pins of a process that has gone. */
const backgroundTasks: readonly Task['type'][] = ['unpin', 'compress', 'cacheBound', 'cacheReads']

export async function openSharingProcess(path: string, settings: Settings, candidacy: Candidacy): Promise<Components> {
  const environment = realEnvironment(settings)
  let components: Components | undefined
  try {
    const outside = new Disk(environment.fs, environment.executor)
    const directory = outside.absolute(path)
    checkPermission('write', directory)
    const disk = await enter(outside, directory, settings)
    const place = await disk.stat(directory).catch((error: unknown) => {
      disk.release()
      throw error
    })
    const found = findMirror(directory, place, settings.given)
    components = new Components(
      directory,
      { ...settings, attach: true },
      found?.environment ?? environment,
      found?.recovered ?? emptyState(disk, createEngine(disk, settings)),
      (made) => new SharingProcess(made, candidacy, place, found).mode
    )
    if (found !== undefined) {
      disk.release()
      native.release(environment.executor)
    }
    await components.mode.load()
    return components
  } catch (error) {
    if (components === undefined) native.release(environment.executor)
    else await closeComponents(components).catch(noop)
    throw error
  }
}

class SharingProcess implements AccessRules, MirrorUser {
  hasNewSystem = true
  readonly mode: OpenMode
  readonly outbox: Outbox
  readonly declarations: DeclaredIndexes
  readonly #components: Components
  readonly #link: Link
  readonly #source: RemoteSource
  readonly #migrating: RemoteMigrating
  readonly #mirror: Mirror
  readonly #election: OwnerElection
  readonly #admin: RemoteAdmin
  readonly #opens: Opens
  readonly #place: Stat
  readonly #caches = new RemoteCaches((call) => this.ask(call))
  readonly #alarm = new Alarm(() => void this.#tick())
  #followMs: number = followMs.busy
  #quietMs = 0
  #rest: 'asked' | 'granted' | undefined
  #ownership: Ownership = { isOwner: false, ownerPid: 0 }
  #hasConnected = false
  #hasMirror = true
  #shared: SharedMirror | undefined

  constructor(components: Components, candidacy: Candidacy, place: Stat, found: SharedMirror | undefined) {
    const { directory, settings } = components
    this.#components = components
    this.outbox = new Outbox({
      directory,
      timeoutMs: settings.ownerTimeoutMs,
      onAnswer: (message, bytes) => this.#link.receive(message, bytes),
      onNews: (news) => this.#noteNews(news),
      onVacant: (defers) => this.#election.search(defers),
      onWaiting: () => void this.#election.checkProgress(),
      obstacle: () => this.#election.obstacle
    })
    this.#link = new Link({
      carrier: this.outbox,
      isDurable: settings.durability === 'sync',
      onReplies: (timeMs) => components.time.reach(timeMs)
    })
    this.#source = new RemoteSource(this.#link, components)
    this.#migrating = new RemoteMigrating(this.#link)
    this.#mirror = found?.mirror ?? new Mirror(components)
    this.#shared = found
    this.#opens = candidacy.opens
    this.#place = place
    this.declarations = new DeclaredIndexes(components, this)
    this.#election = new OwnerElection(components, this, candidacy)
    this.#admin = new RemoteAdmin(components, this)
    this.mode = {
      factories: remoteFactories(components, {
        link: this.#link,
        source: this.#source,
        caches: this.#caches,
        checkView: () => this.checkView(),
        withCommitLease: (attempt, holdMs, reads) =>
          this.#withCommitLease(attempt, { type: 'takeTurn', holdMs, reads: reads?.() })
      }),
      access: this,
      admin: this.#admin,
      declarations: this.declarations,
      migrating: this.#migrating,
      treeOf: found,
      isOwner: () => this.isOwner,
      load: () => this.#load(),
      close: () => this.#close(),
      leaveTree: () => this.#leaveMirror()
    }
  }

  get pins(): Components['pins'] {
    return this.#components.pins
  }

  get time(): Components['time'] {
    return this.#components.time
  }

  async #load(): Promise<void> {
    const { directory, environment, recovered, tree, cacheSize, settings } = this.#components
    const mirror = this.#mirror
    const place = this.#place
    const options = settings.given
    this.#shared ??= { directory, environment, recovered, tree, cacheSize, mirror, place, options }
    mirrors.add(this.#shared)
    mirror.join(this)
    this.#opens.set(this.declarations, place)
    await this.#election.start()
    await this.#applyKey()
    await this.#greet()
    await this.#followInSlices()
    this.#alarm.set(followMs.busy)
  }

  // The first owner creates the data key.
  async #applyKey(): Promise<void> {
    const { directory, recovered, settings } = this.#components
    if (settings.encryptionKey !== undefined) await applyKey(recovered.disk, directory, settings.encryptionKey)
  }

  async #greet(): Promise<void> {
    const { directory, recovered } = this.#components
    const greeted = this.#source.greet(this.isOwner)
    if (await this.outbox.awaitUnlessBlocked(greeted)) return greeted
    // If POSITION was removed, the owner hands over, and the next one creates it.
    if ((await recovered.disk.statIfThere(join(directory, positionName))) === undefined) await this.#source.greet()
  }

  async readBeside(holderPid: number, isListening: boolean): Promise<boolean> {
    await this.#applyKey()
    if (!isListening && !(await this.#followToLogEnd())) return false
    this.outbox.beginWithoutOwner()
    this.#noteOwnership({ isOwner: false, ownerPid: holderPid })
    return true
  }

  async #followToLogEnd(): Promise<boolean> {
    const { directory, recovered } = this.#components
    try {
      const bytes = await recovered.disk.stored.readFile(join(directory, positionName))
      const index = await findLogEnd(this.#components)
      if (index === undefined) return false
      this.#mirror.standIn(index, bytes)
      await this.#followInSlices()
      return true
    } catch {
      // The holder of the lock may be in the middle of a change. It reports damage itself.
      this.#mirror.closePosition()
      return false
    }
  }

  #close(): Promise<void> {
    return this.#election.close().finally(() => {
      this.#hasMirror = false
      this.#alarm.end()
      this.#opens.delete(this.declarations)
      for (const other of this.opens) other.noteClosedOpen()
    })
  }

  get opens(): DeclaredIndexes[] {
    return opensAt(this.#opens, this.#place)
  }

  #leaveMirror(): boolean {
    const hasOthers = this.#mirror.leave(this)
    if (!hasOthers) mirrors.delete(this.#shared as SharedMirror)
    return hasOthers
  }

  /** The components that have the files, while this process is the owner. */
  get owned(): Components | undefined {
    return this.#election.owned
  }

  get isOwner(): boolean {
    return this.owned !== undefined
  }

  /** Each connection to an owner has a new object. */
  get ownership(): Ownership {
    return this.#ownership
  }

  announceFunctions(functions: SentIndex[], claims: IndexClaim[]): void {
    this.outbox.notify({ notice: 'functions', functions, claims })
  }

  reportReads(report: ReadReport): void {
    this.outbox.notify({ notice: 'reads', ...report })
  }

  noteOwner(wire: Wire, isOwner: boolean): void {
    const ownership = { isOwner, ownerPid: wire.peerPid }
    const { functions, claims } = this.declarations
    const { rank } = this.#election
    const { durability } = this.#components.settings
    const isOpening = !this.#hasConnected
    // `readBeside` has reported this owner.
    if (isOpening && !isOwner && wire.peerPid === this.#ownership.ownerPid) this.#ownership = ownership
    else this.#noteOwnership(ownership)
    this.#hasConnected = true
    const isMigrating = this.#migrating.isRunning
    this.#mirror.closePosition()
    this.outbox.connect(wire, { notice: 'hello', functions, claims, durability, rank, isOpening, isMigrating }, isOwner)
    if (this.#rest !== undefined) this.#endRest()
    this.#caches.noteOwner()
  }

  #noteOwnership(ownership: Ownership): void {
    this.#ownership = ownership
    callListener(() => this.#components.emit('owner-changed', ownership))
  }

  #noteNews(news: News): void {
    if (news.notice === 'stats') this.#admin.noteOwnerStats(news.stats as Stats)
    else if (news.notice === 'resting') this.#rest = 'granted'
    else if (news.notice === 'moved') this.#endRest()
    else if (news.notice === 'confirmed') this.declarations.noteConfirmed(news.index)
    else if (news.notice === 'progress')
      callListener(() => this.declarations.definitionOf(news.index)?.onProgress?.(news.done, news.total))
    else if (news.notice === 'event') {
      const detail = { ...news.detail, ...(news.error && { error: receivedError(news.error) }) }
      callListener(() => this.#components.callListeners(news.name, detail))
    }
  }

  /** Resolves when the owner has done the task, and the mirror shows its effect. */
  async ask(task: Task, keepsAlive = !backgroundTasks.includes(task.type)): Promise<Buffer> {
    // A timeout of these tasks would fail all later queries of the index, leave a cache without its bound, or keep tables.
    const outlastsPause = (): boolean => ['declare', 'build', 'cacheBound', 'unpin'].includes(task.type)
    const [, bytes] = await this.#link.ask<undefined, TaskCall>({ type: 'task', task }, outlastsPause, keepsAlive)
    this.checkView()
    return bytes
  }

  /** Resolves to whether the mirror was behind. */
  async #followInSlices(): Promise<boolean> {
    // Another open may have moved the mirror.
    if (!this.#mirror.begin() && !this.hasNewSystem) return false
    for (let sinceMs = timers.monotonicMs(); this.#hasMirror && this.#mirror.step();) {
      const prepared = this.#mirror.prepareStep()
      if (prepared === undefined && timers.monotonicMs() - sinceMs < sliceMs) continue
      await (prepared ?? new Promise<void>((resolve) => timers.nextTurn(resolve)))
      sinceMs = timers.monotonicMs()
    }
    if (this.#hasMirror && !this.#mirror.hasGoneBack) this.#followSystem()
    return true
  }

  async #tick(): Promise<void> {
    // A change before the grant is not reported, so this check has to follow it.
    const wasGranted = this.#rest === 'granted'
    // The next read reports an error.
    const wasBehind = await this.#followInSlices().catch(() => false)
    this.#followMs = wasBehind ? followMs.busy : Math.min(followMs.idle, 2 * this.#followMs)
    this.#quietMs = wasBehind ? 0 : this.#quietMs + this.#followMs
    if (this.#rest === undefined && this.#quietMs >= restAfterMs) {
      this.#rest = 'asked'
      this.outbox.notify({ notice: 'rest' })
    }
    this.outbox.mayRest = wasGranted && this.#rest === 'granted'
    if (this.outbox.mayRest) return
    this.#alarm.set(this.#followMs)
    this.#election.noteActivity()
  }

  #endRest(): void {
    this.#rest = undefined
    this.#quietMs = 0
    this.#alarm.set(followMs.busy)
    this.outbox.mayRest = false
    this.outbox.wake()
  }

  #followSystem(): void {
    if (!this.hasNewSystem) return
    this.#components.spaces.follow()
    IndexedSpace.follow(this.#components)
    this.declarations.follow()
    this.hasNewSystem = false
  }

  /** Lets the mirror catch up. It also works while the database closes, for the calls that have begun before. */
  checkView(): void {
    if (!this.#hasMirror) this.#components.checkNotClosed()
    if (this.#election.refusal !== undefined) throw this.#election.refusal
    this.#mirror.catchUp()
    this.#followSystem()
  }

  beforeRead(): void {
    this.#components.checkNotClosed()
    this.checkView()
  }

  // A write needs no mirror.
  beforeWrite(): void {
    this.#components.checkNotClosed()
  }

  async #withCommitLease<Result>(attempt: () => Promise<Result>, take: Task): Promise<Result> {
    await this.ask(take)
    return attempt().finally(() => void this.ask({ type: 'endTurn' }).catch(noop))
  }

  get viewNumber(): number {
    return this.#components.tree.viewNumber
  }

  now(): Point {
    const { writer, time } = this.#components
    return { sequence: writer.lastSequence(), timeMs: time.now() }
  }

  checkNotAttached(): void {}
}

// An exception of the user's code must not end the connection.
function callListener(call: () => void): void {
  void Promise.resolve().then(call)
}
