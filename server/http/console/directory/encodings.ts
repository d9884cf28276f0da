// Recognises what the encodings of the library have stored. A directory does not record the encodings, so bytes are
// decoded only if the whole of them is valid in the encoding. Some readable texts are valid too: "*" is 42 in MessagePack.
import { isUtf8 } from 'node:buffer'
import { decodeOrdered, type OrderedKey, valueEncodingOf } from '../../../../lib/internal/tools.ts'

export interface Decoded {
  readonly encoding: 'ordered' | 'msgpack'
  /** JSON, as far as it can express the value. */
  readonly text: string
}

/** A longer value would hold up the event loop. */
const decodedBytesMax = 256 * 2 ** 10

const alternativeBytesMax = 4 * 2 ** 10

const isDecimal = (bytes: Buffer): boolean => /^-?\d+$/.test(bytes.toString('latin1'))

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
function asMsgpack(bytes: Buffer): Decoded | undefined {
  if (bytes.length > decodedBytesMax) return undefined
  const text = attempt(() => jsonOf(valueEncodingOf('msgpack').decode(bytes)))
  return text === undefined ? undefined : { encoding: 'msgpack', text }
}

/** The decoded form of a value that is no readable text. */
export function decodedValue(bytes: Buffer): Decoded | undefined {
  return bytes.length > decodedBytesMax || isText(bytes) ? undefined : (asMsgpack(bytes) ?? decodedKey(bytes))
}

/** The decoded form of a readable text that is MessagePack too. Decimal text is a counter in every encoding. */
export function alternativeOf(bytes: Buffer): Decoded | undefined {
  const isCandidate = bytes.length <= alternativeBytesMax && isText(bytes) && !isDecimal(bytes)
  return isCandidate ? asMsgpack(bytes) : undefined
}

/** Whether a value with an alternative is rather MessagePack. The `others` near it decide, or else its first character. */
export function isRatherMsgpack(bytes: Buffer, others: readonly Buffer[]): boolean {
  const votes = others.reduce((sum, other) => sum + voteOf(other), 0)
  return votes === 0 ? !/^\p{L}/u.test(bytes.toString()) : votes > 0
}

function voteOf(bytes: Buffer): number {
  if (bytes.length > alternativeBytesMax || isDecimal(bytes)) return 0
  return Number(asMsgpack(bytes) !== undefined) - Number(isText(bytes))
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
