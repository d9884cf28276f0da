// Time: the clock for the expiry of entries. It follows the local clock, but is never behind the newest record and
// never goes back. So an expired entry cannot reappear when the system clock is changed.
//
// In a cluster member only applied records move it, so that all members agree on which entries have expired.

/** A time that is further ahead of the clock is reported, and can be reset (repair/reset-time.ts). */
export const aheadMsMax = 10_000

export class Time {
  readonly #clock: () => number
  #lastMs: number
  /** The time for ages and timers. In a member it follows the local clock, which `now` does not. */
  readonly local: () => number
  /** Called before a record is written or applied. `dateMs` is the reading of the local clock that its time is from. */
  onRecord: ((timeMs: number, dateMs?: number) => void) | undefined = undefined

  /** `lastMs`: the time of the newest record. */
  constructor(clock: () => number, lastMs: number, isMember = false) {
    // For the addon, time 0 means that the time is not known.
    this.#clock = isMember ? () => 1 : clock
    this.#lastMs = lastMs
    this.local = isMember ? () => Math.floor(clock()) : this.now
  }

  /** Runs a synchronous read as if the time had reached `timeMs`. */
  preview<Result>(timeMs: number, read: () => Result): Result {
    const lastMs = this.#lastMs
    this.reach(timeMs)
    try {
      return read()
    } finally {
      this.#lastMs = lastMs
    }
  }

  /** An entry with this time was applied, so the clock must not be behind it. */
  reach(timeMs: number): void {
    if (timeMs > this.#lastMs) this.#lastMs = timeMs
  }

  /** `now` for a new record. */
  readonly stamp = (): number => {
    const dateMs = Math.floor(this.#clock())
    this.reach(dateMs)
    this.onRecord?.(this.#lastMs, dateMs)
    return this.#lastMs
  }

  /** Whole milliseconds since 1970. */
  readonly now = (): number => {
    const nowMs = Math.floor(this.#clock())
    if (nowMs > this.#lastMs) this.#lastMs = nowMs
    return this.#lastMs
  }
}
