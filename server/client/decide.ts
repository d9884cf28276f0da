// Optimistic decisions: reads entries, computes operations from them, and writes these only if the entries are
// unchanged; otherwise it starts again. A retry means that another write succeeded, so the system as a whole makes
// progress.
import { lacksOption } from '../base/protocol/not-executed.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import { ifWithEpoch } from '../base/protocol/shard-scopes.ts'
import { appliedOf, type Entries, entriesOf, numberOf } from './answers.ts'
import type { CallOptions } from './call.ts'
import { ClientError } from './errors.ts'
import type { Expiry } from './operations.ts'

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
  readonly sync?: boolean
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

/** An `increment` that gives a new key an expiry. @internal */
export async function incrementExpiring(
  deciding: Deciding,
  key: string | Uint8Array,
  by: number,
  expiry: Expiry,
  options: DecideOptions
): Promise<number> {
  const request = ['APPLY', ...(options.sync ? ['SYNC'] : []), `INCRBY${expiry.word}`, key, by, expiry.ms]
  try {
    return numberOf(await deciding.send(request, false, options))
  } catch (error) {
    if (!(error instanceof ClientError && lacksOption(error.reply, error.message))) throw error
  }
  // Servers up to 0.3.0 lack that word.
  return decide(
    { ...deciding, timeoutMs: options.timeoutMs ?? deciding.timeoutMs },
    [key],
    ({ entries: [entry] }) => {
      if (entry === undefined) return { words: [`PUT${expiry.word}`, key, by, expiry.ms], result: by }
      const text = entry.value.toString('latin1', 0, 20)
      const sum = Number(text) + by
      if (String(Number(text)) !== text || ![Number(text), sum].every(Number.isSafeInteger))
        throw new ClientError('REFUSED', 'value is not an integer or out of range', { reply: 'ERR' })
      const { expiresAt } = entry
      return { words: expiresAt === undefined ? ['PUT', key, sum] : ['PUTPXAT', key, sum, expiresAt], result: sum }
    },
    options
  )
}
