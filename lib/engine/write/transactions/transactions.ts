// Transactions: runs functions as transactions, and repeats them after conflicts. After three conflicts a transaction
// makes the writes wait that conflict with it (contest.ts).
//
// A transaction takes no locks. Its function reads at a snapshot, and its writes are buffered. The commit checks that all
// that it has read is unchanged. For example, two transactions read a balance of 100, and each subtracts 30. The first
// commits 70. The second has a *conflict*, runs again on a new snapshot, and commits 40.

import type { Emit } from '../../../base/events.ts'
import { textOf } from '../../../base/key-text.ts'
import { CacheMiss } from '../../../base/source.ts'
import { timers } from '../../../base/timers.ts'
import type { Batch } from '../../../bytes/batch.ts'
import { tiers } from '../../read/reader.ts'
import type { Snapshot } from '../../read/snapshot.ts'
import type { Turn } from '../../read/turn.ts'
import type { Decisions } from '../decisions.ts'
import type { ExpiryTime } from '../expiry.ts'
import type { KnownSpace, Spaces } from '../spaces/spaces.ts'
import type { Writer } from '../writer.ts'
import { Admission } from './admission.ts'
import { TransactionAttempt } from './attempt.ts'
import { Contest, conflictError, type Failure, type WithCommitLease } from './contest.ts'
import { LongHolds } from './long-holds.ts'
import { ReadSet } from './read-set.ts'
import { WriteGate } from './write-gate.ts'

/** After this many conflicts a transaction makes other writes wait. @internal */
export const conflictsMax = 3

/** A commit goes ahead after this many waits, because with several queues some transaction may always have priority. */
const commitWaitsMax = 8

/** Options of `transaction`. */
export interface TransactionOptions {
  /**
   * How often the transaction may be repeated after a conflict, before it rejects with VARVE_CONFLICT. Default: until
   * it succeeds, or turns out to conflict with itself.
   */
  readonly retries?: number | undefined
  /** true: resolves only when the writes are on disk, whatever the durability of the database. */
  readonly sync?: boolean | undefined
}

/** @internal */
export interface TransactionsContext {
  readonly writer: Writer
  readonly spaces: Spaces
  readonly decisions: Decisions
  readonly snapshot: () => Snapshot
  readonly lastSequence: () => number
  readonly time: ExpiryTime
  readonly turn: Turn
  readonly emit: Emit
  /** The maximum number of entries that a transaction may read. */
  readonly entriesMax: number
  /** In an attached thread: lets the owner check and write an attempt. Resolves to false after a conflict. */
  readonly commit?: (attempt: TransactionAttempt, sync: boolean, prepared: Batch | undefined) => Promise<boolean>
  readonly withCommitLease?: WithCommitLease
  /** Lets reads see what other threads and processes have written. */
  readonly checkView?: () => void
}

interface Committed<Result> {
  readonly result: Result
  readonly attempt: TransactionAttempt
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
  /** These two are created for the first contest. */
  #admission: Admission | undefined
  #gate: WriteGate | undefined
  readonly #contested = new Set<Contest<unknown>>()
  /** The number of attempts whose function has returned, and whose commit has not ended. */
  #committing = 0
  #afterCommits: (() => void) | undefined
  readonly counts: TransactionCounts = { committed: 0, conflicts: 0, alone: 0 }

  constructor(context: TransactionsContext) {
    this.#context = context
  }

  async run<Result>(
    work: (attempt: TransactionAttempt) => Promise<Result>,
    options: TransactionOptions
  ): Promise<Result> {
    const retriesMax = options.retries ?? Number.POSITIVE_INFINITY
    const sync = options.sync === true
    let committed: Committed<Result> | undefined
    let last: Failure | undefined
    for (let conflicts = 0; committed === undefined; conflicts++) {
      if (conflicts > retriesMax) throw conflictError(conflicts)
      const keep = conflicts === conflictsMax - 1 ? (failure: Failure) => (last = failure) : undefined
      committed = await (last === undefined
        ? this.#once(work, sync, false, keep)
        : this.#contest(work, sync, last, retriesMax))
    }
    if (this.#gate !== undefined) this.#noteNested(committed.attempt)
    return committed.result
  }

  /** The commit is an own write of the watched attempts whose functions have begun this transaction. */
  #noteNested(attempt: TransactionAttempt): void {
    this.#context.spaces.blocked.noteLater()?.((own) => {
      for (const space of attempt.spaces) {
        const pending = attempt.pendingOf(space)
        own.addTexts(space, pending.keys())
        for (const range of pending.ranges) own.addRange(space, range)
      }
    })
  }

  #contest<Result>(
    work: (attempt: TransactionAttempt) => Promise<Result>,
    sync: boolean,
    last: Failure,
    retriesMax: number
  ): Promise<Committed<Result>> {
    const { spaces, decisions, turn, emit, withCommitLease, checkView } = this.#context
    this.counts.alone++
    if (this.#gate === undefined || this.#admission === undefined) {
      const longHolds = new LongHolds(emit)
      this.#gate = new WriteGate(spaces.blocked, turn, longHolds)
      this.#admission = new Admission(longHolds)
    }
    const noting = (attempt: TransactionAttempt): Promise<Result> => {
      contest.reads.begin(attempt.readSet)
      return work(attempt)
    }
    const contest: Contest<Committed<Result>> = new Contest(
      {
        gate: this.#gate,
        admission: this.#admission,
        checker: decisions.checker,
        withCommitLease,
        once: (hasPriority, onConflict) =>
          this.#once(noting, sync, hasPriority, (failure) => {
            checkView?.()
            return onConflict(failure)
          })
      },
      last,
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
    return typeof space === 'number' && [...this.#contested].some(({ reads }) => reads.hasKey(space, textOf(key)))
  }

  // Returns undefined after a conflict. An attempt that has priority does not wait for other transactions.
  async #once<Result>(
    work: (attempt: TransactionAttempt) => Promise<Result>,
    sync: boolean,
    hasPriority: boolean,
    onConflict?: (failure: Failure) => unknown
  ): Promise<Committed<Result> | undefined> {
    // The function never runs within the call of `transaction`.
    await undefined
    const { writer, spaces, time, entriesMax, turn } = this.#context
    if (spaces.blocked.isGated) await spaces.blocked.afterHeldWrites(undefined, () => Promise.resolve())
    if (spaces.blocked.slicedWork !== undefined) await spaces.blocked.slicedWork
    for (let waiting = writer.drain(); waiting !== undefined; waiting = writer.drain()) {
      await waiting
      // The snapshot of an attached thread leaves out the writes that were made meanwhile.
      if (this.#context.commit !== undefined) break
      writer.drainDeferred()
    }
    const snapshot = this.#context.snapshot()
    let startMs = onConflict === undefined ? 0 : timers.monotonicMs()
    let hasReturned = false
    try {
      const attempt = new TransactionAttempt(new ReadSet(entriesMax), snapshot, spaces, time, turn)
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
        const prepared = await attempt.writeMany()
        if (!hasPriority && this.#contested.size > 0) startMs += await this.#waitToCommit(attempt)
        if (attempt.hasWrites && !(await this.#commit(attempt, sync, prepared)))
          return void (await onConflict?.({ attempt, ms: timers.monotonicMs() - startMs }))
        if (sync && !attempt.hasWrites) await writer.confirm(true)
        this.counts.committed++
        return { result: result as Result, attempt }
      }
    } finally {
      if (hasReturned && --this.#committing === 0) this.#afterCommits?.()
      snapshot.close()
    }
    return this.#once(work, sync, hasPriority, onConflict)
  }

  /** Waits for the transactions with priority that the commit would disturb, and for held writes. Resolves to the time. */
  async #waitToCommit(attempt: TransactionAttempt): Promise<number> {
    if (!attempt.hasWrites || this.#gate?.isOwn === true) return 0
    const startMs = timers.monotonicMs()
    let held: Promise<void> | undefined
    for (let waits = 0; ; waits++) {
      let obstacle = waits < commitWaitsMax ? this.#admission?.obstacleOf(attempt) : undefined
      if (obstacle !== undefined && waits > 0 && this.#hasConflict(attempt)) obstacle = undefined
      if (held === undefined) obstacle ??= held = this.#gate?.read(undefined, () => Promise.resolve())
      if (obstacle === undefined) return timers.monotonicMs() - startMs
      await obstacle
    }
  }

  /** Whether the commit is known to fail. It then disturbs no other transaction. */
  #hasConflict({ readSet }: TransactionAttempt): boolean {
    this.#context.checkView?.()
    const failed = this.#context.decisions.firstFailed(readSet.checks(), tiers.noWait)
    return failed !== undefined && !(failed instanceof CacheMiss)
  }

  async #commit(attempt: TransactionAttempt, sync: boolean, prepared: Batch | undefined): Promise<boolean> {
    const { spaces, decisions, lastSequence, commit } = this.#context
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
