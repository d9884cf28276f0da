// KeyIndex: finds the newest write of a key in a list of writes, which grows and shrinks at its end.
//
// No call takes long, however many writes there are: the table grows by one bucket at a time (linear hashing), and its
// memory by one chunk. A chain holds only the newest write of each key, so a key that is written often delays no other.

import { allocateIntegers } from '../../../collections/structures/memory.ts'

interface Keyed {
  readonly space: number
  readonly key: Uint8Array
}

/** The position that stands for no write. */
export const none = -1

// Row n has these fields for the write at position n, and the start of the chain of bucket n.
const hashField = 0
const nextField = 1
const olderField = 2
const newerField = 3
const bucketField = 4
const fields = 5
const chunkShift = 14
const chunkRows = 1 << chunkShift
const bucketsMin = 16

export class KeyIndex {
  count = 0
  readonly #writes: readonly unknown[]
  readonly #chunks = [allocateIntegers(fields * 2 * bucketsMin).fill(none)]
  #rows = 2 * bucketsMin
  #keys = 0
  #buckets = bucketsMin
  /** The smallest number of the form 2^n - 1 that no bucket exceeds. */
  #mask = bucketsMin - 1

  constructor(writes: readonly unknown[]) {
    this.#writes = writes
  }

  find(space: number, key: Uint8Array): number {
    const hash = hashOf(space, key)
    let at = this.#get(this.#bucketOf(hash), bucketField)
    while (at !== none && !this.#isOf(at, hash, space, key)) at = this.#get(at, nextField)
    return at
  }

  /** The previous write of the same key. */
  olderOf(at: number): number {
    return this.#get(at, olderField)
  }

  /** The next write of the same key. */
  newerOf(at: number): number {
    return this.#get(at, newerField)
  }

  /** Adds the next write, which has no key if it is undefined. Returns the previous write of its key. */
  push(write: Keyed | undefined): number {
    const at = this.count++
    if (at === this.#rows) this.#grow()
    const hash = write === undefined ? none : hashOf(write.space, write.key)
    this.#set(at, hashField, hash)
    this.#set(at, newerField, none)
    this.#set(at, olderField, none)
    if (write === undefined) return none
    const bucket = this.#bucketOf(hash)
    let before = none
    let older = this.#get(bucket, bucketField)
    while (older !== none && !this.#isOf(older, hash, write.space, write.key)) {
      before = older
      older = this.#get(older, nextField)
    }
    this.#link(bucket, before, at)
    if (older === none) {
      this.#set(at, nextField, none)
      if (++this.#keys > this.#buckets) this.#split()
      return none
    }
    this.#set(at, nextField, this.#get(older, nextField))
    this.#set(at, olderField, older)
    this.#set(older, newerField, at)
    return older
  }

  /** Removes the last write. Returns the previous write of its key. */
  pop(): number {
    const at = --this.count
    const hash = this.#get(at, hashField)
    if (hash === none) return none
    const [bucket, older, next] = [this.#bucketOf(hash), this.olderOf(at), this.#get(at, nextField)]
    let before = none
    for (let one = this.#get(bucket, bucketField); one !== at; one = this.#get(one, nextField)) before = one
    this.#link(bucket, before, older === none ? next : older)
    if (older === none) this.#keys--
    else {
      this.#set(older, nextField, next)
      this.#set(older, newerField, none)
    }
    return older
  }

  #link(bucket: number, before: number, at: number): void {
    if (before === none) this.#set(bucket, bucketField, at)
    else this.#set(before, nextField, at)
  }

  #bucketOf(hash: number): number {
    const bucket = hash & this.#mask
    return bucket < this.#buckets ? bucket : bucket & (this.#mask >>> 1)
  }

  /** Adds a bucket, which takes about half of the keys of one other bucket. */
  #split(): void {
    const added = this.#buckets++
    if (added > this.#mask) this.#mask = 2 * this.#mask + 1
    const from = added & (this.#mask >>> 1)
    let at = this.#get(from, bucketField)
    this.#set(from, bucketField, none)
    this.#set(added, bucketField, none)
    while (at !== none) {
      const next = this.#get(at, nextField)
      const bucket = this.#get(at, hashField) & this.#mask
      this.#set(at, nextField, this.#get(bucket, bucketField))
      this.#set(bucket, bucketField, at)
      at = next
    }
  }

  #grow(): void {
    if (this.#rows >= chunkRows) {
      this.#chunks.push(allocateIntegers(fields * chunkRows))
      this.#rows += chunkRows
      return
    }
    this.#rows *= 8
    const grown = allocateIntegers(fields * this.#rows)
    grown.set(this.#chunks[0] as Int32Array)
    this.#chunks[0] = grown
  }

  #isOf(at: number, hash: number, space: number, key: Uint8Array): boolean {
    if (this.#get(at, hashField) !== hash) return false
    const write = this.#writes[at] as Keyed
    return write.space === space && (write.key === key || compareKeys(write.key, key) === 0)
  }

  #get(row: number, field: number): number {
    return (this.#chunks[row >> chunkShift] as Int32Array)[(row & (chunkRows - 1)) * fields + field] as number
  }

  #set(row: number, field: number, value: number): void {
    ;(this.#chunks[row >> chunkShift] as Int32Array)[(row & (chunkRows - 1)) * fields + field] = value
  }
}

/** For short keys, a loop is faster than the call of `Buffer.compare`. */
export function compareKeys(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length)
  if (length > 64) return Buffer.compare(a, b)
  for (let i = 0; i < length; i++) if (a[i] !== b[i]) return (a[i] as number) - (b[i] as number)
  return a.length - b.length
}

/** A number from 0 to below 2^30. */
function hashOf(space: number, key: Uint8Array): number {
  const { length } = key
  let hash = space + (length << 8)
  let i = 0
  for (; i + 4 <= length; i += 4) {
    const low = (key[i] as number) | ((key[i + 1] as number) << 8)
    hash = Math.imul(hash ^ low ^ ((key[i + 2] as number) << 16) ^ ((key[i + 3] as number) << 24), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  for (; i < length; i++) hash = Math.imul(hash ^ (key[i] as number), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  return (hash ^ (hash >>> 13)) & 0x3fffffff
}
