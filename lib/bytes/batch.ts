// Batch: the serialized operations of a write. The log stores these bytes and the memtable is filled from them.
//
// Layout (native/core/wal/format.h): room for the record header, then the batches, each with its size in bytes and its
// number of operations (both fixed32) before the operations, then room for padding. Single operations of one event-loop
// turn share a batch. Operations that must be atomic get a batch of their own.

import native from '#native'
import { copyAll } from '../base/copy.ts'
import { invalid, VarveError } from '../base/errors.ts'
import { keyBytesMax } from '../base/keys.ts'
import { freedBytesMin } from '../base/memory.ts'
import { putFlags } from '../base/source.ts'
import type { Spans } from '../base/spans.ts'
import { addSpare, spareOrNew } from './buffer.ts'
import { frameEndBytes, frameStartBytes } from './frame.ts'
import {
  type EncodedOperations,
  kindExpire,
  kindPut,
  kindPutExpiring,
  kindPutTyped,
  kindPutTypedExpiring,
  kindRangeTombstone,
  kindTombstone,
  varintBytes,
  writeVarint
} from './operations.ts'
import { prefixBit } from './system-keys.ts'

const batchHeaderBytes = 8
const batchBytesMax = 2 ** 30
const keptBytesMax = 1 << 20

/** The maximum size of a put without its key and value. */
const putBytesMax = 32

/** Up to this length a loop in JavaScript writes text faster than a call into the runtime. */
const shortTextMax = 24
/** Up to this length one call that writes utf8 is faster than one that counts the bytes and one that copies them. */
const middleTextMax = 400

export interface Mark {
  readonly end: number
  readonly operations: number
  readonly batchStart: number
  readonly batchOperations: number
  readonly puts: number
}

export class Batch {
  #bytes: Buffer<ArrayBuffer>
  #end = frameStartBytes
  #operations = 0
  #batchStart = -1
  #batchOperations = 0
  #puts = 0
  #mayHaveHeads = false
  #systemPrefixes = 0

  constructor(bytes = 16 << 10) {
    this.#bytes = Buffer.allocUnsafeSlow(bytes)
  }

  get frame(): Buffer {
    return this.#bytes
  }

  get operations(): number {
    return this.#operations
  }

  /** Number of operations that store a value. A full disk refuses these, but not deletes. */
  get puts(): number {
    return this.#puts
  }

  /** False if no put stores the head of a collection. */
  get mayHaveHeads(): boolean {
    return this.#mayHaveHeads
  }

  /** The prefixes of the keys of bytes that were put singly into the system space (system-keys.ts). */
  get systemPrefixes(): number {
    return this.#systemPrefixes
  }

  get payloadBytes(): number {
    return this.#end - frameStartBytes
  }

  /** Starts an atomic batch. It ends with `endBatch`. */
  beginBatch(): void {
    this.#closeBatch()
    this.#openBatch()
  }

  /** A view of the operations since `beginBatch`, in the form of a payload. */
  openPayload(): Uint8Array {
    this.#bytes.writeUInt32LE(this.#end - this.#batchStart - batchHeaderBytes, this.#batchStart)
    return this.#bytes.subarray(this.#batchStart, this.#end)
  }

  endBatch(): void {
    this.#closeBatch()
  }

  /**
   * Reserves memory for the rest of a long batch, so that it is not copied each time it grows. The reserved size is
   * `times` multiplied by the size of the operations since `beginBatch`, but at most `bytesMax`.
   */
  makeRoom(times: number, bytesMax: number = batchBytesMax): void {
    const bytes = Math.min(bytesMax, Math.ceil((this.#end - this.#batchStart) * times))
    if (this.#end + bytes < batchBytesMax) this.reserve(bytes)
  }

  /** `expiresAtMs`: milliseconds since 1970; 0 if the entry does not expire. */
  put(space: number, key: string | Uint8Array, value: string | Uint8Array, expiresAtMs = 0, flags = 0): void {
    if (this.#batchStart < 0) this.#openBatch()
    const start = this.#end
    try {
      if ((flags & putFlags.typed) === 0) this.#key(expiresAtMs === 0 ? kindPut : kindPutExpiring, space, key)
      else {
        this.#key(expiresAtMs === 0 ? kindPutTyped : kindPutTypedExpiring, space, key)
        this.#mayHaveHeads = true
      }
      if (expiresAtMs !== 0) this.#fixed64(expiresAtMs)
      this.#value(value)
    } catch (error) {
      this.#end = start
      throw error
    }
    if (space === 0 && typeof key !== 'string') this.#systemPrefixes |= prefixBit(key[0])
    if ((flags & putFlags.shrinking) === 0) this.#puts++
    this.#batchOperations++
    this.#operations++
  }

  /** `put` for the bytes of a workspace. Most have no expiry, and are then written in one piece. */
  putBytes(space: number, key: Uint8Array, value: Uint8Array, expiresAtMs = 0, flags = 0): void {
    const bytes = this.#bytes
    const start = this.#end
    const isShort =
      space < 128 && key.length < 127 && start + putBytesMax + key.length + value.length < bytes.length - frameEndBytes
    if (!isShort || expiresAtMs !== 0 || (flags & putFlags.typed) !== 0 || this.#batchStart < 0) {
      this.put(space, key, value, expiresAtMs, flags)
      return
    }
    if (space === 0) this.#systemPrefixes |= prefixBit(key[0])
    bytes[start] = kindPut
    bytes[start + 1] = 1 + key.length
    bytes[start + 2] = space
    this.#end = copyAll(value, bytes, writeVarint(bytes, copyAll(key, bytes, start + 3), value.length))
    if ((flags & putFlags.shrinking) === 0) this.#puts++
    this.#batchOperations++
    this.#operations++
  }

  /** `put` that leaves the bytes of the value to the caller. It has to fill the returned view before its next call. */
  putUnfilled(space: number, key: Uint8Array, valueBytes: number, expiresAtMs = 0, flags = 0): Buffer {
    this.put(space, key, '', expiresAtMs, flags)
    // The last byte is the length of the empty value.
    this.#end--
    this.#varint(valueBytes)
    this.reserve(valueBytes)
    this.#end += valueBytes
    return this.#bytes.subarray(this.#end - valueBytes, this.#end)
  }

  /** Adds puts whose keys and values are spans of one buffer. */
  putZeroCopy(space: number, { source, spans, from, count }: Spans): void {
    if (this.#batchStart < 0) this.#openBatch()
    this.reserve(source.length + putBytesMax * (count - from))
    this.#end = native.encodePuts(this.#bytes, this.#end, space, source, spans, from, count)
    this.#puts += count - from
    this.#batchOperations += count - from
    this.#operations += count - from
  }

  addEncoded({ encoded, count, growingPuts }: EncodedOperations): void {
    if (this.#batchStart < 0) this.#openBatch()
    this.reserve(encoded.length)
    this.#bytes.set(encoded, this.#end)
    this.#end += encoded.length
    this.#puts += growingPuts
    this.#batchOperations += count
    this.#operations += count
  }

  /** Adds the operations of `other`. REQUIRES: they all follow its only `beginBatch`. */
  addAllOf(other: Batch): void {
    const encoded = other.#bytes.subarray(other.#batchStart + batchHeaderBytes, other.#end)
    this.addEncoded({ encoded, count: other.#operations, growingPuts: other.#puts })
    this.#mayHaveHeads ||= other.#mayHaveHeads
    this.#systemPrefixes |= other.#systemPrefixes
  }

  del(space: number, key: string | Uint8Array): void {
    if (this.#batchStart < 0) this.#openBatch()
    const start = this.#end
    try {
      this.#key(kindTombstone, space, key)
    } catch (error) {
      this.#end = start
      throw error
    }
    this.#batchOperations++
    this.#operations++
  }

  /** A delete that records the expiry of an entry. REQUIRES: `beginBatch` was called. */
  expire(space: number, key: Uint8Array, expiresAtMs: number): void {
    this.#key(kindExpire, space, key)
    this.#fixed64(expiresAtMs)
    this.#batchOperations++
    this.#operations++
  }

  /**
   * Deletes all keys from `start` up to, but not including, `end`; null stands for the end of the space. An empty range
   * deletes nothing.
   */
  deleteRange(space: number, start: string | Uint8Array, end: string | Uint8Array | null): void {
    if (this.#batchStart < 0) this.#openBatch()
    const before = this.#end
    try {
      this.#key(kindRangeTombstone, space, start)
      if (end === null) this.#spaceEnd(space)
      else {
        this.reserve(16 + 3 * end.length)
        this.#storedKey(space, end)
      }
    } catch (error) {
      this.#end = before
      throw error
    }
    this.#batchOperations++
    this.#operations++
  }

  /** Returns the current state, which `rewind` restores if a later operation fails. */
  mark(): Mark {
    return {
      end: this.#end,
      operations: this.#operations,
      batchStart: this.#batchStart,
      batchOperations: this.#batchOperations,
      puts: this.#puts
    }
  }

  rewind(mark: Mark): void {
    this.#end = mark.end
    this.#operations = mark.operations
    this.#batchStart = mark.batchStart
    this.#batchOperations = mark.batchOperations
    this.#puts = mark.puts
  }

  /** Completes the last batch and the padding. The frame can then be handed to the addon. */
  finish(): void {
    this.#closeBatch()
    this.reserve(0)
  }

  reset(): void {
    if (this.#bytes.length > keptBytesMax) this.#bytes = Buffer.allocUnsafeSlow(16 << 10)
    this.#end = frameStartBytes
    this.#operations = 0
    this.#batchStart = -1
    this.#batchOperations = 0
    this.#puts = 0
    this.#mayHaveHeads = false
    this.#systemPrefixes = 0
  }

  /** Gives up the memory without waiting for the garbage collector. The batch cannot be used again. */
  free(): void {
    if (this.#bytes.length >= freedBytesMin) native.freeBuffer(this.#bytes.buffer)
    else addSpare(this.#bytes)
  }

  #openBatch(): void {
    this.reserve(batchHeaderBytes)
    this.#batchStart = this.#end
    this.#batchOperations = 0
    this.#end += batchHeaderBytes
  }

  #closeBatch(): void {
    const start = this.#batchStart
    if (start < 0) return
    this.#batchStart = -1
    if (this.#batchOperations === 0) {
      this.#end = start
      return
    }
    this.#bytes.writeUInt32LE(this.#end - start - batchHeaderBytes, start)
    this.#bytes.writeUInt32LE(this.#batchOperations, start + 4)
  }

  /** Makes room for this many further bytes, if possible in the memory of a batch that was written. */
  reserve(bytes: number): void {
    // The room for the padding is always included. Otherwise `finish` might have to copy a long value just to append
    // the padding.
    const needed = this.#end + bytes + frameEndBytes
    if (needed <= this.#bytes.length) return
    if (needed > batchBytesMax + (64 << 10)) {
      throw new VarveError('VARVE_TOO_LARGE', 'A batch, or all writes of one event loop turn, is limited to 1 GiB.')
    }
    const grown = spareOrNew(Math.max(needed, Math.min(this.#bytes.length * 2, needed + (64 << 20))))
    this.#bytes.copy(grown, 0, 0, this.#end)
    this.#bytes = grown
  }

  #key(kind: number, space: number, key: string | Uint8Array): void {
    this.reserve(17 + (typeof key === 'string' ? key.length * 3 : key.length))
    this.#bytes[this.#end++] = kind
    this.#storedKey(space, key)
  }

  #storedKey(space: number, key: string | Uint8Array): void {
    const length = key.length
    const spaceBytes = varintBytes(space)
    if (typeof key !== 'string') {
      checkKeyBytes(length)
      const bytes = this.#bytes
      this.#end = copyAll(key, bytes, writeVarint(bytes, writeVarint(bytes, this.#end, spaceBytes + length), space))
      return
    }
    const start = this.#end
    if (length + spaceBytes < 128) {
      this.#bytes[this.#end++] = length + spaceBytes
      this.#varint(space)
      if (this.#ascii(key, length)) return
      this.#end = start
    }
    if (!key.isWellFormed()) throw invalid('A key has a lone surrogate, which utf8 cannot hold.')
    const bytes = Buffer.byteLength(key)
    checkKeyBytes(bytes)
    this.#varint(spaceBytes + bytes)
    this.#varint(space)
    this.#end += this.#bytes.utf8Write(key, this.#end)
  }

  // Writes text if it is pure ASCII; returns false otherwise. For short text this loop is faster than a call into the
  // runtime.
  #ascii(text: string, length: number): boolean {
    const bytes = this.#bytes
    const end = this.#end
    for (let i = 0; i < length; i++) {
      const unit = text.charCodeAt(i)
      if (unit > 127) return false
      bytes[end + i] = unit
    }
    this.#end = end + length
    return true
  }

  #value(value: string | Uint8Array): void {
    if (typeof value !== 'string') {
      checkValueBytes(value.length)
      this.reserve(5 + value.length)
      this.#end = copyAll(value, this.#bytes, writeVarint(this.#bytes, this.#end, value.length))
      return
    }
    if (value.length <= shortTextMax) {
      this.reserve(1 + value.length)
      this.#bytes[this.#end++] = value.length
      if (this.#ascii(value, value.length)) return
      this.#end--
    }
    if (value.length <= middleTextMax && this.#middleAscii(value)) return
    const bytes = Buffer.byteLength(value)
    checkValueBytes(bytes)
    if (bytes !== value.length && !value.isWellFormed()) {
      throw invalid('A value has a lone surrogate, which utf8 cannot hold.')
    }
    this.reserve(5 + bytes)
    this.#varint(bytes)
    this.#end +=
      bytes === value.length ? this.#bytes.latin1Write(value, this.#end) : this.#bytes.utf8Write(value, this.#end)
  }

  // Writes a value if it is pure ASCII; returns false otherwise. ASCII text has as many bytes as characters, so that one
  // call into the runtime writes and checks it.
  #middleAscii(value: string): boolean {
    const start = this.#end
    this.reserve(5 + value.length * 3)
    this.#varint(value.length)
    const bytes = this.#bytes.utf8Write(value, this.#end)
    this.#end = bytes === value.length ? this.#end + bytes : start
    return bytes === value.length
  }

  // Writes the smallest stored key above all keys of the space. The last byte of the id (a varint) is below 128, so
  // adding one cannot overflow.
  #spaceEnd(space: number): void {
    const spaceBytes = varintBytes(space)
    this.reserve(16)
    this.#varint(spaceBytes)
    this.#varint(space)
    const last = this.#end - 1
    this.#bytes[last] = (this.#bytes[last] ?? 0) + 1
  }

  #fixed64(value: number): void {
    this.reserve(8)
    this.#bytes.writeUInt32LE(value >>> 0, this.#end)
    this.#bytes.writeUInt32LE(Math.floor(value / 2 ** 32), this.#end + 4)
    this.#end += 8
  }

  #varint(value: number): void {
    this.#end = writeVarint(this.#bytes, this.#end, value)
  }
}

function checkKeyBytes(bytes: number): void {
  if (bytes > keyBytesMax) {
    throw new VarveError('VARVE_TOO_LARGE', `A key is limited to ${keyBytesMax} bytes; this one has ${bytes}.`)
  }
}

function checkValueBytes(bytes: number): void {
  if (bytes > batchBytesMax) {
    throw new VarveError('VARVE_TOO_LARGE', `A value is limited to 1 GiB; this one has ${bytes} bytes.`)
  }
}
