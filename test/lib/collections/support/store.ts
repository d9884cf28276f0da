// A CollectionStore in memory, whose reads can fail at random as if they needed the disk.

import { contains, rangeAfter } from '../../../../lib/base/key-ranges.ts'
import { CacheMiss, type Entries, type Entry, putFlags, type Steps } from '../../../../lib/base/source.ts'
import { type CollectionStore, defaultThresholds } from '../../../../lib/collections/structures/store.ts'
import { randomOf } from '../../../support/random.mjs'

const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1')
const cold = new CacheMiss(async () => {})

export class MemoryStore implements CollectionStore {
  readonly heads = new Map<string, Entry>()
  readonly subkeys = new Map<string, Buffer>()
  readonly random: () => number
  spaceName = ''
  nowMs = 1_000
  thresholds = defaultThresholds
  isSliceOver = false
  /** The share of reads that throw a CacheMiss. */
  coldShare = 0
  counts = { reads: 0, writes: 0, ranges: 0, flushes: 0, growing: 0 }
  #sorted: string[] | undefined

  constructor(seed = 1) {
    this.random = randomOf(seed)
  }

  spend(): void {}
  forget(): void {}

  randomBytes(count: number): Uint8Array {
    return Uint8Array.from({ length: count }, () => this.random() * 256)
  }

  get(key: Uint8Array): Entry | undefined {
    return this.heads.get(textOf(key))
  }

  putHead(key: Uint8Array, value: Uint8Array, expiresAt: number | undefined, flags: number): void {
    this.#written(flags)
    const isTyped = (flags & putFlags.typed) !== 0 || undefined
    this.heads.set(textOf(key), { value: value as Buffer, sequence: 1, expiresAt, isTyped })
  }

  delHead(key: Uint8Array): void {
    this.heads.delete(textOf(key))
  }

  getSubkey(key: Uint8Array): Buffer | undefined {
    this.#read()
    return this.subkeys.get(textOf(key))
  }

  getSubkeys(keys: readonly Uint8Array[]): Entries {
    return keys.map((key) => {
      if (this.coldShare > 0 && this.random() < this.coldShare) return null
      this.counts.reads++
      const value = this.subkeys.get(textOf(key))
      return value && { value, sequence: 0, expiresAt: undefined }
    })
  }

  pageSubkeys(...[range, { entriesMax }]: Parameters<CollectionStore['pageSubkeys']>) {
    this.#read()
    this.#sorted ??= [...this.subkeys.keys()].sort()
    const [from, to] = [textOf(range.gte as Uint8Array), textOf(range.lt as Uint8Array)]
    const sorted = this.#sorted
    const positionOf = (key: string): number => {
      let [low, high] = [0, sorted.length]
      while (low < high) {
        const middle = (low + high) >>> 1
        if ((sorted[middle] as string) < key) low = middle + 1
        else high = middle
      }
      return low
    }
    const [start, end] = [positionOf(from), positionOf(to)]
    // A real page may end early.
    const count = this.coldShare > 0 ? 1 + Math.floor(this.random() * entriesMax) : entriesMax
    const keys = range.reverse
      ? sorted.slice(Math.max(start, end - count), end).reverse()
      : sorted.slice(start, Math.min(end, start + count))
    const entries = keys.map(
      (key) =>
        [Buffer.from(key, 'latin1'), range.values === false ? Buffer.alloc(0) : this.subkeys.get(key)] as [
          Buffer,
          Buffer
        ]
    )
    return { entries, rest: entries.length < count ? undefined : rangeAfter(range, entries.at(-1)?.[0] as Buffer) }
  }

  putSubkey(key: Uint8Array, value: Uint8Array, flags: number): void {
    this.#written(flags)
    if (!this.subkeys.has(textOf(key))) this.#sorted = undefined
    this.subkeys.set(textOf(key), Buffer.from(value))
  }

  delSubkey(key: Uint8Array): void {
    this.subkeys.delete(textOf(key))
    this.#sorted = undefined
  }

  deleteSubkeys(...[range]: Parameters<CollectionStore['deleteSubkeys']>): void {
    this.counts.ranges++
    for (const key of this.subkeys.keys()) if (contains(range, Buffer.from(key, 'latin1'))) this.subkeys.delete(key)
    this.#sorted = undefined
  }

  *flush(): Steps<void> {
    this.counts.flushes++
    yield
  }

  #read(): void {
    if (this.coldShare > 0 && this.random() < this.coldShare) throw cold
    this.counts.reads++
  }

  #written(flags: number): void {
    this.counts.writes++
    if ((flags & putFlags.shrinking) === 0) this.counts.growing++
  }
}

export function finish<Result>(steps: Steps<Result>): Result {
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value
}

/** Repeats one step after each CacheMiss. */
export function retried<Result>(step: () => Result): Result {
  for (;;) {
    try {
      return step()
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
    }
  }
}

export function all<Element>(reader: () => Steps<readonly Element[] | undefined>): Element[] {
  const elements: Element[] = []
  for (let some = finish(reader()); some !== undefined; some = finish(reader())) elements.push(...some)
  return elements
}
