// RangeSerials: for each key, the serial number of the last deleted range that includes it. Keys are latin1 text.

export class RangeSerials {
  /** In ascending order. Each step holds up to the next one. */
  readonly #steps = [{ from: '', serial: 0 }]

  /** 0 if no range includes the key. */
  serialOf(key: string): number {
    return this.#steps[this.#countUpTo(key) - 1]?.serial ?? 0
  }

  add(from: string, to: string | undefined, serial: number): void {
    if (to !== undefined && to <= from) return
    const after = to === undefined ? [] : [{ from: to, serial: this.serialOf(to) }]
    const first = this.#countUpTo(from)
    const end = to === undefined ? this.#steps.length : this.#countUpTo(to)
    this.#steps.splice(first, end - first, { from, serial }, ...after)
  }

  #countUpTo(key: string): number {
    let low = 0
    let high = this.#steps.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#steps[middle]?.from ?? '') <= key) low = middle + 1
      else high = middle
    }
    return low
  }
}
