// Estimates the live bytes of some spaces from a few thousand of their entries (threshold sampling). Writes update the
// Sample, and the InitialScan adds the entries that were stored before.
//
// The hash of a key gives it a fixed number between 0 and 1. An entry is in the sample if its size is at least that
// share of the *threshold*. Its *weight* in the estimate is then the threshold, or its own size if that is more. So a
// write finds out what it replaces without reading, errors do not add up, and the sum is exact if no entry is smaller
// than the threshold.
//
// Subkeys are sampled alike. The head of their collection is kept with them, so that they leave when it does.

import { mixed } from '../base/hash.ts'
import { bytesOf } from '../base/key-text.ts'
import { allSubkeysOf } from '../collections/structures/subkeys.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { type Rankable, readPage, type SizedEntry, type TextRange } from './entries.ts'
import type { EvictionContext } from './types.ts'

/** The longest key that the sample keeps whole. Of a longer key it keeps this many bytes and the hash. */
const nameBytesMax = 256
/** The filter has `perEntry` counts for each entry of the sample, within these limits. */
const filterCounts = { least: 1 << 6, most: 1 << 16, perEntry: 8 } as const
const unsortedRangesMax = 12
/** The shortest time between two searches for expired keys, because each visits the whole sample. */
const expiryPauseMs = 20

export interface SampledKey extends Rankable {
  readonly space: number
  readonly name: string
  readonly bytes: number
  readonly collection: SampledCollection | undefined
}

export interface SampledCollection {
  readonly id: string
  readonly subkeys: Map<string, Pick<SizedEntry, 'hash' | 'bytes'>>
  /** The estimated size of all its subkeys. */
  bytes: number
  /** The key that has the collection; undefined once that key was deleted or overwritten. */
  head: SampledKey | undefined
  /**
   * The subkeys that the sample has seen. new: only those of the present record or page. queued: not all, until the
   * initial scan has read them. complete: all.
   */
  state: 'new' | 'queued' | 'complete'
}

const isIn = ({ gte, lt }: TextRange, name: string): boolean => name >= gte && (lt === undefined || name < lt)

export const nameOf = ({ source, keyStart, keyEnd, hash }: SizedEntry): string =>
  keyEnd - keyStart <= nameBytesMax
    ? source.latin1Slice(keyStart, keyEnd)
    : source.latin1Slice(keyStart, keyStart + nameBytesMax) + hash

/** Whether the range can be compared with names, which have only the first `nameBytesMax` bytes of a key. */
export const isDecidable = ({ gte, lt = '' }: TextRange): boolean => Math.max(gte.length, lt.length) <= nameBytesMax

function takeRange(sorted: string[], range: TextRange): string[] {
  let start = 0
  for (let high = sorted.length; start < high;) {
    const middle = (start + high) >>> 1
    if ((sorted[middle] as string) < range.gte) start = middle + 1
    else high = middle
  }
  let end = start
  while (end < sorted.length && isIn(range, sorted[end] as string)) end++
  return sorted.splice(start, end - start)
}

export class Sample {
  bytes = 0
  keys = 0
  /** The number of keys and subkeys that the sample holds. */
  size = 0
  /** Whether it has ever had a collection. The files keep the subkeys for longer than the sample does. */
  hasCollections = false
  #threshold: number
  readonly #spaces = new Map<number, Map<string, SampledKey>>()
  readonly #collections = new Map<string, SampledCollection>()
  readonly #changed = new Set<SampledCollection>()
  /** The number of sampled keys for each value of the low bits of a hash. A count of 0 spares most writes a lookup. */
  #filter = new Uint16Array(filterCounts.least)
  #nextExpiryMs = Number.POSITIVE_INFINITY

  /** `threshold` is a whole number of bytes, so that the sums have no rounding errors. */
  constructor(threshold: number) {
    this.#threshold = threshold
  }

  get threshold(): number {
    return this.#threshold
  }

  /** Replaces the entry of a key. Returns its collection, if the entry is a head with subkeys. */
  put(entry: SizedEntry): SampledCollection | undefined {
    this.delete(entry)
    const { space, hash, bytes, sequence, keyExpiresAt, expiresAt, collectionId } = entry
    if (collectionId === undefined && this.#weightOf(hash, bytes) === 0) return undefined
    const collection = collectionId === undefined ? undefined : this.#collection(collectionId)
    const key = { space, name: nameOf(entry), hash, bytes, sequence, keyExpiresAt, expiresAt, collection }
    if (collection !== undefined) collection.head = key
    if (!this.#spaces.has(space)) this.#spaces.set(space, new Map())
    this.#spaces.get(space)?.set(key.name, key)
    this.#count(key, 1)
    if (this.#filter.length < Math.min(filterCounts.perEntry * this.size, filterCounts.most)) this.#doubleFilter()
    if (expiresAt < this.#nextExpiryMs) this.#nextExpiryMs = expiresAt
    return collection
  }

  delete(entry: SizedEntry): void {
    if (this.#filter[entry.hash & (this.#filter.length - 1)] === 0) return
    const key = this.#spaces.get(entry.space)?.get(nameOf(entry))
    if (key !== undefined) this.#remove(key)
  }

  /** Removes each key that a later range has deleted. Many ranges share one sort of the keys. */
  deleteRanges(ranges: readonly TextRange[]): void {
    for (const [space, keys] of this.#spaces) {
      const own = ranges.filter((range) => range.space === space)
      const sorted = own.length > unsortedRangesMax ? [...keys.keys()].sort() : undefined
      // The newest range comes first, so a key that it spares need not be seen again.
      for (const range of own.reverse()) {
        for (const name of sorted === undefined ? keys.keys() : takeRange(sorted, range)) {
          const key = isIn(range, name) ? keys.get(name) : undefined
          if (key !== undefined && key.sequence < range.sequence) this.#remove(key)
        }
      }
    }
  }

  putSubkey(collection: SampledCollection, entry: SizedEntry): void {
    const { hash, bytes } = entry
    const weight = this.#weightOf(hash, bytes)
    if (collection.head === undefined || (weight === 0 && collection.bytes === 0)) return
    const name = nameOf(entry)
    this.deleteSubkey(collection, name)
    if (weight === 0) return
    collection.subkeys.set(name, { hash, bytes })
    this.#addTo(collection, weight, 1)
  }

  deleteSubkey(collection: SampledCollection, name: string): void {
    const known = collection.subkeys.get(name)
    if (known === undefined) return
    collection.subkeys.delete(name)
    this.#addTo(collection, -this.#weightOf(known.hash, known.bytes), -1)
  }

  deleteSubkeys(collection: SampledCollection, range: TextRange): void {
    for (const name of collection.subkeys.keys()) if (isIn(range, name)) this.deleteSubkey(collection, name)
  }

  complete(collection: SampledCollection): void {
    collection.state = 'complete'
    if (collection.head !== undefined) this.#changed.add(collection)
  }

  /** Drops the collections without a head or a weight. It runs between records, because within one a head may move. */
  settle(): void {
    if (this.#changed.size === 0) return
    for (const collection of this.#changed) {
      const { head, state, bytes, subkeys } = collection
      if (state === 'new') collection.state = 'complete'
      if (head !== undefined && (state === 'queued' || this.weightOfKey(head) > 0)) continue
      if (head !== undefined) this.#remove(head)
      this.#addTo(collection, -bytes, -subkeys.size)
      subkeys.clear()
      this.#collections.delete(collection.id)
    }
    this.#changed.clear()
  }

  expire(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return
    let nextMs = Number.POSITIVE_INFINITY
    this.forEach((key) => {
      if (key.expiresAt <= nowMs) this.#remove(key)
      else nextMs = Math.min(nextMs, key.expiresAt)
    })
    this.#nextExpiryMs = Math.max(nextMs, nowMs + expiryPauseMs)
  }

  /** Doubles the threshold until it reaches `thresholdMin`. Each doubling drops about half of the smaller entries. */
  thin(thresholdMin: number): void {
    if (this.#threshold >= thresholdMin) return
    this.forEach((key) => void this.#count(key, -1))
    while (this.#threshold < thresholdMin) this.#threshold *= 2
    this.forEach((key) => {
      this.#count(key, 1)
      if (key.collection === undefined && this.weightOfKey(key) === 0) this.#remove(key)
    })
    for (const collection of this.#collections.values()) {
      this.#addTo(collection, -collection.bytes, -collection.subkeys.size)
      for (const [name, { hash, bytes }] of collection.subkeys) {
        const weight = this.#weightOf(hash, bytes)
        if (weight === 0) collection.subkeys.delete(name)
        else this.#addTo(collection, weight, 1)
      }
    }
  }

  forEach(visit: (key: SampledKey) => void): void {
    for (const keys of this.#spaces.values()) for (const key of keys.values()) visit(key)
  }

  bytesOutside(spaces: ReadonlyMap<number, unknown>): number {
    let bytes = 0
    for (const [space, keys] of this.#spaces)
      if (!spaces.has(space)) for (const key of keys.values()) bytes += this.weightOfKey(key)
    return bytes
  }

  weightOfKey({ hash, bytes, collection }: SampledKey): number {
    return collection === undefined ? this.#weightOf(hash, bytes) : this.#weightOf(hash, bytes) + collection.bytes
  }

  /** Returns the size of an entry plus the estimate for its subkeys. The entry need not be in the sample. */
  bytesOf({ bytes, collectionId }: SizedEntry): number {
    return collectionId === undefined ? bytes : bytes + (this.#collections.get(collectionId)?.bytes ?? 0)
  }

  /** Returns 0 if the entry is not sampled. The hash is mixed again, or the marks of sampled keys would collide. */
  #weightOf(hash: number, bytes: number): number {
    if (bytes >= this.#threshold) return bytes
    return (mixed(hash + 1) >>> 0) * this.#threshold < bytes * 2 ** 32 ? this.#threshold : 0
  }

  #collection(id: string): SampledCollection {
    const known = this.#collections.get(id) ?? { id, subkeys: new Map(), bytes: 0, head: undefined, state: 'new' }
    this.#collections.set(id, known)
    this.hasCollections = true
    return known
  }

  #remove(key: SampledKey): void {
    this.#spaces.get(key.space)?.delete(key.name)
    this.#count(key, -1)
    if (key.collection?.head === key) key.collection.head = undefined
  }

  #count({ hash, bytes, collection }: SampledKey, sign: 1 | -1): void {
    const weight = sign * this.#weightOf(hash, bytes)
    this.bytes += weight
    this.keys += weight / bytes
    this.size += sign
    this.#countInFilter(hash, sign)
    if (collection !== undefined) this.#changed.add(collection)
  }

  #countInFilter(hash: number, sign: 1 | -1): void {
    const at = hash & (this.#filter.length - 1)
    this.#filter[at] = (this.#filter[at] as number) + sign
  }

  #doubleFilter(): void {
    this.#filter = new Uint16Array(2 * this.#filter.length)
    this.forEach(({ hash }) => void this.#countInFilter(hash, 1))
  }

  #addTo(collection: SampledCollection, bytes: number, entries: number): void {
    collection.bytes += bytes
    this.bytes += bytes
    this.size += entries
  }
}

/** The number of collections that a step of the scan reads together. Most collections have only one short page. */
const collectionsAtOnce = 8

/**
 * Adds the stored entries to a sample that has not seen them being written: those of a whole space, or the subkeys
 * of a collection. Writes go on meanwhile. The scan skips the entries of a page that have changed since it was read,
 * because the sample has their newer state.
 */
export class InitialScan {
  readonly #context: EvictionContext
  readonly #sample: Sample
  /** The spaces that are left to read, each with the start of its next page. `#collections` is alike. */
  readonly #spaces = new Map<number, Uint8Array | null>()
  readonly #collections = new Map<SampledCollection, Uint8Array | null>()
  /** The number of collections to read before the next page of a space, so that later ones cannot starve the space. */
  #collectionsFirst = 0
  /** The writes since the running step began. A key is noted as its hash XOR its space. */
  #written: { readonly keys: Set<number>; readonly ranges: TextRange[] } | undefined

  constructor(context: EvictionContext, sample: Sample) {
    this.#context = context
    this.#sample = sample
  }

  get isDone(): boolean {
    return this.#spaces.size + this.#collections.size === 0
  }

  get hasSpaces(): boolean {
    return this.#spaces.size > 0
  }

  addSpace(id: number): void {
    this.#spaces.set(id, null)
  }

  addCollection(collection: SampledCollection): void {
    if (collection.state !== 'new') return
    collection.state = 'queued'
    this.#collections.set(collection, null)
  }

  noteWritten({ space, hash }: SizedEntry): void {
    this.#written?.keys.add(hash ^ space)
  }

  noteDeleted(range: TextRange): void {
    this.#written?.ranges.push(range)
  }

  /** Reads a page of a space, or of several collections. REQUIRES: `isDone` is false, and no other step is running. */
  async step(): Promise<void> {
    this.#written = { keys: new Set(), ranges: [] }
    const [space] = this.#spaces
    const reads: Promise<void>[] = []
    if (space !== undefined && this.#collectionsFirst <= 0) reads.push(this.#readSpace(...space))
    else
      for (const collection of this.#collections)
        if (reads.push(this.#readCollection(...collection)) === collectionsAtOnce) break
    await Promise.allSettled(reads)
    this.#written = undefined
    await Promise.all(reads)
  }

  async #readSpace(id: number, start: Uint8Array | null): Promise<void> {
    const { entries, next } = await readPage(this.#context, id, start, null)
    for (const entry of this.#unchanged(id, entries)) {
      const collection = this.#sample.put(entry)
      if (collection !== undefined) this.addCollection(collection)
    }
    if (next === null) this.#spaces.delete(id)
    else this.#spaces.set(id, next)
    this.#collectionsFirst = this.#collections.size
  }

  async #readCollection(collection: SampledCollection, start: Uint8Array | null): Promise<void> {
    const { gte, lt } = allSubkeysOf(bytesOf(collection.id))
    const { entries, next } = await readPage(this.#context, systemSpace, start ?? gte, lt)
    for (const entry of this.#unchanged(systemSpace, entries)) this.#sample.putSubkey(collection, entry)
    if (next !== null && collection.head !== undefined) return void this.#collections.set(collection, next)
    this.#collections.delete(collection)
    this.#collectionsFirst--
    this.#sample.complete(collection)
  }

  #unchanged(space: number, page: readonly SizedEntry[]): SizedEntry[] {
    const unwritten = page.filter(({ hash }) => this.#written?.keys.has(hash ^ space) === false)
    const ranges = this.#written?.ranges.filter((range) => range.space === space) ?? []
    if (ranges.length === 0) return unwritten
    const names = unwritten.map(nameOf).sort()
    const deleted = new Set(ranges.flatMap((range) => takeRange(names, range)))
    return unwritten.filter((entry) => !deleted.has(nameOf(entry)))
  }
}
