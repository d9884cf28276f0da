// The values of a compiled script, and Lua's conversions between them. A number is never NaN, because Lua prints its
// sign, which JavaScript does not keep.
import { numberText } from '../../../base/protocol/number-text.ts'
import type { CommandName } from '../host.ts'
import type { Reference, Scalar } from '../stack.ts'
import { burn, burnScan, giveUp } from './fuel.ts'

/**
 * A string that has a buffer: a constant, an argument, a reply or a short concatenation. Most of them only go to the
 * host, so the text is made when it is first needed. Other strings are plain latin1 strings.
 */
export class Bytes implements CommandName {
  readonly buffer: Buffer
  readonly length: number
  meaning: unknown
  #text: string | undefined

  constructor(buffer: Buffer, text?: string) {
    this.buffer = buffer
    this.length = buffer.length
    this.#text = text
  }

  get text(): string {
    this.#text ??= this.buffer.latin1Slice(0, this.length)
    return this.#text
  }
}

export type Value = Scalar | Bytes | Reference

/** Copies the items into an array with the V8 elements kind of registers, so that reads stay monomorphic. */
export function valuesOf(items: Iterable<Value>): Value[] {
  const values: Value[] = [undefined]
  values.pop()
  for (const item of items) values.push(item)
  return values
}

export const isTrue = (value: Value): boolean => value !== undefined && value !== false

export const plain = (value: Value): Scalar | Reference => (value instanceof Bytes ? value.text : value)

export const withoutNaN = (value: number): number => (Number.isNaN(value) ? giveUp() : value)

export function textOf(value: Value): string {
  if (typeof value === 'string') return value
  if (value instanceof Bytes) return value.text
  if (typeof value !== 'number') return giveUp()
  burn(Number.isSafeInteger(value) ? 10 : 200)
  return numberText(value, 14)
}

const decimal = /^[-+]?(?:\d{1,30}(?:\.\d{0,30})?|\.\d{1,30})(?:[eE][-+]?\d{1,2})?$/
/** A pattern for the texts beyond `decimal` that `strtod` of C may accept. They give the run up. */
const unusual = /^\s*[-+]?(?:0x|inf|nan|[\d.][-+\d.e]*\s*(?:$|\0))/i

/** Parses up to 15 digits without a string, or returns undefined. That covers most numbers in arguments and replies. */
function valueOfDigits(bytes: Buffer): number | undefined {
  if (bytes.length === 0 || bytes.length > 15) return undefined
  burn(4)
  let number = 0
  for (let i = 0; i < bytes.length; i++) {
    const digit = (bytes[i] as number) - 0x30
    if (digit < 0 || digit > 9) return undefined
    number = 10 * number + digit
  }
  return number
}

/** Converts a number or a string to a number. Returns undefined if Lua cannot convert the value. */
export function asNumber(value: Value): number | undefined {
  if (typeof value === 'number') return value
  const digits = value instanceof Bytes ? valueOfDigits(value.buffer) : undefined
  if (digits !== undefined) return digits
  const text = plain(value)
  if (typeof text !== 'string') return undefined
  burnScan(40 + 4 * text.length)
  if (decimal.test(text)) return Number(text)
  return unusual.test(text) ? giveUp() : undefined
}

export const numberOf = (value: Value): number => (typeof value === 'number' ? value : (asNumber(value) ?? giveUp()))
