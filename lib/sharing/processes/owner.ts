// Owner: serves an ordinary open database to all processes that share its directory, its own process among them.

import type { Cancel } from '../../base/clock.ts'
import { noBytes, noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import { timers } from '../../base/timers.ts'
import { closeComponents } from '../../components/closing.ts'
import type { Components } from '../../components/components.ts'
import { flushVisible } from '../../components/copying.ts'
import { currentName, positionName, socketName } from '../../disk/files.ts'
import { inTurns } from '../../disk/steps.ts'
import { afterChange } from '../../disk/watch.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { encodeStateSteps } from '../../engine/tree/manifest.ts'
import type { CopyPin } from '../../engine/tree/version-pins.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { Durability } from '../../options/options.ts'
import { type Question, type Requests, type SentWait, sentError } from '../rpc/messages.ts'
import { OwnerRequests } from '../rpc/owner-requests.ts'
import { runCacheCall } from '../rpc/remote-caches.ts'
import { CommitLeases } from './commit-leases.ts'
import type { DeclaredIndexes } from './declared-indexes.ts'
import {
  type FromOwner,
  type News,
  type NoticeToOwner,
  ranks,
  type SentIndex,
  type Task,
  type ToOwner
} from './messages.ts'
import { type Declarer, OwnerIndexes } from './owner-indexes.ts'
import { PositionFile } from './position-file.ts'
import { type Listener, listen } from './socket.ts'
import type { Wire } from './wire.ts'

interface Peer extends Declarer {
  readonly wire: Wire
  readonly isLocal: boolean
  /** The versions of its running checkpoints and backups. */
  readonly pinned: Map<number, Promise<CopyPin>>
  functions: readonly SentIndex[]
  durability: Durability
  rank: number
  /** The size of the requests that it has sent since it was last paused. */
  receivedBytes: number
  isClosing: boolean
  isGone: boolean
  /** The messages that wait for the declaration or drop of an index, or for the lease of another process. */
  held: [ToOwner, Buffer][] | undefined
}

const queuedBytesMax = 1 << 20
/** The pause between two checks of the files, while they are not watched and while they are. */
const checkMs = { polled: 1_000, watched: 60_000 } as const
/** The files are watched after this many checks without a write. */
const quietChecks = 5

export class Owner {
  readonly components: Components
  readonly #requests: OwnerRequests<Peer>
  readonly #indexes: OwnerIndexes
  readonly #rank: number
  readonly #commitLeases: CommitLeases
  readonly #peers = new Set<Peer>()
  /** The peers that do not look at POSITION until they are told. */
  readonly #resting = new Set<Peer>()
  /** An unwritten space keeps its id, and so its compression, only while it is referenced. */
  readonly #compressed = new Map<string, KnownSpace>()
  readonly #alarm = new Alarm(() => void this.#checkFiles())
  #wasFileMissing = false
  #quiet = { records: 0, checks: 0 }
  #endWatch: Cancel | undefined
  #position: PositionFile | undefined
  #listener: Listener | undefined
  #left: Promise<void> | undefined

  constructor(components: Components, declared: DeclaredIndexes, rank: number) {
    this.#rank = rank
    this.components = components
    this.#commitLeases = new CommitLeases(components)
    this.#indexes = new OwnerIndexes(components, declared, {
      peers: this.#peers,
      announce: (news) => this.announce(news),
      begun: () => this.#requests.begun,
      answered: () => this.#requests.answered
    })
    this.#requests = new OwnerRequests(components, {
      post: (peer, message, bytes) => {
        if (peer.durability === 'interval' && components.settings.durability === 'os') components.log.syncSoon()
        send(peer, message, bytes)
      },
      dismiss: ({ wire }) => wire.destroy(),
      refusalsFor: (peer) => this.#indexes.refusalsFor(peer),
      beforeCommit: (peer, request) => this.#commitLeases.wait(peer, request),
      watchWait: (peer, wait) => (peer.isLocal ? undefined : watchWait(peer, wait))
    })
  }

  get hasOthers(): boolean {
    return [...this.#peers].some(({ isLocal, isClosing }) => !isLocal && !isClosing)
  }

  /** If it rejects, the caller has to `leave`. */
  async start(): Promise<void> {
    const { directory, recovered, environment, log, tree } = this.components
    const position = new PositionFile(recovered.disk, directory, 'write')
    this.#position = position
    const firstStamp = Buffer.from(environment.random(6)).readUIntLE(0, 6)
    // The stamp changes with the manifest, which gets the owner's session only before the first record.
    const publish = (): void =>
      position.write(
        firstStamp + tree.viewNumber + Number(recovered.manifest?.hasBegun),
        log.state().index,
        (tree.frozen[0]?.upTo ?? tree.version.flushed).index
      )
    publish()
    tree.onView = () => {
      try {
        publish()
      } catch (error) {
        this.components.poison(error as Error)
      }
      if (this.#resting.size === 0) return
      for (const peer of this.#resting) send(peer, { notice: 'moved' })
      this.#resting.clear()
    }
    // The records of one message share a write of POSITION. Its microtask precedes those of their answers.
    let isPlanned = false
    const publishPlanned = (): void => {
      isPlanned = false
      tree.onView?.()
    }
    log.publish = () => {
      if (!isPlanned) void Promise.resolve().then(publishPlanned)
      isPlanned = true
    }
    this.#listener = await listen(directory, (channel) => this.admit(channel, false))
    this.#alarm.set(checkMs.polled)
  }

  // The next owner creates the files again that a cleaner has removed. It takes two checks, because new files would
  // disturb the removal of the whole directory.
  async #checkFiles(): Promise<void> {
    const { directory, recovered } = this.components
    this.#watchIfQuiet()
    const names = await recovered.disk.list(directory).catch((): string[] => [])
    const isMissing = names.includes(currentName) && !(names.includes(socketName) && names.includes(positionName))
    if (isMissing && this.#wasFileMissing) this.leaveInBackground()
    this.#wasFileMissing = isMissing
    this.#alarm.set(isMissing || this.#endWatch === undefined ? checkMs.polled : checkMs.watched)
  }

  #watchIfQuiet(): void {
    const { directory, writer, closing } = this.components
    const { records } = writer.counts
    this.#quiet = { records, checks: records === this.#quiet.records ? this.#quiet.checks + 1 : 0 }
    if (this.#quiet.checks < quietChecks) return
    this.#endWatch ??= afterChange(directory, closing.signal, () => {
      this.#endWatch = undefined
      this.#alarm.clear()
      this.#alarm.set(checkMs.polled)
    })
  }

  admit(wire: Wire, isLocal: boolean): void {
    const peer: Peer = {
      wire,
      isLocal,
      pinned: new Map(),
      functions: [],
      durability: 'os',
      rank: 0,
      receivedBytes: 0,
      isClosing: false,
      isGone: false,
      held: undefined,
      takeOver: () => this.leaveInBackground(peer),
      tell: (news) => send(peer, news)
    }
    this.#peers.add(peer)
    wire.start(
      (text, bytes) => this.#receive(peer, JSON.parse(text), bytes),
      () => {
        this.#peers.delete(peer)
        this.#forget(peer)
        // The owner's own process disconnects just before the owner leaves.
        if (!isLocal) this.#indexes.restore()
      }
    )
  }

  /** A process that does not read its messages misses the news. */
  announce(news: News): void {
    for (const peer of this.#peers) {
      if (peer.wire.queuedBytes > queuedBytesMax || (peer.isLocal && news.notice === 'event')) continue
      if (news.notice === 'event') this.#sendStats(peer)
      send(peer, news)
    }
  }

  #sendStats(peer: Peer): void {
    if (!this.components.isClosed) send(peer, { notice: 'stats', stats: this.components.admin.stats() })
  }

  #receive(peer: Peer, message: ToOwner, bytes: Buffer): void {
    const awaited =
      'calls' in message && peer.held === undefined
        ? (this.#indexes.beforeWrites(peer, message, bytes) ?? this.#commitLeases.waitToWrite(peer, message, bytes))
        : undefined
    if (awaited !== undefined) this.#hold(peer, awaited)
    if ('notice' in message) this.#note(peer, message)
    else if (peer.isGone) return
    else if (peer.held !== undefined) peer.held.push([message, bytes])
    else if ('question' in message && message.call.type === 'task')
      void this.#answer(peer, message.question, message.call.task)
    else this.#accept(peer, message as Requests | Question, bytes)
  }

  // A burst of requests waits in the memory of its sender.
  #accept(peer: Peer, message: Requests | Question, bytes: Buffer): void {
    this.#requests.receive(peer, message, bytes)
    peer.receivedBytes += bytes.length
    if (peer.receivedBytes < queuedBytesMax) return
    peer.receivedBytes = 0
    peer.wire.pause()
    void this.#requests.begun.then(() => peer.wire.resume())
  }

  #note(peer: Peer, message: NoticeToOwner): void {
    if (message.notice !== 'reads') this.#sendStats(peer)
    else if (!this.components.isClosed) this.components.scheduler.noteReads(message)
    if (message.notice === 'closing') this.#release(peer)
    if (message.notice === 'rest' && !peer.isGone) {
      this.#resting.add(peer)
      send(peer, { notice: 'resting' })
    }
    if (!('functions' in message)) return
    peer.functions = message.functions
    if (message.notice === 'hello') this.#greet(peer, message)
    else this.#indexes.note(peer, message.claims)
    if (peer.rank > this.#rank && this.#indexes.areMaintainedBy(peer)) peer.takeOver()
  }

  // An owner that is closing ends the connection after its own last sync. A failed sync poisons the database.
  #release(peer: Peer): void {
    const { history, log, isClosed } = this.components
    peer.isClosing = true
    this.#indexes.restore()
    const end = async (): Promise<void> => (this.components.isClosed ? undefined : peer.wire.end())
    if (!isClosed) void history.sync(log.state().index).then(end, end)
  }

  #greet(peer: Peer, message: Extract<NoticeToOwner, { notice: 'hello' }>): void {
    // An `open` ends the refusal of writes, as it does without `shared`. It also needs POSITION at once.
    if (message.isOpening && (this.components.writer.failure !== undefined || !this.#hasPosition()))
      this.leaveInBackground()
    if (message.isMigrating && !peer.isGone) void this.#requests.beginMigration(peer)
    peer.rank = message.rank
    peer.durability = message.durability
    // A write that passed the declaration of an index would leave it incomplete, or break its uniqueness.
    this.#hold(peer, this.#indexes.greet(peer, message.claims))
  }

  #hold(peer: Peer, until: Promise<unknown>): void {
    const held: Peer['held'] = []
    peer.held = held
    void until
      .catch(noop)
      .then(() => {
        peer.held = undefined
        for (const [message, bytes] of held) this.#receive(peer, message, bytes)
      })
      .catch(() => peer.wire.destroy())
  }

  async #answer(peer: Peer, question: number, task: Task): Promise<void> {
    const running = this.#requests.begun.then(() => (peer.isGone ? undefined : this.#run(peer, task)))
    if (task?.type === 'declare' || task?.type === 'dropIndex') this.#hold(peer, running)
    const [outcome] = await Promise.allSettled([running])
    if (peer.isGone) return
    if (!['takeTurn', 'endTurn', 'cacheReads', 'release'].includes(task?.type)) this.#sendStats(peer)
    if (outcome.status === 'rejected') send(peer, { question, error: sentError(outcome.reason) })
    else send(peer, { question }, outcome.value instanceof Buffer ? outcome.value : noBytes)
  }

  async #run(peer: Peer, task: Task): Promise<unknown> {
    const { components } = this
    switch (task.type) {
      case 'flush':
      case 'flushArchive':
      case 'drain':
      case 'resume':
        return components.admin[task.type]()
      case 'backupToArchive':
        return Buffer.from(JSON.stringify(await components.admin.backupToArchive(task.incremental)))
      case 'takeOverArchive':
        return Buffer.from(JSON.stringify(await components.admin.takeOverArchive()))
      case 'takeTurn':
        return this.#takeLease(peer, task)
      case 'endTurn':
        return this.#commitLeases.end(peer)
      case 'compact':
        return components.admin.compact({ first: bytesOf(task.first), last: bytesOf(task.last) })
      case 'compress': {
        const space = components.spaces.of(task.space)
        this.#compressed.set(task.space, space)
        return components.admin.setCompression(space, task.compression)
      }
      case 'cacheBound':
      case 'cacheReads':
        return runCacheCall(components, task)
      case 'pin': {
        const { pins } = components.tree
        const pinning = flushVisible(components).then(() => pins.pinForCopy())
        peer.pinned.set(task.copy, pinning)
        return inTurns(encodeStateSteps((await pinning).version, components.nextNumber()))
      }
      case 'release':
        return this.#releaseTables(peer, task)
      case 'unpin':
        return this.#unpin(peer, task.copy)
      case 'declare':
        return this.#indexes.declare(task.index, peer, task.isTentative)
      case 'build':
        return this.#indexes.build(task.index, peer, task.isPassive)
      case 'dropIndex':
        return this.#indexes.drop(task, peer)
    }
  }

  /** Resolves when the holder can see the writes that the lease has not stopped. */
  async #takeLease(peer: Peer, { holdMs, reads }: Extract<Task, { type: 'takeTurn' }>): Promise<void> {
    await this.#commitLeases.take(peer, holdMs, reads)
    if (holdMs === undefined) return
    await this.#requests.begun
    await this.components.writer.drain()
  }

  async #releaseTables({ pinned }: Peer, { copy, tables }: Extract<Task, { type: 'release' }>): Promise<Buffer> {
    const pin = await pinned.get(copy)
    for (const number of tables) pin?.release(number)
    // An unknown pin has ended with an earlier owner or connection.
    return Buffer.from(JSON.stringify(pin?.state() ?? { replaced: [], hasGivenWay: true }))
  }

  async #unpin({ pinned }: Peer, copy: number): Promise<void> {
    const pinning = pinned.get(copy)
    pinned.delete(copy)
    await pinning?.then(({ unpin }) => unpin(), noop)
  }

  #forget(peer: Peer): void {
    peer.isGone = true
    this.#resting.delete(peer)
    this.#commitLeases.end(peer)
    this.#requests.forget(peer)
    for (const copy of peer.pinned.keys()) void this.#unpin(peer, copy)
  }

  /** Answers the requests that have begun, and closes the database. The others send the rest to the next owner. */
  leave(successor?: Declarer): Promise<void> {
    this.#left ??= this.#leave(successor)
    return this.#left
  }

  leaveInBackground(successor?: Declarer): void {
    this.leave(successor).catch((error: Error) =>
      this.components.emit('background-error', { what: 'handing over', error })
    )
  }

  #hasPosition(): boolean {
    try {
      return this.components.recovered.disk.listNow(this.components.directory).includes(positionName)
    } catch {
      // A lack of descriptors, for example, says nothing about the file.
      return true
    }
  }

  // It runs after the last write, and before another process can take the lock.
  #endPublishing(): void {
    const { log, tree } = this.components
    if (this.#hasPosition()) return
    log.publish = tree.onView = undefined
    this.#position?.markRemoved()
  }

  // A second farewell tells the others to upload what the archive lacks, even if they close before they take over.
  #passBacklog(successor: Declarer | undefined): void {
    const { archiver } = this.components
    if (archiver?.hasBacklog !== true) return
    const able = [...this.#peers].filter(
      ({ isLocal, rank, wire }) => !isLocal && rank === ranks.archiving && wire.isWritable
    )
    for (const peer of able) send(peer, { notice: 'farewell', defers: peer !== (successor ?? peer), hasBacklog: true })
    if (able.length === 0) archiver.reportBacklog()
  }

  async #leave(successor: Declarer | undefined): Promise<void> {
    if (this.hasOthers && this.components.archiver !== undefined)
      await this.components.archiver.prepareHandover(() => this.hasOthers)
    this.#alarm.end()
    this.components.shortRun.hasSuccessor = this.hasOthers
    const closing = [this.#listener?.close(), this.#requests.close()]
    for (const peer of this.#peers) this.#forget(peer)
    await Promise.allSettled(closing)
    for (const peer of this.#peers) send(peer, { notice: 'farewell', defers: peer !== (successor ?? peer) })
    this.components.stopServing = async () => this.#endPublishing()
    try {
      await closeComponents(this.components)
    } finally {
      this.#passBacklog(successor)
      this.#position?.close()
      await Promise.all([...this.#peers].map(({ wire }) => wire.end()))
    }
  }
}

function send({ wire }: Peer, message: FromOwner, bytes: Uint8Array = noBytes): void {
  wire.send(JSON.stringify(message), bytes)
}

// A process repeats an idle wait if the owner is killed. So the wait may take something only when the operating system
// has the notice. Otherwise it ends, and the process begins it again. A process also ends an idle wait whose time
// runs out while the owner is paused, so the clock is read after the notice is sent.
function watchWait(peer: Peer, { question, waitMs }: SentWait): (isIdle: boolean) => void {
  let endMs: number | undefined
  return (isIdle) => {
    if (waitMs !== null) endMs ??= timers.monotonicMs() + waitMs
    send(peer, {
      notice: 'idle',
      wait: question,
      isIdle,
      ...(endMs !== undefined && { leftMs: endMs - timers.monotonicMs() })
    })
    if (isIdle) return
    if (endMs !== undefined && timers.monotonicMs() > endMs) throw new VarveError('VARVE_ABORTED', 'The wait is over.')
    if (peer.wire.queuedBytes > 0 || !peer.wire.isWritable)
      throw new VarveError('VARVE_ABORTED', 'The process is behind.')
  }
}
