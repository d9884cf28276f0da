// MSET, MSETNX and MSETEX: store several values atomically, as in Redis. If a condition fails for one key, none is stored.

import { type Arguments, argument, argumentsAt } from '../../../base/protocol/description.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import { errorReply, integerReply, ok } from '../../../base/protocol/reply.ts'
import { atLeast, refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { ownExpiryOf, timeOf } from '../base/expiry.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { eachKey } from '../base/keyspace.ts'
import { smallNumberOf } from '../base/number.ts'
import { setOptionsOf } from './set.ts'

const everySecond = { first: 1, last: -1, step: 2 } as const

const unpaired = (name: string): Reply => errorReply(`wrong number of arguments for '${name}' command`)

export const mset: Command = {
  name: 'MSET',
  arity: -3,
  flags: ['write'],
  keyFlags: ['OW update'],
  keys: everySecond,
  group: 'string',
  summary: 'Stores several values, all at once.',
  usage: 'key value [key value ...]',
  run: (db, args) => (args.length % 2 === 0 ? putAll(db, args, ok) : unpaired('mset'))
}

export const msetnx: Command = {
  name: 'MSETNX',
  arity: -3,
  flags: ['write'],
  keyFlags: ['OW insert'],
  keys: everySecond,
  group: 'string',
  summary: 'Stores several values, all at once, if none of the keys has one.',
  usage: 'key value [key value ...]',
  *run(db, args) {
    if (args.length % 2 !== 0) return unpaired('msetnx')
    db.collections.expectWrites?.()
    let exists = false
    yield* eachKey(db, argumentsAt(everySecond, args), (key) => (exists ||= db.get(key, false) !== undefined))
    return exists ? integerReply(0) : yield* putAll(db, args, integerReply(1))
  }
}

/** None if their number is invalid. */
function countedKeys(args: Arguments): readonly Buffer[] {
  const last = 2 * (smallNumberOf(argument(args, 0)) ?? 0)
  return last > 0 && last < args.length ? argumentsAt({ first: 2, last, step: 2 }, args) : []
}

const invalidCount = 'invalid numkeys value'

export const msetex: Command = {
  name: 'MSETEX',
  arity: -4,
  flags: ['write'],
  keyFlags: ['OW update'],
  keysIn: countedKeys,
  keyCountAt: 1,
  countedKeyStep: 2,
  group: 'string',
  summary: 'Stores several values with one expiry time, all at once.',
  usage:
    'numkeys key value [key value ...] [NX | XX] ' +
    '[EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | KEEPTTL]',
  *run(db, args) {
    if (atLeast(1, args, 0, invalidCount) >= 2 ** 31) refuse(invalidCount)
    const keys = countedKeys(args)
    if (keys.length === 0) refuse('wrong number of key-value pairs')
    const options = setOptionsOf(args, 1 + 2 * keys.length, 'MSETEX')
    if ('kind' in options) return options
    const { condition, keepsExpiry, expiry } = options
    db.collections.expectWrites?.()
    let holds = true
    if (condition !== undefined)
      yield* eachKey(db, keys, (key) => (holds &&= (db.get(key, false) === undefined) === (condition === 'NX')))
    if (!holds) return integerReply(0)
    const expiresAt = expiry && timeOf(expiry, db.nowMs)
    yield* eachKey(db, keys, (key, i) => {
      const value = argument(args, 2 + 2 * i)
      if (expiresAt === undefined)
        return db.put(key, value, keepsExpiry ? ownExpiryOf(db, key, db.get(key, false)) : undefined)
      // Redis sends these two events in the other order than for SET.
      db.put(key, value, expiresAt, 'expire')
      db.notify('set', key)
      if (expiresAt <= db.nowMs) db.notify('expired', key)
    })
    return integerReply(1)
  }
}

function* putAll(db: Keyspace, args: Arguments, reply: Reply): Steps<Reply> {
  for (let i = 0; i < args.length; i += 2) {
    if (db.isSliceOver) yield
    db.put(argument(args, i), argument(args, i + 1))
  }
  return reply
}
