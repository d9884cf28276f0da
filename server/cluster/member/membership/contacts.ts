// Contacts: the members that a running node talks to, and their present addresses.
//
// 1. The member list is the newest one that this node has applied or heard of. A node that was away could not get it
//    from the log, because it would refuse a leader that it does not know. It sends discovery requests while it misses
//    a member or a leader.
// 2. Each member states its own addresses, so they can change without a leader. The log follows later
//    (changes.ts).
// 3. A node whose own address has changed dials only its configured peers and the addresses that they confirm. A copy
//    of a whole cluster thus leaves the original alone.
// 4. A starting node that finds its own member running is a copy. It stops for good, because it could otherwise pass
//    for a moved member when the original restarts.

import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../../../lib/internal/base.ts'
import { lookupAdvice } from '../../../../lib/internal/names.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import type { NodeId } from '../../raft/types.ts'
import type { ExpectedPeer, Identity, MemberInfo } from '../../transport/identity.ts'
import type { Transport } from '../../transport/transport.ts'
import type { NodeMetadata } from '../node-metadata.ts'
import { AcknowledgementFile } from './acknowledgement-file.ts'
import { type Answered, type DiscoveryResponse, discover } from './discovery.ts'
import { Excluded } from './exclusion.ts'
import { parseIntroduction } from './introductions.ts'
import { type ListedMember, type MemberList, withAddresses } from './member-list.ts'
import type { Acknowledgement, Peers, Report } from './peers.ts'
import { advertiseAdvice } from './reachability.ts'
import type { TermHistory } from './term-history.ts'

export interface ContactsContext extends Pick<Peers, 'saved' | 'savedHistory' | 'incarnation'> {
  readonly directory: string
  readonly identity: Identity
  readonly transport: Transport
  readonly metadata: NodeMetadata
  readonly peers: readonly ExpectedPeer[]
  readonly clock: Clock
  /** The member list of the last applied entry. */
  readonly applied: MemberList
  /** The cluster version that the others have stated before the start. It may be ahead of the member list. */
  readonly heardVersion: number
  readonly release?: string | undefined
  readonly hasLeader: () => boolean
  readonly hasHadLeader: () => boolean
  /** @see Introductions.objectionTo */
  readonly objectionTo: (peer: Identity, introduction: string | undefined) => string | undefined
  readonly onChange: () => void
  readonly onWarning?: (sentence: string) => void
  /** The cluster has removed or replaced this member, or this node is a copy. */
  readonly onExcluded: (error: Error) => void
}

const discoveryEveryMs = 500
/** A member that this node has reached dials back at once. The node warns after this many rounds without that. */
const undialledRoundsMax = 8

/** A node remembers the ids of this many removed members. */
const removedMax = 64

export class Contacts implements Peers {
  readonly saved: Peers['saved']
  readonly savedHistory: TermHistory
  readonly incarnation: number
  readonly #context: ContactsContext
  readonly #file: AcknowledgementFile
  /** The members whose stored addresses are not dialled. */
  readonly #unconfirmed = new Set<NodeId>()
  /** The addresses with a discovery request in progress. */
  readonly #asked = new Set<string>()
  /** The last objection that was logged for each address. */
  readonly #objections = new Map<string, string>()
  #undialledRounds = 0
  /** Only rounds with an answer count, because an answer may name the cause. */
  #wasAnswered = false
  /** What another member has said about its lookups of this node's name, since this node was last dialled. */
  #lookupCause: string | undefined
  #memberList: MemberList
  #removed: readonly NodeId[]
  #cancel = (): void => {}
  #hasMoved = false
  #isClosed = false

  constructor(context: ContactsContext) {
    const { metadata, applied, identity, directory, clock } = context
    const { known } = metadata.state
    this.#context = context
    this.saved = context.saved
    this.savedHistory = context.savedHistory
    this.incarnation = context.incarnation
    this.#file = new AcknowledgementFile(directory, identity.clusterId, clock)
    this.#memberList = known?.clusterId === identity.clusterId ? known.roster : applied
    this.#removed = known?.clusterId === identity.clusterId ? (known.removed ?? []) : []
  }

  /** Records that this id is in use. It must be called before the member sends a message. */
  async register(): Promise<void> {
    const { identity, metadata } = this.#context
    const { hasRun, known } = metadata.state
    if (hasRun === true && known?.clusterId === identity.clusterId) return
    await metadata.save({
      memberId: identity.id,
      hasRun: true,
      known: { clusterId: identity.clusterId, roster: this.#memberList }
    })
  }

  /** Dials the members. */
  start(): void {
    const { identity, applied, metadata } = this.#context
    const { members } = this.#memberList
    const before = members.find(({ id }) => id === identity.id)?.addresses.peer
    this.#hasMoved = String(before) !== String(identity.addresses.peer)
    for (const { id } of members) {
      if (id !== identity.id && (this.#hasMoved || metadata.state.unconfirmed?.includes(id))) this.#unconfirmed.add(id)
    }
    this.#memberList = withAddresses(this.#memberList, [identity])
    this.#connect()
    this.onMemberList(applied)
    this.#discover()
  }

  /** Whether this node has started at a new address, and has not had a leader since. */
  get isArriving(): boolean {
    return this.#hasMoved && !this.#context.hasHadLeader()
  }

  get memberList(): MemberList {
    return this.#memberList
  }

  get discoveryResponse(): DiscoveryResponse {
    const reached = this.#memberList.members.map(({ id }) => id).filter((id) => this.isConnected(id))
    return { roster: { ...this.#memberList, members: this.#dialled(), invitations: [], recoveries: [] }, reached }
  }

  members(): readonly ListedMember[] {
    return this.#memberList.members
  }

  wasRemoved(id: NodeId): boolean {
    return this.#removed.includes(id)
  }

  isConnected(id: NodeId): boolean {
    return this.#context.transport.isConnected(id)
  }

  versionOf(id: NodeId): number | undefined {
    return this.#context.transport.versionOf(id)
  }

  releaseOf(id: NodeId): string | undefined {
    const { identity, release, transport } = this.#context
    return id === identity.id ? release : transport.releaseOf(id)
  }

  isRefused(id: NodeId): boolean {
    return this.#context.transport.versionFaultOf(id) !== undefined
  }

  send(to: NodeId, report: Report): void {
    this.#context.transport.sendPeerMessage(to, encodePeerMessage('acknowledged', report))
  }

  save(acknowledgements: readonly Acknowledgement[], history: TermHistory): void {
    this.#file.save(acknowledgements, history)
  }

  onMemberList(memberList: MemberList): void {
    if (this.#isClosed) return
    const { identity, onExcluded, onChange } = this.#context
    const { id, name } = identity
    // The roles may have changed although the member list is known already.
    if (memberList.index <= this.#memberList.index) onChange()
    else if (memberList.members.some((one) => one.id === id))
      this.#set(withAddresses(memberList, this.#memberList.members))
    else if (memberList.members.some((one) => one.name === name))
      onExcluded(new Excluded('MUST_REJOIN', `Member "${name}" was replaced.`))
    else onExcluded(new Excluded('MEMBER_REMOVED', `Member "${name}" was removed from the cluster.`))
  }

  /** A member is at these addresses. */
  found(member: MemberInfo): void {
    if (this.#isClosed || member.id === this.#context.identity.id) return
    const memberList = withAddresses(this.#memberList, [member])
    if (this.#unconfirmed.delete(member.id) || !isDeepStrictEqual(memberList, this.#memberList)) this.#set(memberList)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancel()
    await this.#file.close()
  }

  #set(memberList: MemberList): void {
    const { metadata, identity, onChange } = this.#context
    const gone = this.members().flatMap(({ id }) => (memberList.members.some((one) => one.id === id) ? [] : id))
    this.#removed = [...this.#removed, ...gone].slice(-removedMax)
    this.#memberList = memberList
    const known = { clusterId: identity.clusterId, roster: memberList, removed: this.#removed }
    // If this fails, the next process learns the same from the log and from its peers.
    metadata.save({ known, unconfirmed: [...this.#unconfirmed] }).catch(() => undefined)
    this.#connect()
    onChange()
  }

  #connect(): void {
    const { transport, identity, heardVersion } = this.#context
    transport.become(identity, this.#dialled(), Math.max(this.#memberList.version, heardVersion))
  }

  #dialled(): readonly MemberInfo[] {
    return this.#memberList.members.map((member) =>
      this.#unconfirmed.has(member.id) ? { ...member, addresses: { ...member.addresses, peer: [] } } : member
    )
  }

  #discover(): void {
    const { clock, identity, peers, hasLeader } = this.#context
    this.#cancel = clock.after(discoveryEveryMs, () => this.#discover())
    this.#checkDialled()
    const others = this.#dialled().filter(({ id }) => id !== identity.id)
    if (hasLeader() && others.every(({ id }) => this.isConnected(id))) return
    for (const address of [...peers.flatMap((one) => one.addresses), ...others.flatMap((one) => one.addresses.peer)]) {
      void this.#ask(address)
    }
  }

  async #ask(address: string): Promise<void> {
    const { identity, transport, hasHadLeader, objectionTo } = this.#context
    if (this.#asked.has(address)) return
    this.#asked.add(address)
    const answer = await discover(transport, address, {})
    this.#asked.delete(address)
    if (this.#isClosed || !('peer' in answer) || answer.peer.clusterId !== identity.clusterId) return
    const { peer, introduction, roster: memberList, reached } = answer
    if (peer.id === identity.id) return this.#stopIfCopy(address, answer)
    // The peer's connection may be stale, so only an answer from that address proves that the member runs there.
    if (!hasHadLeader() && reached?.includes(identity.id) && !this.isConnected(peer.id)) {
      for (const own of memberList?.members.find(({ id }) => id === identity.id)?.addresses.peer ?? [])
        void this.#ask(own)
    }
    this.#wasAnswered = true
    if (answer.lookup !== undefined) {
      // A warning that has named another cause is corrected in the next round.
      if (this.#lookupCause === undefined)
        this.#undialledRounds = Math.min(this.#undialledRounds, undialledRoundsMax - 1)
      this.#lookupCause = `On member "${peer.name}", ${answer.lookup}.`
    }
    const objection = objectionTo(peer, introduction)
    if (objection === undefined) this.#learn(answer)
    else if (this.#objections.get(address) !== objection) {
      this.#objections.set(address, objection)
      this.#context.onWarning?.(objection)
    }
  }

  /** A node with the id of this one has answered. */
  #stopIfCopy(address: string, { introduction }: Answered): void {
    const { identity, hasHadLeader, onExcluded } = this.#context
    if (parseIntroduction(introduction)?.incarnation === this.incarnation || hasHadLeader()) return
    if (!this.#hasMoved && !identity.addresses.peer.includes(address)) return
    const sentence = `Member "${identity.name}" is running at ${address}, so this data directory is a copy.`
    onExcluded(new Excluded('MUST_REJOIN', sentence, 'diverged'))
  }

  /** Warns once if this node reaches other members, and none of them reaches it. */
  #checkDialled(): void {
    const { transport, identity, onWarning } = this.#context
    const peers = [...transport.status().values()]
    const isUndialled =
      peers.some(({ control }) => control.state === 'ready') && !peers.some((one) => one.isInboundOpen)
    if (isUndialled && !this.#wasAnswered) return
    this.#wasAnswered = false
    this.#undialledRounds = isUndialled ? this.#undialledRounds + 1 : 0
    if (!isUndialled) this.#lookupCause = undefined
    if (this.#undialledRounds !== undialledRoundsMax) return
    const advice = this.#lookupCause === undefined ? advertiseAdvice : `${this.#lookupCause} ${lookupAdvice}`
    onWarning?.(`No other member reaches this node at ${identity.addresses.peer}. ${advice}`)
  }

  #learn({ peer, roster: memberList, reached = [] }: Answered): void {
    // A node without a list is still opening its database, so it has no introduction that would reveal a copy.
    if (memberList === undefined) return
    if (memberList.index > this.#memberList.index) this.onMemberList(memberList)
    for (const member of memberList.members) {
      if (!this.isConnected(member.id) && (member.id === peer.id || reached.includes(member.id))) this.found(member)
    }
  }
}
