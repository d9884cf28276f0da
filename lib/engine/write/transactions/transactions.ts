// Transactions: runs functions as transactions, and repeats them after conflicts. After three conflicts a transaction
// runs exclusively (`Admission`).

import { VarveError } from '../../../base/errors.ts'
import { textOf } from '../../../base/key-text.ts'
import { CacheMiss } from '../../../base/source.ts'
import { timers } from '../../../base/timers.ts'
import type { Batch } from '../../../bytes/batch.ts'
import type { Snapshot } from '../../read/snapshot.ts'
import type { Turn } from '../../read/turn.ts'
import type { Decisions } from '../decisions.ts'
import type { KnownSpace, Spaces } from '../spaces/spaces.ts'
import type { Writer } from '../writer.ts'
import { Attempt } from './attempt.ts'
import { ReadSet } from './read-set.ts'

/** After this many conflicts a transaction runs exclusively. @internal */
export const conflictsMax = 3

/** Options of `transaction`. */
export interface TransactionOptions {
  /**
   * How often the transaction may be repeated after a conflict, before it rejects with VARVE_CONFLICT. Default: until
   * it succeeds.
   */
  readonly retries?: number
  /** true: resolves only when the writes are on disk, whatever the durability of the database. */
  readonly sync?: boolean
}

/** @internal */
export interface TransactionsContext {
  readonly writer: Writer
  readonly spaces: Spaces
  readonly decisions: Decisions
  readonly snapshot: () => Snapshot
  readonly lastSequence: () => number
  readonly now: () => number
  readonly turn: Turn
  /** The maximum number of entries that a transaction may read. */
  readonly entriesMax: number
  /** In an attached thread: lets the owner check and write an attempt. Resolves to false after a conflict. */
  readonly commit?: (attempt: Attempt, sync: boolean, prepared: Batch | undefined) => Promise<boolean>
  /** Runs an exclusive attempt while other processes do not commit. */
  readonly withCommitLease?: <Result>(attempt: () => Promise<Result>) => Promise<Result>
}

/** @internal */
export interface TransactionCounts {
  committed: number
  conflicts: number
  alone: number
}

/** @internal */
export class Transactions {
  readonly #context: TransactionsContext
  readonly #admission = new Admission()
  /** For each exclusive transaction, what its latest attempt has read. */
  readonly #contested = new Set<{ readSet?: ReadSet }>()
  readonly counts: TransactionCounts = { committed: 0, conflicts: 0, alone: 0 }

  constructor(context: TransactionsContext) {
    this.#context = context
  }

  async run<Result>(work: (attempt: Attempt) => Promise<Result>, options: TransactionOptions): Promise<Result> {
    const retriesMax = options.retries ?? Number.POSITIVE_INFINITY
    for (let conflicts = 0; conflicts < conflictsMax; conflicts++) {
      const outcome = await this.#once(work, options.sync === true, this.#admission)
      if (outcome !== undefined) return outcome.result
      if (conflicts >= retriesMax) throw conflict(conflicts)
    }
    this.counts.alone++
    const latest: { readSet?: ReadSet } = {}
    const noting = async (attempt: Attempt): Promise<Result> => {
      const result = await work(attempt)
      latest.readSet = attempt.readSet
      return result
    }
    this.#contested.add(latest)
    const committed = this.#admission.exclusively(async () => {
      for (let conflicts = conflictsMax; ; conflicts++) {
        const once = () => this.#once(noting, options.sync === true, undefined)
        const outcome = await (this.#context.withCommitLease?.(once) ?? once())
        if (outcome !== undefined) return outcome.result
        if (conflicts >= retriesMax) throw conflict(conflicts)
      }
    })
    return committed.finally(() => this.#contested.delete(latest))
  }

  /** Whether a transaction that keeps conflicting reads this key. Background work should then leave it unchanged. */
  isContested(spaceName: string, key: Uint8Array): boolean {
    if (this.#contested.size === 0) return false
    const space = this.#context.spaces.idOf(spaceName)
    return typeof space === 'number' && [...this.#contested].some(({ readSet }) => readSet?.hasKey(space, textOf(key)))
  }

  // Returns undefined after a conflict. `admission` is undefined for an exclusive transaction, which does not wait for
  // others.
  async #once<Result>(
    work: (attempt: Attempt) => Promise<Result>,
    sync: boolean,
    admission: Admission | undefined
  ): Promise<{ readonly result: Result } | undefined> {
    await admission?.wait()
    const { writer, spaces, now, entriesMax, turn } = this.#context
    if (spaces.blocked.held !== undefined) await spaces.blocked.held
    for (let waiting = writer.drain(); waiting !== undefined; waiting = writer.drain()) {
      await waiting
      // The snapshot of an attached thread leaves out the writes that were made meanwhile.
      if (this.#context.commit !== undefined) break
      writer.drainDeferred()
    }
    const snapshot = this.#context.snapshot()
    try {
      const attempt = new Attempt(new ReadSet(entriesMax), snapshot, spaces, now, turn)
      let result: Result | undefined
      try {
        result = await work(attempt)
      } catch (error) {
        if (!attempt.isOutdated) throw error
      } finally {
        await attempt.end()
      }
      if (!attempt.isOutdated) {
        if (!(await this.#commit(attempt, sync, admission))) return undefined
        this.counts.committed++
        return { result: result as Result }
      }
    } finally {
      snapshot.close()
    }
    return this.#once(work, sync, admission)
  }

  async #commit(attempt: Attempt, sync: boolean, admission: Admission | undefined): Promise<boolean> {
    if (!attempt.hasWrites) return true
    const { spaces, decisions, lastSequence, commit } = this.#context
    const prepared = await attempt.writeMany()
    await admission?.wait()
    if (commit !== undefined) {
      const isWritten = await commit(attempt, sync, prepared)
      if (!isWritten) this.counts.conflicts++
      return isWritten
    }
    const written = await decisions.run(
      attempt.writtenSpaces(),
      (tier): CacheMiss | { readonly done: Promise<void> | undefined } => {
        const isUntouched = attempt.readSet.isTimeless && lastSequence() === attempt.sequence
        const failed = isUntouched ? undefined : decisions.firstFailed(attempt.readSet.checks(), tier)
        if (failed instanceof CacheMiss) return failed
        if (failed !== undefined) return { done: undefined }
        const writeTo = (batch: Batch, into: (space: KnownSpace) => void): void =>
          attempt.writeTo(batch, into, prepared !== undefined)
        return { done: spaces.write(writeTo, sync, prepared) }
      }
    )
    if (written.done === undefined) {
      this.counts.conflicts++
      return false
    }
    await written.done
    return true
  }
}

function conflict(retries: number): VarveError {
  return new VarveError(
    'VARVE_CONFLICT',
    `The transaction conflicted with other writes ${retries + 1} times. Allow more retries.`
  )
}

const exclusiveMsMax = 1000

/**
 * Guarantees that a transaction succeeds even if others keep changing the entries that it reads. Transactions normally
 * run concurrently. After too many conflicts a transaction runs exclusively: no other transaction starts or commits
 * until it has ended.
 *
 * Exclusive access is limited in time, because the function of the transaction may itself wait for another transaction,
 * which cannot start meanwhile. After the time limit the transaction continues concurrently with others, and still
 * retries until it succeeds.
 */
class Admission {
  #last: Promise<void> | undefined

  /** Resolves when no transaction runs exclusively. Returns undefined if there is none at the call. */
  wait(): Promise<void> | undefined {
    return this.#last === undefined ? undefined : this.#whileExclusive()
  }

  async #whileExclusive(): Promise<void> {
    while (this.#last !== undefined) await this.#last
  }

  /** Runs `work` exclusively, after the exclusive transactions that were requested before. */
  async exclusively<Result>(work: () => Promise<Result>): Promise<Result> {
    const before = this.#last
    let resolve: () => void = () => {}
    const mine = new Promise<void>((accept) => {
      resolve = accept
    })
    this.#last = mine
    const leave = (): void => {
      if (this.#last === mine) this.#last = undefined
      resolve()
    }
    await before
    const cancelTimer = timers.after(exclusiveMsMax, leave, true)
    try {
      return await work()
    } finally {
      cancelTimer()
      leave()
    }
  }
}
