// LongAnswer: collects the items of an answer in pieces and joins them at the end. If one array grew item by item, each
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
  readonly #pieces: Item[][] = []
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Adds items. The array belongs to the answer from then on. */
  add(piece: Item[]): void {
    this.#pieces.push(piece)
    this.#length += piece.length
  }

  /** Returns all items in one array, or a promise of it if there are many. To be called once. */
  join(turn: Turn): Item[] | Promise<Item[]> {
    const [only = []] = this.#pieces
    if (this.#pieces.length <= 1) return only
    return this.#length > shortMax ? this.#joinSlowly(turn) : only.concat(...this.#pieces.slice(1))
  }

  async #joinSlowly(turn: Turn): Promise<Item[]> {
    const joined = reserve<Item>(this.#length)
    let at = 0
    for (let i = 0; i < this.#pieces.length; i++) {
      const piece = this.#pieces[i] as Item[]
      for (const item of piece) joined[at++] = item
      // The joined pieces can be garbage-collected before the end.
      this.#pieces[i] = []
      const pause = turn.spend(1 + piece.length / copiedPerRead)
      if (pause !== undefined) await pause
    }
    return joined
  }
}
