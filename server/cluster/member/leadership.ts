// Leadership: which member leads, as far as this one knows, and the calls that wait until this member may decide. A
// leader may decide only once the first entry of its term is applied: before that, it does not know all entries committed
// in earlier terms. Calls that any leader can answer wait in store/leader-queue.ts instead, and are sent to that leader.

import { withoutFrames } from '../../../lib/internal/base.ts'
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import { deadlines, msOf } from '../../base/topology/deadlines.ts'
import { StoreError } from '../../core/store/store.ts'
import { WaitingList } from '../../core/store/waiting-list.ts'
import { type NodeId, none, type SoftState } from '../raft/types.ts'

export interface LeadershipContext {
  readonly id: NodeId
  readonly nowMs: () => number
  /** How long the syncs take that a commit waits for. */
  readonly syncMs?: () => number
  /** Returns the address of a member for clients, or undefined if it is unknown. */
  readonly addressOf: (id: NodeId) => string | undefined
}

interface WaitingCall {
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class Leadership {
  readonly #context: LeadershipContext
  readonly #waiting = new WaitingList<WaitingCall>()
  #leader: NodeId = none
  #last: NodeId = none
  #isReady = false
  #isHolding = false
  #awaitsRaise = false
  /** Refused calls share one error, because its stack trace costs more than the rest of a refusal. */
  #notLeader: StoreError | undefined

  constructor(context: LeadershipContext) {
    this.#context = context
  }

  get isLeader(): boolean {
    return this.#leader === this.#context.id
  }

  /** True if this member leads and has applied the first entry of its term. */
  get isReady(): boolean {
    return this.#isReady
  }

  /** The id of the leader, or 0 if none is known. */
  get leader(): NodeId {
    return this.#leader
  }

  /** The id of the current or last leader, or 0 if none was known since the start. */
  get lastLeader(): NodeId {
    return this.#last
  }

  /**
   * Resolves once this member may decide, and returns undefined if it already may. Rejects if another member leads, or
   * if no leader is known in time.
   */
  whenReady(): Promise<void> | undefined {
    if (this.#isReady && !this.#isHolding && !this.#awaitsRaise && this.#waiting.count === 0) return undefined
    return new Promise((resolve, reject) => {
      this.#waiting.add({ resolve, reject }, this.#context.nowMs())
      this.#answerWaiting()
    })
  }

  get isHolding(): boolean {
    return this.#isHolding
  }

  /** Makes further calls of `whenReady` wait although this member leads, at most until it loses the leadership. */
  hold(isHolding: boolean): void {
    this.#isHolding = isHolding
    this.#answerWaiting()
  }

  /** Makes the calls of `whenReady` on a leader wait until the cluster version is raised (membership/version-raise.ts). */
  awaitRaise(awaitsRaise: boolean): void {
    this.#awaitsRaise = awaitsRaise
    this.#answerWaiting()
  }

  roleChanged({ leader, role }: SoftState): void {
    this.#leader = role === 'leader' ? this.#context.id : leader
    if (this.#leader !== none) this.#last = this.#leader
    if (role !== 'leader') this.#isReady = this.#isHolding = false
    this.#answerWaiting()
  }

  /** Called when an entry of this term is applied, and with it all entries of earlier terms. */
  ready(): void {
    if (!this.isLeader) return
    this.#isReady = true
    this.#answerWaiting()
  }

  tick(): void {
    const waitMs = msOf(deadlines.leader, this.#context.syncMs?.())
    this.#waiting.rejectLate(this.#context.nowMs(), waitMs, () => new StoreError('NO_LEADER', noLeaderTexts.noneInTime))
  }

  close(error: Error): void {
    this.#isReady = false
    this.#waiting.rejectAll(error)
  }

  /** Returns the error for calls that only the leader can answer. */
  notLeader(): StoreError {
    const address = this.#context.addressOf(this.#leader)
    if (address !== undefined && this.#notLeader?.leader === address) return this.#notLeader
    const error = new StoreError('NOT_LEADER', `Another member leads: ${address ?? this.#leader}.`, address)
    if (address !== undefined) this.#notLeader = withoutFrames(error)
    return error
  }

  #answerWaiting(): void {
    const isElsewhere = this.#leader !== none && !this.isLeader
    const mayDecide = this.#isReady && !this.#awaitsRaise
    if (this.#isHolding || (!mayDecide && !isElsewhere)) return
    for (let call = this.#waiting.shift(); call !== undefined; call = this.#waiting.shift()) {
      if (this.#isReady) call.resolve()
      else call.reject(this.notLeader())
    }
  }
}
