// Meter: counts the work on a document, so that its algorithms yield between slices and end within a limit.

import { unsliced, type WorkCounter } from '../base/slices.ts'
import { JsonError, jsonLimits } from './limits.ts'

/** Loops over bytes count their work after this many. */
export const stepBytes: number = 8 * 2 ** 10

export class Meter {
  readonly host: WorkCounter
  #unitsLeft: number
  #nanoseconds = 0

  constructor(host: WorkCounter = unsliced, workMs: number = jsonLimits.workMs) {
    this.host = host
    this.#unitsLeft = 1_000 * workMs
  }

  /** Adds estimated work, and returns whether the caller has to yield. */
  add(nanoseconds: number): boolean {
    this.#nanoseconds += nanoseconds
    if (this.#nanoseconds < 1_024) return false
    const units = this.#nanoseconds >>> 10
    this.#nanoseconds &= 1_023
    this.#unitsLeft -= units
    if (this.#unitsLeft < 0)
      throw new JsonError('the work on this document exceeds the limit; use a simpler path or a smaller document')
    this.host.spend(units)
    return this.host.isSliceOver
  }
}
