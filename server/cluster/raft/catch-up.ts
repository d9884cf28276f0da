// Limits the rate at which a peer receives entries that were committed without it, so that it does not slow down writes.
//
// Sent entries use up the peer's allowance. New entries add their size to it, so a peer that stays connected is never
// delayed. Each tick adds `catchUpBytesPerTick`, so a peer that is behind gains at that rate however much is written.

import type { Progress } from './progress.ts'
import { jointIndex } from './quorum.ts'
import type { Raft } from './raft.ts'

/** Whether the entries for a peer have to wait for a later tick. */
export function isThrottled(raft: Raft, peer: Progress): boolean {
  return peer.allowanceBytes <= 0 && peer.next <= raft.log.committed && isDispensable(raft, peer)
}

/** Records that entries were sent. A peer for which writes are waiting runs up no debt. */
export function spendAllowance(raft: Raft, peer: Progress, bytes: number): void {
  peer.allowanceBytes -= bytes
  if (peer.allowanceBytes < 0 && !isDispensable(raft, peer)) peer.allowanceBytes = 0
}

/** Adds the allowance of a tick. Returns whether entries may have been waiting for it. */
export function renewAllowance({ settings: { catchUpBytesPerTick } }: Raft, peer: Progress): boolean {
  const before = peer.allowanceBytes
  const renewed = Math.min(before + catchUpBytesPerTick, catchUpBytesPerTick)
  // A peer saves nothing while it is away.
  peer.allowanceBytes = peer.state === 'replicate' ? Math.max(before, renewed) : renewed
  return before <= 0
}

function isDispensable(raft: Raft, peer: Progress): boolean {
  const { id: ownId, tracker, log, suspendedAppends, transferee, settings } = raft
  const keepsUp = (other: Progress | undefined): boolean =>
    other?.state === 'replicate' &&
    other !== peer &&
    other.silentTicks < settings.electionTicks / 2 &&
    other.match >= log.committed &&
    !suspendedAppends.has(other.id)
  return (
    peer.id !== transferee &&
    jointIndex(tracker.membership, (id) => (id === ownId || keepsUp(tracker.progress(id)) ? 1 : 0)) > 0
  )
}
