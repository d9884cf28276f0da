// SORT and SORT_RO: the elements of a list, set or sorted set, ordered by themselves or by the values of other keys, as in
// Redis. Sorting needs all elements in memory, so their size is limited.

import { noBytes } from '../../../lib/internal/base.ts'
import {
  allocateKey,
  announce,
  collectionOf,
  copy,
  drain,
  each,
  mapped,
  type Reader,
  readerOf,
  readerOver,
  ScoreArray,
  type Scored,
  StoredHash,
  type StoredList,
  StoredSet,
  type StoredSortedSet,
  StoredStream
} from '../../../lib/internal/collections.ts'
import { canAccessRange } from '../../auth/access.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../protocol/description.ts'
import { errorReply, type Reply, valueOrMissing } from '../../protocol/reply.ts'
import { requestSetting } from '../../protocol/request.ts'
import { keyBytesMax } from '../../store/store.ts'
import { slotOf } from '../../topology/slots.ts'
import { integerAt, refuse } from '../base/arguments.ts'
import { lists, store } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWith, singles } from '../base/elements.ts'
import { syntaxError } from '../base/expiry.ts'
import { type Keyspace, type Steps, wrongType } from '../base/keyspace.ts'
import { itemOverheadBytes, sortedBytesMax } from '../base/sorting.ts'
import { digitsOf, isOutOfRange, numberTextOf, strtod } from '../base/strtod.ts'

const star = 0x2a
const tooLarge = errorReply(
  `there are too many elements to sort; keep them in a sorted set, or raise ${requestSetting}`,
  'TOO_LARGE'
)

interface Options {
  by?: Buffer | undefined
  /** BY has a pattern without a star. */
  keepsOrder: boolean
  isAlpha: boolean
  isDescending: boolean
  offset: number
  count: number
  readonly gets: Buffer[]
  destination?: Buffer
}

function optionsOf(db: Keyspace, args: Arguments, mayStore: boolean): Options {
  const options: Options = { keepsOrder: false, isAlpha: false, isDescending: false, offset: 0, count: -1, gets: [] }
  for (let i = 1; i < args.length; i++) {
    const [word, next] = [wordOf(argument(args, i)), args[i + 1]]
    if (word === 'ASC' || word === 'DESC') options.isDescending = word === 'DESC'
    else if (word === 'ALPHA') options.isAlpha = true
    else if (word === 'LIMIT' && i + 2 < args.length)
      [options.offset, options.count] = [integerAt(args, ++i), integerAt(args, ++i)]
    else if (word === 'STORE' && mayStore && next !== undefined) options.destination = argument(args, ++i)
    else if ((word === 'BY' || word === 'GET') && next !== undefined) {
      if (word === 'BY' && !next.includes(star)) options.keepsOrder = true
      else if (!canAccessRange(db.caller.access, {}))
        refuse(`${word} option of SORT denied due to insufficient ACL permissions.`)
      else if (leavesSlot(next, argument(args, 0)) && !db.mayLeaveSlot(next))
        refuse(
          `${word} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.`
        )
      if (word === 'BY') options.by = next
      else options.gets.push(next)
      i++
    } else refuse(syntaxError)
  }
  return options
}

/** The keys of a pattern have a known slot only if its hash tag ends before the star. */
function leavesSlot(pattern: Buffer, key: Buffer): boolean {
  const at = pattern.indexOf(star)
  if (at < 0) return false
  return (
    !/^[^{]*\{[^}]+\}/.test(pattern.toString('latin1', 0, Math.min(at, keyBytesMax))) || slotOf(pattern) !== slotOf(key)
  )
}

/** The string at the key that has the element in place of the first star, or with `->field` a value of that hash. */
function lookUp(db: Keyspace, pattern: Buffer, element: Buffer): Buffer | undefined {
  if (pattern.length === 1 && pattern[0] === 0x23) return element
  const at = pattern.indexOf(star)
  if (at < 0) return undefined
  const arrow = at === pattern.length - 1 ? -1 : pattern.indexOf('->', at)
  const end = arrow < 0 || arrow + 2 === pattern.length ? pattern.length : arrow
  if (end - 1 + element.length > keyBytesMax) return undefined
  const key = allocateKey(end - 1 + element.length)
  key.set(element, copy(pattern, 0, at, key, 0))
  copy(pattern, at + 1, end, key, at + element.length)
  const entry = db.readAny(key)
  const collection = collectionOf(db.collections, key, entry)
  if (end < pattern.length)
    return collection instanceof StoredHash ? collection.get(pattern.subarray(end + 2)) : undefined
  return collection === undefined ? entry && db.whole(key, entry).value : undefined
}

const memberOf = (element: Buffer | Scored): Buffer => (element instanceof Uint8Array ? element : element.member)

function scoreOf(bytes: Buffer): number {
  const text = numberTextOf(bytes)
  const score = strtod(text)
  return score === undefined || isOutOfRange(text, score)
    ? refuse("One or more scores can't be converted into double")
    : score
}

/** Returns a function that finds an element by its position in the result. */
function* sorted(db: Keyspace, reader: Reader<Buffer | Scored>, options: Options): Steps<(rank: number) => Buffer> {
  const { by, keepsOrder, isAlpha, isDescending } = options
  const elements = new ScoreArray(db.collections)
  let bytes = 0
  const counted = (given: Buffer): Buffer => {
    bytes += given.length + itemOverheadBytes
    return bytes > sortedBytesMax(db) ? refuse(tooLarge) : given
  }
  yield* drain(reader, (given) => elements.push(counted(memberOf(given)), 0))
  if (keepsOrder) return (rank) => elements.memberAt(rank)
  const compared = isAlpha && by !== undefined ? new ScoreArray(db.collections) : elements
  if (!isAlpha || by !== undefined) {
    yield* each(db.collections, { length: elements.size }, (_, i) => {
      const value = by === undefined ? elements.memberAt(i) : lookUp(db, by, elements.memberAt(i))
      if (!isAlpha) elements.scores[i] = value === undefined ? 0 : (digitsOf(value) ?? scoreOf(value))
      // A missing value comes before an empty one.
      else if (value === undefined) compared.push(noBytes, -1)
      else compared.push(counted(value), 0)
    })
  }
  const order = yield* compared.order(isDescending ? -1 : 1)
  return (rank) => elements.memberAt(order[rank] as number)
}

/** The elements that LIMIT selects, and their number. */
function* selected(
  db: Keyspace,
  source: StoredList | StoredSet | StoredSortedSet,
  options: Options
): Steps<[Reader<Buffer | Scored>, number]> {
  const { size } = source
  const start = Math.min(Math.max(options.offset, 0), size)
  const end = options.count < 0 ? size : Math.min(start + options.count, size)
  if (options.keepsOrder && !(source instanceof StoredSet)) {
    const ranks = options.isDescending ? { start: size - end, end: size - start } : { start, end }
    return [source.reader(ranks, options.isDescending), end - start]
  }
  // A set has no order of its own that could be stored or given to a script.
  const needsOrder = options.keepsOrder && (options.destination !== undefined || db.isInScript)
  const byBytes = { ...options, by: undefined, keepsOrder: false, isAlpha: true }
  announce(db.collections, size)
  const at = yield* sorted(db, source.reader(), needsOrder ? byBytes : options)
  const reader = readerOver(
    db.collections,
    end - start,
    (i) => at(start + i),
    ({ length }) => length
  )
  return [reader, end - start]
}

/** For each element, the values of the patterns. They come one at a time, because each may be long. */
function valuesOf(db: Keyspace, reader: Reader<Buffer | Scored>, gets: readonly Buffer[]): Reader<Buffer | undefined> {
  let elements: readonly (Buffer | Scored)[] | undefined = []
  let index = 0
  const next = readerOf(db.collections, () => {
    const element = memberOf(elements?.[Math.floor(index / gets.length)] as Buffer | Scored)
    const value = lookUp(db, gets[index % gets.length] as Buffer, element)
    db.collections.spend(1)
    index++
    return [value]
  })
  return function* () {
    while (elements !== undefined && index === elements.length * gets.length) [elements, index] = [yield* reader(), 0]
    return elements && (yield* next())
  }
}

function* run(db: Keyspace, args: Arguments, mayStore: boolean): Steps<Reply> {
  const options = optionsOf(db, args, mayStore)
  const key = argument(args, 0)
  const entry = db.readAny(key)
  const source = entry === undefined ? lists.create(db, key) : collectionOf(db.collections, key, entry)
  if (source === undefined || source instanceof StoredHash || source instanceof StoredStream) return wrongType
  if (options.destination !== undefined) db.collections.expectWrites?.()
  const [elements, count] = yield* selected(db, source, options)
  const { gets } = options
  const values = gets.length === 0 ? mapped(elements, memberOf) : valuesOf(db, elements, gets)
  if (options.destination === undefined)
    return yield* replyWith(db, singles(valueOrMissing), count * Math.max(1, gets.length), values)
  const result = lists.create(db, options.destination)
  yield* result.addAll(mapped(values, (value) => value ?? noBytes))
  return yield* store(db, result, 'sortstore')
}

const skippedAfter: Readonly<Record<string, number>> = { LIMIT: 2, GET: 1, BY: 1, STORE: 1 }

/** The last STORE counts. */
function destinationIn(args: Arguments): readonly Buffer[] {
  let found: readonly Buffer[] = []
  for (let i = 1; i < args.length; i++) {
    const word = wordOf(argument(args, i))
    if (word === 'STORE') found = args.slice(i + 1, i + 2)
    i += skippedAfter[word] ?? 0
  }
  return found
}

const sortCommand = (name: string, mayStore: boolean): Command => ({
  name,
  arity: -2,
  flags: [mayStore ? 'write' : 'read', 'dangerous', 'heavy'],
  keyFlags: ['RO access', 'OW update'],
  keys: oneKey,
  keysIn: (args) => [argument(args, 0), ...(mayStore ? destinationIn(args) : [])],
  group: 'generic',
  category: ['set', 'sortedset', 'list'],
  summary: `Sorts the elements of a list, set or sorted set${mayStore ? ', and returns or stores them' : ''}.`,
  usage: `key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]${mayStore ? ' [STORE destination]' : ''}`,
  run: (db, args) => run(db, args, mayStore)
})

export const sortCommands: readonly Command[] = [sortCommand('SORT', true), sortCommand('SORT_RO', false)]
