// The final check of the stored keys, after all moves have ended. It reads the databases themselves, so it also sees the
// keys that a server hides.
import { databaseIndexes } from '../../../core/store/store.ts'
import type { ProductionNode } from '../production/node.ts'
import { Violation } from '../violation.ts'
import { shardIdOf } from './cluster.ts'
import type { Owners } from './owners.ts'

/** Throws if a node stores a key of another shard. Returns the number of its keys. */
export async function checkPlacement({ id, member, store, host }: ProductionNode, owners: Owners): Promise<number> {
  if (member === undefined || store === undefined) throw new Error(`Node ${id} is down.`)
  const { database } = member
  const spaces = databaseIndexes
    .map((index) => store.databases.nameOf(index))
    .map((name) => (name === '' ? database : database.space<Buffer, Buffer>(name)))
  const keys = (await host.drain(Promise.all(spaces.map((space) => space.keys({ collections: true }).all())))).flat()
  for (const key of keys) {
    const { shardId } = owners.rangeOf(key)
    if (shardId !== shardIdOf(id))
      throw new Violation('each key is in one shard', `Node ${id} stores ${key}, which belongs to shard ${shardId}.`)
  }
  return keys.length
}
