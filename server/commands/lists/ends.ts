// The commands that push and pop at the ends of lists, as in Redis.
import type { List } from '../../../lib/collections/list.ts'
import { type Arguments, argument } from '../../protocol/description.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  missing,
  missingArray,
  type Reply,
  valueOrMissing,
  valueReply
} from '../../protocol/reply.ts'
import { countAt, isSecondOf, keysAfterCount, multiPopOf } from '../base/arguments.ts'
import { basicsOf, change, firstFilled, openerOf, save, saveInSlices } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'

const lists = openerOf('list')
const { adds, removes } = basicsOf('list')
const ends = ['LEFT', 'RIGHT'] as const
const pushEvent = (isLast: boolean): string => (isLast ? 'rpush' : 'lpush')
const popEvent = (isLast: boolean): string => (isLast ? 'rpop' : 'lpop')

function pushCommand(name: string, isLast: boolean, needsList: boolean): Command {
  const event = pushEvent(isLast)
  return {
    ...adds('RW insert', 'fast'),
    name,
    arity: -3,
    summary: `Adds values at the ${isLast ? 'end' : 'start'} of a list${needsList ? ' that exists' : ''}, and returns its length.`,
    usage: 'key element [element ...]',
    run: (db, args) => {
      const list = lists.get(db, argument(args, 0))
      const count = needsList && list.size === 0 ? 0 : args.length - 1
      return change(db, list, { count, event, reply: () => integerReply(list.size) }, (i) => {
        list.push(argument(args, i + 1), isLast)
        return true
      })
    }
  }
}

function* popMany(db: Keyspace, list: List, count: number, isLast: boolean): Steps<Reply> {
  const array = db.array(Math.min(count, list.size))
  yield* list.popMany(count, isLast, (value) => array.add(valueReply(value)))
  yield* saveInSlices(db, list, popEvent(isLast))
  return array.end()
}

function popCommand(name: string, isLast: boolean): Command {
  return {
    ...removes('RW access delete', 'fast'),
    name,
    arity: -2,
    summary: `Removes and returns the ${isLast ? 'last' : 'first'} values of a list.`,
    usage: 'key [count]',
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

const lmpop: Command = {
  name: 'LMPOP',
  arity: -4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW access delete'],
  ...keysAfterCount(0),
  group: 'list',
  summary: 'Removes and returns values at one end of the first list that has any.',
  usage: 'numkeys key [key ...] (LEFT | RIGHT) [COUNT count]',
  *run(db, args) {
    const { keys, isLast, count } = multiPopOf(args, ends)
    const list = yield* firstFilled(db, keys, lists)
    return list === undefined
      ? missingArray
      : arrayReply([valueReply(list.key), yield* popMany(db, list, count, isLast)])
  }
}

function move(db: Keyspace, args: Arguments, isFromLast: boolean, isToLast: boolean): Reply {
  const source = lists.get(db, argument(args, 0))
  if (source.size === 0) return missing
  const target = argument(args, 0).equals(argument(args, 1)) ? source : lists.get(db, argument(args, 1))
  const value = source.pop(isFromLast) as Buffer
  target.push(value, isToLast)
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

const lmove: Command = {
  ...moving,
  name: 'LMOVE',
  arity: 5,
  summary: 'Moves a value from one end of a list to one end of another, and returns it.',
  usage: 'source destination (LEFT | RIGHT) (LEFT | RIGHT)',
  run: (db, args) => move(db, args, isSecondOf(ends, argument(args, 2)), isSecondOf(ends, argument(args, 3)))
}

const rpoplpush: Command = {
  ...moving,
  name: 'RPOPLPUSH',
  arity: 3,
  summary: 'Moves the last value of a list to the start of another, and returns it.',
  usage: 'source destination',
  run: (db, args) => move(db, args, true, false)
}

export const listEnds: readonly Command[] = [
  pushCommand('LPUSH', false, false),
  pushCommand('RPUSH', true, false),
  pushCommand('LPUSHX', false, true),
  pushCommand('RPUSHX', true, true),
  popCommand('LPOP', false),
  popCommand('RPOP', true),
  lmpop,
  lmove,
  rpoplpush
]
