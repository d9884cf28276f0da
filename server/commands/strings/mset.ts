// MSET and MSETNX key value …: store several values atomically, as in Redis. MSETNX stores none if one of the keys
// exists.

import { type Arguments, argument, argumentsAt } from '../../protocol/description.ts'
import type { Reply } from '../../protocol/reply.ts'
import { errorReply, integerReply, ok } from '../../protocol/reply.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { eachKey } from '../base/keyspace.ts'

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

function* putAll(db: Keyspace, args: Arguments, reply: Reply): Steps<Reply> {
  for (let i = 0; i < args.length; i += 2) {
    if (db.isSliceOver) yield
    db.put(argument(args, i), argument(args, i + 1))
  }
  return reply
}
