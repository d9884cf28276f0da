// RawNode is the public interface of the core. It owns the state of one node and passes each call to the function that
// handles it.

import { checkedConfig } from './config.ts'
import { campaignNow } from './election.ts'
import { forgetLeader } from './follower.ts'
import { invariant } from './invariant.ts'
import { reportSnapshot, reportUnreachable } from './leader.ts'
import { applyMembership, restoreMembership } from './members.ts'
import { propose } from './proposals.ts'
import { Raft } from './raft.ts'
import { requestRead } from './reading.ts'
import { ReadyMaker } from './ready.ts'
import { becomeFollower } from './roles.ts'
import { step, transferLeader } from './step.ts'
import { tick } from './ticks.ts'
import {
  type HardState,
  type LogStorage,
  type Membership,
  type MembershipChange,
  type Message,
  type NodeId,
  none,
  type Payload,
  type ProposeResult,
  type RaftConfig,
  type RaftNode,
  type Ready,
  type Status,
  type StepFault
} from './types.ts'

export class RawNode implements RaftNode {
  readonly #raft: Raft
  readonly #ready: ReadyMaker

  /** Starts or restarts the node from the state in the storage. */
  constructor(config: RaftConfig, storage: LogStorage) {
    const settings = checkedConfig(config)
    const raft = new Raft(settings, storage)
    const { hardState, membership } = storage.initialState()
    restoreMembership(raft, membership)
    if (hardState !== undefined) restoreHardState(raft, hardState)
    if (settings.applied > raft.log.applied) {
      raft.log.commitTo(settings.applied)
      raft.log.appliedTo(settings.applied, 0)
    }
    becomeFollower(raft, raft.term, none)
    raft.mayOweLease = settings.reads === 'lease' && raft.term > 0
    this.#raft = raft
    this.#ready = new ReadyMaker(raft)
  }

  tick(): void {
    this.#raft.log.isUnreadable = false
    tick(this.#raft)
  }

  addMissedTicks(ticks: number): void {
    this.#raft.reads.pass(ticks)
  }

  /** Lets the node lead, or prevents it from campaigning. A leader continues until `stepDown` or a transfer. */
  mayLead(may: boolean): void {
    this.#raft.isBarred = !may
  }

  /**
   * Keeps the node from starting a campaign or aborting a leadership transfer, for up to about an election timeout. The
   * caller repeats this with each tick for as long as it has to wait. Votes, quorum checks and leases are not affected.
   */
  postpone(): void {
    this.#raft.postpone()
  }

  /** Stops or resumes the appends to a peer that cannot store them. It still gets heartbeats and snapshots. */
  suspendAppends(id: NodeId, isSuspended: boolean): void {
    if (isSuspended) this.#raft.suspendedAppends.add(id)
    else this.#raft.suspendedAppends.delete(id)
  }

  /** Gives up leadership without a successor. */
  stepDown(): void {
    if (this.#raft.role === 'leader') becomeFollower(this.#raft, this.#raft.term, none)
  }

  step(message: Message): StepFault | undefined {
    return step(this.#raft, message)
  }

  propose(payloads: readonly Payload[]): ProposeResult {
    invariant(payloads.length > 0, 'a proposal needs a payload')
    return propose(
      this.#raft,
      payloads.map((payload) => ({ kind: 'normal', payload }))
    )
  }

  proposeMembership(change: MembershipChange): ProposeResult {
    return propose(this.#raft, [{ kind: 'membership', change }])
  }

  /** On the leader: whether the log may hold a membership change that is not applied yet. */
  get isChangingMembership(): boolean {
    return this.#raft.pendingMembershipIndex > this.#raft.log.applied
  }

  applyMembership(change: MembershipChange): Membership {
    return applyMembership(this.#raft, change)
  }

  hasReady(): boolean {
    return this.#ready.hasReady()
  }

  ready(): Ready {
    return this.#ready.make()
  }

  readIndex(): number | undefined {
    return requestRead(this.#raft)
  }

  campaign(): void {
    campaignNow(this.#raft)
  }

  transferLeader(to: NodeId): void {
    transferLeader(this.#raft, to)
  }

  forgetLeader(): void {
    forgetLeader(this.#raft)
  }

  reportUnreachable(id: NodeId): void {
    reportUnreachable(this.#raft, id)
  }

  reportSnapshot(id: NodeId, arrived: boolean): void {
    reportSnapshot(this.#raft, id, arrived)
  }

  status(): Status {
    const { id, role, log, tracker, transferee, hardState, softState } = this.#raft
    return {
      id,
      term: hardState.term,
      vote: hardState.vote,
      commit: hardState.commit,
      role,
      leader: softState.leader,
      applied: log.applied,
      lastIndex: log.lastIndex(),
      transferee,
      membership: tracker.membership,
      progress: role === 'leader' ? tracker.peers.map((peer) => peer.status()) : []
    }
  }

  setElectionTimeout(ticks: number): void {
    this.#raft.electionTimeout = ticks
  }
}

// The saved commit index may be older than the log's first entry or the last applied one. That is no error: truncated
// and applied entries are committed anyway.
function restoreHardState(raft: Raft, { term, vote, commit }: HardState): void {
  raft.log.commitTo(commit)
  raft.term = term
  raft.vote = vote
}
