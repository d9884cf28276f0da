// The requests of `clear`. Without a limit it is one deletion of a range. The server has no such command with a limit,
// so the client then reads the keys page by page and deletes those that it has read.
import type { Range } from '../core/store/store.ts'
import type { CallOptions } from './call.ts'
import type { Send } from './decide.ts'
import { ClientError, invalid, worstOf } from './errors.ts'
import { pageEntriesMax, pageOf } from './pages.ts'
import { boundsOf, type RangeOptions } from './ranges.ts'

export interface ClearOptions<Key> extends RangeOptions<Key>, CallOptions {
  /** Deletes at most this many keys: the first ones of the range. -1 or Infinity: all. */
  readonly limit?: number | undefined
  /** With `limit`: deletes the last keys of the range instead. */
  readonly reverse?: boolean | undefined
  /** Resolve only when the write is on disk, whatever the durability of the server. */
  readonly sync?: boolean | undefined
}

/**
 * `isSharded` is a function because the reply to a page can be the first sign of shards.
 * @internal
 */
export async function clear(
  send: Send,
  isSharded: () => boolean,
  range: Range | undefined,
  { limit = -1, reverse = false, sync = false, timeoutMs, signal }: ClearOptions<unknown>
): Promise<void> {
  const call = { ...(timeoutMs !== undefined && { timeoutMs }), ...(signal !== undefined && { signal }) }
  const apply = sync ? ['APPLY', 'SYNC'] : ['APPLY']
  if (limit === -1 || limit === Number.POSITIVE_INFINITY) {
    if (range !== undefined) await send([...(sync ? apply : []), 'DELRANGE', ...boundsOf(range)], false, call)
    return
  }
  if (!Number.isSafeInteger(limit) || limit < 0)
    throw invalid(`limit must be a whole number of at least 0, or -1 for all, not ${String(limit)}.`)
  let deleted = 0
  const deleteKeys = async (keys: readonly Buffer[]): Promise<void> => {
    await send([...apply, ...keys.flatMap((key) => ['DEL', key])], false, call)
    deleted += keys.length
  }
  try {
    for (let rest = range; rest !== undefined && deleted < limit;) {
      const count = Math.min(limit - deleted, pageEntriesMax)
      const page = await pageOf(send, rest, { ...call, reverse, values: false, collections: true, count })
      const keys = page.entries.map(([key]) => key)
      if (keys.length === 0) {
        // The write that has emptied the range may not be on disk yet. Shards show only committed writes.
        if (sync && deleted === 0 && !isSharded()) await send(apply, true, call)
        return
      }
      // With shards, the keys of one write must be in one slot.
      const batches = isSharded() ? keys.map((key) => [key]) : [keys]
      const error = worstOf(await Promise.allSettled(batches.map(deleteKeys)))
      if (error !== undefined) throw error
      rest = page.rest
    }
  } catch (cause) {
    if (deleted === 0) throw cause
    // The other codes promise that nothing was written, and a repeated call would delete too many keys.
    const text = `clear failed after it had deleted at least ${deleted} of the keys. ${(cause as Error).message}`
    throw new ClientError('OUTCOME_UNKNOWN', text, { cause })
  }
}
