// RepeatedKeys: finds keys that occur more than once in a file, because only the last of their entries remains. It keeps
// a number of 53 bits for each key, so that two million keys take some ten megabytes.

/** Later keys of a longer file are only compared with the first ones. */
const keysMax = 2_000_000

export class RepeatedKeys {
  readonly #hashes = new Set<number>()

  /** Adds a key. Returns whether it was there. */
  isRepeated(key: string | Buffer): boolean {
    const hash = hashOf(typeof key === 'string' ? key : key.toString('latin1'))
    if (this.#hashes.has(hash)) return true
    if (this.#hashes.size < keysMax) this.#hashes.add(hash)
    return false
  }
}

/** Two multiplicative hashes of 32 bits, combined to 53 bits. */
function hashOf(text: string): number {
  let high = 0xdeadbeef
  let low = 0x41c6ce57
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    high = Math.imul(high ^ code, 2654435761)
    low = Math.imul(low ^ code, 1597334677)
  }
  high = Math.imul(high ^ (high >>> 16), 2246822507) ^ Math.imul(low ^ (low >>> 13), 3266489909)
  low = Math.imul(low ^ (low >>> 16), 2246822507) ^ Math.imul(high ^ (high >>> 13), 3266489909)
  return (low & 0x1fffff) * 2 ** 32 + (high >>> 0)
}
