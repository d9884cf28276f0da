// Decides what a request for a change does to the operation of the cluster.
import { randomBytes } from 'node:crypto'
import { type ShardMap, shardOf, slotsIn, slotsOfShard } from '../../../base/topology/shards/map.ts'
import { isActive, type PlannedMove, type ShardOperation, titleOf } from '../../../base/topology/shards/operation.ts'
import { intersectionOf, sizeOf, slotsText, without } from '../../../base/topology/shards/slot-set.ts'
import { refusal, type ShardChange, type Transfer } from '../../../base/topology/shards/status.ts'
import { slotCount } from '../../../base/topology/slots.ts'
import { planTransfers } from './plan.ts'
import type { Poll } from './poll.ts'
import { epochOf, hasEnded, isAtSource, silenceOf, statusOfOperation } from './progress.ts'

const migrationsMax = 256

const newId = (): string => randomBytes(20).toString('hex')

const planned = (transfers: readonly Transfer[], { ranges }: ShardMap): PlannedMove[] =>
  transfers.map((transfer) => ({ id: newId(), ...transfer, fromEpoch: epochOf(transfer, ranges) ?? 0 }))

function requireAnswers(poll: Poll, ids = poll.map.shards.map(({ id }) => id)): void {
  const silence = silenceOf(poll, ids)
  if (silence !== undefined)
    throw refusal(`${silence} Start a majority of its members. If they are lost, use "varve shards rejoin".`, true)
}

/** Returns the next operation, the current one if it stays as it is, or undefined if there is nothing to do. */
export function decideChange(change: ShardChange, poll: Poll, defaultRate: number): ShardOperation | undefined {
  const active = isActive(poll.operation) ? poll.operation : undefined
  if (change.kind === 'cancel') return active && cancelled(active, change.sourceId)
  const { map } = poll
  const { kind, bytesPerSecond = defaultRate } = change
  const leaving = change.kind === 'remove' ? map.shards.find(({ name }) => name === change.name) : undefined
  if (kind === 'remove' && leaving === undefined) return undefined
  if (active?.state === 'cancelling')
    throw refusal(`The ${titleOf(active)} is being cancelled. Wait for its end.`, true)
  if (active !== undefined && (active.kind !== kind || active.shard?.id !== leaving?.id))
    throw refusal(`The ${titleOf(active)} is in progress. Wait for its end, or run "varve shards cancel".`, true)
  const empty: ShardOperation = {
    id: newId(),
    serial: 0,
    kind,
    state: 'running',
    moves: [],
    bytesPerSecond,
    startedAt: Date.now()
  }
  if (change.kind === 'migrate') return extended(active ?? empty, change.transfers, poll)
  if (active !== undefined) return active
  const moves = planned(planTransfers(map, leaving?.id), map)
  requireStable(poll, moves.length > 0)
  if (leaving !== undefined) return { ...empty, moves, shard: { id: leaving.id, name: leaving.name } }
  return moves.length === 0 ? undefined : { ...empty, moves }
}

/** A shard that does not answer has no slots if the others serve them all. So a lost, empty shard can be removed. */
function requireStable(poll: Poll, needsAll: boolean): void {
  const reports = [...poll.reports.values()]
  const isCovered = sizeOf(slotsIn(reports.flatMap(({ owned }) => owned))) === slotCount
  if (needsAll || !isCovered) requireAnswers(poll)
  if (reports.some(({ move }) => move !== undefined))
    throw refusal('An earlier move has not ended yet. See "varve shards status".', true)
  if (!isCovered) throw refusal('Some slots have no owner. See "varve shards status".', true)
}

function cancelled(operation: ShardOperation, sourceId: string | undefined): ShardOperation | undefined {
  if (operation.state === 'cancelling') return operation
  const isMeant = (move: PlannedMove): boolean => sourceId === undefined || move.sourceId === sourceId
  if (sourceId !== undefined && !operation.moves.some(isMeant)) return undefined
  const moves = operation.moves.map((move) => (isMeant(move) ? { ...move, isCancelled: true } : move))
  return { ...operation, moves, state: sourceId === undefined ? 'cancelling' : 'running' }
}

/** Adds the moves of CLUSTER MIGRATESLOTS to those that have not ended. */
function extended(operation: ShardOperation, transfers: readonly Transfer[], poll: Poll): ShardOperation {
  const { map } = poll
  const ended = statusOfOperation(operation, poll).moves.map(hasEnded)
  const kept = operation.moves.filter((_, i) => !ended[i])
  if (kept.length + transfers.length > migrationsMax)
    throw refusal(`At most ${migrationsMax} migrations can wait. Put more slots into each.`)
  for (const { sourceId, targetId, slots } of transfers) {
    if (shardOf(map, targetId) === undefined) throw refusal('The target is not a shard of this cluster.')
    requireAnswers(poll, [sourceId, targetId])
    const foreign = without(slots, slotsOfShard(map, sourceId))
    if (foreign.length > 0) throw refusal(`The slots ${slotsText(foreign)} are not served by this node.`)
    for (const move of kept.filter((each) => isAtSource(each, map.ranges))) {
      const shared = intersectionOf(slots, move.slots)
      if (shared.length > 0) throw refusal(`The slots ${slotsText(shared)} are being migrated.`, move.isCancelled)
    }
  }
  return { ...operation, moves: [...kept, ...planned(transfers, map)] }
}
