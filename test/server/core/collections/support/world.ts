// A server on a real database that holds all samples, and checks of what it stores.
import { expect } from 'vitest'
import { idBytes, idOf } from '../../../../../lib/collections/structures/head.ts'
import type { Database } from '../../../../../lib/index.ts'
import type { DatabaseStore } from '../../../../../server/core/store/stand-alone.ts'
import { databaseIndexes, type Store } from '../../../../../server/core/store/store.ts'
import type { Server, ServerOptions } from '../../../../../server/start/server.ts'
import { type Call, callOf } from '../../../support/decoding-client.ts'
import { databaseStore, served } from '../../../support/served.ts'
import { fillAll } from './samples.ts'

export interface World {
  readonly store: DatabaseStore
  readonly server: Server
  readonly call: Call
  connect(): Promise<Call>
}

export async function worldOn(store: DatabaseStore, options: Partial<ServerOptions> = {}): Promise<World> {
  const server = await served({ store, ...options })
  const connect = () => callOf(server.address.port)
  return { store, server, call: await connect(), connect }
}

export async function filledWorld(options: Partial<ServerOptions> = {}): Promise<World> {
  const world = await worldOn(await databaseStore(), options)
  if (options.users !== undefined) await world.call('AUTH', 'secret')
  await fillAll(world.call)
  return world
}

export const idOfSubkey = (key: Uint8Array): string => Buffer.from(key.subarray(1, 1 + idBytes)).toString('hex')

/** The ids of all stored subkeys and owners. */
export async function idsOfSubkeys({ systemBytes }: Pick<Database, 'systemBytes'>): Promise<string[]> {
  const keys = await systemBytes.keys({ gte: Buffer.of(1), lt: Buffer.of(3) }).all()
  return [...new Set(keys.map(idOfSubkey))].sort()
}

/** The ids in the heads of all databases. */
export async function idsOfHeads(store: Store): Promise<string[]> {
  const ids: string[] = []
  for (const database of databaseIndexes) {
    const pinned = store.pin(database)
    const page = await pinned.page({ values: false, collections: true }, { entriesMax: 1_000, bytesMax: 2 ** 20 })
    await pinned.close()
    const keys = page.map(([key]) => key)
    for (const entry of await store.getEntries(keys, database)) {
      const id = entry?.isTyped === true ? idOf(entry.value) : undefined
      if (id !== undefined) ids.push(id.toString('hex'))
    }
  }
  return ids.sort()
}

/** Each large collection has subkeys of its own, and there are no others. */
export async function expectNoOrphans({ store }: Pick<World, 'store'>): Promise<void> {
  expect(await idsOfSubkeys(store.database)).toEqual(await idsOfHeads(store))
}
