// INCR, DECR key and INCRBY, DECRBY key n: add to a signed 64-bit integer. A missing key counts as 0 and an overflow is
// an error, as in Redis.

import { argument, oneKey } from '../../../base/protocol/description.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import { errorReply, integerReply } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { notANumber } from '../base/expiry.ts'
import type { Keyspace } from '../base/keyspace.ts'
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
