// The shards of a cluster in the terms of Redis Cluster. An unsharded cluster is one shard with all slots. A member
// describes its own group from its own view, and the other shards from the map.
import { nodeIdOf } from '../../../base/topology/node-id.ts'
import { type Shard, slotsOfShard } from '../../../base/topology/shards/map.ts'
import { allSlots, type Slots } from '../../../base/topology/shards/slot-set.ts'
import { lastLeaderOf } from '../../../base/topology/view.ts'
import type { ServedCluster } from '../base/caller.ts'
import { isOnline, offsetOf, replicasOf } from './replicas.ts'

export interface ShownNode {
  readonly id: string
  readonly host: string
  /** The cluster port, if the member has one. */
  readonly port: number
  readonly tls: boolean
  readonly isOwn: boolean
  readonly isOnline: boolean
  /** False for the master, and for the members of this group that are joining or leaving. */
  readonly isReplica: boolean
  /** 0 for the members of other shards. */
  readonly offset: number
}

export interface ShownShard {
  readonly nodes: readonly ShownNode[]
  /** The leader, or the last known one. */
  readonly master: ShownNode | undefined
  readonly slots: Slots
  readonly epoch: number
}

/** The shard of this member comes first. */
export function layoutOf(cluster: ServedCluster): readonly [ShownShard, ...ShownShard[]] {
  const { shards } = cluster
  if (shards?.map === undefined || shards.ownId === undefined) return [ownShard(cluster, allSlots)]
  const { map, ownId } = shards
  const others = map.shards.filter(({ id }) => id !== ownId)
  return [
    ownShard(cluster, slotsOfShard(map, ownId)),
    ...others.map((shard) => otherShard(shard, slotsOfShard(map, shard.id), shards.isReachable(shard.id)))
  ]
}

function ownShard(cluster: ServedCluster, slots: Slots): ShownShard {
  const { view, ports } = cluster
  const [{ members }, master, replicas] = [view, lastLeaderOf(view), replicasOf(cluster)]
  const nodes = members.map((member) => ({
    id: nodeIdOf(member.id),
    host: member.host,
    port: ports.of(member),
    tls: member.tls,
    isOwn: member.id === view.ownId,
    isOnline: isOnline(cluster, member),
    isReplica: replicas.some(({ id }) => id === member.id),
    offset: offsetOf(cluster, member)
  }))
  return { nodes, master: nodes[members.findIndex(({ id }) => id === master?.id)], slots, epoch: view.epoch }
}

function otherShard({ members, leaderId, stamp: [, term] }: Shard, slots: Slots, isReachable: boolean): ShownShard {
  const nodes = members.map((member) => ({
    id: nodeIdOf(member.id),
    host: member.host,
    port: member.clusterPort ?? member.port,
    tls: member.tls,
    isOwn: false,
    isOnline: isReachable && (member.isOnline || member.id === leaderId),
    isReplica: member.id !== leaderId,
    offset: 0
  }))
  return { nodes, master: nodes.find(({ isReplica }) => !isReplica), slots, epoch: term }
}
