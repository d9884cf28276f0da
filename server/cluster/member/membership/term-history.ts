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
  /** The leader itself has committed the entries up to this one, and a later leader may have committed the rest. Default: `last`. */
  readonly lastByLeader?: LogIndex | undefined
}

/** In ascending order of terms. */
export type TermHistory = readonly TermRange[]

/** A history has to fit into a handshake. */
const rangesMax = 16

export const isTermHistory = (value: unknown): value is TermHistory =>
  Array.isArray(value) &&
  value.length <= rangesMax &&
  value.every((one) =>
    [one?.term, one?.first, one?.last, one?.leader ?? 0, one?.lastByLeader ?? 0].every(Number.isSafeInteger)
  )

const lastByLeaderOf = ({ last, lastByLeader = last }: TermRange): LogIndex => lastByLeader

/** Returns the same object if the range adds nothing. */
export function withRange(history: TermHistory, added: TermRange): TermHistory {
  const { term } = added
  const known = history.find((one) => one.term === term)
  if (known === undefined && history.length === rangesMax && history.every((one) => one.term > term)) return history
  const before = known ?? added
  const first = Math.min(added.first, before.first)
  const last = Math.max(added.last, before.last)
  const leader = before.leader ?? added.leader
  const lastByLeader = Math.max(lastByLeaderOf(added), lastByLeaderOf(before))
  if (
    first === known?.first &&
    last === known.last &&
    leader === known.leader &&
    lastByLeader === lastByLeaderOf(known)
  )
    return history
  const range = { term, first, last, leader, ...(lastByLeader < last && { lastByLeader }) }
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

/**
 * Whether `own` has continued without entries that a leader of both has committed. Only old copies do that. Entries that
 * a later leader has committed prove nothing: if entry 74 is uncommitted when a cluster is cloned, the next leader of the
 * clone may commit it, while that of the original drops it.
 */
export const hasLostEntries = (own: TermHistory, other: TermHistory): boolean =>
  other.some(
    (range) =>
      range.leader !== undefined &&
      own.some(({ term, leader }) => term === range.term && leader === range.leader) &&
      own.some(({ term, first }) => term > range.term && first <= lastByLeaderOf(range))
  )
