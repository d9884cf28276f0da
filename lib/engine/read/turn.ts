// Turn: keeps the event loop responsive while many calls are answered from memory.
//
// Promises that resolve immediately run one after the other as microtasks, and timers and sockets have to wait for all
// of them. So after a millisecond of such work, further answers wait for the next turn of the event loop.

import { timers } from '../../base/timers.ts'

// A turn may also contain one or two minor garbage collections. With this limit it still stays below 10 ms.
const sliceMs = 1
// The total weight of the calls between two readings of the clock. A reading costs about a tenth of a point read.
const checkEvery = 16

/** The cost of copying this many bytes, in point reads. */
export const weightOf = (bytes: number): number => bytes >>> 11

export class Turn {
  #work = 0
  #since = timers.monotonicMs()
  #pause: Promise<void> | undefined

  /**
   * Returns a promise of the value, which may wait for the next turn of the event loop. `weight`: the cost of the
   * answer in point reads.
   */
  answer<Value>(value: Value, weight = 1): Promise<Value> {
    const pause = this.spend(weight)
    return pause === undefined ? Promise.resolve(value) : pause.then(() => value)
  }

  /**
   * Adds work. Returns undefined if the caller may continue at once, or else a promise of the next turn of the event
   * loop.
   */
  spend(weight: number): Promise<void> | undefined {
    if (this.#pause !== undefined) return this.#pause
    this.#work += weight
    if (this.#work < checkEvery) return undefined
    this.#work = 0
    return timers.monotonicMs() - this.#since > sliceMs ? this.#yield() : undefined
  }

  #yield(): Promise<void> {
    this.#pause = new Promise((resolve) => {
      timers.nextTurn(() => {
        this.#pause = undefined
        this.#since = timers.monotonicMs()
        resolve()
      })
    })
    return this.#pause
  }
}
