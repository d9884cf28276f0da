// The changes of the record by which a group becomes a shard, and stops being one.
import { randomBytes } from 'node:crypto'
import type { Source } from '../../../../lib/internal/base.ts'
import { uniqueIndexText } from '../../../base/topology/shards/cross-slots.ts'
import { mergeMaps, type Shard, type ShardMap, shardOf, slotsIn } from '../../../base/topology/shards/map.ts'
import { parseShard } from '../../../base/topology/shards/map-parser.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { sizeOf } from '../../../base/topology/shards/slot-set.ts'
import { refusal } from '../../../base/topology/shards/status.ts'
import { slotCount } from '../../../base/topology/slots.ts'
import { uniqueIndexesIn } from '../../../core/store/shard-indexes.ts'
import { databaseIndexes, type Store, type WriteObserver } from '../../../core/store/store.ts'
import type { LinksContext } from './context.ts'

const newId = (): string => randomBytes(8).toString('hex')

const isEmpty = ({ owned, move }: ShardRecord): boolean => owned.length === 0 && move === undefined

const isRemoved = (record: ShardRecord, map = record.map): boolean =>
  isEmpty(record) && map.removedIds.includes(record.shardId)

const shardNameOf = ({ map, shardId }: ShardRecord): string => shardOf(map, shardId)?.name ?? shardId

function newShard({ view, members, state }: LinksContext, name: string): Shard {
  if (state.record?.outdated !== undefined)
    throw refusal('The group has hidden keys of outdated slots. Start it with empty directories.')
  const withoutPort = members().find(({ port }) => port === 0)
  if (withoutPort !== undefined)
    throw refusal(`Member ${withoutPort.name} has no fixed port to which clients can be redirected. Set server.port.`)
  return parseShard({ id: newId(), name, members: members(), leaderId: view.ownId, stamp: [0, view.term, 0] })
}

function refuseUniqueIndexes(store: Store, source: Source): void {
  const [unique] = uniqueIndexesIn(store, source)
  if (unique !== undefined) throw refusal(uniqueIndexText(unique))
}

export async function found(context: LinksContext, name: string, isDryRun: boolean): Promise<void> {
  const shard = newShard(context, name)
  const owned = [{ first: 0, last: slotCount - 1, shardId: shard.id, epoch: 1 }]
  const map = { id: newId(), shards: [shard], removedIds: [], ranges: owned }
  await context.state.change((record, { workspace }) => {
    refuseUniqueIndexes(context.store, workspace)
    if (record === undefined || isRemoved(record))
      return isDryRun ? record : { formatVersion: 1, shardId: shard.id, owned, ended: [], map }
    if (shardNameOf(record) !== name) throw refusal(`This group is the shard ${shardNameOf(record)} already.`)
    return record
  })
}

export async function join(context: LinksContext, name: string, given: ShardMap, isDryRun: boolean): Promise<void> {
  const { store, state } = context
  const shard = newShard(context, name)
  // The search for keys can take long, so it precedes the decision, and the observer sees the writes in between.
  let hasKeys = false
  const observer: WriteObserver = {
    written: () => {
      hasKeys = true
    }
  }
  const { term } = context.view
  store.writeObservers.add(observer)
  try {
    await state.change((record) => record)
    if (await findsKey(store)) hasKeys = true
    await state.change((record, { workspace }) => {
      refuseUniqueIndexes(store, workspace)
      const next = joined(record, shard, given)
      if (next === record) return record
      if (context.view.term !== term) throw refusal('The leader of the group has changed. Try again.', true)
      if (hasKeys) throw refusal('The group has keys, and a new shard must be empty. Use a new group, or FLUSHALL.')
      return isDryRun ? record : next
    })
  } finally {
    store.writeObservers.delete(observer)
  }
}

function joined(record: ShardRecord | undefined, shard: Shard, given: ShardMap): ShardRecord {
  const former = record?.map.id === given.id ? record : undefined
  if (record !== undefined && former === undefined && !isRemoved(record))
    throw refusal(`The group is the shard ${shardNameOf(record)} of another cluster. Remove it there first.`)
  const others = given.shards.filter(({ id }) => id !== former?.shardId)
  if (others.some(({ name }) => name === shard.name))
    throw refusal(`The cluster has a shard with the name ${shard.name} already. Choose another name.`)
  if (former !== undefined && !isRemoved(former) && !isRemoved(former, given)) {
    if (shardNameOf(former) === shard.name) return former
    // A group whose addition was interrupted before the cluster heard of it may take another name.
    if (!isEmpty(former) || shardOf(given, former.shardId) !== undefined)
      throw refusal(`The group is the shard ${shardNameOf(former)} of this cluster already.`)
  }
  const original = others.find(({ members }) => members.some(({ id }) => shard.members.some((own) => own.id === id)))
  if (original !== undefined)
    throw refusal(`The group was made from a directory of shard ${original.name}. Start it with empty directories.`)
  const map = mergeMaps(given, { ...given, shards: [shard], removedIds: former === undefined ? [] : [former.shardId] })
  return { formatVersion: 1, shardId: shard.id, owned: [], ended: [], map }
}

export async function findsKey(store: Store): Promise<boolean> {
  for (const database of databaseIndexes) {
    const pinned = store.pin(database)
    const page = pinned.page({ values: false, collections: true }, { entriesMax: 1, bytesMax: 1 })
    if ((await page.finally(() => pinned.close())).length > 0) return true
  }
  return false
}

/** `live` may be newer than the map in the record. */
export function left(record: ShardRecord | undefined, live: ShardMap | undefined): ShardRecord | undefined {
  if (record === undefined || isRemoved(record)) return record
  if (record.move !== undefined) throw refusal(`Shard ${shardNameOf(record)} has not finished its move.`, true)
  const known = live?.id === record.map.id ? live : record.map
  const map = mergeMaps(record.map, { ...known, removedIds: [...known.removedIds, record.shardId] })
  const slots = sizeOf(slotsIn(record.owned))
  if (slots === 0) return { ...record, map }
  if (slots === slotCount && map.shards.length === 0) return undefined
  throw refusal(`Shard ${shardNameOf(record)} still has ${slots} slots. Move them to the other shards first.`)
}
