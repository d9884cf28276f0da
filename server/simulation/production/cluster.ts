// ProductionCluster: the nodes of a simulation of production code with their hosts and network, and the events from
// outside.

import { newestClusterVersion } from '../../../lib/internal/base.ts'
import type { FlushedState } from '../../../lib/internal/member.ts'
import { entryPayloads } from '../../cluster/member/log/payloads.ts'
import { type MemberList, memberListOf, storedOf } from '../../cluster/member/membership/member-list.ts'
import type { Report } from '../../cluster/member/membership/peers.ts'
import { payloadBytes } from '../../cluster/raft/entry.ts'
import { emptyMembership } from '../../cluster/raft/membership.ts'
import type { InstallSnapshot, LogIndex, NodeId, PeerMessage, Status, Term } from '../../cluster/raft/types.ts'
import type { SnapshotEvent } from '../../cluster/snapshots/context.ts'
import { ByteReader, ByteWriter } from '../../cluster/transport/bytes.ts'
import { MessageCodec } from '../../cluster/transport/message-codec.ts'
import { type Link, Network } from '../network.ts'
import { Random } from '../random.ts'
import type { Scheduler } from '../scheduler.ts'
import type { Trace } from '../trace.ts'
import { Violation } from '../violation.ts'
import { Bandwidth } from './bandwidth.ts'
import { Host } from './host.ts'
import { Links } from './links.ts'
import { type NodeContext, ProductionNode } from './node.ts'
import { memberInfoOf } from './peers.ts'
import type { ProductionSettings } from './settings.ts'
import type { ShippedVersion } from './shipping.ts'
import type { VirtualTime } from './time.ts'

interface ClusterOptions {
  readonly scheduler: Scheduler
  readonly time: VirtualTime
  readonly trace: Trace
  readonly random: Random
  readonly settings: ProductionSettings
  /** The id of the first node; 1 if it is missing. */
  readonly firstId?: NodeId
  readonly startShard?: NodeContext['startShard']
}

const unreachablePercent = 30
/** Probability that the others notice a restarted machine because it resets their old connections. */
const resetPercent = 50
const restartMsMax = 400

export class ProductionCluster {
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly network: Network
  readonly bandwidth: Bandwidth
  /** Undefined if all paths between nodes are alike. */
  readonly links: Links | undefined
  /** The nodes that have not left the cluster. */
  nodes: readonly ProductionNode[] = []
  /** The newest member list that a node has applied. */
  memberList: MemberList
  readonly addNode: (id: NodeId) => ProductionNode
  /** The receipts of all acknowledged changes. */
  readonly receipts = new Set<string>()
  readonly counts = {
    elections: 0,
    powerCuts: 0,
    kills: 0,
    stops: 0,
    snapshots: 0,
    repairs: 0,
    collections: 0,
    interruptedBuilds: 0,
    joins: 0,
    oldCopies: 0,
    clones: 0,
    recoveries: 0
  }
  /** The furthest that faults have set the clocks of a majority ahead. */
  majorityJumpMs = 0
  /** The size of the largest snapshot that the production code has begun to send. */
  largestSnapshotBytes = 0
  /** The nodes that have begun to send one. */
  readonly snapshotSources = new Set<NodeId>()
  readonly #random: Random
  readonly #options: ClusterOptions
  readonly #copies: ProductionCluster[] = []
  readonly #hosts: Host[] = []
  readonly #leaders = new Map<Term, NodeId>()
  /** By index: the state after each applied entry, which must be equal on all nodes. */
  readonly #applied = new Map<LogIndex, string>()
  #appliedLast: LogIndex = 0
  /** By index: the size of the entry that was sent last. */
  readonly #payloadBytes = new Map<LogIndex, number>()
  readonly #deferredWork: (() => Promise<void>)[] = []
  #violation: Violation | undefined

  constructor(options: ClusterOptions) {
    const { scheduler, time, trace, random, settings, firstId = 1, startShard } = options
    this.#options = options
    this.scheduler = scheduler
    this.trace = trace
    this.#random = random
    this.bandwidth = new Bandwidth(scheduler)
    this.network = new Network(scheduler, random.stream('network'), settings.conditions, {
      deliver: (message) => this.#deliver(message),
      lost: (message) => this.#lost(message)
    })
    this.links = settings.silentMs === undefined ? undefined : this.#startLinks(settings.silentMs)
    const voters = Array.from({ length: settings.voters }, (_, at) => firstId + at)
    const members = voters.map((id) => memberInfoOf(id))
    this.memberList = memberListOf(storedOf({ ...emptyMembership, voters }, { members, version: newestClusterVersion }))
    const context = { ...this.#nodeContext(settings, time), startShard }
    this.addNode = (id) => {
      const host = new Host({ scheduler, time, random: random.stream(`host ${id}`), settings: settings.disk })
      const node = new ProductionNode(id, host, context, random.stream(`node ${id}`))
      this.#hosts.push(host)
      this.nodes = [...this.nodes, node]
      return node
    }
    for (const id of voters) this.addNode(id)
  }

  node(id: NodeId): ProductionNode | undefined {
    return this.nodes.find((node) => node.id === id)
  }

  get ids(): readonly NodeId[] {
    return this.nodes.map(({ id }) => id)
  }

  /** A cluster with the same members and no nodes yet, on a network of its own. It ends with this one. */
  emptyCopy(): ProductionCluster {
    const random = new Random(this.#random.next())
    const copy = new ProductionCluster({ ...this.#options, random, settings: { ...this.#options.settings, voters: 0 } })
    copy.memberList = this.memberList
    this.#copies.push(copy)
    return copy
  }

  /** Ends a node for good. */
  retire(node: ProductionNode): void {
    this.kill(node)
    this.nodes = this.nodes.filter((other) => other !== node)
  }

  /** A new cluster continues from the only voter of this member list. */
  recovered(memberList: MemberList): void {
    this.counts.recoveries++
    this.memberList = memberList
    this.#leaders.clear()
    for (const node of this.nodes) {
      node.peers.save([], [])
      if (!memberList.founding.voters.includes(node.id)) this.retire(node)
    }
  }

  /** Adds work that must finish before the next event. */
  beforeNextEvent(work: () => Promise<void>): void {
    this.#deferredWork.push(work)
  }

  /** The leader with the highest term, if it is ready and not paused. */
  get leader(): ProductionNode | undefined {
    let leader: ProductionNode | undefined
    for (const node of this.nodes) {
      if (node.isLeader && !node.isPaused && node.term >= (leader?.term ?? 0)) leader = node
    }
    return leader
  }

  get appliedLast(): LogIndex {
    return this.#appliedLast
  }

  async bootstrap(): Promise<void> {
    for (const node of this.nodes) await node.bootstrap()
    for (const node of this.nodes) node.start()
    // The first node campaigns immediately, so that the simulation does not start with an election timeout.
    this.scheduler.after(100, () => this.nodes[0]?.operate((store) => store.campaignFirst()))
  }

  /** Completes the work that must finish before the next event. Throws the first violation that was found. */
  async finishEvent(): Promise<void> {
    for (const copy of this.#copies) await copy.finishEvent()
    for (let work = this.#deferredWork.shift(); work !== undefined; work = this.#deferredWork.shift()) await work()
    if (this.#violation !== undefined) throw this.#violation
  }

  broken(violation: Violation): void {
    this.#violation ??= violation
  }

  cutPower(node: ProductionNode): void {
    if (!node.isRunning) return
    this.counts.powerCuts++
    node.crash('power')
    this.links?.forget(node.id)
  }

  /** Ends the process of a node. The operating system closes its connections, so the other nodes notice. */
  kill(node: ProductionNode): void {
    if (!node.isRunning) return
    this.counts.kills++
    node.crash('kill')
    this.links?.forget(node.id)
    this.#tellLost(node.id)
  }

  restart(node: ProductionNode): void {
    if (node.isRunning || !this.nodes.includes(node)) return
    node.start()
    if (this.#random.chance(resetPercent)) this.#tellLost(node.id)
  }

  /** Raises the catch-up rate of the next processes if it is too low to send what a node lacks within `ms`. */
  allowCatchUpWithin(ms: number): void {
    const appliedMin = Math.min(...this.nodes.map(({ applied }) => applied))
    let missingBytes = 0
    for (const [index, bytes] of this.#payloadBytes) if (index > appliedMin) missingBytes += bytes
    const bytesPerTick = Math.ceil((missingBytes * this.#options.settings.node.tickMs) / ms)
    for (const node of this.nodes) node.catchUpBytesPerTick = Math.max(node.catchUpBytesPerTick, bytesPerTick)
  }

  /** Stops all nodes and releases their resources. */
  async end(): Promise<void> {
    for (const copy of this.#copies) await copy.end()
    for (const node of this.nodes) node.crash('kill')
    for (const work of this.#deferredWork.splice(0)) await work()
    for (const host of this.#hosts) host.release()
  }

  #startLinks(silentMs: number): Links {
    const links = new Links({ scheduler: this.scheduler, silentMs, onClosed: (link) => this.#tellUnreachable(link) })
    this.network.distanceMs = (link) => links.pathOf(link).delayMs
    return links
  }

  #nodeContext(settings: ProductionSettings, time: VirtualTime): NodeContext {
    return {
      scheduler: this.scheduler,
      trace: this.trace,
      settings: settings.node,
      memberList: () => this.memberList,
      isConnected: (from, to) => this.#isConnected(from, to),
      sendReport: (from, to, report) => this.#sendReport(from, to, report),
      memberListApplied: (memberList) => this.#memberListApplied(memberList),
      retire: (node) => this.retire(node),
      send: (messages) => {
        for (const message of messages) this.#send(message)
      },
      sendPeerMessage: (from, to, message) => {
        if (this.#random.chance(this.network.conditions.lossPercent)) return
        this.#carry({ from, to }, message.length, () =>
          this.scheduler.after(this.network.delayMs({ from, to }), () => {
            if (!this.network.isCut(from, to)) this.node(to)?.receivePeerMessage(from, message)
          })
        )
      },
      bandwidth: this.bandwidth,
      links: this.links,
      snapshotsOf: (id) => this.node(id)?.snapshots,
      onSnapshot: (id, event) => this.#noteSnapshot(id, event),
      ship: (message, version) => this.#ship(message, version),
      requestTables: (from, leader, index) =>
        this.scheduler.after(this.network.delayMs({ from, to: leader }), () => {
          if (!this.network.isCut(from, leader)) this.node(leader)?.sendTables(from, index)
        }),
      leads: (id, status) => this.#leads(id, status),
      applied: (id, applied) => this.#noteApplied(id, applied),
      acknowledged: (receipt) => void this.receipts.add(receipt),
      stopped: (node) => this.#stopped(node),
      events: {
        compaction: ({ reason }) => {
          if (reason === 'values') this.counts.collections++
        }
      },
      repaired: () => void this.counts.repairs++,
      broken: (violation) => this.broken(violation),
      runPending: () => time.runPending(),
      beforeNextEvent: (work) => void this.#deferredWork.push(work)
    }
  }

  #send(message: PeerMessage): void {
    const bytes = encoded(message)
    const send = (): void => this.network.send(message, () => decoded(message, bytes))
    if (message.kind === 'append') {
      for (const entry of message.entries) this.#payloadBytes.set(entry.index, payloadBytes(entry))
      const link = { from: message.from, to: message.to }
      if (this.links?.isClosed(link) === true) this.#tellUnreachable(link)
      this.#carry(link, bytes.length, send)
    } else send()
  }

  /** The channel `log` has the appends and the peer messages. It carries nothing to a node that is down. */
  #carry(link: Link, bytes: number, send: () => void): void {
    const { bandwidth, links } = this
    if (this.node(link.to)?.isRunning !== true) send()
    else if (links === undefined) bandwidth.carry(link.to, 'log', bytes, send)
    else if (!links.isClosed(link)) bandwidth.carry(link.to, 'log', bytes, () => links.send(link, bytes, send))
  }

  #tellUnreachable({ from, to }: Link): void {
    this.trace.note('unreachable', from, to)
    this.scheduler.after(0, () => this.node(from)?.operate((store) => store.unreachable(to)))
  }

  #noteSnapshot(id: NodeId, event: SnapshotEvent): void {
    if (event.kind === 'receiving') {
      this.trace.note('receiving', id, event.source, event.bytes, event.heldBytes)
      this.largestSnapshotBytes = Math.max(this.largestSnapshotBytes, event.bytes)
      this.snapshotSources.add(event.source)
    } else if (event.kind === 'received') {
      this.trace.note('snapshot', id, event.index)
      this.counts.snapshots++
    } else if (event.kind === 'failed') this.trace.note(`no snapshot: ${event.reason}`, id)
  }

  #isConnected(from: NodeId, to: NodeId): boolean {
    if (this.links?.isClosed({ from, to }) || this.links?.isClosed({ from: to, to: from })) return false
    return this.node(to)?.store !== undefined && !this.network.isCut(from, to) && !this.network.isCut(to, from)
  }

  // A connection ends with its process, so the next process does not get the report.
  #sendReport(from: NodeId, to: NodeId, report: Report): void {
    const recipient = this.node(to)?.store
    if (this.#random.chance(this.network.conditions.lossPercent)) return
    this.scheduler.after(this.network.delayMs({ from, to }), () =>
      this.node(to)?.operate((store) => {
        if (store === recipient && !this.network.isCut(from, to))
          store.participation?.acknowledgements.receive(from, report)
      })
    )
  }

  // A removed node stops at the earliest moment at which it could learn of its removal.
  #memberListApplied(memberList: MemberList): void {
    if (memberList.index <= this.memberList.index) return
    this.memberList = memberList
    for (const node of this.nodes) {
      if (!memberList.members.some(({ id }) => id === node.id)) this.beforeNextEvent(async () => this.retire(node))
    }
  }

  #stopped(node: ProductionNode): void {
    this.counts.stops++
    this.#tellLost(node.id)
    this.scheduler.after(this.#random.between(50, restartMsMax), () => this.restart(node))
  }

  #leads(id: NodeId, { term }: Status): void {
    this.counts.elections++
    const leader = this.#leaders.get(term)
    if (leader === undefined || leader === id) this.#leaders.set(term, id)
    else {
      this.#violation ??= new Violation('one leader a term', `Nodes ${leader} and ${id} both lead in term ${term}.`)
    }
  }

  #noteApplied(id: NodeId, { index, term, sequence, timeMs }: FlushedState): void {
    const here = `term ${term}, sequence ${sequence}, time ${timeMs}`
    const there = this.#applied.get(index)
    this.#appliedLast = Math.max(this.#appliedLast, index)
    if (there === undefined) this.#applied.set(index, here)
    else if (there !== here) {
      this.#violation ??= new Violation(
        'state-machine safety',
        `Node ${id} is at ${here} after entry ${index}, another node was at ${there}.`
      )
    }
  }

  #tellLost(id: NodeId): void {
    for (const other of this.nodes) {
      if (other.id === id) continue
      this.scheduler.after(this.network.delayMs({ from: id, to: other.id }), () => {
        if (!this.network.isCut(id, other.id)) other.operate((store) => store.lost(id))
      })
    }
  }

  #deliver(message: PeerMessage): void {
    const node = this.node(message.to)
    if (node?.isRunning === true && this.node(message.from) !== undefined) node.receive(message)
    else this.#lost(message)
  }

  #lost({ from, to }: PeerMessage): void {
    this.trace.note('lost', from, to)
    if (!this.#random.chance(unreachablePercent)) return
    this.scheduler.after(this.network.delayMs(), () => this.node(from)?.operate((store) => store.unreachable(to)))
  }

  async #ship(message: InstallSnapshot, version: ShippedVersion): Promise<void> {
    const { from, to } = message
    const check = (): void => {
      if (this.network.isCut(from, to) || this.network.isCut(to, from)) throw new Error('The connection broke.')
    }
    const travel = (): Promise<void> =>
      new Promise((resolve) => this.scheduler.after(this.network.delayMs(), () => resolve()))
    await travel()
    check()
    const received = this.node(to)?.receiveSnapshot(decoded(message, encoded(message)) as InstallSnapshot, version)
    await received
    this.counts.snapshots++
    await travel()
    check()
  }
}

const codec = new MessageCodec(entryPayloads)

/** Messages pass the codec of the transport, so that nodes do not share objects in memory. */
function encoded(message: PeerMessage): Buffer {
  const writer = new ByteWriter()
  codec.encode(message, writer)
  return Buffer.concat(writer.finish())
}

const decoded = ({ kind, from, to }: PeerMessage, bytes: Buffer): PeerMessage =>
  codec.decode(kind, new ByteReader(Buffer.from(bytes)), { from, to })
