// LeaderWatch: observes changes of leadership as this member sees them, and how long ago they happened.
import { type ClusterMember, type ClusterView, lastLeaderOf, leaderOf, leads } from './view.ts'

export interface LeaderSwitch {
  readonly from: ClusterMember
  readonly to: ClusterMember
}

interface LeaderWatchOptions {
  readonly nowMs: () => number
  /** The leadership moved to another member. Each member calls this once for each change that it learns of. */
  readonly onSwitch?: (change: LeaderSwitch) => void
  /** This member lost the leadership. */
  readonly onStepDown?: () => void
}

/** Clients whose requests arrive within this time after a change may still know the previous leader. */
const justSwitchedMs = 2_000
/** After this time without a leader, the leader is reported as down. */
const downAfterMs = 2_000

export class LeaderWatch {
  readonly #view: ClusterView
  readonly #options: LeaderWatchOptions
  readonly #unsubscribe: () => void
  #last: ClusterMember | undefined
  #led: boolean
  #leaderlessMs: number | undefined
  #switchedMs = Number.NEGATIVE_INFINITY
  #switches = 0

  constructor(view: ClusterView, options: LeaderWatchOptions) {
    this.#view = view
    this.#options = options
    this.#last = lastLeaderOf(view)
    this.#led = leads(view)
    this.#leaderlessMs = leaderOf(view) === undefined ? options.nowMs() : undefined
    this.#unsubscribe = view.onChange(() => this.#update())
  }

  /** The number of changes of leadership since this server started. */
  get switches(): number {
    return this.#switches
  }

  /** Whether the leadership changed so recently that clients may still know the previous leader. */
  get hasJustSwitched(): boolean {
    return this.#options.nowMs() - this.#switchedMs < justSwitchedMs
  }

  get isLeaderless(): boolean {
    return this.#leaderlessMs !== undefined
  }

  /** Whether no leader has been known for longer than an election takes. */
  get isDown(): boolean {
    return this.#leaderlessMs !== undefined && this.#options.nowMs() - this.#leaderlessMs >= downAfterMs
  }

  close(): void {
    this.#unsubscribe()
  }

  #update(): void {
    const { nowMs, onSwitch, onStepDown } = this.#options
    const last = lastLeaderOf(this.#view)
    if (leaderOf(this.#view) !== undefined) this.#leaderlessMs = undefined
    else this.#leaderlessMs ??= nowMs()
    const from = this.#last
    const isStepDown = this.#led && !leads(this.#view)
    const isSwitch = from !== undefined && last !== undefined && from.id !== last.id
    this.#last = last
    this.#led = leads(this.#view)
    if (isSwitch) {
      this.#switches++
      this.#switchedMs = nowMs()
    }
    if (isStepDown) onStepDown?.()
    if (isSwitch) onSwitch?.({ from, to: last })
  }
}
