// Describes the members in the terms of Redis: which of them are replicas, which are online, and their replication
// offsets.
import { type ClusterMember, lagOf, lastLeaderOf, type PeerProgress } from '../../../base/topology/view.ts'
import type { ServedCluster } from '../base/caller.ts'

/** The members to which clients may send reads, except the leader or, during an election, the last known leader. */
export function replicasOf({ view }: ServedCluster): readonly ClusterMember[] {
  const master = lastLeaderOf(view)
  return view.members.filter(({ id, standing = 'replica' }) => id !== master?.id && standing === 'replica')
}

const peerOf = ({ view }: ServedCluster, id: string): PeerProgress | undefined =>
  view.peers.find((peer) => peer.id === id)

/** Whether this member reaches the other one. A member whose connection is not known counts as connected. */
export const isConnected = (cluster: ServedCluster, { id }: ClusterMember): boolean =>
  id === cluster.view.ownId || peerOf(cluster, id)?.isConnected !== false

/**
 * What clients of Redis are told. To them the last known leader is the master, which is online until there has been no
 * leader for longer than an election takes, whether its process runs or not.
 */
export const isOnline = (cluster: ServedCluster, member: ClusterMember): boolean =>
  member.id === lastLeaderOf(cluster.view)?.id ? !cluster.watch.isDown : isConnected(cluster, member)

/** The last log index of the member, as far as this member knows. */
export function offsetOf(cluster: ServedCluster, { id }: ClusterMember): number {
  const { view } = cluster
  if (id === view.ownId) return view.lastIndex
  return peerOf(cluster, id)?.matchIndex ?? view.commitIndex
}

/** The number of log records that the member lacks; undefined on followers, because only the leader knows. */
export function lagOfMember(cluster: ServedCluster, { id }: ClusterMember): number | undefined {
  const peer = peerOf(cluster, id)
  return peer === undefined ? undefined : lagOf(cluster.view, peer)
}
