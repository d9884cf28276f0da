// KeySet: numbers the distinct keys that it is given, from 0 on. It is a hash table with linear probing, whose memory
// lies outside of the heap. Keys are parts of buffers, so it needs no object for any of them.
//
// A key is held as 32-bit words: its length, and then its bytes, padded with zeros. Each call first copies its key in
// that form behind the last one, so that hashing and comparing take four bytes at a time.

import { mixed } from '../../base/hash.ts'

const wordsMax = 4 * 2 ** 20
/** A table that is half empty needs this many probes only for keys that were chosen to collide. */
const probesMax = 128

const wordsFor = (bytes: number): number => 1 + ((bytes + 3) >>> 2)

export class KeySet {
  size = 0
  /** Whether a key was left out, because it would have exceeded a limit. */
  hasOverflowed = false
  /** Each slot is a pair: the number of a key plus 1, or 0 if the slot is free, and the hash of that key. */
  readonly #slots: Int32Array
  readonly #mask: number
  /** The position of each key in `#words`. */
  readonly #starts: Int32Array
  #words: Int32Array
  #end = 0

  /** It has room for at least `keys` keys, of 16 MiB together. */
  constructor(keys: number) {
    const capacity = 2 ** Math.ceil(Math.log2(Math.max(16, keys)))
    this.#slots = new Int32Array(4 * capacity)
    this.#mask = 2 * capacity - 1
    this.#starts = new Int32Array(capacity)
    this.#words = new Int32Array(Math.min(wordsMax, 8 * capacity))
  }

  add(bytes: DataView, start: number, end: number): void {
    const hash = this.#copy(bytes, start, end)
    const at = this.#find(hash)
    if (at >= 0 && this.#slots[at] !== 0) return
    const newEnd = this.#end + wordsFor(end - start)
    if (at < 0 || this.size === this.#starts.length || newEnd > wordsMax) {
      this.hasOverflowed = true
      return
    }
    this.#starts[this.size++] = this.#end
    this.#end = newEnd
    this.#slots[at] = this.size
    this.#slots[at + 1] = hash
  }

  /** Returns -1 if the set lacks the key. */
  numberOf(bytes: DataView, start: number, end: number): number {
    const at = this.#find(this.#copy(bytes, start, end))
    return at < 0 ? -1 : (this.#slots[at] as number) - 1
  }

  /** Returns the key with this number, as latin1 text. All supported processors are little-endian. */
  textAt(number: number): string {
    const start = this.#starts[number] as number
    return Buffer.from(this.#words.buffer, 4 * (start + 1), this.#words[start]).toString('latin1')
  }

  // Copies a key behind the last one, and returns its hash.
  #copy(bytes: DataView, start: number, end: number): number {
    let to = this.#end
    let hash = end - start
    if (to + wordsFor(hash) > this.#words.length) this.#grow(wordsFor(hash))
    const words = this.#words
    words[to++] = hash
    let from = start
    for (; from + 4 <= end; from += 4) {
      const word = bytes.getInt32(from, true)
      words[to++] = word
      hash = Math.imul(hash ^ word, 0x9e3779b1)
      hash ^= hash >>> 15
    }
    let last = 0
    for (let at = end - 1; at >= from; at--) last = (last << 8) | bytes.getUint8(at)
    if (from < end) words[to] = last
    return mixed(Math.imul(hash, 0x9e3779b1) ^ last)
  }

  // Returns the position of the slot that has the copied key, or else of the free one for it; -1 after too many probes.
  #find(hash: number): number {
    const slots = this.#slots
    for (let probe = 0; probe < probesMax; probe++) {
      const at = 2 * ((hash + probe) & this.#mask)
      const held = slots[at] as number
      if (held === 0 || (slots[at + 1] === hash && this.#equalsCopy(this.#starts[held - 1] as number))) return at
    }
    return -1
  }

  #equalsCopy(start: number): boolean {
    const words = this.#words
    const copy = this.#end
    const count = wordsFor(words[copy] as number)
    for (let i = 0; i < count; i++) if (words[start + i] !== words[copy + i]) return false
    return true
  }

  #grow(more: number): void {
    const larger = new Int32Array(Math.min(wordsMax, 2 * this.#end) + 2 * more)
    larger.set(this.#words.subarray(0, this.#end))
    this.#words = larger
  }
}
