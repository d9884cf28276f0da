// Metrics of a cluster member: its role, the leader, the progress of this member and its peers, and its shard.

import type { CatchUp } from '../../base/topology/catch-up.ts'
import type { ClusterEvents } from '../../base/topology/events.ts'
import type { Assessment } from '../../base/topology/health/assessment.ts'
import type { MoveFigures, ShardFigures } from '../../base/topology/shards/figures.ts'
import type { ShardsView } from '../../base/topology/shards/view.ts'
import {
  type ClusterView,
  type DiskState,
  lagOf,
  leaderOf,
  type MemberRole,
  memberOf,
  ownOf
} from '../../base/topology/view.ts'
import type { RelayCounts } from '../../core/services/pubsub/broker.ts'
import type { Exposition, Sample } from './exposition.ts'

export interface ClusterFigures {
  readonly view: ClusterView
  readonly shards?: Pick<ShardsView, 'figures' | 'health' | 'map' | 'ownId'> | undefined
  readonly watch: { readonly switches: number }
  readonly freshness?: { readonly isStale: boolean }
  readonly conditions?: { readonly hasJustStopped: boolean }
  /** Missing while the server is starting. */
  readonly assess?: () => Assessment
  readonly relayed?: Readonly<RelayCounts> | undefined
}

const roles: readonly MemberRole[] = ['leader', 'follower', 'learner']

export function exposeCluster(to: Exposition, { view, watch, freshness, assess, relayed }: ClusterFigures): void {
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
  if (assess !== undefined)
    to.gauge('varve_cluster_failures_tolerated', 'How many more voters may fail.', assess().failuresTolerated)
  to.gauge('varve_cluster_drained', 'Whether this member is drained.', view.drains?.member?.id === view.ownId ? 1 : 0)
  exposePeers(to, view)
  exposeShortages(to, view)
  exposeClocks(to, view)
  exposeDisks(to, view)
  exposeSnapshots(to, view)
  exposeCatchUps(to, view)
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
  to.counter(
    'varve_cluster_quorum_losses_total',
    'Losses of the quorum.',
    events.countOf('quorum-lost') + events.countOf('quorum-slow')
  )
}

function exposeShortages(to: Exposition, view: ClusterView): void {
  const missing = view.members.map(({ id, name }) => ({
    labels: { member: name },
    value: view.shortageOf?.(id)?.missingBytes ?? 0
  }))
  to.gauge('varve_cluster_snapshot_missing_bytes', 'Disk space that a member lacks for a snapshot it needs.', missing)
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

function exposeDisks(to: Exposition, view: ClusterView): void {
  if (view.diskOf === undefined) return
  const samples = (valueIn: (disk: DiskState) => number): Sample[] =>
    view.members.flatMap(({ id, name }) => {
      const disk = view.diskOf?.(id)
      return disk === undefined ? [] : [{ labels: { member: name }, value: valueIn(disk) }]
    })
  const seconds = samples(({ syncMs }) => syncMs / 1_000)
  const slow = samples(({ isSlow }) => Number(isSlow))
  to.gauge('varve_cluster_sync_seconds', 'How long a sync of the log takes on a member.', seconds)
  to.gauge('varve_cluster_slow_disk', 'Whether the disk of a member is slow.', slow)
}

function exposeSnapshots(to: Exposition, { snapshotCounts }: ClusterView): void {
  if (snapshotCounts === undefined) return
  const { sentBytes, receivedBytes } = snapshotCounts
  to.counter('varve_cluster_snapshot_sent_bytes_total', 'Bytes of snapshots sent to other members.', sentBytes)
  to.counter('varve_cluster_snapshot_received_bytes_total', 'Bytes of snapshots received.', receivedBytes)
}

function exposeCatchUps(to: Exposition, view: ClusterView): void {
  const gauge = (name: string, help: string, read: (catchUp: CatchUp) => number | undefined): void => {
    const samples = view.members.flatMap(({ id, name: member }) => {
      const catchUp = view.catchUpOf?.(id)
      const value = catchUp && read(catchUp)
      return value === undefined ? [] : [{ labels: { member }, value }]
    })
    to.gauge(name, help, samples)
  }
  gauge('varve_cluster_catch_up_failing', 'Whether a member that is behind does not catch up.', ({ obstacle }) =>
    Number(obstacle !== undefined)
  )
  gauge(
    'varve_cluster_catch_up_receive_bytes_per_second',
    'How fast a member that is behind receives.',
    (one) => one.receiveBytesPerSecond
  )
  gauge(
    'varve_cluster_catch_up_write_bytes_per_second',
    'How fast the cluster writes while a member is behind.',
    (one) => one.writeBytesPerSecond
  )
  gauge('varve_cluster_snapshot_progress_ratio', 'The share of its snapshot that a member has.', ({ snapshot }) =>
    snapshot === undefined ? undefined : snapshot.receivedBytes / Math.max(1, snapshot.bytes)
  )
  gauge('varve_cluster_snapshot_remaining_seconds', 'The time until a member has its snapshot.', ({ snapshot }) =>
    snapshot?.remainingMs === undefined ? undefined : snapshot.remainingMs / 1_000
  )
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
  const lookups = peers.flatMap(({ peer: { lookup }, labels }) =>
    lookup === undefined ? [] : [{ labels: { ...labels, state: lookup.state }, value: lookup.ms / 1_000 }]
  )
  to.gauge('varve_cluster_peer_lookup_seconds', "Duration of a slow or failed lookup of a member's name.", lookups)
  const lags = peers.flatMap(({ peer, labels }) => {
    const lag = lagOf(view, peer)
    return lag === undefined ? [] : [{ labels, value: lag }]
  })
  to.gauge('varve_cluster_peer_lag_records', 'Records of the log that another member lacks; told by the leader.', lags)
}

/** Metrics of the member of a shard. While all shards are reachable, the number of series does not depend on theirs. */
export function exposeShards(to: Exposition, figures: ShardFigures, redirects: number): void {
  to.gauge('varve_shard_known_shards', 'Shards of the cluster.', figures.shards)
  to.gauge('varve_shard_slots', 'Slots that this shard owns.', figures.slots)
  to.gauge('varve_shard_unowned_slots', 'Slots for which this member knows no owner.', figures.unownedSlots)
  to.gauge('varve_shard_contested_slots', 'Slots that two shards claim.', figures.contestedSlots)
  const lost = figures.unreachable.map((peer) => ({ labels: { peer }, value: 1 }))
  to.gauge('varve_shard_unreachable', '1 for each shard that this shard does not reach.', lost)
  to.counter('varve_shard_redirects_total', 'MOVED replies, to another shard or to the leader.', redirects)
  to.gauge('varve_shard_etcd_available', 'Whether this member can use etcd.', Number(figures.isEtcdAvailable))
  to.gauge('varve_shard_controller_known', 'Whether this member knows a controller.', Number(figures.hasController))
  to.gauge('varve_shard_controller', 'Whether this member is the controller.', Number(figures.isController))
  to.gauge('varve_shard_fence_age_seconds', 'How long moving slots have not been served.', figures.fenceMs / 1_000)
  const aborts = figures.aborts.map(({ target, count }) => ({ labels: { source: figures.name, target }, value: count }))
  to.gauge('varve_shard_move_aborts', 'Recent aborted attempts of a move that is still wanted.', aborts)
  exposeMove(to, figures.move)
}

function exposeMove(to: Exposition, move: MoveFigures | undefined): void {
  const of = (value: number | undefined): Sample[] =>
    move === undefined || value === undefined
      ? []
      : [{ labels: { source: move.source, target: move.target, step: move.step }, value }]
  const progress = move?.progress
  to.gauge('varve_shard_move_slots', 'Slots of the current move.', of(move?.slots))
  to.gauge('varve_shard_move_progress_ratio', 'Estimated progress of the step of the move.', of(progress?.share))
  to.gauge('varve_shard_move_keys', 'Keys that the move has copied, or its cleanup has deleted.', of(progress?.keys))
  to.gauge('varve_shard_move_bytes', 'Bytes that the move has copied, or its cleanup has deleted.', of(progress?.bytes))
  const blocked = progress && Number(progress.obstacle !== undefined)
  to.gauge('varve_shard_move_blocked', 'Whether the last attempt to continue the move has failed.', of(blocked))
}
