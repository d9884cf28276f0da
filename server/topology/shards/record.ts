// The system record `shard`. A group serves a slot only if this record says so; without it, the group serves all slots.
import type { OwnedRange, ShardMap } from './map.ts'
import type { EndedMove, Move } from './moves.ts'
import type { Operation } from './operation.ts'

export const shardRecordKey = 'shard'

export interface ShardRecord {
  readonly formatVersion: 1
  readonly shardId: string
  /** In ascending order. It includes the slots of a fenced move, which are not served. */
  readonly owned: readonly OwnedRange[]
  readonly move?: Move | undefined
  /** The latest moves whose outcome is decided, the newest one last. */
  readonly ended: readonly EndedMove[]
  /** The latest operation of the cluster that the controller has announced to this shard. */
  readonly operation?: Operation | undefined
  /** The last known map. */
  readonly map: ShardMap
}
