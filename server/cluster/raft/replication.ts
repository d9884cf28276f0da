// Sends the leader's messages to its peers (appends, snapshots, heartbeats), and commits entries.

import { isThrottled, spendAllowance } from './catch-up.ts'
import { totalPayloadBytes } from './entry.ts'
import { invariant } from './invariant.ts'
import type { Progress } from './progress.ts'
import type { Raft } from './raft.ts'
import type { Entry, NodeId } from './types.ts'

/**
 * Sends a peer the entries that it lacks, as far as its flow control allows. `sendIfEmpty` also sends an append without
 * entries, which carries the commit index. Returns whether a message was sent.
 */
export function sendAppend(raft: Raft, peer: Progress, sendIfEmpty: boolean): boolean {
  if (peer.isPaused) return false
  const { log, id, term, settings } = raft
  const index = peer.next - 1
  const logTerm = log.term(index)
  if (logTerm === undefined) return sendSnapshot(raft, peer)
  if (raft.suspendedAppends.size > 0 && raft.suspendedAppends.has(peer.id)) return false
  if (isThrottled(raft, peer)) return false
  let entries: readonly Entry[] | undefined = []
  // A peer whose in-flight window is full still gets empty appends: if all appends in flight were lost, its rejection
  // of the empty one reveals that. The answer to an empty probe likewise shows whether the entries of a long one have arrived.
  if (peer.state === 'replicate' ? !peer.inflight.isFull : peer.probedBytes <= settings.repeatedBytesMax) {
    entries = log.entriesFrom(peer.next, settings.messageBytesMax)
  }
  if (!sendIfEmpty && (entries === undefined || entries.length === 0)) return false
  if (entries === undefined) return sendSnapshot(raft, peer)
  const commit = log.committed
  raft.send({ kind: 'append', to: peer.id, from: id, term, index, logTerm, entries, commit })
  const bytes = totalPayloadBytes(entries)
  peer.sentEntries(entries.length, bytes)
  spendAllowance(raft, peer, bytes)
  peer.sentCommit(commit)
  return true
}

// An inactive peer gets no snapshot, because a snapshot is large and would probably be lost.
function sendSnapshot(raft: Raft, peer: Progress): boolean {
  if (!peer.isActive) return false
  const snapshot = raft.log.snapshot()
  if (snapshot === undefined) return false
  invariant(snapshot.index > 0, 'the storage offers an empty snapshot')
  peer.becomeSnapshot(snapshot.index)
  raft.send({ kind: 'snapshot', to: peer.id, from: raft.id, term: raft.term, snapshot })
  return true
}

/** Sends every peer the entries that it lacks, or an empty append with the commit index. */
export function broadcastAppend(raft: Raft): void {
  for (const peer of raft.tracker.peers) if (peer.id !== raft.id) sendAppend(raft, peer, true)
}

export function broadcastEntries(raft: Raft): void {
  for (const peer of raft.tracker.peers) if (peer.id !== raft.id) sendAppend(raft, peer, false)
}

/** Sends a round of heartbeats to every peer, or only to those in `to`. */
export function sendHeartbeats(raft: Raft, to?: ReadonlySet<NodeId>): void {
  const round = raft.reads.beginRound()
  const { id, term } = raft
  for (const peer of raft.tracker.peers) {
    if (peer.id === id || to?.has(peer.id) === false) continue
    // A heartbeat must not make a peer commit entries that it is not known to have.
    const commit = Math.min(peer.match, raft.log.committed)
    raft.send({ kind: 'heartbeat', to: peer.id, from: id, term, commit, round })
    peer.sentCommit(commit)
  }
}

/**
 * Commits the entries that a quorum holds, if the last of them is of this term. An entry of an earlier term may still
 * be replaced although a quorum holds it, unless an entry of this term follows it there. Returns whether the commit
 * index has changed.
 */
export function maybeCommit(raft: Raft): boolean {
  const { log, tracker, term } = raft
  const index = tracker.committedIndex()
  if (index <= log.committed || !log.matches(index, term)) return false
  log.commitTo(index)
  return true
}
