// The reads that wait until a quorum has confirmed that this node still leads, and the leader's lease.
//
// Heartbeats are sent in numbered rounds; a number is used once in a term. Each read waits for a round that began when
// the read was requested or later. Once a quorum has answered that round or a later one, this node was the leader when
// the read was requested, so the commit index of that moment is not stale. Every attempt of a read is queued
// separately, because responses to an earlier attempt prove nothing for it.
//
// A round that begins for a read goes only to as many peers as a quorum needs, and prefers those that answered the
// latest round first: each heartbeat wakes one process on the peer and its response wakes this one, which is most of
// the cost of a read. If one of these peers is silent, the regular heartbeat round, which goes to all peers, asks the
// others. A request from a follower counts as that follower's response, because it shows that the follower was in the
// leader's term after the read began. For example, the leader of three voters asks one follower for a read of its own,
// and none for the read of a follower.
//
// The lease: a voter that has answered a round votes for no other candidate until an election timeout has passed. The
// node therefore is the only leader for almost an election timeout from the tick in which the newest confirmed round
// began. The lease is one tick shorter, because events happen at any time within a tick on either side, and a tenth
// shorter, because clocks run at different speeds. A leadership transfer ends the lease for the rest of the term: the
// transfer target is elected without waiting for it.

import { jointIndex, majorityOf } from './quorum.ts'
import type { LogIndex, Membership, NodeId } from './types.ts'

export interface ReadRequest {
  readonly id: number
  /** The node that requested the read. */
  readonly from: NodeId
  /** True if that node was in this term when it requested the read. */
  readonly isOfTerm: boolean
}

export interface ConfirmedRead extends ReadRequest {
  readonly index: LogIndex
}

interface WaitingRead extends ConfirmedRead {
  readonly round: number
}

const clockShare = 0.9
const nothing: readonly never[] = []

export class Reads {
  readonly #own: NodeId
  readonly #keepsLease: boolean
  readonly #leaseTicks: number
  /** Reads that were requested before an entry of this term was committed. */
  #deferred: ReadRequest[] = []
  #waiting: WaitingRead[] = []
  #answered = new Map<NodeId, number>()
  #round = 0
  #isRoundOpen = false
  #ticks = 0
  // The ticks in which the rounds began that no quorum has answered yet.
  #begun: { readonly round: number; readonly tick: number }[] = []
  #leaseTick: number | undefined
  #isLeaseBroken = false

  constructor(own: NodeId, electionTicks: number, keepsLease: boolean) {
    this.#own = own
    this.#keepsLease = keepsLease
    this.#leaseTicks = Math.floor((electionTicks - 1) * clockShare) - 1
  }

  /**
   * True while the heartbeats of the current round are not sent yet: a read requested now may rely on their responses.
   */
  get isRoundOpen(): boolean {
    return this.#isRoundOpen
  }

  get hasLease(): boolean {
    return !this.#isLeaseBroken && this.#leaseTick !== undefined && this.#ticks - this.#leaseTick <= this.#leaseTicks
  }

  /** A term begins or ends for this node. All reads are dropped, and their requesters must ask again. */
  reset(): void {
    this.#deferred = []
    this.#waiting = []
    this.#answered.clear()
    this.#round = 0
    this.#isRoundOpen = false
    this.#ticks = 0
    this.#begun = []
    this.#leaseTick = undefined
    this.#isLeaseBroken = false
  }

  tick(): void {
    this.#ticks++
  }

  /** Counts time that passed without ticks, so that the lease expires on time. */
  pass(ticks: number): void {
    this.#ticks += ticks
  }

  beginRound(): number {
    this.#round++
    this.#isRoundOpen = true
    if (this.#keepsLease) this.#begun.push({ round: this.#round, tick: this.#ticks })
    return this.#round
  }

  /** Called when the heartbeats of the current round are sent. */
  closeRound(): void {
    this.#isRoundOpen = false
  }

  breakLease(): void {
    this.#isLeaseBroken = true
  }

  defer(request: ReadRequest): void {
    this.#deferred.push(request)
  }

  takeDeferred(): readonly ReadRequest[] {
    const deferred = this.#deferred
    if (deferred.length > 0) this.#deferred = []
    return deferred
  }

  wait({ id, from, isOfTerm }: ReadRequest, index: LogIndex): void {
    this.#waiting.push({ id, from, isOfTerm, index, round: this.#round })
  }

  answer(from: NodeId, round: number): void {
    if (round <= (this.#answered.get(from) ?? 0)) return
    // Inserting the entry again keeps the map in the order in which the peers answered.
    this.#answered.delete(from)
    this.#answered.set(from, round)
  }

  /** Tells whether the requesting node and this node are a quorum by themselves. */
  isConfirmedByRequester({ from, isOfTerm }: ReadRequest, membership: Membership): boolean {
    return isOfTerm && jointIndex(membership, (id) => (id === this.#own || id === from ? 1 : 0)) > 0
  }

  /** Returns the peers that form a quorum with this node and answer fastest; undefined if all peers must be asked. */
  quickestQuorum({ voters, votersOutgoing }: Membership): ReadonlySet<NodeId> | undefined {
    if (votersOutgoing.length > 0) return undefined
    const others = voters.filter((id) => id !== this.#own)
    const arrivals = [...this.#answered.keys()]
    const round = (id: NodeId) => this.#answered.get(id) ?? 0
    others.sort((a, b) => round(b) - round(a) || arrivals.indexOf(a) - arrivals.indexOf(b))
    return new Set(others.slice(0, majorityOf(voters.length) - (voters.length - others.length)))
  }

  /** Removes and returns the reads that are confirmed, in the order in which they were requested. */
  takeConfirmed(membership: Membership): readonly ConfirmedRead[] {
    const confirmed = jointIndex(membership, (id) => (id === this.#own ? this.#round : this.#answered.get(id)))
    let begun = 0
    for (const { round, tick } of this.#begun) {
      if (round > confirmed) break
      this.#leaseTick = tick
      begun++
    }
    if (begun > 0) this.#begun = this.#begun.slice(begun)
    let count = 0
    for (const { round } of this.#waiting) {
      if (round > confirmed) break
      count++
    }
    return count === 0 ? nothing : this.#waiting.splice(0, count)
  }
}
