// Lua's operators. Where Lua would raise an error or look for a metatable, they give the run up.
import { allocateKey } from '../../../../lib/internal/base.ts'
import type { Reference } from '../stack.ts'
import { burnAny, burnBytes, burnScan, giveUp } from './fuel.ts'
import { type Key, Table } from './table.ts'
import { Bytes, plain, textOf, type Value } from './values.ts'

/** A library, such as `redis`. It has only the members of the subset, and a script can only read them. */
export class Namespace implements Reference {
  readonly type = 'userdata'
  readonly members: ReadonlyMap<Value, Value>

  constructor(members: ReadonlyMap<Value, Value>) {
    this.members = members
  }
}

/** The length up to which a loop compares two buffers faster than they are converted to strings. */
const comparedBytesMax = 16
/** The length up to which a concatenation gets a buffer at once, because it is most often a key for the host. */
const keyBytesMax = 80

const isString = (value: Value): value is string | Bytes => value instanceof Bytes || typeof value === 'string'

export const tableOf = (value: Value): Table => (value instanceof Table ? value : giveUp())

export function keyOf(value: Value): Key {
  const key = plain(value)
  return typeof key === 'string' || typeof key === 'number' ? key : giveUp()
}

/** Returns `object[key]`. `strings` is the library `string`, which has the methods of strings. */
export function index(object: Value, key: Value, strings: Namespace): Value {
  const name = plain(key)
  if (object instanceof Table)
    return typeof name === 'number' || typeof name === 'string' ? object.get(name) : undefined
  const library = isString(object) ? strings : object
  const member = library instanceof Namespace ? library.members.get(name) : undefined
  return member === undefined ? giveUp() : member
}

export const lengthOf = (value: Value): number =>
  value instanceof Bytes || typeof value === 'string' ? value.length : tableOf(value).length

export function areEqual(left: Value, right: Value): boolean {
  if (!isString(left) || !isString(right)) return left === right
  const length = lengthOf(left)
  if (length !== lengthOf(right)) return false
  burnBytes(length)
  if (typeof left === 'string' || typeof right === 'string' || length > comparedBytesMax)
    return plain(left) === plain(right)
  for (let i = 0; i < length; i++) if (left.buffer[i] !== right.buffer[i]) return false
  return true
}

export function isLess(left: Value, right: Value): boolean {
  if (typeof left === 'number' && typeof right === 'number') return left < right
  const first = plain(left)
  const second = plain(right)
  if (typeof first !== 'string' || typeof second !== 'string') return giveUp()
  burnBytes(4 * Math.min(first.length, second.length))
  return first < second
}

/** Joins the registers from `first` to `last`, and replaces their numbers by strings as Lua does. */
export function concat(registers: Value[], first: number, last: number): Value {
  let length = 0
  for (let i = first; i <= last; i++) {
    if (!isString(registers[i])) registers[i] = textOf(registers[i])
    const added = lengthOf(registers[i])
    burnBytes(added)
    length += added
  }
  if (length <= keyBytesMax) return joined(registers, first, last, length)
  // V8 copies the parts only when the result is read, but the fuel has paid for that.
  let text = ''
  for (let i = first; i <= last; i++) text += textOf(registers[i])
  return text
}

function joined(parts: readonly Value[], first: number, last: number, length: number): Bytes {
  burnScan(40 + length)
  const bytes = allocateKey(length)
  for (let i = first, at = 0; i <= last; i++) {
    const part = parts[i] as string | Bytes
    if (typeof part === 'string') for (let k = 0; k < part.length; k++) bytes[at++] = part.charCodeAt(k)
    else for (let k = 0, { buffer, length } = part; k < length; k++) bytes[at++] = buffer[k] as number
  }
  return new Bytes(bytes)
}

export const modulo = (left: number, right: number): number => left - Math.floor(left / right) * right

/** Returns `base ^ exponent` if that is exact. Otherwise it gives up, because V8 and C may round differently. */
export function power(base: number, exponent: number): number {
  if (!Number.isInteger(base) || !Number.isInteger(exponent) || exponent < 0) giveUp()
  burnAny(exponent)
  let result = 1
  for (let i = 0; i < exponent; i++) result *= base
  return Number.isSafeInteger(result) || base === 2 ? result : giveUp()
}
