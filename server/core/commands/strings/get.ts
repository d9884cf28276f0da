// GET key and MGET key … return values, with nil for missing keys, as in Redis.
import { announce } from '../../../../lib/internal/collections.ts'
import { allKeys, argument, oneKey } from '../../../base/protocol/description.ts'
import { valueOrMissing } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { eachKey } from '../base/keyspace.ts'
import { readTogether } from '../base/read-together.ts'
import { bitmapOf, bytesReply, lengthOf, stringAt } from '../base/strings.ts'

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
    if (entry?.isTyped !== true) return valueOrMissing(entry?.value)
    return bytesReply(db, bitmapOf(db, key, entry), 0, lengthOf(entry))
  }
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
      values.add(valueOrMissing(value === null ? stringAt(db, key) : value))
    })
    return values.end()
  }
}
