// Makes a group the first shard of a new cluster, or a further shard of an existing one. A lock in etcd keeps two groups
// from taking the same prefix or the same name.
import { mergeMaps, type ShardMap, shardOf } from '../../../base/topology/shards/map.ts'
import { type Joined, type JoinRequest, refusal } from '../../../base/topology/shards/status.ts'
import type { Etcd } from '../etcd/etcd.ts'
import { type ControlContext, joinedMapOf, mapOf } from './context.ts'
import { clusterOfShardKey, folderOf, ifGone, joinLockKey, mapIn, shardKey } from './layout.ts'

const lockSeconds = 10

export async function joinCluster(context: ControlContext, etcd: Etcd, joinRequest: JoinRequest): Promise<Joined> {
  const { store, shards } = context
  if (joinRequest.name !== undefined && !/^[a-z\d][\w.-]{0,62}$/i.test(joinRequest.name))
    throw refusal('The name of a shard begins with a letter or a digit, and has up to 63 of these, dots and hyphens.')
  await store.reads.barrier()
  if (joinedMapOf(context) !== undefined) return joinedBefore(context, joinRequest)
  const become = async (): Promise<Joined> => {
    const { name, map } = await admit(context, etcd, joinRequest)
    await (map === undefined ? shards.found(name, joinRequest.isDryRun) : shards.join(name, map, joinRequest.isDryRun))
    return { name, isNew: true }
  }
  if (joinRequest.isDryRun) return become()
  const lease = await etcd.acquire(joinLockKey, store.cluster?.clusterId, lockSeconds)
  if (lease === undefined) throw refusal('Another group is becoming a shard at this moment.', true)
  try {
    if (joinedMapOf(context) !== undefined) return joinedBefore(context, joinRequest)
    const joined = await become()
    const shard = shardOf(mapOf(context), shards.ownId)
    const key = shardKey(mapOf(context).id, shards.ownId ?? '')
    // The group is a shard by now, and Registration repeats this write.
    await etcd.transact([{ key, revision: 0 }], [{ put: key, value: shard }]).catch(() => {})
    return joined
  } finally {
    await etcd.revoke(lease)
  }
}

function joinedBefore(context: ControlContext, { name, map }: JoinRequest): Joined {
  const own = mapOf(context)
  if (map !== undefined && map.id !== own.id)
    throw refusal('This group is a shard of another cluster. Remove it there, or start it with empty data directories.')
  const shard = shardOf(own, context.shards.ownId)
  if (shard === undefined || map?.removedIds.includes(shard.id))
    throw refusal('This group has been removed, and has not left the cluster yet.', true)
  if (name !== undefined && name !== shard.name)
    throw refusal(`This group is the shard ${shard.name}, and a shard cannot be renamed.`)
  return { name: shard.name, isNew: false }
}

async function admit(
  { config }: ControlContext,
  etcd: Etcd,
  { name, map: given }: JoinRequest
): Promise<{ readonly name: string; readonly map?: ShardMap }> {
  const { prefix } = config.etcd
  const { entries } = await etcd.list(given === undefined ? '' : folderOf(given.id))
  const found = entries.map(({ key }) => clusterOfShardKey(key)).find((id) => id !== undefined)
  if (given === undefined) {
    if (found === undefined) return { name: name ?? 'shard1' }
    throw refusal(
      `The prefix ${prefix} in etcd belongs to another sharded cluster. Join that with "varve shards add", or set ` +
        `another shards.etcd_prefix. ${ifGone(prefix, found)}`
    )
  }
  if (found === undefined) {
    const advice = 'Give it the same shards.etcd_endpoints and shards.etcd_prefix as the other shards.'
    throw refusal(`The new group does not find the cluster below ${prefix} in its etcd. ${advice}`, true)
  }
  const map = mergeMaps(given, mapIn(given.id, entries))
  const names = new Set(map.shards.map((shard) => shard.name))
  if (name !== undefined && names.has(name)) throw refusal(`Another shard is called ${name}. Choose another name.`)
  let number = names.size + 1
  while (names.has(`shard${number}`)) number++
  return { name: name ?? `shard${number}`, map }
}
