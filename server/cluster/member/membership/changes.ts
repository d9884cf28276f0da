// MembershipChanges: the leader proposes the steps of rules.ts, one at a time. All that remains to be done follows from
// the member list, so the next leader continues where this one stops.

import type { Member } from '../../../../lib/internal/member.ts'
import { oldestServedVersion } from '../../../base/peers/served-version.ts'
import { noLeaderTexts } from '../../../base/protocol/not-executed.ts'
import { ChangeRefused, type InvitationRequest, type MembershipControl } from '../../../base/topology/membership.ts'
import { StoreError } from '../../../core/store/store.ts'
import { isJoint } from '../../raft/membership.ts'
import type { Entry, LogIndex, NodeId } from '../../raft/types.ts'
import type { MemberInfo } from '../../transport/identity.ts'
import type { Driver } from '../driver.ts'
import type { Leadership } from '../leadership.ts'
import { Proposals } from '../writes/proposals.ts'
import { changeTo, memberListOf, withAddresses } from './member-list.ts'
import type { Peers } from './peers.ts'
import * as rules from './rules.ts'

export interface ChangesContext {
  readonly member: Member
  readonly driver: Driver
  readonly leadership: Leadership
  readonly peers: Peers
  readonly electionTicks: number
  /** How long the syncs take that a commit waits for. */
  readonly syncTicks: () => number
  /** Join tokens expire by log time. */
  readonly time: { readonly isSet: boolean; nowMs(): number }
}

interface Request {
  readonly rule: (situation: rules.Situation) => rules.Step
  readonly resolve: (applied: Promise<void>) => void
  readonly reject: (error: unknown) => void
}

/** A leaving member that is online stays for this long, so that its server can move its clients to other members. */
const leavingTicks = 60

export class MembershipChanges implements MembershipControl {
  readonly #context: ChangesContext
  readonly #proposals = new Proposals()
  readonly addressChanges = new AddressChanges()
  readonly #requests: Request[] = []
  /** A learner has caught up if it gets all entries up to `index` within an election timeout. */
  #round: { readonly index: LogIndex; ticks: number } | undefined
  #isFlushing = false
  #leaving: { readonly id: NodeId; ticks: number } | undefined

  constructor(context: ChangesContext) {
    this.#context = context
  }

  invite(request: InvitationRequest): Promise<void> {
    return this.#request((situation) => rules.invite(situation, request))
  }

  remove(name: string): Promise<void> {
    return this.#request((situation) => rules.beginRemoval(situation, name))
  }

  promote(name: string): Promise<void> {
    return this.#request((situation) => rules.promote(situation, name))
  }

  finalize(isForced: boolean): Promise<void> {
    return this.#request((situation) => rules.finalize(situation, isForced))
  }

  /** Goes before all other changes, which wait for it. @see VersionRaise */
  async raiseVersion(): Promise<void> {
    if (this.#isIdle()) await this.#propose(rules.raiseVersion(this.#situation()))
  }

  /**
   * Handles the request of a node to join. The node repeats it until it finds its id in the member list, or is refused.
   * `objection` is only asked about a node that the rules admit.
   */
  admit(
    node: rules.Applicant,
    token: string | undefined,
    objection?: () => rules.Verdict | undefined
  ): rules.Verdict | undefined {
    if (!this.#mayPropose()) return undefined
    const situation = this.#situation()
    if (situation.memberList.members.some(({ id }) => id === node.id)) return undefined
    const outcome = rules.admit(situation, node, token)
    if ('sentence' in outcome) return outcome
    const verdict = objection?.()
    if (verdict === undefined) this.#attempt(outcome)
    return verdict
  }

  tick(): void {
    if (!this.#context.leadership.isReady) return
    const { electionTicks, syncTicks } = this.#context
    if (this.#round !== undefined && ++this.#round.ticks > electionTicks + 2 * syncTicks()) this.#round = undefined
    if (!this.#mayPropose()) return
    const request = this.#requests.shift()
    if (request === undefined) {
      if (!this.#recordMoves()) this.#advanceLearners()
      return
    }
    try {
      request.resolve(this.#propose(request.rule(this.#situation())))
    } catch (error) {
      request.reject(error)
    }
  }

  entriesApplied(entries: readonly Entry[]): void {
    this.#proposals.applied(entries)
  }

  leadershipLost(): void {
    this.#round = undefined
    this.#proposals.leadershipLost()
    for (const { reject } of this.#requests.splice(0)) reject(leaderChanged())
  }

  #request(rule: Request['rule']): Promise<void> {
    const { leadership, driver } = this.#context
    if (!leadership.isLeader || driver.isStopped) return Promise.reject(leaderChanged())
    return new Promise((resolve, reject) => this.#requests.push({ rule, resolve, reject }))
  }

  #mayPropose(): boolean {
    const { member, time } = this.#context
    return this.#isIdle() && time.isSet && memberListOf(member.applied.membership).version >= oldestServedVersion
  }

  #isIdle(): boolean {
    const { leadership, driver } = this.#context
    return leadership.isReady && !driver.isChangingMembership && !isJoint(driver.status.membership)
  }

  #situation(): rules.Situation {
    const { member, driver, peers } = this.#context
    const { id: leader, membership } = driver.status
    return {
      leader,
      voters: membership.voters,
      memberList: memberListOf(member.applied.membership),
      nowMs: this.#context.time.nowMs(),
      isOnline: (id) => id === leader || peers.isConnected(id),
      versionOf: (id) => peers.versionOf(id),
      releaseOf: (id) => peers.releaseOf(id),
      isRefused: (id) => peers.isRefused(id)
    }
  }

  /** Returns whether it has proposed a member list with new addresses. */
  #recordMoves(): boolean {
    const { member, leadership, peers } = this.#context
    const memberList = memberListOf(member.applied.membership)
    const moved = this.addressChanges.confirmed(leadership.leader, memberList.members, peers.members())
    if (moved.length > 0) this.#attempt({ memberList: withAddresses(memberList, moved), changes: [] })
    return moved.length > 0
  }

  #advanceLearners(): void {
    const { learners } = this.#context.driver.status.membership
    if (learners.length === 0) return
    this.#flushFor(learners)
    const situation = this.#situation()
    const { memberList } = situation
    const candidates = memberList.members.filter(({ id }) => learners.includes(id))
    const leaving = candidates.find(({ standing }) => standing === 'leaving')
    const ready = candidates.find(
      ({ id, standing }) => standing === undefined && this.#hasCaughtUp(id, memberList.index)
    )
    if (leaving !== undefined && this.#hasLeft(leaving.id)) this.#attempt(rules.endRemoval(situation, leaving))
    else if (ready !== undefined) this.#attempt({ memberList, changes: [{ kind: 'voter', id: ready.id }] })
  }

  #hasLeft(id: NodeId): boolean {
    if (this.#leaving?.id !== id) this.#leaving = { id, ticks: 0 }
    return ++this.#leaving.ticks > leavingTicks || !this.#context.peers.isConnected(id)
  }

  #hasCaughtUp(id: NodeId, memberListIndex: LogIndex): boolean {
    const { driver, peers } = this.#context
    const { commit, progress } = driver.status
    this.#round ??= { index: commit, ticks: 0 }
    const match = progress.find((peer) => peer.id === id)?.match ?? 0
    return peers.isConnected(id) && match >= Math.max(this.#round.index, memberListIndex)
  }

  /** A learner accepts only a snapshot whose membership names it. */
  #flushFor(learners: readonly NodeId[]): void {
    const { member } = this.#context
    const { members } = memberListOf(member.flushed.membership)
    if (this.#isFlushing || learners.every((learner) => members.some(({ id }) => id === learner))) return
    this.#isFlushing = true
    const end = (): void => {
      this.#isFlushing = false
    }
    member.flush().then(end, end)
  }

  /** Proposes a step that is tried again if it fails. */
  #attempt(step: rules.Step): void {
    this.#propose(step).catch(() => undefined)
  }

  async #propose({ memberList, changes }: rules.Step): Promise<void> {
    const { driver } = this.#context
    const result = driver.proposeMembership(changeTo(memberList, changes))
    if (driver.isStopped) throw new StoreError('OUTCOME_UNKNOWN', 'This member failed during the change.')
    if (result?.status !== 'appended')
      throw new ChangeRefused('The leader is overloaded or is handing over. Try again.')
    await this.#proposals.wait(result.lastIndex)
  }
}

const leaderChanged = (): StoreError => new StoreError('NO_LEADER', noLeaderTexts.changed)

/**
 * Tells the leader which new addresses of members it may record in the member list. The recorded address lets a node
 * return without a token, so an old copy of a directory must not change it. A member has really moved once it answers a
 * heartbeat from its new address, because an old copy takes no Raft message (acknowledgements.ts).
 */
class AddressChanges {
  /** The members whose present address differs from the recorded one. */
  readonly #changes = new Map<NodeId, { readonly address: string; hasAnswered: boolean }>()

  /** A member has answered a heartbeat. */
  answered(id: NodeId): void {
    const change = this.#changes.get(id)
    if (change !== undefined) change.hasAnswered = true
  }

  /** Returns the members that have moved, with their present addresses. */
  confirmed(leader: NodeId, recorded: readonly MemberInfo[], present: readonly MemberInfo[]): MemberInfo[] {
    const moved = present.filter(({ id, addresses }) =>
      recorded.some((one) => one.id === id && String(one.addresses.peer) !== String(addresses.peer))
    )
    for (const id of this.#changes.keys()) if (!moved.some((one) => one.id === id)) this.#changes.delete(id)
    for (const { id, addresses } of moved) {
      const address = String(addresses.peer)
      if (this.#changes.get(id)?.address !== address) this.#changes.set(id, { address, hasAnswered: id === leader })
    }
    return moved.filter(({ id }) => this.#changes.get(id)?.hasAnswered)
  }
}
