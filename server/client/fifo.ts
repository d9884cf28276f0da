// Fifo: a queue whose `shift` takes constant time on average.

export class Fifo<T> {
  #items: (T | undefined)[] = []
  #first = 0

  get isEmpty(): boolean {
    return this.#first === this.#items.length
  }

  get length(): number {
    return this.#items.length - this.#first
  }

  get first(): T | undefined {
    return this.#items[this.#first]
  }

  push(item: T): void {
    this.#items.push(item)
  }

  shift(): T | undefined {
    const item = this.#items[this.#first]
    if (item === undefined) return undefined
    this.#items[this.#first++] = undefined
    if (this.#first === this.#items.length || this.#first > 10_000) {
      this.#items = this.#items.slice(this.#first)
      this.#first = 0
    }
    return item
  }

  /** Begins with the last item. */
  every(holds: (item: T) => boolean): boolean {
    for (let at = this.#items.length - 1; at >= this.#first; at--) if (!holds(this.#items[at] as T)) return false
    return true
  }

  /** Inserts items before all others and keeps their order. */
  putBack(items: readonly T[]): void {
    this.#items = [...items, ...this.#items.slice(this.#first)]
    this.#first = 0
  }
}
