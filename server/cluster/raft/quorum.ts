// Majorities of voters, and joint majorities.
//
// A joint decision needs a majority in both halves of the membership. An empty half agrees to everything, so a
// membership that is not joint is handled as a joint one with an empty outgoing half.

import type { LogIndex, NodeId } from './types.ts'

export type VoteResult = 'pending' | 'lost' | 'won'

/** The two halves of a membership. `votersOutgoing` is empty unless the membership is joint. */
export interface Halves {
  readonly voters: readonly NodeId[]
  readonly votersOutgoing: readonly NodeId[]
}

/** Returns the last index that a voter has acknowledged; undefined counts as 0. */
export type Acknowledged = (id: NodeId) => LogIndex | undefined

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1
}

/** Returns the highest index that a majority has acknowledged; infinity if there are no voters. */
export function majorityIndex(voters: readonly NodeId[], acknowledged: Acknowledged): LogIndex {
  if (voters.length === 0) return Number.POSITIVE_INFINITY
  const descending: LogIndex[] = []
  for (const id of voters) {
    const index = acknowledged(id) ?? 0
    let at = descending.length
    // For the few voters of a group, an insertion sort is faster than `sort`.
    for (; at > 0 && (descending[at - 1] ?? 0) < index; at--) descending[at] = descending[at - 1] ?? 0
    descending[at] = index
  }
  return descending[majorityOf(voters.length) - 1] ?? 0
}

/** The time of the slowest voter in the quickest majority; undefined unless a majority has a time. */
export function majorityMs(halves: Halves, msOf: (id: NodeId) => number | undefined): number | undefined {
  const ms = -jointIndex(halves, (id) => -(msOf(id) ?? Number.POSITIVE_INFINITY))
  return Number.isFinite(ms) ? ms : undefined
}

export function jointIndex(halves: Halves, acknowledged: Acknowledged): LogIndex {
  return Math.min(majorityIndex(halves.voters, acknowledged), majorityIndex(halves.votersOutgoing, acknowledged))
}

export function majorityVote(voters: readonly NodeId[], votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  if (voters.length === 0) return 'won'
  let granted = 0
  let missing = 0
  for (const id of voters) {
    const vote = votes.get(id)
    if (vote === undefined) missing++
    else if (vote) granted++
  }
  const needed = majorityOf(voters.length)
  if (granted >= needed) return 'won'
  return granted + missing >= needed ? 'pending' : 'lost'
}

/** Returns the result of a vote: won if both halves are won, lost if one half is lost. */
export function jointVote(halves: Halves, votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  const incoming = majorityVote(halves.voters, votes)
  const outgoing = majorityVote(halves.votersOutgoing, votes)
  if (incoming === 'lost' || outgoing === 'lost') return 'lost'
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending'
}
