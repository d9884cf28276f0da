// Ranks the members that can become the next leader. A leader hands over when it stops or is drained, and when its disk is full, slow
// or damaged. Each of these callers takes the first voter of this ranking that meets its own condition.
import type { NodeId, ProgressStatus, Status } from '../raft/types.ts'

/** What the leader knows of its peers, besides their progress. */
export interface PeerReports {
  isConnected(id: NodeId): boolean
  /** False if the member is known to be full, damaged or drained. */
  mayLead(id: NodeId): boolean
  /** @see RoundTrips.isFarther */
  isFarther(id: NodeId, other: NodeId): boolean
}

/**
 * The other voters, the best successor first. A member that may not lead comes behind one that lags: it would pass the
 * leadership on, or refuse it. It stays in the list, because a stopping leader may have no better choice.
 */
export function rankSuccessors(
  { id: ownId, membership, progress }: Pick<Status, 'id' | 'membership' | 'progress'>,
  reports: PeerReports
): ProgressStatus[] {
  const voters = progress.filter(({ id }) => id !== ownId && membership.voters.includes(id))
  const isNear = (id: NodeId): boolean =>
    !voters.some((other) => reports.isConnected(other.id) && reports.isFarther(id, other.id))
  // The first difference decides. `isActive` comes late, because it is false for all peers once in each election timeout.
  const criteria: ((peer: ProgressStatus) => number | boolean)[] = [
    ({ id }) => reports.isConnected(id),
    ({ id }) => reports.mayLead(id),
    ({ match }) => match,
    ({ isActive }) => isActive,
    ({ id }) => isNear(id)
  ]
  return voters.sort((a, b) => criteria.reduce((order, of) => order || Number(of(b)) - Number(of(a)), 0))
}
