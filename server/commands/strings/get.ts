// GET key and MGET key … return values, with nil for missing keys, as in Redis.
import { allKeys, argument, oneKey } from '../../protocol/description.ts'
import { valueOrMissing } from '../../protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { eachKey } from '../base/keyspace.ts'

export const get: Command = {
  name: 'GET',
  arity: 2,
  flags: ['read', 'fast'],
  keys: oneKey,
  group: 'string',
  summary: 'The value of a key.',
  usage: 'key',
  run: (db, args) => valueOrMissing(db.read(argument(args, 0))?.value)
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
    yield* eachKey(db, keys, (key) => {
      const entry = db.readAny(key)
      values.add(valueOrMissing(entry?.isTyped === true ? undefined : entry?.value))
    })
    return values.end()
  }
}
