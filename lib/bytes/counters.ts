// How `increment` stores a whole number, so that `get` with the same encoding returns it.
//
// A counter is decimal text, unless its encoding has another form for numbers. Such an encoding still accepts decimal
// text, because servers write it, and so did all versions up to 0.3.0. Bytes that are valid in both forms mean what
// `get` returns: in MessagePack, the text '2' is the number 50.

import { invalid } from '../base/errors.ts'
import type { Encoding } from './codec.ts'
import { shownKey } from './explained.ts'

/** The form of whole numbers in an encoding that does not store them as decimal text. */
export interface CounterCodec {
  /** Other threads and processes have this encoding too, whereas a custom codec cannot be sent to them. */
  readonly isMsgpack: boolean
  /** Returns undefined for bytes that are no safe integer. */
  decode(bytes: Buffer): number | undefined
  /** Returns undefined if the encoding cannot hold the number. */
  encode(number: number): Buffer | undefined
}

type NumberType = (number: number) => unknown

const numberTypes: readonly NumberType[] = [Number, BigInt, String]
const samples = [1, Number.MIN_SAFE_INTEGER]

/** Tries out in which type the codec takes numbers. Returns undefined if it takes none, or writes decimal text. */
export function detectCounterCodec(encoding: Encoding, isMsgpack: boolean): CounterCodec | undefined {
  const type = numberTypes.find((each) => encodeExactly(encoding, each(1)) !== undefined)
  if (type === undefined) return undefined
  const encode = (number: number): Buffer | undefined => encodeExactly(encoding, type(number))
  if (samples.every((number) => encode(number)?.toString() === String(number))) return undefined
  const decode = (bytes: Buffer): number | undefined => {
    const [number, decimal] = [decodeNumber(encoding, type, bytes), parseDecimal(bytes)]
    if (number === undefined || decimal === undefined) return number ?? decimal
    // A codec of a fixed width also decodes the first bytes of a longer text.
    return encode(number)?.equals(bytes) ? number : decimal
  }
  return { isMsgpack, decode, encode }
}

function encodeExactly(encoding: Encoding, value: unknown): Buffer | undefined {
  try {
    const bytes = Buffer.from(encoding.encode(value))
    return encoding.decode(bytes) === value ? bytes : undefined
  } catch {
    return undefined
  }
}

function decodeNumber(encoding: Encoding, type: NumberType, bytes: Buffer): number | undefined {
  try {
    // A codec may keep the bytes, so it gets a copy.
    const value = encoding.decode(Buffer.from(bytes))
    const number = Number(value)
    return Number.isSafeInteger(number) && (typeof value === 'bigint' || type(number) === value) ? number : undefined
  } catch {
    return undefined
  }
}

function parseDecimal(bytes: Buffer): number | undefined {
  const text = bytes.toString('latin1', 0, 20)
  return /^-?\d{1,16}$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined
}

/** Returns the sum and its stored form. `before` is undefined for a new counter, and `field` is that of a hash. */
export function addToCounter(
  before: Buffer | undefined,
  by: number,
  codec: CounterCodec | undefined,
  key: string | Uint8Array,
  field?: Uint8Array
): { readonly sum: number; readonly value: string | Buffer } {
  const refusal = (fault: string): Error =>
    invalid(`The ${field === undefined ? 'value' : `field ${shownKey(field)}`} at the key ${shownKey(key)} ${fault}.`)
  const number = before === undefined ? 0 : (codec?.decode ?? parseDecimal)(before)
  if (number === undefined) {
    const advice = field === undefined ? 'Put one, or delete the key' : 'Set one, or delete the field'
    throw refusal(`is not a whole number that can be added to. ${advice}`)
  }
  const sum = number + by
  if (!Number.isSafeInteger(sum)) throw refusal(`would be ${sum}, which is not a safe integer`)
  const value = codec === undefined ? String(sum) : codec.encode(sum)
  if (value === undefined) throw refusal(`would be ${sum}, which its valueEncoding cannot hold`)
  return { sum, value }
}
