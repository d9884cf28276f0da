// ProductionNode: a process with the server's ClusterMember and the engine's Member, on a host with a disk in memory.
// Virtual time and a virtual network replace the code around the member (server/cluster/member/node.ts).
//
// A process starts by opening its directory, which takes virtual time, and ends by a power cut, a kill or a disk
// failure. Events that were scheduled for one process do not reach the next one. A paused process does nothing and
// handles everything that arrived when it resumes.

import type { Clock } from '../../../lib/internal/base.ts'
import { becomeMember, type FlushedState, type Member, openMember } from '../../../lib/internal/member.ts'
import { ClusterMember } from '../../cluster/member/member.ts'
import { Excluded } from '../../cluster/member/membership/exclusion.ts'
import { storedOf } from '../../cluster/member/membership/member-list.ts'
import type { InstallSnapshot, LogIndex, NodeId, PeerMessage, SoftState, Status } from '../../cluster/raft/types.ts'
import { StoreError, writtenNothing } from '../../core/store/store.ts'
import type { Command } from '../machine.ts'
import type { Answer } from '../node.ts'
import type { Random } from '../random.ts'
import type { Scheduler } from '../scheduler.ts'
import { Violation } from '../violation.ts'
import { fillBatch, leavesReceipt, perform, receiptOf } from './commands.ts'
import type { Host } from './host.ts'
import { type PeersContext, SimulatedPeers } from './peers.ts'
import { SentState } from './sent-state.ts'
import { type ShardParts, SimulatedServer } from './served.ts'
import { configOf, type NodeSettings } from './settings.ts'
import type { ShippedVersion } from './shipping.ts'
import { SimulatedSnapshots, type SnapshotsContext } from './snapshots.ts'
import { Transfers, type TransfersContext } from './transfers.ts'

/** Shared by all nodes of a simulation. */
export interface NodeContext extends PeersContext, TransfersContext, SnapshotsContext {
  readonly scheduler: Scheduler
  readonly settings: NodeSettings
  readonly events: { compaction(detail: { readonly reason: string }): void }
  send(messages: readonly PeerMessage[]): void
  sendPeerMessage(from: NodeId, to: NodeId, message: Buffer): void
  leads(id: NodeId, status: Status): void
  applied(id: NodeId, applied: FlushedState): void
  acknowledged(receipt: string): void
  /** A node has stopped because of an error and must be restarted. */
  stopped(node: ProductionNode): void
  /** A node has found that it is an old copy. */
  retire(node: ProductionNode): void
  broken(violation: Violation): void
  /** Asks the leader for tables that contain every entry up to `index`. */
  requestTables(from: NodeId, leader: NodeId, index: LogIndex): void
  /** A node has replaced damaged tables. */
  repaired(): void
  readonly startShard?: ((node: ProductionNode, store: ClusterMember, clock: Clock) => ShardParts) | undefined
  /** Runs the pending callbacks and promises. */
  runPending(): Promise<void>
  /** Adds work that must finish before the next event. */
  beforeNextEvent(work: () => Promise<void>): void
}

export const directory = '/data'
const clusterId = 'lakes'
export const epochMs = 1_700_000_000_000

export class ProductionNode {
  readonly id: NodeId
  readonly host: Host
  readonly peers: SimulatedPeers
  /** By how much faults have set the wall clock. */
  clockJumpMs = 0
  /** Whether faults change bytes of its tables. */
  mayBeDamaged = false
  /** A change takes effect at the next start. */
  catchUpBytesPerTick: number
  readonly #context: NodeContext
  readonly #random: Random
  readonly #clockSkewMs: number
  readonly sent: SentState
  #incarnation = 0
  #isRunning = false
  #isPaused = false
  #inbox: (() => void)[] = []
  #opening: Promise<Member> | undefined
  #member: Member | undefined
  #store: ClusterMember | undefined
  #server: SimulatedServer | undefined
  #transfers: Transfers | undefined
  #snapshots: SimulatedSnapshots | undefined
  #notedIndex = 0
  /** The last committed entry of a copy that has replaced the directory. A clone's entries have another history. */
  #foreignIndex = 0

  constructor(id: NodeId, host: Host, context: NodeContext, random: Random) {
    this.id = id
    this.host = host
    this.peers = new SimulatedPeers(id, context)
    this.#context = context
    this.#random = random
    const { clockSkewMsMax, catchUpBytesPerTick } = context.settings
    this.catchUpBytesPerTick = catchUpBytesPerTick
    this.#clockSkewMs = random.between(-clockSkewMsMax, clockSkewMsMax)
    this.sent = new SentState(id)
  }

  /** Initializes the directory as that of a member, without virtual time passing. */
  async bootstrap(): Promise<void> {
    const { founding, members, version } = this.#context.memberList()
    const membership = storedOf(founding, { version, members: founding.voters.includes(this.id) ? members : [] })
    const member = { clusterId, memberId: this.id, membership }
    await this.host.drain(becomeMember(directory, member, this.options(), this.host.environment))
  }

  /** Whether the process is running. It may still be opening its directory. */
  get isRunning(): boolean {
    return this.#isRunning
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Undefined while the node does not serve requests. */
  get store(): ClusterMember | undefined {
    return this.#store
  }

  /** Undefined while the node does not serve requests, and in classes without servers. */
  get server(): SimulatedServer | undefined {
    return this.#server
  }

  /** Undefined while the node does not serve requests, and in classes whose tables are copied by `Transfers`. */
  get snapshots(): SimulatedSnapshots | undefined {
    return this.#snapshots
  }

  /** The clock of the running process. Its timers end with that process. */
  get clock(): Clock {
    const { scheduler } = this.#context
    const incarnation = this.#incarnation
    return {
      monotonicMs: () => scheduler.nowMs,
      dateMs: () => epochMs + scheduler.nowMs,
      after: (ms, call) => {
        let isCancelled = incarnation !== this.#incarnation
        this.#later(Math.ceil(ms), () => isCancelled || call())
        return () => {
          isCancelled = true
        }
      }
    }
  }

  get member(): Member | undefined {
    return this.#member
  }

  get isLeader(): boolean {
    return this.#store?.leadership.isReady === true
  }

  get term(): number {
    return this.#store?.raftStatus.term ?? 0
  }

  get applied(): LogIndex {
    return this.#store?.status().commitIndex ?? 0
  }

  start(): void {
    if (this.#isRunning) return
    const incarnation = ++this.#incarnation
    this.#isRunning = true
    this.host.begin()
    this.#context.trace.note('start', this.id, incarnation)
    const opening = openMember(directory, this.options(), this.host.environment)
    this.#opening = opening
    this.host.wake()
    opening.then(
      (member) => {
        if (incarnation === this.#incarnation) this.#later(0, () => this.#serve(member))
      },
      (error: Error) => {
        if (incarnation === this.#incarnation) this.#fail(error)
      }
    )
  }

  /** Ends the process without a clean shutdown: by a power cut or by kill -9. */
  crash(how: 'power' | 'kill'): void {
    if (!this.#isRunning) return
    this.#context.trace.note(how, this.id, this.#incarnation)
    const opening = this.#opening
    const store = this.#store
    const snapshots = this.#snapshots
    this.#incarnation++
    this.#isRunning = false
    this.#isPaused = false
    this.#transfers = undefined
    this.#snapshots = undefined
    this.#inbox = []
    this.#opening = undefined
    this.#member = undefined
    this.#store = undefined
    if (how === 'power') this.host.cutPower()
    else this.host.kill()
    this.#server?.end()
    this.#server = undefined
    store?.halt()
    snapshots?.end()
    this.#context.beforeNextEvent(async () => {
      await this.host.cleanUpDeadProcess(releaseResources(opening, store))
      snapshots?.release()
    })
  }

  pause(): void {
    if (!this.#isRunning) return
    this.#isPaused = true
    this.host.isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.host.isPaused = false
    const inbox = this.#inbox
    this.#inbox = []
    for (const task of inbox) this.#later(0, task)
    this.host.wake()
  }

  receive(message: PeerMessage): void {
    this.#now(() => {
      this.#context.trace.note(message.kind, message.to, message.from, 'term' in message ? message.term : 0)
      this.#store?.receive([message])
    })
  }

  receivePeerMessage(from: NodeId, message: Buffer): void {
    this.operate((store) => {
      if (!store.peerDispatcher.dispatch(from, message)) this.#server?.view.peerMessageReceived(from, message)
    })
  }

  /** Runs an action of the transport or of an operator, if the node is serving. */
  operate(task: (store: ClusterMember) => void): void {
    this.#now(() => {
      if (this.#store !== undefined) task(this.#store)
    })
  }

  /** A request has reached the server. @see NodeSettings.fillsBatches */
  requested(): void {
    const store = this.#store
    if (this.#context.settings.fillsBatches && store?.leadership.isReady) this.#later(0, () => fillBatch(store))
  }

  /** Executes a request of a client, which may never get a reply. */
  ask(command: Command, _isRead: boolean, respond: (answer: Answer) => void): void {
    // The connection is refused, so the client knows that nothing was executed.
    if (this.#store === undefined) respond({ kind: 'refused', leader: 0 })
    else this.#now(() => this.#perform(command, respond))
  }

  #perform(command: Command, respond: (answer: Answer) => void): void {
    const store = this.#store
    if (store === undefined) return
    const incarnation = this.#incarnation
    perform(store, command, this.#context.settings).then(
      (reply) => {
        if (incarnation !== this.#incarnation) return
        if (leavesReceipt(command, reply)) this.#context.acknowledged(receiptOf(command))
        respond({ kind: 'done', reply })
      },
      (error: unknown) => {
        const isRead = command.call.kind === 'get'
        if (incarnation === this.#incarnation && (isRead || writtenNothing(error))) {
          respond({ kind: 'refused', leader: leaderOf(error) })
        }
      }
    )
  }

  /** Receives the tables of another node. Resolves when the node is about to install them. */
  receiveSnapshot(message: InstallSnapshot, shipped: ShippedVersion): Promise<void> {
    if (this.#transfers === undefined) return Promise.reject(new Error('It cannot take a snapshot.'))
    return this.#transfers.receive(message, shipped)
  }

  /** Sends the tables to a node that has to replace its own. If this fails, the node asks again. */
  sendTables(to: NodeId, index: LogIndex): void {
    this.#now(() => {
      if (this.#snapshots === undefined) this.#transfers?.sendTables(to, index)
      else this.#snapshots.snapshots.sendTables(to, { index })
    })
  }

  /** Reads all tables, so that the member finds and replaces damaged ones. */
  async scrub(): Promise<void> {
    const member = this.#member
    if (member === undefined) return
    const { version, unpin } = member.pin()
    for (const table of version.levels.flat())
      await this.host.drain(member.verifyTable(member.pathOf(table), table).catch(() => undefined))
    unpin()
    await this.host.drain(member.damageChecked())
  }

  options(): Parameters<typeof openMember>[1] {
    const { scheduler, settings, events } = this.#context
    const { memtableBytes, tableBytes, blockCacheBytes, layout } = settings
    const clock = (): number => epochMs + scheduler.nowMs + this.#clockSkewMs + this.clockJumpMs
    return { memtableBytes, tableBytes, blockCacheBytes, ...layout, clock, events }
  }

  #serve(member: Member): void {
    const { scheduler, settings, links } = this.#context
    this.sent.check(member)
    const { tickMs, driftPercent } = settings
    this.#member = member
    member.keepFrom(1, 1)
    this.peers.incarnation = this.#random.stream(`incarnation ${this.id} ${this.#incarnation}`).next()
    const incarnation = this.#incarnation
    const store = new ClusterMember({
      member,
      config: configOf({ ...settings, catchUpBytesPerTick: this.catchUpBytesPerTick }, this.#random),
      send: (messages) => {
        if (incarnation === this.#incarnation) this.#send(messages)
      },
      sendSnapshot: (message) => (snapshots?.snapshots ?? transfers).send(message),
      ...(settings.snapshotBytesPerSecond !== undefined && { freeBytes: () => this.host.freeBytes }),
      sendPeerMessage: (to, message) => {
        if (incarnation === this.#incarnation) this.#context.sendPeerMessage(this.id, to, message)
      },
      ...(links !== undefined && { receivedBytes: (from: NodeId) => links.receivedBytes({ from, to: this.id }) }),
      peers: this.peers,
      addressOf: (id) => `node-${id}:6379`,
      nowMs: () => scheduler.nowMs,
      atEnd: (call) => this.#later(0, call),
      onFailure: (error) => {
        if (incarnation === this.#incarnation) this.#fail(error)
      },
      onRole: (state) => this.#noteRole(state),
      requestTables: (leader, index) => {
        if (incarnation === this.#incarnation) this.#context.requestTables(this.id, leader, index)
      },
      onDamage: (damage) => {
        this.#context.trace.note(damage === undefined ? 'repaired' : 'damaged', this.id)
        if (damage === undefined) this.#context.repaired()
        else if (!this.mayBeDamaged)
          this.#context.broken(
            new Violation('promises are durable', `Node ${this.id} has lost a table: ${damage.message}`)
          )
      }
    })
    const isAlive = (): boolean => incarnation === this.#incarnation
    const later = (task: () => void): void => this.#later(0, task)
    const transfers: Transfers = new Transfers(
      { id: this.id, host: this.host, member, store, isAlive, later },
      this.#context
    )
    const snapshots: SimulatedSnapshots | undefined = this.#startSnapshots(member, store)
    this.#snapshots = snapshots
    this.#store = store
    if (settings.hasServer) this.#startServer(store, isAlive)
    this.#transfers = transfers
    this.#notedIndex = 0
    this.#foreignIndex = this.sent.isOldCopy ? Math.max(member.applied.index, member.log.hardState.commit) : 0
    const drift = Math.round((tickMs * this.#random.between(-driftPercent, driftPercent)) / 100)
    this.#tickAfter(this.#random.between(1, tickMs), Math.max(1, tickMs + drift))
  }

  #startSnapshots(member: Member, store: ClusterMember): SimulatedSnapshots | undefined {
    const { snapshotBytesPerSecond: bytesPerSecond } = this.#context.settings
    if (bytesPerSecond === undefined) return undefined
    const { id, host, clock } = this
    const incarnation = this.#incarnation
    const process = { id, incarnation, directory, host, member, store, clock, bytesPerSecond }
    return new SimulatedSnapshots(process, this.#context)
  }

  #startServer(store: ClusterMember, isAlive: () => boolean): void {
    const context = this.#context
    const server = new SimulatedServer({
      id: this.id,
      store,
      memberList: context.memberList,
      isConnected: context.isConnected,
      nowMs: () => epochMs + context.scheduler.nowMs,
      later: (ms, task) => {
        if (isAlive()) this.#later(ms, task)
      },
      sendPeerMessage: (to, message) => {
        if (isAlive()) context.sendPeerMessage(this.id, to, message)
      },
      quota: context.settings.quota,
      startShard: (clock) => context.startShard?.(this, store, clock),
      onFault: (error) => {
        const cause = error instanceof Error ? error.stack : error
        if (isAlive())
          context.broken(new Violation('the core goes on', `The server of node ${this.id} fails: ${cause}`))
      }
    })
    this.#server = server
    if (context.settings.hasScripts) context.beforeNextEvent(() => server.prepare(context.runPending))
  }

  #tickAfter(delayMs: number, tickMs: number): void {
    const incarnation = this.#incarnation
    this.#context.scheduler.after(delayMs, () => {
      if (incarnation !== this.#incarnation) return
      // Ticks during a pause are not repeated.
      if (!this.#isPaused) this.#now(() => this.#tick())
      this.#tickAfter(tickMs, tickMs)
    })
  }

  #tick(): void {
    this.#store?.tick()
    if (this.#snapshots !== undefined) return
    // Keeps fewer entries than a production server, so that some followers need a snapshot.
    this.#member?.keepFrom(Math.max(1, this.applied - this.#context.settings.keepEntries))
  }

  #send(messages: readonly PeerMessage[]): void {
    for (const message of messages) this.sent.note(message)
    this.#context.send(messages)
  }

  #noteRole({ role, leader }: SoftState): void {
    const status = this.#store?.raftStatus
    if (status === undefined) return
    this.#context.trace.note(role, this.id, status.term, leader)
    if (role === 'leader') this.#context.leads(this.id, status)
    this.#server?.view.changed()
  }

  #fail(error: Error): void {
    this.#context.trace.note('stopped', this.id, this.#incarnation)
    if (error instanceof Violation) this.#context.broken(error)
    else if (error instanceof Excluded && this.sent.isOldCopy) this.#later(0, () => this.#context.retire(this))
    else if (error instanceof Excluded || !this.host.isFaulty) {
      this.#context.broken(new Violation('the core goes on', `Node ${this.id} stops: ${error.stack ?? error.message}`))
    }
    const incarnation = this.#incarnation
    // The process first finishes its current turn.
    this.#context.scheduler.after(0, () => {
      if (incarnation !== this.#incarnation) return
      this.crash(this.#random.chance(70) ? 'kill' : 'power')
      this.#context.stopped(this)
    })
  }

  #later(delayMs: number, task: () => void): void {
    const incarnation = this.#incarnation
    this.#context.scheduler.after(delayMs, () => {
      if (incarnation === this.#incarnation) this.#now(task)
    })
  }

  // All events of a node go through here.
  #now(task: () => void): void {
    if (!this.#isRunning) return
    if (this.#isPaused) {
      this.#inbox.push(task)
      return
    }
    this.#noteApplied()
    task()
    this.host.wake()
  }

  #noteApplied(): void {
    const applied = this.#member?.applied
    if (applied === undefined || applied.index === this.#notedIndex) return
    this.#notedIndex = applied.index
    this.#context.trace.note('applied', this.id, applied.index, applied.sequence)
    if (applied.index > this.#foreignIndex) this.#context.applied(this.id, applied)
  }
}

// Releases the resources that a dead simulated process still holds in the real one.
async function releaseResources(opening: Promise<Member> | undefined, store: ClusterMember | undefined): Promise<void> {
  try {
    const member = await opening
    await (store ?? member)?.close()
  } catch {
    // The directory was not open, or closing it failed because the disk fails.
  }
}

function leaderOf(error: unknown): NodeId {
  const leader = error instanceof StoreError ? error.leader : undefined
  return Number(leader?.match(/^node-(\d+):/)?.[1] ?? 0)
}
