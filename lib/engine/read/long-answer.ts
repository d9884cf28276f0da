// LongAnswer: collects the items of an answer in chunks and joins them at the end. If one array grew item by item, each
// growth would copy all items at once, which blocks the event loop for many milliseconds from 100 000 items on.

import type { Turn } from './turn.ts'

/** Up to this many items are joined without a pause. */
const shortMax = 4096
/** A longer `new Array` of V8 is a hash table, which is slow to fill. */
const reservedMax = 2 ** 25
/** Items that are copied in the time of a point read. */
const copiedPerRead = 128

/** Returns an array for this many items, which the caller fills from the start. */
export function reserve<Item>(length: number): Item[] {
  return length > reservedMax ? [] : new Array<Item>(length)
}

export class LongAnswer<Item> {
  readonly #chunks: Item[][] = []
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Adds items. The array belongs to the answer from then on. */
  add(chunk: Item[]): void {
    this.#chunks.push(chunk)
    this.#length += chunk.length
  }

  /** Returns all items in one array, or a promise of it if there are many. To be called once. */
  join(turn: Turn): Item[] | Promise<Item[]> {
    const [only = []] = this.#chunks
    if (this.#chunks.length <= 1) return only
    return this.#length > shortMax ? this.#joinSlowly(turn) : only.concat(...this.#chunks.slice(1))
  }

  async #joinSlowly(turn: Turn): Promise<Item[]> {
    const joined = reserve<Item>(this.#length)
    let at = 0
    for (let i = 0; i < this.#chunks.length; i++) {
      const chunk = this.#chunks[i] as Item[]
      for (const item of chunk) joined[at++] = item
      // The joined chunks can be garbage-collected before the end.
      this.#chunks[i] = []
      const pause = turn.spend(1 + chunk.length / copiedPerRead)
      if (pause !== undefined) await pause
    }
    return joined
  }
}
