// An introduction is the part of a handshake or discovery response in which a member states what it has and what it
// reaches. The other side compares it with its own state before it takes a message, an address or a member list, which
// keeps copies out.
//
// 1. An objection changes nothing, and the node dials again. So one that rests on a stale connection only delays it.
// 2. The introduction of a node at a new address, or of a removed member, never stops this member.
import { createHash } from 'node:crypto'
import type { LogIndex, NodeId, Term } from '../../raft/types.ts'
import type { Welcome } from '../../transport/handshake.ts'
import type { Identity, MemberInfo } from '../../transport/identity.ts'
import { type Acknowledgements, isAcknowledgement } from './acknowledgements.ts'
import type { Acknowledgement } from './peers.ts'
import { divergenceOf, hasLostEntries, isTermHistory, type TermHistory } from './term-history.ts'

/** Addresses are hashed, so that those of 64 members fit into a handshake. */
interface Introduction {
  readonly incarnation: number
  readonly term: Term
  readonly lastIndex: LogIndex
  readonly memberListIndex: LogIndex
  readonly history: TermHistory
  /** The members to which the sender is connected, with their addresses. */
  readonly reached: readonly (readonly [NodeId, string])[]
  /** Whether the sender encrypts its files. */
  readonly isEncrypted: boolean
  /** What the sender knows of the recipient. */
  readonly address?: string | undefined
  readonly acknowledged?: Acknowledgement | undefined
}

export interface IntroductionsContext {
  readonly identity: Identity
  readonly incarnation: number
  readonly isEncrypted: boolean
  readonly acknowledgements: Acknowledgements
  readonly status: () => { readonly term: Term; readonly lastIndex: LogIndex }
  readonly members: () => readonly MemberInfo[]
  readonly memberListIndex: () => LogIndex
  readonly wasRemoved: (id: NodeId) => boolean
  /** The handshake of the open connection to a member. */
  readonly welcomeOf: (id: NodeId) => Welcome | undefined
  readonly leader: () => NodeId
  /** Whether this node has started at a new address, and has not had a leader since. */
  readonly isArriving: () => boolean
}

const addressOf = ({ addresses }: MemberInfo): string =>
  createHash('sha256').update(String(addresses.peer)).digest('base64url').slice(0, 8)

export function parseIntroduction(text = ''): Introduction | undefined {
  try {
    const introduction = JSON.parse(text) as Introduction
    const { incarnation, term, lastIndex, memberListIndex, history, reached, acknowledged } = introduction
    const isValid =
      [incarnation, term, lastIndex, memberListIndex].every(Number.isSafeInteger) &&
      isTermHistory(history) &&
      reached.every(Array.isArray) &&
      (acknowledged === undefined || isAcknowledgement(acknowledged))
    return isValid ? introduction : undefined
  } catch {
    return undefined
  }
}

export class Introductions {
  readonly #context: IntroductionsContext

  constructor(context: IntroductionsContext) {
    this.#context = context
  }

  introductionFor(recipient: NodeId): string {
    const { incarnation, isEncrypted, acknowledgements, status, members, memberListIndex, welcomeOf } = this.#context
    const { term, lastIndex } = status()
    const known = members().find(({ id }) => id === recipient)
    const reached = members()
      .flatMap(({ id }) => welcomeOf(id)?.identity ?? [])
      .map((one) => [one.id, addressOf(one)] as const)
    const ofRecipient = { address: known && addressOf(known), acknowledged: acknowledgements.of(recipient) }
    const ofLog = { term, lastIndex, memberListIndex: memberListIndex(), history: acknowledgements.history }
    const introduction: Introduction = { incarnation, isEncrypted, ...ofLog, reached, ...ofRecipient }
    return JSON.stringify(introduction)
  }

  /** Whether a member encrypts its files; undefined if it is not connected. */
  isEncrypted(id: NodeId): boolean | undefined {
    const { identity, isEncrypted, welcomeOf } = this.#context
    return id === identity.id ? isEncrypted : parseIntroduction(welcomeOf(id)?.introduction)?.isEncrypted
  }

  /** Returns why the node must not take part, if so. Stops this member if it turns out to be an old copy. */
  objectionTo(peer: Identity, text: string | undefined): string | undefined {
    const { identity, acknowledgements, members, status, leader, isArriving, welcomeOf } = this.#context
    const introduction = parseIntroduction(text)
    if (introduction === undefined || peer.clusterId !== identity.clusterId) return undefined
    const node = `Node "${peer.name}" at ${peer.addresses.peer}`
    if ((parseIntroduction(welcomeOf(peer.id)?.introduction) ?? introduction).incarnation !== introduction.incarnation)
      return `${node} is connected already as another process. If both keep running, stop the one on the copied disk.`
    const known = members().find(({ id }) => id === peer.id)
    const knowsOwnAddress = introduction.address === addressOf(identity)
    // An unknown node has joined since if its member list is newer. Otherwise it was removed or replaced.
    const hasNewerList = introduction.memberListIndex > this.#context.memberListIndex()
    // An id never returns, so such a list is from before a restore of the cluster.
    if (hasNewerList && this.#context.wasRemoved(peer.id))
      return `${node} was removed from the cluster. Stop it, save its data with "varve checkpoint", and empty its directory.`
    const isInPlace = known === undefined ? knowsOwnAddress && hasNewerList : addressOf(known) === addressOf(peer)
    const index = divergenceOf(acknowledgements.history, introduction.history)
    if (index !== undefined) {
      if (isInPlace && this.#isOutdated(peer.id, introduction, index)) acknowledgements.stopDiverged(peer.id, index)
      return (
        `${node} and node "${identity.name}" have committed different entries from ${index} on: one of them has run ` +
        'with old or copied disks. Stop that one, save its data with "varve checkpoint", and empty its directory.'
      )
    }
    // A learner never campaigns, so it remembers a leader that has fallen silent.
    const hasLeader = leader() === identity.id || welcomeOf(leader()) !== undefined
    // While this member has a leader, its own cluster has no majority for a later one.
    const hasLaterLeader = hasLeader && introduction.history.some(({ term }) => term > status().term)
    if (this.#reachesCopy(introduction) || (hasLaterLeader && !(isInPlace && knowsOwnAddress))) {
      return `${node} and node "${identity.name}" follow different copies of the cluster. Give a copy only its own nodes as peers.`
    }
    if (isInPlace && introduction.acknowledged !== undefined && (knowsOwnAddress || isArriving()))
      acknowledgements.check(introduction.acknowledged)
    const { term = 0, index: lastIndex = 0 } = acknowledgements.of(peer.id) ?? {}
    if (isInPlace || (introduction.term >= term && introduction.lastIndex >= lastIndex)) return undefined
    return `${node} has an old copy of the member's directory. Stop it, or use "varve cluster replace ${peer.name}".`
  }

  #reachesCopy({ reached }: Introduction): boolean {
    const { identity, welcomeOf } = this.#context
    return reached.some(([id, address]) => {
      const own = id === identity.id ? identity : welcomeOf(id)?.identity
      return own !== undefined && addressOf(own) !== address
    })
  }

  /** Of two members that have diverged at `index`, the old copy is the one that has taken part in both histories. */
  #isOutdated(peer: NodeId, { history, acknowledged, address }: Introduction, index: LogIndex): boolean {
    const { acknowledgements, identity } = this.#context
    if (hasLostEntries(acknowledgements.history, history)) return true
    if (hasLostEntries(history, acknowledgements.history) || address !== addressOf(identity)) return false
    return (acknowledged?.index ?? 0) >= index && (acknowledgements.of(peer)?.index ?? 0) < index
  }
}
