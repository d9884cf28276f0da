// KeySet: numbers the distinct keys that it is given, from 0 on. It is a hash table with linear probing, whose memory
// lies outside of the heap. Keys are parts of buffers, so it needs no object for any of them.
//
// A key is held as 32-bit words: its length, its whole words, and its tail, which has the other 0 to 3 bytes. So hashing
// and comparing take four bytes at a time.

import { mixed } from '../../base/hash.ts'

const wordsMax = 4 * 2 ** 20
/** A table that is half empty needs this many probes only for keys that were chosen to collide. */
const probesMax = 128
/** A slot has the number of its key plus 1 in these bits, and the hash of that key in the others. A free slot is 0. */
const numberMask = 2 ** 20 - 1

const wordsFor = (bytes: number): number => 2 + (bytes >>> 2)

function tailOf(bytes: DataView, start: number, end: number): number {
  // It takes two shifts, because a shift by 32 bits does nothing.
  if (end - start >= 4) return (bytes.getInt32(end - 4, true) >>> 8) >>> (24 - 8 * ((end - start) & 3))
  let tail = 0
  for (let at = end - 1; at >= start; at--) tail = (tail << 8) | bytes.getUint8(at)
  return tail
}

function hashOf(bytes: DataView, start: number, end: number): number {
  let hash = end - start
  for (let at = start; at + 4 <= end; at += 4) {
    hash = Math.imul(hash ^ bytes.getInt32(at, true), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return mixed(Math.imul(hash, 0x9e3779b1) ^ tailOf(bytes, start, end))
}

export class KeySet {
  size = 0
  /** Whether a key was left out, because it would have exceeded a limit. */
  hasOverflowed = false
  readonly #slots: Int32Array
  /** The position of each key in `#words`. */
  readonly #starts: Int32Array
  #words: Int32Array
  #end = 0

  /** It has room for at least `keys` keys, of 16 MiB together. REQUIRES: `keys` is at most 2^19. */
  constructor(keys: number) {
    const capacity = 2 ** Math.ceil(Math.log2(Math.max(16, keys)))
    this.#slots = new Int32Array(2 * capacity)
    this.#starts = new Int32Array(capacity)
    this.#words = new Int32Array(Math.min(wordsMax, 4 * capacity))
  }

  add(bytes: DataView, start: number, end: number): void {
    const hash = hashOf(bytes, start, end)
    const slot = this.#find(hash, bytes, start, end)
    if (slot >= 0 && this.#slots[slot] !== 0) return
    const newEnd = this.#end + wordsFor(end - start)
    if (slot < 0 || this.size === this.#starts.length || newEnd > wordsMax) {
      this.hasOverflowed = true
      return
    }
    if (newEnd > this.#words.length) this.#grow(newEnd)
    const words = this.#words
    let to = this.#end
    this.#starts[this.size++] = to
    words[to++] = end - start
    for (let at = start; at + 4 <= end; at += 4) words[to++] = bytes.getInt32(at, true)
    words[to] = tailOf(bytes, start, end)
    this.#end = newEnd
    this.#slots[slot] = (hash & ~numberMask) | this.size
  }

  /** Returns -1 if the set lacks the key. */
  numberOf(bytes: DataView, start: number, end: number): number {
    const slot = this.#find(hashOf(bytes, start, end), bytes, start, end)
    return slot < 0 ? -1 : ((this.#slots[slot] as number) & numberMask) - 1
  }

  /** Returns the key with this number, as latin1 text. All supported processors are little-endian. */
  textAt(number: number): string {
    const start = this.#starts[number] as number
    return Buffer.from(this.#words.buffer, 4 * (start + 1), this.#words[start]).toString('latin1')
  }

  // Returns the slot that has the key, or else the free one for it; -1 after too many probes.
  #find(hash: number, bytes: DataView, start: number, end: number): number {
    const slots = this.#slots
    for (let probe = 0; probe < probesMax; probe++) {
      const slot = (hash + probe) & (slots.length - 1)
      const held = slots[slot] as number
      if (held === 0) return slot
      if (((held ^ hash) & ~numberMask) === 0 && this.#equals((held & numberMask) - 1, bytes, start, end)) return slot
    }
    return -1
  }

  #equals(number: number, bytes: DataView, start: number, end: number): boolean {
    const words = this.#words
    let from = this.#starts[number] as number
    if (words[from++] !== end - start) return false
    for (let at = start; at + 4 <= end; at += 4) if (words[from++] !== bytes.getInt32(at, true)) return false
    return words[from] === tailOf(bytes, start, end)
  }

  #grow(length: number): void {
    const larger = new Int32Array(Math.min(wordsMax, 2 * length))
    larger.set(this.#words.subarray(0, this.#end))
    this.#words = larger
  }
}
