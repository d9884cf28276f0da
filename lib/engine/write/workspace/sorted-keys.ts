// SortedKeys: a set of keys in their order. It lies in short blocks, so a change takes about as long in a large set.
import { compareKeys } from './key-index.ts'

const blockKeysMax = 512

export class SortedKeys {
  /** No block is empty. */
  readonly #blocks: Uint8Array[][] = []

  get isEmpty(): boolean {
    return this.#blocks.length === 0
  }

  add(key: Uint8Array): void {
    const index = Math.min(this.#blockOf(key), this.#blocks.length - 1)
    const block = this.#blocks[index]
    if (block === undefined) {
      this.#blocks.push([key])
      return
    }
    const rank = rankIn(block, key)
    if (rank < block.length && compareKeys(block[rank] as Uint8Array, key) === 0) return
    block.splice(rank, 0, key)
    if (block.length > blockKeysMax) this.#blocks.splice(index + 1, 0, block.splice(blockKeysMax / 2))
  }

  /** Visits the keys from `bound` on, or in reverse those below it, until a visit returns false. */
  visit(bound: Uint8Array | undefined, isReverse: boolean, visit: (key: Uint8Array) => boolean): void {
    const blocks = this.#blocks
    const step = isReverse ? -1 : 1
    const first = Math.min(
      bound === undefined ? (isReverse ? blocks.length : 0) : this.#blockOf(bound),
      blocks.length - 1
    )
    for (let index = first; index >= 0 && index < blocks.length; index += step) {
      const block = blocks[index] as Uint8Array[]
      const rank = index === first && bound !== undefined ? rankIn(block, bound) : isReverse ? block.length : 0
      for (let at = isReverse ? rank - 1 : rank; at >= 0 && at < block.length; at += step)
        if (!visit(block[at] as Uint8Array)) return
    }
  }

  /** The number of blocks whose keys are all below this one. */
  #blockOf(key: Uint8Array): number {
    let [low, high] = [0, this.#blocks.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareKeys((this.#blocks[middle] as Uint8Array[]).at(-1) as Uint8Array, key) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** The number of keys below this one. */
function rankIn(keys: readonly Uint8Array[], key: Uint8Array): number {
  let [low, high] = [0, keys.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareKeys(keys[middle] as Uint8Array, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
