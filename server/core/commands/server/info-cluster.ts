// The sections Replication, Cluster and Shards of INFO. Replication has the fields of Redis, and Cluster adds varve's
// own. Only the members of shards have the section Shards.

import type { MoveFigures } from '../../../base/topology/shards/figures.ts'
import type { ShardsView } from '../../../base/topology/shards/view.ts'
import { endpointOf, lastLeaderOf, leaderOf, leads, ownOf } from '../../../base/topology/view.ts'
import type { ServedCluster, ServerView } from '../base/caller.ts'
import { isOnline, lagOfMember, offsetOf, replicasOf } from '../cluster/replicas.ts'
import type { Fields } from './info-text.ts'

export function replication(view: ServerView): Fields {
  const { cluster } = view
  if (cluster !== undefined && !leads(cluster.view)) return ofReplica(view, cluster)
  const { role, commitIndex } = view.status()
  return [
    ['role', role === 'LEADER' ? 'master' : 'slave'],
    ...(cluster === undefined ? ([['connected_slaves', 0]] as const) : slaves(cluster)),
    ...history(view, commitIndex)
  ]
}

/** All members share one log, so its replication id is derived from the id of the cluster. */
function history({ runId, cluster, engineStats }: ServerView, offset: number): Fields {
  return [
    ['master_failover_state', 'no-failover'],
    ['master_replid', cluster === undefined ? runId : replicationIdOf(cluster)],
    ['master_replid2', '0'.repeat(40)],
    ['master_repl_offset', offset],
    ['second_repl_offset', -1],
    ['repl_backlog_active', cluster === undefined ? 0 : 1],
    ['repl_backlog_histlen', cluster === undefined ? 0 : (engineStats()?.log.bytes ?? 0)]
  ]
}

const replicationIdOf = ({ view: { clusterId } }: ServedCluster): string =>
  clusterId
    .replaceAll(/[^0-9a-f]/g, '')
    .padEnd(40, '0')
    .slice(0, 40)

function slaves(cluster: ServedCluster): Fields {
  const there = replicasOf(cluster).filter((replica) => isOnline(cluster, replica))
  return [
    ['connected_slaves', there.length],
    ...there.map((replica, i) => {
      const lag = lagOfMember(cluster, replica) ?? 0
      const words = `ip=${replica.host},port=${replica.port},state=online,offset=${offsetOf(cluster, replica)},lag=${lag}`
      return [`slave${i}`, words] as const
    })
  ]
}

function ofReplica(server: ServerView, cluster: ServedCluster): Fields {
  const { view } = cluster
  const master = lastLeaderOf(view)
  return [
    ['role', 'slave'],
    ['master_host', master?.host ?? ''],
    ['master_port', master?.port ?? 0],
    ['master_link_status', leaderOf(view) === undefined ? 'down' : 'up'],
    ['master_last_io_seconds_ago', leaderOf(view) === undefined ? -1 : 0],
    ['master_sync_in_progress', 0],
    ['slave_read_repl_offset', view.lastIndex],
    ['slave_repl_offset', view.appliedIndex],
    ['slave_priority', 100],
    ['slave_read_only', 1],
    ['replica_announced', 1],
    ['connected_slaves', 0],
    ...history(server, view.commitIndex)
  ]
}

export function clusterFields({ cluster }: ServerView): Fields {
  if (cluster === undefined) return [['cluster_enabled', 0]]
  const { view, watch, masterName } = cluster
  const leader = leaderOf(view)
  const peers = view.peers.map(({ id, isConnected }, i) => {
    const member = view.members.find((each) => each.id === id)
    const lag = member && lagOfMember(cluster, member)
    const words = [`name=${member?.name ?? id}`, `connected=${isConnected ? 1 : 0}`]
    return [`peer${i}`, [...words, ...(lag === undefined ? [] : [`lag=${lag}`])].join(',')] as const
  })
  return [
    ['cluster_enabled', 1],
    ['cluster_name', masterName],
    ['cluster_id', view.clusterId],
    ['member_name', ownOf(view).name],
    ['member_role', ownOf(view).role],
    ['leader', leader === undefined ? '' : endpointOf(leader)],
    ['leader_name', leader?.name ?? ''],
    ['leader_switches', watch.switches],
    ['term', view.term],
    ['last_index', view.lastIndex],
    ['commit_index', view.commitIndex],
    ['applied_index', view.appliedIndex],
    ...peers
  ]
}

export function shardFields({ cluster, statistics }: ServerView): Fields {
  const figures = cluster?.shards?.figures()
  const state = cluster?.shards && stateOf(cluster.shards)
  if (state === undefined) return []
  if (figures === undefined) return [['shards_state', state]]
  return [
    ['shard_name', figures.name],
    ['shard_slots', figures.slots],
    ['shard_redirects', statistics.errors.get('MOVED') ?? 0],
    ['shard_fence_age_ms', Math.round(figures.fenceMs)],
    ['shard_move', figures.move === undefined ? '' : moveText(figures.move)],
    ['shards_known', figures.shards],
    ['shards_unreachable', figures.unreachable.length],
    ['shards_unowned_slots', figures.unownedSlots],
    ['shards_contested_slots', figures.contestedSlots],
    ['shards_state', state],
    ['shards_operation', figures.operation?.kind ?? ''],
    ['shards_etcd_available', Number(figures.isEtcdAvailable)],
    ['shards_controller', figures.isController ? 'self' : figures.hasController ? 'other' : 'unknown']
  ]
}

function stateOf(shards: ShardsView): string | undefined {
  const health = shards.health()
  if (health === undefined) return undefined
  if (health.ownProblem !== undefined) return 'outdated'
  if (shards.map?.removedIds.includes(shards.ownId ?? '')) return 'removed'
  return health.problems.length > 0 ? 'degraded' : 'ok'
}

function moveText({ source, target, step, slots, progress }: MoveFigures): string {
  const text = `source=${source},target=${target},step=${step},slots=${slots}`
  if (progress === undefined) return text
  return `${text},progress=${progress.share.toFixed(2)},blocked=${Number(progress.obstacle !== undefined)}`
}
