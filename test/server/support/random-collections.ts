// Random commands for hashes, lists, sets and sorted sets, valid and invalid. They come in rounds. Each round has a shape,
// which puts the collections next to a threshold of Redis or of varve, so that the commands cross it in both directions.
import type { Random } from './random.ts'
import { farMs, farSeconds, floats, integers } from './random-words.ts'

/** Words are latin1. */
export type Words = readonly string[]

export interface Shape {
  readonly name: string
  /** The sizes of which a round takes one for its new collections. */
  readonly sizes: readonly number[]
  readonly member: (index: number) => string
  /** Whether whatever Redis encodes compactly also fits into a head, where it has the same order. */
  readonly keepsOrder: boolean
}

const odd = ['', 'a', 'ab', 'B', '7', '-7', '007', '1.5', 'nul\0byte', '\xff\xfe', 'line\r\nbreak', '(a', '+', '-']
const longIntegers = ['9223372036854775807', '-9223372036854775808', '9223372036854775808', '-0', '4294967296']
const padded = (lengthOf: (index: number) => number) => (index: number) => String(index).padStart(lengthOf(index), 'p')
const short = (index: number): string => `m${index}`
const integer = (index: number): string => String((index % 2 === 0 ? 37 : -37) * index)

export const shapes: readonly Shape[] = [
  { name: 'few', sizes: [1, 3], member: short, keepsOrder: true },
  { name: 'odd bytes', sizes: [4, 10], member: (i) => odd[i] ?? short(i), keepsOrder: true },
  { name: 'few integers', sizes: [3, 8], member: (i) => longIntegers[i - 5] ?? integer(i), keepsOrder: true },
  { name: 'about 64 bytes', sizes: [3, 6], member: padded((i) => (i % 7 === 6 ? 65 : 64 - (i % 2))), keepsOrder: true },
  { name: 'about 128 members', sizes: [128], member: short, keepsOrder: true },
  { name: 'about 128 integers', sizes: [128], member: integer, keepsOrder: true },
  { name: 'about 512 members', sizes: [512], member: short, keepsOrder: true },
  { name: 'about 512 integers', sizes: [512], member: integer, keepsOrder: true },
  { name: 'about 2 KiB', sizes: [22, 30], member: padded((i) => 65 + (i % 3)), keepsOrder: true },
  { name: 'about 8 KiB', sizes: [50, 120], member: padded(() => 62), keepsOrder: false },
  { name: '8 KiB of integers', sizes: [409], member: (i) => String(10n ** 18n + BigInt(i)), keepsOrder: false },
  { name: 'about 200 bytes', sizes: [9, 60], member: padded((i) => 199 + (i % 4)), keepsOrder: true },
  { name: 'about 256 bytes', sizes: [7, 150], member: padded((i) => 246 + (i % 13)), keepsOrder: true },
  {
    name: 'mixed lengths',
    sizes: [5, 70],
    member: padded((i) => [3, 90, 300, 1_100, 9_000][i % 5] ?? 0),
    keepsOrder: true
  },
  { name: 'thousands', sizes: [3_000], member: padded((i) => 8 + (i % 30)), keepsOrder: false }
]

const keysOf = {
  hash: ['h0', 'h1'],
  list: ['l0', 'l1'],
  set: ['s0', 's1', 's2'],
  zset: ['z0', 'z1'],
  /** Ranges of members are only defined among equal scores, so no command gives these keys different ones. */
  lex: ['x0']
} as const
type Kind = keyof typeof keysOf

const writable: Words = [...keysOf.hash, ...keysOf.list, ...keysOf.set, ...keysOf.zset, 'text', 'new0', 'new1']
export const collectionKeys: Words = [...writable, ...keysOf.lex]

const limits = ['9223372036854775807', '-9223372036854775808', '9223372036854775808', '4294967296', '-2147483649']
const noIntegers = ['', 'x', '1.5', '01', '+1', ' 1']
const scores = [
  ...floats,
  ...['inf', '-inf', '-0', '0', '1e17', '0.1', '0.2', '1e15', '1e16', '1e21', '1e-5', '0.0001', '4611686018427387904'],
  ...[
    '1.7976931348623157e308',
    '1e309',
    '5e-324',
    '2.2250738585072014e-308',
    '1e-400',
    '-0x1p-2',
    '0X1F',
    '0x.8',
    'INF'
  ],
  ...['infinit', '-nan', '1\0', '\t1', '1e+', '+.5e1', '0b1', '1_0', '2.5', '1234567890123456.5', '0.5000152587890625']
]
const patterns = ['*', 'm1*', '*1', '?', '[a-m]*', 'p*[05]', '-*', '', '\\']
const thresholds = {
  'hash-max-listpack-entries': 512,
  'hash-max-listpack-value': 64,
  'set-max-intset-entries': 512,
  'zset-max-listpack-entries': 128,
  'zset-max-listpack-value': 64
}
/** Undoes the settings of a round. */
export const defaultThresholds: Words = ['CONFIG', 'SET', ...Object.entries(thresholds).flat().map(String)]

/** For the commands that add members: the threshold for their number, and the words for each. */
const additions: Readonly<Record<string, readonly [threshold: string, width: number]>> = {
  HSET: ['hash-max-listpack-entries', 2],
  HMSET: ['hash-max-listpack-entries', 2],
  SADD: ['set-max-intset-entries', 1],
  ZADD: ['zset-max-listpack-entries', 2]
}

/** The arguments of one round. */
export class Round {
  readonly random: Random
  readonly shape: Shape
  readonly size: number
  /** The number of different ordinary scores. With few, the members decide the order. */
  readonly #scores: number
  readonly #lexScore: string
  #days = 0
  #thresholds = new Map(Object.entries(thresholds))

  constructor(random: Random, shape: Shape) {
    this.random = random
    this.shape = shape
    this.size = random.pick(shape.sizes)
    this.#scores = random.pick([1, 5, 4 * this.size])
    this.#lexScore = random.pick(['0', '-1.5', 'inf'])
  }

  /** Sets the thresholds and creates the collections. */
  opening(): Words[] {
    const isLowered = this.size < 20 && this.oneIn(3)
    if (isLowered) this.#thresholds = new Map(Object.keys(thresholds).map((name) => [name, this.random.below(8)]))
    const settings = [...this.#thresholds].flat().map(String)
    const filled = Object.entries(keysOf).flatMap(([kind, keys]) => keys.map((key) => this.filled(kind as Kind, key)))
    return [['CONFIG', 'SET', ...settings], ['SET', 'text', '1'], ...filled]
  }

  /** A command that adds about `size` different members. */
  filled(kind: Kind, key: string): Words {
    const first = this.random.below(1 + (this.size >> 2))
    const count = Math.max(1, this.size - 2 + this.random.below(4))
    // The step is a prime, so each index comes once.
    const step = this.pick([1, 7_919])
    const members = Array.from({ length: count }, (_, i) => this.shape.member(first + ((i * step) % count)))
    if (kind === 'list') return ['RPUSH', key, ...members]
    if (kind === 'set') return ['SADD', key, ...members]
    if (kind === 'hash') return ['HSET', key, ...members.flatMap((member) => [member, String(this.random.below(99))])]
    const score = (): string => (kind === 'lex' ? this.#lexScore : this.ordinaryScore())
    return ['ZADD', key, ...members.flatMap((member) => [score(), member])]
  }

  /**
   * Redis 8.8 gives up a compact encoding when a request names too many members, even if they repeat or XX skips them.
   * Redis 7.0 and varve count the stored members. So such a request is cut after its first member.
   */
  withoutSurplus(words: Words): Words {
    const [name = ''] = words
    const [threshold, width] = additions[name] ?? []
    if (threshold === undefined || width === undefined) return words
    let first = 2
    while (name === 'ZADD' && /^(NX|XX|GT|LT|CH|INCR)$/i.test(words[first] ?? '')) first++
    const members = words.slice(first + Number(name === 'ZADD')).filter((_, i) => i % width === 0)
    const addedMin = words.slice(2, first).some((flag) => /XX/i.test(flag)) ? 0 : new Set(members).size
    const max = this.#thresholds.get(threshold) as number
    // In any request above the threshold, Redis 8.8 keeps a score of -0, which the compact encoding turns into 0.
    const mayDiffer = addedMin <= max || (name === 'ZADD' && words.includes('-0'))
    return members.length > max && mayDiffer ? words.slice(0, first + width) : words
  }

  lexAdded = (): Words => ['ZADD', ...keysOf.lex, ...this.some(3, () => [this.#lexScore, this.member()])]

  oneIn = (count: number): boolean => this.random.below(count) === 0
  pick = <T>(items: readonly T[]): T => this.random.pick(items)
  maybe = (...words: Words): Words => (this.oneIn(2) ? words : [])
  /** The words of one to `max` calls. */
  some = (max: number, make: () => string | Words): Words =>
    Array.from({ length: 1 + this.random.below(max) }, make).flat()
  /** Each option with the chance of a half, in any order. */
  options = (...options: readonly Words[]): Words =>
    options
      .map((option) => ({ option, place: this.random.below(200) }))
      .filter(({ place }) => place < 100)
      .sort((a, b) => a.place - b.place)
      .flatMap(({ option }) => option)

  /** Mostly a key of this kind. */
  key = (kind: Exclude<Kind, 'lex'>): string => this.pick(this.oneIn(10) ? writable : keysOf[kind])
  anyKey = (): string => this.pick(writable)
  /** A sorted set that the command does not add to. */
  scored = (): string => (this.oneIn(5) ? this.pick(keysOf.lex) : this.key('zset'))
  lexKey = (): string => (this.oneIn(15) ? 'missing' : this.pick(keysOf.lex))
  target = (kind: Exclude<Kind, 'lex'>): string => (this.oneIn(4) ? this.key(kind) : this.pick(['new0', 'new1']))
  operand = (): string => (this.oneIn(3) ? this.key('set') : this.scored())

  member = (): string =>
    this.oneIn(60) ? this.pick(odd) : this.shape.member(this.random.below(4 + this.size + (this.size >> 1)))
  members = (): Words => this.some(this.oneIn(10) ? 20 : 3, this.member)
  /** Values that are long but compact would fill a head. */
  value = (): string => {
    if (this.oneIn(this.size < 20 ? 8 : 80)) return 'v'.repeat(this.pick([this.size < 20 ? 64 : 9, 65, 257, 3_000]))
    return this.oneIn(4) ? this.pick(this.oneIn(2) ? integers : floats) : String(this.random.below(99))
  }

  #unusual = (): string => this.pick(this.oneIn(3) ? noIntegers : limits)
  index = (): string => {
    if (this.oneIn(15)) return this.#unusual()
    const index = this.pick([0, 1, 2, this.size - 1, this.size, this.random.below(this.size + 2)])
    return String(this.oneIn(2) ? index : -1 - index)
  }
  /** Two indexes that are mostly close to each other. */
  indexes = (): Words => {
    const start = this.random.below(2 * this.size + 2) - this.size - 1
    return this.oneIn(3) ? [this.index(), this.index()] : [String(start), String(start + this.random.below(12))]
  }
  /** Never a large negative number, for which Redis would return that many random members. */
  count = (): string => {
    if (this.oneIn(15)) return this.pick(this.oneIn(2) ? noIntegers : limits.slice(0, 4))
    return String(this.oneIn(8) ? this.random.below(2 * this.size + 2) : this.pick([0, 1, 1, 2, 2, 3, 5, -1, -4]))
  }

  ordinaryScore = (): string => String((this.random.below(this.#scores) - (this.#scores >> 1)) / this.pick([1, 1, 10]))
  score = (): string => (this.oneIn(4) ? this.pick(scores) : this.ordinaryScore())
  #bounds(bound: () => string, ends: Words, isReverse: boolean, order: (a: string, b: string) => number): Words {
    const both = [bound(), bound()]
    if (!this.oneIn(8)) both.sort(order)
    const bounds = both.map((text, i) => (this.oneIn(6) ? (ends[this.oneIn(8) ? 1 - i : i] as string) : text))
    return isReverse ? bounds.reverse() : bounds
  }
  scoreRange = (isReverse = false): Words =>
    this.#bounds(
      () => this.pick(['', '', '(']) + this.score(),
      ['-inf', '+inf'],
      isReverse,
      (a, b) => Number(a.replace('(', '')) - Number(b.replace('(', ''))
    )
  lexRange = (isReverse = false): Words =>
    this.#bounds(
      () => (this.oneIn(30) ? '' : this.pick(['[', '('])) + this.member().slice(0, this.oneIn(4) ? -1 : undefined),
      ['-', '+'],
      isReverse,
      (a, b) => (a.slice(1) < b.slice(1) ? -1 : 1)
    )
  limit = (): Words => ['LIMIT', this.oneIn(4) ? this.index() : String(this.random.below(4)), this.count()]

  /** The number of keys, and the keys. */
  counted = (key: () => string, max = 3): Words => {
    const keys = this.some(max, key)
    return [this.oneIn(25) ? this.count() : String(keys.length), ...keys]
  }
  newDays = (): number => ++this.#days
  side = (): string => this.pick(['LEFT', 'RIGHT'])
  scan = (): Words => [
    this.oneIn(8) ? this.pick(['1', '77', '-1', '', 'x', ' 0', '18446744073709551615', '18446744073709551616']) : '0',
    ...this.options(['MATCH', this.pick(patterns)], ['COUNT', this.oneIn(3) ? this.count() : '10000'])
  ]
}

type Maker = (round: Round) => Words

const withKey =
  (kind: Exclude<Kind, 'lex'>, rest: Maker = () => []): Maker =>
  (r) => [r.key(kind), ...rest(r)]
const member: Maker = (r) => [r.member()]
const members: Maker = (r) => r.members()
const pairs: Maker = (r) => r.some(3, () => [r.member(), r.value()])
const optionalCount: Maker = (r) => r.maybe(r.count())
const sampled =
  (option: string): Maker =>
  (r) =>
    r.oneIn(4) ? [] : [r.count(), ...r.maybe(option)]
const sets: Maker = (r) => r.some(3, () => r.key('set'))
const storedSets: Maker = (r) => [r.target('set'), ...sets(r)]

/** Mostly one of the two hashes, so that the other keeps an encoding without expiry times. */
const onFields =
  (options: Maker = () => [], hasValues = false): Maker =>
  (r) => {
    const fields = r.members()
    const count = r.oneIn(30) ? r.count() : String(fields.length)
    const list = hasValues ? fields.flatMap((field) => [field, r.value()]) : fields
    return [r.oneIn(8) ? r.anyKey() : 'h1', ...options(r), 'FIELDS', count, ...list]
  }

/** No field expires during a round. Relative times are days apart, so that GT and LT do not depend on the clock. */
function time(r: Round, unit: string): string {
  if (r.oneIn(8)) return r.pick(['0', '0', '0', '-1', 'x', '281474976710656', '9223372036854775807'])
  if (unit.endsWith('AT')) return r.pick(unit === 'EXAT' ? farSeconds : farMs)
  return String(r.newDays() * (unit === 'EX' ? 86_400 : 86_400_000))
}

const expiring = (unit: string): Maker => onFields((r) => [time(r, unit), ...r.maybe(r.pick(['NX', 'XX', 'GT', 'LT']))])

function expiryOption(r: Round, other: string): Words {
  const unit = r.pick(['EX', 'PX', 'EXAT', 'PXAT', other])
  return unit === other ? [unit] : [unit, time(r, unit)]
}

function combination(r: Round): Words {
  const keys = r.counted(r.operand)
  const weights = keys.slice(1).map(() => (r.oneIn(4) ? r.score() : r.pick(['1', '2', '-1', '0', '0.1'])))
  return [...keys, ...r.options(['WEIGHTS', ...weights], ['AGGREGATE', r.pick(['SUM', 'MIN', 'MAX', 'COUNT'])])]
}

/** The arguments that ZRANGE and ZRANGESTORE share. */
function range(r: Round): Words {
  const reverse = r.maybe('REV')
  const isReverse = reverse.length > 0
  if (r.oneIn(3)) return [r.scored(), ...r.indexes(), ...reverse, ...(r.oneIn(15) ? r.limit() : [])]
  const by = r.oneIn(2)
    ? [r.scored(), ...r.scoreRange(isReverse), 'BYSCORE']
    : [r.lexKey(), ...r.lexRange(isReverse), 'BYLEX']
  return [...by, ...reverse, ...r.options(r.limit())]
}

function added(r: Round): Words {
  const flags = r.oneIn(2) ? [] : r.some(2, () => r.pick(['NX', 'XX', 'GT', 'LT', 'CH', 'CH', 'INCR']))
  return [...flags, ...r.some(flags.includes('INCR') && !r.oneIn(9) ? 1 : 4, () => [r.score(), r.member()])]
}

/** No option leaves the order of equal elements open. */
function sorting(r: Round): Words {
  const order = r.oneIn(4) ? ['BY', r.pick(['h*->m1', 'new*', '*'])] : r.pick([['ALPHA'], ['ALPHA'], []])
  const gets = r.some(2, () => ['GET', r.pick(['#', '#', 'h*->m1', 'h*->', 'new*', 'text'])])
  return [r.anyKey(), ...order, ...r.options([r.pick(['ASC', 'DESC'])], r.limit(), gets)]
}

/** For each command, its weight and its arguments. */
const makers: Readonly<Record<string, readonly [weight: number, make: Maker]>> = {
  HSET: [6, withKey('hash', pairs)],
  HMSET: [1, withKey('hash', pairs)],
  HSETNX: [2, withKey('hash', (r) => [r.member(), r.value()])],
  HGET: [2, withKey('hash', member)],
  HMGET: [2, withKey('hash', members)],
  HDEL: [4, withKey('hash', members)],
  HEXISTS: [1, withKey('hash', member)],
  HSTRLEN: [1, withKey('hash', member)],
  HLEN: [1, withKey('hash')],
  HGETALL: [1, withKey('hash')],
  HKEYS: [1, withKey('hash')],
  HVALS: [1, withKey('hash')],
  HINCRBY: [3, withKey('hash', (r) => [r.member(), r.pick(integers)])],
  HINCRBYFLOAT: [3, withKey('hash', (r) => [r.member(), r.pick(floats)])],
  HRANDFIELD: [1, withKey('hash', sampled('WITHVALUES'))],
  HSCAN: [1, withKey('hash', (r) => [...r.scan(), ...r.maybe('NOVALUES')])],
  HEXPIRE: [2, expiring('EX')],
  HPEXPIRE: [2, expiring('PX')],
  HEXPIREAT: [2, expiring('EXAT')],
  HPEXPIREAT: [2, expiring('PXAT')],
  HTTL: [1, onFields()],
  HPTTL: [1, onFields()],
  HEXPIRETIME: [1, onFields()],
  HPEXPIRETIME: [3, onFields()],
  HPERSIST: [2, onFields()],
  HGETDEL: [1, onFields()],
  HGETEX: [3, onFields((r) => r.maybe(...expiryOption(r, 'PERSIST')))],
  HSETEX: [4, onFields((r) => r.options([r.pick(['FNX', 'FXX'])], expiryOption(r, 'KEEPTTL')), true)],

  LPUSH: [4, withKey('list', members)],
  RPUSH: [4, withKey('list', members)],
  LPUSHX: [1, withKey('list', members)],
  RPUSHX: [1, withKey('list', members)],
  LPOP: [3, withKey('list', optionalCount)],
  RPOP: [3, withKey('list', optionalCount)],
  LLEN: [1, withKey('list')],
  LRANGE: [3, withKey('list', (r) => r.indexes())],
  LINDEX: [2, withKey('list', (r) => [r.index()])],
  LINSERT: [4, withKey('list', (r) => [r.pick(['BEFORE', 'AFTER']), r.member(), r.member()])],
  // Redis 8.8 cuts the index of a short list to 32 bits.
  LSET: [3, withKey('list', (r) => [r.index().slice(0, 9), r.oneIn(4) ? r.value() : r.member()])],
  // Unlike Redis 7.0 and varve, it refuses the count -2^63.
  LREM: [3, withKey('list', (r) => [r.count().replace(/(?<=^-\d{18})8$/, '7'), r.member()])],
  LTRIM: [2, withKey('list', (r) => (r.oneIn(5) ? r.indexes() : [r.pick(['0', '1', '4']), r.pick(['-1', '-3'])]))],
  LPOS: [
    3,
    withKey('list', (r) => [r.member(), ...r.options(['RANK', r.count()], ['COUNT', r.count()], ['MAXLEN', r.index()])])
  ],
  LMOVE: [3, withKey('list', (r) => [r.key('list'), r.side(), r.side()])],
  RPOPLPUSH: [1, withKey('list', (r) => [r.key('list')])],
  LMPOP: [2, (r) => [...r.counted(() => r.key('list')), r.side(), ...r.maybe('COUNT', r.count())]],

  SADD: [6, withKey('set', members)],
  SREM: [4, withKey('set', members)],
  SISMEMBER: [1, withKey('set', member)],
  SMISMEMBER: [1, withKey('set', members)],
  SCARD: [1, withKey('set')],
  SMEMBERS: [1, withKey('set')],
  SMOVE: [3, withKey('set', (r) => [r.key('set'), r.member()])],
  SPOP: [1, withKey('set', optionalCount)],
  SRANDMEMBER: [1, withKey('set', optionalCount)],
  SSCAN: [1, withKey('set', (r) => r.scan())],
  SINTER: [1, sets],
  SUNION: [1, sets],
  SDIFF: [1, sets],
  SINTERSTORE: [1, storedSets],
  SUNIONSTORE: [1, storedSets],
  SDIFFSTORE: [1, storedSets],
  SINTERCARD: [1, (r) => [...r.counted(() => r.key('set')), ...r.maybe('LIMIT', r.count())]],

  ZADD: [12, withKey('zset', added)],
  ZINCRBY: [3, withKey('zset', (r) => [r.score(), r.member()])],
  ZREM: [3, (r) => [r.scored(), ...r.members()]],
  ZSCORE: [2, (r) => [r.scored(), r.member()]],
  ZMSCORE: [1, (r) => [r.scored(), ...r.members()]],
  ZCARD: [1, (r) => [r.scored()]],
  ZRANK: [2, (r) => [r.scored(), r.member(), ...r.maybe('WITHSCORE')]],
  ZREVRANK: [1, (r) => [r.scored(), r.member(), ...r.maybe('WITHSCORE')]],
  ZCOUNT: [2, (r) => [r.scored(), ...r.scoreRange()]],
  ZLEXCOUNT: [2, (r) => [r.lexKey(), ...r.lexRange()]],
  ZRANGE: [5, (r) => [...range(r), ...r.maybe('WITHSCORES')]],
  ZRANGESTORE: [2, (r) => [r.target('zset'), ...range(r)]],
  ZREVRANGE: [1, (r) => [r.scored(), ...r.indexes(), ...r.maybe('WITHSCORES')]],
  ZRANGEBYSCORE: [1, (r) => [r.scored(), ...r.scoreRange(), ...r.options(['WITHSCORES'], r.limit())]],
  ZREVRANGEBYSCORE: [1, (r) => [r.scored(), ...r.scoreRange(true), ...r.options(['WITHSCORES'], r.limit())]],
  ZRANGEBYLEX: [1, (r) => [r.lexKey(), ...r.lexRange(), ...r.options(r.limit())]],
  ZREVRANGEBYLEX: [1, (r) => [r.lexKey(), ...r.lexRange(true), ...r.options(r.limit())]],
  ZPOPMIN: [2, (r) => [r.scored(), ...optionalCount(r)]],
  ZPOPMAX: [2, (r) => [r.scored(), ...optionalCount(r)]],
  ZMPOP: [2, (r) => [...r.counted(r.scored), r.pick(['MIN', 'MAX']), ...r.maybe('COUNT', r.count())]],
  ZREMRANGEBYRANK: [1, (r) => [r.scored(), ...r.indexes()]],
  ZREMRANGEBYSCORE: [1, (r) => [r.scored(), ...r.scoreRange()]],
  ZREMRANGEBYLEX: [1, (r) => [r.lexKey(), ...r.lexRange()]],
  ZUNION: [1, (r) => [...combination(r), ...r.maybe('WITHSCORES')]],
  ZINTER: [1, (r) => [...combination(r), ...r.maybe('WITHSCORES')]],
  ZDIFF: [1, (r) => [...(r.oneIn(15) ? combination(r) : r.counted(r.operand)), ...r.maybe('WITHSCORES')]],
  ZUNIONSTORE: [1, (r) => [r.target('zset'), ...combination(r)]],
  ZINTERSTORE: [1, (r) => [r.target('zset'), ...combination(r)]],
  ZDIFFSTORE: [1, (r) => [r.target('zset'), ...r.counted(r.operand)]],
  ZINTERCARD: [1, (r) => [...r.counted(r.operand), ...r.maybe('LIMIT', r.count())]],
  ZRANDMEMBER: [1, (r) => [r.scored(), ...sampled('WITHSCORES')(r)]],
  ZSCAN: [1, (r) => [r.scored(), ...r.scan()]],

  SORT: [1, (r) => [...sorting(r), ...r.maybe(...r.maybe('BY', 'nothing'), 'STORE', r.target('list'))]],
  SORT_RO: [1, sorting],
  OBJECT: [8, (r) => ['ENCODING', r.pick(collectionKeys)]],
  TYPE: [1, (r) => [r.anyKey()]],
  EXISTS: [1, (r) => r.some(3, r.anyKey)],
  DEL: [1, (r) => [r.anyKey()]],
  RENAME: [1, (r) => [r.anyKey(), r.target('hash')]],
  RENAMENX: [1, (r) => [r.anyKey(), r.anyKey()]],
  COPY: [2, (r) => [r.pick(collectionKeys), r.target('list'), ...r.options(['REPLACE'], ['DB', r.pick(['0', '1'])])]],
  MOVE: [1, (r) => [r.anyKey(), r.pick(['0', '1'])]],
  PEXPIREAT: [3, (r) => [r.anyKey(), r.oneIn(8) ? '1' : r.pick(farMs)]],
  PEXPIRETIME: [3, (r) => [r.anyKey()]],
  PERSIST: [1, (r) => [r.anyKey()]],
  DBSIZE: [1, () => []]
}

const onStrings: readonly Maker[] = [
  ...['GET', 'STRLEN', 'INCR', 'GETDEL', 'GETEX'].map((name) => (r: Round) => [name, r.anyKey()]),
  ...['APPEND', 'SETNX', 'GETSET', 'MSETNX', 'INCRBYFLOAT'].map((name) => (r: Round) => [name, r.anyKey(), '1']),
  ...['GETRANGE', 'SETRANGE'].map((name) => (r: Round) => [name, r.anyKey(), '0', '1']),
  ...['MGET', 'LCS'].map((name) => (r: Round) => [name, r.anyKey(), r.anyKey()]),
  (r) => ['SET', r.anyKey(), '1', ...r.options(['GET'], ['KEEPTTL'], [r.pick(['NX', 'XX'])])]
]

const names = Object.entries(makers).flatMap(([name, [weight]]) => Array.from({ length: weight }, () => name))

/** Now and then a word is dropped, added, replaced or written in lower case. Keys stay as they are. */
function mutated(r: Round, words: Words): Words {
  const at = 1 + r.random.below(words.length)
  const word = words[at]
  const junk = r.pick(['', 'x', '0', '-1', '1.5', 'WITHSCORES', 'COUNT', 'LIMIT', 'REV'])
  const isOption = word !== undefined && /^[A-Z]{2,}$/.test(word)
  if (isOption && r.oneIn(4)) return words.with(at, word.toLowerCase())
  if (!r.oneIn(20) || words[0] === 'OBJECT') return words
  if (word === undefined) return [...words, junk]
  return r.oneIn(2) || collectionKeys.includes(word) ? words.slice(0, at) : words.with(at, junk)
}

/** The command that returns all of a collection, by the first letter of the commands for its type. */
export const wholeOf = (name: string, key: string): Words =>
  name.startsWith('Z') ? ['ZRANGE', key, '0', '-1', 'WITHSCORES'] : [name.startsWith('H') ? 'HGETALL' : 'SMEMBERS', key]

/** Redis 7.0 and varve accept a weight that is empty or begins with a space. Redis 8.8 refuses it. */
function withoutBlankWeights(r: Round, sort: Words): Words[] {
  const by = sort.includes('BY') ? sort[sort.indexOf('BY') + 1] : undefined
  const weigh = (key: string): Words =>
    r.oneIn(4) ? ['HDEL', key, 'm1'] : ['HSET', key, 'm1', r.oneIn(8) ? 'x' : r.ordinaryScore()]
  if (by === 'h*->m1') return keysOf.hash.map(weigh)
  if (by !== undefined || sort.includes('ALPHA')) return []
  const blanks = ['', ' 1']
  const ofLists = blanks.map((blank) => ['LREM', 'kept', '0', blank])
  return [['SREM', 'kept', ...blanks], ['ZREM', 'kept', ...blanks], ...ofLists]
}

/** A command, with those before and after it that collection-replies.ts needs to judge its reply. */
export function someCommands(r: Round): Words[] {
  if (r.oneIn(60)) return [r.pick(onStrings)(r)]
  if (r.oneIn(50)) return [r.withoutSurplus(r.lexAdded())]
  if (r.oneIn(40)) {
    const kind = r.pick(Object.keys(keysOf) as Kind[])
    const key = r.pick(keysOf[kind])
    return [['UNLINK', key], r.filled(kind, key)]
  }
  const name = r.pick(names)
  const made = [name, ...(makers[name]?.[1](r) ?? [])]
  const words = made.includes('BY') ? made : r.withoutSurplus(mutated(r, made))
  const key = words[1] ?? 'missing'
  const encoding = ['OBJECT', 'ENCODING', key]
  if (/^(HGETALL|HKEYS|HVALS|SMEMBERS)$/.test(name)) return [encoding, words]
  if (/^.(SCAN|RAND)/.test(name)) return [wholeOf(name, key), encoding, words]
  // SORT in Redis changes the encoding of its source, and fails after a number that was out of range, which ZADD resets.
  if (name.startsWith('SORT') && words.length > 1) {
    const prepared = [['COPY', key, 'kept'], ...withoutBlankWeights(r, words), ['ZADD', 'missing', 'XX', '1', 'm']]
    return [...prepared, words.with(1, 'kept'), ['DEL', 'kept']]
  }
  // The servers pop different members, so both get the set back.
  if (name === 'SPOP')
    return [['COPY', key, 'kept'], wholeOf(name, key), encoding, words, wholeOf(name, key), ['RENAME', 'kept', key]]
  // Which encoding Redis gives to a difference depends on the algorithm that it has chosen. A union with nothing resets it.
  if (name === 'SDIFFSTORE') return [words, ['SUNIONSTORE', key, key]]
  return [words]
}
