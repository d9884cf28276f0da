// ShardControl: the state of a sharded cluster, and the requests that change it.
import type { Assessment } from '../health/assessment.ts'
import type { ShardMap } from './map.ts'
import type { Move, MoveProgress } from './moves.ts'
import type { PlannedMove, ShardOperation } from './operation.ts'
import type { Slots } from './slot-set.ts'

export interface ShardStatus {
  readonly id: string
  readonly name: string
  readonly slots: Slots
  readonly slotCount: number
  /** The address of its current or last known leader for clients, as host:port. */
  readonly leader?: string | undefined
  /** Whether its leader has answered. If not, `error` says why, and the fields after that are missing. */
  readonly isReachable: boolean
  readonly error?: string | undefined
  /** Those of `slots` that it does not serve, because its disks are older than a move. */
  readonly missingSlots?: Slots | undefined
  /** The slots of other shards that it claims, for the same reason. */
  readonly contestedSlots?: Slots | undefined
  /** Another cause of `missingSlots`, with its remedy. */
  readonly reason?: string | undefined
  /** The ids of the shards that its leader does not reach. */
  readonly unreachableIds?: readonly string[] | undefined
  /** That of its members, as its leader sees them. */
  readonly health?: Assessment | undefined
  /** In all databases. Large numbers are estimates. */
  readonly keys?: number | undefined
  /** The size of the data on its leader. */
  readonly bytes?: number | undefined
  readonly move?: Move | undefined
  readonly progress?: MoveProgress | undefined
}

export interface MoveStatus extends PlannedMove {
  readonly state: 'waiting' | 'moving' | 'cleaning' | 'done' | 'cancelled'
  /** An estimate for the copy and the cleanup together, from 0 to 1. */
  readonly share: number
  readonly aborts: number
  /** Why the move does not advance, or why its last attempt was aborted. */
  readonly obstacle?: string | undefined
}

export interface OperationStatus extends ShardOperation {
  readonly moves: readonly MoveStatus[]
  /** An estimate from 0 to 1. */
  readonly share: number
}

export interface EtcdStatus {
  /** Empty if none are configured. */
  readonly endpoints: readonly string[]
  readonly prefix: string
  /** Whether this member can use etcd. If not, `error` says why and what to do. */
  readonly isAvailable: boolean
  readonly error?: string | undefined
}

export interface ControllerStatus {
  readonly shardId: string
  /** The names of the shard and of the member. */
  readonly shard: string
  readonly member: string
}

/** The output of `varve shards status --json`. */
export interface ShardsStatus {
  /** The shard of the member that has answered. */
  readonly ownId: string
  readonly map: ShardMap
  /** In the order of their names. */
  readonly shards: readonly ShardStatus[]
  /** Missing if none is in progress. */
  readonly operation?: OperationStatus | undefined
  /** The latest operation, if it has ended. */
  readonly lastOperation?: OperationStatus | undefined
  /** Missing during its election, and without etcd. */
  readonly controller?: ControllerStatus | undefined
  readonly etcd: EtcdStatus
}

/** What this member knows without asking. */
export interface ControlFigures {
  readonly isEtcdAvailable: boolean
  readonly hasController: boolean
  readonly isController: boolean
  readonly operation: ShardOperation | undefined
}

export type Transfer = Pick<PlannedMove, 'sourceId' | 'targetId' | 'slots'>

/** A planned move of one shard, as CLUSTER GETSLOTMIGRATIONS shows it. */
export interface Migration extends Transfer {
  readonly id: string
  readonly state: 'waiting' | 'copying' | 'fenced' | 'receiving' | 'success' | 'cancelled'
  readonly message?: string | undefined
  readonly startedAt: number
  readonly updatedAt: number
}

export type ShardChange = { readonly isDryRun?: boolean; readonly bytesPerSecond?: number | undefined } & (
  | { readonly kind: 'rebalance' }
  | { readonly kind: 'remove'; readonly name: string }
  | { readonly kind: 'migrate'; readonly transfers: readonly Transfer[] }
  /** With `sourceId`, only the moves out of that shard. */
  | { readonly kind: 'cancel'; readonly sourceId?: string }
)

export interface JoinRequest {
  /** By default, shard1, shard2 and so on. */
  readonly name: string | undefined
  /** The cluster to join. Without it, the group becomes the first shard of a new one. */
  readonly map: ShardMap | undefined
  readonly isDryRun: boolean
}

export interface Joined {
  readonly name: string
  /** False if the group was a shard before. */
  readonly isNew: boolean
}

/** The message is for the user. A request that is refused for a temporary reason may succeed when it is repeated. */
export interface ShardRefusal extends Error {
  readonly isTemporary: boolean
}

export const refusal = (message: string, isTemporary = false): ShardRefusal =>
  Object.assign(new Error(message), { isTemporary })

export const isRefusal = (error: unknown): error is ShardRefusal => error instanceof Error && 'isTemporary' in error

export const notSharded = 'This cluster has no shards. Run "varve shards init" first.'

/** All requests can be repeated without harm. */
export interface ShardControl {
  readonly figures: ControlFigures
  /** Those of this shard, the newest one first. */
  readonly migrations: readonly Migration[]
  /** Asks the leaders of all shards, for at most 2 s. It needs no etcd. Undefined if the cluster is not sharded. */
  status(hasSizes?: boolean): Promise<ShardsStatus | undefined>
  /** Makes this group a shard. It needs the leader. */
  joinCluster(joinRequest: JoinRequest): Promise<Joined>
  /** Resolves once the controller has recorded the operation; with undefined if there is nothing to do. */
  change(change: ShardChange): Promise<ShardOperation | undefined>
}
