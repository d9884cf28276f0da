// What the record of a shard keeps when its group has started from old or copied disks, and the advice for the operator.
// A *suspended* group serves no slot and has no part in the cluster. An *outdated* slot has a later epoch elsewhere.
import { mergeRanges, shardOf, slotsIn, within } from './map.ts'
import { abortedIn } from './move-steps.ts'
import type { ShardRecord, Suspension } from './record.ts'
import { intersectionOf, type Slots, slotsText, unionOf, without } from './slot-set.ts'

const forTests = 'For a test system, run "varve shards fork <name>".'

export function suspensionAdvice(cause: Suspension['cause'], { map, shardId }: ShardRecord): string {
  const name = shardOf(map, shardId)?.name ?? shardId
  if (cause === 'removed')
    return `Shard ${name} was removed from its cluster, so this group serves no slots. Stop its members. ${forTests}`
  if (cause === 'replaced')
    return `A restored group has replaced shard ${name}, so this group serves no slots. Stop its members. ${forTests}`
  return (
    `This group may be a copy of shard ${name}, so it serves no slots. If the shard has moved to these machines, run ` +
    `"varve shards claim". ${forTests}`
  )
}

export const outdatedAdvice = ({ outdated }: Pick<ShardRecord, 'outdated'>): string | undefined =>
  outdated &&
  `The disks of this shard are older than a move of the slots ${slotsText(outdated)}. Start its members with their ` +
    'current disks. If those are lost, run "varve shards claim --accept-loss".'

/** The served slots for which the map has a later epoch, or another owner in the same one. */
export function supersededIn({ owned, move, map }: ShardRecord): Slots {
  const marked = owned.map((range) => ({ ...range, shardId: '' }))
  const isOwn = ({ shardId }: { readonly shardId: string }): boolean => shardId === owned[0]?.shardId
  // Of equal epochs, that of the later list wins.
  const merged = mergeRanges(
    map.ranges.filter(isOwn),
    marked,
    map.ranges.filter((range) => !isOwn(range))
  )
  const current = slotsIn(merged.filter(({ shardId }) => shardId === ''))
  // The source of a move may hear of the new owner from a third shard first.
  return without(slotsIn(owned), unionOf(current, move?.step === 'fenced' ? move.slots : []))
}

/** Gives up the superseded slots. Their keys are only hidden, because their new owner may have lost them too. */
export function withoutSuperseded(record: ShardRecord, nowMs: number): ShardRecord {
  const slots = supersededIn(record)
  if (slots.length === 0) return record
  const { move, owned, outdated = [] } = record
  const isMoving = move?.step === 'copying' && intersectionOf(move.slots, slots).length > 0
  return {
    ...(isMoving ? abortedIn(record, 'The slots have a later owner.', nowMs) : record),
    owned: within(owned, without(slotsIn(owned), slots)),
    outdated: unionOf(outdated, slots)
  }
}

/** Has the keys of these outdated slots deleted, as after a move. REQUIRES: the record has no move. */
export function cleaningOutdated(
  record: ShardRecord,
  slots: Slots,
  bytesPerSecond: number,
  nowMs: number
): ShardRecord {
  const rest = without(record.outdated ?? [], slots)
  const order = { id: 'outdated', sourceId: record.shardId, targetId: record.shardId, slots, bytesPerSecond }
  return {
    ...record,
    outdated: rest.length === 0 ? undefined : rest,
    move: { ...order, epoch: 0, step: 'cleaning', startedAt: nowMs }
  }
}
