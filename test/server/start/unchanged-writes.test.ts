// A request may find its result in place, left by an earlier write that is not on disk yet.
import { expect, test } from 'vitest'
import native from '#native'
import type { Client } from '../../../server/client/index.ts'
import { Machine } from '../../lib/support/machine.ts'
import { opened, redisOf, served } from './support.ts'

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

test("with the durability 'sync', a transaction that only reads is answered after a failed sync", async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ durability: 'sync' }))
  await machine.run(db.put('key', 'v'))
  const redis = redisOf(await served({ db }))
  const failed = db.put('other', 'v').catch(() => undefined)
  // The disk of a machine does nothing outside `run`, so the record is in the log and its sync has not begun.
  await new Promise(setImmediate)
  native.memoryFaults(machine.fs, { atCall: 1, forever: true })
  await machine.run(failed)
  const seen = [db.health, await redis.multi().get('key').exec().catch(String)]
  await machine.run(db.close().catch(() => undefined))
  expect(seen).toEqual(['poisoned', [[null, 'v']]])
})
