// Reads a stream of the RDB format. Redis 7.0 added what is marked with ¹, and Redis 7.2 what is marked with ².
//
//   stream    count · nodes · length · last id · first id¹ · highest deleted id¹ · entries added¹ · count · groups
//   node      string with the base id · string with a listpack (compact.ts):
//               live entries · deleted entries · count · base fields · 0 · entries
//   entry     flags · milliseconds and sequence, less those of the base id · (values | count · fields with their values) ·
//               number of items before this one
//   group     name · last id · entries read¹ · count · { raw id · time · deliveries } · count · consumers
//   consumer  name · time of its last call · time of its last delivery² · count · raw ids
//
// An id is two lengths, a raw id 16 bytes, and a time an int64 LE.
import { Fetch, type Steps } from '../../lib/base/source.ts'
import type { Reader } from '../../lib/collections/store.ts'
import { addedUpTo } from '../../lib/collections/streams/delivery.ts'
import type { ElementOf, StreamElement } from '../../lib/collections/streams/elements.ts'
import { findGroup, type Group } from '../../lib/collections/streams/group.ts'
import { lowestId, type StreamId, streamIdBytes, streamIdOf } from '../../lib/collections/streams/ids.ts'
import type { Stream } from '../../lib/collections/streams/stream.ts'
import { addElement, addToGroup, bytesOfElement } from '../../lib/collections/streams/transfer.ts'
import { listpackItems } from './compact.ts'
import { malformed, RdbFault, type RdbInput } from './input.ts'

export const streamTypes = { first: 15, withCounters: 19, withActiveTimes: 21 } as const
export const entryFlags = { deleted: 1, hasBaseFields: 2 } as const

/** The format lists the pending entries of a group first, and then says which consumer has each. */
export type RdbStreamElement =
  | StreamElement
  | ({ readonly kind: 'uncountedGroup' } & Omit<ElementOf<'group'>, 'kind' | 'entriesRead'>)
  | ({ readonly kind: 'unowned' } & Omit<ElementOf<'pending'>, 'kind' | 'consumer'>)
  | ({ readonly kind: 'owned' } & Pick<ElementOf<'pending'>, 'group' | 'consumer' | 'id'>)

type Wait = Steps<void> extends Generator<infer Yielded> ? Yielded : never
type Parse<Result = void> = Generator<RdbStreamElement | Wait, Result, void>

/** One call of the reader returns at most this many elements, or about this many bytes. */
const readMax = { elements: 64, bytes: 2 ** 18 } as const
const itemsPerSlice = 2_048
/** Each field is an object in memory. By default, a request cannot have more. */
const fieldsMax = 2 ** 19

export function streamReaderOf(input: RdbInput, type: number): Reader<RdbStreamElement> {
  const parse = new StreamParser(input, type).stream()
  return function* () {
    const elements: RdbStreamElement[] = []
    for (let bytes = 0; elements.length < readMax.elements && bytes < readMax.bytes; ) {
      const { value, done } = parse.next()
      if (done === true) return elements.length === 0 ? undefined : elements
      if (value === undefined || value instanceof Fetch || !('kind' in value)) yield value
      else {
        elements.push(value)
        bytes += bytesOf(value)
      }
    }
    return elements
  }
}

/** A name counts only once, as in the input. */
function bytesOf(element: RdbStreamElement): number {
  if (element.kind === 'entry') return bytesOfElement(element)
  if (element.kind === 'consumer') return element.consumer.length
  return element.kind === 'group' || element.kind === 'uncountedGroup' ? element.group.length : 4 * streamIdBytes
}

/** No consumer has this number. */
const nobody = 0

/**
 * Returns a step that adds the next element of the reader, and returns about its size. It keeps the last group and
 * consumer, because their names may be long. @throws RdbFault
 */
export function streamFillerOf(stream: Stream): (element: RdbStreamElement) => number {
  let [group, consumer]: [Group | undefined, number | undefined] = [undefined, undefined]
  const faultOf = (element: RdbStreamElement): string | undefined => {
    if (element.kind === 'entry' || element.kind === 'history') return addElement(stream, element)
    if (element.kind === 'group' || element.kind === 'uncountedGroup') {
      const entriesRead =
        'entriesRead' in element ? element.entriesRead : addedUpTo(stream, stream.firstId, element.lastId)
      group = undefined
      return addElement(stream, { ...element, kind: 'group', entriesRead })
    }
    group ??= findGroup(stream, element.group) as Group
    if (element.kind === 'consumer' || element.kind === 'pending') {
      consumer = undefined
      return addToGroup(group, element)
    }
    const pending = group.pendingAt(element.id)
    if (element.kind === 'unowned' && pending === undefined) group.setPending({ ...element, consumer: nobody })
    else if (element.kind === 'owned' && pending?.consumer === nobody) {
      consumer ??= group.consumer(element.consumer)?.number as number
      group.setPending({ ...pending, consumer })
    } else return unmatched
    return undefined
  }
  return (element) => {
    const [fault, bytes] = [faultOf(element), bytesOf(element)]
    stream.store.spend(5 + (bytes >>> 8))
    return fault === undefined ? bytes : malformed(fault)
  }
}

const unmatched = 'the pending entries of a group do not match those of its consumers'
const badNode = 'a node of a stream is damaged'

class StreamParser {
  readonly #input: RdbInput
  readonly #type: number
  /** The rest of the present node. */
  #items: Iterator<Buffer, void> = [][Symbol.iterator]()
  #itemsRead = 0

  constructor(input: RdbInput, type: number) {
    this.#input = input
    this.#type = type
  }

  *stream(): Parse {
    const input = this.#input
    let size = 0
    for (let left = yield* input.length(); left > 0; left--) size += yield* this.#node()
    if ((yield* input.length()) !== size) malformed('a stream has another length than it announces')
    const lastId = yield* this.#id()
    if (this.#type === streamTypes.first)
      yield { kind: 'history', lastId, maxDeletedId: lowestId, entriesAdded: BigInt(size) }
    else {
      yield* this.#id()
      yield { kind: 'history', lastId, maxDeletedId: yield* this.#id(), entriesAdded: yield* input.uint64() }
    }
    for (let left = yield* input.length(); left > 0; left--) yield* this.#group()
  }

  /** Returns the number of its entries. */
  *#node(): Parse<number> {
    const base = yield* this.#input.string()
    if (base.length !== streamIdBytes) malformed(badNode)
    this.#items = listpackItems(yield* this.#input.string())
    const [live, deleted] = [this.#count(), this.#count()]
    const baseFields = yield* this.#take(this.#fieldCount())
    const baseBytes = baseFields.reduce((sum, { length }) => sum + length, 0)
    if (this.#count() !== 0) malformed(badNode)
    const halfAt = (at: number): bigint => BigInt.asUintN(64, base.readBigUInt64BE(at) + BigInt(this.#integer()))
    let found = 0
    for (let left = live + deleted; left > 0; left--) {
      const flags = this.#count()
      const id = streamIdOf(halfAt(0), halfAt(8))
      const hasBaseFields = (flags & entryFlags.hasBaseFields) !== 0
      const items = yield* this.#take(hasBaseFields ? baseFields.length : 2 * this.#fieldCount())
      if (this.#count() !== items.length + (hasBaseFields ? 3 : 4)) malformed(badNode)
      if ((flags & entryFlags.deleted) !== 0) continue
      // Every entry is stored with its fields, so a small node can stand for much more.
      if (hasBaseFields) this.#input.count(baseBytes)
      const fields = hasBaseFields ? items.flatMap((value, i) => [baseFields[i] as Buffer, value]) : items
      yield { kind: 'entry', id, fields }
      found++
    }
    return found === live && this.#items.next().done === true ? found : malformed(badNode)
  }

  *#group(): Parse {
    const input = this.#input
    const [group, lastId] = [yield* input.string(), yield* this.#id()]
    if (this.#type === streamTypes.first) yield { kind: 'uncountedGroup', group, lastId }
    else {
      const entriesRead = BigInt.asIntN(64, yield* input.uint64())
      yield { kind: 'group', group, lastId, entriesRead: entriesRead < 0n ? undefined : entriesRead }
    }
    let unowned = yield* input.length()
    for (let left = unowned; left > 0; left--) {
      const [id, deliveredAt] = [yield* input.take(streamIdBytes), yield* this.#time()]
      yield { kind: 'unowned', group, id, deliveredAt, deliveries: yield* input.uint64() }
    }
    for (let consumersLeft = yield* input.length(); consumersLeft > 0; consumersLeft--) {
      const consumer = yield* input.string()
      yield { kind: 'consumer', group, consumer, seenAt: yield* this.#time() }
      if (this.#type === streamTypes.withActiveTimes) yield* input.take(8)
      for (let left = yield* input.length(); left > 0; left--, unowned--)
        yield { kind: 'owned', group, consumer, id: yield* input.take(streamIdBytes) }
    }
    if (unowned !== 0) malformed(unmatched)
  }

  *#id(): Steps<StreamId> {
    return streamIdOf(yield* this.#input.uint64(), yield* this.#input.uint64())
  }

  *#time(): Steps<number> {
    const time = Number((yield* this.#input.take(8)).readBigInt64LE())
    return Number.isSafeInteger(time) ? time : malformed('a time of a group is out of range')
  }

  *#take(count: number): Steps<Buffer[]> {
    const items: Buffer[] = []
    while (items.length < count) {
      items.push(this.#item())
      if (this.#itemsRead < itemsPerSlice) continue
      this.#itemsRead = 0
      yield
    }
    return items
  }

  #item(): Buffer {
    this.#itemsRead++
    return this.#items.next().value ?? malformed(badNode)
  }

  #integer(): string {
    const text = this.#item().toString('latin1', 0, 21)
    return /^-?\d{1,19}$/.test(text) ? text : malformed(badNode)
  }

  #count(): number {
    const count = Number(this.#integer())
    return count >= 0 ? count : malformed(badNode)
  }

  #fieldCount(): number {
    const count = this.#count()
    if (count > fieldsMax) throw new RdbFault('unsupported', `an entry of a stream has over ${fieldsMax} fields`)
    return count > 0 ? count : malformed('an entry of a stream has no fields')
  }
}
