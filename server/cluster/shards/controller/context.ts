// What the parts of the control of a sharded cluster work with.

import type { Clock } from '../../../../lib/internal/base.ts'
import type { ShardsConfig } from '../../../base/config/config.ts'
import type { ShardMap } from '../../../base/topology/shards/map.ts'
import { notSharded, refusal } from '../../../base/topology/shards/status.ts'
import type { ShardsView } from '../../../base/topology/shards/view.ts'
import { leads } from '../../../base/topology/view.ts'
import type { Log } from '../../../core/logging/log.ts'
import type { Store } from '../../../core/store/store.ts'

export interface ControlContext {
  readonly store: Store
  readonly shards: Omit<ShardsView, 'control' | 'figures' | 'isDisplaced' | 'belongsTo'>
  readonly config: ShardsConfig
  readonly clock: Clock
  readonly log: Log
}

export function mapOf({ shards: { map } }: ControlContext): ShardMap {
  if (map === undefined) throw refusal(notSharded)
  return map
}

/** The map, unless this group is no shard or a removed one. */
export const joinedMapOf = ({ shards: { map, ownId = '' } }: ControlContext): ShardMap | undefined =>
  map?.removedIds.includes(ownId) ? undefined : map

export const isLeader = ({ store: { cluster } }: ControlContext): boolean => cluster !== undefined && leads(cluster)

/** Returns a function that runs its tasks one after the other. */
export function serially(): <Result>(task: () => Promise<Result>) => Promise<Result> {
  let last: Promise<unknown> = Promise.resolve()
  return (task) => {
    const result = last.then(task)
    last = result.catch(() => {})
    return result
  }
}
