// The planned moves of one shard, from its record alone. All attempts of a move count as one migration.
import { isActive, plannedIdOf } from '../../../base/topology/shards/operation.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import type { Migration } from '../../../base/topology/shards/status.ts'
import { epochOf } from './progress.ts'

export function migrationsIn(record: ShardRecord, obstacle: string | undefined): Migration[] {
  const { shardId, ended, move, operation, map } = record
  const all = new Map<string, Migration>()
  for (const each of ended) {
    const [id, state] = [plannedIdOf(each), each.outcome === 'done' ? 'success' : 'cancelled'] as const
    all.set(id, { ...each, id, state, message: each.reason, updatedAt: each.endedAt })
  }
  for (const planned of operation?.moves ?? []) {
    const last = all.get(planned.id)
    if (![planned.sourceId, planned.targetId].includes(shardId) || last?.state === 'success') continue
    // `ended` may have dropped the move.
    const hasMoved = !isActive(operation) || (epochOf(planned, map.ranges) ?? 0) > planned.fromEpoch
    const state = planned.isCancelled ? 'cancelled' : hasMoved ? 'success' : 'waiting'
    const startedAt = operation?.startedAt ?? 0
    all.set(planned.id, { ...planned, startedAt, updatedAt: startedAt, ...last, state })
  }
  if (move !== undefined && move.step !== 'cleaning') {
    const id = plannedIdOf(move)
    all.set(id, { ...move, id, state: move.step, message: obstacle ?? all.get(id)?.message, updatedAt: move.startedAt })
  }
  return [...all.values()].reverse()
}
