// LeaderQueue: calls for the leader, whichever member that is. They are made, in order, as soon as any leader is known.
// Writes that a follower forwards pass through it (forwarding/forwarding.ts). Calls that only this member can answer wait
// in cluster/member/leadership.ts instead, and are refused if another member leads.

import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import { deadlines, msOf } from '../../base/topology/deadlines.ts'
import { StoreError } from './store.ts'
import { WaitingList } from './waiting-list.ts'

export interface LeaderQueueOptions {
  /** A leader is known. Calls can then be made; if another member leads, they are refused with its address. */
  readonly isReady: () => boolean
  /** Calls `call` once after `ms` milliseconds, unless the returned function was called before. */
  readonly after: (ms: number, call: () => void) => () => void
  readonly nowMs: () => number
  /** @see ClusterView.quorumSyncMs */
  readonly syncMs?: () => number | undefined
}

interface WaitingCall {
  readonly make: () => void
  readonly reject: (error: Error) => void
}

export class LeaderQueue {
  readonly #options: LeaderQueueOptions
  readonly #waiting = new WaitingList<WaitingCall>()
  #isReleasing = false
  #cancelTimer: (() => void) | undefined

  constructor(options: LeaderQueueOptions) {
    this.#options = options
  }

  get count(): number {
    return this.#waiting.count
  }

  /** Makes a call at once, or when a leader is known. Rejects with NO_LEADER if none is known in time. */
  run<T>(call: () => Promise<T>): Promise<T> {
    if (this.#waiting.count === 0 && !this.#isReleasing && this.#options.isReady()) return call()
    return new Promise((resolve, reject) => {
      // An exception in `call` rejects, too.
      const make = () => void new Promise<T>((begun) => begun(call())).then(resolve, reject)
      this.#waiting.add({ make, reject }, this.#options.nowMs())
      this.#watch()
    })
  }

  /** Makes the waiting calls if a leader is known. Has to be called whenever a leader may have become known. */
  release(): void {
    if (this.#isReleasing) return
    this.#isReleasing = true
    while (this.#waiting.count > 0 && this.#options.isReady()) this.#waiting.shift()?.make()
    this.#isReleasing = false
    if (this.#waiting.count === 0) this.#stopTimer()
  }

  /** Rejects the waiting calls, because this member stops. */
  close(): void {
    this.#stopTimer()
    this.#waiting.rejectAll(new StoreError('NO_LEADER', 'this member stops'))
  }

  #watch(): void {
    const firstSinceMs = this.#waiting.all[0]?.sinceMs
    if (firstSinceMs === undefined || this.#cancelTimer !== undefined) return
    const waitMs = (): number => msOf(deadlines.leader, this.#options.syncMs?.())
    const untilMs = firstSinceMs + waitMs()
    this.#cancelTimer = this.#options.after(Math.max(0, untilMs - this.#options.nowMs()), () => {
      this.#cancelTimer = undefined
      this.#waiting.rejectLate(
        this.#options.nowMs(),
        waitMs(),
        () => new StoreError('NO_LEADER', noLeaderTexts.noneKnown)
      )
      this.#watch()
    })
  }

  #stopTimer(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }
}
