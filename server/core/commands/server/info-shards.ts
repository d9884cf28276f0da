// The section Shards of INFO, which only the members of shards have.
import type { MoveFigures } from '../../../base/topology/shards/figures.ts'
import type { ShardsView } from '../../../base/topology/shards/view.ts'
import type { ServerView } from '../base/caller.ts'
import type { Fields } from './info-text.ts'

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
