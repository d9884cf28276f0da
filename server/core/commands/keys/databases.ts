// SELECT, SWAPDB, MOVE and COPY: the commands that name one of the numbered databases, as in Redis.

import { collectionOf, copyPagedTo, copyTo, isPaged, trailerOf } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { databaseOf, noSuchDatabase, refuse, syntaxError } from '../base/arguments.ts'
import { putMovedEntry } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { bitmapOf } from '../base/strings.ts'

const sameObject = errorReply('source and destination objects are the same')

export const select: Command = {
  name: 'SELECT',
  arity: 2,
  flags: ['fast'],
  group: 'connection',
  summary: 'Chooses the database of this connection, from 0 to 15.',
  usage: 'index',
  run: (db, args) => choose(args, (database) => db.select(database)),
  serve: (caller, args) => choose(args, (database) => (caller.database = database))
}

function choose(args: Arguments, select: (database: number) => void): Reply {
  const database = databaseOf(argument(args, 0))
  if (typeof database !== 'number') return database
  select(database)
  return ok
}

export const swapdb: Command = {
  name: 'SWAPDB',
  arity: 3,
  flags: ['write', 'fast', 'dangerous', 'allow_oom'],
  rangesIn: () => [{}],
  group: 'server',
  summary: 'Exchanges the contents of two databases.',
  usage: 'index1 index2',
  run: (db, args) => {
    const [one, other] = args.map(databaseOf)
    if (typeof one !== 'number' && one !== noSuchDatabase) return errorReply('invalid first DB index')
    if (typeof other !== 'number' && other !== noSuchDatabase) return errorReply('invalid second DB index')
    if (typeof one !== 'number' || typeof other !== 'number') return noSuchDatabase
    if (one !== other) db.in(one).swap(other)
    return ok
  }
}

export const move: Command = {
  name: 'MOVE',
  arity: 3,
  flags: ['write', 'fast', 'allow_oom'],
  keys: oneKey,
  group: 'generic',
  summary: 'Moves a key to another database, unless it exists there.',
  usage: 'key db',
  run: (db, args) => {
    const key = argument(args, 0)
    const database = databaseOf(argument(args, 1))
    if (typeof database !== 'number') return database
    if (database === db.database) return sameObject
    const entry = db.getAny(key)
    if (entry === undefined || db.in(database).get(key, false) !== undefined) return integerReply(0)
    putMovedEntry(db.in(database), key, entry)
    db.del(key, 'move_from')
    db.in(database).notify('move_to', key)
    return integerReply(1)
  }
}

export const copy: Command = {
  name: 'COPY',
  arity: -3,
  flags: ['write'],
  keyFlags: ['RO access', 'OW update'],
  keys: { first: 1, last: 2, step: 1 },
  group: 'generic',
  summary: 'Copies a value with its expiry time to another key.',
  usage: 'key newkey [DB db] [REPLACE]',
  *run(db, args) {
    const options = copyOptionsOf(args)
    const from = argument(args, 0)
    const to = argument(args, 1)
    const target = db.in(options.database ?? db.database)
    if (target === db && from.equals(to)) return sameObject
    const entry = db.readAny(from)
    if (entry === undefined || (!options.replaces && target.get(to, false) !== undefined)) return integerReply(0)
    const collection = collectionOf(db.collections, from, entry)
    let existed = false
    if (isPaged(entry)) existed = yield* copyPagedTo(bitmapOf(db, from, entry), target.collections, to)
    else if (collection !== undefined && (collection.id !== undefined || trailerOf(entry) !== undefined))
      existed = yield* copyTo(collection, target.collections, to)
    // The head of a packed collection is all of it, unless it names a timer.
    else putMovedEntry(target, to, entry)
    if (existed) target.notify('new', to)
    target.notify('copy_to', to)
    return integerReply(1)
  }
}

interface CopyOptions {
  database?: number
  replaces: boolean
}

function copyOptionsOf(args: Arguments): CopyOptions {
  const options: CopyOptions = { replaces: false }
  for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'REPLACE') options.replaces = true
    else if (option === 'DB') {
      const database = databaseOf(reader.bytes())
      options.database = typeof database === 'number' ? database : refuse(database)
    } else refuse(syntaxError)
  }
  return options
}
