// GET and MGET return values, with nil for missing keys. GETSET, GETDEL and GETEX then replace the value, delete it or
// change its expiry time. All behave as in Redis.
import { announce } from '../../../../lib/internal/collections.ts'
import { allKeys, argument, oneKey } from '../../../base/protocol/description.ts'
import { missing, ownedOrMissing, type Reply, valueOrMissing, valueReply } from '../../../base/protocol/reply.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { expireAt, expiryOfOptions, noExpiryOptions, takeExpiryOption, timeOf } from '../base/expiry.ts'
import { eachKey, type Keyspace, wrongType } from '../base/keyspace.ts'
import { readTogether } from '../base/read-together.ts'
import { bitmapOf, bytesReply, isCollection, lengthOf } from '../base/strings.ts'

export const get: Command = {
  name: 'GET',
  arity: 2,
  flags: ['read', 'fast'],
  keys: oneKey,
  group: 'string',
  summary: 'The value of a key.',
  usage: 'key',
  run: (db, args) => {
    const key = argument(args, 0)
    const entry = db.readAny(key)
    if (entry?.isTyped !== true) return ownedOrMissing(entry?.value)
    return bytesReply(db, bitmapOf(db, key, entry), 0, lengthOf(entry))
  }
}

function itemAt(db: Keyspace, key: Buffer): Reply {
  const entry = db.readAny(key)
  if (entry?.isTyped !== true) return ownedOrMissing(entry?.value)
  return isCollection(entry) ? missing : valueReply(db.whole(key, entry).value)
}

export const mget: Command = {
  name: 'MGET',
  arity: -2,
  flags: ['read', 'fast'],
  keys: allKeys,
  group: 'string',
  summary: 'The values of several keys.',
  usage: 'key [key ...]',
  *run(db, keys) {
    const values = db.array(keys.length)
    const valueAt = readTogether(db, keys.length, (i) => keys[i])
    announce(db.collections, keys.length)
    yield* eachKey(db, keys, (key, i) => {
      const value = valueAt(i)
      values.add(value === null ? itemAt(db, key) : ownedOrMissing(value))
    })
    return values.end()
  }
}

export const getset: Command = {
  name: 'GETSET',
  arity: 3,
  flags: ['write', 'fast'],
  keys: oneKey,
  group: 'string',
  summary: 'Stores a value, and returns the previous one.',
  usage: 'key value',
  run: (db, args) => {
    const before = db.read(argument(args, 0))
    db.put(argument(args, 0), argument(args, 1))
    return valueOrMissing(before?.value)
  }
}

export const getdel: Command = {
  name: 'GETDEL',
  arity: 2,
  flags: ['write', 'fast', 'allow_oom'],
  keyFlags: ['RW access delete'],
  keys: oneKey,
  group: 'string',
  summary: 'The value of a key, which is removed.',
  usage: 'key',
  run: (db, args) => {
    const before = db.read(argument(args, 0))
    if (before !== undefined) db.del(argument(args, 0))
    return valueOrMissing(before?.value)
  }
}

export const getex: Command = {
  name: 'GETEX',
  arity: -2,
  flags: ['write', 'fast', 'allow_oom'],
  keys: oneKey,
  group: 'string',
  summary: 'Returns the value of a key, and changes its expiry time.',
  usage: 'key [EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | PERSIST]',
  run: (db, args) => {
    const key = argument(args, 0)
    const options = noExpiryOptions()
    for (let i = 1; i < args.length;) {
      const taken = takeExpiryOption(args, i, 'PERSIST', options)
      if (taken === 0) return syntaxError
      i += taken
    }
    const expiry = expiryOfOptions(options, 'getex')
    const entry = db.readAny(key)
    if (entry === undefined) return missing
    if (isCollection(entry)) return wrongType
    if (expiry !== undefined && 'kind' in expiry) return expiry
    const { value } = db.whole(key, entry)
    if (expiry !== undefined) expireAt(db, key, entry, timeOf(expiry, db))
    else if (options.hasKeyword && entry.expiresAt !== undefined) expireAt(db, key, entry, undefined)
    return valueReply(value)
  }
}
