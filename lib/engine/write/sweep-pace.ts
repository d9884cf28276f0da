// SweepPace: ties the sweeps of deleted ranges to the writes (base/removal-pace.ts). The snapshots of these sweeps keep the
// deleted data on the disk, so they have to be faster than the documents arrive.
//
// A document counts the same when it is written and when it is swept: its `costOf` (indexes/write/slices.ts), once for each
// index. So writes to a space without an index make no sweep due, although they wait with the others.

import { WakeSignal } from '../../base/clock.ts'
import { RemovalPace } from '../../base/removal-pace.ts'
import { keepAliveTimers } from '../../base/timers.ts'

/** The sweeps have to be this many times as fast as the writes. */
const lead = 2
/** About what a step allows. The first one is due after so many writes. */
const unitsPerStep = 1_000
/** The slack is a 32nd of the data, of which 64 bytes make a unit. */
const slack = { perDataByte: 1 / 32 / 64, least: unitsPerStep, most: 100_000 } as const

export class SweepPace {
  /** Is woken by each write that leaves the sweeps behind. */
  readonly fellBehind = new WakeSignal()
  readonly #dataBytes: () => number
  readonly #pace = new RemovalPace(
    {
      written: () => this.#writtenUnits,
      slack: () => this.#slackUnits,
      after: (ms, call) => keepAliveTimers.after(ms, call)
    },
    Number.POSITIVE_INFINITY
  )
  /** The sweeps that have ranges, each with the function that makes a step at once, if it can do so. */
  readonly #sweeps = new Map<object, (() => boolean) | undefined>()
  #writtenUnits = 0
  #slackUnits = 0
  /** The `#writtenUnits` at the end of the last write. */
  #answeredUnits = 0
  /** While the steps allow less than this, a wait of the writers is renewed. */
  #owedUnits = 0
  #waiting: Promise<void> | undefined
  /** Whether a whole wait has passed without a step. */
  #isStuck = false
  #isStepping = false

  constructor(dataBytes: () => number) {
    this.#dataBytes = dataBytes
  }

  get isDue(): boolean {
    return this.#pace.isDue
  }

  get isBehind(): boolean {
    return this.#pace.isBehind
  }

  /** A sweep has got a range. `stepNow` returns false if it has made no step. */
  add(sweep: object, stepNow?: () => boolean): void {
    if (this.#sweeps.size === 0) {
      this.#answeredUnits = this.#writtenUnits
      this.#pace.allowed = this.#writtenUnits + unitsPerStep
      this.#slackUnits = Math.min(Math.max(this.#dataBytes() * slack.perDataByte, slack.least), slack.most)
      this.#isStuck = false
    }
    this.#sweeps.set(sweep, stepNow)
  }

  /** A sweep has no range any more. */
  delete(sweep: object): void {
    if (!this.#sweeps.delete(sweep) || this.#sweeps.size > 0) return
    this.#pace.allowed = Number.POSITIVE_INFINITY
    this.#pace.release()
  }

  readonly noteWritten = (units: number): void => {
    this.#writtenUnits += units
  }

  readonly noteSwept = (units: number): void => {
    this.#isStuck = false
    this.#pace.allowed += units / lead
    this.#pace.releaseIfCaughtUp()
  }

  /** Has to follow writes. Returns what the writers have to wait for. */
  keepUp(): Promise<void> | undefined {
    if (this.#isStepping) return undefined
    const owedUnits = this.#endWrite()
    if (!this.isBehind) return undefined
    this.fellBehind.wake()
    if (this.#isStuck) return undefined
    if (this.#waiting === undefined) this.#owedUnits = 0
    // All writers share the wait, so a stream of small writes must not keep renewing it.
    if (owedUnits - this.#pace.allowed > this.#slackUnits) this.#owedUnits = Math.max(this.#owedUnits, owedUnits)
    this.#waiting ??= this.#wait()
    return this.#waiting
  }

  /** `keepUp` for a synchronous write, which makes the steps for its own documents itself. */
  keepUpNow(): void {
    if (this.#isStepping) return
    const owedUnits = this.#endWrite()
    this.#isStepping = true
    for (let hasStepped = true; hasStepped;) {
      hasStepped = false
      for (const stepNow of this.#sweeps.values())
        if (this.isBehind && this.#pace.allowed < owedUnits && stepNow?.() === true) hasStepped = true
    }
    this.#isStepping = false
  }

  /** Returns what the steps allow when they have made up for the last write. */
  #endWrite(): number {
    const units = this.#writtenUnits - this.#answeredUnits
    this.#answeredUnits = this.#writtenUnits
    return this.#pace.allowed + units
  }

  // One wait lasts a second at most, and a huge batch may need more steps than that.
  async #wait(): Promise<void> {
    const pace = this.#pace
    do {
      const { allowed } = pace
      await pace.wait()
      this.#isStuck = pace.allowed === allowed
    } while (!this.#isStuck && pace.isBehind && pace.allowed < this.#owedUnits)
    this.#waiting = undefined
  }
}
