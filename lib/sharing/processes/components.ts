// SharedComponents: the components of a database that was opened with `shared`. They are the same in every process, also in the
// owner, so the user's objects outlast a takeover. Reads use a mirror, which catches up at the start of each call.

import native from '#native'
import type { CopySource } from '../../backup/copies/source.ts'
import { noop } from '../../base/empty.ts'
import type { HealthState, Ownership } from '../../base/events.ts'
import { textOf } from '../../base/key-text.ts'
import { timers } from '../../base/timers.ts'
import { closeComponents } from '../../components/closing.ts'
import { runCopy } from '../../components/copying.ts'
import { createEngine } from '../../components/memory-budget.ts'
import { enter } from '../../components/recovery.ts'
import { type Stats, statsOf } from '../../components/stats.ts'
import { Disk, isNotFound } from '../../disk/fs.ts'
import { refuseOtherStore } from '../../disk/other-stores.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { readManifest } from '../../engine/tree/manifest.ts'
import { emptyVersion } from '../../engine/tree/version.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { IndexedSpace } from '../../indexes/indexed-space.ts'
import { type CompressionName, type Environment, realEnvironment, type Settings } from '../../options/options.ts'
import { emptyState, LinkedComponents } from '../rpc/components.ts'
import { receivedError } from '../rpc/messages.ts'
import { DeclaredIndexes } from './declared-indexes.ts'
import type { News, Task, TaskCall } from './messages.ts'
import { Mirror } from './mirror.ts'
import { Outbox } from './outbox.ts'
import { type Candidacy, OwnerElection } from './owner-election.ts'
import type { Wire } from './wire.ts'

/** The mirror also follows between reads, so that a read has little to apply, and removed files are released. */
const followMs = { busy: 4, idle: 64 } as const
const sliceMs = 3

export class SharedComponents extends LinkedComponents {
  readonly outbox: Outbox
  readonly declarations: DeclaredIndexes
  readonly #mirror = new Mirror(this)
  readonly #election: OwnerElection
  readonly #alarm = new Alarm(() => void this.#tick())
  readonly #compressions = new WeakMap<KnownSpace, CompressionName>()
  #followMs: number = followMs.busy
  #ownership: Ownership = { isOwner: false, ownerPid: 0 }
  #ownerStats = statsOf(this)
  #nextCopy = 0
  #hasMirror = true

  static async open(path: string, settings: Settings, candidacy: Candidacy): Promise<SharedComponents> {
    const environment = realEnvironment(settings)
    let components: SharedComponents | undefined
    try {
      const outside = new Disk(environment.fs, environment.executor)
      const directory = outside.absolute(path)
      await refuseOtherStore(outside, directory)
      components = new SharedComponents(
        directory,
        settings,
        environment,
        await enter(outside, directory, settings),
        candidacy
      )
      await components.#election.start()
      await components.source.greet()
      await components.#followInSlices()
      components.#alarm.set(followMs.busy)
      return components
    } catch (error) {
      if (components === undefined) native.release(environment.executor)
      else await closeComponents(components).catch(noop)
      throw error
    }
  }

  private constructor(
    directory: string,
    settings: Settings,
    environment: Environment,
    disk: Disk,
    candidacy: Candidacy
  ) {
    const outbox = new Outbox({
      directory,
      timeoutMs: settings.ownerTimeoutMs,
      onAnswer: (message, bytes) => this.link.receive(message, bytes),
      onNews: (news) => this.#noteNews(news),
      onVacant: (defers) => this.#election.search(defers),
      obstacle: () => this.#election.obstacle
    })
    super(directory, { ...settings, attach: true }, environment, emptyState(disk, createEngine(disk, settings)), outbox)
    this.outbox = outbox
    this.declarations = new DeclaredIndexes(this, (functions) => outbox.notify({ notice: 'functions', functions }))
    this.#election = new OwnerElection(this, candidacy)
    this.endSharing = () =>
      this.#election.close().finally(() => {
        this.#hasMirror = false
        this.#alarm.end()
        this.#mirror.close()
      })
  }

  get isOwner(): boolean {
    return this.#election.owned !== undefined
  }

  noteOwner(wire: Wire, isOwner: boolean): void {
    const ownership = { isOwner, ownerPid: wire.peerPid }
    const { functions } = this.declarations
    const { rank } = this.#election
    const isOpening = this.#ownership.ownerPid === 0
    this.#ownership = ownership
    this.#mirror.closePosition()
    this.outbox.connect(wire, { notice: 'hello', functions, durability: this.settings.durability, rank, isOpening })
    callListener(() => this.emit('owner-changed', ownership))
  }

  #noteNews(news: News): void {
    if (news.notice === 'stats') this.#ownerStats = news.stats as Stats
    else if (news.notice === 'progress')
      callListener(() => this.declarations.definitionOf(news.index)?.onProgress?.(news.done, news.total))
    else {
      const detail = { ...news.detail, ...(news.error && { error: receivedError(news.error) }) }
      callListener(() => this.events.emit(news.name, detail))
    }
  }

  /** Resolves when the owner has done the task, and the mirror shows its effect. */
  async ask(task: Task): Promise<Buffer> {
    const [, bytes] = await this.link.ask<undefined, TaskCall>({ type: 'task', task })
    this.checkView()
    return bytes
  }

  /** Resolves to whether the mirror was behind. */
  async #followInSlices(): Promise<boolean> {
    if (!this.#mirror.begin()) return false
    for (let sinceMs = timers.monotonicMs(); this.#mirror.step(); ) {
      if (timers.monotonicMs() - sinceMs < sliceMs) continue
      await new Promise<void>((resolve) => timers.nextTurn(resolve))
      sinceMs = timers.monotonicMs()
    }
    if (this.#hasMirror && !this.#mirror.hasGoneBack) this.#followSystem()
    return true
  }

  async #tick(): Promise<void> {
    // The next read reports an error.
    const wasBehind = await this.#followInSlices().catch(() => false)
    this.#followMs = wasBehind ? followMs.busy : Math.min(followMs.idle, 2 * this.#followMs)
    this.#alarm.set(this.#followMs)
  }

  #followSystem(): void {
    if (!this.#mirror.hasNewSystem) return
    this.spaces.follow()
    IndexedSpace.follow(this)
    this.declarations.follow()
    this.#mirror.hasNewSystem = false
  }

  protected override noteReplies(): void {}

  protected override checkView(): void {
    if (!this.#hasMirror) super.checkOpen()
    if (this.#election.refusal !== undefined) throw this.#election.refusal
    this.#mirror.catchUp()
    this.#followSystem()
  }

  override checkOpen(): void {
    super.checkOpen()
    this.checkView()
  }

  // A write needs no mirror.
  override checkOwner(): void {
    super.checkOpen()
  }

  override async withCommitLease<Result>(attempt: () => Promise<Result>): Promise<Result> {
    await this.ask({ type: 'takeTurn' })
    return attempt().finally(() => void this.ask({ type: 'endTurn' }).catch(noop))
  }

  override async dropSpace(name: unknown, sync: boolean): Promise<void> {
    // The objects of a space notice the drop only if the mirror has seen the space.
    this.checkView()
    await super.dropSpace(name, sync)
    this.checkView()
  }

  override async prepareCollections(): Promise<void> {
    if (!this.allowsCollections) await this.ask({ type: 'prepareCollections' })
  }

  override async flush(): Promise<void> {
    await this.ask({ type: 'flush' })
  }

  override async flushArchive(): Promise<void> {
    await this.ask({ type: 'flushArchive' })
  }

  override flushSoon(): boolean {
    return false
  }

  override async drain(): Promise<void> {
    await this.ask({ type: 'drain' })
  }

  override async resume(): Promise<void> {
    await this.ask({ type: 'resume' })
  }

  override async compact({ first, last }: { readonly first: Buffer; readonly last: Buffer }): Promise<void> {
    await this.ask({ type: 'compact', first: textOf(first), last: textOf(last) })
  }

  override setCompression(space: KnownSpace, compression: CompressionName): void {
    if (this.#compressions.get(space) === compression) return
    this.#compressions.set(space, compression)
    this.ask({ type: 'compress', space: space.name, compression }).catch(() => this.#compressions.delete(space))
  }

  /** Runs a checkpoint or backup in this process, with its rights and credentials. The owner keeps the tables. */
  async copy<Result>(work: (source: CopySource) => Promise<Result>): Promise<Result> {
    const [copy, ownership] = [this.#nextCopy++, this.#ownership]
    let version = emptyVersion
    const flush = async (): Promise<void> => {
      version = readManifest(this.directory, await this.ask({ type: 'pin', copy })).version
    }
    const tree = { pin: () => ({ version, unpin: noop }) }
    try {
      return await runCopy(this, (source) => work({ ...source, flush, tree }))
    } catch (error) {
      // The pin has ended with its owner, and a table was removed.
      if (isNotFound(error) && (ownership !== this.#ownership || !this.outbox.isOpen)) return this.copy(work)
      throw error
    } finally {
      this.ask({ type: 'unpin', copy }).catch(noop)
    }
  }

  override get healthState(): HealthState {
    return this.#election.owned?.healthState ?? this.#ownerStats.health
  }

  /** The reads and transactions are those of this process, and the rest is the owner's. */
  stats(): Stats {
    const { owned } = this.#election
    const owner = owned === undefined ? structuredClone(this.#ownerStats) : statsOf(owned)
    const { reads, levels, values, spaces, transactions, snapshots, iterators } = statsOf(this)
    const { walBytesAppended, walSyncs } = owner.reads
    const own = { reads: { ...reads, walBytesAppended, walSyncs }, transactions, snapshots, iterators }
    const shared = { ...this.#ownership, isOwner: this.isOwner }
    return { ...owner, ...own, levels, values, spaces, shared }
  }

  logState(): native.LogState {
    const { lastIndex, lastSequence, term, syncedIndex } = this.stats().log
    return { ...this.log.state(), index: lastIndex, sequence: lastSequence, term, syncedIndex }
  }
}

// An exception of the user's code must not end the connection.
function callListener(call: () => void): void {
  void Promise.resolve().then(call)
}
