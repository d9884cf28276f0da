// Window: how many batches a move's source has in flight (moves.ts has the overview). With one at a time, the round trip
// would set the rate: 256 KiB in 50 ms are 5 MB a second, however fast the link is.
//
// The window begins with one batch, and grows by one with each answer until it covers the round trip. It shrinks when
// answers take long, because further batches would then only wait for a narrow link, and time out there. The messages of one
// batch are sent one after the other, so a value of several MiB takes a round trip for each MiB.

/** A target needs about this time for a batch. So a near one gets one at a time, and serves its clients in between. */
const batchMs = 4
const batchesMax = 32
const slowMs = 1_000

export class Window {
  size = 1
  /** The quickest answer, which is the best estimate of the round trip. */
  #shortestMs = Number.POSITIVE_INFINITY

  /** The target has accepted a batch, and its answer has taken this time. */
  accepted(ms: number): void {
    this.#shortestMs = Math.min(this.#shortestMs, ms)
    const wanted = ms > slowMs ? this.size >> 1 : this.size + 1
    this.size = Math.max(1, Math.min(wanted, batchesMax, Math.ceil(this.#shortestMs / batchMs)))
  }

  reset(): void {
    this.size = 1
  }
}
