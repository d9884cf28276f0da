// What the parts of a move work with. They have no sockets, time or randomness of their own.

import type { Clock } from '../../../lib/base/clock.ts'
import type { PageLimits } from '../../../lib/base/source.ts'
import type { ClusterMember } from '../../cluster/member/member.ts'
import type { Log } from '../../logging/log.ts'
import type { DecisionView } from '../../store/store.ts'
import type { ShardCalls } from '../../topology/shards/calls.ts'
import type { ShardRecord } from '../../topology/shards/record.ts'

export interface MovesContext {
  readonly store: ClusterMember
  readonly calls: ShardCalls
  readonly clock: Clock
  readonly log: Pick<Log, 'info' | 'warn'>
  /** Whether the data of this shard exceeds `maxmemory`. */
  readonly isOverQuota?: (() => boolean) | undefined
  /** The most that a batch takes from the log, and the most that it takes from the stored entries. */
  readonly batchLimits?: PageLimits | undefined
}

/** A move is aborted if the clocks of its shards differ by more, because its keys would expire at the wrong time. */
export const skewMsMax = 2_000

export const skewReason = (ms: number): string =>
  `The clocks of the two shards differ by ${Math.round(ms / 1000)} s. Synchronize the clocks of all members.`

export interface Decided<Result> {
  readonly result: Result
  /** Replaces the record. */
  readonly next?: ShardRecord
}

/** Decides in the order of all writes. Even without a write, it resolves only on a member that was the leader then. */
export async function decideOnRecord<Result>(
  store: ClusterMember,
  decide: (record: ShardRecord, view: DecisionView) => Decided<Result>
): Promise<Result> {
  let decided: Decided<Result> | undefined
  await store.shard.change((record, view) => {
    if (record === undefined) throw new Error('This group is not a shard.')
    decided = decide(record, view)
    return decided.next ?? record
  })
  return decided?.result as Result
}
