// An iterator of the model: a position in a range, at a fixed moment.
import { itemText } from './answers.ts'
import { keyOf, rankOf } from './keys.ts'
import type { Model, ModelSpace, Moment } from './model.ts'
import type { Scan } from './program.ts'

export class ModelIterator {
  readonly #model: Model
  readonly #scan: Scan
  readonly #moment: Moment
  /** The space as it was at the opening. Its name may be given to another space later. */
  readonly #space: ModelSpace
  readonly #start: number
  readonly #end: number
  /** The index of the next key to visit. */
  #at: number
  #left: number
  isClosed = false

  constructor(model: Model, scan: Scan, moment: Moment) {
    this.#model = model
    this.#scan = scan
    this.#moment = moment
    this.#space = model.space(scan.space)
    const { start, end } = model.span(scan.range)
    this.#start = start
    this.#end = end
    this.#at = scan.reverse === true ? end - 1 : start
    this.#left = scan.limit ?? Number.POSITIVE_INFINITY
  }

  nextv(count: number): string[] {
    const { mode, reverse } = this.#scan
    // A deliberate mistake: the iterator reads the latest state.
    const moment = this.#model.mistake === 'snapshot' ? this.#model.now : this.#moment
    const found: string[] = []
    while (found.length < count && this.#left > 0 && this.#at >= this.#start && this.#at < this.#end) {
      const index = this.#at
      this.#at += reverse === true ? -1 : 1
      const entry = this.#model.at(this.#space, index, moment)
      if (entry === undefined) continue
      found.push(itemText(mode, keyOf(index), entry.value))
      this.#left--
    }
    return found
  }

  rest(): string[] {
    return this.nextv(Number.POSITIVE_INFINITY)
  }

  /** Moves to the first key at or after this one, or in reverse to the last key at or before it. */
  seek(key: string): void {
    this.#at = seekIndex(this.#model, key, this.#scan.reverse === true, this.#start, this.#end)
  }
}

/** The index at which an iterator over [start, end) continues after a seek. */
export function seekIndex(model: Model, key: string, reverse: boolean, start: number, end: number): number {
  const rank = rankOf(key)
  if (!reverse) return Math.max(start, rank)
  const isThere = keyOf(rank) === key && model.mistake !== 'seek'
  return Math.min(end - 1, isThere ? rank : rank - 1)
}
