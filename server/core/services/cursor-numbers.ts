// CursorNumbers: the numbers that stand for the positions of SCANs.
//
//   cursor  =  restarts of its scan × serialCount + serial number
//
// 1. A cursor is below 2^31, because programs keep those of Redis in an `int`.
// 2. The serial numbers begin at a random one, and wrap around. So a cursor of another process, or one from before the
//    wrap-around, equals one of n living cursors with a chance of at most n / serialCount.

const serialCount = 230_000_000
export const restartsMax = 8
/** If all numbers of this process counted as its own, so would more and more of those of other processes. */
const recentMax = 1_000_000

/** False for a number that no table makes, such as a negative one. */
const isInRange = (cursor: string): boolean => Number(cursor) > 0 && Number(cursor) <= (restartsMax + 1) * serialCount

export const restartsOf = (cursor: string): number =>
  isInRange(cursor) ? Math.floor((Number(cursor) - 1) / serialCount) : 0

export class CursorNumbers {
  readonly #first: number
  /** It does not wrap around. */
  #last: number

  /** `random` returns a number from 0 to below 1. */
  constructor(random: () => number) {
    this.#first = Math.floor(random() * serialCount)
    this.#last = this.#first
  }

  /** A cursor that is not among the `living` ones. */
  next(restarts: number, living: { has(cursor: string): boolean }): string {
    // The stride grows, so that a long row of living cursors takes few lookups.
    for (let stride = 1; ; stride++) {
      this.#last += stride
      const cursor = String(restarts * serialCount + 1 + ((this.#last - 1) % serialCount))
      if (!living.has(cursor)) return cursor
    }
  }

  /** Whether the serial number is among the last ones of this process. */
  isRecent(cursor: string): boolean {
    const age = (this.#last + serialCount - (Number(cursor) % serialCount)) % serialCount
    return isInRange(cursor) && age < Math.min(this.#last - this.#first, recentMax)
  }
}
