// The encoding of numbers, texts and bytes in frames.
//
//   uint8    one byte
//   uint32   four bytes, little-endian
//   varint   an integer up to 2^53 - 1: seven bits a byte, the lowest first, the high bit set if more bytes follow; only
//            the shortest form is valid
//   flag     uint8 0 or 1
//   bytes    the length as a varint, then that many bytes
//   text     bytes in UTF-8
//
// A reader returns views of the received bytes, never copies, and throws a TransportFault if the bytes are invalid. It
// checks each length against the bytes that were received before it allocates memory.
import { badBytes } from './fault.ts'

/** Longer byte arrays are not copied: their memory is passed to the socket. */
const copiedBytesMax = 2048
const firstChunkBytes = 256
const tooLarge = 'a number is too large'

export class ByteWriter {
  #chunk = Buffer.allocUnsafe(firstChunkBytes)
  #start = 0
  #at = 0
  readonly #parts: Uint8Array[] = []

  uint8(value: number): void {
    this.#reserve(1)
    this.#chunk[this.#at++] = value
  }

  uint32(value: number): void {
    this.#reserve(4)
    this.#at = this.#chunk.writeUInt32LE(value, this.#at)
  }

  varint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0)
      throw new RangeError(`${value} cannot be encoded as an unsigned integer.`)
    this.#reserve(8)
    let rest = value
    while (rest >= 128) {
      this.#chunk[this.#at++] = (rest % 128) | 128
      rest = Math.floor(rest / 128)
    }
    this.#chunk[this.#at++] = rest
  }

  flag(value: boolean): void {
    this.uint8(value ? 1 : 0)
  }

  bytes(value: Uint8Array): void {
    this.varint(value.length)
    this.raw(value)
  }

  text(value: string): void {
    this.bytes(Buffer.from(value))
  }

  /** Writes bytes whose length the reader knows. */
  raw(value: Uint8Array): void {
    if (value.length > copiedBytesMax) {
      this.#finishChunk()
      this.#parts.push(value)
      return
    }
    this.#reserve(value.length)
    this.#chunk.set(value, this.#at)
    this.#at += value.length
  }

  /** Returns what was written, as a list of parts. Nothing may be written afterwards. */
  finish(): Uint8Array[] {
    this.#finishChunk()
    return this.#parts
  }

  #finishChunk(): void {
    if (this.#at > this.#start) this.#parts.push(this.#chunk.subarray(this.#start, this.#at))
    this.#start = this.#at
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#chunk.length) return
    this.#finishChunk()
    this.#chunk = Buffer.allocUnsafe(Math.max(2 * this.#chunk.length, bytes))
    this.#start = 0
    this.#at = 0
  }
}

export class ByteReader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get left(): number {
    return this.#bytes.length - this.#at
  }

  uint8(): number {
    const value = this.#bytes[this.#at]
    if (value === undefined) throw badBytes('a message ends too early')
    this.#at++
    return value
  }

  uint32(): number {
    return this.raw(4).readUInt32LE(0)
  }

  varint(): number {
    let value = 0
    let scale = 1
    for (let length = 1; length <= 8; length++) {
      const byte = this.uint8()
      value += (byte % 128) * scale
      if (byte < 128) {
        if (byte === 0 && length > 1) throw badBytes('a number is not in its shortest encoding')
        if (!Number.isSafeInteger(value)) throw badBytes(tooLarge)
        return value
      }
      scale *= 128
    }
    throw badBytes(tooLarge)
  }

  flag(): boolean {
    const value = this.uint8()
    if (value > 1) throw badBytes(`a flag is ${value}`)
    return value === 1
  }

  bytes(): Buffer {
    return this.raw(this.varint())
  }

  text(bytesMax: number): string {
    const bytes = this.bytes()
    if (bytes.length > bytesMax) throw badBytes(`a text has ${bytes.length} bytes, of at most ${bytesMax}`)
    return bytes.toString()
  }

  raw(length: number): Buffer {
    if (length > this.left) throw badBytes('a message ends too early')
    const start = this.#at
    this.#at += length
    return this.#bytes.subarray(start, this.#at)
  }

  /** Reads a list item by item. A count that exceeds the remaining bytes is rejected before anything is allocated. */
  list<T>(item: () => T): T[] {
    const count = this.varint()
    if (count > this.left) throw badBytes('a list is longer than its message')
    const items: T[] = []
    for (let i = 0; i < count; i++) items.push(item())
    return items
  }

  /** Throws unless everything was read. */
  end(): void {
    if (this.left > 0) throw badBytes(`${this.left} bytes follow the end of a message`)
  }
}
