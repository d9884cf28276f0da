// KeyMap: a map for many keys that never blocks the event loop for long. A JavaScript Map doubles its capacity by
// moving all entries at once, which takes too long from about 100,000 entries on. KeyMap distributes further keys over
// many smaller Maps.

/** Further keys go into the partitions. */
const firstMax = 1 << 14
/** With more partitions, more of their tables are so small that V8 copies them when it collects young objects. */
const partitionCount = 64
const hashes = 4096

// Each partition gets about 1 % more hashes than the previous one, so that they do not all grow at the same time.
// The loop is over the partitions, because one over the hashes would delay the start of each process.
const partitionOfHash = new Uint8Array(hashes)
const firstHashOf = (partition: number): number => Math.ceil(hashes * (2 ** (partition / partitionCount) - 1))
for (let partition = 1; partition < partitionCount; partition++)
  partitionOfHash.fill(partition, firstHashOf(partition), firstHashOf(partition + 1))

/** The number of the partition for a key, from 0 to 63. The last partitions get twice as many keys as the first. */
export function partitionOf(key: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193)
  return partitionOfHash[(hash ^ (hash >>> 15)) & (hashes - 1)] as number
}

export class KeyMap<Value> {
  readonly #first = new Map<string, Value>()
  /** The keys that were added after #first was full. */
  #partitions: readonly Map<string, Value>[] = []
  #size = 0

  get size(): number {
    return this.#size
  }

  #mapOf(key: string): Map<string, Value> {
    if (this.#partitions.length === 0 || this.#first.has(key)) return this.#first
    return this.#partitions[partitionOf(key)] as Map<string, Value>
  }

  has(key: string): boolean {
    return this.#mapOf(key).has(key)
  }

  get(key: string): Value | undefined {
    return this.#mapOf(key).get(key)
  }

  set(key: string, value: Value): void {
    if (this.#partitions.length === 0 && this.#first.size >= firstMax) {
      this.#partitions = Array.from({ length: partitionCount }, () => new Map<string, Value>())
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
    for (const partition of this.#partitions) yield* partition
  }

  *keys(): Generator<string> {
    yield* this.#first.keys()
    for (const partition of this.#partitions) yield* partition.keys()
  }
}
