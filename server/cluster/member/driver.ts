// Driver: runs a node of the Raft core. It passes inputs to the node and does the work of each Ready in the order that
// README.md requires. It has no clock and no sockets: its owner calls `tick` and `receive`, and sends the messages.
//
// 1. No message that depends on a write is sent before the write is durable. If a write or an apply fails, the driver
//    stops: nothing is acknowledged afterwards, and `onFailure` receives the error.
// 2. An append without entries, which usually only carries the commit index, waits until the end of the turn of the
//    event loop. An append with entries to the same peer replaces it, because it carries the commit index too.
// 3. Writing, applying and sending run concurrently. The next Ready is taken without waiting for them.

import type { EntryBody } from '../../../lib/internal/member.ts'
import type { RawNode } from '../raft/node.ts'
import {
  type Entry,
  type InstallSnapshot,
  type LogIndex,
  type MembershipChange,
  type MembershipEntry,
  type Message,
  type NodeId,
  none,
  type ProposeResult,
  type PeerMessage as RaftMessage,
  type ReadState,
  type Ready,
  type SoftState,
  type Status,
  type StorageAppend,
  type StorageApply,
  type Term
} from '../raft/types.ts'
import { isLong, payloadOf } from './log/entries.ts'
import type { MemberLog, StoredMembership } from './log/log.ts'
import { storedAfter } from './membership/member-list.ts'
import type { Voting } from './syncs/voting.ts'

export interface DriverEvents {
  /** Sends the messages at once. The order of the messages to each peer must be kept. */
  readonly send: (messages: readonly RaftMessage[]) => void
  /** Resolves once the peer has installed the snapshot or needs none, and rejects otherwise. */
  readonly sendSnapshot: (message: InstallSnapshot) => Promise<void>
  /** These entries are about to become visible. */
  readonly onApplying?: (entries: readonly Entry[]) => void
  /** These entries are visible, and one of them is long. `onApplied` follows when the promise has resolved. */
  readonly onLongApplied?: (entries: readonly Entry[]) => Promise<void>
  /** These entries are visible in the database. */
  readonly onApplied: (entries: readonly Entry[]) => void
  /** The tables of a snapshot have replaced the database, which now holds every entry up to `index`. */
  readonly onInstalled: (index: LogIndex) => void
  readonly onReads: (reads: readonly ReadState[]) => void
  readonly onRole: (state: SoftState) => void
  readonly onFailure: (error: Error) => void
  /** Calls back at the end of this turn of the event loop. */
  readonly atEnd: (call: () => void) => void
}

const spacingTicksMin = 2
/**
 * The time between the campaigns of two voters that have lost the same leader. If the second one is next to the leader
 * and the first one far away, the request for a vote arrives a whole round trip after the second one has noticed the
 * loss. The margin is for routes of unequal length, and for the first tick, which may come at once.
 */
const spacingOf = (roundTripTicks: number): number => Math.max(spacingTicksMin, Math.floor(1.5 * roundTripTicks) + 1)
/** A voter that has granted a pre-vote delays its own campaign by this many spacings, so that the candidate can win. */
const grantedSpacings = 3

export class Driver {
  readonly #node: RawNode
  readonly #log: MemberLog
  readonly #events: DriverEvents
  readonly #voting: Voting
  #ticks = 0
  /** The ticks in which the unfinished writes began, in ascending order. */
  readonly #writing: number[] = []
  /** The campaign that this voter has planned after the loss of its leader. It is dropped if the term changes. */
  #plannedCampaign:
    | { readonly term: Term; readonly position: number; readonly spacing: number; ticks: number }
    | undefined
  /** The latest append without entries for each peer, which is sent at the end of the turn. */
  readonly #delayedAppends = new Map<NodeId, RaftMessage>()
  /** The last snapshot that the core has accepted. */
  #restoredIndex: LogIndex = 0
  #isPumping = false
  #isStopped = false

  constructor(node: RawNode, log: MemberLog, voting: Voting, events: DriverEvents) {
    this.#voting = voting
    this.#node = node
    this.#log = log
    this.#events = events
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  get status(): Status {
    return this.#node.status()
  }

  /** The age of the oldest write that is not durable, in ticks; 0 if there is none. */
  get writingTicks(): number {
    const [oldest] = this.#writing
    return oldest === undefined ? 0 : this.#ticks - oldest
  }

  /** @see Voting.isWaiting */
  get awaitsVotes(): boolean {
    return this.#voting.isWaiting
  }

  tick(): void {
    this.#ticks++
    this.#run(() => {
      const { awaitsVotes } = this
      if (awaitsVotes) this.#node.postpone()
      this.#node.tick()
      if (!awaitsVotes) this.#tickCampaign()
    })
  }

  /** Reports time that passed without ticks, which shortens the lease. */
  addMissedTicks(ticks: number): void {
    this.#node.addMissedTicks(ticks)
  }

  receive(messages: readonly RaftMessage[]): void {
    this.#run(() => {
      for (const message of messages) this.#node.step(message)
    })
  }

  /** Resolves once the tables of the snapshot are installed or not needed, so that their files may be removed. */
  install(message: InstallSnapshot): Promise<void> {
    this.receive([message])
    return this.#log.installed()
  }

  /** Returns undefined if the driver has stopped. */
  propose(body: EntryBody): ProposeResult | undefined {
    return this.#run(() => this.#node.propose([payloadOf(body)]))
  }

  /** Requests a read and returns its id, or undefined if no leader is known. The answer may never arrive. */
  readIndex(): number | undefined {
    return this.#run(() => this.#node.readIndex())
  }

  campaign(): void {
    this.#run(() => this.#node.campaign())
  }

  /** Applies until the next change of role or term. */
  setElectionTimeout(ticks: number): void {
    this.#node.setElectionTimeout(ticks)
  }

  transferLeader(to: NodeId): void {
    this.#run(() => this.#node.transferLeader(to))
  }

  /** In the next ticks, the election timeout starts no campaign, and ends no transfer of the leadership. */
  postpone(): void {
    this.#node.postpone()
  }

  /** Lets this member lead, or prevents it from campaigning. */
  mayLead(may: boolean): void {
    this.#node.mayLead(may)
  }

  suspendAppends(peer: NodeId, isSuspended: boolean): void {
    this.#node.suspendAppends(peer, isSuspended)
  }

  /** Gives up leadership without a successor. */
  stepDown(): void {
    this.#run(() => this.#node.stepDown())
  }

  unreachable(peer: NodeId): void {
    this.#run(() => this.#node.reportUnreachable(peer))
  }

  /**
   * The process of a peer has ended. If it was the leader, its followers campaign without waiting for an election
   * timeout. All of them notice the loss at the same moment and would split the votes, so they campaign in the order of
   * their ids. `roundTripTicks` is the time to the farthest voter and back.
   */
  lost(peer: NodeId, roundTripTicks = 0): void {
    this.#run(() => {
      this.#node.reportUnreachable(peer)
      const { id, leader, term, membership } = this.#node.status()
      if (leader !== peer) return
      this.#node.forgetLeader()
      const before = membership.voters.filter((voter) => voter !== peer && voter < id).length
      const spacing = spacingOf(roundTripTicks)
      if (before === 0) this.#node.campaign()
      else this.#plannedCampaign = { term, position: before, spacing, ticks: before * spacing }
    })
  }

  get isChangingMembership(): boolean {
    return this.#node.isChangingMembership
  }

  proposeMembership(change: MembershipChange): ProposeResult | undefined {
    return this.#run(() => this.#node.proposeMembership(change))
  }

  readonly #applyMembership = (entry: MembershipEntry, stored: StoredMembership): StoredMembership => {
    // While the entry waited, the core may have accepted a later snapshot with its membership.
    if (entry.index > this.#restoredIndex) this.#run(() => this.#node.applyMembership(entry.change))
    return storedAfter(stored, entry)
  }

  /** Stops the driver. Work in progress ends without effect. */
  stop(): void {
    this.#isStopped = true
  }

  #delayCampaign(): void {
    const planned = this.#plannedCampaign
    if (planned === undefined) return
    // The voters keep their order, for the case that the candidate's disk hangs.
    planned.ticks = Math.max(planned.ticks, (grantedSpacings + planned.position - 1) * planned.spacing)
  }

  #tickCampaign(): void {
    const planned = this.#plannedCampaign
    if (planned === undefined || --planned.ticks > 0) return
    this.#plannedCampaign = undefined
    const { term, leader, role } = this.#node.status()
    if (term === planned.term && leader === none && role === 'follower') this.#node.campaign()
  }

  #run<Result>(work: () => Result): Result | undefined {
    if (this.#isStopped) return undefined
    try {
      const result = work()
      this.#pump()
      return result
    } catch (error) {
      this.#fail(error)
      return undefined
    }
  }

  #pump(): void {
    if (this.#isPumping) return
    this.#isPumping = true
    try {
      while (!this.#isStopped && this.#node.hasReady()) this.#process(this.#node.ready())
    } finally {
      this.#isPumping = false
    }
  }

  #process({ softState, messages, append, apply, reads }: Ready): void {
    if (softState !== undefined) {
      this.#voting.leaderChanged(softState.leader)
      this.#events.onRole(softState)
    }
    this.#send(messages)
    if (append !== undefined) this.#append(append)
    if (apply !== undefined) {
      const { entries } = apply
      this.#events.onApplying?.(entries)
      const afterwards = entries.some(isLong) ? async () => this.#events.onLongApplied?.(entries) : undefined
      this.#after(this.#log.apply(entries, this.#applyMembership, afterwards), () => this.#applied(apply))
    }
    if (reads.length > 0) this.#events.onReads(reads)
  }

  /** Writes become durable in the order of the calls. One without responses ends earlier, because it needs no sync. */
  #append(append: StorageAppend): void {
    if (append.snapshot !== undefined) this.#restoredIndex = append.snapshot.index
    const tick = this.#ticks
    this.#writing.push(tick)
    const isVote = this.#voting.writing(append)
    this.#after(this.#log.append(append), () => {
      this.#writing.splice(this.#writing.indexOf(tick), 1)
      if (isVote) this.#voting.written()
      this.#deliver(append)
      if (append.snapshot !== undefined) this.#events.onInstalled(append.snapshot.index)
    })
  }

  #after(work: Promise<void>, then: () => void): void {
    work.then(
      () => void this.#run(then),
      (error: unknown) => this.#fail(error)
    )
  }

  #deliver({ responses }: StorageAppend): void {
    const others: RaftMessage[] = []
    const { id } = this.#node.status()
    for (const response of responses) {
      if (response.kind === 'preVoteResponse' && response.to !== id && !response.reject) this.#delayCampaign()
      if (response.to === id) this.#node.step(response as Message)
      else others.push(response as RaftMessage)
    }
    this.#send(others)
  }

  #applied({ entries, response }: StorageApply): void {
    this.#node.step(response)
    this.#events.onApplied(entries)
  }

  #send(messages: readonly RaftMessage[]): void {
    const sent: RaftMessage[] = []
    for (const message of messages) {
      if (message.kind === 'snapshot') this.#sendSnapshot(message)
      else if (message.kind === 'append' && message.entries.length === 0) this.#delayAppend(message)
      else {
        if (message.kind === 'append') this.#delayedAppends.delete(message.to)
        sent.push(message)
      }
    }
    if (sent.length > 0) this.#events.send(sent)
  }

  #delayAppend(message: RaftMessage): void {
    if (this.#delayedAppends.size === 0) this.#events.atEnd(() => this.#sendDelayed())
    this.#delayedAppends.set(message.to, message)
  }

  #sendDelayed(): void {
    const delayed = [...this.#delayedAppends.values()]
    this.#delayedAppends.clear()
    if (delayed.length > 0 && !this.#isStopped) this.#events.send(delayed)
  }

  #sendSnapshot(message: InstallSnapshot): void {
    const report = (arrived: boolean) => void this.#run(() => this.#node.reportSnapshot(message.to, arrived))
    this.#events.sendSnapshot(message).then(
      () => report(true),
      () => report(false)
    )
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#events.onFailure(error as Error)
  }
}
