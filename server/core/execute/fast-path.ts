// The fast path: answers a burst of plain GET or SET requests (protocol/resp-bursts.ts) without an object for each request.
// The short bursts of a turn share one call of the store. It asks `admit` and the observers whether it applies, so it needs
// no test of its own for features such as rights or MONITOR.
//
// For example, the addon gets the positions of 100 keys in the received bytes, and returns the encoded replies. If the
// 41st value is not in memory, it returns 40 replies, and the 41st GET becomes an ordinary request, which can wait for the
// disk.

import { performance } from 'node:perf_hooks'
import { copy, copyAll, noBytes, SlabBuffer, type Spans } from '../../../lib/internal/base.ts'
import { missing, ok, type Reply } from '../../base/protocol/reply.ts'
import { type Burst, burstItemsMax, requestsOf } from '../../base/protocol/resp-bursts.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { ResolvedCommand } from '../commands/base/command.ts'
import { needsRequests } from '../store/signals.ts'
import type { Reads, Store } from '../store/store.ts'
import { admit } from './admit.ts'
import { dispatchAll, forwardRefused } from './dispatch.ts'
import { errorReplyTo } from './errors.ts'
import { type Barrier, type Gathered, Gathering } from './gathering.ts'

export type Encoded = Extract<Reply, { kind: 'encoded' }>

/** A connection that waits for its burst. None of its functions may throw. */
export interface Asker extends Gathered {
  readonly burst: Burst
  /** Takes the replies to the first requests of the burst, if there are any, and the time of each if it was measured. */
  answered(reply: Encoded | undefined, micros?: number): void
}

const samples = {
  GET: { name: 'GET', spelt: undefined, args: [noBytes] },
  SET: { name: 'SET', spelt: undefined, args: [noBytes, noBytes] }
}

/**
 * Whether a burst of SETs may lose its place in the queue (`needsRequests`). While it waits, a hash slot may move, the owner
 * of the lock may declare an index, or a swap may bring one.
 */
export const mayHandBack = (store: Store): boolean =>
  store.shard?.ownership !== undefined || store.isLocked === true || store.indexes.mayExist

/** Returns the command of the burst, or undefined if its requests have to be accepted one by one. */
export function admitBurst({ name }: Burst, caller: Caller): ResolvedCommand | undefined {
  // One request stands for all if the keys make no difference, and if each would be executed and answered at once.
  if (!caller.access.isEveryKey || caller.database !== 0) return undefined
  if (caller.transaction !== undefined || caller.repliesToDrop === 1) return undefined
  const { command, kind } = admit(name === 'GET' ? samples.GET : samples.SET, caller, 'resp')
  if (kind === 'answered' || (kind === 'write' && caller.forwardsWrites)) return undefined
  // Later writes would wait for the sync of a closed connection's burst, but only for the decision of its requests.
  if (kind === 'write' && caller.link.isDraining && mayHandBack(caller.server.store)) return undefined
  if (kind === 'write' && caller.server.store.shard?.throttle !== undefined) return undefined
  return caller.server.observers.allowBurst(caller, command) ? command : undefined
}

/** Bursts in chunks of up to this size are joined, which copies their chunks. Longer ones are worth a call of their own. */
const joinedChunkBytesMax = 2 * 2 ** 10
const joinedMax = { bytes: 64 * 2 ** 10, count: 1_024 } as const

export const isShort = ({ source }: Burst): boolean => source.length <= joinedChunkBytesMax

/** Calls `run` for the askers in groups, with the bursts of each group as one. `width` is the number of spans of an item. */
function inGroups(all: readonly Asker[], width: 2 | 4, run: (askers: readonly Asker[], joined: Spans) => void): void {
  for (let start = 0, end = 0; start < all.length; start = end) {
    let bytes = 0
    let count = 0
    for (; end < all.length && bytes < joinedMax.bytes && count < joinedMax.count; end++) {
      const { burst } = all[end] as Asker
      if (end > start && !(isShort(burst) && isShort((all[start] as Asker).burst))) break
      bytes += burst.source.length
      count += burst.count - burst.from
    }
    const askers = all.slice(start, end)
    run(askers, askers.length === 1 ? (askers[0] as Asker).burst : joined(askers, width, bytes, count))
  }
}

function joined(askers: readonly Asker[], width: number, bytes: number, count: number): Spans {
  const { buffer, byteOffset } = Buffer.allocUnsafe(4 * width * count)
  const spans = new Uint32Array(buffer, byteOffset, width * count)
  const source = Buffer.allocUnsafe(bytes)
  let used = 0
  let filled = 0
  for (const { burst } of askers) {
    for (let at = width * burst.from; at < width * burst.count; at += 2) {
      spans[filled++] = used + (burst.spans[at] as number)
      spans[filled++] = burst.spans[at + 1] as number
    }
    used = copyAll(burst.source, source, used)
  }
  return { source, spans, from: 0, count }
}

// ── GET ──────────────────────────────────────────────────────────────────────────────────────────────────────────

/** The largest total size of the replies of one call, for one connection and for several. Longer values become requests. */
const targetBytes = { alone: 64 * 2 ** 10, joined: 128 * 2 ** 10 } as const
const target = Buffer.allocUnsafeSlow(targetBytes.joined)
/** As many entries as a burst can have requests. */
const ends = new Uint32Array(burstItemsMax)

function lookupsIn(version: 2 | 3) {
  const outputOf = (bytes: number) => ({
    target: target.subarray(0, bytes),
    missing: encodeResp([missing], version),
    ends
  })
  const alone = outputOf(targetBytes.alone)
  const several = outputOf(targetBytes.joined)
  const run = (all: readonly Asker[], reads: Reads): void =>
    inGroups(all, 2, (askers, keys) => {
      const beganMs = performance.now()
      const replies = lookUp(askers, keys, reads, askers.length === 1 ? alone : several)
      const micros = ((performance.now() - beganMs) * 1_000) / (keys.count - keys.from)
      for (let i = 0; i < askers.length; i++) askers[i]?.answered(replies[i], micros)
    })
  return { alone, run, gathering: new Gathering(run) }
}

const lookups = { 2: lookupsIn(2), 3: lookupsIn(3) }

/** Answers the GETs together with those of other connections. */
export const gatherGets = (asker: Asker, { reads, version }: Caller, barrier: Barrier): void =>
  lookups[version].gathering.add(asker, reads, barrier)

/** Answers the GETs of several connections at once. */
export const answerTogether = (askers: readonly Asker[], reads: Reads, version: 2 | 3): void =>
  lookups[version].run(askers, reads)

/** Answers the first GETs of a burst at once. A read barrier has to have passed. */
export const answerGets = (burst: Burst, { reads, version }: Caller): Encoded | undefined =>
  lookUp([{ burst }], burst, reads, lookups[version].alone)[0]

/** Returns a reply for each of the first bursts. It ends before a value that is not in memory, is too long or is unreadable. */
function lookUp(
  askers: readonly Pick<Asker, 'burst'>[],
  keys: Spans,
  reads: Reads,
  output: Parameters<Reads['getRespEncoded']>[1]
): Encoded[] {
  let answered = 0
  try {
    answered = (reads.getRespEncoded(keys, output) ?? keys.from) - keys.from
  } catch {
    // The error is reported when the requests are answered one by one.
  }
  const replies: Encoded[] = []
  if (answered === 0) return replies
  const bytes = Buffer.allocUnsafe(ends[answered - 1] as number)
  copy(target, 0, bytes.length, bytes, 0)
  if (askers.length === 1) return [{ kind: 'encoded', bytes, count: answered }]
  const { buffer, byteOffset } = bytes
  for (let first = 0, start = 0; first < answered;) {
    const { burst } = askers[replies.length] as Asker
    const count = Math.min(burst.count - burst.from, answered - first)
    first += count
    const end = ends[first - 1] as number
    replies.push({ kind: 'encoded', bytes: new SlabBuffer(buffer, byteOffset + start, end - start), count })
    start = end
  }
  return replies
}

// ── SET ──────────────────────────────────────────────────────────────────────────────────────────────────────────

const puts = new Gathering<Asker, Store>((all, store) => inGroups(all, 4, (askers, spans) => put(askers, spans, store)))

/** Stores the SETs. With `mayGather`, it waits until the turn has served its other connections. */
export function storeSets(asker: Asker, store: Store, mayGather: boolean): void {
  const { burst } = asker
  if (mayGather && isShort(burst)) puts.add(asker, store)
  else {
    puts.flush()
    put([asker], burst, store)
  }
}

/** Has to precede each request that is not a read, so that the SETs keep their place before it. */
export const storeGatheredSets = (): void => puts.flush()

function put(askers: readonly Asker[], spans: Spans, store: Store): void {
  const answer = (): void => {
    for (const asker of askers) {
      const { from, count } = asker.burst
      asker.answered(oks(count - from))
    }
  }
  const refuse = (error: unknown): void => {
    for (const asker of askers) asker.reject(error)
  }
  try {
    store.putZeroCopy(spans).then(answer, refuse)
  } catch (error) {
    queueMicrotask(() => refuse(error))
  }
}

const okBytes = encodeResp([ok], 2)
const allOks = Buffer.alloc(burstItemsMax * okBytes.length, okBytes)
const okReplies: Encoded[] = []

function oks(count: number): Encoded {
  okReplies[count] ??= { kind: 'encoded', bytes: allOks.subarray(0, count * okBytes.length), count }
  return okReplies[count]
}

/** Returns a reply for each request of a burst that the store has refused, or whose read barrier has failed. */
export async function refusedBurst(burst: Burst, error: unknown, caller: Caller): Promise<Reply[]> {
  const requests = requestsOf(burst).map((request) => admit(request, caller, 'resp'))
  if (error === needsRequests) return dispatchAll(requests, caller)
  const replies = requests.map((request) => errorReplyTo(request, error, caller))
  if (burst.name === 'GET') return replies
  return forwardRefused(replies, () => requests.map((request) => ({ ...request, reply: undefined })), caller)
}
