// SETBIT, GETBIT, BITCOUNT, BITPOS and BITOP: the bits of strings, as in Redis. The errors have the same precedence.
import {
  Bitmap,
  BitOperation,
  bitmapBytesMax,
  byteOf,
  comparesFirst,
  countOnes,
  deleteSubkeysAt,
  fetched,
  firstBit,
  maskOf,
  operators
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply } from '../../../base/protocol/reply.ts'
import { integerAt, isSecondOf, refuse, syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { smallNumberOf } from '../base/number.ts'
import { bitmapOf, entryForBits, prepareBits, saveBits } from '../base/strings.ts'

/** The position of a bit, which the bytes give in units of `bits`. */
export function positionOf(bytes: Buffer, bits = 1): number {
  const position = (smallNumberOf(bytes) ?? -1) * bits
  return position >= 0 && position < 8 * bitmapBytesMax
    ? position
    : refuse('bit offset is not an integer or out of range')
}

const setbit: Command = {
  name: 'SETBIT',
  arity: 4,
  flags: ['write'],
  keyFlags: ['RW access update'],
  keys: oneKey,
  group: 'bitmap',
  summary: 'Sets a bit of a value, and returns what it was; a gap is filled with zeros.',
  usage: 'key offset value',
  *run(db, args) {
    const key = argument(args, 0)
    const position = positionOf(argument(args, 1))
    const bit = smallNumberOf(argument(args, 2))
    if (bit !== 0 && bit !== 1) return errorReply('bit is not an integer or out of range')
    const bitmap = bitmapOf(db, key, entryForBits(db, key, 'getAny'))
    const at = byteOf(position)
    const mask = maskOf(position)
    const byte = bitmap.byteAt(at)
    const before = Number((byte & mask) !== 0)
    if (before === bit && at < bitmap.length) return integerReply(before)
    yield* prepareBits(db, bitmap, at + 1)
    if (before !== bit) yield* fetched(db.collections, () => bitmap.write(at, Uint8Array.of(byte ^ mask)))
    yield* saveBits(db, bitmap)
    db.notify('setbit', key)
    return integerReply(before)
  }
}

const getbit: Command = {
  name: 'GETBIT',
  arity: 3,
  flags: ['read', 'fast'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'bitmap',
  summary: 'A bit of a value.',
  usage: 'key offset',
  run: (db, args) => {
    const key = argument(args, 0)
    const position = positionOf(argument(args, 1))
    const byte = bitmapOf(db, key, entryForBits(db, key, 'readAny')).byteAt(byteOf(position))
    return integerReply(Number((byte & maskOf(position)) !== 0))
  }
}

const unitAt = (args: Arguments, index: number): number =>
  index < args.length && isSecondOf(['BYTE', 'BIT'], argument(args, index)) ? 1 : 8

/** The bits from the unit `first` to the unit `last`, which count from the end if they are negative. */
function rangeOf({ length }: Bitmap, first: number, last: number, unit: number): [start: number, end: number] {
  const units = (8 * length) / unit
  const inString = (index: number): number => Math.max(0, index < 0 ? units + index : index)
  return [unit * inString(first), unit * Math.min(units, inString(last) + 1)]
}

const bitcount: Command = {
  name: 'BITCOUNT',
  arity: -2,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'bitmap',
  summary: 'The number of ones in a value, or in a range of its bytes or bits.',
  usage: 'key [start end [BYTE | BIT]]',
  *run(db, args) {
    if (args.length === 2 || args.length > 4) return syntaxError
    const [first, last] = args.length === 1 ? [0, -1] : [integerAt(args, 1), integerAt(args, 2)]
    const key = argument(args, 0)
    const unit = unitAt(args, 3)
    const bitmap = bitmapOf(db, key, entryForBits(db, key, 'readAny'))
    if (first < 0 && last < 0 && first > last) return integerReply(0)
    const [start, end] = rangeOf(bitmap, first, last, unit)
    return integerReply(start < end ? yield* countOnes(bitmap, start, end) : 0)
  }
}

const bitpos: Command = {
  name: 'BITPOS',
  arity: -3,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'bitmap',
  summary: 'The position of the first one or zero in a value, or in a range of its bytes or bits.',
  usage: 'key value [start [end [BYTE | BIT]]]',
  *run(db, args) {
    const key = argument(args, 0)
    const bit = integerAt(args, 1)
    if (bit !== 0 && bit !== 1) return errorReply('The bit argument must be 1 or 0.')
    if (args.length > 5) return syntaxError
    const first = args.length > 2 ? integerAt(args, 2) : 0
    const unit = unitAt(args, 4)
    const hasEnd = args.length > 3
    const last = hasEnd ? integerAt(args, 3) : -1
    const entry = entryForBits(db, key, 'readAny')
    if (entry === undefined) return integerReply(bit === 1 ? -1 : 0)
    const bitmap = bitmapOf(db, key, entry)
    const [start, end] = rangeOf(bitmap, first, last, unit)
    if (start >= end) return integerReply(-1)
    // Without an end, zeros follow the value.
    return integerReply((yield* firstBit(bitmap, bit === 1, start, end)) ?? (bit === 0 && !hasEnd ? end : -1))
  }
}

const bitop: Command = {
  name: 'BITOP',
  arity: -4,
  flags: ['write'],
  keyFlags: ['OW update', 'RO access'],
  keys: { first: 2, last: -1, step: 1 },
  group: 'bitmap',
  summary: 'Stores the result of a bitwise operation on values, and returns its length.',
  usage: 'operation destkey key [key ...]',
  *run(db, args) {
    const word = wordOf(argument(args, 0))
    const key = argument(args, 1)
    const store = db.collections
    const operator = operators.find((each) => each === word) ?? refuse(syntaxError)
    if (operator === 'NOT' && args.length !== 3) return errorReply('BITOP NOT must be called with a single source key.')
    if (comparesFirst(operator) && args.length < 4)
      return errorReply(`BITOP ${operator} must be called with at least two source keys.`)
    const combination = new BitOperation(operator)
    for (const source of args.slice(2)) {
      const operand = yield* fetched(store, () => bitmapOf(db, source, db.readAny(source)))
      if (operand.id !== undefined) db.countHeldCollection()
      yield* combination.add(operand)
      if (db.isSliceOver) yield
    }
    const result = new Bitmap(store, key, undefined)
    yield* prepareBits(db, result, combination.length)
    yield* combination.into(result)
    const existed = yield* fetched(store, () => deleteSubkeysAt(store, key))
    yield* saveBits(db, result)
    if (result.length > 0) db.notify('set', key)
    else if (existed) db.del(key)
    return integerReply(result.length)
  }
}

export const bitCommands: readonly Command[] = [setbit, getbit, bitcount, bitpos, bitop]
