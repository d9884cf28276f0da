// Entries that follow from their numbers, so that a reader can check any amount of data without a copy of it.

import { createHash } from 'node:crypto'
import { keyOf } from './data.mjs'

/** @typedef {{ entries: number, keyBytes: number, valueBytes: number, isCompressible?: boolean }} Shape */

const poolBytes = 4 << 20
const endings = Array.from({ length: 1000 }, (_, i) => String(i).padStart(3, '0'))

/** Each entry has two values: that of the load, and the one that overwrites it. Both are parts of one buffer. */
export class Dataset {
  #pool
  #valueBytes
  #padding
  /** The start of the last key, which 1 000 keys in a row share. */
  #stem = { thousands: -1, text: '' }

  /** @param {Shape} shape Compressible values shrink to half their size. */
  constructor({ keyBytes, valueBytes, isCompressible = false }) {
    this.#valueBytes = valueBytes
    this.#pool = createHash('shake128', { outputLength: poolBytes + valueBytes }).digest()
    this.#padding = this.#pool.toString('hex', 0, keyBytes).slice(keyOf(0).length, keyBytes)
    for (let at = 0; isCompressible && at < poolBytes; at += valueBytes) this.#pool.fill(97, at, at + (valueBytes >> 1))
  }

  /**
   * The keys sort as their numbers do.
   *
   * @param {number} number
   */
  key(number) {
    const thousands = Math.floor(number / 1000)
    if (thousands !== this.#stem.thousands) this.#stem = { thousands, text: keyOf(thousands).slice(3) }
    return this.#stem.text + endings[number % 1000] + this.#padding
  }

  /**
   * @param {number} number
   * @param {0 | 1} version
   */
  value(number, version) {
    const start = (Math.imul(2 * number + version, 0x9e3779b1) >>> 0) % poolBytes
    return this.#pool.subarray(start, start + this.#valueBytes)
  }

  /**
   * Throws unless the bytes are one of these versions of the entry.
   *
   * @param {number} number
   * @param {Uint8Array | null | undefined} bytes
   * @param {readonly (0 | 1)[]} versions
   */
  check(number, bytes, versions) {
    if (!bytes) throw new Error(`The key ${this.key(number)} is missing.`)
    if (!versions.some((version) => this.value(number, version).equals(bytes)))
      throw new Error(`The key ${this.key(number)} does not have its value of version ${versions.join(' or ')}.`)
  }
}
