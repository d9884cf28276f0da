// What all files of a move share (moves.ts has the overview): their dependencies, and the way to change the shard's
// record. The network and the time come only from the context, so the simulator can run moves deterministically.

import type { Clock, PageLimits } from '../../../../lib/internal/base.ts'
import type { ShardCalls } from '../../../base/topology/shards/calls.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import type { Log } from '../../../core/logging/log.ts'
import type { Decision, DecisionView } from '../../../core/store/store.ts'
import type { ClusterMember } from '../../member/member.ts'

export interface MovesContext {
  /** This member of the shard's Raft group. */
  readonly store: ClusterMember
  /** Calls to and from the leaders of other shards. */
  readonly calls: ShardCalls
  readonly clock: Clock
  readonly log: Pick<Log, 'info' | 'warn'>
  /** Whether the data of this shard exceeds `maxmemory`. */
  readonly isOverQuota?: (() => boolean) | undefined
  /** A batch has at most this many logged changes, and at most this many scanned entries in addition. */
  readonly batchLimits?: PageLimits | undefined
}

/** A move is aborted if the clocks of its shards differ by more, because its keys would expire at the wrong time. */
export const skewMsMax = 2_000

export const skewReason = (ms: number): string =>
  `The clocks of the two shards differ by ${Math.round(ms / 1000)} s. Synchronize the clocks of all members.`

export interface Decided<Result> {
  readonly result: Result
  /** The new record. Without it, the record stays as it is. */
  readonly next?: ShardRecord
}

/**
 * Runs `decide` on the shard's record as a decision: an atomic read-modify-write in the order of all writes. The new
 * record and the writes to `view.workspace` are committed together. Even if nothing is written, the promise resolves
 * only if this member was still the leader, so a deposed leader cannot answer from an old record. `decide` runs again
 * if it had to wait for the disk.
 */
export async function decideOnRecord<Result>(
  store: ClusterMember,
  decide: (record: ShardRecord, view: DecisionView) => Decided<Result>,
  cost?: Pick<Decision, 'units'>
): Promise<Result> {
  let decided: Decided<Result> | undefined
  await store.shard.change((record, view) => {
    if (record === undefined) throw new Error('This group is not a shard.')
    decided = decide(record, view)
    return decided.next ?? record
  }, cost)
  return decided?.result as Result
}
