// The commands that remove keys. DEL and UNLINK return how many existed, and FLUSHDB and FLUSHALL empty the selected
// database or all databases, as in Redis. DELEX of Redis and DELIFEQ of Valkey depend on the value of the key.
import { deleteSubkeysAt } from '../../../../lib/internal/collections.ts'
import { allKeys, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok } from '../../../base/protocol/reply.ts'
import { databaseIndexes } from '../../store/store.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { countEach, type Keyspace } from '../base/keyspace.ts'
import { refusalOfOption } from '../base/refused-options.ts'
import { hasValue, isCollection } from '../base/strings.ts'

/** Removes a key of any type, and returns whether it existed. */
export function deleteKey(db: Keyspace, key: Buffer): boolean {
  const exists = deleteSubkeysAt(db.collections, key)
  if (exists) db.del(key)
  return exists
}

function deleteCommand(name: string): Command {
  return {
    name,
    arity: -2,
    flags: name === 'UNLINK' ? ['write', 'fast', 'allow_oom'] : ['write', 'allow_oom'],
    keyFlags: ['RM delete'],
    keys: allKeys,
    group: 'generic',
    summary: 'Removes keys, and returns how many existed.',
    usage: 'key [key ...]',
    run: (db, keys) => countEach(db, keys, (key) => deleteKey(db, key))
  }
}

export const del = deleteCommand('DEL')
export const unlink = deleteCommand('UNLINK')

/**
 * Writes one range tombstone for all keys. Its cost does not depend on their number, so SYNC and ASYNC are the same.
 */
function flushCommand(name: string, summary: string, databases?: readonly number[]): Command {
  return {
    name,
    arity: -1,
    flags: ['write', 'dangerous', 'allow_oom'],
    rangesIn: () => [{}],
    group: 'server',
    summary,
    usage: '[ASYNC | SYNC]',
    run: (db, args) => {
      const word = args.length === 1 ? wordOf(argument(args, 0)) : undefined
      if (args.length > 0 && word !== 'SYNC' && word !== 'ASYNC') return syntaxError
      for (const database of databases ?? [db.database]) {
        db.in(database).deleteRange({ gte: Buffer.alloc(0) })
        db.in(database).indexes.dropSchemas()
      }
      return ok
    }
  }
}

export const flushdb = flushCommand('FLUSHDB', 'Removes all keys of the selected database.')
export const flushall = flushCommand('FLUSHALL', 'Removes all keys of all databases.', databaseIndexes)

export const delex: Command = {
  name: 'DELEX',
  arity: -2,
  flags: ['write', 'fast', 'allow_oom'],
  keyFlags: ['RW delete variable_flags'],
  keyFlagsIn: (args) => [args.length > 1 ? 'RW delete' : 'RM delete'],
  keys: oneKey,
  group: 'string',
  summary: 'Removes a key if its value equals a given one, or differs from it.',
  usage: 'key [IFEQ ifeq-value | IFNE ifne-value]',
  run: (db, args) => {
    const key = argument(args, 0)
    if (args.length === 1) return integerReply(Number(deleteKey(db, key)))
    if (args.length !== 3) return errorReply("wrong number of arguments for 'delex' command")
    const word = wordOf(argument(args, 1))
    const refusal = refusalOfOption('DELEX', word)
    if (refusal !== undefined) return refusal
    const entry = db.getAny(key)
    if (entry === undefined) return integerReply(0)
    if (isCollection(entry)) return errorReply('Key should be of string type if conditions are specified')
    if (word !== 'IFEQ' && word !== 'IFNE') return errorReply('Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE')
    return integerReply(Number(hasValue(db, key, entry, argument(args, 2)) === (word === 'IFEQ') && deleteKey(db, key)))
  }
}

export const delifeq: Command = {
  name: 'DELIFEQ',
  arity: 3,
  flags: ['write', 'fast', 'allow_oom'],
  keyFlags: ['RM delete'],
  keys: oneKey,
  group: 'string',
  summary: 'Removes a key if it has a given value.',
  usage: 'key value',
  run: (db, args) => {
    const key = argument(args, 0)
    return integerReply(Number(hasValue(db, key, db.getAny(key), argument(args, 1)) && deleteKey(db, key)))
  }
}
