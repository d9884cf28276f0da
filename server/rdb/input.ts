// RdbInput: reads the lengths and strings of which the RDB format of Redis consists. The bytes are not trusted: memory is
// allocated only for what the bytes that have arrived can contain.
//
//   string  = length · bytes | C0 int8 | C1 int16 LE | C2 int32 LE | C3 · compressed length · length · LZF bytes
//   length  = 00xxxxxx | 01xxxxxx xxxxxxxx | 80 uint32 BE | 81 uint64 BE
import type { Steps } from '../../lib/base/source.ts'
import { bytesPerStep } from './checksum.ts'

export class RdbFault extends Error {
  readonly kind: 'malformed' | 'unsupported' | 'tooLarge'

  /** The message is a clause without a full stop. */
  constructor(kind: RdbFault['kind'], message: string) {
    super(message)
    this.kind = kind
  }
}

export function malformed(message: string): never {
  throw new RdbFault('malformed', message)
}

export interface Bytes {
  /** The next bytes, which must not change afterwards. It may wait for them. @throws RdbFault if there are fewer. */
  take(count: number): Steps<Buffer>
}

export class BytesInMemory implements Bytes {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  // biome-ignore lint/correctness/useYield: bytes in memory are never waited for.
  *take(count: number): Steps<Buffer> {
    if (count > this.#bytes.length - this.#at) malformed('the data ends within a value')
    this.#at += count
    return this.#bytes.subarray(this.#at - count, this.#at)
  }
}

export const firstInteger = 0xc0
export const integerBytes = [1, 2, 4]
const compressed = 0xc3
/** Three bytes of LZF stand for at most 264. */
const expansionMax = 88

export class RdbInput {
  readonly #bytes: Bytes
  #bytesLeft: number

  /** `bytesMax` is the limit for all strings together, after their decompression. */
  constructor(bytes: Bytes, bytesMax: number) {
    this.#bytes = bytes
    this.#bytesLeft = bytesMax
  }

  take(count: number): Steps<Buffer> {
    return this.#bytes.take(count)
  }

  *byte(): Steps<number> {
    return (yield* this.take(1))[0] as number
  }

  *length(): Steps<number> {
    return yield* this.#lengthFrom(yield* this.byte())
  }

  /** A length of up to 64 bits, without rounding. */
  *uint64(): Steps<bigint> {
    const first = yield* this.byte()
    return first === 0x81 ? (yield* this.take(8)).readBigUInt64BE() : BigInt(yield* this.#lengthFrom(first))
  }

  *string(): Steps<Buffer> {
    const first = yield* this.byte()
    const width = integerBytes[first - firstInteger]
    if (width !== undefined) return Buffer.from(String((yield* this.take(width)).readIntLE(0, width)))
    if (first !== compressed) {
      const bytes = yield* this.take(yield* this.#lengthFrom(first))
      this.count(bytes.length)
      return bytes
    }
    const storedBytes = yield* this.length()
    const length = yield* this.length()
    this.count(length)
    if (length > storedBytes * expansionMax) malformed(wrongLzf)
    return yield* decompress(yield* this.take(storedBytes), length)
  }

  *#lengthFrom(first: number): Steps<number> {
    if (first < 0x40) return first
    if (first < 0x80) return ((first & 0x3f) << 8) | (yield* this.byte())
    if (first === 0x80) return (yield* this.take(4)).readUInt32BE()
    return first === 0x81 ? Number((yield* this.take(8)).readBigUInt64BE()) : malformed('a length has an unknown form')
  }

  /** Counts bytes of the value against the limit. */
  count(bytes: number): void {
    this.#bytesLeft -= bytes
    if (this.#bytesLeft < 0) throw new RdbFault('tooLarge', 'the value is too large')
  }
}

const wrongLzf = 'a compressed string is damaged'

/** LZF: a control byte below 32 begins literal bytes, any other a reference to earlier output. */
function* decompress(input: Buffer, length: number): Steps<Buffer> {
  const output = Buffer.alloc(length)
  let at = 0
  let end = 0
  for (let pauseAt = bytesPerStep; at < input.length; ) {
    const control = input[at++] as number
    let count = control + 1
    let source = input
    let from = at
    if (control < 32) at += count
    else {
      count = (control >> 5) + 2 + (control >> 5 === 7 ? (input[at++] ?? 0) : 0)
      source = output
      from = end - ((control & 31) << 8) - (input[at++] ?? 0) - 1
    }
    if (at > input.length || from < 0 || end + count > length) malformed(wrongLzf)
    while (count-- > 0) output[end++] = source[from++] as number
    if (end < pauseAt) continue
    pauseAt += bytesPerStep
    yield
  }
  return end === length ? output : malformed(wrongLzf)
}
