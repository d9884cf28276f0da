// UpdateRounds: runs an `update` together with those that wait for its key. Each function gets the result of the one
// before, and one APPLY has all their puts. So a *round* takes two trips to the server, however many calls it has.
//
// With EACH, the indexes check each of these values, and not only the last. If the server refuses the request, its calls
// run one by one, so that only the call with the refused value fails. A function runs again only for another value.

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
  /** The longest round that it may begin, after one with it has failed. */
  callsMax?: number
  /** The last run of the function. */
  last?: { readonly given: Buffer | undefined; readonly outcome: Outcome }
}

type Outcome = ReturnType<Update['change']> | { readonly error: unknown }

interface Stored {
  readonly value: string | Uint8Array
  readonly expiry: Expiry | undefined
}

type Call = QueuedUpdate<Update>

interface Follower {
  readonly call: Call
  readonly outcome: Outcome
}

const roundCallsMax = 128
const roundBytesMax = 64 << 10
/** The functions of a round hold the event loop. */
const roundMsMax = 2
const callsPerClockReading = 8

/** Only the server knows whether a given date has passed, and whether it accepts that. */
const mayShare = ({ expiry }: Update): boolean => expiry === 'kept' || expiry?.word !== 'PXAT'

/** Whether nothing was written, and a part of the request might be accepted. */
const isRefusal = ({ code, reply }: ClientError): boolean =>
  reply === 'ERR' || code === 'DUPLICATE_KEY' || code === 'TOO_LARGE' || (code === 'BUSY' && reply === undefined)

const refusesEach = ({ reply, message }: ClientError): boolean => reply === 'ERR' && /\bEACH\b/.test(message)

function limitRounds(calls: readonly Call[], callsMax: number): void {
  for (const { work } of calls) work.callsMax = Math.min(work.callsMax ?? callsMax, callsMax)
}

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
      // After a conflict. Another writer that spoils each round of this length may leave time for a shorter one.
      const spoiled = release()
      if (spoiled.length > 0) limitRounds([first, ...spoiled], Math.ceil(spoiled.length / 2))
      const isShared = this.#takesEach && mayShare(first.work)
      return makeRound(first.work, seen, isShared ? waiting() : [], followers, monotonicMs)
    }
    try {
      first.resolve(await decide({ send, monotonicMs, timeoutMs }, [key], make, options))
    } catch (error) {
      const taken = release()
      if (taken.length === 0 || !isRefusal(error as ClientError)) {
        for (const call of [first, ...taken]) call.reject(error)
        return false
      }
      if (refusesEach(error as ClientError)) this.#takesEach = false
      limitRounds([first, ...taken], 1)
      return this.run(first, timeoutMs - (monotonicMs() - startMs), waiting)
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
  followers: Follower[],
  monotonicMs: () => number
): Made<unknown> {
  const words: RequestArgument[] = []
  const endMs = monotonicMs() + roundMsMax
  let bytesLeft = roundBytesMax
  let stored: Stored | undefined = entry && {
    value: entry.value,
    expiry: entry.expiresAt === undefined ? undefined : { word: 'PXAT', ms: entry.expiresAt }
  }
  const apply = (update: Update): Outcome => {
    const given = typeof stored?.value === 'string' ? Buffer.from(stored.value) : (stored?.value as Buffer | undefined)
    const outcome = outcomeOf(update, given)
    const value = 'bytes' in outcome ? outcome.bytes : undefined
    bytesLeft -= Math.max(given?.length ?? 0, value?.length ?? 0)
    if (value === undefined) return outcome
    stored = { value, expiry: update.expiry === 'kept' ? stored?.expiry : update.expiry }
    words.push(...wordsOfPut(update.key, value, stored.expiry))
    return outcome
  }
  const outcome = apply(first)
  if ('error' in outcome) throw outcome.error
  // Without a write there is no check of the entry, which was read before the followers were called.
  for (const call of words.length === 0 ? [] : waiting) {
    const { work } = call
    const calls = followers.length + 1
    if (calls >= (first.callsMax ?? roundCallsMax) || bytesLeft <= 0) break
    if (calls % callsPerClockReading === 0 && monotonicMs() > endMs) break
    if (!mayShare(work) || (work.options.sync === true) !== (first.options.sync === true)) break
    call.isTaken = true
    followers.push({ call, outcome: apply(work) })
  }
  return { words: followers.length === 0 ? words : ['EACH', ...words], result: outcome.result }
}

/** A function may change the bytes that it gets or has returned, so those that a round uses again are copied. */
function outcomeOf(update: Update, given: Buffer | undefined): Outcome {
  const { last, scope, change } = update
  if (last !== undefined && (given === undefined ? last.given === undefined : last.given?.equals(given) === true))
    return last.outcome
  // A long value ends the round, so no refusal makes the function run again.
  const isLong = given !== undefined && given.length >= roundBytesMax
  let outcome: Outcome
  try {
    outcome = scope.runInAsyncScope(change, undefined, isLong ? given : given && Buffer.from(given))
    if (!isLong && typeof outcome.bytes === 'object') outcome = { ...outcome, bytes: Buffer.from(outcome.bytes) }
  } catch (error) {
    outcome = { error }
  }
  if (!isLong) update.last = { given, outcome }
  return outcome
}
