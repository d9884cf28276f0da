// RdbOutput: writes the lengths and strings of which the RDB format of Redis consists (input.ts).
import { firstInteger, integerBytes } from './input.ts'

/** Short strings are gathered in chunks of up to this size. Longer ones are chunks of their own, and are not copied. */
const chunkBytesMax = 2 ** 16
const integerDigitsMax = 11

/**
 * Redis 8.8 and Valkey 9.1 frame items of three sizes in a listpack differently than earlier versions, and neither side
 * can read the other's. Only streams are written as listpacks.
 */
export interface Framing {
  readonly isNew: boolean
  /** Is set when such an item is written. */
  matters: boolean
}

export class RdbOutput {
  framing: Framing = { isNew: false, matters: false }
  /** Is called with the size of what `RdbInput` counts against its limit, before that is written. */
  readonly count: (bytes: number) => void
  readonly #write: (chunk: Uint8Array) => void
  #chunk = Buffer.allocUnsafe(128)
  #at = 0

  constructor(write: (chunk: Uint8Array) => void, count: (bytes: number) => void = () => {}) {
    this.count = count
    this.#write = write
  }

  byte(byte: number): void {
    const at = this.#reserve(1)
    this.#chunk[at] = byte
  }

  length(length: number): void {
    if (length < 2 ** 6) {
      this.byte(length)
      return
    }
    const width = length < 2 ** 14 ? 2 : 5
    const at = this.#reserve(width)
    this.#chunk.writeUIntBE(length + (width === 2 ? 0x4000 : 0x80 * 2 ** 32), at, width)
  }

  /** A length of up to 64 bits. */
  uint64(number: bigint): void {
    if (number < 2n ** 32n) this.length(Number(number))
    else {
      this.byte(0x81)
      const at = this.#reserve(8)
      this.#chunk.writeBigUInt64BE(number, at)
    }
  }

  double(number: number): void {
    const at = this.#reserve(8)
    this.#chunk.writeDoubleLE(number, at)
  }

  time(ms: number): void {
    const at = this.#reserve(8)
    const high = Math.floor(ms / 2 ** 32)
    this.#chunk.writeUInt32LE(Math.floor(ms) - high * 2 ** 32, at)
    this.#chunk.writeInt32LE(high, at + 4)
  }

  string(bytes: Uint8Array): void {
    if (this.#integer(bytes)) return
    this.count(bytes.length)
    this.length(bytes.length)
    this.raw(bytes)
  }

  raw(bytes: Uint8Array): void {
    if (bytes.length < chunkBytesMax) {
      const at = this.#reserve(bytes.length)
      this.#chunk.set(bytes, at)
      return
    }
    this.flush()
    this.#write(bytes)
  }

  /** Passes on the bytes that are gathered. */
  flush(): void {
    if (this.#at > 0) this.#write(this.#chunk.subarray(0, this.#at))
    this.#chunk = this.#chunk.subarray(this.#at)
    this.#at = 0
  }

  /** Returns false unless the bytes are the decimal form of a 32-bit integer. */
  #integer(bytes: Uint8Array): boolean {
    if (bytes.length > integerDigitsMax || (bytes[0] ?? 0xff) > 0x39) return false
    const start = bytes[0] === 0x2d ? 1 : 0
    if (bytes.length === start || (bytes[start] === 0x30 && bytes.length > 1)) return false
    let number = 0
    for (let i = start; i < bytes.length; i++) {
      const digit = (bytes[i] as number) - 0x30
      if (digit < 0 || digit > 9) return false
      number = 10 * number + (start === 0 ? digit : -digit)
    }
    if (number !== (number | 0)) return false
    const kind = number === (number << 24) >> 24 ? 0 : number === (number << 16) >> 16 ? 1 : 2
    const width = integerBytes[kind] as number
    this.byte(firstInteger + kind)
    const at = this.#reserve(width)
    this.#chunk.writeIntLE(number, at, width)
    return true
  }

  /** Returns a position in the chunk, which it may have replaced. */
  #reserve(count: number): number {
    if (this.#at + count > this.#chunk.length) {
      const bytes = Math.min(chunkBytesMax, 4 * (this.#chunk.length + count))
      this.flush()
      this.#chunk = Buffer.allocUnsafe(bytes)
    }
    this.#at += count
    return this.#at - count
  }
}
