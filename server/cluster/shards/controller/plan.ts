// Plans which slots move. Each move reads all keys of its source, so a plan has fewer moves than there are shards, and no
// shard both gives and takes.
import { type Shard, type ShardMap, slotsOfShard } from '../../../base/topology/shards/map.ts'
import { type SlotRange, type Slots, sizeOf, without } from '../../../base/topology/shards/slot-set.ts'
import type { Transfer } from '../../../base/topology/shards/status.ts'
import { slotCount } from '../../../base/topology/slots.ts'

export const byName = (a: Pick<Shard, 'name'>, b: Pick<Shard, 'name'>): number =>
  a.name.length - b.name.length || (a.name < b.name ? -1 : 1)

function firstOf(slots: Slots, count: number): Slots {
  const taken: SlotRange[] = []
  let left = count
  for (const [first, last] of slots) {
    if (left > 0) taken.push([first, Math.min(last, first + left - 1)])
    left -= last - first + 1
  }
  return taken
}

/** Gives all shards the same number of slots. With `leavingId`, only that shard gives, and the smallest others take. */
export function planTransfers(map: ShardMap, leavingId?: string): Transfer[] {
  const shards = map.shards
    .toSorted(byName)
    .map(({ id }) => ({ id, slots: slotsOfShard(map, id), quota: 0 }))
    .sort((a, b) => sizeOf(b.slots) - sizeOf(a.slots))
  const staying = shards.filter(({ id }) => id !== leavingId)
  let left = slotCount
  for (const [i, shard] of staying.entries()) {
    shard.quota = Math.max(Math.ceil(left / (staying.length - i)), leavingId === undefined ? 0 : sizeOf(shard.slots))
    left -= shard.quota
  }
  const takers = staying.map(({ id, slots, quota }) => ({ id, need: quota - sizeOf(slots) }))
  const transfers: Transfer[] = []
  for (const { id: sourceId, slots: owned, quota } of shards) {
    let surplus = without(owned, firstOf(owned, quota))
    for (const taker of takers) {
      const slots = firstOf(surplus, taker.need)
      if (slots.length === 0) continue
      transfers.push({ sourceId, targetId: taker.id, slots })
      surplus = without(surplus, slots)
      taker.need -= sizeOf(slots)
    }
  }
  return transfers
}
