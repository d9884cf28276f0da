// The commands that pop the members with the lowest or highest scores, as in Redis.
import type { Scored, StoredSortedSet } from '../../../../lib/internal/collections.ts'
import { type Arguments, allButLast, argument, oneKey } from '../../../base/protocol/description.ts'
import { arrayReply, emptyArray, missingArray, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import { countAt, keysAfterCount, multiPopOf, syntaxError } from '../base/arguments.ts'
import { atOnce, blockingPop, type Pop } from '../base/blocking.ts'
import { firstFilled, save, saveInSlices, sortedSets } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { type Form, singles } from '../base/elements.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { formOf, two } from './scores.ts'

const eventOf = (isLast: boolean): string => (isLast ? 'zpopmax' : 'zpopmin')
const nested = singles<Scored>((element) => arrayReply(two(element)))

function* popMany(
  db: Keyspace,
  set: StoredSortedSet,
  count: number,
  isLast: boolean,
  form: Form<Scored>
): Steps<Reply> {
  const array = db.array(Math.min(count, set.size) * form.width)
  yield* set.popMany(count, isLast, (element) => form.add(array, element))
  yield* saveInSlices(db, set, eventOf(isLast))
  return array.end()
}

const popCommand = (name: string, isLast: boolean): Command => ({
  name,
  arity: -2,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW access delete'],
  keys: oneKey,
  group: 'sorted-set',
  summary: `Removes and returns the members of a sorted set with the ${isLast ? 'highest' : 'lowest'} scores.`,
  usage: 'key [count]',
  popsLast: () => isLast,
  run: (db, args) => {
    if (args.length > 2) return syntaxError
    const count = args.length === 2 ? countAt(args, 1) : undefined
    const set = sortedSets.get(db, argument(args, 0))
    if (count !== undefined) return popMany(db, set, count, isLast, formOf(db, true))
    const element = set.pop(isLast)
    save(db, set, eventOf(isLast))
    return element === undefined ? emptyArray : arrayReply(two(element))
  }
})

function* popFirst(db: Keyspace, keys: readonly Buffer[], isLast: boolean): Steps<Reply> {
  const set = yield* firstFilled(db, keys, sortedSets)
  if (set === undefined) return missingArray
  const element = set.pop(isLast) as Scored
  save(db, set, eventOf(isLast))
  return arrayReply([valueReply(set.key), ...two(element)])
}

const blockingPopCommand = (name: string, isLast: boolean): Command => ({
  name,
  arity: -3,
  flags: ['write', 'allow_oom', 'blocking', 'fast'],
  keyFlags: ['RW access delete'],
  keys: allButLast,
  group: 'sorted-set',
  summary: `Removes and returns the ${isLast ? 'highest' : 'lowest'} member of the first sorted set that has any, or waits for one.`,
  usage: 'key [key ...] timeout',
  ...blockingPop('sortedSet', -1, (keys) => ({ keys, run: (db, tried) => popFirst(db, tried, isLast) }))
})

function multiPop(args: Arguments): Pop {
  const { keys, isLast, count } = multiPopOf(args, ['MIN', 'MAX'])
  return {
    keys,
    *run(db, tried) {
      const set = yield* firstFilled(db, tried, sortedSets)
      if (set === undefined) return missingArray
      return arrayReply([valueReply(set.key), yield* popMany(db, set, count, isLast, nested)])
    }
  }
}

const zmpop: Command = {
  name: 'ZMPOP',
  arity: -4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW access delete'],
  ...keysAfterCount(0),
  group: 'sorted-set',
  summary: 'Removes and returns members at one end of the first sorted set that has any.',
  usage: 'numkeys key [key ...] (MIN | MAX) [COUNT count]',
  run: atOnce(multiPop)
}

const bzmpop: Command = {
  ...zmpop,
  name: 'BZMPOP',
  arity: -5,
  flags: ['write', 'allow_oom', 'blocking'],
  ...keysAfterCount(1, 1),
  summary: 'Removes and returns members at one end of the first sorted set that has any, or waits for one.',
  usage: `timeout ${zmpop.usage}`,
  ...blockingPop('sortedSet', 0, multiPop)
}

export const sortedSetPops: readonly Command[] = [
  popCommand('ZPOPMIN', false),
  popCommand('ZPOPMAX', true),
  blockingPopCommand('BZPOPMIN', false),
  blockingPopCommand('BZPOPMAX', true),
  zmpop,
  bzmpop
]
