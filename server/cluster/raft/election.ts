// Campaigns and votes.
//
// With pre-votes enabled, a campaign first asks the voters whether they would vote for this node in the next term,
// without entering that term. A leadership transfer skips the pre-vote, because the leader itself asks for the
// campaign.
//
// Vote requests are sent only after this node's term, vote and log are durable. Otherwise a candidate that loses them
// in a crash could campaign in the same term again with a shorter log, and count the votes for the first campaign as
// votes for the second.

import type { Raft } from './raft.ts'
import { broadcastAppend } from './replication.ts'
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './roles.ts'
import {
  type CommittedEnd,
  type NodeId,
  none,
  type PreVote,
  type PreVoteResponse,
  type TimeoutNow,
  type Vote,
  type VoteResponse
} from './types.ts'

const scanBytes = 1 << 20

/** Campaigns at the caller's request. With lease reads, a node on which a leader's lease may rely does not campaign. */
export function campaignNow(raft: Raft): void {
  if (raft.settings.reads !== 'lease' || !raft.isInLease) campaign(raft)
}

/** Starts a campaign if this node may become leader. */
export function campaign(raft: Raft): void {
  if (!mayCampaign(raft)) return
  if (raft.settings.preVote) askPreVotes(raft)
  else askVotes(raft, false)
}

/** The leader of this term transfers its leadership to this node. */
export function stepTimeoutNow(raft: Raft, _message: TimeoutNow): void {
  if (raft.role === 'follower' && mayCampaign(raft)) askVotes(raft, true)
}

// A node does not campaign while a membership change is committed but not applied: the change may remove it from the
// voters.
function mayCampaign(raft: Raft): boolean {
  return raft.role !== 'leader' && raft.isPromotable && !hasUnappliedMembership(raft)
}

function hasUnappliedMembership({ log }: Raft): boolean {
  const end = log.committed + 1
  for (let first = log.applied + 1; first < end;) {
    const entries = log.slice(first, end, scanBytes)
    // Entries that were truncated from the log are applied: a snapshot covers them, and its membership is in force.
    if (entries === undefined) return false
    // Entries that cannot be read may contain a change.
    if (entries.length === 0) return true
    if (entries.some(({ kind }) => kind === 'membership')) return true
    first += entries.length
  }
  return false
}

function askPreVotes(raft: Raft): void {
  becomePreCandidate(raft)
  const { id, log } = raft
  const term = raft.term + 1
  for (const to of votersOf(raft)) {
    if (to === id) raft.sendDurable({ kind: 'preVoteResponse', to, from: id, term, reject: false })
    else raft.send({ kind: 'preVote', to, from: id, term, index: log.lastIndex(), logTerm: log.lastTerm() })
  }
}

function askVotes(raft: Raft, transfer: boolean): void {
  becomeCandidate(raft)
  const { id, log, term } = raft
  for (const to of votersOf(raft)) {
    if (to === id) raft.sendDurable({ kind: 'voteResponse', to, from: id, term, reject: false })
    else
      raft.sendDurable({ kind: 'vote', to, from: id, term, index: log.lastIndex(), logTerm: log.lastTerm(), transfer })
  }
}

function votersOf({ tracker }: Raft): number[] {
  return tracker.peers.filter(({ isLearner }) => !isLearner).map(({ id }) => id)
}

/**
 * Answers a vote request in this node's term. Learners vote too: a learner may have become a voter without knowing it
 * yet, and its vote may be needed for a quorum.
 */
export function stepVote(raft: Raft, message: Vote): void {
  const { from: to, term } = message
  const canVote = raft.vote === to || (raft.vote === none && raft.leader === none)
  if (!canVote || !raft.log.isUpToDate(message.index, message.logTerm)) {
    raft.sendDurable({ kind: 'voteResponse', to, from: raft.id, term, reject: true, committed: committedEnd(raft) })
    return
  }
  raft.sendDurable({ kind: 'voteResponse', to, from: raft.id, term, reject: false })
  raft.electionElapsed = 0
  raft.vote = to
}

/**
 * Answers a pre-vote request. In its own term this node keeps to the vote that it has given; in a later term it has not
 * voted yet.
 */
export function stepPreVote(raft: Raft, message: PreVote): void {
  const { from: to, term } = message
  const canVote = term > raft.term || raft.vote === to || (raft.vote === none && raft.leader === none)
  if (!canVote || !raft.log.isUpToDate(message.index, message.logTerm)) rejectPreVote(raft, to)
  // A granted pre-vote carries the requested term, not this node's term.
  else raft.sendDurable({ kind: 'preVoteResponse', to, from: raft.id, term, reject: false })
}

/** A rejected pre-vote carries this node's own term, so that a candidate with an older term learns about it. */
export function rejectPreVote(raft: Raft, to: NodeId): void {
  const { id, term } = raft
  raft.sendDurable({ kind: 'preVoteResponse', to, from: id, term, reject: true, committed: committedEnd(raft) })
}

function committedEnd({ log }: Raft): CommittedEnd {
  const index = log.committed
  return { index, term: log.term(index) ?? 0 }
}

export function stepVoteResponse(raft: Raft, { from, reject, committed }: VoteResponse): void {
  if (committed !== undefined) learnCommit(raft, committed)
  if (raft.role !== 'candidate') return
  const result = raft.tracker.recordVote(from, !reject)
  if (result === 'won') {
    becomeLeader(raft)
    broadcastAppend(raft)
  } else if (result === 'lost') {
    becomeFollower(raft, raft.term, none)
  }
}

export function stepPreVoteResponse(raft: Raft, { from, reject, committed }: PreVoteResponse): void {
  if (committed !== undefined) learnCommit(raft, committed)
  if (raft.role !== 'preCandidate') return
  const result = raft.tracker.recordVote(from, !reject)
  if (result === 'won') askVotes(raft, false)
  else if (result === 'lost') becomeFollower(raft, raft.term, none)
}

// Learns from a rejected vote how far the voter has committed.
//
// This is needed after a leader has removed itself from the group: it may be the only node that knows that its removal
// is committed. It does not campaign, and it rejects the vote requests of the others because its log is longer than
// theirs. With its commit index a candidate can commit the removal and no longer needs that vote.
function learnCommit(raft: Raft, { index, term }: CommittedEnd): void {
  if (raft.role === 'leader' || !raft.log.matches(index, term)) return
  raft.log.commitTo(index)
  // The campaign was for the membership in force, which is about to change.
  if (raft.role !== 'follower' && hasUnappliedMembership(raft)) becomeFollower(raft, raft.term, none)
}
