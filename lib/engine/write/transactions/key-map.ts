// KeyMap: a map for many keys that never blocks the event loop for long. A JavaScript Map doubles its capacity by
// moving all entries at once, which takes too long from about 100,000 entries on. KeyMap distributes further keys over
// many smaller Maps.

/** Further keys go into the parts. */
const firstMax = 1 << 14
/** With more parts, more of their tables are so small that V8 copies them when it collects young objects. */
const partsCount = 64
const hashes = 4096

// Each part gets about 1 % more hashes than the previous one, so that the parts do not all grow at the same time.
const partOfHash = Uint8Array.from({ length: hashes }, (_, hash) =>
  Math.floor(partsCount * Math.log2(1 + hash / hashes))
)

/** The number of the part for a key, from 0 to 63. The last parts get twice as many keys as the first. */
export function partOf(key: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193)
  return partOfHash[(hash ^ (hash >>> 15)) & (hashes - 1)] as number
}

export class KeyMap<Value> {
  readonly #first = new Map<string, Value>()
  /** The keys that were added after #first was full. */
  #parts: readonly Map<string, Value>[] = []
  #size = 0

  get size(): number {
    return this.#size
  }

  #mapOf(key: string): Map<string, Value> {
    if (this.#parts.length === 0 || this.#first.has(key)) return this.#first
    return this.#parts[partOf(key)] as Map<string, Value>
  }

  has(key: string): boolean {
    return this.#mapOf(key).has(key)
  }

  get(key: string): Value | undefined {
    return this.#mapOf(key).get(key)
  }

  set(key: string, value: Value): void {
    if (this.#parts.length === 0 && this.#first.size >= firstMax) {
      this.#parts = Array.from({ length: partsCount }, () => new Map<string, Value>())
    }
    const map = this.#mapOf(key)
    const size = map.size
    map.set(key, value)
    this.#size += map.size - size
  }

  delete(key: string): void {
    if (this.#mapOf(key).delete(key)) this.#size--
  }

  /** The order of the entries is undefined. */
  *entries(): Generator<[string, Value]> {
    yield* this.#first
    for (const part of this.#parts) yield* part
  }

  *keys(): Generator<string> {
    yield* this.#first.keys()
    for (const part of this.#parts) yield* part.keys()
  }
}
