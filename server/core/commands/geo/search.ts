// GEOSEARCH, GEOSEARCHSTORE and the older GEORADIUS commands: the members of a sorted set in a circle or a box, as in Redis.
// Only a sorted result is held in memory. Any other is sent or stored while it is found.
import { drain, each, type Reader, type Scored, type StoredSortedSet } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { arrayReply, emptyArray, integerReply, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import { sortedSets, store } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { type Form, replyWith, replyWithAll, singles } from '../base/elements.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { smallNumberOf } from '../base/number.ts'
import { sortedBytesMax } from '../base/sorting.ts'
import { Area } from './area.ts'
import { bestOf, type Direction, Finder, type Match, type Matches } from './finder.ts'
import { pointOf } from './grid.ts'
import { optionsAt, Query, type Syntax, sourceAt } from './query.ts'
import { distanceOf, nearest } from './sphere.ts'
import { distanceReply, pointReply, unitUsage } from './values.ts'

interface Search {
  readonly db: Keyspace
  readonly set: StoredSortedSet
  readonly query: Query
  readonly area: Area
  /** The meters of the unit of its distances. */
  readonly unit: number
}

function unsorted({ set, area, query }: Search): Reader<Match> {
  const finder = new Finder(set, area, query.count)
  return () => finder.read()
}

function inOrder({ db, set, area, query }: Search, direction: Direction): Steps<Matches> {
  const { count, takesAny } = query
  const all = Number.POSITIVE_INFINITY
  if (takesAny || count >= set.size)
    return bestOf(set, new Finder(set, area, count), direction, all, sortedBytesMax(db))
  return bestOf(set, new Finder(set, area, all, direction), direction, count, sortedBytesMax(db))
}

const formOf = ({ db, query, unit }: Search): Form<Match> =>
  singles(({ member, score, distance }) => {
    db.collections.spend(query.hasDetails ? 1 + 3 * Number(query.withPoint) : 0)
    if (!query.hasDetails) return valueReply(member)
    const items = [valueReply(member)]
    if (query.withDistance) items.push(distanceReply(distance / unit))
    if (query.withScore) items.push(integerReply(Number.isSafeInteger(score) ? score : BigInt(Math.trunc(score))))
    if (query.withPoint) items.push(pointReply(pointOf(score)))
    return arrayReply(items)
  })

function* reply(search: Search): Steps<Reply> {
  const { db, query } = search
  if (query.direction === undefined)
    return yield* replyWithAll(db, formOf(search), (visit) => drain(unsorted(search), visit))
  const { count, reader } = yield* inOrder(search, query.direction)
  return yield* replyWith(db, formOf(search), count, reader)
}

function* fill(search: Search, result: StoredSortedSet): Steps<void> {
  const { db, set, query, area, unit } = search
  const direction = query.takesAny || query.count >= set.size ? undefined : query.direction
  const matches = direction === undefined ? unsorted(search) : (yield* inOrder(search, direction)).reader
  function* withDistances(): Steps<Scored[] | undefined> {
    const some = yield* matches()
    const elements: Scored[] = []
    yield* each(db.collections, some ?? [], ({ member, score }) => {
      elements.push({ member, score: distanceOf(area.center, pointOf(score), nearest) / unit })
      db.collections.spend(3)
    })
    return some && elements
  }
  yield* result.addAsWhole(query.storesDistance ? withDistances : matches)
}

function* run(db: Keyspace, args: Arguments, syntax: Syntax): Steps<Reply> {
  const set = sortedSets.read(db, argument(args, sourceAt(syntax)))
  const query = new Query(syntax, args, set)
  yield* query.parse()
  const { center, extent, destination } = query
  const isEmpty = set.size === 0 || center === undefined || extent === undefined
  const search = isEmpty ? undefined : { db, set, query, area: new Area(center, extent), unit: extent.unit }
  if (destination === undefined) return search === undefined ? emptyArray : yield* reply(search)
  const result = sortedSets.create(db, destination)
  if (search !== undefined) yield* fill(search, result)
  return yield* store(db, result, syntax.stores === 'first' ? 'geosearchstore' : 'georadiusstore')
}

const lightCountMax = 1_000
/** Only a request that repeats its options has more arguments. */
const usualArgumentsMax = 32

/** Whether it may sort many members. A member or key that is spelt like an option does no harm here. */
function isHeavy(args: Arguments): boolean {
  if (args.length > usualArgumentsMax) return true
  let [isSorted, count] = [false, 0]
  for (let at = 1; at < args.length; at++) {
    const word = wordOf(argument(args, at))
    isSorted ||= word === 'ASC' || word === 'DESC'
    if (word === 'COUNT' && at + 1 < args.length)
      count = smallNumberOf(argument(args, at + 1)) ?? Number.POSITIVE_INFINITY
  }
  return count > lightCountMax || (isSorted && count === 0)
}

const storeWords = ['STORE', 'STOREDIST']

const isStoreWord = (bytes: Buffer): boolean =>
  storeWords.some((word) => bytes.length === word.length && wordOf(bytes) === word)

/** The source, and each key after one of `storeWords`. */
function keysIn(args: Arguments, syntax: Syntax): Buffer[] {
  const keys = [argument(args, 0)]
  for (let at = optionsAt(syntax); at + 1 < args.length; at++)
    if (isStoreWord(argument(args, at))) keys.push(argument(args, ++at))
  return keys
}

const order = '[ASC | DESC] [COUNT count [ANY]]'
const details = '[WITHCOORD] [WITHDIST] [WITHHASH]'
const circle = `radius (${unitUsage})`
const areas = `(FROMMEMBER member | FROMLONLAT longitude latitude) (BYRADIUS ${circle} | BYBOX width height (${unitUsage}))`

const searchWith = (syntax: Syntax): Pick<Command, 'name' | 'isHeavy' | 'run'> => ({
  name: syntax.name,
  isHeavy,
  run: (db, args) => run(db, args, syntax)
})

/** The command that can store its result, and its twin that only reads. */
function radiusCommands(name: string, center: 'point' | 'member'): Command[] {
  const syntax: Syntax = { name, center, stores: 'option' }
  const arity = -1 - optionsAt(syntax)
  const usage = `key ${center === 'point' ? 'longitude latitude' : 'member'} ${circle} ${details} ${order}`
  const summary = `the members of a sorted set within a distance of a ${center}.`
  const storing: Command = {
    ...searchWith(syntax),
    arity,
    flags: ['write'],
    keyFlags: ['RO access', 'OW update'],
    keys: oneKey,
    group: 'geo',
    keysIn: (args) => keysIn(args, syntax),
    keyOptions: { words: storeWords, from: -arity },
    summary: `Returns or stores ${summary}`,
    usage: `${usage} [STORE key] [STOREDIST key]`
  }
  const reading = {
    flags: ['read'],
    keyFlags: ['RO access'],
    keys: oneKey,
    group: 'geo',
    ...searchWith({ name: `${name}_RO`, center })
  } as const
  return [storing, { ...reading, arity, summary: `Returns ${summary}`, usage }]
}

const geosearch: Command = {
  ...searchWith({ name: 'GEOSEARCH', center: 'option' }),
  arity: -7,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'geo',
  summary: 'The members of a sorted set in a circle or a box.',
  usage: `key ${areas} ${order} ${details}`
}

const geosearchstore: Command = {
  ...searchWith({ name: 'GEOSEARCHSTORE', center: 'option', stores: 'first' }),
  arity: -8,
  flags: ['write'],
  keyFlags: ['OW update', 'RO access'],
  keys: { first: 1, last: 2, step: 1 },
  group: 'geo',
  summary: 'Stores the members of a sorted set in a circle or a box, and returns their number.',
  usage: `destination source ${areas} ${order} [STOREDIST]`
}

export const geoSearches: readonly Command[] = [
  geosearch,
  geosearchstore,
  ...radiusCommands('GEORADIUS', 'point'),
  ...radiusCommands('GEORADIUSBYMEMBER', 'member')
]
