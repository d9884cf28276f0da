// Freshness: finds out whether this member is up to date, by a read barrier once a second. That notices every cause
// alike: a cut in the network, a missing majority, and a disk that hangs or is full. It counts ticks instead of
// measuring time, so a jump of the clock has no effect.

import { deadlines, msOf } from '../../base/topology/deadlines.ts'
import { startGraceMs } from '../../base/topology/events.ts'
import type { Reads } from '../../core/store/store.ts'

export class Freshness {
  readonly #reads: Pick<Reads, 'barrier'>
  readonly #onChange: (isStale: boolean) => void
  #ticks = 0
  /** The tick that began the newest barrier that has succeeded. */
  #confirmed = 0
  #isStale = false
  #isReportedStale = false
  #wasFresh = false

  /** `onChange` is for the log. It is not called for a member that has just started and waits for its peers. */
  constructor(reads: Pick<Reads, 'barrier'>, onChange: (isStale: boolean) => void) {
    this.#reads = reads
    this.#onChange = onChange
  }

  /** Whether this member may lack writes that were acknowledged several seconds ago. */
  get isStale(): boolean {
    return this.#isStale
  }

  /** Has to be called about once a second. `syncMs`: see ClusterView.quorumSyncMs. */
  tick(syncMs = 0): void {
    const ticksMax = Math.floor(msOf(deadlines.freshness, syncMs) / 1_000)
    const barrier = this.#reads.barrier()
    if (barrier === undefined) return
    const tick = ++this.#ticks
    const confirm = (): void => {
      this.#confirmed = Math.max(this.#confirmed, tick)
      // A member that is always just at the limit would otherwise change its state twice a second.
      if (this.#ticks - tick < ticksMax - 1) this.#set(false)
    }
    barrier.then(confirm, () => undefined)
    if (tick - this.#confirmed >= ticksMax) this.#set(true)
  }

  #set(isStale: boolean): void {
    this.#isStale = isStale
    const isStarting = !this.#wasFresh && this.#ticks * 1_000 <= startGraceMs
    if (!isStale) this.#wasFresh = true
    if (isStarting || isStale === this.#isReportedStale) return
    this.#isReportedStale = isStale
    this.#onChange(isStale)
  }
}
