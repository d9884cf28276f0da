// A request may find its result in place, left by an earlier write that is not on disk yet.
import { expect, test } from 'vitest'
import type { Client } from '../../../server/client/index.ts'
import { Machine } from '../../lib/support/machine.ts'
import { opened, served } from './support.ts'

const sync = true
const calls: Record<string, (client: Client) => Promise<unknown>> = {
  'set.add': (client) => client.set('set').add('member', { sync }),
  persist: (client) => client.persist('set', { sync }),
  'clear with a limit': (client) => client.clear({ gte: 'x', limit: 5, sync }),
  decide: (client) => client.decide(['key'], () => ({ result: 0 }), { sync })
}

test.each(Object.entries(calls))('%s of a client with sync: true syncs the earlier write', async (_, call) => {
  const db = await opened({ durability: 'os' })
  const client = await (await served({ db })).client({ exactlyOnce: false })
  await client.set('set').add('member')
  expect(db.stats().log.syncedIndex).toBeLessThan(db.stats().log.lastIndex)
  await call(client)
  expect(db.stats().log.syncedIndex).toBe(db.stats().log.lastIndex)
})

test("with the durability 'sync', a duplicate SADD waits for the sync of the first one", async () => {
  // The disk of a machine does nothing unless it is advanced.
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ durability: 'sync' }))
  await machine.run(db.put('key', 'v'))
  const server = await served({ db })
  const [client, other] = [await server.client({ exactlyOnce: false }), await server.client()]
  const first = db.set('set').add('member')
  let unsynced: number | undefined
  const second = client.set('set').add('member')
  void second.then(() => (unsynced = db.stats().log.lastIndex - db.stats().log.syncedIndex))
  for (let i = 0; i < 5; i++) await other.ping()
  while (unsynced === undefined) await machine.advance()
  await machine.run(db.close())
  expect([await first, await second, unsynced]).toEqual([true, false, 0])
})
