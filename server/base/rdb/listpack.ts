// Listpack: gathers items, and writes them as a string that holds a listpack (compact.ts).
import type { RdbOutput } from './output.ts'

const headerBytes = 6
const uncounted = 0xffff
/** The highest lengths of each width, when they are read backwards. The old `Framing` widens all but the first too. */
const backwardLimits = [127, 16_383, 2_097_151, 268_435_455]
/** The most bytes of an integer, or of the head of a string, with the length that is read backwards. */
const frameBytesMax = 10
/** Longer strings are not copied. */
const copiedBytesMax = 2 ** 12

export class Listpack {
  readonly #output: RdbOutput
  readonly #chunks: Uint8Array[] = []
  #chunk: Buffer = Buffer.allocUnsafe(256)
  #at = 0
  #bytes = headerBytes + 1
  #count = 0

  constructor(output: RdbOutput) {
    this.#output = output
    output.count(this.#bytes)
  }

  string(bytes: Uint8Array): void {
    const { length } = bytes
    const isCopied = length <= copiedBytesMax
    const chunk = this.#reserve(frameBytesMax + (isCopied ? length : 0))
    const start = this.#at
    if (length < 2 ** 6) this.#at = chunk.writeUInt8(0x80 | length, start)
    else if (length < 2 ** 12) this.#at = chunk.writeUInt16BE(0xe000 | length, start)
    else this.#at = chunk.writeUInt32LE(length, chunk.writeUInt8(0xf0, start))
    const itemBytes = this.#at - start + length
    if (isCopied) {
      chunk.set(bytes, this.#at)
      this.#at += length
    } else {
      this.#cut(chunk.subarray(this.#at))
      this.#chunks.push(bytes)
    }
    this.#endItem(itemBytes)
  }

  /** It has to fit into 64 bits with a sign. */
  integer(integer: number | bigint): void {
    const number = Number(integer)
    const magnitude = number < 0 ? -number - 1 : number
    const chunk = this.#reserve(frameBytesMax)
    const start = this.#at
    if (number >= 0 && number < 128) this.#at = chunk.writeUInt8(number, start)
    else if (magnitude < 2 ** 12) this.#at = chunk.writeUInt16BE(0xc000 | (number & 0x1fff), start)
    else if (magnitude < 2 ** 31) {
      const width = magnitude < 2 ** 15 ? 2 : magnitude < 2 ** 23 ? 3 : 4
      this.#at = chunk.writeIntLE(number, chunk.writeUInt8(0xef + width, start), width)
    } else this.#at = chunk.writeBigInt64LE(BigInt(integer), chunk.writeUInt8(0xf4, start))
    this.#endItem(this.#at - start)
  }

  write(): void {
    const output = this.#output
    const header = Buffer.allocUnsafe(headerBytes)
    header.writeUInt16LE(Math.min(this.#count, uncounted), header.writeUInt32LE(this.#bytes))
    output.length(this.#bytes)
    for (const chunk of [header, ...this.#chunks, this.#chunk.subarray(0, this.#at)]) output.raw(chunk)
    output.byte(0xff)
  }

  #endItem(length: number): void {
    let width = 1
    while (length > (backwardLimits[width - 1] ?? Number.POSITIVE_INFINITY)) width++
    if (width > 1 && length === backwardLimits[width - 1]) {
      const { framing } = this.#output
      framing.matters = true
      if (!framing.isNew) width++
    }
    this.#output.count(length + width)
    for (let i = 0; i < width; i++)
      this.#chunk[this.#at++] = ((length >>> (7 * (width - 1 - i))) & 127) | (i === 0 ? 0 : 128)
    this.#bytes += length + width
    this.#count++
  }

  /** Returns the chunk, which it may have replaced. */
  #reserve(count: number): Buffer {
    if (this.#at + count > this.#chunk.length) this.#cut(Buffer.allocUnsafe(Math.max(count, 2 ** 11)))
    return this.#chunk
  }

  #cut(next: Buffer): void {
    this.#chunks.push(this.#chunk.subarray(0, this.#at))
    this.#chunk = next
    this.#at = 0
  }
}
