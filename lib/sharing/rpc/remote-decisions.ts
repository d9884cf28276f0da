// The writes of an attached thread that depend on existing entries. The owner decides those of one key. The functions
// of transactions and of `decide` run in the attached thread, and the owner checks what they have read.

import type { VarveError } from '../../base/errors.ts'
import type { Batch } from '../../bytes/batch.ts'
import { textOfKey } from '../../bytes/codec.ts'
import type { ConditionalWrites } from '../../components/open-mode.ts'
import type { StoredEntry } from '../../engine/read/entry.ts'
import type { Expected } from '../../engine/write/checks.ts'
import type { Target } from '../../engine/write/claims.ts'
import {
  type ConditionalContext,
  type ConditionalOutcome,
  checkAddend,
  type Increment,
  incremented,
  type SpaceKey
} from '../../engine/write/conditional.ts'
import { encodeApart } from '../../engine/write/spaces/encode-apart.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { TransactionAttempt } from '../../engine/write/transactions/attempt.ts'
import { priorityMs, type WithCommitLease } from '../../engine/write/transactions/contest.ts'
import { conflictsMax } from '../../engine/write/transactions/transactions.ts'
import { type Call, type SentCheck, sentCheck } from './messages.ts'
import type { RemoteSpaces } from './remote-writes.ts'

/** What a thread needs to read by itself, and to let the owner check and commit the result. */
export interface OptimisticWrites {
  /** Precedes the reads that have waited for writes. Throws if the engine cannot show these. */
  readonly checkView: () => void
  /** Runs the attempt of a transaction or decision that has had several conflicts. */
  readonly withCommitLease: WithCommitLease
}

interface RemoteContext extends ConditionalContext, OptimisticWrites {
  readonly spaces: RemoteSpaces
}

type Into = (space: KnownSpace) => void
type Decide<Result> = (entries: readonly (StoredEntry | undefined)[], nowMs: number) => ConditionalOutcome<Result>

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

/** Resolves to false after a conflict. */
export function commitRemotely(
  spaces: RemoteSpaces,
  attempt: TransactionAttempt,
  sync: boolean,
  prepared?: Batch
): Promise<boolean> {
  const each = (batch: Batch, into: Into): void => {
    for (const space of attempt.spaces) into(space)
    attempt.writeTo(batch, into, prepared !== undefined)
  }
  return spaces.request(
    { type: 'commit', checks: Array.from(attempt.readSet.checks(), sentCheck), timeMs: attempt.timeMs },
    each,
    sync,
    prepared
  )
}

export class RemoteConditional implements ConditionalWrites {
  readonly #context: RemoteContext

  constructor(context: RemoteContext) {
    this.#context = context
  }

  putIf(
    place: SpaceKey,
    expected: Expected,
    value: string | Uint8Array,
    expiresAtMs: number,
    sync: boolean
  ): Promise<boolean> {
    return this.#writeIf(place, expected, sync, (batch) => batch.put(place.space.id, place.key, value, expiresAtMs))
  }

  delIf(place: SpaceKey, expected: Expected, sync: boolean): Promise<boolean> {
    return this.#writeIf(place, expected, sync, (batch) => batch.del(place.space.id, place.key))
  }

  async delMany(space: KnownSpace, keys: readonly SpaceKey[]): Promise<boolean[]> {
    const each = (batch: Batch, into: Into): void => {
      into(space)
      for (const { key } of keys) batch.del(space.id, key)
    }
    const target = { space, keys: keys.map(({ key }) => key) }
    const reported = await this.#request<string>(target, { type: 'write', reportsExistence: true }, each, false)
    return Array.from(reported, (digit) => digit === '1')
  }

  #writeIf(
    { space, key }: SpaceKey,
    expected: Expected,
    sync: boolean,
    write: (batch: Batch) => void
  ): Promise<boolean> {
    const isValue = typeof expected === 'object' && 'value' in expected
    const each = (batch: Batch, into: Into): void => {
      into(space)
      write(batch)
      if (isValue) batch.put(space.id, key, expected.value)
    }
    return this.#request(
      { space, keys: [key] },
      { type: 'writeIf', expected: isValue ? 'value' : expected },
      each,
      sync
    )
  }

  increment(place: SpaceKey, increment: Increment, sync: boolean): Promise<number> {
    const { by, codec, expiresAtMs } = increment
    checkAddend(by)
    if (codec?.isMsgpack === false) return this.#incrementHere(place, increment, sync)
    const sent = this.#onKey<number>(
      { type: 'increment', by, isMsgpack: codec !== undefined, expiresAtMs },
      place,
      sync
    )
    if (codec === undefined) return sent
    return sent.catch((error: VarveError) => {
      if (error.code !== 'VARVE_MISSING_PACKAGE') throw error
      return this.#incrementHere(place, increment, sync)
    })
  }

  /** Computes the sum in this thread. Its later calls on the key wait meanwhile, and so does `close`. */
  #incrementHere(place: SpaceKey, increment: Increment, sync: boolean): Promise<number> {
    const { space, key } = place
    const add: Decide<number> = ([entry]) => {
      const { sum, value, expiresAtMs } = incremented(key, entry, increment)
      return { result: sum, writeTo: (batch) => batch.put(space.id, key, value, expiresAtMs) }
    }
    return this.#context.spaces.blocked.runSlicedCall({ space, keys: [key] }, () =>
      this.#decide(space, [place], add, sync)
    )
  }

  expireAt(place: SpaceKey, timeMs: number, sync: boolean): Promise<boolean> {
    return this.#onKey({ type: 'expireAt', timeMs }, place, sync)
  }

  #onKey<Answer>(call: Call, { space, key }: SpaceKey, sync: boolean): Promise<Answer> {
    const each = (batch: Batch, into: Into): void => {
      into(space)
      batch.del(space.id, key)
    }
    return this.#request({ space, keys: [key] }, call, each, sync)
  }

  #request<Answer>(
    target: Target,
    call: Call,
    each: (batch: Batch, into: Into) => void,
    sync: boolean
  ): Promise<Answer> {
    const { spaces } = this.#context
    return spaces.blocked.inOrder(target, () => spaces.request<Answer>(call, each, sync))
  }

  /**
   * Calls `decide` again if another thread has changed an entry. Later calls of this thread on the keys wait meanwhile,
   * also those of the function itself, which therefore cause no conflict.
   */
  decide<Result>(space: KnownSpace, keys: readonly SpaceKey[], decide: Decide<Result>, sync: boolean): Promise<Result> {
    const target = { space, keys: keys.map(({ key }) => key), isOpen: true } as const
    return this.#context.spaces.blocked.runSlicedCall(target, () => this.#decide(space, keys, decide, sync))
  }

  #decide<Result>(
    space: KnownSpace,
    keys: readonly SpaceKey[],
    decide: Decide<Result>,
    sync: boolean
  ): Promise<Result> {
    const { spaces, writer, time, turn, checkView } = this.#context
    const once = async (): Promise<{ readonly result: Result } | undefined> => {
      await writer.drain()
      checkView()
      checkNotDropped(space)
      const nowMs = time.now()
      const entries = await this.#read(keys, nowMs)
      const { result, writeTo } = decide(entries, nowMs)
      if (writeTo === undefined) {
        if (sync) await writer.confirm(true)
        return turn.answer({ result })
      }
      const checks = keys.map((one, i): SentCheck => [one.space.id, textOfKey(one.key), entries[i]?.sequence ?? null])
      const each = (batch: Batch, into: Into): void => {
        for (const one of keys) into(one.space)
        writeTo(batch, into)
      }
      const commit = encodeApart(each, (encoded, prepared) =>
        spaces.request({ type: 'commit', checks, timeMs: nowMs }, encoded, sync, prepared)
      )
      return (await commit) ? { result } : undefined
    }
    return untilCommitted(once, this.#context.withCommitLease)
  }

  // All reads begin in one step, so they see the same state.
  #read(keys: readonly SpaceKey[], nowMs: number): Promise<(StoredEntry | undefined)[]> {
    const { entries } = this.#context
    return Promise.all(keys.map(({ space, key }) => entries.getWholeInSlices(space.id, key, -1, () => nowMs)))
  }
}
