// TermHistory: which entries the latest leaders have committed. A committed entry never changes, so the histories of one
// cluster cannot contradict each other. If they do, old or copied directories have elected a leader of their own. Raft
// cannot notice that, because both sides use the same terms and indexes for different entries.
import type { LogIndex, Term } from '../../raft/types.ts'

/** At least the entries from `first` to `last` have this term, and are committed. */
export interface TermRange {
  readonly term: Term
  readonly first: LogIndex
  readonly last: LogIndex
  /** The incarnation of the leader, if it is known. */
  readonly leader?: number | undefined
}

/** In ascending order of terms. */
export type TermHistory = readonly TermRange[]

/** A history has to fit into a handshake. */
const rangesMax = 16

export const isTermHistory = (value: unknown): value is TermHistory =>
  Array.isArray(value) &&
  value.length <= rangesMax &&
  value.every((one) => [one?.term, one?.first, one?.last, one?.leader ?? 0].every(Number.isSafeInteger))

/** Returns the same object if the range adds nothing. */
export function withRange(history: TermHistory, { term, first, last, leader }: TermRange): TermHistory {
  const known = history.find((one) => one.term === term)
  if (known === undefined && history.length === rangesMax && history.every((one) => one.term > term)) return history
  const range = {
    term,
    first: Math.min(first, known?.first ?? first),
    last: Math.max(last, known?.last ?? last),
    leader: known?.leader ?? leader
  }
  if (range.first === known?.first && range.last === known.last && range.leader === known.leader) return history
  return [...history.filter((one) => one !== known), range].sort((a, b) => a.term - b.term).slice(-rangesMax)
}

function contradicts(a: TermRange, b: TermRange): boolean {
  if (a.term === b.term) return a.leader !== undefined && b.leader !== undefined && a.leader !== b.leader
  return a.term < b.term ? a.last >= b.first : b.last >= a.first
}

/** The first entry that is known to differ; undefined if both may be histories of one cluster. */
export function divergenceOf(own: TermHistory, other: TermHistory): LogIndex | undefined {
  let index: LogIndex | undefined
  for (const a of own) {
    for (const b of other) {
      if (contradicts(a, b)) index = Math.min(index ?? Number.POSITIVE_INFINITY, Math.max(a.first, b.first))
    }
  }
  return index
}

/** Whether `own` has continued without entries that a leader of both has committed. Only old copies do that. */
export const hasLostEntries = (own: TermHistory, other: TermHistory): boolean =>
  other.some(
    ({ term, last, leader }) =>
      leader !== undefined &&
      own.some((one) => one.term === term && one.leader === leader) &&
      own.some((one) => one.term > term && one.first <= last)
  )
