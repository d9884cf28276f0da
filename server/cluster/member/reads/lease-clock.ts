// LeaseClock: measures the time that the ticks of a member leave out.
//
// A member counts at most one tick in a turn of the event loop and never makes up for missed ones, so that it does not
// consider its peers silent after it was blocked itself. A leader's lease must nevertheless expire on time. The missed
// time is therefore reported separately, before any input that arrived in the meantime.
export class LeaseClock {
  readonly #nowMs: () => number
  readonly #tickMs: number
  /** The time up to which ticks or missed ticks were counted; never in the future. */
  #toldMs: number

  constructor(nowMs: () => number, tickMs: number) {
    this.#nowMs = nowMs
    this.#tickMs = tickMs
    this.#toldMs = nowMs()
  }

  tick(): void {
    this.#toldMs = Math.min(this.#toldMs + this.#tickMs, this.#nowMs())
  }

  /** Returns the number of whole ticks that were missed, and counts them. */
  takeMissed(): number {
    const missed = Math.floor((this.#nowMs() - this.#toldMs) / this.#tickMs)
    this.#toldMs += missed * this.#tickMs
    return missed
  }
}
