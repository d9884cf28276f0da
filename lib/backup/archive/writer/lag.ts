// Lag: the age of the oldest write that a restore would lack. It goes by the monotonic clock, so that a wrong date
// neither hides an outage nor invents one.

import { timers } from '../../../base/timers.ts'
import type { Position } from '../log/log-object.ts'

const samplesMax = 1024

export class Lag {
  readonly #openedAtMs = timers.monotonicMs()
  readonly #openedIndex: number
  /** The records after each index were written after its time. The first sample applies to the oldest missing one. */
  #samples = [{ index: -1, atMs: this.#openedAtMs }]

  constructor(end: Position) {
    this.#openedIndex = end.index
  }

  /** Each call makes later results more exact. */
  measureMs(end: Position, restorable: Position | undefined): number {
    const atMs = timers.monotonicMs()
    if (this.#samples.at(-1)?.index === end.index) this.#samples.pop()
    this.#samples.push({ index: end.index, atMs })
    if (restorable !== undefined) {
      const done = restorable.sequence >= end.sequence ? end.index : restorable.index
      const current = this.#samples.findLastIndex(({ index }) => index <= done)
      this.#samples.splice(0, Math.max(0, current))
    }
    if (this.#samples.length > samplesMax) this.#samples = this.#samples.filter((_, at) => at % 2 === 0)
    // Writes that the archive has lost count from the last time at which it had them.
    const [oldest = { index: -1, atMs }] = this.#samples
    oldest.index = -1
    return Math.ceil(atMs - oldest.atMs)
  }

  /** Tells the age that the oldest missing record had at the open. Only its date can show that. */
  noteOldest(index: number, ageMs: number): void {
    if (index <= this.#openedIndex) this.#samples[0] = { index: -1, atMs: this.#openedAtMs - Math.max(0, ageMs) }
  }
}
