// SortedNames: a set of names, sorted by their utf8 bytes. The names are in blocks, so that adding or removing one moves
// only the names of its block.

/** A block with more names is divided. */
const blockMax = 512

export class SortedNames {
  readonly #blocks: string[][] = []
  #size = 0

  get size(): number {
    return this.#size
  }

  /** All names in order, in a new array. */
  all(): string[] {
    const none: string[] = []
    return none.concat(...this.#blocks)
  }

  /** Does nothing if the name is in the set. */
  add(name: string): void {
    const at = Math.min(this.#blockOf(name), Math.max(0, this.#blocks.length - 1))
    const block = this.#blocks[at] ?? []
    if (block.length === 0) this.#blocks.push(block)
    const position = positionIn(block, (other) => compareNames(other, name) < 0)
    if (block[position] === name) return
    block.splice(position, 0, name)
    this.#size++
    if (block.length > blockMax) this.#blocks.splice(at + 1, 0, block.splice(blockMax / 2))
  }

  /** Does nothing if the name is not in the set. */
  delete(name: string): void {
    const at = this.#blockOf(name)
    const block = this.#blocks[at] ?? []
    const position = positionIn(block, (other) => compareNames(other, name) < 0)
    if (block[position] !== name) return
    block.splice(position, 1)
    this.#size--
    if (block.length === 0) this.#blocks.splice(at, 1)
  }

  // The index of the first block whose last name is not below `name`.
  #blockOf(name: string): number {
    return positionIn(this.#blocks, (block) => compareNames(block.at(-1) as string, name) < 0)
  }
}

// The number of elements that are below the searched position. REQUIRES: these come first.
function positionIn<Element>(elements: readonly Element[], isBelow: (element: Element) => boolean): number {
  let low = 0
  let high = elements.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBelow(elements[middle] as Element)) low = middle + 1
    else high = middle
  }
  return low
}

/** Compares names by their utf8 bytes, which is the order of their code points. */
function compareNames(a: string, b: string): number {
  const length = Math.min(a.length, b.length)
  for (let i = 0; i < length; i++) {
    const [one, other] = [a.charCodeAt(i), b.charCodeAt(i)]
    if (one !== other) return rankOf(one) - rankOf(other)
  }
  return a.length - b.length
}

// Surrogates encode code points that are above all other code units.
const rankOf = (unit: number): number => (unit >= 0xd800 && unit < 0xe000 ? unit + 0x10000 : unit)
