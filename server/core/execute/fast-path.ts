// The fast path: answers a burst of plain GET or SET requests (protocol/resp-bursts.ts) with one call of the store and
// one buffer of replies. Whether it applies follows from `admit` and the observers, so it knows no single feature.

import { noBytes } from '../../../lib/internal/base.ts'
import { missing, ok, type Reply } from '../../base/protocol/reply.ts'
import { type Burst, burstItemsMax, requestsOf } from '../../base/protocol/resp-bursts.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import type { Caller } from '../commands/base/caller.ts'
import { needsIndexing } from '../store/decisions.ts'
import { notServed } from '../store/shard-state.ts'
import type { Reads } from '../store/store.ts'
import { admit } from './admit.ts'
import { dispatchAll, forwardRefused } from './dispatch.ts'
import { errorReplyTo } from './errors.ts'

const samples = {
  GET: { name: 'GET', spelt: undefined, args: [noBytes] },
  SET: { name: 'SET', spelt: undefined, args: [noBytes, noBytes] }
}

/** False if the requests of the burst have to be accepted one by one. */
export function admitBurst({ name }: Burst, caller: Caller): boolean {
  // One request stands for all if the keys make no difference, and if each would be executed and answered at once.
  if (!caller.access.isEveryKey || caller.database !== 0) return false
  if (caller.transaction !== undefined || caller.repliesToDrop === 1) return false
  const { command, kind } = admit(samples[name], caller, 'resp')
  if (kind === 'answered' || (kind === 'write' && caller.forwardsWrites)) return false
  return caller.server.observers.allowBurst(caller, command)
}

/** The largest total size of the replies of one call. Longer values are read one by one. */
const targetBytes = 64 * 2 ** 10
const target = Buffer.allocUnsafeSlow(targetBytes)
/** As many entries as a burst can have requests. */
const ends = new Uint32Array(burstItemsMax)
export const respOutputs = {
  2: { target, missing: encodeResp([missing], 2), ends },
  3: { target, missing: encodeResp([missing], 3), ends }
}

/**
 * Answers the GETs of a burst from `from` up to `next`. Returns undefined, without an effect, if the first value is not
 * in memory, is too long or is unreadable. REQUIRES: a barrier has passed.
 */
export function answerGets(
  burst: Burst,
  reads: Reads,
  version: 2 | 3
): { readonly reply: Reply; readonly next: number } | undefined {
  const { from } = burst
  let next: number | undefined
  try {
    next = reads.getRespEncoded(burst, respOutputs[version])
  } catch {
    // The error is reported when the requests are answered one by one.
  }
  if (next === undefined || next === from) return undefined
  const end = ends[next - from - 1] as number
  const bytes = Buffer.allocUnsafe(end)
  target.copy(bytes, 0, 0, end)
  return { reply: { kind: 'encoded', bytes, count: next - from }, next }
}

/** Returns a reply for each SET of a burst that the store has refused. */
export function refusedSets(burst: Burst, error: unknown, caller: Caller): Reply[] | Promise<Reply[]> {
  if (error === notServed || error === needsIndexing)
    return dispatchAll(
      requestsOf(burst).map((request) => admit(request, caller, 'resp')),
      caller
    )
  const requests = requestsOf(burst).map((request) => ({ ...admit(request, caller, 'resp'), reply: undefined }))
  return forwardRefused(refuseBurst(burst, error, caller), () => requests, caller)
}

export const refuseBurst = (burst: Burst, error: unknown, caller: Caller): Reply[] =>
  requestsOf(burst).map((request) => errorReplyTo(admit(request, caller, 'resp'), error, caller))

const okBytes = encodeResp([ok], 2)
const allOks = Buffer.alloc(burstItemsMax * okBytes.length, okBytes)
const okReplies: Reply[] = []

/** One reply for all SETs of a burst. */
export function oks(count: number): Reply {
  okReplies[count] ??= { kind: 'encoded', bytes: allOks.subarray(0, count * okBytes.length), count }
  return okReplies[count]
}
