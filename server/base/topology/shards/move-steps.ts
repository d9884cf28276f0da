// What the end of a move does to the record of a shard, and what a move means for a key.
import { slotOf } from '../slots.ts'
import { mergeRanges, rangeOf } from './map.ts'
import type { EndedMove, Move } from './moves.ts'
import type { ShardRecord } from './record.ts'

const endedMax = 16

type Ending = Pick<EndedMove, 'outcome' | 'reason' | 'endedAt'>

function endedIn(record: ShardRecord, { step: _, ...move }: Move, ending: Ending): ShardRecord {
  const cleanerId = ending.outcome === 'done' ? move.sourceId : move.targetId
  return {
    ...record,
    move: record.shardId === cleanerId ? { ...move, step: 'cleaning' } : undefined,
    ended: [...record.ended, { ...move, ...ending }].slice(-endedMax)
  }
}

/** REQUIRES: a fenced move is aborted only after its target has done so. */
export function abortedIn(record: ShardRecord, reason: string, nowMs: number): ShardRecord {
  const { move } = record
  if (move === undefined || move.step === 'cleaning') return record
  return endedIn(record, move, { outcome: 'aborted', reason, endedAt: nowMs })
}

/** The target owns the slots. */
export function completedIn(record: ShardRecord, move: Move, nowMs: number): ShardRecord {
  const moved = move.slots.map(([first, last]) => ({ first, last, shardId: move.targetId, epoch: move.epoch }))
  return {
    ...endedIn(record, move, { outcome: 'done', endedAt: nowMs }),
    owned: mergeRanges(record.owned, moved).filter(({ shardId }) => shardId === record.shardId),
    map: { ...record.map, ranges: mergeRanges(record.map.ranges, moved) }
  }
}

/** Whether it is open which shard will serve the key next. Only the move may change such a key. */
export function isInTransit(record: ShardRecord | undefined, key: Uint8Array): boolean {
  const move = record?.move
  if (move?.step !== 'fenced' && move?.step !== 'receiving') return false
  const slot = slotOf(key)
  return move.slots.some(([first, last]) => first <= slot && slot <= last)
}

export const ownsKey = (record: ShardRecord | undefined, key: Uint8Array): boolean =>
  record === undefined || rangeOf(record.owned, slotOf(key)) !== undefined
