// SyncChoice: decides whether a direct sync is submitted to the kernel's asynchronous I/O queue or made by the sync
// thread. The queue saves a thread switch and is faster while a processor is idle. But its writes are completed by a
// kernel worker, which has to wait for a processor when all are busy. The thread is then up to three times faster.
//
// So both ways are measured. The slower one is tried again from time to time, and less often after each trial in which
// it was slower again.

/** Number of syncs in a trial of the other way. */
const trialSyncs = 4
const syncsBetweenTrials = { least: 32, most: 2048 } as const
/** The other way must be faster by this factor, given as a logarithm. */
const margin = Math.log(1.15)
/** Weight of the newest measurement in the moving average. */
const newestShare = 1 / 8

export class SyncChoice {
  readonly #monotonicMs: () => number
  #isQueued = true
  /**
   * Moving average of the logarithm of the sync time. The logarithm limits the effect of occasional stalls of the disk.
   */
  #usual: number | undefined
  #trial = 0
  #trialLeft = 0
  #betweenTrials: number = syncsBetweenTrials.least
  #untilTrial: number = syncsBetweenTrials.least
  #beganMs = 0

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs
  }

  /** A sync begins. Returns whether to submit it to the kernel's queue. */
  begin(): boolean {
    this.#beganMs = this.#monotonicMs()
    return this.#trialLeft > 0 ? !this.#isQueued : this.#isQueued
  }

  /** The sync has ended. */
  end(): void {
    const time = Math.log(Math.max(0.001, this.#monotonicMs() - this.#beganMs))
    if (this.#trialLeft > 0) {
      this.#trial += time / trialSyncs
      if (--this.#trialLeft === 0) this.#judge()
      return
    }
    this.#usual = this.#usual === undefined ? time : this.#usual + (time - this.#usual) * newestShare
    if (--this.#untilTrial > 0) return
    this.#trial = 0
    this.#trialLeft = trialSyncs
  }

  #judge(): void {
    if (this.#usual !== undefined && this.#trial < this.#usual - margin) {
      this.#isQueued = !this.#isQueued
      this.#usual = this.#trial
      this.#betweenTrials = syncsBetweenTrials.least
    } else this.#betweenTrials = Math.min(2 * this.#betweenTrials, syncsBetweenTrials.most)
    this.#untilTrial = this.#betweenTrials
  }
}
