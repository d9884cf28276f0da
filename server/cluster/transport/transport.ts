// The transport of a cluster member: it sends and receives Raft messages, peer messages and snapshots, and reports lost
// peers.
//
//   const transport = await Transport.listen({ identity, directory, listen, clock, random, … })
//   transport.send(message)                        sent at the end of the turn of the event loop, or dropped
//   transport.become(identity, members)            a cluster exists, or its membership has changed
//   await transport.sendSnapshot(message, source)
//   await transport.close()
//
// Invariants:
// - Messages may be lost, and may overtake messages of another channel. They are never altered, and the sender of a
//   message is always the peer that the handshake has identified.
// - `send` never calls a callback before it returns.
// - `onLost` is called once each time a peer is lost: its process closed or reset its connections without a `bye`, none
//   is left, and its last messages were delivered before. A peer that is unreachable or that announces the end of a
//   connection is not lost.

import { setMaxListeners } from 'node:events'
import type { LookupFunction } from 'node:net'
import type { Clock } from '../../../lib/internal/base.ts'
import { type LookupTrouble, lookUpHere, Resolver, systemResolver } from '../../../lib/internal/names.ts'
import type { Address } from '../../base/net/connection.ts'
import { oldestServedVersion } from '../../base/peers/served-version.ts'
import { invariant } from '../raft/invariant.ts'
import type { InstallSnapshot, NodeId, PeerMessage as RaftMessage } from '../raft/types.ts'
import { type Accepted, Acceptor } from './acceptor.ts'
import { hostsOf } from './address.ts'
import { channelOf, isForMembers, peerMessageChannel, type SteadyChannel, steadyChannels } from './channels.ts'
import type { EndCause } from './connection.ts'
import { type Answer, answer, exchange, type OnStatement } from './exchange.ts'
import { TransportFault } from './fault.ts'
import { type HandshakeRefusal, type Hello, ownVersions, type Versions, type Welcome } from './handshake.ts'
import type { Directory, ExpectedPeer, Identity, MemberInfo } from './identity.ts'
import { Inbound } from './inbound.ts'
import { defaultTransportLimits, type TransportLimits } from './limits.ts'
import { Link, type LinkStatus } from './link.ts'
import { MessageCodec, type PayloadCodec } from './message-codec.ts'
import { MessageFrames } from './message-frames.ts'
import { PeerHandshakes } from './peer-handshakes.ts'
import { Security, type TransportTls } from './security.ts'
import { ShardChannel } from './shards/shard-channel.ts'
import { type OnSnapshot, SnapshotReceiver } from './snapshot-receiver.ts'
import { type SendingSnapshot, type SnapshotSource, sendSnapshot } from './snapshot-sender.ts'
import { TlsFailures } from './tls-failures.ts'
import type { Notice, Wiring } from './wiring.ts'

export interface TransportEvents {
  /** Errors that it throws are not caught. */
  readonly onMessage: (message: RaftMessage) => void
  /** Receives the peer messages of other members (server/base/peers/messages.ts). Without it they are ignored. */
  readonly onPeerMessage?: ((peer: NodeId, message: Buffer) => void) | undefined
  /**
   * Recent messages to this peer may be lost; pass this on to `reportUnreachable` of the core. Called at most once a
   * turn for each peer.
   */
  readonly onUnreachable?: ((peer: NodeId) => void) | undefined
  readonly onLost?: ((peer: NodeId) => void) | undefined
  /** A member has connected, and has stated its addresses. */
  readonly onAddresses?: ((peer: MemberInfo) => void) | undefined
  readonly introductionFor?: ((recipient: NodeId) => string | undefined) | undefined
  /** Why an authenticated node with this introduction must not use the channels of members, if so. */
  readonly objectionTo?: ((peer: Identity, introduction: string | undefined) => string | undefined) | undefined
  /** Without it snapshots are refused. */
  readonly onSnapshot?: OnSnapshot | undefined
  /** Answers the statements of nodes that want to form a cluster. Without it they are refused. */
  readonly onStatement?: OnStatement | undefined
  /** Receives notices for the log. */
  readonly onNotice?: ((notice: Notice) => void) | undefined
}

export interface TransportOptions extends TransportEvents {
  readonly identity: Identity
  readonly members?: readonly MemberInfo[] | undefined
  readonly expected?: readonly ExpectedPeer[] | undefined
  readonly listen: Address
  readonly clock: Clock
  /** Returns a random number, at least 0 and below 1. */
  readonly random: () => number
  readonly tls?: TransportTls | undefined
  /** Allows connections without TLS to other machines. */
  readonly insecure?: boolean | undefined
  readonly payloads?: PayloadCodec | undefined
  readonly limits?: Partial<TransportLimits> | undefined
  readonly versions?: Versions | undefined
  /** The version of the package, which the handshakes tell. */
  readonly release?: string | undefined
  /** Replaces the lookups of the system. */
  readonly lookup?: LookupFunction | undefined
}

export type PeerStatus = Readonly<Record<SteadyChannel, LinkStatus>> & {
  readonly name: string
  /** Whether the peer's own connections to this node are open. */
  readonly isInboundOpen: boolean
}

/** Writes above this size count as long. */
const longBytes = 2 ** 20

type Links = Readonly<Record<SteadyChannel, Link>>

export class Transport {
  readonly shardChannel: ShardChannel
  readonly #wiring: Wiring
  readonly #events: TransportEvents
  readonly #acceptor: Acceptor
  readonly #inbound: Inbound
  readonly #links = new Map<NodeId, Links>()
  readonly #receiving = new Map<Accepted, SnapshotReceiver>()
  readonly #sending = new Set<SendingSnapshot>()
  readonly #unreachable = new Set<NodeId>()
  readonly #handshakes = new PeerHandshakes()
  #identity: Identity
  #directory: Directory
  #address: Address
  #cancelKeepAlive: () => void = () => {}
  #lastKeepAliveMs = 0
  #isFlushPlanned = false
  readonly #exchanging = new AbortController()
  #isClosed = false

  private constructor(options: TransportOptions, security: Security) {
    this.#events = options
    this.#identity = options.identity
    this.#address = options.listen
    this.#directory = { members: [], expected: options.expected ?? [] }
    const { lookup } = options
    const codec = new MessageCodec(options.payloads)
    this.#wiring = {
      clock: options.clock,
      random: options.random,
      limits: { ...defaultTransportLimits, ...options.limits },
      versions: options.versions ?? ownVersions,
      release: options.release,
      security,
      tlsFailures: new TlsFailures(options.clock, (peer, fault) => options.onNotice?.({ peer, kind: 'tls', fault })),
      codec,
      frames: new MessageFrames(codec),
      resolver:
        lookup === undefined ? systemResolver : new Resolver(options.clock, (query) => lookUpHere(query, lookup)),
      onNotice: options.onNotice ?? (() => {}),
      identity: () => this.#identity,
      directory: () => this.#directory,
      introductionFor: (recipient) => options.introductionFor?.(recipient),
      versionFault: (welcome, channel) => this.#handshakes.versionFault(welcome, channel),
      objectionTo: ({ identity, introduction }) => options.objectionTo?.(identity, introduction)
    }
    this.#inbound = new Inbound(this.#wiring, options.onMessage, (peer, message) =>
      options.onPeerMessage?.(peer, message)
    )
    this.shardChannel = new ShardChannel(this.#wiring)
    this.#acceptor = new Acceptor(this.#wiring, {
      admitShard: (route) => this.shardChannel.admit(route),
      refusalOf: (hello) => this.#refusalOf(hello),
      onAccepted: (accepted) => this.#accepted(accepted),
      onEnd: (accepted, cause, fault) => this.#inboundEnded(accepted, cause, fault)
    })
  }

  /**
   * Rejects if it cannot listen on the address, or must not: an address that other machines can reach needs TLS or
   * `insecure`.
   */
  static async listen(options: TransportOptions): Promise<Transport> {
    const { tls, insecure } = options
    const handshakeMs = options.limits?.handshakeMs ?? defaultTransportLimits.handshakeMs
    const security = new Security({ tls, insecure, handshakeMs })
    const transport = new Transport(options, security)
    try {
      const { address, port } = await transport.#acceptor.listen(options.listen.host, options.listen.port)
      transport.#address = { host: address, port }
    } catch (error) {
      security.close()
      throw error
    }
    transport.#planKeepAlive()
    transport.become(options.identity, options.members ?? [])
    return transport
  }

  get address(): Address {
    return this.#address
  }

  /**
   * Sets this node's identity and the members of the cluster. New members are dialled, and connections to removed
   * members are closed. Members that do not support the cluster's `version` are refused.
   */
  become(identity: Identity, members: readonly MemberInfo[], version = oldestServedVersion): void {
    if (this.#isClosed) return
    this.#identity = identity
    this.#directory = { ...this.#directory, members }
    const peers = members.filter(({ id }) => id !== identity.id)
    const ids = new Set(peers.map(({ id }) => id))
    this.#inbound.keep(ids)
    this.#handshakes.keep(ids, version)
    for (const [id, links] of this.#links) {
      if (ids.has(id)) continue
      this.#links.delete(id)
      for (const channel of steadyChannels) links[channel].close(true)
    }
    for (const peer of peers) {
      const links = this.#links.get(peer.id)
      if (links !== undefined) for (const channel of steadyChannels) links[channel].update(peer)
      else this.#links.set(peer.id, { control: this.#link('control', peer), log: this.#link('log', peer) })
    }
  }

  /** Sends a message at the end of this turn, or drops it if it cannot be sent then. Snapshots need `sendSnapshot`. */
  send(message: RaftMessage): void {
    if (this.#isClosed) return
    const channel = channelOf(message.kind)
    invariant(channel !== 'snapshot', 'a snapshot cannot be sent as a message')
    const isQueued = this.#links.get(message.to)?.[channel].send(message) ?? false
    if (!isQueued) this.#unreachable.add(message.to)
    this.#planFlush()
  }

  /**
   * Sends a peer message at the end of this turn. Returns false if it is dropped because there is no connection, or
   * because the waiting messages of its kind would exceed `shareBytesMax` (queue-share.ts). It arrives at most once.
   */
  sendPeerMessage(to: NodeId, message: Uint8Array, shareBytesMax?: number): boolean {
    if (this.#isClosed || this.#links.get(to)?.[peerMessageChannel].sendPeerMessage(message, shareBytesMax) !== true)
      return false
    this.#planFlush()
    return true
  }

  /**
   * Resolves once the snapshot is durable on the peer. Rejects with a TransportFault, or with the error that the source
   * has thrown.
   */
  async sendSnapshot(message: InstallSnapshot, source: SnapshotSource): Promise<void> {
    const peer = this.#directory.members.find(({ id }) => id === message.to)
    if (this.#isClosed) throw new TransportFault('CLOSED', 'The transport was closed.')
    if (peer === undefined) throw new TransportFault('UNREACHABLE', `There is no member ${message.to}.`)
    const sending = sendSnapshot(this.#wiring, peer, message, source)
    this.#sending.add(sending)
    try {
      await sending.done
    } finally {
      this.#sending.delete(sending)
    }
  }

  /** Sends a statement to the node at this address, which need not be a member. See exchange.ts. */
  exchange(address: Address, name: string | undefined, statement: Uint8Array): Promise<Answer> {
    setMaxListeners(0, this.#exchanging.signal)
    return exchange(this.#wiring, address, name, statement, this.#exchanging.signal)
  }

  /** Rejects the running exchanges, and all later ones. */
  endExchanges(): void {
    this.#exchanging.abort(new TransportFault('CLOSED', 'The node is stopping.'))
  }

  /** The highest cluster version that a member supported in its last handshake; undefined before the first one. */
  versionOf(id: NodeId): number | undefined {
    return this.#handshakes.versionOf(id)
  }

  /** The release that a member told in its last handshake; undefined before the first one, and up to 0.8.0. */
  releaseOf(id: NodeId): string | undefined {
    return this.#handshakes.releaseOf(id)
  }

  /** Set while a member runs a release that this node refuses. */
  versionFaultOf(id: NodeId): string | undefined {
    return this.#links.get(id)?.control.versionFault
  }

  /** The handshake of this node's connection to a member; undefined while there is none. */
  welcomeOf(id: NodeId): Welcome | undefined {
    return this.#links.get(id)?.control.isReady === true ? this.#handshakes.welcomeOf(id) : undefined
  }

  /** Whether messages can travel to a member and back. */
  isConnected(id: NodeId): boolean {
    const links = this.#links.get(id)
    return steadyChannels.every((channel) => links?.[channel].isReady === true && this.#inbound.has(id, channel))
  }

  /** Set while the lookups of a host in these addresses are slow or fail. */
  lookupTroubleOf(addresses: readonly string[]): LookupTrouble | undefined {
    return hostsOf(addresses).flatMap((host) => this.#wiring.resolver.troubleOf(host) ?? [])[0]
  }

  /** Whether so many bytes are on their way to or from a member that the peer messages behind them may be late. */
  isTransferring(id: NodeId): boolean {
    const sending = this.#links.get(id)?.[peerMessageChannel].waitingBytes ?? 0
    const arriving = this.#inbound.arrivingBytes(id, peerMessageChannel)
    return Math.max(sending, arriving) > this.#wiring.limits.logQueueBytesMax / 2
  }

  /** The bytes that have arrived on the present connection for the entries of a member. */
  receivedBytes(id: NodeId): number {
    return this.#inbound.receivedBytes(id, 'log')
  }

  status(): ReadonlyMap<NodeId, PeerStatus> {
    const status = new Map<NodeId, PeerStatus>()
    for (const [id, { control, log }] of this.#links) {
      const isInboundOpen = this.#inbound.has(id, 'control') && this.#inbound.has(id, 'log')
      status.set(id, { name: control.peer.name, control: control.status, log: log.status, isInboundOpen })
    }
    return status
  }

  /** Closes all connections without a `bye`, so that the peers treat this node as stopped. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.endExchanges()
    this.#cancelKeepAlive()
    const fault = new TransportFault('CLOSED', 'The transport was closed.')
    for (const sending of this.#sending) sending.stop(fault)
    for (const links of this.#links.values()) for (const channel of steadyChannels) links[channel].close()
    for (const receiver of this.#receiving.values()) receiver.close()
    this.#inbound.close()
    this.shardChannel.close()
    this.#wiring.security.close()
    await this.#acceptor.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #link(channel: SteadyChannel, peer: MemberInfo): Link {
    return new Link(channel, peer, this.#wiring, {
      onReady: (_, welcome) => this.#handshakes.welcomed(welcome),
      onEnd: (link, cause) => {
        if (this.#isClosed) return
        this.#unreachable.add(link.peer.id)
        this.#planFlush()
        this.#steadyEnded(link.peer.id, cause)
      }
    })
  }

  #refusalOf(hello: Hello): HandshakeRefusal | undefined {
    const { channel, identity } = hello
    const { onSnapshot, onStatement } = this.#events
    const handler = channel === 'snapshot' ? onSnapshot : channel === 'bootstrap' ? onStatement : true
    const isReached = this.#links.get(identity.id)?.control.isReady === true
    if (handler !== undefined) return this.#handshakes.refusalOf(hello, isReached) ?? this.#refusalOfIntroduction(hello)
    return { code: 'lane', sentence: `Node "${this.#identity.name}" accepts no connections on the ${channel} lane.` }
  }

  #refusalOfIntroduction({ channel, recipient, identity, introduction }: Hello): HandshakeRefusal | undefined {
    if (!isForMembers(channel) || recipient !== this.#identity.id) return undefined
    const sentence = this.#events.objectionTo?.(identity, introduction)
    return sentence === undefined ? undefined : { code: 'identity', sentence }
  }

  #accepted(accepted: Accepted): void {
    const { channel, peer } = accepted
    const { onSnapshot, onStatement } = this.#events
    if (channel === 'bootstrap') {
      if (onStatement !== undefined) answer(this.#wiring, accepted, onStatement)
    } else if (channel === 'shard') {
      if (accepted.route !== undefined) this.shardChannel.take(accepted.connection, accepted.route)
    } else if (channel === 'snapshot') {
      if (onSnapshot !== undefined) {
        this.#receiving.set(accepted, new SnapshotReceiver(this.#wiring, accepted, onSnapshot))
      }
    } else {
      this.#inbound.take(accepted, channel)
      this.#handshakes.accepted(accepted)
      this.#events.onAddresses?.(peer)
      // A peer that dials this node can be dialled too.
      const links = this.#links.get(peer.id)
      if (links !== undefined) for (const steady of steadyChannels) links[steady].wake()
    }
  }

  #inboundEnded(accepted: Accepted, cause: EndCause, fault: TransportFault): void {
    const { channel, peer } = accepted
    if (channel === 'snapshot') {
      this.#receiving.get(accepted)?.ended(fault)
      this.#receiving.delete(accepted)
    } else if (channel === 'shard') {
      this.shardChannel.ended(accepted.connection)
    } else if (channel !== 'bootstrap') {
      this.#inbound.ended(accepted, channel)
      if (cause === 'bytes') this.#wiring.onNotice({ peer: peer.name, channel, kind: 'ended', fault })
      this.#steadyEnded(peer.id, cause)
    }
  }

  /**
   * Handles the end of a connection in a steady channel. The peer is lost only once no such connection is left, so its
   * last messages in the other channel are handled first: an append handled after the loss would make the peer look
   * like a live leader again.
   */
  #steadyEnded(id: NodeId, cause: EndCause): void {
    const links = this.#links.get(id)
    if (this.#isClosed || cause !== 'remote' || links === undefined) return
    const isConnected = (channel: SteadyChannel) => links[channel].isReady || this.#inbound.has(id, channel)
    if (!steadyChannels.some(isConnected)) this.#events.onLost?.(id)
  }

  /** Sends all messages of this turn at its end, in one write for each peer and channel. */
  #planFlush(): void {
    if (this.#isFlushPlanned) return
    this.#isFlushPlanned = true
    process.nextTick(() => this.#flush())
  }

  #flush(): void {
    this.#isFlushPlanned = false
    if (this.#isClosed) return
    // `steadyChannels` begins with the urgent channel.
    for (const channel of steadyChannels) this.#flushChannel(channel)
    this.#wiring.frames.forget()
    const unreachable = [...this.#unreachable]
    this.#unreachable.clear()
    for (const id of unreachable) this.#events.onUnreachable?.(id)
  }

  /** Long writes block the event loop: after the first one, the others wait for the next turn. */
  #flushChannel(channel: SteadyChannel): void {
    let hasLong = false
    for (const { [channel]: link } of this.#links.values()) {
      const isLong = link.queuedBytes > longBytes
      if (isLong && hasLong) setImmediate(() => link.flush())
      else link.flush()
      hasLong ||= isLong
    }
  }

  #planKeepAlive(): void {
    const { clock, limits } = this.#wiring
    this.#lastKeepAliveMs = clock.monotonicMs()
    this.#cancelKeepAlive = clock.after(limits.keepAliveMs, () => this.#keepAlive())
  }

  #keepAlive(): void {
    const nowMs = this.#wiring.clock.monotonicMs()
    // This process was blocked, so the silence of its peers proves nothing.
    const wasBlocked = nowMs - this.#lastKeepAliveMs > 2 * this.#wiring.limits.keepAliveMs
    for (const links of this.#links.values())
      for (const channel of steadyChannels) links[channel].keepAlive(nowMs, wasBlocked)
    this.#inbound.keepAlive(nowMs, wasBlocked)
    for (const receiver of this.#receiving.values()) receiver.keepAlive(nowMs, wasBlocked)
    for (const sending of this.#sending) sending.keepAlive(nowMs, wasBlocked)
    this.#planKeepAlive()
  }
}
