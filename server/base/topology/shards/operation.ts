// ShardOperation: the moves that lead to the wanted map. A cluster has one at a time. etcd and the record of each shard
// keep the latest one, and the higher serial wins, so an old copy of etcd cannot start an operation again.
import type { Slots } from './slot-set.ts'

export interface PlannedMove {
  /** 40 hexadecimal digits, with which the id of each attempt begins. */
  readonly id: string
  readonly sourceId: string
  readonly targetId: string
  readonly slots: Slots
  /** The epoch of the first slot in the source. Once that slot has a higher one, the move is never ordered again. */
  readonly fromEpoch: number
  readonly isCancelled?: boolean | undefined
}

export interface ShardOperation {
  readonly id: string
  /** Grows with each change, also from one operation to the next. */
  readonly serial: number
  /** `migrate` stands for CLUSTER MIGRATESLOTS. */
  readonly kind: 'rebalance' | 'remove' | 'migrate'
  readonly shard?: { readonly id: string; readonly name: string } | undefined
  readonly state: 'running' | 'cancelling' | 'done' | 'cancelled'
  readonly moves: readonly PlannedMove[]
  readonly bytesPerSecond: number
  readonly startedAt: number
}

export const isActive = (operation: Pick<ShardOperation, 'state'> | undefined): boolean =>
  operation?.state === 'running' || operation?.state === 'cancelling'

/** The id of the planned move of which a move is an attempt. */
export const plannedIdOf = ({ id }: { readonly id: string }): string => id.split('.', 1)[0] ?? id

export const titleOf = ({ kind, shard }: Pick<ShardOperation, 'kind' | 'shard'>): string =>
  kind === 'remove' ? `removal of ${shard?.name}` : kind === 'migrate' ? 'migration of slots' : kind
