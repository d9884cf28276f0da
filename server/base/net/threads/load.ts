// Load: tells whether the main thread has more clients than it serves with time to spare.
import { performance } from 'node:perf_hooks'

const utilizationMin = 0.5
/** So many replies among those of other clients are a sample. */
const sampleReplies = 1_000
/** A shorter rush is over before a thread has started. */
const lastingMs = 500

export class Load {
  /** Whether the event loop has worked for most of the last sample. */
  isBusy = false
  #utilization = performance.eventLoopUtilization()
  #replies = 0
  /** For how long it has been busy with many clients. */
  #crowdedMs = 0

  get needsThreads(): boolean {
    return this.#crowdedMs >= lastingMs
  }

  /** Counts the replies of a turn that has served many clients. Returns true once when a sample is complete. */
  addReplies(count: number): boolean {
    this.#replies += count
    return this.#replies >= sampleReplies && this.#replies - count < sampleReplies
  }

  endSample(): void {
    const now = performance.eventLoopUtilization()
    const { utilization, active } = performance.eventLoopUtilization(now, this.#utilization)
    this.isBusy = utilization >= utilizationMin
    // A tick may end a sample early.
    if (!this.isBusy || this.#replies === 0) this.#crowdedMs = 0
    else if (this.#replies >= sampleReplies) this.#crowdedMs += active
    this.#utilization = now
    this.#replies = 0
  }
}
