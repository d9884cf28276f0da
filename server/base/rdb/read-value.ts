// Reads a value of the RDB format, in every encoding that Redis has had for strings, hashes, lists, sets, sorted sets and streams.
// A byte before the value names its type and encoding. New versions add numbers, and leave the old ones as they are.
//
//   plain       count · elements, each as one or two strings; the score of a sorted set is a double or a short text
//   compact     one string with all elements (compact.ts)
//   quicklist   count · ziplists; from Redis 7.0 on, count · { 1 · one element | 2 · listpack }
//   stream      see read-stream.ts
//   module      the id of its type · fields. A document of RedisJSON is read as a string (json/read-document.ts)
//
// Hashes whose fields can expire have a time beside each field. Fields that have expired are read too.
import { atOnce, noBytes, type Steps } from '../../../lib/internal/base.ts'
import {
  type AnyElement,
  type Collection,
  type CollectionType,
  fieldExpiryMax,
  fieldOf,
  mapped,
  type PlainElement,
  type Reader,
  type StoredStream,
  type StreamElement
} from '../../../lib/internal/collections.ts'
import { bytesOfItem, Intset, type Item, type Items, Listpack, Ziplist, Zipmap } from './compact.ts'
import { malformed, unsupported } from './fault.ts'
import type { RdbInput } from './input.ts'
import { jsonTypeName, readDocument } from './json/read-document.ts'
import { StreamFiller, StreamReader, streamTypes } from './read-stream.ts'

/** It has to be read to its end before the input is used again. It does not notice a member that occurs twice. */
export interface RdbCollection {
  readonly type: CollectionType
  /** Whether `read` has returned the last elements. */
  readonly isRead: boolean
  /** What varve does not keep of the value as it is, as nouns in the plural. It is complete at the end. */
  readonly losses?: ReadonlySet<string>
  /** The next elements, which may be none. @throws RdbFault */
  read(): Steps<AnyElement[]>
}

interface Encoding {
  readonly type: CollectionType
  /** The encoding of its nodes. Without it, each node is an element. */
  readonly items?: new (
    bytes: Buffer
  ) => Items
  /** `one`: there is a single node, and no count. `marked`: a number before each node says whether it has items. */
  readonly nodes?: 'one' | 'marked'
  readonly hasTextScores?: boolean
  /** The time of a field is a length before it, an int64 after its value, or a third item. */
  readonly fieldTime?: 'before' | 'after' | 'item'
  /** The earliest time of all fields precedes the value. A time before a field then counts from it, plus 1. */
  readonly hasEarliestTime?: boolean
}

export const stringType = 0
/** The plain encodings, which every version of Redis from 4.0 on reads. */
export const plainTypes = { list: 1, set: 2, hash: 4, sortedSet: 5 } as const
/** The plain hash with times, from Redis 7.4 on. */
export const redisHashType = 24
/** Valkey writes its hash with times under the number 22, which has another meaning in Redis. */
export const valkeyHashType = 256 + 22

/** The number by which this folder knows a type, in data of that version. Valkey's versions begin at 80. */
export const typeIn = (version: number, byte: number): number => (version >= 80 && byte >= 22 ? 256 + byte : byte)

const encodings = new Map<number, Encoding>([
  [plainTypes.list, { type: 'list' }],
  [plainTypes.set, { type: 'set' }],
  [3, { type: 'sortedSet', hasTextScores: true }],
  [plainTypes.hash, { type: 'hash' }],
  [plainTypes.sortedSet, { type: 'sortedSet' }],
  [9, { type: 'hash', items: Zipmap, nodes: 'one' }],
  [10, { type: 'list', items: Ziplist, nodes: 'one' }],
  [11, { type: 'set', items: Intset, nodes: 'one' }],
  [12, { type: 'sortedSet', items: Ziplist, nodes: 'one' }],
  [13, { type: 'hash', items: Ziplist, nodes: 'one' }],
  [14, { type: 'list', items: Ziplist }],
  [16, { type: 'hash', items: Listpack, nodes: 'one' }],
  [17, { type: 'sortedSet', items: Listpack, nodes: 'one' }],
  [18, { type: 'list', items: Listpack, nodes: 'marked' }],
  [20, { type: 'set', items: Listpack, nodes: 'one' }],
  [22, { type: 'hash', fieldTime: 'before' }],
  [23, { type: 'hash', items: Listpack, nodes: 'one', fieldTime: 'item' }],
  [redisHashType, { type: 'hash', fieldTime: 'before', hasEarliestTime: true }],
  [25, { type: 'hash', items: Listpack, nodes: 'one', fieldTime: 'item', hasEarliestTime: true }],
  [valkeyHashType, { type: 'hash', fieldTime: 'after' }]
])

export const moduleTypes = { first: 6, annotated: 7 } as const
export const arrayType = 28

/** Hashes of Redis 8.10 that share their field names. A payload has the names, and a file refers to a record with them. */
export const templateTypes = { packed: 29, packedById: 30, plain: 31, plainById: 32 } as const
export const hasTemplate = (type: number): boolean => type >= templateTypes.packed && type <= templateTypes.plainById
export const noTemplates =
  'varve does not read hashes with a template, which HIMPORT and hash-min-template-entries make'

/**
 * Returns a string, or the reader of a collection. With `isCheck`, the reader checks the same but is faster: in place of
 * an element it returns only the member, and the entries of a stream have no fields. @throws RdbFault
 */
export function readValue(input: RdbInput, type: number, isCheck = false): Buffer | RdbCollection {
  if (type === stringType) return input.string()
  const encoding = encodings.get(type)
  if (encoding !== undefined) return new ElementReader(input, encoding, isCheck)
  if (Object.values<number>(streamTypes).includes(type)) return new StreamReader(input, type, isCheck)
  if (hasTemplate(type)) unsupported(noTemplates)
  if (type === arrayType) unsupported('varve has no arrays')
  if (type !== moduleTypes.first && type !== moduleTypes.annotated) unsupported(`the type ${type % 256} is unknown`)
  return atOnce(readModuleValue(input, type))
}

/** `readValue` with pauses within a long string. */
export function* readPacedValue(input: RdbInput, type: number): Steps<Buffer | RdbCollection> {
  if (type === moduleTypes.annotated) return yield* readModuleValue(input, type)
  return type === stringType ? yield* input.pacedString() : readValue(input, type)
}

function readModuleValue(input: RdbInput, type: number): Steps<Buffer> {
  const { name, version } = moduleIdIn(input)
  if (name === jsonTypeName && type === moduleTypes.annotated) return readDocument(input, version)
  return unsupported(`varve has no types of modules, such as ${name}`)
}

/** Reads the id of a module's type: nine characters of six bits each, and a version. */
export function moduleIdIn(input: RdbInput): { readonly name: string; readonly version: number } {
  const id = Buffer.alloc(9)
  id.writeBigUInt64BE(input.uint64())
  return { name: id.toString('base64url').slice(0, 9), version: id.readUInt16BE(6) & 0x3ff }
}

/** One call of a reader handles about this many nodes and elements, or this many bytes. */
const readMax = { steps: 256, bytes: 2 ** 18 } as const

/** The lengths 253 to 255 of a score stand for these. */
const specialScores = [Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]

class ElementReader implements RdbCollection {
  readonly type: CollectionType
  readonly #input: RdbInput
  readonly #encoding: Encoding
  readonly #isCheck: boolean
  /** What has to be added to a time before a field. */
  readonly #baseMs: number
  #nodesLeft: number
  /** The rest of the present node. */
  #items: Items | undefined
  /** The size of the elements that this call of `read` has found. */
  #bytes = 0

  constructor(input: RdbInput, encoding: Encoding, isCheck: boolean) {
    this.#isCheck = isCheck
    this.type = encoding.type
    this.#input = input
    this.#encoding = encoding
    this.#baseMs = encoding.hasEarliestTime === true ? input.time() - 1 : 0
    this.#nodesLeft = encoding.nodes === 'one' ? 1 : input.length()
    input.expect(this.#nodesLeft)
  }

  get isRead(): boolean {
    return this.#items === undefined && this.#nodesLeft === 0
  }

  *read(): Steps<PlainElement[]> {
    const input = this.#input
    const { type, items, nodes, fieldTime } = this.#encoding
    const elements: PlainElement[] = []
    this.#bytes = 0
    for (let steps = 0; steps < readMax.steps && this.#bytes < readMax.bytes && !this.isRead; steps++) {
      if (this.#items !== undefined) {
        steps += this.#takeItems(this.#items, elements, readMax.steps - steps)
        continue
      }
      this.#nodesLeft--
      const hasItems = items !== undefined && (nodes !== 'marked' || hasItemsByMark(input.length()))
      const before = fieldTime === 'before' ? input.length() : 0
      const first = input.isCompressed ? yield* input.pacedString() : input.string()
      if (hasItems) this.#items = new items(first)
      else if (type === 'hash') {
        if (this.#isCheck) input.checkString()
        const value = this.#isCheck ? noBytes : input.isCompressed ? yield* input.pacedString() : input.string()
        elements.push(this.#elementOf(first, value, fieldTime && this.#expiryOfField(before)))
      } else elements.push(this.#elementOf(first, type === 'sortedSet' ? this.#score() : undefined))
    }
    return elements
  }

  /** Returns the number of elements that it has added. */
  #takeItems(items: Items, elements: PlainElement[], countMax: number): number {
    const isPair = this.type === 'hash' || this.type === 'sortedSet'
    const passesFirst = this.#isCheck && this.type === 'list'
    const passesSecond = this.#isCheck && this.type === 'hash'
    let count = 0
    for (; count < countMax && this.#bytes < readMax.bytes; count++) {
      const first = passesFirst ? items.pass() : items.next()
      if (first === undefined) {
        this.#items = undefined
        break
      }
      const second = isPair ? ((passesSecond ? items.pass() : items.next()) ?? malformed(unpaired)) : undefined
      const time = this.#encoding.fieldTime === 'item' ? (items.next() ?? malformed(unpaired)) : 0
      elements.push(this.#elementOf(bytesOfItem(first), second, time === 0 ? undefined : expiryIn(time)))
    }
    return count
  }

  #expiryOfField(before: number): number | undefined {
    if (this.#encoding.fieldTime === 'before') return before === 0 ? undefined : expiryIn(this.#baseMs + before)
    const after = this.#input.time()
    return after === -1 ? undefined : expiryIn(after)
  }

  #elementOf(first: Buffer, second: Item | undefined, expiresAt?: number): PlainElement {
    this.#bytes += first.length
    if (second === undefined) return first
    const score = this.type === 'sortedSet' ? scoreOf(second) : undefined
    if (this.#isCheck) return first
    if (score !== undefined) return { member: first, score }
    const value = bytesOfItem(second)
    this.#bytes += value.length
    return fieldOf(first, value, expiresAt)
  }

  #score(): Item {
    const input = this.#input
    if (this.#encoding.hasTextScores !== true) return input.double()
    const length = input.byte()
    return specialScores[length - 253] ?? input.take(length)
  }
}

const unpaired = 'the last member lacks its value'

/** Valkey allows later times than Redis and varve. */
const expiryIn = (time: Item): number =>
  typeof time === 'number' && time >= 0
    ? Math.min(Math.max(time, 1), fieldExpiryMax)
    : malformed('the expiry time of a field is invalid')

const hasItemsByMark = (mark: number): boolean =>
  mark === 1 || mark === 2 ? mark === 2 : malformed('a node of a list has an unknown form')

const scoreBytesMax = 255

function scoreOf(item: Item): number {
  const score =
    typeof item === 'number' ? item : item.length > scoreBytesMax ? Number.NaN : numberOf(item.toString('latin1'))
  return Number.isNaN(score) ? malformed('a score is not a number') : score
}

const numberOf = (text: string): number =>
  /^[+-]?(inf|[\d.][\d.e+-]*)$/i.test(text) ? Number(text.replace(/inf/i, 'Infinity')) : Number.NaN

export const repeatedMember = 'a member occurs twice'

/**
 * Adds the elements to a collection that was opened without an entry. The caller saves it, or deletes its subkeys
 * after an error. A hash stays empty if all its fields have expired.
 * @throws RdbFault, also for a member that occurs twice, and if there is none and it is no stream.
 */
export function* fillFrom(target: Collection<unknown>, source: RdbCollection): Steps<void> {
  const { store } = target
  const paced: Reader<AnyElement> = function* () {
    if (store.isSliceOver) yield
    store.spend(readMax.steps)
    return source.isRead ? undefined : yield* source.read()
  }
  if (source.type === 'stream')
    return yield* new StreamFiller(target as StoredStream).fill(paced as Reader<StreamElement>)
  let count = 0
  let expired = 0
  const counted = (element: AnyElement): AnyElement => {
    count++
    if ('expiresAt' in element && element.expiresAt <= store.nowMs) expired++
    return element
  }
  yield* target.addAsWhole(mapped(paced, counted))
  if (target.size < count - expired) malformed(repeatedMember)
  if (count === 0) malformed('the collection is empty')
}
