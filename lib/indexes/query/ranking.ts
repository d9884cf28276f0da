// Ranking: keeps the first matches of a query in a binary heap, whose root is the last of them. Memory is bounded by
// the limit, and sorting proceeds in small steps between which the event loop can continue.

import type { Turn } from '../../engine/read/turn.ts'
import type { Match, Selection } from './selection.ts'

export class Ranking {
  readonly #heap: Match[] = []
  readonly #selection: Selection

  constructor(selection: Selection) {
    this.#selection = selection
  }

  add(match: Match): void {
    const heap = this.#heap
    for (let at = heap.push(match) - 1; at > 0 && this.#precedes((at - 1) >> 1, at); at = (at - 1) >> 1)
      this.#swap(at, (at - 1) >> 1)
    if (heap.length > this.#selection.limit) this.#takeLast()
  }

  /** Resolves to the matches in their order, and empties the ranking. */
  async matches(turn: Turn): Promise<Match[]> {
    const matches: Match[] = []
    while (this.#heap.length > 0) {
      matches.push(this.#takeLast())
      const pause = turn.spend(1)
      if (pause !== undefined) await pause
    }
    return matches.reverse()
  }

  #takeLast(): Match {
    const heap = this.#heap
    this.#swap(0, heap.length - 1)
    const last = heap.pop() as Match
    for (let at = 0, child = 1; child < heap.length; at = child, child = 2 * at + 1) {
      if (child + 1 < heap.length && this.#precedes(child, child + 1)) child++
      if (!this.#precedes(at, child)) break
      this.#swap(at, child)
    }
    return last
  }

  #precedes(a: number, b: number): boolean {
    return this.#selection.precedes((this.#heap[a] as Match).rank, (this.#heap[b] as Match).rank)
  }

  #swap(a: number, b: number): void {
    const first = this.#heap[a] as Match
    this.#heap[a] = this.#heap[b] as Match
    this.#heap[b] = first
  }
}
