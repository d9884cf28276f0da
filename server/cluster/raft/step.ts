// Dispatches an incoming message, first by its term, then by its kind.
//
// A message with a higher term turns the node into a follower, except for pre-votes, because no node has entered their
// term yet. A message with a lower term is answered only if its sender would otherwise never learn of the higher term.

import {
  rejectPreVote,
  stepPreVote,
  stepPreVoteResponse,
  stepTimeoutNow,
  stepVote,
  stepVoteResponse
} from './election.ts'
import { totalEntryBytes, totalPayloadBytes } from './entry.ts'
import { stepAppend, stepHeartbeat, stepSnapshot } from './follower.ts'
import { leadTransfer, stepAppendResponse, stepHeartbeatResponse } from './leader.ts'
import { maybeLeaveJoint, stepPropose } from './proposals.ts'
import type { Raft } from './raft.ts'
import { stepReadIndex, stepReadIndexResponse } from './reading.ts'
import { becomeFollower } from './roles.ts'
import {
  type LogIndex,
  type Message,
  none,
  type PeerMessage,
  type Propose,
  type ReadIndex,
  type StepFault,
  type StorageAppendDone,
  type StorageApplyDone
} from './types.ts'

/** The messages whose `term` is compared with this node's term. */
type MessageWithTerm = Exclude<PeerMessage, Propose | ReadIndex>

const handlers: {
  readonly [Kind in MessageWithTerm['kind']]: (raft: Raft, message: Extract<MessageWithTerm, { kind: Kind }>) => void
} = {
  append: stepAppend,
  appendResponse: stepAppendResponse,
  heartbeat: stepHeartbeat,
  heartbeatResponse: stepHeartbeatResponse,
  vote: stepVote,
  voteResponse: stepVoteResponse,
  preVote: stepPreVote,
  preVoteResponse: stepPreVoteResponse,
  snapshot: stepSnapshot,
  timeoutNow: stepTimeoutNow,
  transferLeader: (raft, { transferee }) => transferLeader(raft, transferee),
  readIndexResponse: stepReadIndexResponse
}

export function step(raft: Raft, message: Message): StepFault | undefined {
  switch (message.kind) {
    case 'storageAppendDone':
      stepStorageAppendDone(raft, message)
      return undefined
    case 'storageApplyDone':
      stepStorageApplyDone(raft, message)
      return undefined
    case 'propose':
      return stepPropose(raft, message)
    case 'readIndex':
      stepReadIndex(raft, message)
      return undefined
    default:
      if (isAnswer(message) && raft.tracker.progress(message.from) === undefined) return { kind: 'unknownPeer' }
      if (message.term < raft.term) answerLowerTerm(raft, message)
      else if (message.term === raft.term || enterHigherTerm(raft, message)) stepInTerm(raft, message)
      return undefined
  }
}

function isAnswer({ kind }: MessageWithTerm): boolean {
  return (
    kind === 'appendResponse' ||
    kind === 'heartbeatResponse' ||
    kind === 'voteResponse' ||
    kind === 'preVoteResponse' ||
    kind === 'readIndexResponse'
  )
}

// Returns false if the message is to be ignored: a vote request is not answered while this node hears from a leader.
function enterHigherTerm(raft: Raft, message: MessageWithTerm): boolean {
  const { kind, term, from } = message
  if (kind === 'vote' || kind === 'preVote') {
    const isTransfer = kind === 'vote' && message.transfer
    if (!isTransfer && raft.isInLease) return false
  }
  // A pre-vote request and a granted pre-vote carry the term that the campaign would enter.
  if (kind === 'preVote' || (kind === 'preVoteResponse' && !message.reject)) return true
  const isLeader = kind === 'append' || kind === 'heartbeat' || kind === 'snapshot'
  becomeFollower(raft, term, isLeader ? from : none)
  return true
}

function answerLowerTerm(raft: Raft, { kind, from: to }: MessageWithTerm): void {
  const { id, term, settings } = raft
  if (kind === 'append' || kind === 'heartbeat') {
    // With `checkQuorum` or `preVote`, this node's vote requests do not raise the terms of the others. If it is in a
    // later term than the leader, only this answer makes the leader enter that term.
    if (!settings.checkQuorum && !settings.preVote) return
    raft.sendDurable({ kind: 'appendResponse', to, from: id, term, index: 0, reject: false, hint: 0, hintTerm: 0 })
  } else if (kind === 'preVote') {
    // Without an answer, a candidate with an older term would repeat its request without end.
    rejectPreVote(raft, to)
  }
}

function stepInTerm(raft: Raft, message: MessageWithTerm): void {
  // `handlers` maps each kind to the handler for that kind, which the compiler cannot infer from the index access.
  const handle = handlers[message.kind] as (raft: Raft, message: MessageWithTerm) => void
  handle(raft, message)
}

/** Starts a leadership transfer, or asks the leader to start it. */
export function transferLeader(raft: Raft, transferee: number): void {
  if (raft.role === 'leader') leadTransfer(raft, transferee)
  else if (raft.role === 'follower' && raft.leader !== none) {
    raft.send({ kind: 'transferLeader', to: raft.leader, from: raft.id, term: raft.term, transferee })
  }
}

/**
 * Entries or a snapshot are durable.
 *
 * An acknowledgement from an earlier term is ignored for entries: they may have been replaced since, and replaced again
 * by identical ones, through writes that are still in progress. The later term has issued a write of its own, whose
 * acknowledgement covers the same entries.
 */
function stepStorageAppendDone(raft: Raft, { term, index, logTerm, snapshot }: StorageAppendDone): void {
  const { log } = raft
  if (index > 0 && term === raft.term) log.unstable.stableTo(index, logTerm)
  if (snapshot === undefined) return
  log.unstable.stableSnapshotTo(snapshot.index)
  applied(raft, snapshot.index, 0)
}

/** The state machine has applied the entries. */
function stepStorageApplyDone(raft: Raft, { entries }: StorageApplyDone): void {
  const index = entries.at(-1)?.index
  if (index === undefined) return
  applied(raft, index, totalEntryBytes(entries))
  // The result may be too low, because entries of earlier leaders are subtracted but were never added.
  raft.uncommittedBytes = Math.max(0, raft.uncommittedBytes - totalPayloadBytes(entries))
}

function applied(raft: Raft, index: LogIndex, bytes: number): void {
  raft.log.appliedTo(Math.max(index, raft.log.applied), bytes)
  maybeLeaveJoint(raft)
}
