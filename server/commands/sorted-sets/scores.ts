// Scores and the bounds of ranges in arguments and replies. Redis reads numbers with C's strtod.
import type { Scored } from '../../../lib/collections/scores.ts'
import type { Bound, MemberBound } from '../../../lib/collections/sorted-set.ts'
import { doubleReply, valueReply } from '../../protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { type Form, pairs, singles } from '../base/elements.ts'
import type { Keyspace } from '../base/keyspace.ts'

const decimal = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i
const hexadecimal = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)\.?([\da-f]*)(?:p([+-]?\d+))?$/i
const infinity = /^[+-]?inf(inity)?$/i
/** No number needs so many digits, and the patterns are slow on long texts. */
const textBytesMax = 5_120
const exactDigitsMax = 15

/** Undefined unless the whole text is a number. */
function strtod(text: string): number | undefined {
  if (decimal.test(text)) return Number(text)
  if (infinity.test(text)) return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
  const [, sign, whole, fraction = '', power = '0'] = hexadecimal.exec(text) ?? []
  if (sign === undefined) return undefined
  const mantissa = Number(BigInt(`0x${whole}${fraction}`))
  // Two factors, because one power of two may be out of range where the product is not.
  const half = (Number(power) - 4 * fraction.length) / 2
  const size = mantissa === 0 ? 0 : mantissa * 2 ** Math.floor(half) * 2 ** Math.ceil(half)
  return sign === '-' ? -size : size
}

/** The value of up to 15 digits; undefined for any other bytes. */
function digitsOf(bytes: Buffer): number | undefined {
  if (bytes.length === 0 || bytes.length > exactDigitsMax) return undefined
  let number = 0
  for (let i = 0; i < bytes.length; i++) {
    const digit = (bytes[i] as number) - 0x30
    if (digit < 0 || digit > 9) return undefined
    number = 10 * number + digit
  }
  return number
}

/** A number that is too large or too small for a double is refused. */
export function scoreOf(bytes: Buffer, fault = 'value is not a valid float'): number {
  const whole = digitsOf(bytes)
  if (whole !== undefined) return whole
  const text = bytes.length > textBytesMax ? '' : bytes.toString('latin1')
  const score = strtod(text) ?? refuse(fault)
  const isUnderflow = score === 0 && /^[+-]?(0x[0.]*[1-9a-f]|[0.]*[1-9])/i.test(text)
  return isUnderflow || !(Number.isFinite(score) || infinity.test(text)) ? refuse(fault) : score
}

export function scoreBoundOf(bytes: Buffer): Bound<number> {
  const isExclusive = bytes[0] === 0x28
  const text = bytes.length > textBytesMax ? '?' : bytes.toString('latin1', isExclusive ? 1 : 0).replace(/\0.*/s, '')
  const value = text === '' ? 0 : strtod(text.replace(/^[ \t-\r]+/, ''))
  return { value: value ?? refuse('min or max is not a float'), isExclusive }
}

export function memberBoundOf(bytes: Buffer): MemberBound {
  const first = String.fromCharCode(bytes[0] ?? 0)
  if (first === '(' || first === '[') return { value: bytes.subarray(1), isExclusive: first === '(' }
  if ((first === '-' || first === '+') && (bytes[1] ?? 0) === 0) return first === '-' ? 'start' : 'end'
  return refuse('min or max not valid string range item')
}

export const two = ({ member, score }: Scored) => [valueReply(member), doubleReply(score)] as const

const members = singles<Scored>(({ member }) => valueReply(member))

export const formOf = (db: Keyspace, withScores: boolean): Form<Scored> => (withScores ? pairs(db, two) : members)
