// Transactions: runs functions as transactions, and repeats them after conflicts. After three conflicts a transaction
// runs exclusively (`Admission`, contest.ts).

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
import { Contest, conflictError } from './contest.ts'
import { ReadSet } from './read-set.ts'
import { WriteGate } from './write-gate.ts'

/** After this many conflicts a transaction runs exclusively. @internal */
export const conflictsMax = 3

/** Options of `transaction`. */
export interface TransactionOptions {
  /**
   * How often the transaction may be repeated after a conflict, before it rejects with VARVE_CONFLICT. Default: until
   * it succeeds, or turns out to conflict with itself.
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
  readonly withCommitLease?: WithCommitLease
  /** Lets reads see what other threads and processes have written. */
  readonly checkView?: () => void
}

/** Runs an attempt while other processes do not commit. With `holdMs` they do not write at all, for at most that long. @internal */
export type WithCommitLease = <Result>(attempt: () => Promise<Result>, holdMs?: number) => Promise<Result>

interface Committed<Result> {
  readonly result: Result
  readonly attempt: Attempt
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
  readonly #admission = new Admission(() => this.#gate?.isOwn === true)
  /** It is created for the first transaction that runs exclusively. */
  #gate: WriteGate | undefined
  readonly #contested = new Set<Contest<unknown>>()
  /** The number of attempts whose function has returned, and whose commit has not ended. */
  #committing = 0
  #afterCommits: (() => void) | undefined
  readonly counts: TransactionCounts = { committed: 0, conflicts: 0, alone: 0 }

  constructor(context: TransactionsContext) {
    this.#context = context
  }

  async run<Result>(work: (attempt: Attempt) => Promise<Result>, options: TransactionOptions): Promise<Result> {
    const retriesMax = options.retries ?? Number.POSITIVE_INFINITY
    const sync = options.sync === true
    let committed: Committed<Result> | undefined
    for (let conflicts = 0; committed === undefined; conflicts++) {
      if (conflicts > retriesMax) throw conflictError(conflicts)
      committed = await (conflicts < conflictsMax
        ? this.#once(work, sync, this.#admission)
        : this.#contest(work, sync, retriesMax))
    }
    if (this.#gate !== undefined) this.#noteNested(committed.attempt)
    return committed.result
  }

  /** The commit is an own write of the watched attempts whose functions have begun this transaction. */
  #noteNested(attempt: Attempt): void {
    this.#context.spaces.blocked.gate?.note((own) => {
      for (const space of attempt.spaces) {
        const pending = attempt.pendingOf(space)
        own.addTexts(space, pending.keys())
        for (const range of pending.ranges) own.addRange(space, range)
      }
    })
  }

  #contest<Result>(
    work: (attempt: Attempt) => Promise<Result>,
    sync: boolean,
    retriesMax: number
  ): Promise<Committed<Result>> {
    const { spaces, decisions, turn, withCommitLease, checkView } = this.#context
    this.counts.alone++
    this.#gate ??= new WriteGate(spaces.blocked, turn)
    const noting = async (attempt: Attempt): Promise<Result> => {
      const result = await work(attempt)
      contest.readSet = attempt.readSet
      return result
    }
    const contest: Contest<Committed<Result>> = new Contest(
      {
        gate: this.#gate,
        checker: decisions.checker,
        once: (onConflict) =>
          this.#once(noting, sync, undefined, async (attempt) => {
            checkView?.()
            await onConflict?.(attempt)
          }),
        inTurn: (attempts, holdMs) =>
          this.#admission.exclusively(() => withCommitLease?.(attempts, holdMs) ?? attempts(), holdMs)
      },
      conflictsMax,
      retriesMax
    )
    this.#contested.add(contest)
    return contest.run().finally(() => this.#contested.delete(contest))
  }

  /** For `close`: resolves when the attempts whose functions have returned are stored, or have failed. */
  finishCommits(): Promise<void> | undefined {
    return this.#committing === 0 ? undefined : new Promise((resolve) => (this.#afterCommits = resolve))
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
    admission: Admission | undefined,
    onConflict?: (attempt: Attempt) => Promise<void>
  ): Promise<Committed<Result> | undefined> {
    await admission?.wait()
    const { writer, spaces, now, entriesMax, turn } = this.#context
    if (spaces.blocked.gate !== undefined) await spaces.blocked.gate.read(undefined, () => Promise.resolve())
    if (spaces.blocked.held !== undefined) await spaces.blocked.held
    for (let waiting = writer.drain(); waiting !== undefined; waiting = writer.drain()) {
      await waiting
      // The snapshot of an attached thread leaves out the writes that were made meanwhile.
      if (this.#context.commit !== undefined) break
      writer.drainDeferred()
    }
    const snapshot = this.#context.snapshot()
    let hasReturned = false
    try {
      const attempt = new Attempt(new ReadSet(entriesMax), snapshot, spaces, now, turn)
      let result: Result | undefined
      try {
        result = await work(attempt)
        hasReturned = true
        this.#committing++
      } catch (error) {
        if (!attempt.isOutdated) throw error
      } finally {
        await attempt.end()
      }
      if (!attempt.isOutdated) {
        if (!(await this.#commit(attempt, sync, admission))) return void (await onConflict?.(attempt))
        this.counts.committed++
        return { result: result as Result, attempt }
      }
    } finally {
      if (hasReturned && --this.#committing === 0) this.#afterCommits?.()
      snapshot.close()
    }
    return this.#once(work, sync, admission, onConflict)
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

const exclusiveMsMax = 1000

/**
 * Lets a transaction succeed even if other transactions keep changing the entries that it reads. Transactions normally
 * run concurrently. After too many conflicts a transaction runs exclusively: no other transaction starts or commits
 * until it has ended.
 *
 * Exclusive access is limited in time, because the function of the transaction may itself wait for another transaction,
 * which cannot start meanwhile. After the time limit the transaction continues concurrently with others.
 */
class Admission {
  readonly #isNested: () => boolean
  #last: Promise<void> | undefined

  /** `isNested`: whether the caller is known to descend from the function of the exclusive transaction. */
  constructor(isNested: () => boolean) {
    this.#isNested = isNested
  }

  /** Resolves when no transaction runs exclusively. Returns undefined if the caller need not wait. */
  wait(): Promise<void> | undefined {
    return this.#last === undefined || this.#isNested() ? undefined : this.#whileExclusive()
  }

  async #whileExclusive(): Promise<void> {
    while (this.#last !== undefined) await this.#last
  }

  /** Runs `work` exclusively, after the exclusive transactions that were requested before. */
  async exclusively<Result>(work: () => Promise<Result>, msMax = exclusiveMsMax): Promise<Result> {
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
    const cancelTimer = timers.after(msMax, leave, true)
    try {
      return await work()
    } finally {
      cancelTimer()
      leave()
    }
  }
}
