// Linearizable reads (ReadIndex): a read sees every entry that was committed when it was requested. A follower forwards
// the request to the leader.

import type { Raft } from './raft.ts'
import type { ConfirmedRead, ReadRequest } from './reads.ts'
import { sendHeartbeats } from './replication.ts'
import { none, type ReadIndex, type ReadIndexResponse } from './types.ts'

/** Requests a read for this node. Returns an id that was never used before, or undefined if no leader is known. */
export function requestRead(raft: Raft): number | undefined {
  if (raft.leader === none) return undefined
  const id = raft.readId++
  if (raft.role === 'leader') leadRead(raft, { id, from: raft.id, isOfTerm: true })
  else raft.send({ kind: 'readIndex', to: raft.leader, from: raft.id, term: raft.term, id })
  return id
}

/** Handles a read request of another node. */
export function stepReadIndex(raft: Raft, message: ReadIndex): void {
  const { id, from, term } = message
  if (raft.role === 'leader') leadRead(raft, { id, from, isOfTerm: term === raft.term })
  else if (raft.leader !== none) raft.send({ ...message, to: raft.leader, term: 0 })
}

/** Handles the leader's answer to a read request of this node. */
export function stepReadIndexResponse(raft: Raft, { id, index }: ReadIndexResponse): void {
  raft.readStates.push({ id, index })
}

// A leader that has not committed an entry of its own term does not know the commit index of its predecessor, so the
// read waits until it has.
function leadRead(raft: Raft, request: ReadRequest): void {
  if (raft.hasCommittedInTerm) serveRead(raft, request)
  else raft.reads.defer(request)
}

function serveRead(raft: Raft, request: ReadRequest): void {
  const index = raft.log.committed
  const { membership } = raft.tracker
  const isKnown = raft.settings.reads === 'lease' && raft.reads.hasLease
  if (isKnown || raft.reads.isConfirmedByRequester(request, membership)) {
    answerRead(raft, { ...request, index })
    return
  }
  if (!raft.reads.isRoundOpen) sendHeartbeats(raft, raft.reads.quickestQuorum(membership))
  raft.reads.wait(request, index)
  releaseReads(raft)
}

/** Called once an entry of this term is committed: handles the reads that were deferred until then. */
export function serveDeferredReads(raft: Raft): void {
  for (const request of raft.reads.takeDeferred()) serveRead(raft, request)
}

export function releaseReads(raft: Raft): void {
  for (const read of raft.reads.takeConfirmed(raft.tracker.membership)) answerRead(raft, read)
}

function answerRead(raft: Raft, { id, from, index }: ConfirmedRead): void {
  if (from === raft.id) raft.readStates.push({ id, index })
  else raft.send({ kind: 'readIndexResponse', to: from, from: raft.id, term: raft.term, id, index })
}
