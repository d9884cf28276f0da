// Listpack: gathers items, and writes them as a string that holds a listpack (compact.ts).
import type { RdbOutput } from './output.ts'

const headerBytes = 6
const uncounted = 0xffff
/** From these lengths on, Redis takes one more byte for the length that is read backwards. */
const backwardLimits = [128, 16_383, 2_097_151, 268_435_455]

export class Listpack {
  readonly #output: RdbOutput
  /** A number is one byte. */
  readonly #pieces: (number | Uint8Array)[] = []
  #bytes = headerBytes + 1
  #count = 0

  constructor(output: RdbOutput) {
    this.#output = output
    output.count(this.#bytes)
  }

  /** Bytes are not copied. An integer has to fit into 64 bits with a sign. */
  add(item: Uint8Array | number | bigint): void {
    const pieces = item instanceof Uint8Array ? [...stringHeadOf(item.length), item] : integerOf(item)
    const length = pieces.length + (item instanceof Uint8Array ? item.length - 1 : 0)
    let width = 1
    while (length >= (backwardLimits[width - 1] ?? Number.POSITIVE_INFINITY)) width++
    this.#output.count(length + width)
    this.#pieces.push(...pieces)
    for (let i = 0; i < width; i++) this.#pieces.push(((length >>> (7 * (width - 1 - i))) & 127) | (i === 0 ? 0 : 128))
    this.#bytes += length + width
    this.#count++
  }

  write(): void {
    const output = this.#output
    output.length(this.#bytes)
    const header = [...bytesOf(this.#bytes, 4), ...bytesOf(Math.min(this.#count, uncounted), 2)]
    for (const pieces of [header, this.#pieces, [0xff]])
      for (const piece of pieces) {
        if (typeof piece === 'number') output.byte(piece)
        else output.raw(piece)
      }
  }
}

/** Little-endian. */
const bytesOf = (number: number | bigint, width: number): number[] =>
  Array.from({ length: width }, (_, i) => Number((BigInt(number) >> BigInt(8 * i)) & 255n))

function stringHeadOf(length: number): number[] {
  if (length < 2 ** 6) return [0x80 | length]
  return length < 2 ** 12 ? [0xe0 | (length >>> 8), length & 255] : [0xf0, ...bytesOf(length, 4)]
}

function integerOf(integer: number | bigint): number[] {
  const number = Number(integer)
  const fits = (bits: number): boolean => number >= -(2 ** (bits - 1)) && number < 2 ** (bits - 1)
  if (number >= 0 && number < 128) return [number]
  if (fits(13)) return [0xc0 | ((number >> 8) & 31), number & 255]
  const width = [2, 3, 4].find((bytes) => fits(8 * bytes))
  return width === undefined ? [0xf4, ...bytesOf(integer, 8)] : [0xef + width, ...bytesOf(integer, width)]
}
