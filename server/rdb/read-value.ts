// Reads a value of the RDB format, in every encoding that Redis has had for strings, hashes, lists, sets, sorted sets and streams.
// A byte before the value names its type and encoding. New versions add numbers, and leave the old ones as they are.
//
//   plain       count · elements, each as one or two strings; the score of a sorted set is a double or a short text
//   compact     one string with all elements (compact.ts)
//   quicklist   count · ziplists; from Redis 7.0 on, count · { 1 · one element | 2 · listpack }
//   stream      see read-stream.ts
import type { Steps } from '../../lib/base/source.ts'
import type { Collection } from '../../lib/collections/collection.ts'
import type { PlainElement } from '../../lib/collections/elements.ts'
import type { CollectionType } from '../../lib/collections/head.ts'
import type { Reader } from '../../lib/collections/store.ts'
import type { Stream } from '../../lib/collections/streams/stream.ts'
import { type Items, intsetItems, listpackItems, ziplistItems, zipmapItems } from './compact.ts'
import { malformed, RdbFault, type RdbInput } from './input.ts'
import { type RdbStreamElement, streamFillerOf, streamReaderOf, streamTypes } from './read-stream.ts'

/** The reader has to reach its end before the input is used again. It throws an RdbFault for bad bytes. */
export interface RdbCollection {
  readonly type: CollectionType
  readonly reader: Reader<PlainElement | RdbStreamElement>
}

/** Reads one string, or one element of several strings, and returns the items in it. A number is a score. */
type Node = (input: RdbInput) => Steps<Iterable<Buffer | number>>

interface Encoding {
  readonly type: CollectionType
  /** Whether the number of nodes precedes them. Otherwise there is one. */
  readonly isCounted: boolean
  readonly node: Node
}

function* single(input: RdbInput): Steps<Buffer[]> {
  return [yield* input.string()]
}

function* pair(input: RdbInput): Steps<Buffer[]> {
  return [yield* input.string(), yield* input.string()]
}

function* withDouble(input: RdbInput): Steps<(Buffer | number)[]> {
  return [yield* input.string(), (yield* input.take(8)).readDoubleLE()]
}

/** The lengths 253 to 255 stand for these. */
const specialScores = [Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]

function* withText(input: RdbInput): Steps<(Buffer | number)[]> {
  const [member, length] = [yield* input.string(), yield* input.byte()]
  return [member, specialScores[length - 253] ?? (yield* input.take(length))]
}

const packed = (items: Items): Node =>
  function* (input) {
    return items(yield* input.string())
  }

function* quicklistNode(input: RdbInput): Steps<Iterable<Buffer>> {
  const container = yield* input.length()
  if (container !== 1 && container !== 2) malformed('a node of a list has an unknown form')
  return container === 1 ? yield* single(input) : listpackItems(yield* input.string())
}

const counted = (type: CollectionType, node: Node): Encoding => ({ type, isCounted: true, node })
const compact = (type: CollectionType, items: Items): Encoding => ({ type, isCounted: false, node: packed(items) })

export const stringType = 0
/** The plain encodings, which every version of Redis from 4.0 on reads. */
export const plainTypes = { list: 1, set: 2, hash: 4, sortedSet: 5 } as const

const encodings: Readonly<Record<number, Encoding>> = {
  [plainTypes.list]: counted('list', single),
  [plainTypes.set]: counted('set', single),
  3: counted('sortedSet', withText),
  [plainTypes.hash]: counted('hash', pair),
  [plainTypes.sortedSet]: counted('sortedSet', withDouble),
  9: compact('hash', zipmapItems),
  10: compact('list', ziplistItems),
  11: compact('set', intsetItems),
  12: compact('sortedSet', ziplistItems),
  13: compact('hash', ziplistItems),
  14: counted('list', packed(ziplistItems)),
  16: compact('hash', listpackItems),
  17: compact('sortedSet', listpackItems),
  18: counted('list', quicklistNode),
  20: compact('set', listpackItems)
}

const otherTypes = { 'types of modules': [6, 7], 'expiry of hash fields': [22, 23, 24, 25] }

/** Returns a string, or the reader of a collection. @throws RdbFault */
export function* readValue(input: RdbInput, type: number): Steps<Buffer | RdbCollection> {
  if (type === stringType) return yield* input.string()
  if (Object.values<number>(streamTypes).includes(type)) return { type: 'stream', reader: streamReaderOf(input, type) }
  const encoding = encodings[type]
  if (encoding === undefined) {
    const [name] = Object.entries(otherTypes).find(([, types]) => types.includes(type)) ?? []
    throw new RdbFault('unsupported', name === undefined ? `the type ${type} is unknown` : `varve has no ${name}`)
  }
  return { type: encoding.type, reader: elementsOf(input, encoding, encoding.isCounted ? yield* input.length() : 1) }
}

/** One call of a reader handles about this many nodes and items, or this many bytes. */
const readMax = { steps: 256, bytes: 2 ** 18 } as const

function elementsOf(input: RdbInput, { type, node }: Encoding, nodeCount: number): Reader<PlainElement> {
  let nodesLeft = nodeCount
  let items: Iterator<Buffer | number> | undefined
  return function* () {
    if (items === undefined && nodesLeft === 0) return undefined
    const elements: PlainElement[] = []
    for (let steps = 0, bytes = 0; steps < readMax.steps && bytes < readMax.bytes; steps++) {
      const first = items?.next().value as Buffer | undefined
      if (first === undefined) {
        items = undefined
        if (nodesLeft === 0) break
        nodesLeft--
        items = (yield* node(input))[Symbol.iterator]()
      } else if (type === 'list' || type === 'set') {
        elements.push(first)
        bytes += first.length
      } else {
        const second: Buffer | number = items?.next().value ?? malformed('the last member lacks its value')
        elements.push(type === 'hash' ? [first, second as Buffer] : { member: first, score: scoreOf(second) })
        bytes += first.length + (typeof second === 'number' ? 0 : second.length)
      }
    }
    return elements
  }
}

const scoreBytesMax = 255

function scoreOf(item: Buffer | number): number {
  const score =
    typeof item === 'number' ? item : item.length > scoreBytesMax ? Number.NaN : numberOf(item.toString('latin1'))
  return Number.isNaN(score) ? malformed('a score is not a number') : score
}

const numberOf = (text: string): number =>
  /^[+-]?(inf|[\d.][\d.e+-]*)$/i.test(text) ? Number(text.replace(/inf/i, 'Infinity')) : Number.NaN

/**
 * Adds the elements to a collection that was opened without an entry. The caller saves it, or deletes its parts after an
 * error. @throws RdbFault, also for a member that occurs twice, and if there is none and it is no stream.
 */
export function* fillFrom(target: Collection<unknown>, { type, reader }: RdbCollection): Steps<void> {
  const { store } = target
  const paced: RdbCollection['reader'] = function* () {
    if (store.isSliceOver) yield
    store.spend(readMax.steps)
    return yield* reader()
  }
  if (type === 'stream') return yield* target.build(paced as Reader<RdbStreamElement>, streamFillerOf(target as Stream))
  yield* target.fillAsWhole(paced, (element) => {
    const { size } = target
    target.insert(element)
    return target.size > size ? element : malformed('a member occurs twice')
  })
  if (target.size === 0) malformed('the collection is empty')
}
