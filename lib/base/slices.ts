// Counts work, so that a long task lets the event loop continue. A *unit* is about a microsecond of work, and a *slice*
// is the work between two pauses. Work is estimated and not timed, so a task pauses at the same places on every machine.

/** What a long task needs of its caller: it reports its work, and yields when the slice is over. */
export interface WorkCounter {
  /** Whether the task has used up its slice, and has to yield. */
  readonly isSliceOver: boolean
  /** Adds work to the present slice. */
  spend(units: number): void
}

/** The work of a usual slice. */
export const sliceUnits = 1_000

/** The counter of a task that never pauses. */
export const unsliced: WorkCounter = { isSliceOver: false, spend: () => {} }

export class SliceCounter implements WorkCounter {
  readonly #unitsMax: number
  #units = 0

  constructor(unitsMax = sliceUnits) {
    this.#unitsMax = unitsMax
  }

  get isSliceOver(): boolean {
    return this.#units >= this.#unitsMax
  }

  spend(units: number): void {
    this.#units += units
  }

  renew(): void {
    this.#units = 0
  }

  /** Adds work, and returns whether the slice is over. If so, it begins the next one, and the caller has to pause. */
  endsWith(units: number): boolean {
    this.#units += units
    if (!this.isSliceOver) return false
    this.renew()
    return true
  }
}

/** Returns a counter for a task whose caller does not renew it. A new slice begins whenever `isSliceOver` was true. */
export function renewingCounter(): WorkCounter {
  const counter = new SliceCounter()
  return {
    get isSliceOver() {
      return counter.endsWith(0)
    },
    spend: (units) => counter.spend(units)
  }
}
