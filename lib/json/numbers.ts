// Arithmetic on the texts of JSON numbers. Integers are exact at any size. Other numbers are doubles, as in RedisJSON.
import { JsonError, jsonLimits } from './limits.ts'

export const isInteger = (text: string): boolean => !/[.eE]/.test(text)

/** JavaScript compares a bigint and a number exactly. */
export const numberOf = (text: string): number | bigint =>
  text.length > 15 && isInteger(text) ? BigInt(text) : Number(text)

export function calculate(one: string, operator: '+' | '*', other: string): string {
  if (!isInteger(one) || !isInteger(other))
    return doubleText(operator === '+' ? Number(one) + Number(other) : Number(one) * Number(other))
  const result = String(operator === '+' ? BigInt(one) + BigInt(other) : BigInt(one) * BigInt(other))
  if (result.length > jsonLimits.numberBytes)
    throw new JsonError(`numeric overflow: the result is longer than ${jsonLimits.numberBytes} characters`)
  return result
}

/** The shortest text of a double that is not taken for an integer, as RedisJSON writes it. */
export function doubleText(value: number): string {
  if (!Number.isFinite(value)) throw new JsonError('result is not a number')
  const size = Math.abs(value)
  if (size >= 1e16 || (size < 1e-5 && size > 0)) return value.toExponential().replace('+', '')
  if (Object.is(value, -0)) return '-0.0'
  return Number.isInteger(value) ? `${value}.0` : String(value)
}
