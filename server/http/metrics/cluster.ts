// Metrics of a cluster member: its role, the leader, and the progress of this member and its peers.

import type { ClusterEvents } from '../../base/topology/events.ts'
import type { ShardsView } from '../../base/topology/shards/view.ts'
import { type ClusterView, lagOf, leaderOf, type MemberRole, memberOf, ownOf } from '../../base/topology/view.ts'
import type { RelayCounts } from '../../core/services/pubsub/broker.ts'
import type { Exposition } from './exposition.ts'

/** The sources of the cluster metrics. */
export interface ClusterFigures {
  readonly view: ClusterView
  readonly shards?: Pick<ShardsView, 'figures' | 'health' | 'map' | 'ownId'> | undefined
  readonly watch: { readonly switches: number }
  readonly freshness?: { readonly isStale: boolean }
  readonly relayed?: Readonly<RelayCounts> | undefined
}

const roles: readonly MemberRole[] = ['leader', 'follower', 'learner']

export function exposeCluster(to: Exposition, { view, watch, freshness, relayed }: ClusterFigures): void {
  const { role } = ownOf(view)
  const is = roles.map((each) => ({ labels: { role: each }, value: each === role ? 1 : 0 }))
  to.gauge('varve_cluster_role', 'What this member is: 1 for the role that it has.', is)
  const leader = leaderOf(view)
  const leads = view.members.map((member) => ({
    labels: { member: member.name },
    value: member.id === leader?.id ? 1 : 0
  }))
  to.gauge('varve_cluster_leader', '1 for the leader; 0 for all members while no leader is known.', leads)
  to.counter('varve_cluster_leader_switches_total', 'How often another member came to lead.', watch.switches)
  to.gauge('varve_cluster_term', 'The term.', view.term)
  to.gauge('varve_cluster_last_index', 'Index of the last record of the log.', view.lastIndex)
  to.gauge('varve_cluster_commit_index', 'Index up to which the log is committed.', view.commitIndex)
  to.gauge('varve_cluster_applied_index', 'Index up to which the log is applied.', view.appliedIndex)
  const { damage, repairs = 0 } = view
  to.gauge('varve_cluster_damaged', 'Whether a table of this member is damaged and being replaced.', damage ? 1 : 0)
  to.counter('varve_cluster_repairs_total', 'How often this member has replaced damaged tables.', repairs)
  to.gauge(
    'varve_cluster_stale',
    'Whether this member has not been up to date for seconds.',
    freshness?.isStale ? 1 : 0
  )
  const voters = view.members.filter((member) => member.role !== 'learner')
  to.gauge('varve_cluster_voters', 'Members that vote.', voters.length)
  to.gauge('varve_cluster_drained', 'Whether this member is drained.', view.drains?.member?.id === view.ownId ? 1 : 0)
  exposePeers(to, view)
  exposeClocks(to, view)
  exposeSnapshots(to, view)
  if (relayed !== undefined) exposeRelayed(to, relayed)
}

export function exposeEvents(to: Exposition, events: ClusterEvents): void {
  to.gauge('varve_cluster_quorum', 'Whether this member belongs to a working majority.', events.hasQuorum ? 1 : 0)
  to.counter(
    'varve_cluster_elections_total',
    'Terms in which this member has seen a leader.',
    events.countOf('elected')
  )
  to.counter('varve_cluster_peer_losses_total', 'Lost connections to other members.', events.countOf('peer-lost'))
  to.counter('varve_cluster_quorum_losses_total', 'Losses of the quorum.', events.countOf('quorum-lost'))
}

function exposeClocks(to: Exposition, { time, members }: ClusterView): void {
  if (time === undefined) return
  const offsets = members.flatMap(({ id, name }) => {
    const offsetMs = time.offsets.get(Number(id))
    return offsetMs === undefined ? [] : [{ labels: { member: name }, value: offsetMs / 1_000 }]
  })
  to.gauge('varve_cluster_clock_offset_seconds', 'How far the clock of a member is ahead of the majority.', offsets)
  to.gauge('varve_cluster_log_time_lead_seconds', 'How far log time is ahead of the majority.', time.leadMs / 1_000)
}

function exposeSnapshots(to: Exposition, { snapshotCounts }: ClusterView): void {
  if (snapshotCounts === undefined) return
  const { sentBytes, receivedBytes } = snapshotCounts
  to.counter('varve_cluster_snapshot_sent_bytes_total', 'Bytes of snapshots sent to other members.', sentBytes)
  to.counter('varve_cluster_snapshot_received_bytes_total', 'Bytes of snapshots received.', receivedBytes)
}

function exposeRelayed(to: Exposition, { relayed, dropped }: RelayCounts): void {
  const published = 'Messages published here'
  to.counter('varve_cluster_messages_relayed_total', `${published} that went to another member.`, relayed)
  to.counter('varve_cluster_messages_dropped_total', `${published} that another member was not told.`, dropped)
}

function exposePeers(to: Exposition, view: ClusterView): void {
  const peers = view.peers.map((peer) => ({ peer, labels: { peer: memberOf(view, peer.id)?.name ?? peer.id } }))
  const connected = peers.map(({ peer, labels }) => ({ labels, value: peer.isConnected ? 1 : 0 }))
  to.gauge('varve_cluster_peer_connected', 'Whether there is a connection to another member.', connected)
  const lags = peers.flatMap(({ peer, labels }) => {
    const lag = lagOf(view, peer)
    return lag === undefined ? [] : [{ labels, value: lag }]
  })
  to.gauge('varve_cluster_peer_lag_records', 'Records of the log that another member lacks; told by the leader.', lags)
}
