// Microseconds: gives TIME a finer resolution than the date, which has whole milliseconds. Programs such as RSMQ build
// ids from TIME, and rely on Redis to give a later call a higher time.

export class Microseconds {
  #last = 0

  /**
   * The date in microseconds since 1970. Each further call in the same millisecond adds one, so three calls at 7 ms get
   * 7 000, 7 001 and 7 002. The result never leaves that millisecond, because scripts compare it with expiry times.
   */
  next(dateMs: number): number {
    const first = 1_000 * Math.floor(dateMs)
    const isSameMs = this.#last >= first && this.#last < first + 1_000
    this.#last = isSameMs ? Math.min(this.#last + 1, first + 999) : first
    return this.#last
  }
}
