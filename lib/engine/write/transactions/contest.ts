// Contest: the further attempts of a transaction that has had several conflicts. The first has priority among the
// transactions (admission.ts). That is usually enough. If not, the conflicts come from plain writes, and the next attempts
// also hold these (write-gate.ts). They are watched, because the writes may be their own (self-conflict.ts).
//
// The function may wait for a call that waits for the hold, for example through a mutex. Such an attempt lasts as long
// as the hold, so only attempts without a hold are timed. After a hold has run out, the next attempts go without one.

import { VarveError } from '../../../base/errors.ts'
import type { Checker } from '../checks.ts'
import type { Admission } from './admission.ts'
import type { TransactionAttempt } from './attempt.ts'
import { type ListedReads, RecentReads } from './recent-reads.ts'
import { describeSelfConflict, findSelfConflict, type SelfConflict, selfConflictError } from './self-conflict.ts'
import type { Hold, HoldOptions, WriteGate } from './write-gate.ts'
import type { WrittenKeys } from './written-keys.ts'

/** For how long writes wait for a transaction: the time of three attempts, within these limits. @internal */
export const holdMs = { least: 250, most: 4000 } as const

/** Other calls wait behind a held write for the time of two attempts. If that is outside these limits, they wait `least`. */
const briefMs = { least: 50, most: 250 } as const

/** Before `retries` runs out, all calls may wait for three times the longest attempt, and at least this long. */
const lastHoldMsMin = 1000

/** After this many failed holds, the transaction would starve unless more calls wait for it, or wait longer. */
const failedHoldsMax = 2

/** For how long commits wait for an attempt without a hold. @internal */
export const priorityMs = 1000

/** The most attempts between two holds. */
const unheldAttemptsMax = 64

/**
 * Runs an attempt while other processes do not commit. With `holdMs` their plain writes wait too, for at most that long.
 * With `reads`, only what meets these has to wait.
 * @internal
 */
export type WithCommitLease = <Result>(
  attempt: () => Promise<Result>,
  holdMs?: number,
  reads?: () => readonly ListedReads[]
) => Promise<Result>

/** An attempt that has had a conflict, and its duration without the waits for other transactions. @internal */
export interface Failure {
  readonly attempt: TransactionAttempt
  readonly ms: number
}

/** A transaction is given up after this many watched attempts that have conflicted with their own writes. */
const selfConflictsMax = 2

/** @internal */
export interface ContestContext<Outcome> {
  readonly gate: WriteGate
  readonly checker: Checker
  readonly admission: Admission
  readonly withCommitLease: WithCommitLease | undefined
  /** Resolves to undefined after a conflict. */
  once(hasPriority: boolean, onConflict: (failure: Failure) => Promise<void>): Promise<Outcome | undefined>
}

/** @internal */
export class Contest<Outcome> {
  readonly reads = new RecentReads()
  failed: TransactionAttempt
  readonly #context: ContestContext<Outcome>
  readonly #retriesMax: number
  #conflicts: number
  readonly #selfConflicts: SelfConflict[] = []
  /** The duration of the last attempt for which nothing has waited. */
  #attemptMs: number
  /** It includes the attempts with a hold. */
  #longestAttemptMs: number
  /** Whether calls that wait only briefly have spoiled two attempts of one hold. */
  #needsLongerWaits = false
  /** The holds that have run out, and those that have not stopped a conflicting write. */
  readonly #failedHolds = { expired: 0, missed: 0 }
  /** The number of attempts before the next hold. */
  #unheldAttempts = 0

  constructor(context: ContestContext<Outcome>, { attempt, ms }: Failure, conflicts: number, retriesMax: number) {
    this.#context = context
    this.failed = attempt
    this.#attemptMs = ms
    this.#longestAttemptMs = ms
    this.#conflicts = conflicts
    this.#retriesMax = retriesMax
    this.reads.end(attempt.readSet)
  }

  async run(): Promise<Outcome> {
    this.reads.coversSpaces = this.#conflicts === this.#retriesMax
    let outcome = await this.#withPriority(() => this.#attempt(true))
    while (outcome === undefined) {
      if (this.#isNearLimit) {
        this.reads.coversSpaces = true
        this.#unheldAttempts = 0
      }
      // Writes would wait in vain for an attempt that takes longer than they may.
      if (this.#unheldAttempts-- > 0 || this.#attemptMs >= holdMs.most) outcome = await this.#watched(undefined)
      else {
        const options = this.#holdOptions()
        outcome = await this.#withPriority((endPriority) => this.#holding(options, endPriority), options)
      }
    }
    return outcome
  }

  /**
   * Whether `retries` leaves too few attempts to widen the hold step by step. The widest hold needs two, because a call
   * that cannot wait may spoil the first.
   */
  get #isNearLimit(): boolean {
    return this.#conflicts + 1 >= this.#retriesMax
  }

  #holdOptions(): HoldOptions {
    if (this.#isNearLimit) {
      const ms = Math.min(Math.max(lastHoldMsMin, 3 * this.#longestAttemptMs), holdMs.most)
      return { reads: this.reads, msMax: ms, behindMs: ms, stopsUncertain: true }
    }
    const failures = this.#needsLongerWaits ? failedHoldsMax : this.#failedHolds.expired + this.#failedHolds.missed
    const neededMs = Math.max(briefMs.least, 2 * this.#attemptMs)
    return {
      reads: this.reads,
      msMax: Math.min(Math.max(holdMs.least, 3 * this.#attemptMs), holdMs.most),
      behindMs: neededMs <= briefMs.most || failures >= failedHoldsMax ? neededMs : briefMs.least,
      stopsUncertain: failures > 0
    }
  }

  #withPriority(
    work: (endPriority: () => void) => Promise<Outcome | undefined>,
    hold?: HoldOptions
  ): Promise<Outcome | undefined> {
    const { admission, withCommitLease = (attempts) => attempts() } = this.#context
    // All later calls of another process wait behind its held write, so a lease is brief too.
    const leaseMs = hold && Math.max(holdMs.least, hold.behindMs)
    const reads = (): ListedReads[] => this.reads.list()
    return admission.withPriority(this, Math.max(priorityMs, hold?.msMax ?? 0), (endPriority) =>
      withCommitLease(() => work(endPriority), leaseMs, reads)
    )
  }

  async #holding(options: HoldOptions, endPriority: () => void): Promise<Outcome | undefined> {
    const hold = await this.#context.gate.hold(options)
    void hold.ended.then(endPriority)
    const isWidest = this.#isNearLimit
    let attempts = 0
    try {
      do {
        if (this.#isNearLimit && !isWidest) return undefined
        // A loop that awaits its writes spoils only the first attempt. Other writers would spoil every one.
        if (++attempts > 2 && hold.behindMs < this.#attemptMs) {
          this.#needsLongerWaits = true
          return undefined
        }
        const outcome = await this.#watched(hold)
        if (outcome !== undefined) return outcome
      } while (hold.wasForced && !hold.hasEnded)
      if (hold.hasEnded) this.#unheldAttempts = Math.min(2 ** this.#failedHolds.expired++, unheldAttemptsMax)
      else if (++this.#failedHolds.missed >= failedHoldsMax) {
        // Either the attempts read other keys each time, or they have become slower than was measured.
        this.reads.coversSpaces = true
        this.#unheldAttempts = 1
      }
      return undefined
    } finally {
      hold.end()
    }
  }

  #watched(hold: Hold | undefined): Promise<Outcome | undefined> {
    return this.#context.gate.watch(hold, (own) => this.#attempt(hold !== undefined, own))
  }

  /** Rejects if no further attempt may follow a conflict. */
  async #attempt(hasPriority: boolean, ownWrites?: WrittenKeys): Promise<Outcome | undefined> {
    const outcome = await this.#context.once(hasPriority, async ({ attempt, ms }) => {
      this.failed = attempt
      this.reads.end(attempt.readSet)
      if (!hasPriority) this.#attemptMs = ms
      this.#longestAttemptMs = Math.max(this.#longestAttemptMs, ms)
      const found = ownWrites && (await findSelfConflict(attempt.readSet, ownWrites, this.#context.checker))
      if (found !== undefined) this.#selfConflicts.push(found)
    })
    if (outcome !== undefined) return outcome
    const own = this.#selfConflicts.at(-1)
    if (++this.#conflicts > this.#retriesMax) throw conflictError(this.#conflicts, own)
    const isEndless = this.#retriesMax === Number.POSITIVE_INFINITY && this.#selfConflicts.length >= selfConflictsMax
    if (isEndless) throw selfConflictError(own as SelfConflict, this.#conflicts)
    return undefined
  }
}

/** @internal */
export function conflictError(conflicts: number, own?: SelfConflict): VarveError {
  const advice = own === undefined ? 'Allow more retries.' : describeSelfConflict(own)
  return new VarveError('VARVE_CONFLICT', `The transaction conflicted with other writes ${conflicts} times. ${advice}`)
}
