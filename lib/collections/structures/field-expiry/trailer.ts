// The head of a hash in which fields expire. It has the flag `expiring`, and these parts. Numbers are big-endian.
//
//   the usual head (head.ts), whose size includes the fields that have expired and are not removed yet
//   the head of the sorted set of the fields that expire (field-times.ts)
//   trailer   length of that head u16 · keyMs f64 · firstMs f64 · lastMs f64 · shiftMs f64 · key of the timer
//
// The entry expires at the earlier of `keyMs` and `lastMs`, so the engine hides the key with its last field.
import type { Entry } from '../../../base/source.ts'
import { damaged, hasFieldExpiry, headFlags, knownTypeOf, sizeAt } from '../head.ts'
import { concatenated, writeUint32 } from '../items.ts'
import { allocateKey, viewOf } from '../memory.ts'
import { isTimerKey, timerKey, timerKeyBytes, tokenOf } from '../subkeys.ts'

/** Times are milliseconds since 1970, and Infinity for never. */
export interface Trailer {
  /** The expiry of the key itself. */
  readonly keyMs: number
  /** When the first and the last field expire. */
  readonly firstMs: number
  readonly lastMs: number
  /** It is added to the scores of the sorted set, so that a new head moves all times. */
  readonly shiftMs: number
  readonly timer: Buffer
}

interface Stored {
  readonly value?: Uint8Array | undefined
  readonly isTyped?: true | undefined
  readonly expiresAt?: number | undefined
}

const never = Number.POSITIVE_INFINITY
const keyAt = 2
const firstAt = 10
const lastAt = 18
const shiftAt = 26
const timerAt = 34
const trailerBytes = timerAt + timerKeyBytes

const finite = (timeMs: number): number | undefined => (timeMs === never ? undefined : timeMs)

/** Undefined for all other entries, and for an entry that was read without its value. */
export function trailerOf({ value, isTyped }: Stored): Trailer | undefined {
  if (isTyped !== true || value === undefined || !hasFieldExpiry(value) || value.length < trailerBytes) return undefined
  const bytes = viewOf(value, value.length - trailerBytes)
  const timer = viewOf(bytes, timerAt)
  if (!isTimerKey(timer)) return undefined
  return {
    keyMs: bytes.readDoubleBE(keyAt),
    firstMs: bytes.readDoubleBE(firstAt),
    lastMs: bytes.readDoubleBE(lastAt),
    shiftMs: bytes.readDoubleBE(shiftAt),
    timer
  }
}

function writeTrailer(head: Buffer, { keyMs, firstMs, lastMs, shiftMs, timer }: Trailer): Buffer {
  const start = head.length - trailerBytes
  head.writeDoubleBE(keyMs, start + keyAt)
  head.writeDoubleBE(firstMs, start + firstAt)
  head.writeDoubleBE(lastMs, start + lastAt)
  head.writeDoubleBE(shiftMs, start + shiftAt)
  head.set(timer, start + timerAt)
  return head
}

export function joinHead(fields: Buffer, size: number, times: Buffer, trailer: Trailer): Buffer {
  const head = concatenated([fields, times, allocateKey(trailerBytes)])
  head[1] = (head[1] as number) | headFlags.expiring
  writeUint32(head, sizeAt, size)
  head.writeUInt16BE(times.length, head.length - trailerBytes)
  return writeTrailer(head, trailer)
}

export function splitHead(key: Uint8Array, entry: Entry): { fields: Entry; times: Entry; trailer: Trailer } {
  const { value, sequence } = entry
  const trailer = trailerOf(entry)
  if (trailer !== undefined) {
    const end = value.length - trailerBytes
    const start = Math.max(0, end - value.readUInt16BE(end))
    const fields: Entry = { value: viewOf(value, 0, start), sequence, expiresAt: finite(trailer.keyMs), isTyped: true }
    const times: Entry = { value: viewOf(value, start, end), sequence, expiresAt: undefined, isTyped: true }
    if (knownTypeOf(fields.value) === 'hash' && knownTypeOf(times.value) === 'sortedSet')
      return { fields, times, trailer }
  }
  throw damaged(key, 'the expiry times in its head cannot be read')
}

export const entryExpiryOf = ({ keyMs, lastMs }: Trailer): number | undefined => finite(Math.min(keyMs, lastMs))

/** The expiry time that was given to the key, of any type. REQUIRES: a head was read with its value. */
export function keyExpiryOf(entry: Stored): number | undefined {
  const trailer = trailerOf(entry)
  return trailer === undefined ? entry.expiresAt : finite(trailer.keyMs)
}

/** Whether the entry expires because its last field does. */
export function endsWithFields(entry: Stored): boolean {
  const trailer = trailerOf(entry)
  return trailer !== undefined && trailer.lastMs < trailer.keyMs
}

/** What has to be stored to give the head of any collection another expiry of its key. */
export function withKeyExpiry(head: Buffer, expiresAt: number | undefined): Pick<Entry, 'value' | 'expiresAt'> {
  const before = trailerOf({ value: head, isTyped: true })
  if (before === undefined) return { value: head, expiresAt }
  const trailer = { ...before, keyMs: expiresAt ?? never }
  return { value: writeTrailer(Buffer.from(head), trailer), expiresAt: entryExpiryOf(trailer) }
}

/** The head of any collection as another shard stores it, whose log time is `leadMs` ahead of the times in the head. */
export function withTimerFor(head: Uint8Array, leadMs: number): { head: Uint8Array; timer?: Buffer } {
  const trailer = trailerOf({ value: head, isTyped: true })
  if (trailer === undefined) return { head }
  const timer = timerKey(trailer.firstMs + leadMs, tokenOf(trailer.timer))
  return { head: writeTrailer(Buffer.from(head), { ...trailer, timer }), timer }
}

/** The head of any collection, with all times in it moved to another clock. Its timer stays. */
export function shiftedHead<Head extends Uint8Array>(head: Head, byMs: number): Head | Buffer {
  const trailer = byMs === 0 ? undefined : trailerOf({ value: head, isTyped: true })
  if (trailer === undefined) return head
  const { keyMs, firstMs, lastMs, shiftMs, timer } = trailer
  return writeTrailer(Buffer.from(head), {
    keyMs: keyMs === never ? never : Math.min(keyMs + byMs, Number.MAX_SAFE_INTEGER),
    firstMs: firstMs + byMs,
    lastMs: lastMs + byMs,
    shiftMs: shiftMs + byMs,
    timer
  })
}
