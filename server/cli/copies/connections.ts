// Connections to all shards of a cluster.
import type { Shard, ShardMap } from '../../topology/shards/map.ts'
import { type ClientFlags, targetOf, withTarget } from '../support/address.ts'
import { textIn } from '../support/replies.ts'
import { isReplyError, type Target, Wire } from '../support/wire.ts'

export interface ShardWire {
  readonly shard: Shard
  readonly target: Target
  readonly wire: Wire
}

export async function mapAt(wire: Wire): Promise<{ ownId: string; map: ShardMap } | undefined> {
  const text = textIn(
    await wire.call('VARVE.SHARDS', 'MAP').catch((error) => (isReplyError(error) ? null : Promise.reject(error)))
  )
  return text === undefined ? undefined : JSON.parse(text)
}

export async function withShards<T>(
  server: Target,
  map: ShardMap,
  use: (shards: readonly ShardWire[]) => Promise<T>
): Promise<T> {
  const shards: ShardWire[] = []
  try {
    for (const shard of map.shards) {
      const { host, port } = shard.members.find(({ id }) => id === shard.leaderId) ?? server
      const target = { ...server, host, port, socket: undefined }
      shards.push({ shard, target, wire: await Wire.connect(target) })
    }
    return await use(shards)
  } finally {
    await Promise.all(shards.map(({ wire }) => wire.close()))
  }
}

/** Calls `sharded` if the server belongs to a sharded cluster, and else `alone`. */
export async function withServerOrShards<T>(
  flags: ClientFlags,
  alone: (wire: Wire) => Promise<T>,
  sharded: (shards: readonly ShardWire[], map: ShardMap) => Promise<T>
): Promise<T> {
  const target = await targetOf(flags)
  return withTarget(target, async (wire) => {
    const map = (await mapAt(wire))?.map
    return map === undefined ? alone(wire) : withShards(target, map, (shards) => sharded(shards, map))
  })
}
