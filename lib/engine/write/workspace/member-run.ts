// MemberRun: consecutive puts and deletes of the members of one collection (structures/members.ts), as one object. It
// holds them as the operations of a batch (batch.ts). So storing them is one copy, and however many they are, the garbage
// collector has nothing to move. The key of a member contains a hash, by which an open-addressing table finds its write.
import { type EncodedOperations, encodeSystemWrite, kindPut, systemWriteBytes } from '../../../bytes/operations.ts'
import { hashIn, subkeyPrefixBytes } from '../../../collections/structures/subkeys.ts'
import {
  fields,
  firstBytes,
  firstSlots,
  grownBuffer,
  grownSlots,
  hashField,
  partOf,
  positionField,
  probesMax,
  runMax
} from './run-table.ts'

/** A longer key and value are not worth copying. */
const contentBytesMax = 1_280

export class MemberRun implements EncodedOperations {
  count = 0
  growingPuts = 0
  /** The size of the operations. */
  bytes = 0
  readonly #prefix: Uint8Array
  /** The last key that had the prefix. A member is usually written after it was looked up. */
  #lastKey: Uint8Array | undefined
  #buffer = Buffer.allocUnsafeSlow(firstBytes)
  #slots = new Int32Array(fields * firstSlots)

  /** `key` is that of any member of the collection. */
  constructor(key: Uint8Array) {
    this.#prefix = key.subarray(0, subkeyPrefixBytes)
  }

  get encoded(): Buffer {
    return partOf(this.#buffer, 0, this.bytes)
  }

  /** Adds a put, or without a value a delete. Returns false, without an effect, if it does not fit. */
  add(key: Uint8Array, value: Uint8Array | undefined, isGrowing: boolean): boolean {
    const contentBytes = key.length + (value === undefined ? 0 : value.length)
    const endMax = this.bytes + systemWriteBytes + contentBytes
    if (contentBytes > contentBytesMax || endMax > runMax.bytes || this.count === runMax.count) return false
    if (!this.#hasPrefix(key)) return false
    if (2 * fields * this.count === this.#slots.length) this.#slots = grownSlots(this.#slots)
    const hash = hashIn(key)
    const slot = this.#slotOf(hash, key, probesMax)
    if (slot < 0) return false
    if (endMax > this.#buffer.length) this.#buffer = grownBuffer(this.#buffer)
    this.#slots[slot + hashField] = hash
    this.#slots[slot + positionField] = this.bytes + 1
    this.bytes = encodeSystemWrite(this.#buffer, this.bytes, key, value)
    this.count++
    if (isGrowing) this.growingPuts++
    return true
  }

  /** The position of the newest operation on a key; -1 if there is none. */
  find(key: Uint8Array): number {
    if (!this.#hasPrefix(key)) return -1
    const slot = this.#slotOf(hashIn(key), key, this.#slots.length)
    return (this.#slots[slot + positionField] as number) - 1
  }

  /** The operation at a position, which is 0 for the first, and the position of the next one. A delete has no value. */
  operationAt(at: number): { readonly key: Buffer; readonly value: Buffer | undefined; readonly next: number } {
    const keyEnd = this.#endOf(at + 1)
    const key = partOf(this.#buffer, this.#startOf(at + 1) + 1, keyEnd)
    if (this.#buffer[at] !== kindPut) return { key, value: undefined, next: keyEnd }
    const next = this.#endOf(keyEnd)
    return { key, value: partOf(this.#buffer, this.#startOf(keyEnd), next), next }
  }

  /** The slot that has the key, or else the free one for it; -1 if neither is among this many. */
  #slotOf(hash: number, key: Uint8Array, probes: number): number {
    const slots = this.#slots
    const mask = slots.length - fields
    for (let slot = hash & mask, left = probes; left > 0; slot = (slot + fields) & mask, left--) {
      const position = slots[slot + positionField] as number
      if (position === 0 || (slots[slot + hashField] === hash && this.#hasKey(position - 1, key))) return slot
    }
    return -1
  }

  #hasPrefix(key: Uint8Array): boolean {
    if (key === this.#lastKey) return true
    const prefix = this.#prefix
    for (let i = subkeyPrefixBytes - 1; i > 0; i -= 2)
      if (key[i] !== prefix[i] || key[i - 1] !== prefix[i - 1]) return false
    this.#lastKey = key
    return true
  }

  #hasKey(at: number, key: Uint8Array): boolean {
    const start = this.#startOf(at + 1) + 1
    if (this.#endOf(at + 1) - start !== key.length) return false
    for (let i = subkeyPrefixBytes; i < key.length; i++) if (this.#buffer[start + i] !== key[i]) return false
    return true
  }

  /** Where the bytes begin whose length is at this position. A length in a run is a varint of one or two bytes. */
  #startOf(at: number): number {
    return (this.#buffer[at] as number) < 128 ? at + 1 : at + 2
  }

  #endOf(at: number): number {
    const first = this.#buffer[at] as number
    return first < 128 ? at + 1 + first : at + 2 + (first & 127) + 128 * (this.#buffer[at + 1] as number)
  }
}
