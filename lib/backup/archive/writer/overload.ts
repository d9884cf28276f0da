// Overload: the pause after a base that was slower than the rewrites of its tables (engine/tree/copy-attempts.ts). Under
// the same load, the next one would upload in vain too. So it waits until the writes have halved. It also runs from time
// to time, because the disk may have been enlarged.

import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { timers } from '../../../base/timers.ts'

const backoff: Backoff = { firstMs: 3_600_000, mostMs: 6 * 3_600_000 }
/** The pause is at least this many times as long as the failed base. */
const pausePerAttempt = 4
/** The rate of writes is measured over this time, which doubles with each failure in a row. */
const window: Backoff = { firstMs: 300_000, mostMs: 3_600_000 }

export class Overload {
  readonly error: Error
  readonly #failures: number
  readonly #bytesPerMs: number
  #untilMs: number
  #measured: { readonly atMs: number; readonly logBytes: number }

  /** `logBytes` is the size of the log since the failed base has begun. */
  constructor(error: Error, beganMs: number, logBytes: number, before: Overload | undefined) {
    const atMs = timers.monotonicMs()
    this.error = error
    this.#failures = before === undefined ? 1 : before.#failures + 1
    this.#bytesPerMs = logBytes / Math.max(1, atMs - beganMs)
    this.#untilMs = atMs + Math.max(backoffMs(this.#failures, backoff), pausePerAttempt * (atMs - beganMs))
    this.#measured = { atMs, logBytes }
  }

  get isPaused(): boolean {
    return timers.monotonicMs() < this.#untilMs
  }

  noteLog(logBytes: number): void {
    const atMs = timers.monotonicMs()
    const ms = atMs - this.#measured.atMs
    if (ms < backoffMs(this.#failures, window)) return
    if ((logBytes - this.#measured.logBytes) / ms < this.#bytesPerMs / 2) this.#untilMs = atMs
    this.#measured = { atMs, logBytes }
  }
}
