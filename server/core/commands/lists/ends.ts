// The commands that push and pop at the ends of lists, as in Redis.
import type { StoredList } from '../../../../lib/internal/collections.ts'
import { type Arguments, allButLast, argument, oneKey } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  missing,
  missingArray,
  type Reply,
  valueOrMissing,
  valueReply
} from '../../../base/protocol/reply.ts'
import { countAt, isSecondOf, keysAfterCount, multiPopOf } from '../base/arguments.ts'
import { atOnce, blockingPop, type Pop } from '../base/blocking.ts'
import { changed, firstFilled, lists, save, saveInSlices } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'

const ends = ['LEFT', 'RIGHT'] as const
const isRight = (args: Arguments, index: number): boolean => isSecondOf(ends, argument(args, index))
const pushEvent = (isLast: boolean): string => (isLast ? 'rpush' : 'lpush')
const popEvent = (isLast: boolean): string => (isLast ? 'rpop' : 'lpop')

function pushCommand(name: string, isLast: boolean, needsList: boolean): Command {
  const event = pushEvent(isLast)
  return {
    name,
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW insert'],
    keys: oneKey,
    group: 'list',
    summary: `Adds values at the ${isLast ? 'end' : 'start'} of a list${needsList ? ' that exists' : ''}, and returns its length.`,
    usage: 'key element [element ...]',
    run: (db, args) => {
      const list = lists.get(db, argument(args, 0))
      const count = needsList && list.size === 0 ? 0 : args.length - 1
      const pushed = list.pushMany(count, (i) => argument(args, i + 1), isLast)
      return changed(db, list, { event, reply: () => integerReply(list.size) }, pushed)
    }
  }
}

function* popMany(db: Keyspace, list: StoredList, count: number, isLast: boolean): Steps<Reply> {
  const array = db.array(Math.min(count, list.size))
  yield* list.popMany(count, isLast, (value) => array.add(valueReply(value)))
  yield* saveInSlices(db, list, popEvent(isLast))
  return array.end()
}

function popCommand(name: string, isLast: boolean): Command {
  return {
    name,
    arity: -2,
    flags: ['write', 'allow_oom', 'fast'],
    keyFlags: ['RW access delete'],
    keys: oneKey,
    group: 'list',
    summary: `Removes and returns the ${isLast ? 'last' : 'first'} values of a list.`,
    usage: 'key [count]',
    popsLast: () => isLast,
    run: (db, args) => {
      if (args.length > 2) return errorReply(`wrong number of arguments for '${name.toLowerCase()}' command`)
      const count = args.length === 2 ? countAt(args, 1) : undefined
      const list = lists.get(db, argument(args, 0))
      if (count !== undefined) return list.size === 0 ? missingArray : popMany(db, list, count, isLast)
      const value = list.pop(isLast)
      save(db, list, popEvent(isLast))
      return valueOrMissing(value)
    }
  }
}

function* popFirst(db: Keyspace, keys: readonly Buffer[], isLast: boolean): Steps<Reply> {
  const list = yield* firstFilled(db, keys, lists)
  if (list === undefined) return missingArray
  const value = list.pop(isLast) as Buffer
  save(db, list, popEvent(isLast))
  return arrayReply([valueReply(list.key), valueReply(value)])
}

const blockingPopCommand = (name: string, isLast: boolean): Command => ({
  name,
  arity: -3,
  flags: ['write', 'allow_oom', 'blocking'],
  keyFlags: ['RW access delete'],
  keys: allButLast,
  group: 'list',
  summary: `Removes and returns the ${isLast ? 'last' : 'first'} value of the first list that has any, or waits for one.`,
  usage: 'key [key ...] timeout',
  ...blockingPop('list', -1, (keys) => ({ keys, run: (db, tried) => popFirst(db, tried, isLast) }))
})

function multiPop(args: Arguments): Pop {
  const { keys, isLast, count } = multiPopOf(args, ends)
  return {
    keys,
    *run(db, tried) {
      const list = yield* firstFilled(db, tried, lists)
      if (list === undefined) return missingArray
      return arrayReply([valueReply(list.key), yield* popMany(db, list, count, isLast)])
    }
  }
}

const lmpop: Command = {
  name: 'LMPOP',
  arity: -4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW access delete'],
  ...keysAfterCount(0),
  group: 'list',
  summary: 'Removes and returns values at one end of the first list that has any.',
  usage: 'numkeys key [key ...] (LEFT | RIGHT) [COUNT count]',
  run: atOnce(multiPop)
}

const blmpop: Command = {
  ...lmpop,
  name: 'BLMPOP',
  arity: -5,
  flags: ['write', 'allow_oom', 'blocking'],
  ...keysAfterCount(1, 1),
  summary: 'Removes and returns values at one end of the first list that has any, or waits for one.',
  usage: `timeout ${lmpop.usage}`,
  ...blockingPop('list', 0, multiPop)
}

function move(db: Keyspace, args: Arguments, isFromLast: boolean, isToLast: boolean): Reply {
  const source = lists.get(db, argument(args, 0))
  if (source.size === 0) return missing
  const target = argument(args, 0).equals(argument(args, 1)) ? source : lists.get(db, argument(args, 1))
  const value = source.moveTo(target, isFromLast, isToLast)
  save(db, target, pushEvent(isToLast))
  if (target === source) db.notify(popEvent(isFromLast), source.key)
  else save(db, source, popEvent(isFromLast))
  return valueReply(value)
}

const moving = {
  flags: ['write'],
  keyFlags: ['RW access delete', 'RW insert'],
  keys: { first: 1, last: 2, step: 1 },
  group: 'list'
} as const

const movePop = (args: Arguments, isFromLast: boolean, isToLast: boolean): Pop => ({
  keys: args.slice(0, 1),
  run: (db) => move(db, args, isFromLast, isToLast)
})

const lmove: Command = {
  ...moving,
  name: 'LMOVE',
  arity: 5,
  summary: 'Moves a value from one end of a list to one end of another, and returns it.',
  usage: 'source destination (LEFT | RIGHT) (LEFT | RIGHT)',
  popsLast: (args) => isRight(args, 2),
  run: (db, args) => move(db, args, isRight(args, 2), isRight(args, 3))
}

const blmove: Command = {
  ...moving,
  name: 'BLMOVE',
  arity: 6,
  flags: ['write', 'blocking'],
  summary: 'Moves a value from one end of a list to one end of another and returns it, or waits for one.',
  usage: `${lmove.usage} timeout`,
  ...blockingPop('list', -1, (args) => movePop(args, isRight(args, 2), isRight(args, 3)))
}

const rpoplpush: Command = {
  ...moving,
  name: 'RPOPLPUSH',
  arity: 3,
  summary: 'Moves the last value of a list to the start of another, and returns it.',
  usage: 'source destination',
  popsLast: () => true,
  run: (db, args) => move(db, args, true, false)
}

const brpoplpush: Command = {
  ...blmove,
  name: 'BRPOPLPUSH',
  arity: 4,
  summary: 'Moves the last value of a list to the start of another and returns it, or waits for one.',
  usage: 'source destination timeout',
  ...blockingPop('list', -1, (args) => movePop(args, true, false))
}

export const listEnds: readonly Command[] = [
  pushCommand('LPUSH', false, false),
  pushCommand('RPUSH', true, false),
  pushCommand('LPUSHX', false, true),
  pushCommand('RPUSHX', true, true),
  popCommand('LPOP', false),
  popCommand('RPOP', true),
  blockingPopCommand('BLPOP', false),
  blockingPopCommand('BRPOP', true),
  lmpop,
  blmpop,
  lmove,
  blmove,
  rpoplpush,
  brpoplpush
]
