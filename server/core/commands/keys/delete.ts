// DEL and UNLINK key … remove keys and return how many existed. FLUSHDB and FLUSHALL [ASYNC | SYNC] remove all keys of
// the selected database or of all databases, as in Redis.

import { deleteSubEntriesAt } from '../../../../lib/internal/collections.ts'
import { allKeys, argument, wordOf } from '../../../base/protocol/description.ts'
import { ok } from '../../../base/protocol/reply.ts'
import { databaseIndexes } from '../../store/store.ts'
import type { Command } from '../base/command.ts'
import { syntaxError } from '../base/expiry.ts'
import { countEach, type Keyspace } from '../base/keyspace.ts'

/** Removes a key of any type, and returns whether it existed. */
export function deleteKey(db: Keyspace, key: Buffer): boolean {
  const exists = deleteSubEntriesAt(db.collections, key)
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
