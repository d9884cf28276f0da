// Ranking: keeps the first matches of a query in a binary heap, whose root is the last of them. Memory is bounded by
// the limit, and sorting proceeds in small steps between which the event loop can continue.

import type { Steps } from '../../base/source.ts'
import type { Ranked } from './planned.ts'
import type { QueryReader } from './reader.ts'

export class Ranking<Item extends Ranked> {
  readonly #heap: Item[] = []
  readonly #limit: number
  readonly #reverse: boolean

  constructor(limit: number, reverse: boolean) {
    this.#limit = limit
    this.#reverse = reverse
  }

  get size(): number {
    return this.#heap.length
  }

  get last(): Item | undefined {
    return this.#heap[0]
  }

  /** Returns the item that exceeds the limit, if there is one. */
  add(item: Item): Item | undefined {
    const heap = this.#heap
    for (let at = heap.push(item) - 1; at > 0 && this.#precedes((at - 1) >> 1, at); at = (at - 1) >> 1)
      this.#swap(at, (at - 1) >> 1)
    return heap.length > this.#limit ? this.#takeLast() : undefined
  }

  /** Returns the items in their order, and empties the ranking. */
  *sorted(reader: Pick<QueryReader, 'spend'>): Steps<Item[]> {
    const items: Item[] = []
    while (this.#heap.length > 0) {
      items.push(this.#takeLast())
      if (reader.spend(3)) yield
    }
    return items.reverse()
  }

  #takeLast(): Item {
    const heap = this.#heap
    this.#swap(0, heap.length - 1)
    const last = heap.pop() as Item
    for (let at = 0, child = 1; child < heap.length; at = child, child = 2 * at + 1) {
      if (child + 1 < heap.length && this.#precedes(child, child + 1)) child++
      if (!this.#precedes(at, child)) break
      this.#swap(at, child)
    }
    return last
  }

  #precedes(a: number, b: number): boolean {
    const first = (this.#heap[a] as Item).rank
    const second = (this.#heap[b] as Item).rank
    return this.#reverse ? first > second : first < second
  }

  #swap(a: number, b: number): void {
    const first = this.#heap[a] as Item
    this.#heap[a] = this.#heap[b] as Item
    this.#heap[b] = first
  }
}
