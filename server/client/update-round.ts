// UpdateRounds: runs an `update` together with those that wait for its key. Each function gets the result of the one
// before, and one APPLY has all their puts. So a *round* takes two trips to the server, however many calls it has.
//
// With EACH, the indexes check each of these values, and not only the last. If the server refuses the request, its calls
// run one by one, so that only the call with the refused value fails.

import type { AsyncResource } from 'node:async_hooks'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import type { Entries } from './answers.ts'
import { type DecideOptions, type Deciding, decide, type Made } from './decide.ts'
import type { ClientError } from './errors.ts'
import { type Expiry, wordsOfPut } from './operations.ts'
import type { QueuedUpdate } from './updates.ts'

/** @internal */
export interface Update {
  readonly key: Buffer
  /** Calls the function of the program. `bytes` is the encoded result, unless that is undefined. */
  readonly change: (stored: Buffer | undefined) => { readonly result: unknown; readonly bytes?: string | Uint8Array }
  /** Gives the function the AsyncLocalStorage of its own caller. */
  readonly scope: AsyncResource
  readonly expiry: Expiry | undefined | 'kept'
  readonly options: DecideOptions
  /** A request with its put was refused. */
  isAlone: boolean
}

interface Stored {
  readonly value: string | Uint8Array
  readonly expiry: Expiry | undefined
}

type Call = QueuedUpdate<Update>

interface Follower {
  readonly call: Call
  readonly outcome: { readonly result: unknown } | { readonly error: unknown }
}

const roundCallsMax = 128
const roundBytesMax = 64 << 10

/** Only the server knows whether a given date has passed, and whether it accepts that. */
const mayShare = ({ isAlone, expiry }: Update): boolean => !isAlone && (expiry === 'kept' || expiry?.word !== 'PXAT')

/** Whether nothing was written, and a part of the request might be accepted. */
const isRefusal = ({ code, reply }: ClientError): boolean =>
  reply === 'ERR' || code === 'DUPLICATE_KEY' || code === 'TOO_LARGE' || (code === 'BUSY' && reply === undefined)

/** @internal */
export class UpdateRounds {
  readonly #deciding: Omit<Deciding, 'timeoutMs'>
  /** False for a server of 0.8.0, and for one with indexes by function. */
  #takesEach = true

  constructor(deciding: Omit<Deciding, 'timeoutMs'>) {
    this.#deciding = deciding
  }

  /** Settles the first call, and the followers that it has taken. Resolves to whether the server has accepted them. */
  async run(first: Call, timeoutMs: number, waiting: () => Iterable<Call>): Promise<boolean> {
    const { monotonicMs, send } = this.#deciding
    const { key, options } = first.work
    const startMs = monotonicMs()
    const followers: Follower[] = []
    const release = (): Call[] => {
      const calls = followers.splice(0).map(({ call }) => call)
      for (const call of calls) call.isTaken = false
      return calls
    }
    const make = (seen: Entries): Made<unknown> => {
      release()
      return makeRound(first.work, seen, this.#takesEach && mayShare(first.work) ? waiting() : [], followers)
    }
    try {
      first.resolve(await decide({ send, monotonicMs, timeoutMs }, [key], make, options))
    } catch (error) {
      const taken = release()
      if (taken.length === 0 || !isRefusal(error as ClientError)) {
        for (const call of [first, ...taken]) call.reject(error)
        return false
      }
      if ((error as ClientError).message.includes('EACH')) this.#takesEach = false
      for (const { work } of taken) work.isAlone = true
      return this.run(first, timeoutMs - (monotonicMs() - startMs), () => [])
    }
    for (const { call, outcome } of followers) {
      if ('result' in outcome) call.resolve(outcome.result)
      else call.reject(outcome.error)
    }
    return true
  }
}

/** Adds the calls that it takes to `followers`. */
function makeRound(
  first: Update,
  { entries: [entry] }: Entries,
  waiting: Iterable<Call>,
  followers: Follower[]
): Made<unknown> {
  const words: RequestArgument[] = []
  let bytesLeft = roundBytesMax
  let stored: Stored | undefined = entry && {
    value: entry.value,
    expiry: entry.expiresAt === undefined ? undefined : { word: 'PXAT', ms: entry.expiresAt }
  }
  const apply = ({ key, change, scope, expiry }: Update, given: Buffer | undefined): unknown => {
    const { result, bytes } = scope.runInAsyncScope(change, undefined, given)
    if (bytes === undefined) return result
    // A later function may change the bytes that this one has returned.
    const value = typeof bytes === 'string' || bytes.length >= bytesLeft ? bytes : Buffer.from(bytes)
    stored = { value, expiry: expiry === 'kept' ? stored?.expiry : expiry }
    bytesLeft -= bytes.length
    words.push(...wordsOfPut(key, value, stored.expiry))
    return result
  }
  const result = apply(first, entry?.value)
  // Without a write there is no check of the entry, which was read before the followers were called.
  for (const call of words.length === 0 ? [] : waiting) {
    const { work } = call
    if (followers.length === roundCallsMax - 1 || bytesLeft <= 0) break
    if (!mayShare(work) || (work.options.sync === true) !== (first.options.sync === true)) break
    call.isTaken = true
    try {
      followers.push({ call, outcome: { result: apply(work, Buffer.from((stored as Stored).value)) } })
    } catch (error) {
      followers.push({ call, outcome: { error } })
    }
  }
  return { words: followers.length === 0 ? words : ['EACH', ...words], result }
}
