// INCR, DECR, INCRBY and DECRBY add to a signed 64-bit integer. A missing key counts as 0 and an overflow is an error,
// as in Redis. INCRBYFLOAT adds to a decimal number with the precision and number format of Redis (long-double.ts).
import { argument, oneKey } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import { notANumber } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace } from '../base/keyspace.ts'
import { formatLongDouble, longDoubleOf, sumOf } from '../base/long-double.ts'
import { addIntegers, bytesOfNumber, integerOf, isInt64 } from '../base/number.ts'

const overflow = errorReply('increment or decrement would overflow')

export function add(db: Keyspace, key: Buffer, by: number | bigint): Reply {
  const entry = db.get(key)
  const before = entry === undefined ? 0 : integerOf(entry.value)
  if (before === undefined) return notANumber
  const sum = addIntegers(before, by)
  if (sum === undefined) return overflow
  db.put(key, bytesOfNumber(sum), entry?.expiresAt, 'incrby')
  return integerReply(sum)
}

function byOne(name: string, by: number, summary: string): Command {
  return {
    name,
    arity: 2,
    flags: ['write', 'fast'],
    keys: oneKey,
    group: 'string',
    summary,
    usage: 'key',
    run: (db, args) => add(db, argument(args, 0), by)
  }
}

function byMany(name: string, sign: number, summary: string): Command {
  return {
    name,
    arity: 3,
    flags: ['write', 'fast'],
    keys: oneKey,
    group: 'string',
    summary,
    usage: `key ${sign > 0 ? 'increment' : 'decrement'}`,
    run: (db, args) => {
      const by = integerOf(argument(args, 1))
      if (by === undefined) return notANumber
      const signed = sign > 0 ? by : -by
      if (typeof signed === 'bigint' && !isInt64(signed)) return errorReply('decrement would overflow')
      return add(db, argument(args, 0), signed)
    }
  }
}

export const incr = byOne('INCR', 1, 'Adds one to the whole number at a key.')
export const decr = byOne('DECR', -1, 'Takes one from the whole number at a key.')
export const incrby = byMany('INCRBY', 1, 'Adds to the whole number at a key.')
export const decrby = byMany('DECRBY', -1, 'Takes from the whole number at a key.')

const notAFloat = errorReply('value is not a valid float')
const endless = errorReply('increment would produce NaN or Infinity')
const zero = Buffer.from('0')

export const incrbyfloat: Command = {
  name: 'INCRBYFLOAT',
  arity: 3,
  flags: ['write', 'fast'],
  keys: oneKey,
  group: 'string',
  summary: 'Adds to the number at a key, which may have a fraction.',
  usage: 'key increment',
  run: (db, args) => {
    const key = argument(args, 0)
    const by = longDoubleOf(argument(args, 1))
    const entry = db.get(key)
    const before = longDoubleOf(entry?.value ?? zero)
    if (by === undefined || before === undefined) return notAFloat
    const sum = sumOf(before, by)
    if (sum === undefined) return endless
    const text = Buffer.from(formatLongDouble(sum))
    db.put(key, text, entry?.expiresAt, 'incrbyfloat')
    return valueReply(text)
  }
}
