// The ids of stream entries: milliseconds u64 · sequence u64, big-endian, so that their bytes compare like the ids.
import { digitCountOf, writeDigits } from '../../../base/digits.ts'
import { copy, uint32At, writeUint32 } from '../items.ts'
import { allocateKey } from '../memory.ts'

export type StreamId = Buffer

export const streamIdBytes = 16
/** Redis refuses a longer text as an id. */
export const idTextMax = 127
const sequenceAt = 8
const halfMax = 2n ** 64n - 1n

export const lowestId: StreamId = Buffer.alloc(streamIdBytes)
export const highestId: StreamId = Buffer.alloc(streamIdBytes, 255)

/** A number where that is exact, because it is much faster than a BigInt. */
type Half = number | bigint

function halfAt(id: StreamId, at: number): Half {
  const high = uint32At(id, at)
  return high < 2 ** 21 ? high * 2 ** 32 + uint32At(id, at + 4) : id.readBigUInt64BE(at)
}

function writeHalf(id: StreamId, at: number, half: Half): void {
  if (typeof half === 'bigint') id.writeBigUInt64BE(half, at)
  else {
    writeUint32(id, at, Math.floor(half / 2 ** 32))
    writeUint32(id, at + 4, half >>> 0)
  }
}

export function streamIdOf(milliseconds: Half, sequence: Half): StreamId {
  const id = allocateKey(streamIdBytes)
  writeHalf(id, 0, milliseconds)
  writeHalf(id, sequenceAt, sequence)
  return id
}

export const textOfId = (id: StreamId): string => `${halfAt(id, 0)}-${halfAt(id, sequenceAt)}`

/** The bytes of `textOfId`. */
export function idBytesOf(id: StreamId): Buffer {
  const milliseconds = halfAt(id, 0)
  const sequence = halfAt(id, sequenceAt)
  if (typeof milliseconds === 'bigint' || typeof sequence === 'bigint') return Buffer.from(textOfId(id))
  const dashAt = digitCountOf(milliseconds)
  const bytes = allocateKey(dashAt + 1 + digitCountOf(sequence))
  writeDigits(bytes, 0, milliseconds, dashAt)
  bytes[dashAt] = 0x2d
  writeDigits(bytes, dashAt + 1, sequence)
  return bytes
}

function parseHalf(digits: string): Half | undefined {
  if (digits.length <= 15) return Number(digits)
  return BigInt(digits) <= halfMax ? BigInt(digits) : undefined
}

const idPattern = /^\s*\+?(\d{1,60})(?:-\s*\+?(\d{1,60}))?$/

/** Parses `5-1` or `5`. The latter stands for the first id of that millisecond, or with `isEnd` for its last. */
export function parseId(text: string, isEnd = false): StreamId | undefined {
  const [, first, second] = idPattern.exec(text) ?? []
  const milliseconds = first === undefined ? undefined : parseHalf(first)
  const sequence = second === undefined ? (isEnd ? halfMax : 0) : parseHalf(second)
  return milliseconds === undefined || sequence === undefined ? undefined : streamIdOf(milliseconds, sequence)
}

/** `parseId` for bytes. It makes no string for the usual form, two numbers of up to 15 digits. */
export function parseIdBytes(bytes: Buffer): StreamId | undefined {
  let milliseconds = -1
  let number = 0
  let digits = 0
  for (let i = 0; i < bytes.length && digits <= 15; i++) {
    const digit = (bytes[i] as number) - 0x30
    if (digit >= 0 && digit <= 9) {
      number = 10 * number + digit
      digits++
    } else if (bytes[i] === 0x2d && digits > 0 && milliseconds < 0) {
      milliseconds = number
      number = digits = 0
    } else digits = 16
  }
  if (digits === 0 || digits > 15) return bytes.length > idTextMax ? undefined : parseId(bytes.toString('latin1'))
  return milliseconds < 0 ? streamIdOf(number, 0) : streamIdOf(milliseconds, number)
}

/** Compares the id at `at` in `bytes` with another one, or only their first `length` bytes. */
export function compareIds(bytes: Uint8Array, other: StreamId, at = 0, length = streamIdBytes): number {
  for (let i = 0; i < length; i++) {
    const difference = (bytes[at + i] as number) - (other[i] as number)
    if (difference !== 0) return difference
  }
  return 0
}

export const isLowest = (id: StreamId): boolean => compareIds(id, lowestId) === 0

/** The next higher or lower id; undefined if there is none. */
export function neighbourOf(id: StreamId, step: 1 | -1): StreamId | undefined {
  const next = allocateKey(streamIdBytes)
  copy(id, 0, streamIdBytes, next, 0)
  for (let i = streamIdBytes - 1; i >= 0; i--) {
    next[i] = (id[i] as number) + step
    if (id[i] !== (step > 0 ? 255 : 0)) return next
  }
  return undefined
}

/** The id of an entry that is added at this time. It is above `last`, also if the clock has gone back. */
export function idAtTime(last: StreamId, nowMs: number): StreamId | undefined {
  const milliseconds = Math.floor(nowMs)
  return milliseconds > halfAt(last, 0) ? streamIdOf(milliseconds, 0) : neighbourOf(last, 1)
}

/** The lowest id above `last` in the millisecond of `start`; undefined if there is none. */
export function idInMillisecond(last: StreamId, start: StreamId): StreamId | undefined {
  if (compareIds(start, last) > 0) return start
  const next = neighbourOf(last, 1)
  return next !== undefined && compareIds(next, start, 0, sequenceAt) === 0 ? next : undefined
}
