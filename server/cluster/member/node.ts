// ClusterNode: a running member with its directory, its connections and its clock.
//
//   startNode ─▶ read metadata and directory ─▶ (found or join a cluster) ─▶ check its version ─▶ openMember ─▶ ClusterMember ─▶ ticks
//
// Time advances by at most one tick in a turn of the event loop, after the sockets were read, and missed ticks are not
// made up for. After the event loop was blocked, the messages that arrived in the meantime are thus handled before a
// peer is considered silent.

import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import type { Clock } from '../../../lib/internal/base.ts'
import { type Member, openMember } from '../../../lib/internal/member.ts'
import { lookupText } from '../../../lib/internal/names.ts'
import { freeBytesAt } from '../../base/files/free-bytes.ts'
import type { Address } from '../../base/net/connection.ts'
import { turn } from '../../base/net/turn.ts'
import { encodePeerMessage } from '../../base/peers/messages.ts'
import { oldestServedVersion } from '../../base/peers/served-version.ts'
import type { CatchUp } from '../../base/topology/catch-up.ts'
import { deadlines, msOf } from '../../base/topology/deadlines.ts'
import { type InstallSnapshot, none, type RaftConfig } from '../raft/types.ts'
import type { Identity, MemberInfo } from '../transport/identity.ts'
import type { TransportTls } from '../transport/security.ts'
import type { ShardChannel } from '../transport/shards/shard-channel.ts'
import { Transport } from '../transport/transport.ts'
import type { Notice } from '../transport/wiring.ts'
import type { Plan } from './bootstrap/bootstrap.ts'
import { CertificateProbes } from './certificate-probes.ts'
import { entryPayloads } from './log/payloads.ts'
import { ClusterMember } from './member.ts'
import { readAcknowledgements, readTermHistory } from './membership/acknowledgement-file.ts'
import { type Arrival, arrivalAt } from './membership/arrival.ts'
import { Contacts } from './membership/contacts.ts'
import { decodeDiscoveryRequest, encodeDiscovery, isDiscoveryRequest } from './membership/discovery.ts'
import { EarlierCluster } from './membership/earlier-cluster.ts'
import { asExclusion, Excluded } from './membership/exclusion.ts'
import { Introductions } from './membership/introductions.ts'
import { Join, type JoinOptions, mustSeed, mustStay } from './membership/join.ts'
import { memberListOf } from './membership/member-list.ts'
import { Reachability } from './membership/reachability.ts'
import type { NodeMetadata } from './node-metadata.ts'
import { type PeerServiceOptions, PeerServices } from './peer-services.ts'
import { removeWorkingCopies } from './recovery/working-copy.ts'
import { catchUpBytesPerTick, tickMs, timeoutsOf } from './timing.ts'
import { MemberView } from './view.ts'

export interface NodeOptions extends PeerServiceOptions, JoinOptions {
  readonly directory: string
  readonly name: string
  /** The version of the package, which the node tells the other members. */
  readonly release?: string
  /** The address on which the node listens for other members. */
  readonly listen: Address
  /** The parts of the address that other members must use instead, if they differ. */
  readonly reachedAt?: Partial<Address>
  /** The address for clients, as host:port. */
  readonly clientAddress: string
  readonly clock: Clock
  readonly tls?: TransportTls | undefined
  readonly clientTls: boolean
  /** `lease` lets leaders answer reads from their lease. It must be the same on all members. */
  readonly reads?: 'safe' | 'lease'
  readonly insecure: boolean
  /** @see ClusterMemberOptions */
  readonly logBytesMax?: number | undefined
  /** A member does not catch up. */
  readonly onObstacle?: (name: string, catchUp: CatchUp) => void
  /** Rejects if the database in the directory must not become that of a new cluster. */
  readonly checkData?: () => Promise<void>
  /** The storage is open, and nothing has used it yet. */
  readonly onOpen?: (member: Member) => void
  readonly onNotice: (notice: Notice) => void
  /** A table of this member is damaged; undefined: all its tables were replaced by those of the leader. */
  readonly onDamage?: (damage: Error | undefined, isReplaced: boolean) => void
  /** The clock of a member is wrong by `offsetMs`; undefined: it is right again. */
  readonly onClock?: (name: string, offsetMs: number | undefined) => void
  /** This leader hands over to a member with a better disk. Its own syncs take `syncMs`. */
  readonly onSlowHandover?: (to: string, syncMs: number) => void
  /** This leader steps down, because its entries do not reach the others. */
  readonly onStalled?: () => void
  /** Nothing is written after this call: the node must be closed. After MUST_REJOIN it should be started again. */
  readonly onFailure: (error: Error) => void
}

const memberIdMax = 2 ** 48 - 1
/** A stopping leader waits no longer for its handover, because a supervisor may kill a process that takes long to stop. */
const handoverMsMax = 4_500
const timing: Omit<RaftConfig, 'id' | 'electionTicks' | 'electionSeed' | 'readIdStart' | 'reads'> = {
  heartbeatTicks: 2,
  messageBytesMax: 1 << 20,
  inflightMessagesMax: 256,
  inflightBytesMax: 8 << 20,
  repeatedBytesMax: 1 << 10,
  checkQuorum: true,
  preVote: true,
  stepDownOnRemoval: true,
  forwardProposals: false,
  validateMembership: true,
  applyUnstable: false
}

export interface ClusterNode {
  readonly store: ClusterMember
  readonly view: MemberView
  readonly shardChannel: ShardChannel
  /** The address on which other members reach the node. */
  readonly address: Address
  /**
   * Transfers leadership if this node leads and another member can take it. Resolves once that member leads, or after a
   * timeout.
   */
  handOver(): Promise<void>
  /** Transfers leadership, answers the pending calls and closes the directory. */
  close(): Promise<void>
}

/** Resolves once this node is a member of a cluster. It may not know a leader yet. */
export async function startNode(options: NodeOptions): Promise<ClusterNode> {
  const arrival = await arrivalAt(options.directory, () => 1 + randomInt(memberIdMax), options.engine)
  if (arrival.clusterId === '' && arrival.holdsData) await options.checkData?.()
  const parts = new NodeParts(options, arrival)
  try {
    const transport = await parts.listen(arrival.clusterId)
    const plan = arrival.clusterId === '' ? await parts.joinCluster(transport) : undefined
    return await parts.begin(plan, await parts.checkVersion(transport, arrival.clusterId))
  } catch (error) {
    await parts.close()
    if (error === mustStay) return startNode({ ...options, wasNotAdmitted: true })
    if (error !== mustSeed) throw error
  }
  await options.seed?.()
  options.signal?.throwIfAborted()
  return startNode({ ...options, seed: undefined })
}

class NodeParts {
  readonly join: Join
  readonly #options: NodeOptions
  readonly #metadata: NodeMetadata
  readonly #id: number
  #transport: Transport | undefined
  #reachability: Reachability | undefined
  #contacts: Contacts | undefined
  #introductions: Introductions | undefined
  #store: ClusterMember | undefined
  #view: MemberView | undefined
  #member: Member | undefined
  #services: PeerServices | undefined
  #earlierCluster: EarlierCluster | undefined
  #probes: CertificateProbes | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(options: NodeOptions, arrival: Arrival) {
    this.#options = options
    this.#metadata = arrival.metadata
    this.#id = arrival.id
    this.join = new Join(options, arrival, this.#identity(''))
  }

  readonly #freeBytes = (): number => this.#options.freeBytes?.() ?? freeBytesAt(this.#options.directory)

  get #members(): readonly MemberInfo[] {
    return this.#contacts?.members() ?? []
  }

  #nameOf(id: number): string {
    return this.#members.find((one) => one.id === id)?.name ?? String(id)
  }

  async listen(clusterId: string): Promise<Transport> {
    const { peers, clock, listen, tls, insecure, onNotice } = this.#options
    this.#transport = await Transport.listen({
      identity: this.#identity(clusterId),
      expected: peers,
      limits: timeoutsOf(this.#options.electionTimeoutMs).transport,
      listen,
      clock,
      random: Math.random,
      tls,
      insecure,
      onNotice,
      release: this.#options.release,
      payloads: entryPayloads,
      onMessage: (message) => this.#store?.receive([message]),
      onSnapshot: (message, chunks) => this.#receiveSnapshot(message, chunks),
      onPeerMessage: (peer, message) => {
        if (this.#store?.peerDispatcher.dispatch(peer, message) !== true) this.#view?.peerMessageReceived(peer, message)
      },
      onLost: (peer) => this.#store?.lost(peer),
      onUnreachable: (peer) => this.#store?.unreachable(peer),
      introductionFor: (recipient) => this.#introductions?.introductionFor(recipient),
      objectionTo: (peer, introduction) => this.#introductions?.objectionTo(peer, introduction),
      onAddresses: (peer) => this.#contacts?.found(peer),
      onStatement: (statement, peer, version) => this.#answer(statement, peer, version)
    })
    this.#reachability = new Reachability(this.#transport)
    return this.#transport
  }

  joinCluster(transport: Transport): Promise<Plan | undefined> {
    return this.#untilAborted(transport, () => this.join.run(transport))
  }

  /** Resolves with the newest known cluster version. @see EarlierCluster */
  async checkVersion(transport: Transport, ownClusterId: string): Promise<number> {
    const metadata = this.#metadata
    const identity = this.#identity(ownClusterId || (metadata.clusterId ?? ''))
    const earlier = new EarlierCluster({ ...this.#options, identity, transport, metadata })
    this.#earlierCluster = earlier
    const version = await this.#untilAborted(transport, () => earlier.check())
    if (version < oldestServedVersion) this.#options.signal?.throwIfAborted()
    return version
  }

  /** The signal also ends the exchanges, so that a silent peer does not delay the end. */
  #untilAborted<Result>(transport: Transport, work: () => Promise<Result>): Promise<Result> {
    const { signal } = this.#options
    const abort = (): void => {
      this.join.stop()
      transport.endExchanges()
    }
    signal?.addEventListener('abort', abort)
    return work().finally(() => signal?.removeEventListener('abort', abort))
  }

  #answer(statement: Buffer, peer: MemberInfo, version: number): Uint8Array {
    if (!isDiscoveryRequest(statement)) return this.join.answer(statement, peer, version)
    const { joins, token } = decodeDiscoveryRequest(statement)
    this.join.askedBy(peer)
    const changes = joins === this.#view?.clusterId ? this.#store?.participation?.changes : undefined
    const verdict = changes?.admit({ ...peer, version }, token, () => this.#reachability?.verdictOn(peer))
    const trouble = this.#transport?.lookupTroubleOf(peer.addresses.peer)
    return encodeDiscovery({
      ...this.#contacts?.discoveryResponse,
      introduction: this.#introductions?.introductionFor(peer.id),
      verdict,
      lookup: trouble && lookupText(trouble)
    })
  }

  async begin(plan: Plan | undefined, version: number): Promise<ClusterNode> {
    const { directory, clock, clientTls, reads = 'safe' } = this.#options
    const { core, firstTicks } = timeoutsOf(this.#options.electionTimeoutMs)
    const transport = this.#transport as Transport
    const member = await openMember(directory, this.#options.engine)
    const { clusterId } = member.identity
    // Keeps the whole log until the positions of the other members are known.
    member.keepFrom(1, 1)
    this.#member = member
    this.#options.onOpen?.(member)
    await removeWorkingCopies(directory)
    const contacts = await this.#contactsOf(member, transport, plan !== undefined, version)
    this.#contacts = contacts
    const store: ClusterMember = new ClusterMember({
      member,
      config: {
        ...timing,
        catchUpBytesPerTick: catchUpBytesPerTick(this.#options.snapshotBytesPerSecond),
        ...core,
        reads,
        electionSeed: randomInt(2 ** 31),
        readIdStart: randomBytes(6).readUIntBE(0, 6)
      },
      send: (messages) => {
        for (const message of messages) transport.send(message)
      },
      sendSnapshot: (message) => services.snapshots.send(message),
      sendPeerMessage: (to, message) => transport.sendPeerMessage(to, message),
      onClock: (id, offsetMs) => this.#options.onClock?.(this.#nameOf(id), offsetMs),
      onObstacle: (id, catchUp) => this.#options.onObstacle?.(this.#nameOf(id), catchUp),
      logBytesMax: this.#options.logBytesMax,
      onSlowHandover: (to, syncMs) => this.#options.onSlowHandover?.(this.#nameOf(to), syncMs),
      onStalled: () => this.#options.onStalled?.(),
      receivedBytes: (from) => transport.receivedBytes(from),
      addressOf: (id) => this.#members.find((one) => one.id === id)?.addresses.client[0],
      nowMs: () => clock.monotonicMs(),
      tickMs,
      atEnd: (call) => turn.atEnd(call),
      freeBytes: this.#freeBytes,
      beginsWithSnapshot: this.#metadata.state.beginsWithSnapshot,
      peers: contacts,
      onFailure: (error) => this.#failed(asExclusion(error)),
      onRole: () => this.#roleChanged(),
      requestTables: (leader, index) => void transport.sendPeerMessage(leader, encodePeerMessage('tables', { index })),
      hasIntactVoter: () => services.hasIntactVoter(),
      onDamage: (damage, isReplaced) => this.#damageChanged(damage, isReplaced)
    })
    this.#store = store
    const view = this.#viewOf(store, transport, clusterId, clientTls)
    const services = new PeerServices(
      { member, store, transport, view, members: () => this.#members, newId: randomUUID },
      { ...this.#options, disk: { metadata: this.#metadata, freeBytes: this.#freeBytes } }
    )
    this.#services = services
    this.#view = view
    connectView(view, store, services)
    this.#probeCertificates(view, transport)
    this.#introductions = this.#introductionsOf(store, contacts, transport, clusterId)
    contacts.start()
    if (version < oldestServedVersion) this.#earlierCluster?.watch().catch((error: Error) => this.#stop(error))
    this.#timer = setInterval(() => setImmediate(() => store.tick()), tickMs)
    if (plan?.firstCampaigner === this.#id) store.campaignFirst()
    else if (plan !== undefined) store.waitForFirst(firstTicks)
    const { address, shardChannel } = transport
    return { store, view, address, shardChannel, handOver: () => this.handOver(), close: () => this.close() }
  }

  /** Transfers leadership before the node stops, so that the cluster need not wait for an election timeout. */
  async handOver(): Promise<void> {
    if (this.#store?.leadership.isLeader !== true || this.#store.isHalted) return
    const timeoutMs = Math.min(msOf(deadlines.stoppingLeader, this.#store.syncs.leaderSyncMs), handoverMsMax)
    await this.#view?.transferLeadership(undefined, timeoutMs).catch(() => undefined)
  }

  async close(): Promise<void> {
    await this.handOver()
    this.join.stop()
    this.#services?.close()
    this.#probes?.close()
    this.#earlierCluster?.close()
    try {
      await (this.#store ?? this.#member)?.close()
    } finally {
      clearInterval(this.#timer)
      await Promise.all([this.#contacts?.close(), this.#transport?.close()])
      await this.#metadata.idle()
    }
  }

  #probeCertificates(view: MemberView, transport: Transport): void {
    const { tls, clock } = this.#options
    if (tls?.files === undefined) return
    const others = (): MemberInfo[] => this.#members.filter(({ id }) => id !== this.#id)
    this.#probes = new CertificateProbes({ files: tls.files, transport, clock, others })
    view.certificateFault = () => this.#probes?.fault
    view.restartObstacle = () => this.#probes?.restartObstacle
  }

  #damageChanged(damage: Error | undefined, isReplaced: boolean): void {
    if (this.#view !== undefined) {
      this.#view.damage = damage?.message
      if (isReplaced) this.#view.repairs++
    }
    this.#options.onDamage?.(damage, isReplaced)
  }

  async #receiveSnapshot(message: InstallSnapshot, chunks: AsyncIterable<Buffer>): Promise<void> {
    if (this.#services === undefined) throw new Error('This node is not a member yet.')
    await this.#services.snapshots.receive(message, chunks)
  }

  async #contactsOf(
    { identity: { clusterId }, applied }: Member,
    transport: Transport,
    isFounder: boolean,
    heardVersion: number
  ): Promise<Contacts> {
    const contacts = new Contacts({
      ...this.#options,
      identity: this.#identity(clusterId),
      transport,
      metadata: this.#metadata,
      applied: memberListOf(applied.membership),
      heardVersion,
      saved: isFounder ? undefined : await readAcknowledgements(this.#options.directory, clusterId),
      savedHistory: await readTermHistory(this.#options.directory, clusterId),
      incarnation: randomInt(memberIdMax),
      objectionTo: (peer, introduction) => this.#introductions?.objectionTo(peer, introduction),
      hasHadLeader: () => this.#store?.leadership.lastLeader !== none,
      hasLeader: () => this.#store?.leadership.leader !== none,
      onChange: () => this.#view?.changed(),
      onExcluded: (error) => this.#stop(error)
    })
    await contacts.register()
    return contacts
  }

  #introductionsOf(
    store: ClusterMember,
    contacts: Contacts,
    transport: Transport,
    clusterId: string
  ): Introductions | undefined {
    if (store.participation === undefined) return undefined
    return new Introductions({
      identity: this.#identity(clusterId),
      incarnation: contacts.incarnation,
      isEncrypted: this.#options.engine.encryptionKey !== undefined,
      acknowledgements: store.participation.acknowledgements,
      status: () => store.raftStatus,
      members: () => contacts.members(),
      welcomeOf: (id) => transport.welcomeOf(id),
      memberListIndex: () => contacts.memberList.index,
      wasRemoved: (id) => contacts.wasRemoved(id),
      leader: () => store.leadership.leader,
      isArriving: () => contacts.isArriving
    })
  }

  #stop(error: Error): void {
    if (this.#store?.isHalted === false) this.#store.fail(error)
  }

  #failed(error: Error): void {
    const { onFailure } = this.#options
    if (error instanceof Excluded && error.database !== 'intact') {
      const retirement = { retired: error.message, isExpendable: error.database === 'outdated' }
      this.#metadata.save(retirement).then(() => onFailure(error), onFailure)
    } else onFailure(error)
  }

  #identity(clusterId: string): Identity {
    const { name, listen, clientAddress } = this.#options
    const { host, port } = { ...listen, port: (this.#transport?.address ?? listen).port, ...this.#options.reachedAt }
    const peer = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
    return { id: this.#id, name, clusterId, addresses: { peer: [peer], client: [clientAddress] } }
  }

  #roleChanged(): void {
    const leader = this.#store?.leadership.leader ?? none
    this.#member?.archiver?.lead(leader === this.#id)
    // The last leader is only a hint for clients, so a failure to save it is ignored.
    if (leader !== none) void this.#metadata.saveLastLeader(leader).catch(() => undefined)
    this.#view?.changed()
  }

  #viewOf(store: ClusterMember, transport: Transport, clusterId: string, tls: boolean): MemberView {
    return new MemberView({
      clusterId,
      ownId: this.#id,
      members: () => this.#members,
      states: store.states,
      syncs: store.syncs,
      roundTrips: store.time.roundTrips,
      status: () => store.raftStatus,
      applied: () => store.status().commitIndex,
      isConnected: (id) => transport.isConnected(id),
      lookupTroubleOf: (addresses) => transport.lookupTroubleOf(addresses),
      versionOf: (id) => transport.versionOf(id),
      releaseOf: (id) => this.#contacts?.releaseOf(id),
      versionFaultOf: (id) => transport.versionFaultOf(id),
      catchUpOf: (id) => store.catchUps.of(id),
      shortageOf: (id) => this.#services?.room?.shortageOf(id),
      isEncrypted: (id) => this.#introductions?.isEncrypted(id),
      memberList: () => memberListOf(this.#member?.applied.membership),
      clock: this.#options.clock,
      lastLeader: () =>
        store.leadership.lastLeader === none ? this.#metadata.lastLeader : store.leadership.lastLeader,
      tls,
      successors: () => store.successors(),
      transfer: (to) => store.handover.begin(to),
      sendPeerMessage: (to, message, shareBytesMax) => transport.sendPeerMessage(to, message, shareBytesMax),
      isTransferring: (id) => transport.isTransferring(id)
    })
  }
}

/** Gives the view the parts that need it themselves, and so are made after it. */
function connectView(view: MemberView, store: ClusterMember, services: PeerServices): void {
  view.drains = services.drains
  view.time = store.time
  view.verification = services.verifier
  view.snapshotCounts = services.snapshotCounts
  view.membership = store.participation?.changes
  store.cluster = view
}
