// Trimming removes the oldest entries of a stream. Approximate trimming waits until it can remove many at once, so that most
// additions write no page at the front.
import type { Steps } from '../../../base/source.ts'
import { fetched, repeat } from '../store.ts'
import type { StreamEntry } from './entries.ts'
import { announceChange } from './id-map.ts'
import { compareIds, type StreamId } from './ids.ts'
import { eachGroup, lastReadByAll, type ReferencePolicy, referencesTo } from './references.ts'
import type { StoredStream } from './stream.ts'

export interface Trim {
  /** The number of entries to keep, or the lowest id. */
  readonly keep: number | StreamId
  readonly isApproximate: boolean
  /** How many entries an approximate trim removes at most; 0 for any number. */
  readonly limit?: number | undefined
  /** KEEPREF by default. */
  readonly policy?: ReferencePolicy | undefined
}

const defaultStep = 100
const stepsMax = 100
const idsPerPart = 1_024
const batchEntriesMax = 50_000

export const trimStepOf = ({ store }: StoredStream): number => store.thresholds.streamNodeEntries || defaultStep

/** The number of entries that a trim removes. With `added`, it counts as if that entry were the last one already. */
export function excessOf(stream: StoredStream, trim: Trim, added?: StreamId): number {
  const { keep, isApproximate, limit, policy = 'KEEPREF' } = trim
  const size = stream.size + Number(added !== undefined)
  const exact =
    typeof keep === 'number'
      ? Math.max(0, size - keep)
      : stream.rankOf(keep) + Number(added !== undefined && compareIds(added, keep) < 0)
  if (!isApproximate || exact === 0) return exact
  const stepMax = trimStepOf(stream)
  const allowed = Math.min(exact, (limit ?? stepsMax * stepMax) || exact)
  if (allowed === size || policy !== 'KEEPREF') return allowed
  // A short stream would otherwise grow to many times its length.
  const step = typeof keep === 'number' && keep > 0 ? Math.min(stepMax, Math.ceil(keep / 2)) : stepMax
  // Steps end where the nodes of Redis would.
  const removedBefore = Math.max(0, Number(stream.entriesAdded) - stream.size)
  return Math.max(0, allowed - ((removedBefore + allowed) % step))
}

/** Very many entries are removed in several batches, each of which leaves a valid stream. The caller saves the last one. */
export function* removeOldest(stream: StoredStream, count: number): Steps<void> {
  announceChange(stream.store, count)
  let left = count
  for (; left > batchEntriesMax; left -= batchEntriesMax) {
    yield* stream.removeRanks({ start: 0, end: batchEntriesMax })
    yield* stream.saveInSlices()
    yield* stream.store.flush()
  }
  if (left > 0) yield* stream.removeRanks({ start: 0, end: left })
}

/** Removes up to `excess` entries by the policy of the trim, and returns their number. @see removeOldest */
export function* removeExcess(stream: StoredStream, excess: number, trim?: Trim): Steps<number> {
  if (isSelective(stream, trim)) return yield* removeByPolicy(stream, excess, trim, 0)
  yield* removeOldest(stream, excess)
  return excess
}

const isSelective = ({ records }: StoredStream, trim: Trim | undefined): trim is Trim =>
  trim?.policy !== undefined && trim.policy !== 'KEEPREF' && records.tree.size > 0

/** It begins at the rank `from`. ACKED passes over pending entries, and removes later ones in their place. */
function* removeByPolicy(stream: StoredStream, excess: number, { keep, policy }: Trim, from: number): Steps<number> {
  const { store } = stream
  const lastId = policy === 'ACKED' ? yield* lastReadByAll(stream) : stream.lastId
  const end = yield* fetched(store, () =>
    Math.min(stream.rankOf(lastId, true), typeof keep === 'number' ? stream.size : stream.rankOf(keep))
  )
  announceChange(store, Math.min(excess, end - from))
  let removed = 0
  let stored = 0
  // `seen` and `end` are ranks from before the first removal.
  for (let seen = from; seen < end && removed < excess;) {
    if (removed - stored >= batchEntriesMax) {
      yield* stream.saveInSlices()
      yield* store.flush()
      stored = removed
    }
    const passed = seen - from - removed
    let ids = yield* idsAt(stream, seen - removed, Math.min(idsPerPart, end - seen, excess - removed + passed))
    seen += ids.length
    if (policy === 'ACKED') {
      const isReferenced = yield* referencesTo(stream, ids)
      ids = ids.filter((_, i) => isReferenced[i] === 0).slice(0, excess - removed)
    } else yield* eachGroup(stream, (group) => group.acknowledgeAll(ids))
    removed += yield* stream.trimIds(ids)
  }
  return removed
}

function* idsAt(stream: StoredStream, rank: number, count: number): Steps<StreamId[]> {
  const ids: StreamId[] = []
  yield* repeat(stream.store, () => ids.push(...stream.idsFrom(rank + ids.length, count - ids.length)) < count)
  return ids
}

/** `removeExcess` with a new entry. That is in the last batch, so a call that fails has not added it. */
export function* addAndTrim(stream: StoredStream, entry: StreamEntry, excess: number, trim?: Trim): Steps<number> {
  const removed = yield* removeExcess(stream, Math.min(excess, stream.size), trim)
  yield* fetched(stream.store, () => stream.insert(entry))
  if (removed === excess) return removed
  const last = isSelective(stream, trim) ? removeByPolicy(stream, 1, trim, stream.size - 1) : removeExcess(stream, 1)
  return removed + (yield* last)
}
