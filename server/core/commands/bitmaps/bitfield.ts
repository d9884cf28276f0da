// BITFIELD and BITFIELD_RO: integers of any width at any position of a string, as in Redis.
import {
  announce,
  type Field,
  fetched,
  lengthFor,
  readField,
  wrapped,
  writeField
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, missing, type Reply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse, syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { isInt64, smallNumberOf } from '../base/number.ts'
import { bitmapOf, entryForBits, prepareBits, saveBits } from '../base/strings.ts'
import { positionOf } from './bits.ts'

const overflows = ['WRAP', 'SAT', 'FAIL'] as const
type Overflow = (typeof overflows)[number]

interface Operation extends Field {
  readonly word: string
  /** 0 for GET. */
  readonly operand: bigint
  readonly overflow: Overflow
}

const argumentCounts: ReadonlyMap<string, number> = new Map(Object.entries({ GET: 2, SET: 3, INCRBY: 3, OVERFLOW: 1 }))
const [signed, unsigned, numberSign] = Buffer.from('iu#')
/** The work of parsing or of running one operation. */
const operationUnits = 2

function fieldOf(type: Buffer, offset: Buffer): Field {
  const isSigned = type[0] === signed
  const bits = smallNumberOf(type, 1) ?? 0
  if ((!isSigned && type[0] !== unsigned) || bits < 1 || bits > (isSigned ? 64 : 63))
    refuse('Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.')
  const position = offset[0] === numberSign ? positionOf(offset.subarray(1), bits) : positionOf(offset)
  return { position, bits, isSigned }
}

function* operationsOf(db: Keyspace, args: Arguments, mayWrite: boolean): Steps<Operation[]> {
  const operations: Operation[] = []
  announce(db.collections, args.length)
  let overflow: Overflow = 'WRAP'
  for (const reader = new ArgumentReader(args, 1); !reader.isAtEnd;) {
    const word = reader.option()
    if (reader.left < (argumentCounts.get(word) ?? refuse(syntaxError))) refuse(syntaxError)
    if (word === 'OVERFLOW') overflow = reader.take(...overflows) ?? refuse('Invalid OVERFLOW type specified')
    else {
      const { position, bits, isSigned } = fieldOf(reader.bytes(), reader.bytes())
      if (word !== 'GET' && mayWrite) db.collections.expectWrites?.()
      const operand = word === 'GET' ? 0n : reader.bigint()
      operations.push({ position, bits, isSigned, word, operand, overflow })
    }
    db.collections.spend(operationUnits)
    if (db.isSliceOver) yield
  }
  return operations
}

/** The value of the field after a write; undefined if it overflows and has to fail. */
function valueAfter(operation: Operation, before: bigint): bigint | undefined {
  const { word, operand, bits, isSigned, overflow } = operation
  const exact = word === 'INCRBY' ? before + operand : isSigned ? operand : BigInt.asUintN(64, operand)
  const value = wrapped(operation, exact)
  if (value === exact || overflow === 'WRAP') return value
  if (overflow === 'FAIL') return undefined
  const max = BigInt.asUintN(isSigned ? bits - 1 : bits, -1n)
  // Redis takes a value for too high if its distance from the maximum does not fit into 64 bits.
  if (exact > max || (word === 'SET' && !isInt64(max - exact))) return max
  return isSigned ? -max - 1n : 0n
}

function* run(db: Keyspace, args: Arguments, mayWrite: boolean): Steps<Reply> {
  const key = argument(args, 0)
  const store = db.collections
  const operations = yield* operationsOf(db, args, mayWrite)
  const length = operations.reduce((most, each) => (each.word === 'GET' ? most : Math.max(most, lengthFor(each))), 0)
  if (length > 0 && !mayWrite) return errorReply('BITFIELD_RO only supports the GET subcommand')
  const bitmap = bitmapOf(db, key, entryForBits(db, key, length > 0 ? 'getAny' : 'readAny'))
  const grows = length > bitmap.length
  if (grows) yield* prepareBits(db, bitmap, length)
  const replies = db.heldItems()
  let isChanged = false
  for (const operation of operations) {
    const before = yield* fetched(store, () => readField(bitmap, operation))
    const after = operation.word === 'GET' ? before : valueAfter(operation, before)
    if (after !== undefined && after !== before) {
      if (!bitmap.isChanged) yield* prepareBits(db, bitmap, length)
      yield* fetched(store, () => writeField(bitmap, operation, after))
    }
    isChanged ||= after !== undefined && operation.word !== 'GET' && (grows || after !== before)
    replies.add(after === undefined ? missing : integerReply(operation.word === 'SET' ? before : after))
    store.spend(operationUnits)
    if (db.isSliceOver) yield
  }
  yield* saveBits(db, bitmap)
  if (isChanged) db.notify('setbit', key)
  return replies.end('array')
}

function onlyGets(args: Arguments): boolean {
  for (let i = 1; i < args.length;) {
    const word = wordOf(argument(args, i))
    if (word !== 'GET' && word !== 'OVERFLOW') return false
    i += 1 + (argumentCounts.get(word) as number)
    if (i > args.length) return false
  }
  return true
}

const bitfield: Command = {
  name: 'BITFIELD',
  arity: -2,
  flags: ['write'],
  keyFlags: ['RW access update'],
  keys: oneKey,
  group: 'bitmap',
  keyFlagsIn: (args) => [onlyGets(args) ? 'RO access' : 'RW access update'],
  summary: 'Reads, sets and adds to integers of any width in a value.',
  usage:
    'key [GET encoding offset | SET encoding offset value | INCRBY encoding offset increment | OVERFLOW behavior ...]',
  run: (db, args) => run(db, args, true)
}

const bitfieldRo: Command = {
  name: 'BITFIELD_RO',
  arity: -2,
  flags: ['read', 'fast'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'bitmap',
  summary: 'Reads integers of any width in a value.',
  usage: 'key [GET encoding offset ...]',
  run: (db, args) => run(db, args, false)
}

export const bitfieldCommands: readonly Command[] = [bitfield, bitfieldRo]
