// The commands of Redis for the operations of lib/collections/api/backend.ts, and their replies as the answers of these
// operations.

import { noop } from '../../lib/internal/base.ts'
import {
  type Answers,
  type CollectionRequest,
  type Elements,
  type Item,
  type KeyType,
  refuseSeconds
} from '../../lib/internal/client.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import { bytesOrNone, type Command, listOf, numberOf } from './answers.ts'
import { streamCommands, streamRange, waitingStreamCommandOf } from './stream-commands.ts'
import type { WaitingArguments } from './waits.ts'

type Commands = { readonly [Name in keyof Answers]: (request: CollectionRequest) => Command<Answers[Name]> }

/** The commands that any member of a cluster can answer. */
export const collectionReads: readonly string[] =
  `TYPE HLEN HMGET HEXISTS HPTTL HRANDFIELD HSCAN LLEN LPOS LRANGE SCARD SMISMEMBER SMEMBERS SRANDMEMBER SSCAN SUNION
   SINTER SDIFF ZCARD ZMSCORE ZRANK ZREVRANK ZRANGE ZCOUNT ZLEXCOUNT ZRANDMEMBER XLEN XRANGE XREVRANGE XREAD
   ZUNION ZINTER ZDIFF`.split(/\s+/)

const sizeCommands = { hash: 'HLEN', list: 'LLEN', set: 'SCARD', sortedSet: 'ZCARD', stream: 'XLEN' } as const
const rangeWords = { rank: 'BYRANK', score: 'BYSCORE', member: 'BYLEX' } as const
const words = { new: 'NX', existing: 'XX', up: 'GT', down: 'LT' } as const

export const commandOf = <Name extends keyof Answers>(request: CollectionRequest<Name>): Command<Answers[Name]> =>
  commands[request.name](request)

function toArgument(item: Item | undefined): RequestArgument {
  if (typeof item !== 'number') return item as Buffer
  if (!Number.isFinite(item)) return item < 0 ? '-inf' : '+inf'
  return Object.is(item, -0) ? '-0' : item
}

/** A command with the key, these words, and all items. */
function withItems(name: string, { keys, items }: CollectionRequest, ...before: RequestArgument[]): RequestArgument[] {
  const args = [name, keys[0], ...before]
  for (let i = 0; i < items.length; i++) args.push(toArgument(items.at(i)))
  return args
}

/** RESP2 has scores as text. */
function scoreOf(reply: ReplyValue | undefined): number {
  if (!Buffer.isBuffer(reply)) return numberOf(reply)
  return Number(reply.toString('latin1').replace('inf', 'Infinity'))
}

/** Pairs are nested in RESP3, and in a row in RESP2. */
export function elementsOf({ type }: Pick<CollectionRequest, 'type'>, reply: ReplyValue | undefined): Elements {
  const rows = reply === null ? [] : listOf(reply)
  const all: readonly ReplyValue[] = Array.isArray(rows[0]) ? rows.flat() : rows
  return all.map((item, i) => (type === 'sortedSet' && i % 2 === 1 ? scoreOf(item) : (bytesOrNone(item) as Buffer)))
}

const elements = (request: CollectionRequest, args: readonly RequestArgument[]): Command<Elements> => [
  args,
  (reply) => elementsOf(request, reply)
]

function boundsOf({ items, flags }: CollectionRequest): [RequestArgument, RequestArgument] {
  const bound = (item: Item | undefined, isExclusive = false): RequestArgument => {
    if (flags.by !== 'member') return isExclusive ? `(${toArgument(item)}` : toArgument(item)
    if (typeof item === 'number') return item < 0 ? '-' : '+'
    return Buffer.concat([Buffer.from(isExclusive ? '(' : '['), item as Buffer])
  }
  return [bound(items.at(0), flags.excludesMin), bound(items.at(1), flags.excludesMax)]
}

function range(request: CollectionRequest): Command<Elements> {
  const { type, keys, items, flags } = request
  if (type === 'stream') return streamRange(request)
  // The reply of HGETALL is a map, whose keys the parser turns into text. A count of at least the size gives all fields.
  if (type === 'hash') return elements(request, ['HRANDFIELD', keys[0], 2 ** 32, 'WITHVALUES'])
  if (type === 'set') return elements(request, ['SMEMBERS', keys[0]])
  const bounds = boundsOf(request)
  if (type === 'list') return elements(request, ['LRANGE', keys[0], ...bounds])
  const { by = 'rank', isLast } = flags
  const selection = by === 'rank' ? [] : [rangeWords[by], 'LIMIT', toArgument(items.at(2)), toArgument(items.at(3))]
  if (isLast && by !== 'rank') bounds.reverse()
  const args = ['ZRANGE', keys[0], ...bounds, ...selection, ...(isLast ? ['REV'] : [])]
  // Redis returns no scores with BYLEX.
  return by === 'member'
    ? [args, (reply) => elementsOf({ type: 'set' }, reply)]
    : elements(request, [...args, 'WITHSCORES'])
}

function checkedMs({ ms, isRelative }: NonNullable<CollectionRequest['flags']['expiry']>): number {
  if (!isRelative) refuseSeconds(ms, Date.now())
  return ms
}

function add(request: CollectionRequest): Command<number> {
  const { type, flags } = request
  if (flags.expiry !== undefined) {
    const options = [
      flags.only === 'new' ? 'FNX' : 'COUNTNEW',
      flags.expiry.isRelative ? 'PX' : 'PXAT',
      checkedMs(flags.expiry)
    ]
    return [withItems('HSETEX', request, ...options, 'FIELDS', request.items.length / 2), numberOf]
  }
  if (type === 'hash') return [withItems(flags.only === 'new' ? 'HSETNX' : 'HSET', request), numberOf]
  if (type !== 'sortedSet')
    return [withItems(type === 'set' ? 'SADD' : flags.isLast ? 'RPUSH' : 'LPUSH', request), numberOf]
  const options = [flags.only, flags.direction].flatMap((option) => (option === undefined ? [] : words[option]))
  const scoresFirst = { length: request.items.length, at: (index: number) => request.items.at(index ^ 1) }
  return [withItems('ZADD', { ...request, items: scoresFirst }, ...options), numberOf]
}

function combined(name: 'UNION' | 'INTER' | 'DIFF', request: CollectionRequest): Command<Elements> {
  const { type, keys, items, flags } = request
  if (type === 'set') return elements(request, [`S${name}`, ...keys])
  const weights = items.length === 0 ? [] : ['WEIGHTS', ...keys.map((_, i) => toArgument(items.at(i)))]
  const aggregate = flags.aggregate === undefined ? [] : ['AGGREGATE', flags.aggregate]
  return elements(request, [`Z${name}`, keys.length, ...keys, ...weights, ...aggregate, 'WITHSCORES'])
}

/** The reply for one field. -2 means that it is missing, and -1 that it does not expire. */
function ttlOf(reply: ReplyValue): number | undefined {
  const ms = numberOf(listOf(reply)[0])
  return ms === -2 ? undefined : ms === -1 ? Number.POSITIVE_INFINITY : ms
}

const sideOf = (isLast = false): string => (isLast ? 'RIGHT' : 'LEFT')

/** The blocking command for a request that may wait. */
export function waitingCommandOf(
  request: CollectionRequest
): readonly [WaitingArguments, (reply: ReplyValue) => unknown] {
  const { name, type, keys, items, flags } = request
  if (type === 'stream') return waitingStreamCommandOf(request)
  const seconds = (ms: number): string => String(ms / 1_000)
  if (name === 'move')
    return [(ms) => ['BLMOVE', ...keys, sideOf(flags.isLast), sideOf(flags.isToLast), seconds(ms)], bytesOrNone]
  const [command, end] = type === 'list' ? ['BLMPOP', sideOf(flags.isLast)] : ['BZMPOP', flags.isLast ? 'MAX' : 'MIN']
  return [
    (ms) => [command, seconds(ms), 1, keys[0], end, 'COUNT', toArgument(items.at(0))],
    (reply) => elementsOf(request, listOf(reply)[1])
  ]
}

const commands: Commands = {
  ...streamCommands,
  type: ({ keys }) => [
    ['TYPE', keys[0]],
    (reply) => (reply === 'none' ? undefined : reply === 'zset' ? 'sortedSet' : (reply as KeyType))
  ],
  size: ({ type, keys }) => [[sizeCommands[type], keys[0]], numberOf],
  get(request) {
    const isHash = request.type === 'hash'
    const itemOf = (item: ReplyValue) => (isHash || item === null ? bytesOrNone(item) : scoreOf(item))
    return [withItems(isHash ? 'HMGET' : 'ZMSCORE', request), (reply) => listOf(reply).map(itemOf)]
  },
  has: (request) =>
    request.type === 'hash'
      ? [withItems('HEXISTS', request), (reply) => [numberOf(reply) === 1]]
      : [withItems('SMISMEMBER', request), (reply) => listOf(reply).map((found) => numberOf(found) === 1)],
  ttl: (request) => [withItems('HPTTL', request, 'FIELDS', 1), ttlOf],
  expire(request) {
    const { expiry } = request.flags
    const args =
      expiry === undefined
        ? withItems('HPERSIST', request, 'FIELDS', 1)
        : withItems(expiry.isRelative ? 'HPEXPIRE' : 'HPEXPIREAT', request, checkedMs(expiry), 'FIELDS', 1)
    return [args, (reply) => ttlOf(reply) !== undefined]
  },
  find(request) {
    const { isLast } = request.flags
    const args =
      request.type === 'list'
        ? [...withItems('LPOS', request), 'RANK', isLast ? -1 : 1]
        : withItems(isLast ? 'ZREVRANK' : 'ZRANK', request)
    return [args, (reply) => (reply === null ? undefined : numberOf(reply))]
  },
  range,
  count: (request) => [
    [request.flags.by === 'member' ? 'ZLEXCOUNT' : 'ZCOUNT', request.keys[0], ...boundsOf(request)],
    numberOf
  ],
  random(request) {
    const { type, keys, items, flags } = request
    const count = (items.at(0) as number) * (flags.repeats ? -1 : 1)
    if (type === 'set') return elements(request, ['SRANDMEMBER', keys[0], count])
    const [name, word] = type === 'hash' ? ['HRANDFIELD', 'WITHVALUES'] : ['ZRANDMEMBER', 'WITHSCORES']
    return elements(request, [name, keys[0], count, word])
  },
  union: (request) => combined('UNION', request),
  intersection: (request) => combined('INTER', request),
  difference: (request) => combined('DIFF', request),
  clear: ({ keys }) => [['DEL', keys[0]], noop],
  add,
  delete: (request) => [
    withItems(request.type === 'hash' ? 'HDEL' : request.type === 'set' ? 'SREM' : 'ZREM', request),
    numberOf
  ],
  increment: (request) =>
    request.type === 'hash'
      ? [withItems('HINCRBY', request), numberOf]
      : [['ZINCRBY', request.keys[0], toArgument(request.items.at(1)), toArgument(request.items.at(0))], scoreOf],
  pop(request) {
    const { type, flags } = request
    const [first, last] =
      type === 'list' ? ['LPOP', 'RPOP'] : type === 'set' ? ['SPOP', 'SPOP'] : ['ZPOPMIN', 'ZPOPMAX']
    return elements(request, withItems(flags.isLast ? last : first, request))
  },
  replace: (request) => [withItems('LSET', request), () => true],
  insert: (request) => [
    withItems('LINSERT', request, request.flags.isLast ? 'AFTER' : 'BEFORE'),
    (reply) => numberOf(reply) > 0
  ],
  remove: ({ keys, items, flags }) => [
    ['LREM', keys[0], (items.at(1) as number) * (flags.isLast ? -1 : 1), toArgument(items.at(0))],
    numberOf
  ],
  trim: (request) => [withItems('LTRIM', request), noop],
  deleteRange: (request) => [
    [`ZREMRANGE${rangeWords[request.flags.by ?? 'rank']}`, request.keys[0], ...boundsOf(request)],
    numberOf
  ],
  move: ({ keys, flags }) => [['LMOVE', ...keys, sideOf(flags.isLast), sideOf(flags.isToLast)], bytesOrNone]
}
