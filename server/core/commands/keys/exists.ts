// EXISTS and TOUCH key … return how many of the keys exist, TYPE key returns the type of a key, as in Redis.
import type { Flag } from '../../../base/protocol/description.ts'
import { allKeys, argument, oneKey } from '../../../base/protocol/description.ts'
import { typeNameOf } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { countEach } from '../base/keyspace.ts'
import { readTogether } from '../base/read-together.ts'

function countCommand(name: string, summary: string, flags: readonly Flag[]): Command {
  return {
    name,
    arity: -2,
    flags: ['read', 'fast', ...flags],
    keyFlags: ['RO'],
    keys: allKeys,
    group: 'generic',
    summary,
    usage: 'key [key ...]',
    run: (db, keys) => {
      const valueAt = readTogether(db, keys.length, (i) => keys[i])
      return countEach(db, keys, (key, i) => {
        const value = valueAt(i)
        return (value === null ? db.read(key, false) : value) !== undefined
      })
    }
  }
}

export const exists = countCommand('EXISTS', 'How many of these keys there are; one named twice counts twice.', [
  'no_touch'
])
export const touch = countCommand('TOUCH', 'As EXISTS, and resets the idle time of the keys.', [])

export const type: Command = {
  name: 'TYPE',
  arity: 2,
  flags: ['read', 'fast', 'no_touch'],
  keyFlags: ['RO'],
  keys: oneKey,
  group: 'generic',
  summary: 'The type of a key: string, hash, list, set, zset or stream, or none where there is no such key.',
  usage: 'key',
  run: (db, args) => {
    const key = argument(args, 0)
    return { kind: 'simple', text: typeNameOf(db, key, db.read(key, false)) }
  }
}
