// StoredGroup: a consumer group of a stream, with its consumers and pending entries. The rules of collection.ts apply,
// and the stream saves the changes. Only a new group or `addConsumer` counts as added data, so a full disk lets
// consumers go on.
import { noBytes, noop } from '../../../base/empty.ts'
import type { Steps } from '../../../base/source.ts'
import { damaged } from '../head.ts'
import { uint48At } from '../items.ts'
import type { Ranks } from '../sequence.ts'
import { drain, each, fetched, type Reader, readerOf, repeat } from '../store.ts'
import {
  type Consumer,
  consumerKey,
  consumerKinds,
  consumerOf,
  consumerValue,
  type Delivered,
  type GroupPosition,
  type GroupRecord,
  groupOf,
  groupValue,
  type Pending,
  pendingOf,
  pendingValue,
  type RecordShape,
  recordKey,
  recordKinds,
  restOf,
  shapeOf,
  valueBytes,
  writePending
} from './group-records.ts'
import { announceChange, fewIdsMax, IdMap, sortedByIds } from './id-map.ts'
import { compareIds, highestId, lowestId, type StreamId } from './ids.ts'
import type { Records, StoredRecord } from './records.ts'
import type { StoredStream } from './stream.ts'

/** The deletion of a consumer holds this many of its ids in memory. */
const idsAtOnce = 4_096
const keptNamesMax = 1_024

const groupKey = (name: Uint8Array): Buffer => recordKey(0, recordKinds.group, name)

const ranksOfKind = ({ records }: StoredStream, group: number, kind: number): Ranks =>
  records.ranksOf(recordKey(group, kind), recordKey(group, kind + 1))

/** At least one record. A damaged tree can have records of another shape at these ranks. */
function readRecords(
  { records, key }: StoredStream,
  shape: RecordShape,
  rank: number,
  countMax: number
): StoredRecord[] {
  const found = records.read(rank, countMax)
  if (found.every((record) => shapeOf(record) === shape)) return found
  throw damaged(key, 'the records of its groups are not where its pages count them')
}

/** Some records that follow each other. They may be changed while they are read, but not added or removed. */
export interface Listing<Element> {
  readonly count: number
  readonly reader: Reader<Element>
  /** A reader of up to `countMax` of them, after the first `skipped`. */
  from(skipped: number, countMax?: number): Reader<Element>
}

function listingOf<Element>(
  stream: StoredStream,
  { start, end }: Ranks,
  read: (rank: number, countMax: number) => Element[]
): Listing<Element> {
  const from = (skipped: number, countMax = end): Reader<Element> => {
    let rank = start + skipped
    const last = Math.min(end, rank + countMax)
    return readerOf(stream.store, () => {
      if (rank >= last) return undefined
      const elements = read(rank, last - rank)
      rank += elements.length
      return elements
    })
  }
  return { count: end - start, reader: from(0), from }
}

/** In the order of their names. */
export const groupsOf = (stream: StoredStream): Listing<StoredGroup> =>
  listingOf(stream, ranksOfKind(stream, 0, recordKinds.group), (rank, countMax) =>
    readRecords(stream, 'group', rank, countMax).map((record) => new StoredGroup(stream, groupOf(record)))
  )

export function findGroup(stream: StoredStream, name: Uint8Array): StoredGroup | undefined {
  const key = groupKey(name)
  const value = stream.records.get(key)
  return value && new StoredGroup(stream, groupOf({ key, value }))
}

/** It creates a missing stream. REQUIRES: no group has this name. */
export function addGroup(stream: StoredStream, name: Buffer, { lastId, entriesRead }: GroupPosition): StoredGroup {
  const group = new StoredGroup(stream, { name, number: stream.newNumber(), lastId, entriesRead })
  stream.create()
  group.moveTo(group)
  return group
}

export interface PendingRange {
  readonly first?: StreamId | undefined
  readonly last?: StreamId | undefined
  /** Only the entries of this consumer. */
  readonly consumer?: Consumer | undefined
  readonly countMax?: number | undefined
}

type IdsByConsumer = Map<number, StreamId[]>

function addId(all: IdsByConsumer, consumer: number, id: StreamId): void {
  const ids = all.get(consumer)
  if (ids === undefined) all.set(consumer, [id])
  else ids.push(id)
}

export class StoredGroup implements GroupRecord {
  readonly stream: StoredStream
  readonly name: Buffer
  readonly number: number
  lastId: StreamId
  entriesRead: bigint | undefined
  readonly #records: Records
  /** The names of consumers by their numbers. */
  #names: Map<number, Buffer> | undefined

  constructor(stream: StoredStream, { name, number, lastId, entriesRead }: GroupRecord) {
    this.stream = stream
    this.name = name
    this.number = number
    this.lastId = lastId
    this.entriesRead = entriesRead
    this.#records = stream.records
  }

  moveTo(position: GroupPosition): void {
    this.stream.changeRecords(() => this.#records.set(groupKey(this.name), groupValue(this.number, position)))
    this.lastId = position.lastId
    this.entriesRead = position.entriesRead
  }

  *delete(): Steps<void> {
    const { stream, number } = this
    yield* this.#removeRange(recordKey(number, 0), recordKey(number + 1, 0))
    yield* fetched(stream.store, () => stream.changeRecords(() => this.#records.delete(groupKey(this.name))))
  }

  /** In the order of their names. */
  consumers(): Listing<Consumer> {
    const ranks = ranksOfKind(this.stream, this.number, recordKinds.consumer)
    return listingOf(this.stream, ranks, (rank, countMax) =>
      readRecords(this.stream, 'consumer', rank, countMax).map(consumerOf)
    )
  }

  consumer(name: Uint8Array): Consumer | undefined {
    const key = recordKey(this.number, recordKinds.consumer, name)
    const value = this.#records.get(key)
    return value && consumerOf({ key, value })
  }

  /** Notes a call of a consumer, and creates that if it is missing. */
  meet(name: Buffer, seenAt: number): { readonly consumer: Consumer; readonly isNew: boolean } {
    const { stream, number } = this
    const known = this.consumer(name)
    const consumer = { name, number: known?.number ?? stream.newNumber(), seenAt }
    if (known?.seenAt !== seenAt)
      stream.changeRecords(() => {
        this.#records.set(recordKey(number, recordKinds.consumer, name), consumerValue(consumer))
        if (known === undefined)
          this.#records.set(consumerKey(number, consumer.number, consumerKinds.name, name), noBytes)
      })
    return { consumer, isNew: known === undefined }
  }

  /** REQUIRES: no consumer has this name. */
  addConsumer(name: Buffer, seenAt: number): Consumer {
    this.stream.create()
    return this.meet(name, seenAt).consumer
  }

  /** Its pending entries are never delivered again. Returns their number. */
  *deleteConsumer(consumer: Consumer): Steps<number> {
    const { stream, number } = this
    const [{ count }, all] = yield* fetched(stream.store, () => [this.pending({ consumer }), this.pending()] as const)
    announceChange(stream.store, count)
    if (count === all.count)
      yield* this.#removeRange(recordKey(number, recordKinds.pending), recordKey(number, recordKinds.pending + 1))
    else
      for (let done = 0; done < count; done += idsAtOnce) {
        const ids: StreamId[] = []
        const owned = yield* fetched(stream.store, () => this.idsOf(consumer))
        yield* drain(owned.from(done, idsAtOnce), (id) => ids.push(id))
        if ((yield* this.#map().remove(ids)) !== ids.length) throw this.#mismatch()
      }
    yield* this.#removeRange(consumerKey(number, consumer.number, 0), consumerKey(number, consumer.number + 1, 0))
    yield* fetched(stream.store, () =>
      stream.changeRecords(() => this.#records.delete(recordKey(number, recordKinds.consumer, consumer.name)))
    )
    return count
  }

  ownerOf({ consumer }: Pending): Buffer {
    const known = this.#names?.get(consumer)
    if (known !== undefined) return known
    const keyOf = (kind: number): Buffer => consumerKey(this.number, consumer, kind)
    const { start, end } = this.#records.ranksOf(keyOf(consumerKinds.name), keyOf(consumerKinds.pending))
    if (start === end) throw this.#mismatch()
    const name = restOf((readRecords(this.stream, 'name', start, 1)[0] as StoredRecord).key)
    this.stream.store.spend(10)
    this.#names ??= new Map()
    if (this.#names.size < keptNamesMax && name.length < 1_024) this.#names.set(consumer, name)
    return name
  }

  pendingAt(id: StreamId): Pending | undefined {
    const value = this.#records.get(recordKey(this.number, recordKinds.pending, id))
    return value && pendingOf(id, value)
  }

  /** Returns a `pendingAt` that is faster for rising ids. It is valid until the records change. */
  finder(): (id: StreamId) => Pending | undefined {
    const map = this.#map()
    return (id) => {
      const place = map.find(id)
      return place && pendingOf(id, place.leaf, map.valueAt(place.leaf, place.at))
    }
  }

  /** The ids of a consumer's pending entries, in their order. */
  idsOf(consumer: Consumer): Listing<StreamId> {
    const map = this.#map(consumer.number)
    return listingOf(this.stream, this.#ranksOf({ consumer }), (rank, count) => map.read(rank, count, (id) => id))
  }

  /** In the order of their ids. */
  pending(range: PendingRange = {}): Listing<Pending> {
    const { consumer, countMax = Number.POSITIVE_INFINITY } = range
    const { start, end } = this.#ranksOf(range)
    const ranks = { start, end: Math.min(end, start + countMax) }
    return listingOf(this.stream, ranks, (rank, count) => {
      if (consumer === undefined) return this.#map().read(rank, count, pendingOf)
      const find = this.finder()
      return this.#map(consumer.number).read(rank, count, (id) => {
        const pending = find(id)
        if (pending === undefined) throw this.#mismatch()
        return pending
      })
    })
  }

  /** The first or last pending entry from an id on. */
  outerPending(first: StreamId, isLast = false): Pending | undefined {
    const { start, end } = this.#ranksOf({ first })
    const [record] = start < end ? readRecords(this.stream, 'pending', isLast ? end - 1 : start, 1) : []
    if (record !== undefined && compareIds(restOf(record.key), first) < 0) throw this.#mismatch()
    return record && pendingOf(restOf(record.key), record.value)
  }

  /** Adds or replaces a pending entry. */
  setPending(pending: Pending): void {
    const { id, consumer } = pending
    this.stream.store.spend(10)
    this.stream.changeRecords(() => {
      const old = this.#records.set(recordKey(this.number, recordKinds.pending, id), pendingValue(pending))
      const former = old && pendingOf(id, old).consumer
      if (former === consumer) return
      if (former !== undefined) this.#records.delete(consumerKey(this.number, former, consumerKinds.pending, id))
      this.#records.set(consumerKey(this.number, consumer, consumerKinds.pending, id), noBytes)
    })
  }

  /** Returns whether the entry was pending. */
  acknowledge(id: StreamId): boolean {
    const pending = this.pendingAt(id)
    this.stream.store.spend(10)
    if (pending === undefined) return false
    this.stream.changeRecords(() => {
      this.#records.delete(recordKey(this.number, recordKinds.pending, id))
      this.#records.delete(consumerKey(this.number, pending.consumer, consumerKinds.pending, id))
    })
    return true
  }

  /** `setPending` for many entries that one consumer gets. REQUIRES: their ids rise. */
  *setAllPending(consumer: number, all: readonly Delivered[]): Steps<void> {
    const { store } = this.stream
    if (all.length <= fewIdsMax)
      return yield* each(store, all, ({ id, deliveredAt, deliveries }) =>
        this.setPending({ id, consumer, deliveredAt, deliveries })
      )
    const ids: StreamId[] = []
    yield* each(store, all, ({ id }) => ids.push(id))
    const former: IdsByConsumer = new Map()
    yield* this.#map().set(
      ids,
      (i, bytes, at) => writePending(bytes, at, consumer, all[i] as Delivered),
      (i, bytes, at) => addId(former, uint48At(bytes, at), ids[i] as StreamId)
    )
    if (former.get(consumer)?.length === ids.length) return
    former.delete(consumer)
    yield* this.#disown(former)
    yield* this.#map(consumer).set(ids, noop)
  }

  /** `acknowledge` for many ids in any order. Returns how many entries were pending. */
  *acknowledgeAll(ids: StreamId[]): Steps<number> {
    const { stream } = this
    if (ids.length <= fewIdsMax)
      return yield* stream.changeInSlices(ids.length, (i) => this.acknowledge(ids[i] as StreamId))
    const map = this.#map()
    const owners: IdsByConsumer = new Map()
    const count = yield* map.remove(yield* sortedByIds(stream.store, ids, (id) => id), (id, { leaf, at }) =>
      addId(owners, uint48At(leaf, map.valueAt(leaf, at)), id)
    )
    yield* this.#disown(owners)
    return count
  }

  *#disown(owners: IdsByConsumer): Steps<void> {
    for (const [consumer, ids] of owners) {
      yield* this.#map(consumer).remove(ids)
      if (this.stream.store.isSliceOver) yield
    }
  }

  /** The pending entries of the group, or the ids of those of a consumer. */
  #map(consumer?: number): IdMap {
    const { stream, number } = this
    const isWhole = consumer === undefined
    return new IdMap(stream, {
      tree: this.#records.tree,
      prefix: isWhole ? recordKey(number, recordKinds.pending) : consumerKey(number, consumer, consumerKinds.pending),
      valueBytes: isWhole ? valueBytes.pending : 0,
      step: (change) => stream.changeRecords(change)
    })
  }

  #ranksOf({ first = lowestId, last = highestId, consumer }: PendingRange): Ranks {
    const keyOf = (id: StreamId): Buffer =>
      consumer === undefined
        ? recordKey(this.number, recordKinds.pending, id)
        : consumerKey(this.number, consumer.number, consumerKinds.pending, id)
    return this.#records.ranksOf(keyOf(first), keyOf(last), true)
  }

  *#removeRange(from: Buffer, to: Buffer): Steps<void> {
    const { stream } = this
    const { tree } = this.#records
    const { start, end } = yield* fetched(stream.store, () => this.#records.ranksOf(from, to))
    let left = end - start
    announceChange(stream.store, left)
    yield* repeat(stream.store, () => {
      if (left > 0) left -= stream.changeRecords(() => tree.removeRange(start, left))
      return left > 0
    })
  }

  #mismatch(): Error {
    return damaged(this.stream.key, 'the pending entries of a group do not match those of its consumers')
  }
}
