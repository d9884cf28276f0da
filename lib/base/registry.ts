// Registry: a map by number for objects that come and go with each connection or request.
//
// A Map that adds and deletes all the time replaces its table again and again. V8 leaves the values in each former table,
// and links it to the next. Once one table is in the old generation, all later values survive until a full collection, and
// minor collections take over 10 ms. So this map holds each value in a box, which `delete` empties.

export type ReadonlyRegistry<Value> = Pick<Registry<Value>, 'size' | 'has' | 'get' | 'values'>

export class Registry<Value> {
  readonly #boxes = new Map<number, { value: Value | undefined }>()

  get size(): number {
    return this.#boxes.size
  }

  has(id: number): boolean {
    return this.#boxes.has(id)
  }

  get(id: number): Value | undefined {
    return this.#boxes.get(id)?.value
  }

  /** REQUIRES: the id is new. */
  add(id: number, value: Value): void {
    this.#boxes.set(id, { value })
  }

  delete(id: number): void {
    const box = this.#boxes.get(id)
    if (box !== undefined) box.value = undefined
    this.#boxes.delete(id)
  }

  ids(): number[] {
    return [...this.#boxes.keys()]
  }

  /** In the order in which they were added. */
  *values(): Generator<Value, void> {
    for (const { value } of this.#boxes.values()) yield value as Value
  }
}
