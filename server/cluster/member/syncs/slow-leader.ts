// SlowLeader: hands the leadership to a voter whose disk has been clearly better for some time. A leader answers a write
// only after its own sync, so its disk delays all clients even if a majority is quicker.
//
// 1. A disk is clearly better if its longest recent sync took at most half of the leader's usual or running one.
// 2. Meanwhile the leader proposes empty entries, so that both figures are measured although no client writes.
// 3. A member that was slow itself in the last minute has to be better for longer, and that time doubles when
//    one slow leader follows another. So the leadership does not chase slowness that varies, or that comes with the load
//    of a leader. A hung disk is left regardless.

import { type NodeId, none, type ProgressStatus, type Status } from '../../raft/types.ts'
import type { Driver } from '../driver.ts'
import type { Leadership } from '../leadership.ts'
import { type SyncReports, worstMsOf } from './sync-reports.ts'

export interface SlowLeaderContext {
  readonly id: NodeId
  readonly driver: Driver
  readonly leadership: Leadership
  readonly reports: SyncReports
  readonly electionMs: number
  readonly tickMs: number
  readonly nowMs: () => number
  readonly proposeEmpty: () => void
  /** @see rankSuccessors */
  readonly successors: () => readonly ProgressStatus[]
  /** Begins a planned handover (writes/handover.ts). */
  readonly handOver: (to: NodeId) => void
  readonly onHandover: (to: NodeId, syncMs: number) => void
}

/** For how long the other disk has to be better, if the leader's syncs take an election timeout. */
const urgentMs = 2_000
/** The same for shorter syncs, and for a member that was slow lately. */
const patientMs = 10_000
const latelyMs = 60_000
/** The time doubles after this many slow leaders, and with each further one, up to `doublingsMax` times. */
const slowLeadersMax = 3
const doublingsMax = 5
/** The slow leaders are forgotten once there has been none for this long. */
const forgottenMs = 600_000
const probeEveryMs = 400

export class SlowLeader {
  readonly #context: SlowLeaderContext
  readonly #betterSinceMs = new Map<NodeId, number>()
  /** When each peer was last slow, or was offered the leadership. */
  readonly #doubtedMs = new Map<NodeId, number>()
  #probedMs = 0
  /** The number of terms whose leader was slow, and the last of them. */
  #slowLeaders = { count: 0, term: 0, atMs: 0 }

  constructor(context: SlowLeaderContext) {
    this.#context = context
  }

  tick(): void {
    const { id: ownId, driver, leadership, reports, electionMs, tickMs } = this.#context
    const { status } = driver
    const nowMs = this.#context.nowMs()
    const slowMs = electionMs / 4
    this.#remember(status, slowMs, nowMs)
    const { usualMs = 0, pendingMs = 0 } = reports.of(ownId) ?? {}
    // A write takes two syncs at most, unless it hangs at another step.
    const waitedMs = Math.max(pendingMs, (driver.writingTicks * tickMs) / 2)
    const ownMs = Math.max(usualMs, waitedMs)
    if (!leadership.isLeader || leadership.isHolding || status.transferee !== none || ownMs < slowMs) {
      this.#betterSinceMs.clear()
      return
    }
    const successor = this.#chooseSuccessor(ownMs, waitedMs >= patientMs + 2 * usualMs, nowMs)
    if (successor === undefined) {
      this.#probe(nowMs)
      return
    }
    this.#betterSinceMs.clear()
    this.#doubtedMs.set(successor, nowMs)
    this.#context.onHandover(successor, ownMs)
    // A planned handover waits for the accepted writes, which a hung disk would not finish.
    if (waitedMs >= Math.max(electionMs, 4 * usualMs)) driver.transferLeader(successor)
    else this.#context.handOver(successor)
  }

  #remember({ membership, leader, term }: Status, slowMs: number, nowMs: number): void {
    if (nowMs - this.#slowLeaders.atMs > forgottenMs) this.#slowLeaders.count = 0
    for (const [id, atMs] of this.#doubtedMs) if (nowMs - atMs > latelyMs) this.#doubtedMs.delete(id)
    for (const id of membership.voters) {
      const { usualMs = 0, pendingMs = 0 } = this.#context.reports.of(id) ?? {}
      // A leader may hand over before its usual time has changed.
      if (usualMs < slowMs && (id !== leader || pendingMs < this.#context.electionMs)) continue
      this.#doubtedMs.set(id, nowMs)
      if (id === leader && term > this.#slowLeaders.term)
        this.#slowLeaders = { count: this.#slowLeaders.count + 1, term, atMs: nowMs }
    }
  }

  #chooseSuccessor(ownMs: number, isHung: boolean, nowMs: number): NodeId | undefined {
    const { electionMs } = this.#context
    const doublings = isHung ? 0 : Math.min(Math.max(0, this.#slowLeaders.count - slowLeadersMax), doublingsMax)
    const proven = this.#context.successors().filter((peer) => {
      if (!this.#isBetter(peer, ownMs)) {
        this.#betterSinceMs.delete(peer.id)
        return false
      }
      const sinceMs = this.#betterSinceMs.get(peer.id) ?? nowMs
      this.#betterSinceMs.set(peer.id, sinceMs)
      const isUrgent = ownMs >= electionMs && doublings === 0 && !this.#doubtedMs.has(peer.id)
      return peer.isActive && nowMs - sinceMs >= (isUrgent ? urgentMs : patientMs * 2 ** doublings)
    })
    return proven[0]?.id
  }

  #isBetter({ id, state }: ProgressStatus, ownMs: number): boolean {
    const report = this.#context.reports.of(id)
    return state === 'replicate' && report?.mayLead === true && 2 * worstMsOf(report) <= ownMs
  }

  #probe(nowMs: number): void {
    if (this.#betterSinceMs.size === 0) this.#probedMs = nowMs
    if (nowMs - this.#probedMs < probeEveryMs) return
    this.#probedMs = nowMs
    this.#context.proposeEmpty()
  }
}
