// TermSet: the distinct terms of one document, in the order in which they were added.
//
// A Set enters each new string into V8's table of strings. That takes about a microsecond, and when a build has entered
// millions, the growth of the table blocks the event loop for up to 200 ms. So a few terms are kept in an array.

export interface Terms extends Iterable<string> {
  readonly size: number
  has(term: string): boolean
}

/** More terms go into a Set, because a search of the array takes linear time. */
const listedMax = 32

export class TermSet implements Terms {
  #terms: string[] | Set<string> = []

  get size(): number {
    return Array.isArray(this.#terms) ? this.#terms.length : this.#terms.size
  }

  has(term: string): boolean {
    return Array.isArray(this.#terms) ? this.#terms.includes(term) : this.#terms.has(term)
  }

  add(term: string): this {
    const terms = this.#terms
    if (!Array.isArray(terms)) terms.add(term)
    else if (!terms.includes(term) && terms.push(term) > listedMax) this.#terms = new Set(terms)
    return this
  }

  delete(term: string): void {
    if (Array.isArray(this.#terms)) this.#terms = this.#terms.filter((other) => other !== term)
    else this.#terms.delete(term)
  }

  [Symbol.iterator](): Iterator<string> {
    return this.#terms.values()
  }
}
