// Optimistic decisions: reads entries, computes operations from them, and writes these only if the entries are
// unchanged; otherwise it starts again. A retry means that another write succeeded, so the system as a whole makes
// progress.
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import { ifWithEpoch } from '../base/protocol/shard-scopes.ts'
import { appliedOf, type Entries, entriesOf } from './answers.ts'
import type { CallOptions } from './call.ts'
import { ClientError } from './errors.ts'

/** @internal */
export type Send = (args: readonly RequestArgument[], isRead: boolean, options: CallOptions) => Promise<ReplyValue>

/** @internal */
export interface Made<Result> {
  /** The arguments of APPLY; empty if nothing is to be written. */
  readonly words: readonly RequestArgument[]
  readonly result: Result
}

export interface DecideOptions extends CallOptions {
  /** Resolve only when the write is on disk, whatever the durability of the server. */
  readonly sync?: boolean | undefined
}

/** @internal */
export interface Deciding {
  readonly send: Send
  readonly monotonicMs: () => number
  /** Time limit for all attempts together. */
  readonly timeoutMs: number
}

/** @internal */
export async function decide<Result>(
  { send, monotonicMs, timeoutMs }: Deciding,
  keys: readonly (string | Uint8Array)[],
  make: (entries: Entries) => Made<Result>,
  { sync = false, signal }: DecideOptions
): Promise<Result> {
  const endMs = monotonicMs() + timeoutMs
  for (let tries = 0; ; tries++) {
    const leftMs = Math.ceil(endMs - monotonicMs())
    if (leftMs <= 0) throw contended(tries)
    const options = { timeoutMs: leftMs, ...(signal === undefined ? {} : { signal }) }
    const seen = entriesOf(await send(['ENTRIES', ...keys], true, options))
    const { words, result } = make(seen)
    // A single entry was read atomically. Several entries may have been read at different moments, so they need the
    // check.
    const isDecided = words.length === 0 && keys.length < 2
    if (isDecided && !sync) return result
    const checks = keys.flatMap((key, i) => [ifWithEpoch, key, seen.entries[i]?.sequence ?? 0])
    const epoch = seen.entries.find((entry) => entry !== undefined)?.epoch
    const request = [
      'APPLY',
      ...(sync ? ['SYNC'] : []),
      ...(epoch === undefined ? [] : ['EPOCH', epoch]),
      ...checks,
      ...words
    ]
    if (appliedOf(await send(request, words.length === 0, options).catch(unlessSharded)) || isDecided) return result
  }
}

/** The entries have no epoch if the cluster has become sharded since they were read. */
function unlessSharded(error: ClientError): null {
  if (error.reply !== 'NOEPOCH') throw error
  return null
}

const contended = (tries: number): ClientError =>
  new ClientError('TIMEOUT', `Other writes changed the entries in each of ${tries} attempts. Nothing was written.`)
