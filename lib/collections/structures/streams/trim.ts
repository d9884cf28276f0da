// Trimming removes the oldest entries of a stream. Approximate trimming waits until it can remove many at once, so that most
// additions write no page at the front.
import type { Steps } from '../../../base/source.ts'
import { fetched } from '../store.ts'
import type { StreamEntry } from './entries.ts'
import { announceChange } from './id-map.ts'
import { compareIds, type StreamId } from './ids.ts'
import type { StoredStream } from './stream.ts'

export interface Trim {
  /** The number of entries to keep, or the lowest id. */
  readonly keep: number | StreamId
  readonly isApproximate: boolean
  /** How many entries an approximate trim removes at most; 0 for any number. */
  readonly limit?: number | undefined
}

const defaultStep = 100
const stepsMax = 100
const batchEntriesMax = 50_000

export const trimStepOf = ({ store }: StoredStream): number => store.thresholds.streamNodeEntries || defaultStep

/** The number of entries that a trim removes. With `added`, it counts as if that entry were the last one already. */
export function excessOf(stream: StoredStream, { keep, isApproximate, limit }: Trim, added?: StreamId): number {
  const size = stream.size + Number(added !== undefined)
  const exact =
    typeof keep === 'number'
      ? Math.max(0, size - keep)
      : stream.rankOf(keep) + Number(added !== undefined && compareIds(added, keep) < 0)
  if (!isApproximate || exact === 0) return exact
  const stepMax = trimStepOf(stream)
  const allowed = Math.min(exact, (limit ?? stepsMax * stepMax) || exact)
  if (allowed === size) return size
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

/** Adds an entry and removes `excess` entries. The entry is in the last batch, so a call that fails has not added it. */
export function* addAndTrim(stream: StoredStream, entry: StreamEntry, excess: number): Steps<void> {
  const old = Math.min(excess, stream.size)
  yield* removeOldest(stream, old)
  yield* fetched(stream.store, () => stream.insert(entry))
  yield* removeOldest(stream, excess - old)
}
