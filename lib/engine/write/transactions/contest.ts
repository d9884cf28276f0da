// Contest: the further attempts of a transaction that has had several conflicts. Each has a turn in which no other
// transaction commits. That is usually enough. If not, the conflicts come from plain writes, and the next attempts also
// shut the gate for these (write-gate.ts). They are watched, because the writes may be their own (self-conflict.ts).

import { VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import type { Checker } from '../checks.ts'
import type { Attempt } from './attempt.ts'
import type { ReadSet } from './read-set.ts'
import { describeSelfConflict, findSelfConflict, type SelfConflict, selfConflictError } from './self-conflict.ts'
import type { Shutting, WriteGate } from './write-gate.ts'

/** For how long writes wait for a transaction: twice the time of its last attempt, within these limits. @internal */
export const holdMs = { least: 1000, most: 4000 } as const

/** A transaction is given up after this many watched attempts that have conflicted with their own writes. */
const selfConflictsMax = 2

/** @internal */
export interface ContestContext<Outcome> {
  readonly gate: WriteGate
  readonly checker: Checker
  /** Resolves to undefined after a conflict. */
  once(onConflict?: (attempt: Attempt) => Promise<void>): Promise<Outcome | undefined>
  /** Runs `work` while no other transaction commits. With `holdMs`, other processes do not write for that long. */
  inTurn(work: () => Promise<Outcome | undefined>, holdMs?: number): Promise<Outcome | undefined>
}

/** @internal */
export class Contest<Outcome> {
  /** What the latest attempt has read. */
  readSet: ReadSet | undefined
  readonly #context: ContestContext<Outcome>
  readonly #retriesMax: number
  #conflicts: number
  readonly #selfConflicts: SelfConflict[] = []
  #attemptMs = 0

  constructor(context: ContestContext<Outcome>, conflicts: number, retriesMax: number) {
    this.#context = context
    this.#conflicts = conflicts
    this.#retriesMax = retriesMax
  }

  async run(): Promise<Outcome> {
    const context = this.#context
    let outcome = await context.inTurn(() => this.#attempt(() => context.once()))
    while (outcome === undefined) {
      const ms = Math.min(Math.max(holdMs.least, 2 * this.#attemptMs), holdMs.most)
      // Writes would wait in vain for an attempt that takes longer than they may.
      outcome = await (this.#attemptMs < ms
        ? context.inTurn(() => this.#withGateShut(ms), ms)
        : context.inTurn(() => this.#watched(undefined)))
    }
    return outcome
  }

  async #withGateShut(ms: number): Promise<Outcome | undefined> {
    const shutting = await this.#context.gate.shut(ms)
    try {
      for (;;) {
        const outcome = await this.#watched(shutting)
        if (outcome !== undefined || shutting.isOpen || !shutting.wasForced) return outcome
      }
    } finally {
      shutting.open()
    }
  }

  #watched(shutting: Shutting | undefined): Promise<Outcome | undefined> {
    const { gate, checker, once } = this.#context
    return this.#attempt(() =>
      gate.watch(shutting, (own) =>
        once(async ({ readSet }) => {
          const found = await findSelfConflict(readSet, own, checker)
          if (found !== undefined) this.#selfConflicts.push(found)
        })
      )
    )
  }

  /** Rejects if no further attempt may follow a conflict. */
  async #attempt(once: () => Promise<Outcome | undefined>): Promise<Outcome | undefined> {
    const startMs = timers.monotonicMs()
    const outcome = await once()
    this.#attemptMs = timers.monotonicMs() - startMs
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
