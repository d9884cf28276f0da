// How a consumer group hands out entries: new ones, those that a consumer has already, and those that it takes from others.
import type { Steps } from '../../../base/source.ts'
import { announce, fetched, repeat, visitEach } from '../store.ts'
import type { StreamEntry } from './entries.ts'
import type { PendingRange, StoredGroup } from './group.ts'
import type { Consumer, GroupPosition, Pending } from './group-records.ts'
import { compareIds, isLowest, lowestId, neighbourOf, type StreamId } from './ids.ts'
import type { StoredStream } from './stream.ts'

type Counters = Pick<StoredStream, 'size' | 'lastId' | 'maxDeletedId' | 'entriesAdded'>

/** Whether an entry from this id on was deleted, other than by trimming. */
function hasGapFrom({ size, maxDeletedId }: Counters, firstId: StreamId, id: StreamId): boolean {
  if (size === 0 || isLowest(maxDeletedId)) return false
  return compareIds(firstId, maxDeletedId) <= 0 && compareIds(id, maxDeletedId) <= 0
}

/** How many of all entries that were ever added come up to an id. It is known only at the ends of a stream. */
export function addedUpTo(stream: Counters, firstId: StreamId, id: StreamId): bigint | undefined {
  const { size, lastId, entriesAdded } = stream
  const toLast = compareIds(id, lastId)
  if (entriesAdded === 0n || toLast === 0 || (size === 0 && toLast < 0)) return entriesAdded
  const toFirst = compareIds(id, firstId)
  if (toLast > 0 || toFirst > 0 || hasGapFrom(stream, firstId, lowestId)) return undefined
  return entriesAdded - BigInt(toFirst < 0 ? size : size - 1)
}

/** The number of entries that the group has not delivered yet, as Redis counts it; undefined where Redis cannot tell. */
export function lagOf({ stream, lastId, entriesRead }: StoredGroup): bigint | undefined {
  const { firstId, entriesAdded } = stream
  const isCounted = entriesAdded > 0n && entriesRead !== undefined && !hasGapFrom(stream, firstId, lastId)
  const read = isCounted ? entriesRead : addedUpTo(stream, firstId, lastId)
  return read === undefined ? undefined : entriesAdded - read
}

/** Whether the stream has entries that the group has not delivered yet. */
export const hasNew = ({ stream, lastId }: StoredGroup): boolean => stream.rankOf(lastId, true) < stream.size

export interface Delivery {
  /** Its `seenAt` is the time of the delivery. */
  readonly consumer: Consumer
  readonly countMax: number
}

/** Visits the entries that the group has not delivered yet. They become pending if they need an acknowledgement. */
export function* deliverNew(
  group: StoredGroup,
  { consumer, countMax }: Delivery,
  needsAcknowledgement: boolean,
  visit: (entry: StreamEntry) => void
): Steps<void> {
  const { stream } = group
  const { store } = stream
  const ranks = yield* fetched(store, () => stream.ranksAfter(group.lastId, countMax))
  if (ranks.start === ranks.end) return
  // The first entry matters only for these, and to read it may need the disk.
  const needsFirst = group.entriesRead === undefined || !isLowest(stream.maxDeletedId)
  const firstId = needsFirst ? yield* fetched(store, () => stream.firstId) : lowestId
  let position: GroupPosition = group
  announce(store, 10 * (ranks.end - ranks.start))
  yield* visitEach(store, stream.reader(ranks), (entry) => {
    const { id } = entry
    const { entriesRead } = position
    if (needsAcknowledgement)
      group.setPending({ id, consumer: consumer.number, deliveredAt: consumer.seenAt, deliveries: 1n })
    const isCounted = entriesRead !== undefined && !hasGapFrom(stream, firstId, id)
    position = { lastId: id, entriesRead: isCounted ? entriesRead + 1n : addedUpTo(stream, firstId, id) }
    visit(entry)
  })
  yield* fetched(store, () => group.moveTo(position))
}

/** Visits the pending entries of a consumer above an id. One that was deleted from the stream has only its id. */
export function* deliverAgain(
  group: StoredGroup,
  { consumer, countMax }: Delivery,
  after: StreamId,
  visit: (id: StreamId, entry: StreamEntry | undefined) => void
): Steps<void> {
  const { stream } = group
  const first = neighbourOf(after, 1)
  if (first === undefined) return
  const { reader } = yield* fetched(stream.store, () => group.pending({ first, consumer, countMax }))
  yield* visitEach(stream.store, reader, (pending) => {
    const entry = stream.get(pending.id)
    if (entry !== undefined)
      group.setPending({ ...pending, deliveredAt: consumer.seenAt, deliveries: pending.deliveries + 1n })
    visit(pending.id, entry)
  })
}

export interface IdleRange extends PendingRange {
  readonly countMax: number
  readonly nowMs: number
  /** Only entries that were delivered at least so long ago count. */
  readonly minIdleMs: number
}

/** Visits pending entries with the name of their consumer, and the time since their delivery. */
export function* visitPending(
  group: StoredGroup,
  { countMax, nowMs, minIdleMs, ...range }: IdleRange,
  visit: (pending: Pending, owner: Buffer, idleMs: number) => void
): Steps<void> {
  const { store } = group.stream
  if (countMax === 0) return
  const { reader } = yield* fetched(store, () => group.pending(minIdleMs === 0 ? { ...range, countMax } : range))
  let left = countMax
  yield* visitEach(store, reader, (pending) => {
    const idleMs = nowMs - pending.deliveredAt
    if (minIdleMs !== 0 && idleMs < minIdleMs) return true
    store.spend(10)
    visit(pending, range.consumer?.name ?? group.ownerOf(pending), Math.max(0, idleMs))
    return --left > 0
  })
}

/** For `Claim.consumer`. It calls `meet` once, so the consumer is created only when it gets an entry. */
export function claimantOf(meet: () => Consumer): Claim['consumer'] {
  let consumer: Consumer | undefined
  return () => {
    consumer ??= meet()
    return consumer
  }
}

export interface Claim {
  /** Is called for each entry that is claimed, as a part of its step. */
  consumer(): Consumer
  readonly nowMs: number
  /** Only entries that were delivered at least so long ago are claimed. */
  readonly minIdleMs: number
  /** The entries are not read, and their deliveries are not counted. */
  readonly isIdOnly: boolean
  /** Also claims an entry that is not pending. */
  readonly isForced?: boolean
  readonly deliveredAt?: number | undefined
  readonly deliveries?: bigint | undefined
}

/**
 * Passes a pending entry to a consumer, in one step. Returns the entry if it did. An entry that was deleted from the stream
 * stops being pending.
 */
export function claim(group: StoredGroup, id: StreamId, options: Claim): StreamEntry | 'deleted' | undefined {
  const { nowMs, minIdleMs, isIdOnly, deliveredAt = nowMs } = options
  const { stream } = group
  const pending = group.pendingAt(id)
  if (!stream.has(id)) return group.acknowledge(id) ? 'deleted' : undefined
  if (pending === undefined ? options.isForced !== true : minIdleMs > 0 && nowMs - pending.deliveredAt < minIdleMs)
    return undefined
  const entry = isIdOnly ? { id, fields: [] } : stream.get(id)
  const deliveries = options.deliveries ?? (pending?.deliveries ?? 1n) + (isIdOnly ? 0n : 1n)
  group.setPending({ id, consumer: options.consumer().number, deliveredAt, deliveries })
  return entry
}

/** For each entry that it may claim, `claimIdle` looks at so many. */
const attemptsPerClaim = 10

/** Claims pending entries from an id on. Returns the id at which to go on; the lowest one at the end. */
export function* claimIdle(
  group: StoredGroup,
  from: StreamId,
  countMax: number,
  options: Claim,
  visit: (id: StreamId, entry: StreamEntry | 'deleted') => void
): Steps<StreamId> {
  let [left, attempts] = [countMax, attemptsPerClaim * countMax]
  let first: StreamId | undefined = from
  let next: Pending | undefined
  yield* repeat(group.stream.store, () => {
    next = first && group.outerPending(first)
    if (next === undefined || left === 0 || attempts === 0) return false
    const entry = claim(group, next.id, options)
    group.stream.store.spend(10)
    if (entry !== undefined) visit(next.id, entry)
    left -= Number(entry !== undefined)
    attempts--
    first = neighbourOf(next.id, 1)
    return true
  })
  return next?.id ?? lowestId
}
