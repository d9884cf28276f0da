// Unions, intersections and differences of sorted sets, as in Redis. A set counts as a sorted set with the scores 1.
import {
  type Aggregate,
  type Combination,
  collectionOf,
  combine,
  combineInto,
  countOf,
  inOrder,
  type SetOperation,
  StoredSet,
  StoredSortedSet
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { integerReply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { integerAt, keysAfterCount, refuse, syntaxError } from '../base/arguments.ts'
import { openAll, sortedSets, store } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWith } from '../base/elements.ts'
import { type Keyspace, type Steps, wrongType } from '../base/keyspace.ts'
import { formOf, scoreOf } from './scores.ts'

const aggregates: readonly Aggregate[] = ['sum', 'min', 'max']

type Result = 'reply' | 'store' | 'count'

interface Parsed extends Combination {
  readonly withScores: boolean
  readonly limit: number
}

function operandAt(db: Keyspace, key: Buffer): StoredSet | StoredSortedSet {
  const entry = db.readAny(key)
  const found = entry === undefined ? sortedSets.create(db, key) : collectionOf(db.collections, key, entry)
  return found instanceof StoredSet || found instanceof StoredSortedSet ? found : refuse(wrongType)
}

function* parse(db: Keyspace, args: Arguments, name: string, operation: SetOperation, result: Result): Steps<Parsed> {
  const from = result === 'store' ? 2 : 1
  const count = integerAt(args, from - 1)
  if (count < 1) refuse(`at least 1 input key is needed for '${name.toLowerCase()}' command`)
  if (from + count > args.length) refuse(syntaxError)
  const collections = yield* openAll(db, args.slice(from, from + count), operandAt)
  const operands = collections.map((collection) => ({ collection, weight: 1, ignoresScores: false }))
  const hasScores = operation !== 'difference' && result !== 'count'
  let aggregate = 'sum' as Aggregate
  let withScores = false
  let limit = 0
  let isCounting = false
  for (const reader = new ArgumentReader(args, from + count); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'WEIGHTS' && hasScores && reader.left >= count)
      for (const operand of operands) operand.weight = scoreOf(reader.bytes(), 'weight value is not a float')
    else if (option === 'AGGREGATE' && hasScores) {
      const asked = wordOf(reader.bytes()).toLowerCase()
      aggregate = asked === 'count' ? 'sum' : (aggregates.find((each) => each === asked) ?? refuse(syntaxError))
      isCounting = asked === 'count'
    } else if (option === 'WITHSCORES' && result === 'reply') withScores = true
    else if (option === 'LIMIT' && result === 'count') limit = reader.atLeast(0, "LIMIT can't be negative")
    else refuse(syntaxError)
  }
  for (const operand of operands) operand.ignoresScores = isCounting
  return { operation, operands, aggregate, withScores, limit }
}

function commandsOf(name: string, operation: SetOperation): Command[] {
  const options =
    operation === 'difference' ? '' : ' [WEIGHTS weight [weight ...]] [AGGREGATE (SUM | MIN | MAX | COUNT)]'
  const replying: Command = {
    name,
    arity: -3,
    flags: ['read'],
    ...keysAfterCount(0),
    group: 'sorted-set',
    summary: `The ${operation} of sorted sets.`,
    usage: `numkeys key [key ...]${options} [WITHSCORES]`,
    *run(db, args) {
      const parsed = yield* parse(db, args, name, operation, 'reply')
      const { count, reader } = yield* inOrder(db.collections, () => combine(parsed))
      return yield* replyWith(db, formOf(db, parsed.withScores), count, reader)
    }
  }
  const storing: Command = {
    name: `${name}STORE`,
    arity: -4,
    flags: ['write'],
    keyFlags: ['OW update', 'RO access'],
    keys: oneKey,
    ...keysAfterCount(1),
    group: 'sorted-set',
    summary: `Stores the ${operation} of sorted sets, and returns its size.`,
    usage: `destination numkeys key [key ...]${options}`,
    *run(db, args) {
      const result = sortedSets.create(db, argument(args, 0))
      yield* combineInto(result, yield* parse(db, args, storing.name, operation, 'store'))
      return yield* store(db, result, storing.name.toLowerCase())
    }
  }
  return [replying, storing]
}

const zintercard: Command = {
  name: 'ZINTERCARD',
  arity: -3,
  flags: ['read'],
  ...keysAfterCount(0),
  group: 'sorted-set',
  summary: 'The size of the intersection of sorted sets.',
  usage: 'numkeys key [key ...] [LIMIT limit]',
  *run(db, args) {
    const parsed = yield* parse(db, args, 'ZINTERCARD', 'intersection', 'count')
    return integerReply(yield* countOf(parsed, parsed.limit))
  }
}

export const sortedSetAlgebra: readonly Command[] = [
  ...commandsOf('ZUNION', 'union'),
  ...commandsOf('ZINTER', 'intersection'),
  ...commandsOf('ZDIFF', 'difference'),
  zintercard
]
