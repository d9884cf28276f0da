// Unions, intersections and differences of sets, as in Redis.
import {
  type Combination,
  combine,
  combineInto,
  countOf,
  drain,
  type Scored,
  type SetOperation
} from '../../../../lib/internal/collections.ts'
import { allKeys, argument } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, valueReply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { atLeast, keysAfterCount, syntaxError } from '../base/arguments.ts'
import { openAll, sets, store } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWithAll, singles } from '../base/elements.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'

const members = singles<Scored>(({ member }) => valueReply(member), 'set')

function* combinationOf(db: Keyspace, operation: SetOperation, keys: readonly Buffer[]): Steps<Combination> {
  const operands = (yield* openAll(db, keys, sets.read)).map((collection) => ({ collection, weight: 1 }))
  return { operation, operands, aggregate: 'sum' }
}

function commandsOf(name: string, operation: SetOperation): Command[] {
  const replying: Command = {
    name,
    arity: -2,
    flags: ['read'],
    keys: allKeys,
    group: 'set',
    summary: `The ${operation} of sets.`,
    usage: 'key [key ...]',
    *run(db, keys) {
      const combination = yield* combinationOf(db, operation, keys)
      return yield* replyWithAll(db, members, (visit) => drain(combine(combination), visit))
    }
  }
  const storing: Command = {
    name: `${name}STORE`,
    arity: -3,
    flags: ['write'],
    keyFlags: ['OW update', 'RO access'],
    keys: allKeys,
    group: 'set',
    summary: `Stores the ${operation} of sets, and returns its size.`,
    usage: 'destination key [key ...]',
    *run(db, args) {
      const result = sets.create(db, argument(args, 0))
      yield* combineInto(result, yield* combinationOf(db, operation, args.slice(1)))
      return yield* store(db, result, `${name.toLowerCase()}store`)
    }
  }
  return [replying, storing]
}

const sintercard: Command = {
  name: 'SINTERCARD',
  arity: -3,
  flags: ['read'],
  ...keysAfterCount(0),
  group: 'set',
  summary: 'The size of the intersection of sets.',
  usage: 'numkeys key [key ...] [LIMIT limit]',
  *run(db, args) {
    const end = 1 + atLeast(1, args, 0, 'numkeys should be greater than 0')
    if (end > args.length) return errorReply("Number of keys can't be greater than number of args")
    let limit = 0
    for (const reader = new ArgumentReader(args, end); !reader.isAtEnd;) {
      if (reader.option() !== 'LIMIT') return syntaxError
      limit = reader.atLeast(0, "LIMIT can't be negative")
    }
    return integerReply(yield* countOf(yield* combinationOf(db, 'intersection', args.slice(1, end)), limit))
  }
}

export const setAlgebra: readonly Command[] = [
  ...commandsOf('SUNION', 'union'),
  ...commandsOf('SINTER', 'intersection'),
  ...commandsOf('SDIFF', 'difference'),
  sintercard
]
