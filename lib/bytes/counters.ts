// How `increment` stores a whole number, so that `get` with the same encoding returns it.
//
// A new counter is decimal text, unless its encoding has another form for numbers. A counter in decimal text keeps that
// form in every encoding, because servers and versions up to 0.3.0 read no other. Bytes that are valid in both forms
// are a number of the encoding only if it writes that number in this way.

import { invalid } from '../base/errors.ts'
import type { Encoding } from './codec.ts'
import { shownKey } from './explained.ts'

/** The form of whole numbers in an encoding that does not store them as decimal text. */
export interface CounterCodec {
  /** Other threads and processes have this encoding too, whereas a custom codec cannot be sent to them. */
  readonly isMsgpack: boolean
  /** Returns undefined for decimal text, and for other bytes that are no safe integer. */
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
    const number = decodeNumber(encoding, type, bytes)
    if (number === undefined || parseDecimal(bytes) === undefined) return number
    return encode(number)?.equals(bytes) ? number : undefined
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
  const decoded = before === undefined ? 0 : codec?.decode(before)
  const number = decoded ?? parseDecimal(before as Buffer)
  if (number === undefined) {
    const advice = field === undefined ? 'Put one, or delete the key' : 'Set one, or delete the field'
    throw refusal(`is not a whole number that can be added to. ${advice}`)
  }
  const sum = number + by
  if (!Number.isSafeInteger(sum)) throw refusal(`would be ${sum}, which is not a safe integer`)
  if (codec === undefined) return { sum, value: String(sum) }
  if (decoded === undefined) {
    // One digit is also a number of MessagePack, as other programs and versions up to 0.3.0 write it.
    const digit = codec.isMsgpack ? [number, sum].find((one) => one >= 0 && one <= 9) : undefined
    if (digit !== undefined) {
      const cure = `Store the right number with ${field === undefined ? 'put' : 'set'}, or use valueEncoding 'utf8' for this counter`
      throw refusal(
        `${digit === number ? 'is' : 'would be'} the decimal text ${digit}, which 'msgpack' reads as ${48 + digit}. ${cure}`
      )
    }
    // A codec of four bytes would take the text 1000 for another number.
    if (codec.decode(Buffer.from(String(sum))) === undefined) return { sum, value: String(sum) }
  }
  const value = codec.encode(sum)
  if (value === undefined) throw refusal(`would be ${sum}, which its valueEncoding cannot hold`)
  return { sum, value }
}
