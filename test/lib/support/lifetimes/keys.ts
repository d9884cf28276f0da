// The key and the value of each serial number.
import type { KeyOrder } from './cells.ts'
import { entryBytes } from './scale.ts'

export const prefixCount = 16
const keyBytes = 13
const serialMax = 2 ** 32 - 1

const digits = (number: number, count: number): string => String(number).padStart(count, '0')

/** A permutation of the 32-bit numbers, so no two serials get the same random key. */
export function scrambled(serial: number): number {
  const mixed = Math.imul(serial ^ (serial >>> 16), 0x85ebca6b)
  const again = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return (again ^ (again >>> 16)) >>> 0
}

export function keyOf(order: KeyOrder, serial: number): string {
  const prefix = order === 'prefixes' ? serial % prefixCount : 0
  const number = order === 'random' ? scrambled(serial) : order === 'falling' ? serialMax - serial : serial
  return `${digits(prefix, 2)}/${digits(number, 10)}`
}

/** The variant `index` has an index on `tag`, whose order is unrelated to that of the keys. */
export interface Value {
  readonly tag: string
  readonly text: string
}

export const tagOf = (serial: number): string => digits(scrambled(serialMax - serial), 10)

const text = 'v'.repeat(entryBytes - keyBytes - JSON.stringify({ tag: tagOf(0), text: '' }).length)

export const valueAt = (serial: number): Value => ({ tag: tagOf(serial), text })

export const isValueAt = (serial: number, value: Value): boolean => value.tag === tagOf(serial) && value.text === text
