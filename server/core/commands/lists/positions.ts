// The commands that find the values of a list by their indexes or their bytes, as in Redis.

import { type Arguments, argument, oneKey } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, missing, ok, valueOrMissing } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { integerAt, isSecondOf, refuse, signedAt, syntaxError } from '../base/arguments.ts'
import { changed, lists, save, saveInSlices } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWith, replyWithAll, singles, values } from '../base/elements.ts'
import type { Steps } from '../base/keyspace.ts'

const unlimited = Number.POSITIVE_INFINITY

const llen: Command = {
  name: 'LLEN',
  arity: 2,
  flags: ['read', 'fast'],
  keyFlags: ['RO'],
  keys: oneKey,
  group: 'list',
  summary: 'The length of a list.',
  usage: 'key',
  run: (db, args) => integerReply(lists.read(db, argument(args, 0)).size)
}

const lindex: Command = {
  name: 'LINDEX',
  arity: 3,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'list',
  summary: 'The value at an index of a list.',
  usage: 'key index',
  run: (db, args) => {
    const list = lists.read(db, argument(args, 0))
    return list.size === 0 ? missing : valueOrMissing(list.at(integerAt(args, 1)))
  }
}

const lrange: Command = {
  name: 'LRANGE',
  arity: 4,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'list',
  summary: 'The values of a list from one index to another.',
  usage: 'key start stop',
  run: (db, args) => {
    const first = integerAt(args, 1)
    const last = integerAt(args, 2)
    const list = lists.read(db, argument(args, 0))
    const ranks = list.ranksBetween(first, last)
    return replyWith(db, values, ranks.end - ranks.start, list.reader(ranks))
  }
}

const lset: Command = {
  name: 'LSET',
  arity: 4,
  flags: ['write'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'list',
  summary: 'Replaces the value at an index of a list.',
  usage: 'key index element',
  run: (db, args) => {
    const list = lists.get(db, argument(args, 0))
    if (list.size === 0) return errorReply('no such key')
    if (!list.set(integerAt(args, 1), argument(args, 2))) return errorReply('index out of range')
    save(db, list, 'lset')
    return ok
  }
}

const linsert: Command = {
  name: 'LINSERT',
  arity: 5,
  flags: ['write'],
  keyFlags: ['RW insert'],
  keys: oneKey,
  group: 'list',
  summary: 'Inserts a value before or after another one, and returns the length of the list.',
  usage: 'key (BEFORE | AFTER) pivot element',
  *run(db, args) {
    const isAfter = isSecondOf(['BEFORE', 'AFTER'], argument(args, 1))
    const list = lists.get(db, argument(args, 0))
    const hasPivot = yield* list.insertBeside(argument(args, 2), argument(args, 3), isAfter)
    if (!hasPivot) return integerReply(list.size === 0 ? 0 : -1)
    save(db, list, 'linsert')
    return integerReply(list.size)
  }
}

const lrem: Command = {
  name: 'LREM',
  arity: 4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'list',
  summary: 'Removes the first occurrences of a value from a list; the last with a negative count, all with 0.',
  usage: 'key count element',
  run: (db, args) => {
    const count = integerAt(args, 1)
    const list = lists.get(db, argument(args, 0))
    const value = argument(args, 2)
    const isReverse = count < 0
    const countMax = Math.abs(count) || unlimited
    const removed =
      list.id === undefined
        ? list.removeFromPacked(value, isReverse, countMax)
        : list.remove(value, isReverse, countMax)
    return changed(db, list, { event: 'lrem' }, removed)
  }
}

const ltrim: Command = {
  name: 'LTRIM',
  arity: 4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'list',
  summary: 'Keeps only the values of a list from one index to another.',
  usage: 'key start stop',
  *run(db, args) {
    const first = integerAt(args, 1)
    const last = integerAt(args, 2)
    const list = lists.get(db, argument(args, 0))
    if (list.size === 0) return ok
    yield* list.trim(first, last)
    // As in Redis, the key counts as written even if nothing was removed.
    list.isChanged = true
    yield* saveInSlices(db, list, 'ltrim')
    return ok
  }
}

interface Search {
  rank: number
  /** Undefined: the reply is no array. */
  count: number | undefined
  comparedMax: number
}

function searchOf(args: Arguments): Search {
  const search: Search = { rank: 1, count: undefined, comparedMax: unlimited }
  for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'RANK') search.rank = signedAt(args, reader.skip()) || refuse(zeroRank)
    else if (option === 'COUNT') search.count = reader.atLeast(0, "COUNT can't be negative") || unlimited
    else if (option === 'MAXLEN') search.comparedMax = reader.atLeast(0, "MAXLEN can't be negative") || unlimited
    else refuse(syntaxError)
  }
  return search
}

const zeroRank =
  "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"

const lpos: Command = {
  name: 'LPOS',
  arity: -3,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'list',
  summary: 'The indexes of a value in a list.',
  usage: 'key element [RANK rank] [COUNT num-matches] [MAXLEN len]',
  *run(db, args) {
    const { rank, count, comparedMax } = searchOf(args)
    const list = lists.read(db, argument(args, 0))
    const produce = (visit: (index: number) => void): Steps<void> => {
      let taken = 1 - Math.abs(rank)
      return list.find(argument(args, 1), rank < 0, comparedMax, (index) => {
        if (taken++ >= 0) visit(index)
        return taken < (count ?? 1)
      })
    }
    if (count !== undefined) return yield* replyWithAll(db, singles<number>(integerReply), produce)
    let reply = missing
    yield* produce((index) => {
      reply = integerReply(index)
    })
    return reply
  }
}

export const listPositions: readonly Command[] = [llen, lindex, lrange, lset, linsert, lrem, ltrim, lpos]
