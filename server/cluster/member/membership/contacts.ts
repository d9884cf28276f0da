// Contacts: the members that a running node talks to, and their present addresses.
//
// 1. The roster is the newest one that this node has applied or heard of. A node that was away could not get it from the
//    log, because it would refuse a leader that it does not know. It inquires while it misses a member or a leader.
// 2. Each member states its own addresses, so they can change without a leader. The log follows later (address-changes.ts).
// 3. A node whose own address has changed dials only its configured peers and the addresses that they confirm. A copy
//    of a whole cluster thus leaves the original alone.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../../net/clock.ts'
import { encodePeerMessage } from '../../../peers/messages.ts'
import type { NodeId } from '../../raft/types.ts'
import type { ExpectedPeer, Identity, MemberInfo } from '../../transport/identity.ts'
import type { Transport } from '../../transport/transport.ts'
import type { NodeMetadata } from '../node-metadata.ts'
import { AcknowledgementFile } from './acknowledgement-file.ts'
import { type Answered, type Finding, inquire } from './discovery.ts'
import { Excluded } from './exclusion.ts'
import { type Roster, type RosterMember, withAddresses } from './member-list.ts'
import type { Acknowledgement, Peers, Report } from './peers.ts'
import { advertiseAdvice } from './reachability.ts'

export interface ContactsContext {
  readonly directory: string
  readonly identity: Identity
  readonly transport: Transport
  readonly metadata: NodeMetadata
  readonly peers: readonly ExpectedPeer[]
  readonly clock: Clock
  /** The roster of the last applied entry. */
  readonly applied: Roster
  readonly saved: Peers['saved']
  readonly hasLeader: () => boolean
  readonly onChange: () => void
  readonly onWarning?: (sentence: string) => void
  /** The cluster has removed or replaced this member. */
  readonly onExcluded: (error: Error) => void
}

const inquiryMs = 500
/** A member that this node has reached dials back at once. After this many rounds of inquiries it has failed to. */
const undialledRoundsMax = 8
const reportQueueBytesMax = 64 << 20

export class Contacts implements Peers {
  readonly saved: Peers['saved']
  readonly #context: ContactsContext
  readonly #file: AcknowledgementFile
  /** The members whose stored addresses are not dialled. */
  readonly #unconfirmed = new Set<NodeId>()
  /** The addresses with an inquiry in progress. */
  readonly #asked = new Set<string>()
  #undialledRounds = 0
  #roster: Roster
  #cancel = (): void => {}
  #isClosed = false

  constructor(context: ContactsContext) {
    const { metadata, applied, identity, directory, clock } = context
    const { known } = metadata.state
    this.#context = context
    this.saved = context.saved
    this.#file = new AcknowledgementFile(directory, identity.clusterId, clock)
    this.#roster = known?.clusterId === identity.clusterId ? known.roster : applied
  }

  /** Records that this id is in use. It must be called before the member sends a message. */
  async register(): Promise<void> {
    const { identity, metadata } = this.#context
    const { hasRun, known } = metadata.state
    if (hasRun === true && known?.clusterId === identity.clusterId) return
    await metadata.save({
      memberId: identity.id,
      hasRun: true,
      known: { clusterId: identity.clusterId, roster: this.#roster }
    })
  }

  /** Dials the members. */
  start(): void {
    const { identity, applied, metadata } = this.#context
    const { members } = this.#roster
    const before = members.find(({ id }) => id === identity.id)?.addresses.peer
    const hasMoved = String(before) !== String(identity.addresses.peer)
    for (const { id } of members) {
      if (id !== identity.id && (hasMoved || metadata.state.unconfirmed?.includes(id))) this.#unconfirmed.add(id)
    }
    this.#roster = withAddresses(this.#roster, [identity])
    this.#connect()
    this.onRoster(applied)
    this.#inquire()
  }

  get roster(): Roster {
    return this.#roster
  }

  get finding(): Finding {
    const reached = this.#roster.members.map(({ id }) => id).filter((id) => this.isConnected(id))
    return { roster: { ...this.#roster, members: this.#dialled(), invitations: [], recoveries: [] }, reached }
  }

  members(): readonly RosterMember[] {
    return this.#roster.members
  }

  isConnected(id: NodeId): boolean {
    return this.#context.transport.isConnected(id)
  }

  versionOf(id: NodeId): number | undefined {
    return this.#context.transport.versionOf(id)
  }

  send(to: NodeId, report: Report): void {
    this.#context.transport.sendPeerMessage(to, encodePeerMessage('acknowledged', report), reportQueueBytesMax)
  }

  save(acknowledgements: readonly Acknowledgement[]): void {
    this.#file.save(acknowledgements)
  }

  onRoster(roster: Roster): void {
    if (this.#isClosed) return
    const { identity, onExcluded, onChange } = this.#context
    const { id, name } = identity
    // The roles may have changed although the roster is known already.
    if (roster.index <= this.#roster.index) onChange()
    else if (roster.members.some((one) => one.id === id)) this.#set(withAddresses(roster, this.#roster.members))
    else if (roster.members.some((one) => one.name === name))
      onExcluded(new Excluded('MUST_REJOIN', `Member "${name}" was replaced.`))
    else onExcluded(new Excluded('MEMBER_REMOVED', `Member "${name}" was removed from the cluster.`))
  }

  /** A member is at these addresses. */
  found(member: MemberInfo): void {
    if (this.#isClosed || member.id === this.#context.identity.id) return
    const roster = withAddresses(this.#roster, [member])
    if (this.#unconfirmed.delete(member.id) || !isDeepStrictEqual(roster, this.#roster)) this.#set(roster)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancel()
    await this.#file.close()
  }

  #set(roster: Roster): void {
    const { metadata, identity, onChange } = this.#context
    this.#roster = roster
    // If this fails, the next process learns the same from the log and from its peers.
    metadata
      .save({ known: { clusterId: identity.clusterId, roster }, unconfirmed: [...this.#unconfirmed] })
      .catch(() => undefined)
    this.#connect()
    onChange()
  }

  #connect(): void {
    const { transport, identity } = this.#context
    transport.become(identity, this.#dialled(), this.#roster.version)
  }

  #dialled(): readonly MemberInfo[] {
    return this.#roster.members.map((member) =>
      this.#unconfirmed.has(member.id) ? { ...member, addresses: { ...member.addresses, peer: [] } } : member
    )
  }

  #inquire(): void {
    const { clock, identity, peers, transport, hasLeader } = this.#context
    this.#cancel = clock.after(inquiryMs, () => this.#inquire())
    this.#checkDialled()
    const others = this.#dialled().filter(({ id }) => id !== identity.id)
    if (hasLeader() && others.every(({ id }) => this.isConnected(id))) return
    for (const address of [...peers.flatMap((one) => one.addresses), ...others.flatMap((one) => one.addresses.peer)]) {
      if (this.#asked.has(address)) continue
      this.#asked.add(address)
      void inquire(transport, address, {}).then((answer) => {
        this.#asked.delete(address)
        if ('peer' in answer && answer.peer.clusterId === identity.clusterId) this.#learn(answer)
      })
    }
  }

  /** Warns once if this node reaches other members, and none of them reaches it. */
  #checkDialled(): void {
    const { transport, identity, onWarning } = this.#context
    const peers = [...transport.status().values()]
    const isUndialled =
      peers.some(({ control }) => control.state === 'ready') && !peers.some((one) => one.isInboundOpen)
    this.#undialledRounds = isUndialled ? this.#undialledRounds + 1 : 0
    if (this.#undialledRounds === undialledRoundsMax)
      onWarning?.(`No other member reaches this node at ${identity.addresses.peer}. ${advertiseAdvice}`)
  }

  #learn({ peer, roster, reached = [] }: Answered): void {
    if (roster === undefined) {
      if (this.#unconfirmed.has(peer.id)) this.found(peer)
      return
    }
    if (roster.index > this.#roster.index) this.onRoster(roster)
    for (const member of roster.members) {
      if (!this.isConnected(member.id) && (member.id === peer.id || reached.includes(member.id))) this.found(member)
    }
  }
}
