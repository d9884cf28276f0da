// How a consumer group hands out entries: new ones, those that a consumer has already, and those that it takes from others.
import type { Steps } from '../../../base/source.ts'
import { drain, each, fetched, visitEach } from '../store.ts'
import type { StreamEntry } from './entries.ts'
import type { PendingRange, StoredGroup } from './group.ts'
import type { Consumer, Delivered, GroupPosition, Pending } from './group-records.ts'
import { announceChange, sortedByIds } from './id-map.ts'
import { compareIds, lowestId, neighbourOf, type StreamId } from './ids.ts'
import { positionAfter } from './lag.ts'

/** Deliveries are stored in parts of this size, so that their objects are freed while they are young. */
const partSize = 2_048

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
  let position: GroupPosition = group
  let rank = ranks.start
  announceChange(store, 5 * (ranks.end - ranks.start))
  for (let { start } = ranks; start < ranks.end; start += partSize) {
    const delivered: Delivered[] = []
    yield* drain(stream.reader({ start, end: Math.min(ranks.end, start + partSize) }), (entry) => {
      if (needsAcknowledgement) delivered.push({ id: entry.id, deliveredAt: consumer.seenAt, deliveries: 1n })
      position = positionAfter(stream, position, entry.id, rank++)
      store.spend(2)
      visit(entry)
    })
    yield* group.setAllPending(consumer.number, delivered)
  }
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
  const { count, from } = yield* fetched(stream.store, () => group.pending({ first, consumer, countMax }))
  const entries = stream.finder()
  announceChange(stream.store, 5 * count)
  for (let done = 0; done < count; done += partSize) {
    const delivered: Delivered[] = []
    yield* visitEach(stream.store, from(done, partSize), ({ id, deliveries }) => {
      const entry = entries.get(id)
      if (entry !== undefined) delivered.push({ id, deliveredAt: consumer.seenAt, deliveries: deliveries + 1n })
      stream.store.spend(2)
      visit(id, entry)
    })
    yield* group.setAllPending(consumer.number, delivered)
  }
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
    store.spend(1)
    visit(pending, range.consumer?.name ?? group.ownerOf(pending), Math.max(0, idleMs))
    return --left > 0
  })
}

export interface Claim {
  /** Is called as one step, only if an entry is claimed, and perhaps several times. */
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

const isIdle = ({ deliveredAt }: Delivered, { nowMs, minIdleMs }: Claim): boolean =>
  minIdleMs <= 0 || nowMs - deliveredAt >= minIdleMs

const claimedOf = (id: StreamId, old: Delivered | undefined, options: Claim): Delivered => ({
  id,
  deliveredAt: options.deliveredAt ?? options.nowMs,
  deliveries: options.deliveries ?? (old?.deliveries ?? 1n) + (options.isIdOnly ? 0n : 1n)
})

/** An entry that was deleted from the stream stops being pending. */
function* storeClaims(group: StoredGroup, options: Claim, claimed: Delivered[], deleted: StreamId[]): Steps<void> {
  announceChange(group.stream.store, claimed.length + deleted.length)
  if (deleted.length > 0) yield* group.acknowledgeAll(deleted)
  if (claimed.length === 0) return
  const { number } = yield* fetched(group.stream.store, () => options.consumer())
  yield* group.setAllPending(number, claimed)
}

/** Passes pending entries to a consumer, and visits these in the given order. An id that is given twice is claimed twice. */
export function* claim(
  group: StoredGroup,
  ids: readonly StreamId[],
  options: Claim,
  visit: (entry: StreamEntry) => void
): Steps<void> {
  const { store } = group.stream
  const entries = group.stream.finder()
  const pendingAt = group.finder()
  const claimed: Delivered[] = []
  const deleted: StreamId[] = []
  const indexes: number[] = []
  const isClaimed = new Uint8Array(ids.length)
  yield* each(store, ids, (_, i) => indexes.push(i))
  yield* each(store, yield* sortedByIds(store, indexes, (i) => ids[i] as StreamId), (i) => {
    const id = ids[i] as StreamId
    const last = claimed.at(-1)
    const isRepeated = last !== undefined && compareIds(last.id, id) === 0
    const old = isRepeated ? last : pendingAt(id)
    if (!entries.has(id)) deleted.push(id)
    else if (old === undefined ? options.isForced === true : isIdle(old, options)) {
      claimed[claimed.length - Number(isRepeated)] = claimedOf(id, old, options)
      isClaimed[i] = 1
    }
  })
  yield* storeClaims(group, options, claimed, deleted)
  yield* each(store, ids, (id, i) => {
    const entry = isClaimed[i] === 0 ? undefined : options.isIdOnly ? { id, fields: [] } : entries.get(id)
    store.spend(1)
    if (entry !== undefined) visit(entry)
  })
}

/** For each entry that it may claim, `claimIdle` looks at this many. */
const attemptsPerClaim = 10

/** Claims pending entries from an id on. Returns the id at which to go on; the lowest one at the end. */
export function* claimIdle(
  group: StoredGroup,
  from: StreamId,
  countMax: number,
  options: Claim,
  visit: (id: StreamId, entry: StreamEntry | 'deleted') => void
): Steps<StreamId> {
  const { store } = group.stream
  const entries = group.stream.finder()
  let left = countMax
  let attempts = attemptsPerClaim * countMax
  for (let first = from; ;) {
    const claimed: Delivered[] = []
    const deleted: StreamId[] = []
    let next: StreamId | undefined
    const { reader } = yield* fetched(store, () => group.pending({ first, countMax: attempts + 1 }))
    yield* visitEach(store, reader, (pending) => {
      const { id } = pending
      if (attempts === 0 || claimed.length + deleted.length === Math.min(left, partSize)) {
        next = id
        return false
      }
      const isClaimed = isIdle(pending, options)
      const entry = isClaimed && !options.isIdOnly ? entries.get(id) : entries.has(id) ? { id, fields: [] } : undefined
      if (entry === undefined) deleted.push(id)
      else if (isClaimed) claimed.push(claimedOf(id, pending, options))
      if (entry === undefined || isClaimed) visit(id, entry ?? 'deleted')
      store.spend(2)
      attempts--
      return true
    })
    yield* storeClaims(group, options, claimed, deleted)
    left -= claimed.length + deleted.length
    // Only in a damaged tree can the ids fall.
    if (next === undefined || left === 0 || attempts === 0 || compareIds(next, first) <= 0) return next ?? lowestId
    first = next
  }
}
