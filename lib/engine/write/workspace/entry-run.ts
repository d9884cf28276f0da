// EntryRun: consecutive puts and deletes of index entries, as one object. Like a MemberRun, it holds them as the
// operations of a batch (batch.ts), outside of the heap. Unlike members, they lie in several spaces and may expire.

import { assert } from '../../../base/assert.ts'
import { copyAll } from '../../../base/copy.ts'
import { tableHash } from '../../../base/hash.ts'
import { keyBytesMax } from '../../../base/keys.ts'
import {
  type EncodedOperations,
  kindPut,
  kindPutExpiring,
  kindTombstone,
  varintBytes,
  writeVarint
} from '../../../bytes/operations.ts'
import { isSameKey } from './key-index.ts'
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

/** A put, or without a value a delete. */
export interface EntryWrite {
  readonly space: number
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
  readonly expiresAt: number | undefined
}

/** The most that an operation adds to its key and value. */
const headerBytesMax = 24
const expiryBytes = 8

export class EntryRun implements EncodedOperations {
  count = 0
  growingPuts = 0
  /** The size of the operations. */
  bytes = 0
  readonly spaces: Set<number> = new Set()
  /** The number of a space in the workspace, minus its id in the log. */
  readonly #spaceOffset: number
  #buffer = Buffer.allocUnsafeSlow(firstBytes)
  #slots = new Int32Array(fields * firstSlots)
  #hasExpiry = false
  #sharesSlots = false
  /** The position after the varint that was read last. */
  #at = 0

  constructor(spaceOffset: number) {
    this.#spaceOffset = spaceOffset
  }

  get encoded(): Buffer {
    return partOf(this.#buffer, 0, this.bytes)
  }

  /** Returns false, without an effect, if the write does not fit. */
  add({ space, key, value, expiresAt }: EntryWrite, isGrowing: boolean): boolean {
    assert(key.length <= keyBytesMax, 'the key of an index entry fits into a batch')
    assert(!this.#sharesSlots, 'nothing is added to a run after its expiries were shifted')
    const endMax = this.bytes + headerBytesMax + key.length + (value?.length ?? 0)
    if (endMax > runMax.bytes || this.count === runMax.count) return false
    if (2 * fields * this.count === this.#slots.length) this.#slots = grownSlots(this.#slots)
    const hash = tableHash(key, 0, key.length, space)
    const slot = this.#slotOf(hash, space, key, probesMax)
    if (slot < 0) return false
    while (endMax > this.#buffer.length) this.#buffer = grownBuffer(this.#buffer)
    this.#slots[slot + hashField] = hash
    this.#slots[slot + positionField] = this.bytes + 1
    const buffer = this.#buffer
    const id = space - this.#spaceOffset
    buffer[this.bytes] = value === undefined ? kindTombstone : expiresAt === undefined ? kindPut : kindPutExpiring
    const idAt = writeVarint(buffer, this.bytes + 1, varintBytes(id) + key.length)
    let end = copyAll(key, buffer, writeVarint(buffer, idAt, id))
    if (value !== undefined) {
      if (expiresAt !== undefined) end = this.#writeExpiry(end, expiresAt)
      end = copyAll(value, buffer, writeVarint(buffer, end, value.length))
    }
    this.bytes = end
    this.spaces.add(space)
    this.count++
    if (isGrowing) this.growingPuts++
    return true
  }

  /** The position of the newest operation on a key; -1 if there is none. */
  find(key: Uint8Array, space: number): number {
    const slot = this.#slotOf(tableHash(key, 0, key.length, space), space, key, this.#slots.length)
    return (this.#slots[slot + positionField] as number) - 1
  }

  /** The operation at a position, which is 0 for the first, and the position of the next one. */
  operationAt(at: number): EntryWrite & { readonly next: number } {
    const buffer = this.#buffer
    const keyEnd = this.#varintAt(at + 1) + this.#at
    const space = this.#varintAt(this.#at) + this.#spaceOffset
    const key = partOf(this.#buffer, this.#at, keyEnd)
    if (buffer[at] === kindTombstone) return { space, key, value: undefined, expiresAt: undefined, next: keyEnd }
    const expiresAt = buffer[at] === kindPut ? undefined : this.#expiryAt(keyEnd)
    const next = this.#varintAt(expiresAt === undefined ? keyEnd : keyEnd + expiryBytes) + this.#at
    return { space, key, value: partOf(this.#buffer, this.#at, next), expiresAt, next }
  }

  /** Returns a run whose entries expire this much later. */
  shifted(byMs: number): EntryRun {
    if (!this.#hasExpiry) return this
    const { count, growingPuts, bytes, spaces } = this
    const run = Object.assign(new EntryRun(this.#spaceOffset), { count, growingPuts, bytes, spaces })
    run.#slots = this.#slots
    run.#sharesSlots = this.#sharesSlots = true
    run.#buffer = Buffer.allocUnsafeSlow(bytes)
    run.#buffer.set(this.encoded)
    for (let at = 0; at < bytes;) {
      const kind = this.#buffer[at]
      at = this.#varintAt(at + 1) + this.#at
      if (kind === kindPutExpiring)
        at = run.#writeExpiry(at, Math.min(this.#expiryAt(at) + byMs, Number.MAX_SAFE_INTEGER))
      if (kind !== kindTombstone) at = this.#varintAt(at) + this.#at
    }
    return run
  }

  /** The slot that has the key, or else the free one for it; -1 if neither is among this many. */
  #slotOf(hash: number, space: number, key: Uint8Array, probes: number): number {
    const slots = this.#slots
    const mask = slots.length - fields
    for (let slot = hash & mask, left = probes; left > 0; slot = (slot + fields) & mask, left--) {
      const position = slots[slot + positionField] as number
      if (position === 0) return slot
      const found = slots[slot + hashField] === hash ? this.operationAt(position - 1) : undefined
      if (found?.space === space && isSameKey(found.key, key)) return slot
    }
    return -1
  }

  #varintAt(start: number): number {
    let number = 0
    let at = start
    for (let factor = 1, byte = 128; byte >= 128; factor *= 128) {
      byte = this.#buffer[at++] as number
      number += (byte & 127) * factor
    }
    this.#at = at
    return number
  }

  #expiryAt(at: number): number {
    return this.#buffer.readUInt32LE(at) + 2 ** 32 * this.#buffer.readUInt32LE(at + 4)
  }

  /** Returns the position after it. */
  #writeExpiry(at: number, expiresAt: number): number {
    this.#hasExpiry = true
    this.#buffer.writeUInt32LE(expiresAt >>> 0, at)
    return this.#buffer.writeUInt32LE(Math.floor(expiresAt / 2 ** 32), at + 4)
  }
}
