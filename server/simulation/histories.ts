// Checks the recorded histories of the clients against models of a register, a compare-and-swap register and a counter.
import type { HistoryKind } from './clients.ts'
import { checkHistory, type HistoryOperation, type Verdict } from './linearizability.ts'
import { type Call, counterModel, type Reply, registerModel, swapModel } from './models.ts'
import { Violation } from './violation.ts'

export interface HistoryLimits {
  /** Maximum number of search steps per key. */
  readonly stepsMax?: number
  /** Whether a search that reaches the limit is accepted instead of being a violation. */
  readonly mayGiveUp?: boolean
}

/**
 * Throws if a history is not linearizable. Returns how many of the three histories have a key whose search was given
 * up.
 */
export function checkHistories(
  histories: Readonly<Record<HistoryKind, readonly HistoryOperation<Call, Reply>[]>>,
  { stepsMax, mayGiveUp = false }: HistoryLimits = {}
): number {
  const verdicts = [
    checkHistory(registerModel, histories.register, stepsMax),
    checkHistory(swapModel, histories.swap, stepsMax),
    checkHistory(counterModel, histories.counter, stepsMax)
  ]
  return checkVerdicts(verdicts, mayGiveUp)
}

/** Throws unless the histories are linearizable. Returns how many of the searches were given up. */
export function checkVerdicts(verdicts: readonly Verdict<unknown, unknown>[], mayGiveUp: boolean): number {
  let undecided = 0
  for (const verdict of verdicts) {
    if (verdict.verdict === 'linearizable') continue
    if (verdict.verdict === 'undecided' && mayGiveUp) {
      undecided++
      continue
    }
    const { key, operations, placed } = verdict
    throw new Violation(
      'linearizability',
      `The history of ${key} is ${verdict.verdict}: ${placed} of ${operations.length} operations can be explained.`
    )
  }
  return undecided
}
