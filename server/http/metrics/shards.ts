// Metrics of the member of a shard. While all shards are reachable, the number of series does not depend on theirs.
import type { MoveFigures, ShardFigures } from '../../base/topology/shards/figures.ts'
import type { Exposition, Sample } from './exposition.ts'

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
