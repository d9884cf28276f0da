// Recognises what the encodings of the library have stored. A directory does not record the encodings, so bytes are
// decoded only if they are no readable text, and if the whole of them is valid in the encoding.
import { isUtf8 } from 'node:buffer'
import { decodeOrdered, type OrderedKey, valueEncodingOf } from '../../../../lib/internal/tools.ts'

export interface Decoded {
  readonly encoding: 'ordered' | 'msgpack'
  /** JSON, as far as it can express the value. */
  readonly text: string
}

/** A longer value would hold up the event loop. */
const decodedBytesMax = 256 * 2 ** 10

const isText = (bytes: Buffer): boolean => isUtf8(bytes) && !/(?![\t\n\r])\p{Cc}/u.test(bytes.toString())

function attempt<Result>(decode: () => Result): Result | undefined {
  try {
    return decode()
  } catch {
    return undefined
  }
}

const hexOf = (bytes: Uint8Array): string => `0x${Buffer.from(bytes).toString('hex')}`

function orderedText(key: OrderedKey): string {
  if (key instanceof Uint8Array) return hexOf(key)
  if (Array.isArray(key)) return `[${key.map(orderedText).join(', ')}]`
  return typeof key === 'string' ? JSON.stringify(key) : String(key)
}

/** Undefined if the bytes are not in the encoding 'ordered'. */
export const orderedTextOf = (bytes: Buffer): string | undefined => attempt(() => orderedText(decodeOrdered(bytes)))

export function decodedKey(bytes: Buffer): Decoded | undefined {
  const text = isText(bytes) ? undefined : orderedTextOf(bytes)
  return text === undefined ? undefined : { encoding: 'ordered', text }
}

/** MessagePack needs the package msgpackr, which a program that uses this encoding has. */
export function decodedValue(bytes: Buffer): Decoded | undefined {
  if (bytes.length > decodedBytesMax || isText(bytes)) return undefined
  const text = attempt(() => jsonOf(valueEncodingOf('msgpack').decode(bytes)))
  return text === undefined ? decodedKey(bytes) : { encoding: 'msgpack', text }
}

/** Bytes, and numbers that JSON does not have, become strings. */
function jsonOf(decoded: unknown): string {
  // References within MessagePack let a few bytes stand for a huge value.
  let left = 4 * decodedBytesMax
  return JSON.stringify(decoded, function (this: Record<string, unknown>, name: string, value: unknown): unknown {
    const given = this[name]
    left -= 4 + name.length + (typeof given === 'string' || given instanceof Uint8Array ? given.length : 0)
    if (left < 0) throw new RangeError('The value is too large to show.')
    if (given instanceof Uint8Array) return hexOf(given)
    if (given instanceof Set || given instanceof Map) return [...given]
    return typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value)) ? String(value) : value
  })
}
