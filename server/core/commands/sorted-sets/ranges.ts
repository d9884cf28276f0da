// The commands that read, count, store and remove ranges of a sorted set, by rank, score or member, as in Redis.
import { announce, limitedRanks, type Ranks, type StoredSortedSet } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey } from '../../../base/protocol/description.ts'
import { emptyArray, integerReply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { integerAt, refuse, syntaxError } from '../base/arguments.ts'
import { saveInSlices, sortedSets, store } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWith } from '../base/elements.ts'
import { formOf, memberBoundOf, scoreBoundOf } from './scores.ts'

type By = 'rank' | 'score' | 'member'

/** Parses the two bounds at `at`. In reverse, ranks count from the end, and other bounds come in the opposite order. */
function rangeAt(args: Arguments, at: number, by: By, isReverse = false): (set: StoredSortedSet) => Ranks {
  if (by === 'rank') {
    const first = integerAt(args, at)
    const last = integerAt(args, at + 1)
    return (set) => set.ranksBetween(first, last, isReverse)
  }
  const bounds = [argument(args, isReverse ? at + 1 : at), argument(args, isReverse ? at : at + 1)] as const
  if (by === 'score') {
    const min = scoreBoundOf(bounds[0])
    const max = scoreBoundOf(bounds[1])
    return (set) => set.ranksByScore(min, max)
  }
  const min = memberBoundOf(bounds[0])
  const max = memberBoundOf(bounds[1])
  return (set) => set.ranksByMember(min, max)
}

/** What the name of a command says. Options may choose the rest. */
interface Named {
  readonly by?: By
  readonly isReverse?: boolean
  readonly stores?: boolean
}

interface Selection {
  readonly isByRank: boolean
  readonly isReverse: boolean
  readonly withScores: boolean
  ranksIn(set: StoredSortedSet): Ranks
}

/** `at` is the index of the first bound. */
function selectionOf(args: Arguments, at: number, named: Named): Selection {
  let { by, isReverse } = named
  let withScores = false
  let offset = 0
  let limit = -1
  for (const reader = new ArgumentReader(args, at + 2); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'WITHSCORES' && named.stores !== true) withScores = true
    else if (option === 'LIMIT' && reader.left >= 2) [offset, limit] = [reader.integer(), reader.integer()]
    else if (option === 'REV' && isReverse === undefined) isReverse = true
    else if ((option === 'BYLEX' || option === 'BYSCORE') && by === undefined)
      by = option === 'BYLEX' ? 'member' : 'score'
    else refuse(syntaxError)
  }
  const isByRank = by === undefined || by === 'rank'
  if (isByRank && limit !== -1)
    refuse('syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX')
  if (withScores && by === 'member') refuse('syntax error, WITHSCORES not supported in combination with BYLEX')
  const range = rangeAt(args, at, by ?? 'rank', isReverse)
  const skipped = offset < 0 ? Number.POSITIVE_INFINITY : offset
  const ranksIn = (set: StoredSortedSet): Ranks =>
    isByRank ? range(set) : limitedRanks(range(set), skipped, limit, isReverse)
  return { isByRank, isReverse: isReverse === true, withScores, ranksIn }
}

const rangeCommand = (name: string, named: Named, usage: string, summary: string): Command => ({
  name,
  arity: -4,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'sorted-set',
  summary: `The members of a sorted set ${summary}.`,
  usage,
  run: (db, args) => {
    const { isReverse, withScores, ranksIn } = selectionOf(args, 1, named)
    const set = sortedSets.read(db, argument(args, 0))
    const ranks = ranksIn(set)
    if (ranks.end === ranks.start) return emptyArray
    return replyWith(db, formOf(db, withScores), ranks.end - ranks.start, set.reader(ranks, isReverse))
  }
})

const limit = '[LIMIT offset count]'

const zrangestore: Command = {
  name: 'ZRANGESTORE',
  arity: -5,
  flags: ['write'],
  keyFlags: ['OW update', 'RO access'],
  keys: { first: 1, last: 2, step: 1 },
  group: 'sorted-set',
  summary: 'Stores a range of a sorted set, and returns its size.',
  usage: `dst src min max [BYSCORE | BYLEX] [REV] ${limit}`,
  *run(db, args) {
    const { isByRank, isReverse, ranksIn } = selectionOf(args, 2, { stores: true })
    const source = sortedSets.read(db, argument(args, 1))
    const result = sortedSets.create(db, argument(args, 0))
    const ranks = ranksIn(source)
    announce(db.collections, ranks.end - ranks.start)
    // As in Redis, the scores -0 become 0 for as long as the result is compact.
    result.isCompact = !isByRank || ranks.end - ranks.start <= db.collections.thresholds.sortedSetEntries
    yield* result.addAll(source.reader(ranks, isReverse))
    return yield* store(db, result, 'zrangestore')
  }
}

const countCommand = (name: string, by: By): Command => ({
  name,
  arity: 4,
  flags: ['read', 'fast'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'sorted-set',
  summary: `The number of members of a sorted set between two ${by}s.`,
  usage: 'key min max',
  run: (db, args) => {
    const range = rangeAt(args, 1, by)
    const { start, end } = range(sortedSets.read(db, argument(args, 0)))
    return integerReply(end - start)
  }
})

const removeCommand = (name: string, by: By): Command => ({
  name,
  arity: 4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'sorted-set',
  summary: `Removes the members of a sorted set between two ${by}s, and returns their number.`,
  usage: by === 'rank' ? 'key start stop' : 'key min max',
  *run(db, args) {
    const range = rangeAt(args, 1, by)
    const set = sortedSets.get(db, argument(args, 0))
    const ranks = range(set)
    yield* set.removeRange(ranks)
    yield* saveInSlices(db, set, name.toLowerCase())
    return integerReply(ranks.end - ranks.start)
  }
})

/** A command for one kind of range, and its twin for the reverse order. */
function bothWays(suffix: string, by: By, options: string): Command[] {
  const bounds = by === 'rank' ? ['start stop', 'start stop'] : ['min max', 'max min']
  return [false, true].map((isReverse) =>
    rangeCommand(
      `Z${isReverse ? 'REV' : ''}RANGE${suffix}`,
      { by, isReverse },
      `key ${bounds[Number(isReverse)]} ${options}`,
      `between two ${by}s${isReverse ? ', from the highest on' : ''}`
    )
  )
}

export const sortedSetRanges: readonly Command[] = [
  rangeCommand('ZRANGE', {}, `key start stop [BYSCORE | BYLEX] [REV] ${limit} [WITHSCORES]`, 'in a range'),
  ...bothWays('', 'rank', '[WITHSCORES]').slice(1),
  ...bothWays('BYSCORE', 'score', `[WITHSCORES] ${limit}`),
  ...bothWays('BYLEX', 'member', limit),
  zrangestore,
  countCommand('ZCOUNT', 'score'),
  countCommand('ZLEXCOUNT', 'member'),
  removeCommand('ZREMRANGEBYRANK', 'rank'),
  removeCommand('ZREMRANGEBYSCORE', 'score'),
  removeCommand('ZREMRANGEBYLEX', 'member')
]
