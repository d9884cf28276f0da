// DecisionRounds: runs the functions of `update` and `decide` in an attached thread or a sharing process, and lets the owner
// check and commit their results. Consecutive calls form a *round*, which takes one trip to the owner.
//
// 1. Each call has a commit of its own, so an index or a full disk refuses only that call.
// 2. The commits keep the order of the calls. After a conflict the owner skips the rest of the round (`follows`).
// 3. A call that reads a key which the round has written gets that value, and the owner checks the value. If the call needs
//    the sequence, which only the owner knows, it begins the next round.
// 4. A skipped call runs its function again only if its entries have changed.
//
// For example, three updates add 1 to a counter of 5. Their commits say: put 6 if the sequence is unchanged, put 7 if the
// value is 6, and put 8 if it is 7.

import { AsyncResource } from 'node:async_hooks'
import { textOf } from '../../base/key-text.ts'
import { timers } from '../../base/timers.ts'
import { Batch } from '../../bytes/batch.ts'
import { batchHeaderBytes, type LoggedOperation, operationsOf } from '../../bytes/batch-reader.ts'
import { textOfKey } from '../../bytes/codec.ts'
import { isPaged } from '../../collections/structures/head.ts'
import type { StoredEntry } from '../../engine/read/entry.ts'
import { diskNeeded, tiers } from '../../engine/read/reader.ts'
import { weightOf } from '../../engine/read/turn.ts'
import type { Target } from '../../engine/write/claims.ts'
import type { ConditionalContext, ConditionalOutcome, SpaceKey } from '../../engine/write/conditional.ts'
import { never } from '../../engine/write/expiry.ts'
import { SlicedCalls } from '../../engine/write/sliced-calls.ts'
import { checkNotDropped, type KnownSpace, spacesOf } from '../../engine/write/spaces/spaces.ts'
import { priorityMs, type WithCommitLease } from '../../engine/write/transactions/contest.ts'
import { conflictsMax } from '../../engine/write/transactions/transactions.ts'
import { limits } from '../../options/options.ts'
import type { SentCheck } from './messages.ts'
import type { RemoteSpaces } from './remote-writes.ts'

/** What a thread needs to read by itself, and to let the owner check and commit the result. */
export interface OptimisticWrites {
  /** Precedes the reads that have waited for writes. Throws if the engine cannot show these. */
  readonly checkView: () => void
  /** Runs the attempt of a transaction or decision that has had several conflicts. */
  readonly withCommitLease: WithCommitLease
}

export interface RemoteContext extends ConditionalContext, OptimisticWrites {
  readonly spaces: RemoteSpaces
}

export type Decide<Result> = (
  entries: readonly (StoredEntry | undefined)[],
  nowMs: number
) => ConditionalOutcome<Result>

export interface Decision<Result> {
  readonly space: KnownSpace
  readonly keys: readonly SpaceKey[]
  readonly decide: Decide<Result>
  readonly sync: boolean
  readonly ignoresSequences: boolean
}

interface Call {
  readonly decision: Decision<unknown>
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
  /** Gives the function the AsyncLocalStorage of its own caller. */
  readonly scope: AsyncResource
  /** Undefined once the call has begun. */
  calledMs: number | undefined
  attempt: Attempt | undefined
}

/** The entries of a call, and the checks that they are unchanged. */
interface Seen {
  readonly entries: (StoredEntry | undefined)[]
  readonly checks: SentCheck[]
  readonly timeMs: number
}

/** What a function has made of its entries. */
interface Attempt extends Omit<Seen, 'entries'> {
  readonly outcome: { readonly result: unknown } | { readonly error: unknown }
  readonly operations?: Operations
}

interface Operations {
  readonly spaces: readonly KnownSpace[]
  readonly payload: Uint8Array
  readonly count: number
  readonly growingPuts: number
  /** Only for a long payload, which is not copied. */
  readonly batch: Batch | undefined
}

const roundCallsMax = 128
/** A longer value is not sent a second time as a check. */
const checkedBytesMax = 16 << 10
/** The cost of a call in point reads. */
const callWeight = 4

/** Repeats an attempt, which resolves to undefined after a conflict. */
export async function untilCommitted<Result>(
  once: () => Promise<{ readonly result: Result } | undefined>,
  withCommitLease: WithCommitLease
): Promise<Result> {
  for (let conflicts = 0; ; conflicts++) {
    // A conflict during a lease comes from a plain write.
    const ms = conflicts > conflictsMax ? priorityMs : undefined
    const outcome = await (conflicts < conflictsMax ? once() : withCommitLease(once, ms))
    if (outcome !== undefined) return outcome.result
  }
}

export class DecisionRounds {
  readonly #context: RemoteContext
  readonly #calls = new SlicedCalls<Call>((calls) => this.#runAll(calls))
  #batch: Batch | undefined
  /** A conflict halves it, because a shorter round is less likely to meet another one, and wastes less work. */
  #callsMax = roundCallsMax

  constructor(context: RemoteContext) {
    this.#context = context
  }

  /** Later calls of this thread on the target wait meanwhile, and so does `close`. */
  run<Result>(target: Target, decision: Decision<Result>): Promise<Result> {
    const { blocked } = this.#context.spaces
    const gated = blocked.isGated ? blocked.beforeWrite(target, () => this.run(target, decision)) : undefined
    if (gated !== undefined) return gated
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const scope = new AsyncResource('varve.decide')
    this.#calls.add(
      blocked,
      { decision, resolve, reject, scope, calledMs: timers.monotonicMs(), attempt: undefined },
      target
    )
    return promise as Promise<Result>
  }

  async #runAll(calls: Call[]): Promise<void> {
    const { spaces, turn, withCommitLease } = this.#context
    // The list must not keep the results of settled calls.
    calls.reverse()
    for (let left: Call[] = []; left.length + calls.length > 0;) {
      while (left.length < roundCallsMax && calls.length > 0) left.push(calls.pop() as Call)
      const first = left[0] as Call
      try {
        if (first.calledMs !== undefined) spaces.blocked.checkWait(first.calledMs)
        left = await untilCommitted(async () => {
          left = await this.#runRound(left)
          return left[0] === first ? undefined : { result: left }
        }, withCommitLease)
      } catch (error) {
        first.reject(error)
        left.shift()
        await turn.spend(callWeight)
      }
    }
  }

  /** Resolves to the calls that are not settled. It rejects only with an error of the first call, and has then settled none. */
  async #runRound(calls: readonly Call[]): Promise<Call[]> {
    const { writer, turn, checkView } = this.#context
    await writer.drain()
    checkView()
    const round = new Round()
    for (const call of calls) {
      const isFirst = round.calls.length === 0
      try {
        checkNotDropped(call.decision.space)
        const read = this.#read(call.decision, round)
        const seen = read instanceof Promise ? await read : read
        if (seen === undefined) break
        call.calledMs = undefined
        if (call.attempt === undefined || !areSame(call.attempt.checks, seen.checks))
          call.attempt = call.scope.runInAsyncScope(this.#attempt, this, call.decision, seen)
      } catch (error) {
        if (isFirst) throw error
        // The round may replace a damaged entry. Otherwise the call fails as the first of the next round.
        break
      }
      const { operations, checks } = call.attempt
      if (operations?.batch !== undefined && !isFirst) break
      round.add(call, call.attempt)
      const entries = 1 + checks.length + (operations?.count ?? 0)
      const pause = turn.spend(callWeight * entries + weightOf(operations?.payload.length ?? 0))
      if (pause !== undefined) await pause
      if (round.isFull || round.calls.length === this.#callsMax) break
    }
    const skipped = await this.#commit(round.calls)
    const { length } = round.calls
    this.#callsMax = skipped.length > 0 ? Math.ceil(length / 2) : Math.min(2 * this.#callsMax, roundCallsMax)
    return [...skipped, ...calls.slice(length)]
  }

  /** Returns undefined if the call has to wait for the commits of the round. All reads begin in one step, so they see the same state. */
  #read({ keys, ignoresSequences }: Decision<unknown>, round: Round): Seen | Promise<Seen> | undefined {
    const { entries, time } = this.#context
    const timeMs = time.now()
    const written = keys.map((place) => round.writeOf(place))
    if (written.some((one) => one !== undefined && !(ignoresSequences && isCheckable(one, timeMs)))) return undefined
    const found = keys.map(({ space, key }, i) =>
      written[i] === undefined ? entries.get(space.id, key, -1, timeMs, tiers.noWait, true) : entryOf(written[i] as Put)
    )
    const seenOf = (all: Seen['entries']): Seen => {
      const checks = keys.map(({ space, key }, i): SentCheck => {
        const entry = all[i]
        if (entry === undefined || written[i] === undefined) return [space.id, textOfKey(key), entry?.sequence ?? null]
        return [space.id, textOfKey(key), textOf(entry.value), entry.expiresAt]
      })
      return { entries: all, checks, timeMs }
    }
    if (found.every(isWhole)) return seenOf(found)
    const read = async ({ space, key }: SpaceKey, i: number): Promise<StoredEntry | undefined> =>
      written[i] === undefined ? entries.getWholeInSlices(space.id, key, -1, () => timeMs) : entryOf(written[i] as Put)
    return Promise.all(keys.map(read)).then(seenOf)
  }

  #attempt({ decide }: Decision<unknown>, { entries, checks, timeMs }: Seen): Attempt {
    try {
      const { result, writeTo } = decide(entries, timeMs)
      if (writeTo === undefined) return { checks, timeMs, outcome: { result } }
      return { checks, timeMs, outcome: { result }, operations: this.#encode(writeTo) }
    } catch (error) {
      return { checks, timeMs, outcome: { error } }
    }
  }

  #encode(writeTo: Parameters<typeof spacesOf>[0]): Operations {
    const batch = this.#batch ?? new Batch()
    this.#batch = undefined
    batch.beginBatch()
    const spaces = spacesOf(writeTo, batch)
    const { operations: count, puts: growingPuts } = batch
    if (batch.payloadBytes > limits.slicedBytes)
      return { spaces, payload: batch.openPayload(), count, growingPuts, batch }
    const payload = Buffer.from(batch.openPayload())
    batch.reset()
    this.#batch = batch
    return { spaces, payload, count, growingPuts, batch: undefined }
  }

  /** Settles the calls, and resolves to those that the owner has not written because of a conflict. */
  async #commit(calls: readonly Call[]): Promise<Call[]> {
    const { writer } = this.#context
    const answers: Promise<unknown>[] = []
    let follows = false
    for (const call of calls) {
      const { operations, outcome } = call.attempt as Attempt
      // After a commit, even a result without writes depends on its success.
      const isSent: boolean = follows || operations !== undefined
      const sync = call.decision.sync && 'result' in outcome
      try {
        answers.push(isSent ? this.#send(call, sync, follows) : Promise.resolve(sync && writer.confirm(true)).then(yes))
        follows ||= isSent
      } catch (error) {
        answers.push(Promise.reject(error))
      }
    }
    const left: Call[] = []
    for (const [i, answer] of (await Promise.allSettled(answers)).entries()) {
      const call = calls[i] as Call
      const { outcome } = call.attempt as Attempt
      if (answer.status === 'rejected') call.reject(answer.reason)
      else if (answer.value === false) left.push(call)
      else if ('result' in outcome) call.resolve(outcome.result)
      else call.reject(outcome.error)
    }
    if (left[0] !== undefined) left[0].attempt = undefined
    return left
  }

  #send({ decision, attempt }: Call, sync: boolean, follows: boolean): Promise<boolean> {
    const { checks, timeMs, operations } = attempt as Attempt
    return this.#context.spaces.request(
      follows ? { type: 'commit', checks, timeMs, follows } : { type: 'commit', checks, timeMs },
      (batch, into) => {
        into(decision.space)
        if (operations === undefined) return
        const { spaces, payload, count, growingPuts } = operations
        for (const space of spaces) into(space)
        if (batch !== operations.batch)
          batch.addEncoded({ encoded: payload.subarray(batchHeaderBytes), count, growingPuts })
      },
      sync,
      operations?.batch
    )
  }
}

type Put = Extract<LoggedOperation, { type: 'put' }> & { readonly value: Uint8Array }

const yes = (): true => true

const isWhole = (entry: StoredEntry | undefined | typeof diskNeeded): entry is StoredEntry | undefined =>
  entry === undefined || (entry !== diskNeeded && !isPaged(entry))

/** The value is a copy, because the function may change it. */
const entryOf = ({ value, expiresAt = never }: Put): StoredEntry => ({
  value: Buffer.from(value),
  sequence: 0,
  expiresAt
})

const isCheckable = (operation: LoggedOperation, timeMs: number): boolean =>
  operation.type === 'put' &&
  (operation as Put).value.length <= checkedBytesMax &&
  (operation.expiresAt === undefined || operation.expiresAt > timeMs)

const areSame = (first: readonly SentCheck[], second: readonly SentCheck[]): boolean =>
  first.every((check, i) => check.length === second[i]?.length && check.every((part, j) => part === second[i]?.[j]))

/** The calls of a round, and the last write of each key. */
class Round {
  readonly calls: Call[] = []
  /** Whether no further call may join, because the round is long, or its keys are not all known. */
  isFull = false
  readonly #written = new Map<KnownSpace, Map<string, LoggedOperation>>()
  #bytes = 0
  /** The number of its checks and operations. */
  #entries = 0

  writeOf({ space, key }: SpaceKey): LoggedOperation | undefined {
    return this.#written.get(space)?.get(textOfKey(key))
  }

  add(call: Call, { checks, operations }: Attempt): void {
    this.calls.push(call)
    for (const check of checks) this.#bytes += (check[1]?.length ?? 0) + (check.length === 4 ? check[2].length : 0)
    this.#bytes += operations?.payload.length ?? 0
    this.#entries += checks.length + (operations?.count ?? 0)
    this.isFull = this.#bytes > limits.slicedBytes || this.#entries > limits.slicedOperations
    if (this.isFull || operations === undefined) return
    for (const operation of operationsOf(operations.payload, true)) {
      // A space may have replaced its provisional id since the operations were encoded.
      const space = operations.spaces.find(({ id }) => id === operation.space)
      if (space === undefined || operation.type === 'deleteRange') this.isFull = true
      else this.#written.getOrInsertComputed(space, () => new Map()).set(textOf(operation.key), operation)
    }
  }
}
