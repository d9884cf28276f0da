// What each request of the library (api/backend.ts) does: it opens the collection (structures/), reads or changes it,
// and saves it. When it runs is decided by calls.ts and transaction-calls.ts.
//
// An operation returns its answer, or a generator (`Steps`) if it may take long. If it needs the disk, it either throws
// a CacheMiss, and is then rolled back and run again, or its generator yields one, and continues after the fetch
// (running.ts).

import { invalid } from '../../base/errors.ts'
import type { Steps } from '../../base/source.ts'
import { addToCounter } from '../../bytes/counters.ts'
import { shownKey } from '../../bytes/explained.ts'
import type { Answers, CollectionRequest, Elements, Item } from '../api/backend.ts'
import type { Row } from '../api/streams/requests.ts'
import { combine, inOrder, type Operand, type SetOperation } from '../structures/algebra.ts'
import { classes, deleteSubkeysAt, type PlainCollection } from '../structures/any.ts'
import { StoredHash } from '../structures/hash.ts'
import { typeOf } from '../structures/head.ts'
import { StoredList } from '../structures/list.ts'
import type { Scored } from '../structures/scores.ts'
import { limitedRanks, type Ranks } from '../structures/sequence.ts'
import { StoredSet } from '../structures/set.ts'
import { type MemberBound, StoredSortedSet } from '../structures/sorted-set.ts'
import { type CollectionStore, drain, each, type Reader } from '../structures/store.ts'
import { rowsOfRange, streamOperations } from './stream-operations.ts'

type Outcome<Answer> = Answer | Steps<Answer>
type Operations = {
  readonly [Name in keyof Answers]: (store: CollectionStore, request: CollectionRequest) => Outcome<Answers[Name]>
}
type Element = Buffer | Scored | Row | readonly [Buffer, Buffer, ...unknown[]]
type Keyed = StoredHash | StoredSet | StoredSortedSet

export const isSteps = (outcome: unknown): outcome is Steps<unknown> =>
  typeof outcome === 'object' && outcome !== null && 'next' in outcome

/** Starts the operation of a request. Returns its answer, or the steps that lead to it. */
export const begin = (store: CollectionStore, request: CollectionRequest): unknown =>
  operations[request.name](store, request)

/** For an iteration: each call of the result reads the next page of a `range` request, or undefined at its end. */
export function readerFor(store: CollectionStore, request: CollectionRequest): () => Steps<Elements | undefined> {
  const reader = rangeReader(store, request)
  return () => nextPage(store, reader)
}

function* nextPage(store: CollectionStore, reader: Reader<Element>): Steps<Elements | undefined> {
  const page: (Item | Row)[] = []
  const elements = yield* reader()
  for (const element of elements ?? []) append(page, element)
  store.spend(page.length)
  return elements && page
}

const fewItemsMax = 128
const fewBytesMax = 2 ** 20

/** Whether a write takes a short time, however large its collection is. */
export function isBounded({ name, items, flags }: CollectionRequest): boolean {
  if (!Array.isArray(items) || items.length > fewItemsMax) return false
  if (name === 'pop') return items[0] <= fewItemsMax
  if (name === 'insert' || name === 'remove' || name === 'trim' || name === 'deleteRange') return false
  const { keep, limit = 0 } = flags.stream ?? {}
  if (keep !== undefined || limit > fewItemsMax || name === 'deleteGroup' || name === 'deleteConsumer') return false
  let bytes = 0
  for (const item of items as Item[]) bytes += typeof item === 'number' ? 0 : item.length
  return bytes <= fewBytesMax
}

/**
 * The wait queue that a request joins at its first key. Commands of the server use the same names, so clients and calls
 * that wait for the same thing share a queue. @see Wait
 */
export function waitQueueOf({ type, flags: { stream } }: CollectionRequest): {
  queue: string
  needsKey: boolean
  takes: boolean
} {
  if (stream === undefined) return { queue: type, needsKey: false, takes: true }
  if (stream.group === undefined) return { queue: `after ${stream.after}`, needsKey: false, takes: false }
  return { queue: `group ${Buffer.from(stream.group).toString('latin1')}`, needsKey: true, takes: true }
}

function open<Kind extends PlainCollection>(
  store: CollectionStore,
  { type, keys }: CollectionRequest,
  key = keys[0]
): Kind {
  return new classes[type](store, key, store.get(key, true)) as Kind
}

const bytesAt = ({ items }: CollectionRequest, index: number): Buffer => items.at(index) as Buffer
const numberAt = ({ items }: CollectionRequest, index: number): number => items.at(index) as number

/**
 * Answers are flat arrays: a field is followed by its value, and a member by its score. A row of a stream stays one
 * item.
 */
function append(all: (Item | Row)[], element: Element): void {
  if (element instanceof Uint8Array) all.push(element)
  else if ('score' in element) all.push(element.member, element.score)
  else if (typeof element[0] === 'string') all.push(element as Row)
  else all.push(element[0], element[1] as Buffer)
}

function* collect(store: CollectionStore, reader: Reader<Element>): Steps<Elements> {
  const all: (Item | Row)[] = []
  yield* drain(reader, (element) => {
    store.spend(1)
    append(all, element)
  })
  return all
}

/** The answers of `read` for each item. */
function lookUp<Found>(
  store: CollectionStore,
  request: CollectionRequest,
  read: (item: Buffer) => Found
): Outcome<Found[]> {
  return request.items.length === 1 ? [read(bytesAt(request, 0))] : lookUpEach(store, request, read)
}

function* lookUpEach<Found>(
  store: CollectionStore,
  request: CollectionRequest,
  read: (item: Buffer) => Found
): Steps<Found[]> {
  const found: Found[] = []
  yield* each(store, { length: request.items.length }, (_, i) => found.push(read(bytesAt(request, i))))
  return found
}

/** Completes a change and saves. The answer is what the change has counted, or the size of a list. */
function changed(collection: PlainCollection, counted: number | Steps<number>): Outcome<number> {
  const answer = (total: number): number => (collection instanceof StoredList ? collection.size : total)
  return typeof counted === 'number' ? saved(collection, answer(counted)) : savedAfter(collection, counted, answer)
}

/** Runs the steps and saves. `answer` turns their result into the answer of the operation. */
function* savedAfter<Result, Answer>(
  collection: PlainCollection,
  steps: Steps<Result>,
  answer: (result: Result) => Answer
): Steps<Answer> {
  const result = yield* steps
  yield* collection.saveInSlices()
  return answer(result)
}

function saved<Answer>(collection: PlainCollection, answer: Answer): Answer {
  collection.save()
  return answer
}

/**
 * The positions that a request selects. Its items are the two bounds, and for scores or members an offset and a limit.
 */
function ranksOf(sequence: StoredList | StoredSortedSet, request: CollectionRequest): Ranks {
  const { by = 'rank', isLast, excludesMin = false, excludesMax = false } = request.flags
  const min = request.items.at(0) as Item
  const max = request.items.at(1) as Item
  if (by === 'rank' || sequence instanceof StoredList)
    return sequence.ranksBetween(min as number, max as number, isLast)
  const isAll = min === Number.NEGATIVE_INFINITY && max === Number.POSITIVE_INFINITY && !excludesMin && !excludesMax
  if (isAll) return limitedRanks({ start: 0, end: sequence.size }, numberAt(request, 2), numberAt(request, 3), isLast)
  const { start, end } =
    by === 'member'
      ? sequence.ranksByMember(memberBound(min, excludesMin), memberBound(max, excludesMax))
      : sequence.ranksByScore(
          { value: min as number, isExclusive: excludesMin },
          { value: max as number, isExclusive: excludesMax }
        )
  return limitedRanks({ start, end }, numberAt(request, 2), numberAt(request, 3), isLast)
}

const memberBound = (bound: Item, isExclusive: boolean): MemberBound =>
  typeof bound !== 'number' ? { value: bound, isExclusive } : bound < 0 ? 'start' : 'end'

function rangeReader(store: CollectionStore, request: CollectionRequest): Reader<Element> {
  if (request.type === 'stream') return rowsOfRange(store, request)
  const collection = open(store, request)
  if (collection instanceof StoredHash || collection instanceof StoredSet) return collection.reader()
  return collection.reader(ranksOf(collection, request), request.flags.isLast)
}

/** As in Redis, a set can take the place of a sorted set. */
function operandAt(store: CollectionStore, request: CollectionRequest, key: Buffer, index: number): Operand {
  const entry = store.get(key, true)
  const isSet = request.type === 'set' || (entry !== undefined && typeOf(entry) === 'set')
  const collection = isSet ? new StoredSet(store, key, entry) : new StoredSortedSet(store, key, entry)
  return { collection, weight: numberAt(request, index) ?? 1 }
}

const combined = (operation: SetOperation) =>
  function* (store: CollectionStore, request: CollectionRequest): Steps<Elements> {
    const operands: Operand[] = []
    yield* each(store, request.keys, (key, i) => operands.push(operandAt(store, request, key, i)))
    const read = (): Reader<Scored> => combine({ operation, operands, aggregate: request.flags.aggregate ?? 'sum' })
    if (request.type === 'sortedSet') return yield* collect(store, (yield* inOrder(store, read)).reader)
    const members: Buffer[] = []
    yield* drain(read(), ({ member }) => members.push(member))
    return members
  }

const expiryOf = (store: CollectionStore, { flags: { expiry } }: CollectionRequest): number | undefined =>
  expiry && (expiry.isRelative ? expiry.ms + Math.floor(store.nowMs) : (store.checkedExpiry?.(expiry.ms) ?? expiry.ms))

function add(store: CollectionStore, request: CollectionRequest): Outcome<number> {
  const collection = open(store, request)
  const { items, flags } = request
  if (collection instanceof StoredHash) {
    const atMs = expiryOf(store, request)
    const step = (field: Uint8Array, i: number): boolean =>
      !(flags.only === 'new' && collection.has(field)) && collection.set(field, bytesAt(request, 2 * i + 1), atMs)
    const fieldAt = (i: number): Buffer => bytesAt(request, 2 * i)
    return changed(collection, collection.changeMembers(items.length / 2, fieldAt, step))
  }
  if (collection instanceof StoredSortedSet) {
    const elementAt = (i: number): Scored => ({ member: bytesAt(request, 2 * i), score: numberAt(request, 2 * i + 1) })
    return changed(collection, collection.addMany(items.length / 2, elementAt, flags))
  }
  const counted =
    collection instanceof StoredSet
      ? collection.putMany(items.length, (i) => bytesAt(request, i))
      : collection.pushMany(items.length, (i) => bytesAt(request, i), flags.isLast === true)
  return changed(collection, counted)
}

function increment(store: CollectionStore, request: CollectionRequest): number {
  const collection = open<StoredHash | StoredSortedSet>(store, request)
  const name = bytesAt(request, 0)
  const by = numberAt(request, 1)
  if (collection instanceof StoredSortedSet) {
    const { outcome, score } = collection.add(name, by, { isIncrement: true })
    if (outcome !== 'invalid') return saved(collection, score)
    throw invalid(
      `The member ${shownKey(name)} at the key ${shownKey(collection.key)} has the opposite infinite score. Set its score with add.`
    )
  }
  const { sum, value } = addToCounter(collection.get(name), by, request.flags.codec, collection.key, name)
  collection.set(name, Buffer.from(value), 'keep')
  return saved(collection, sum)
}

function pop(store: CollectionStore, request: CollectionRequest): Outcome<Elements> {
  const collection = open<StoredList | StoredSet | StoredSortedSet>(store, request)
  const count = numberAt(request, 0)
  const isLast = request.flags.isLast === true
  if (collection instanceof StoredSet) return savedAfter(collection, collection.popRandom(count), (members) => members)
  const all: Item[] = []
  const visit = (element: Element): void => append(all, element)
  if (count !== 1) return savedAfter(collection, collection.popMany(count, isLast, visit), () => all)
  const element = collection.pop(isLast)
  if (element !== undefined) visit(element)
  return saved(collection, all)
}

const operations: Operations = {
  ...streamOperations,
  type(store, { keys: [key] }) {
    const entry = store.get(key, false)
    return entry && typeOf(entry.isTyped ? (store.get(key, true, false) ?? entry) : entry)
  },
  size: (store, request) => open(store, request).size,
  get(store, request) {
    const found = open<StoredHash | StoredSortedSet>(store, request)
    return lookUp(store, request, (item) => (found instanceof StoredHash ? found.get(item) : found.scoreOf(item)))
  },
  has(store, request) {
    const table = open<StoredHash | StoredSet>(store, request)
    return lookUp(store, request, (item) => table.has(item))
  },
  ttl(store, request) {
    const hash = open<StoredHash>(store, request)
    const field = bytesAt(request, 0)
    return hash.has(field) ? (hash.expiryOf(field) ?? Number.POSITIVE_INFINITY) - store.nowMs : undefined
  },
  expire(store, request) {
    const hash = open<StoredHash>(store, request)
    const field = bytesAt(request, 0)
    const atMs = expiryOf(store, request)
    if (!hash.has(field)) return false
    hash.expire(field, atMs)
    return saved(hash, true)
  },
  find(store, request) {
    const sequence = open<StoredList | StoredSortedSet>(store, request)
    const isLast = request.flags.isLast === true
    if (sequence instanceof StoredList) return sequence.indexOf(bytesAt(request, 0), isLast)
    const rank = sequence.rankOf(bytesAt(request, 0))
    return isLast && rank !== undefined ? sequence.size - 1 - rank : rank
  },
  range: (store, request) => collect(store, rangeReader(store, request)),
  count(store, request) {
    const { start, end } = ranksOf(open<StoredSortedSet>(store, request), request)
    return end - start
  },
  random: (store, request) =>
    collect(store, open<Keyed>(store, request).sample(numberAt(request, 0), request.flags.repeats !== true)),
  union: combined('union'),
  intersection: combined('intersection'),
  difference: combined('difference'),
  clear(store, { keys: [key] }) {
    if (deleteSubkeysAt(store, key)) store.delHead(key)
    return undefined
  },
  add,
  delete(store, request) {
    const collection = open<Keyed>(store, request)
    const counted = collection.removeMany(request.items.length, (i) => bytesAt(request, i))
    return changed(collection, counted)
  },
  increment,
  pop,
  replace(store, request) {
    const list = open<StoredList>(store, request)
    return saved(list, list.set(numberAt(request, 0), bytesAt(request, 1)))
  },
  *insert(store, request) {
    const list = open<StoredList>(store, request)
    return saved(
      list,
      yield* list.insertBeside(bytesAt(request, 0), bytesAt(request, 1), request.flags.isLast === true)
    )
  },
  remove(store, request) {
    const list = open<StoredList>(store, request)
    const steps = list.remove(bytesAt(request, 0), request.flags.isLast === true, numberAt(request, 1) || list.size)
    return savedAfter(list, steps, (count) => count)
  },
  trim(store, request) {
    const list = open<StoredList>(store, request)
    return savedAfter(list, list.trim(numberAt(request, 0), numberAt(request, 1)), () => undefined)
  },
  deleteRange(store, request) {
    const set = open<StoredSortedSet>(store, request)
    const ranks = ranksOf(set, request)
    return savedAfter(set, set.removeRange(ranks), () => ranks.end - ranks.start)
  },
  move(store, request) {
    const [key, targetKey = key] = request.keys
    const source = open<StoredList>(store, request)
    if (source.size === 0) return undefined
    const target = key.equals(targetKey) ? source : open<StoredList>(store, request, targetKey)
    const value = source.moveTo(target, request.flags.isLast === true, request.flags.isToLast === true)
    source.save()
    return saved(target, value)
  }
}

/** Whether a write takes elements. If it finds none it has only read, so it needs no sync. */
export const isPoll = ({ name }: CollectionRequest): boolean => name === 'pop' || name === 'move' || name === 'deliver'
