// SORT and SORT_RO: the elements of a list, set or sorted set, ordered by themselves or by the values of other keys, as in
// Redis. Sorting needs all elements in memory, so their size is limited.

import { DiskMiss, noBytes } from '../../../../lib/internal/base.ts'
import {
  allocateKey,
  announce,
  collectionOf,
  copy,
  drain,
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
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, type Reply, valueOrMissing } from '../../../base/protocol/reply.ts'
import { requestSetting } from '../../../base/protocol/request.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { readsAllKeys } from '../../auth/access.ts'
import { keysAheadMax, loadKeys, withLoad } from '../../store/load-ahead.ts'
import { keyBytesMax } from '../../store/store.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse, syntaxError } from '../base/arguments.ts'
import { itemOverheadBytes, lists, sortedBytesMax, store } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWith, singles } from '../base/elements.ts'
import { type Keyspace, type Steps, wrongType } from '../base/keyspace.ts'
import { readTogether } from '../base/read-together.ts'
import { stringAt } from '../base/strings.ts'
import { digitsOf, isOutOfRange, numberTextOf, strtod } from '../base/strtod.ts'

const star = 0x2a
const tooLarge = errorReply(
  `there are too many elements to sort; keep them in a sorted set, or raise ${requestSetting}`,
  'TOO_LARGE'
)

interface Options {
  by?: Pattern | undefined
  /** BY has a pattern without a star. */
  keepsOrder: boolean
  isAlpha: boolean
  isDescending: boolean
  offset: number
  count: number
  readonly gets: Pattern[]
  destination?: Buffer
}

function optionsOf(db: Keyspace, args: Arguments, mayStore: boolean): Options {
  const options: Options = { keepsOrder: false, isAlpha: false, isDescending: false, offset: 0, count: -1, gets: [] }
  for (const reader = new ArgumentReader(args, 1); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'ASC' || option === 'DESC') options.isDescending = option === 'DESC'
    else if (option === 'ALPHA') options.isAlpha = true
    else if (option === 'LIMIT' && reader.left >= 2)
      [options.offset, options.count] = [reader.integer(), reader.integer()]
    else if (option === 'STORE' && mayStore) options.destination = reader.bytes()
    else if (option === 'BY' || option === 'GET') {
      const pattern = reader.bytes()
      if (option === 'BY' && !pattern.includes(star)) options.keepsOrder = true
      else if (!readsAllKeys(db.caller.access))
        refuse(`${option} option of SORT denied due to insufficient ACL permissions.`)
      else if (leavesSlot(pattern, argument(args, 0)) && !db.mayLeaveSlot(pattern))
        refuse(
          `${option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.`
        )
      if (option === 'BY') options.by = new Pattern(pattern)
      else options.gets.push(new Pattern(pattern))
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

/** Stands for the string at the key that has the element in place of the first star, or with `->field` for a value of that hash. */
class Pattern {
  readonly #bytes: Buffer
  readonly #starAt: number
  readonly #keyEnd: number

  constructor(bytes: Buffer) {
    const at = bytes.indexOf(star)
    const arrow = at < 0 || at === bytes.length - 1 ? -1 : bytes.indexOf('->', at)
    this.#bytes = bytes
    this.#starAt = at
    this.#keyEnd = arrow < 0 || arrow + 2 === bytes.length ? bytes.length : arrow
  }

  /** Undefined unless it stands for a string. */
  stringKeyOf(element: Buffer): Buffer | undefined {
    return this.#keyEnd === this.#bytes.length ? this.keyOf(element) : undefined
  }

  lookUp(db: Keyspace, element: Buffer): Buffer | undefined {
    const bytes = this.#bytes
    if (bytes.length === 1 && bytes[0] === 0x23) return element
    const key = this.keyOf(element)
    if (key === undefined) return undefined
    if (this.#keyEnd === bytes.length) return stringAt(db, key)
    const collection = collectionOf(db.collections, key, db.readAny(key))
    return collection instanceof StoredHash ? collection.get(bytes.subarray(this.#keyEnd + 2)) : undefined
  }

  keyOf(element: Buffer): Buffer | undefined {
    const at = this.#starAt
    const length = this.#keyEnd - 1 + element.length
    if (at < 0 || length > keyBytesMax) return undefined
    const key = allocateKey(length)
    const elementEnd = copy(element, 0, element.length, key, copy(this.#bytes, 0, at, key, 0))
    copy(this.#bytes, at + 1, this.#keyEnd, key, elementEnd)
    return key
  }
}

const memberOf = (element: Buffer | Scored): Buffer => (element instanceof Uint8Array ? element : element.member)

const lengthOf = ({ length }: Buffer): number => length

function scoreOf(db: Keyspace, bytes: Buffer): number {
  db.collections.spend(1)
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
  db.holdsResult(bytes)
  if (keepsOrder) return (rank) => elements.memberAt(rank)
  const compared = isAlpha && by !== undefined ? new ScoreArray(db.collections) : elements
  if (!isAlpha || by !== undefined) {
    const members = readerOver(db.collections, elements.size, (i) => elements.memberAt(i), lengthOf)
    let index = 0
    yield* drain(by === undefined ? members : valuesOf(db, members, [by]), (value) => {
      if (!isAlpha) elements.scores[index++] = value === undefined ? 0 : (digitsOf(value) ?? scoreOf(db, value))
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
  return [readerOver(db.collections, end - start, (i) => at(start + i), lengthOf), end - start]
}

/** For each element, the values of the patterns. */
function valuesOf(
  db: Keyspace,
  reader: Reader<Buffer | Scored>,
  patterns: readonly Pattern[]
): Reader<Buffer | undefined> {
  let values: Reader<Buffer | undefined> | undefined
  return function* () {
    const some = values && (yield* values())
    if (some !== undefined) return some
    const elements = yield* reader()
    values = elements && lookUpAll(db, elements.map(memberOf), patterns)
    return values && []
  }
}

/** A read ends with its slice, in which the bytes of the values count. That bounds its memory. */
function lookUpAll(
  db: Keyspace,
  elements: readonly Buffer[],
  patterns: readonly Pattern[]
): Reader<Buffer | undefined> {
  const count = elements.length * patterns.length
  const patternAt = (i: number): Pattern => patterns[i % patterns.length] as Pattern
  const elementAt = (i: number): Buffer => elements[Math.floor(i / patterns.length)] as Buffer
  const valueAt = readTogether(db, count, (i) => patternAt(i).stringKeyOf(elementAt(i)))
  let index = 0
  let loadedEnd = 0
  const lookUp = (): Buffer | undefined => {
    try {
      return patternAt(index).lookUp(db, elementAt(index))
    } catch (error) {
      if (!(error instanceof DiskMiss) || index < loadedEnd) throw error
      loadedEnd = Math.min(count, index + keysAheadMax)
      const keys: Buffer[] = []
      for (let i = index; i < loadedEnd; i++) {
        const key = patternAt(i).keyOf(elementAt(i))
        if (key !== undefined) keys.push(key)
      }
      throw withLoad(error, () => loadKeys(db.caller.server.store.reads, db.database, keys))
    }
  }
  // A CacheMiss repeats the read, which then goes on with the values that it has.
  const values: (Buffer | undefined)[] = []
  return readerOf(db.collections, () => {
    for (; index < count && !db.isSliceOver; index++) {
      const known = valueAt(index)
      const value = known === null ? lookUp() : known
      const key = value && patternAt(index).keyOf(elementAt(index))
      if (key !== undefined) db.noteUse(key)
      values.push(value)
      db.collections.spend(1)
    }
    return index === count && values.length === 0 ? undefined : values.splice(0)
  })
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
