// KeyFilter: a set of keys that stores only a hash of each, in a few bytes outside of the heap. A closed connection with very
// many keys claims filters in their place (closed-connections.ts). A filter never misses one of its keys, and mistakes
// about one in 100 million other keys for its own.

import { keyHash, tableHash } from '../../../lib/internal/base.ts'

/** All filters together have room for about 12 million keys, in 64 MiB. */
const slotCounts = { min: 2 ** 14, total: 2 ** 24 } as const
const loadMax = 0.75
/** A request looks up its keys in each filter. So from this number of filters on, connections share them. */
const separateMax = 8

export interface Hashes {
  readonly slot: number
  /** Never 0, which marks a free slot. */
  readonly fingerprint: number
}

export const hashesOf = (key: Uint8Array): Hashes => ({
  slot: keyHash(key, 0, key.length) >>> 2,
  fingerprint: tableHash(key, 0, key.length) || 1
})

/** A hash table with linear probing. */
export class KeyFilter {
  size = 0
  readonly #slots: Uint32Array

  constructor(slotCount: number) {
    this.#slots = new Uint32Array(slotCount)
  }

  get slotCount(): number {
    return this.#slots.length
  }

  get isFull(): boolean {
    return this.size >= loadMax * this.#slots.length
  }

  has(hashes: Hashes): boolean {
    return this.#slots[this.#find(hashes)] !== 0
  }

  /** REQUIRES: it is not full. */
  add(hashes: Hashes): void {
    const at = this.#find(hashes)
    if (this.#slots[at] === 0) this.size++
    this.#slots[at] = hashes.fingerprint
  }

  #find({ slot, fingerprint }: Hashes): number {
    const slots = this.#slots
    let at = slot % slots.length
    while (slots[at] !== 0 && slots[at] !== fingerprint) at = at + 1 === slots.length ? 0 : at + 1
    return at
  }
}

/** Puts the keys of one connection into filters. Each new filter is larger, so that there are few. */
export class FilterBuilder {
  readonly #all: KeyFilter[]
  #current: KeyFilter | undefined
  #keyCount = 0
  #hasRoom = true

  /** `others` are the filters of the other connections. */
  constructor(others: Iterable<KeyFilter>) {
    this.#all = [...others]
  }

  /** Returns the filter that has the key, or undefined if there is no memory for it. */
  add(key: Uint8Array): KeyFilter | undefined {
    if (this.#hasRoom && this.#current?.isFull !== false) {
      this.#keyCount += this.#current?.size ?? 0
      this.#current = this.#next()
      this.#hasRoom = this.#current !== undefined
    }
    this.#current?.add(hashesOf(key))
    return this.#current
  }

  #next(): KeyFilter | undefined {
    const all = this.#all
    const isShared = all.length >= separateMax
    const open = isShared ? all.findLast(({ isFull }) => !isFull) : undefined
    if (open !== undefined) return open
    const free = all.reduce<number>((rest, { slotCount }) => rest - slotCount, slotCounts.total)
    if (free < slotCounts.min) return undefined
    const keyCount = isShared ? all.reduce((sum, { size }) => sum + size, 0) : this.#keyCount
    const filter = new KeyFilter(Math.min(free, Math.max(slotCounts.min, keyCount)))
    all.push(filter)
    return filter
  }
}
