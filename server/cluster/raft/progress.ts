// The leader's knowledge of one peer's log, and how fast the leader may send to it.
//
// - probe: the last entry that both logs share is unknown. One append with entries is sent at a time until the peer
//   accepts one.
// - replicate: the peer's log follows the leader's. Appends are pipelined, as many as `Inflight` admits.
// - snapshot: the peer needs entries that the log no longer holds. It gets nothing but heartbeats until its snapshot
//   has arrived or failed.
//
// Invariants: match < next; the entries after `match` and before `next` are in flight; in `snapshot`, `next` is
// `pendingSnapshot` + 1. `isFlowPaused` stops appends until the peer answers an append or a heartbeat.

import { Inflight } from './inflight.ts'
import { invariant } from './invariant.ts'
import type { LogIndex, NodeId, ProgressState, ProgressStatus } from './types.ts'

export interface FlowLimits {
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
  readonly catchUpBytesPerTick?: number
}

export class Progress {
  readonly id: NodeId
  readonly inflight: Inflight
  state: ProgressState = 'probe'
  match: LogIndex = 0
  next: LogIndex
  pendingSnapshot: LogIndex = 0
  /** True if the leader has heard from the peer since its last quorum check. */
  isActive = false
  isFlowPaused = false
  isLearner: boolean
  /** The ticks since the peer has last answered a heartbeat. */
  silentTicks = 0
  /** The bytes that may be sent before the peer has to wait (catch-up.ts). */
  allowanceBytes: number
  /** The size of the entries that an unanswered probe has carried. */
  probedBytes = 0
  #sentCommit: LogIndex = 0

  constructor(id: NodeId, next: LogIndex, isLearner: boolean, limits: FlowLimits) {
    this.id = id
    this.next = Math.max(next, 1)
    this.isLearner = isLearner
    this.allowanceBytes = limits.catchUpBytesPerTick ?? Number.POSITIVE_INFINITY
    this.inflight = new Inflight(limits.inflightMessagesMax, limits.inflightBytesMax)
  }

  get isPaused(): boolean {
    return this.state === 'snapshot' || this.isFlowPaused
  }

  /** Starts to probe after the last entry that the peer is known to have, or after the snapshot if it has arrived. */
  becomeProbe(): void {
    const settled = this.state === 'snapshot' ? this.pendingSnapshot : 0
    this.#become('probe')
    this.next = Math.max(this.match, settled) + 1
    this.#lowerSentCommit()
  }

  becomeReplicate(): void {
    this.#become('replicate')
    this.next = this.match + 1
  }

  becomeSnapshot(index: LogIndex): void {
    this.#become('snapshot')
    this.pendingSnapshot = index
    this.next = index + 1
    this.#sentCommit = index
  }

  sentEntries(count: number, bytes: number): void {
    invariant(this.state !== 'snapshot', `an append was sent to peer ${this.id}, which waits for a snapshot`)
    if (this.state === 'probe') {
      if (count > 0) this.probedBytes = bytes
      if (count > 0 || this.probedBytes > 0) this.isFlowPaused = true
      return
    }
    if (count > 0) {
      this.next += count
      this.inflight.add(this.next - 1, bytes)
    }
    this.isFlowPaused = this.inflight.isFull
  }

  sentCommit(commit: LogIndex): void {
    this.#sentCommit = commit
  }

  /** Tells whether the peer could commit more entries, but was not told yet that they are committed. */
  canBumpCommit(commit: LogIndex): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.next - 1
  }

  /** Records that the peer has every entry up to `index`. Returns false if that was known. */
  acknowledge(index: LogIndex): boolean {
    if (index <= this.match) return false
    this.match = index
    this.next = Math.max(this.next, index + 1)
    this.isFlowPaused = false
    return true
  }

  /**
   * Handles a rejected append that followed the entry `rejected`; the logs may match at `hint`. Returns false if the
   * rejection is outdated.
   */
  decrease(rejected: LogIndex, hint: LogIndex): boolean {
    // At or below `match`, the rejection is outdated or the peer has lost acknowledged entries. Sending the same
    // entries again at once would repeat without end.
    if (this.state === 'snapshot' || rejected <= this.match) return false
    if (this.state === 'replicate') {
      this.next = this.match + 1
      this.inflight.halveWindow()
      this.#lowerSentCommit()
      return true
    }
    // A probed peer has only one append in flight, the one that follows the entry `next` - 1.
    if (rejected !== this.next - 1) return false
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)
    this.#lowerSentCommit()
    this.isFlowPaused = false
    this.probedBytes = 0
    return true
  }

  status(): ProgressStatus {
    return {
      id: this.id,
      state: this.state,
      match: this.match,
      next: this.next,
      isLearner: this.isLearner,
      isPaused: this.isPaused,
      isActive: this.isActive,
      pendingSnapshot: this.pendingSnapshot,
      inflight: this.inflight.count,
      isInflightFull: this.inflight.isFull
    }
  }

  #become(state: ProgressState): void {
    this.state = state
    this.isFlowPaused = false
    this.pendingSnapshot = this.probedBytes = 0
    this.inflight.clear()
  }

  // Commit indexes that are in flight to the peer may have been lost.
  #lowerSentCommit(): void {
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1)
  }
}
