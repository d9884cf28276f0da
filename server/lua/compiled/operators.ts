// Lua's operators. Where Lua would raise an error or look for a metatable, they give the run up.
import type { Reference } from '../stack.ts'
import { burn, burnBytes, giveUp } from './fuel.ts'
import { type Key, Table } from './table.ts'
import { Bytes, plain, textOf, type Value } from './values.ts'

/** A library, such as `redis`. It has only the members of the subset, so a script can do nothing but read those. */
export class Namespace implements Reference {
  readonly type = 'userdata'
  readonly members: ReadonlyMap<Value, Value>

  constructor(members: ReadonlyMap<Value, Value>) {
    this.members = members
  }
}

export const tableOf = (value: Value): Table => (value instanceof Table ? value : giveUp())

export function keyOf(value: Value): Key {
  const key = plain(value)
  return typeof key === 'string' || typeof key === 'number' ? key : giveUp()
}

/** `object[key]`. `strings` is the library `string`, which has the methods of strings. */
export function index(object: Value, key: Value, strings: Namespace): Value {
  const name = plain(key)
  if (object instanceof Table)
    return typeof name === 'number' || typeof name === 'string' ? object.get(name) : undefined
  const library = typeof object === 'string' || object instanceof Bytes ? strings : object
  const member = library instanceof Namespace ? library.members.get(name) : undefined
  return member === undefined ? giveUp() : member
}

export function lengthOf(value: Value): number {
  if (value instanceof Bytes) return value.buffer.length
  return typeof value === 'string' ? value.length : tableOf(value).length
}

export function areEqual(left: Value, right: Value): boolean {
  const first = plain(left)
  if (typeof first !== 'string') return first === right
  burnBytes(first.length)
  return first === plain(right)
}

export function isLess(left: Value, right: Value): boolean {
  if (typeof left === 'number' && typeof right === 'number') return left < right
  const first = plain(left)
  const second = plain(right)
  if (typeof first !== 'string' || typeof second !== 'string') return giveUp()
  burnBytes(4 * Math.min(first.length, second.length))
  return first < second
}

/** V8 copies the parts only when the result is read, but the fuel pays for that now. */
export function concat(values: readonly Value[], first: number, last: number): string {
  let text = ''
  for (let i = first; i <= last; i++) {
    const part = textOf(values[i])
    burnBytes(part.length)
    text += part
  }
  return text
}

export const modulo = (left: number, right: number): number => left - Math.floor(left / right) * right

/** Only for exact results, because V8 and the C library may round the others differently. */
export function power(base: number, exponent: number): number {
  if (!Number.isInteger(base) || !Number.isInteger(exponent) || exponent < 0) giveUp()
  burn(exponent)
  let result = 1
  for (let i = 0; i < exponent; i++) result *= base
  return Number.isSafeInteger(result) || base === 2 ? result : giveUp()
}
