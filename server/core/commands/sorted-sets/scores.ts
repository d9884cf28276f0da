// Scores and the bounds of ranges in arguments and replies.
import type { Bound, MemberBound, Scored } from '../../../../lib/internal/collections.ts'
import { doubleReply, valueReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { type Form, pairs, singles } from '../base/elements.ts'
import type { Keyspace } from '../base/keyspace.ts'
import { digitsOf, isOutOfRange, numberTextOf, strtod, textBytesMax } from '../base/strtod.ts'

/** A number that is too large or too small for a double is refused. */
export function scoreOf(bytes: Buffer, fault = 'value is not a valid float'): number {
  const short = digitsOf(bytes)
  if (short !== undefined) return short
  const text = bytes.length > textBytesMax ? '' : bytes.toString('latin1')
  const score = strtod(text) ?? refuse(fault)
  return isOutOfRange(text, score) ? refuse(fault) : score
}

export function scoreBoundOf(bytes: Buffer): Bound<number> {
  const isExclusive = bytes[0] === 0x28
  const value = digitsOf(bytes) ?? strtod(numberTextOf(isExclusive ? bytes.subarray(1) : bytes))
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
