// The writes of an attached thread that depend on existing entries. The owner decides those of one key. The functions
// of transactions and of `decide` run in the attached thread, and the owner checks what they have read.

import type { VarveError } from '../../base/errors.ts'
import type { Batch } from '../../bytes/batch.ts'
import type { ConditionalWrites } from '../../components/open-mode.ts'
import type { Expected } from '../../engine/write/checks.ts'
import type { Target } from '../../engine/write/claims.ts'
import { checkAddend, type Increment, incremented, type SpaceKey } from '../../engine/write/conditional.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { TransactionAttempt } from '../../engine/write/transactions/attempt.ts'
import { type Decide, DecisionRounds, type RemoteContext } from './decision-rounds.ts'
import { type Call, sentCheck } from './messages.ts'
import type { RemoteSpaces } from './remote-writes.ts'

type Into = (space: KnownSpace) => void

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
  readonly #rounds: DecisionRounds

  constructor(context: RemoteContext) {
    this.#context = context
    this.#rounds = new DecisionRounds(context)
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
      const writeTo = (batch: Batch, into: Into): void => {
        into(space)
        batch.put(space.id, key, value, expiresAtMs)
      }
      return { result: sum, writeTo }
    }
    return this.#rounds.run({ space, keys: [key] }, { space, keys: [place], decide: add, sync, ignoresSequences: true })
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
  decide<Result>(
    space: KnownSpace,
    keys: readonly SpaceKey[],
    decide: Decide<Result>,
    sync: boolean,
    ignoresSequences = false
  ): Promise<Result> {
    const target = { space, keys: keys.map(({ key }) => key), isOpen: true } as const
    return this.#rounds.run(target, { space, keys, decide, sync, ignoresSequences })
  }
}
