// The keys in etcd, below `shards.etcd_prefix`. The shards write all of them again when they are lost.
//
//   entering                  a lock, held while a group becomes a shard
//   <cluster>/controller      Holder, with the lease of the controller
//   <cluster>/shards/<shard>  Shard, written by its leader, or by the controller while that is unreachable
//   <cluster>/wanted          Wanted, written by the controller
//
// A cluster that is restored from backups has a new id, so it does not disturb the original.
import { fieldsOf } from '../../../../lib/internal/base.ts'
import type { Shard, ShardMap } from '../../../base/topology/shards/map.ts'
import { parseMap, parseShard } from '../../../base/topology/shards/map-parser.ts'
import type { ShardOperation } from '../../../base/topology/shards/operation.ts'
import { isSlotRange, type Slots, unionOf } from '../../../base/topology/shards/slot-set.ts'
import type { ControllerStatus } from '../../../base/topology/shards/status.ts'
import type { EtcdEntry } from '../etcd/etcd.ts'

export interface Holder extends ControllerStatus {
  /** The term in which the member leads its shard. */
  readonly term: number
  /** The ids of the shards that it does not reach. */
  readonly unreachable: readonly string[]
}

export interface Wanted {
  /** The slots of each shard after the operation, by its id. */
  readonly slots: Readonly<Record<string, Slots>>
  readonly removedIds: readonly string[]
  readonly operation?: ShardOperation | undefined
}

export const joinLockKey = 'entering'
export const folderOf = (clusterId: string): string => `${clusterId}/`
export const controllerKey = (clusterId: string): string => `${clusterId}/controller`
export const wantedKey = (clusterId: string): string => `${clusterId}/wanted`
export const shardKey = (clusterId: string, shardId: string): string => `${clusterId}/shards/${shardId}`
/** The id of the cluster, if this is the key of a shard. */
export const clusterOfShardKey = (key: string): string | undefined => /^([^/]+)\/shards\/[^/]+$/.exec(key)?.[1]

export const ifGone = (prefix: string, clusterId: string): string =>
  `If that cluster is gone, run "etcdctl del --prefix ${prefix}${folderOf(clusterId)}".`

const areTexts = (...values: unknown[]): boolean => values.every((value) => typeof value === 'string')

export function holderIn(entry: EtcdEntry | undefined): Holder | undefined {
  const { shardId, shard, member, unreachable } = fieldsOf(entry?.value)
  return areTexts(shardId, shard, member)
    ? { ...(entry?.value as Holder), unreachable: Array.isArray(unreachable) ? unreachable : [] }
    : undefined
}

function isMove(move: unknown): boolean {
  const { id, sourceId, targetId, slots } = fieldsOf(move)
  if (!areTexts(id, sourceId, targetId) || !Array.isArray(slots) || slots.length === 0) return false
  return slots.every(isSlotRange) && String(unionOf(slots)) === String(slots)
}

export function operationIn(entry: EtcdEntry | undefined): ShardOperation | undefined {
  const { operation } = fieldsOf(entry?.value)
  const { id, kind, state, serial, bytesPerSecond, moves } = fieldsOf(operation)
  const isValid = areTexts(id, kind, state) && [serial, bytesPerSecond].every(Number.isSafeInteger)
  return isValid && Array.isArray(moves) && moves.every(isMove) ? (operation as ShardOperation) : undefined
}

/** The shards that etcd knows. The map has no slots, because only the shards themselves tell what they own. */
export function mapIn(id: string, entries: Iterable<EtcdEntry>): ShardMap {
  const empty = { id, shards: [], removedIds: [], ranges: [] }
  const shards: Shard[] = []
  let removedIds: readonly string[] = []
  for (const { key, value } of entries) {
    try {
      if (clusterOfShardKey(key) === id) shards.push(parseShard(value))
      if (key === wantedKey(id))
        removedIds = parseMap({ ...empty, removedIds: fieldsOf(value)['removedIds'] }).removedIds
    } catch {
      // The writer of an invalid value replaces it.
    }
  }
  return { ...empty, shards, removedIds }
}
