// Converts the CBOR (RFC 8949) that RedisJSON writes to JSON. Its lengths are definite, and an array of numbers may be
// a typed array (RFC 8746) in little-endian order.
import type { Steps } from '../../../../lib/internal/base.ts'
import { unsupported } from '../fault.ts'
import { damaged, type JsonWriter } from './writer.ts'

const major = { unsigned: 0, negative: 1, bytes: 2, text: 3, array: 4, map: 5, tag: 6, simple: 7 } as const
const words: Readonly<Record<number, string>> = { 20: 'false', 21: 'true', 22: 'null' }

/** A float of 16 bits. IEEE's has 10 bits of fraction, and bfloat16 has 7. */
function shortFloat(bits: number, fractionBits: number): number {
  const exponentMax = 0x7fff >> fractionBits
  const exponent = (bits >> fractionBits) & exponentMax
  const fraction = (bits / 2 ** fractionBits) % 1
  if (exponent === exponentMax) return Number.NaN
  return (bits >> 15 ? -1 : 1) * (exponent === 0 ? 2 * fraction : 1 + fraction) * 2 ** (exponent - (exponentMax >> 1))
}

/** By tag. An integer is read as a bigint. */
const typedArrays = new Map<number, readonly [width: number, read: (bytes: Buffer, at: number) => number | bigint]>([
  [64, [1, (bytes, at) => BigInt(bytes.readUInt8(at))]],
  [69, [2, (bytes, at) => BigInt(bytes.readUInt16LE(at))]],
  [70, [4, (bytes, at) => BigInt(bytes.readUInt32LE(at))]],
  [71, [8, (bytes, at) => bytes.readBigUInt64LE(at)]],
  [72, [1, (bytes, at) => BigInt(bytes.readInt8(at))]],
  [77, [2, (bytes, at) => BigInt(bytes.readInt16LE(at))]],
  [78, [4, (bytes, at) => BigInt(bytes.readInt32LE(at))]],
  [79, [8, (bytes, at) => bytes.readBigInt64LE(at)]],
  [84, [2, (bytes, at) => shortFloat(bytes.readUInt16LE(at), 10)]],
  [85, [4, (bytes, at) => bytes.readFloatLE(at)]],
  [86, [8, (bytes, at) => bytes.readDoubleLE(at)]],
  // RedisJSON's own tag for bfloat16.
  [0x10000, [2, (bytes, at) => shortFloat(bytes.readUInt16LE(at), 7)]]
])

export class CborReader {
  readonly #bytes: Buffer
  readonly #writer: JsonWriter
  #at = 0

  constructor(bytes: Buffer, writer: JsonWriter) {
    this.#bytes = bytes
    this.#writer = writer
  }

  /** A name that is no string is left to the check of the JSON text. @throws RdbFault */
  *convert(): Steps<void> {
    yield* this.#value()
    if (this.#at < this.#bytes.length) damaged()
  }

  /** Returns the offset of the next bytes. */
  #advance(count: number): number {
    this.#at += count
    return this.#at > this.#bytes.length ? damaged() : this.#at - count
  }

  #take(count: number): Buffer {
    return this.#bytes.subarray(this.#advance(count), this.#at)
  }

  /** The number that follows the major type. */
  #argument(first: number): bigint {
    const info = first & 31
    if (info < 24) return BigInt(info)
    const width = info < 28 ? 1 << (info - 24) : damaged()
    const at = this.#advance(width)
    return width === 8 ? this.#bytes.readBigUInt64BE(at) : BigInt(this.#bytes.readUIntBE(at, width))
  }

  #value(): Steps<void> {
    const writer = this.#writer
    const first = this.#bytes[this.#advance(1)] as number
    if (first >> 5 === major.simple) return this.#simple(first & 31)
    const argument = this.#argument(first)
    const next = (): Steps<void> => this.#value()
    switch (first >> 5) {
      case major.unsigned:
        return writer.token(String(argument))
      case major.negative:
        return writer.token(String(-1n - argument))
      case major.text:
        return writer.string(this.#take(Number(argument)))
      case major.array:
        return writer.children(Number(argument), next)
      case major.map:
        return writer.children(Number(argument), next, next)
      case major.tag:
        return this.#typedArray(Number(argument))
      default:
        return damaged()
    }
  }

  #simple(info: number): Steps<void> {
    if (info === 25) return this.#writer.double(shortFloat(this.#take(2).readUInt16BE(), 10))
    if (info === 26) return this.#writer.double(this.#take(4).readFloatBE())
    if (info === 27) return this.#writer.double(this.#take(8).readDoubleBE())
    return this.#writer.token(words[info] ?? damaged())
  }

  #typedArray(tag: number): Steps<void> {
    const [width, read] = typedArrays.get(tag) ?? unsupported(`a JSON document has the unknown CBOR tag ${tag}`)
    const first = this.#bytes[this.#advance(1)] as number
    const bytes = first >> 5 === major.bytes ? this.#take(Number(this.#argument(first))) : damaged()
    if (bytes.length % width !== 0) damaged()
    return this.#writer.children(bytes.length / width, (index) => {
      const number = read(bytes, index * width)
      return typeof number === 'bigint' ? this.#writer.token(String(number)) : this.#writer.double(number)
    })
  }
}
