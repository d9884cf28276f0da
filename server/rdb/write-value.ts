// RdbOutput: writes values of the RDB format, in the plain encodings and without compression. Redis chooses its own
// encoding when it loads them.
import type { Steps } from '../../lib/base/source.ts'
import type { Collection } from '../../lib/collections/collection.ts'
import type { AnyElement } from '../../lib/collections/elements.ts'
import { firstInteger, integerBytes } from './input.ts'
import { plainTypes, stringType } from './read-value.ts'

/** The version of Redis 7.0. */
export const writtenVersion = 10

/** Short strings are gathered in pieces of up to this size. Longer ones are pieces of their own, and are not copied. */
const pieceBytesMax = 2 ** 16
const integerDigitsMax = 11

export class RdbOutput {
  readonly #write: (piece: Uint8Array) => void
  #piece = Buffer.allocUnsafe(128)
  #at = 0

  constructor(write: (piece: Uint8Array) => void) {
    this.#write = write
  }

  byte(byte: number): void {
    const at = this.#reserve(1)
    this.#piece[at] = byte
  }

  length(length: number): void {
    const width = length < 2 ** 6 ? 1 : length < 2 ** 14 ? 2 : 5
    const at = this.#reserve(width)
    this.#piece.writeUIntBE(length + (width === 1 ? 0 : width === 2 ? 0x4000 : 0x80 * 2 ** 32), at, width)
  }

  string(bytes: Uint8Array): void {
    if (this.#integer(bytes)) return
    this.length(bytes.length)
    if (bytes.length < pieceBytesMax) {
      const at = this.#reserve(bytes.length)
      this.#piece.set(bytes, at)
      return
    }
    this.flush()
    this.#write(bytes)
  }

  /** Writes what follows the type of a value. */
  *value(value: Uint8Array | Collection<unknown>): Steps<void> {
    if (value instanceof Uint8Array) return this.string(value)
    this.length(value.size)
    const reader = value.reader()
    for (let all = yield* reader(); all !== undefined; all = yield* reader()) {
      for (const element of all) this.#element(element as AnyElement)
      value.store.spend(all.length)
    }
  }

  /** Passes on the bytes that are gathered. */
  flush(): void {
    if (this.#at > 0) this.#write(this.#piece.subarray(0, this.#at))
    this.#piece = this.#piece.subarray(this.#at)
    this.#at = 0
  }

  #element(element: AnyElement): void {
    if (element instanceof Uint8Array) this.string(element)
    else if ('score' in element) {
      this.string(element.member)
      const at = this.#reserve(8)
      this.#piece.writeDoubleLE(element.score, at)
    } else for (const bytes of element) this.string(bytes)
  }

  /** Returns false unless the bytes are the decimal form of a 32-bit integer. */
  #integer(bytes: Uint8Array): boolean {
    if (bytes.length > integerDigitsMax || (bytes[0] ?? 0xff) > 0x39) return false
    const text = String.fromCharCode(...bytes)
    const number = Number(text) | 0
    if (String(number) !== text) return false
    const kind = number === (number << 24) >> 24 ? 0 : number === (number << 16) >> 16 ? 1 : 2
    const width = integerBytes[kind] as number
    this.byte(firstInteger + kind)
    const at = this.#reserve(width)
    this.#piece.writeIntLE(number, at, width)
    return true
  }

  /** Returns a position in the piece, which it may have replaced. */
  #reserve(count: number): number {
    if (this.#at + count > this.#piece.length) {
      const bytes = Math.min(pieceBytesMax, 4 * (this.#piece.length + count))
      this.flush()
      this.#piece = Buffer.allocUnsafe(bytes)
    }
    this.#at += count
    return this.#at - count
  }
}

export const typeByteOf = (value: Uint8Array | Collection<unknown>): number =>
  value instanceof Uint8Array ? stringType : plainTypes[value.type]
