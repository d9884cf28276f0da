// Tests that the heavy writes of many clients do not run in one turn of the event loop.
import { expect, test, vi } from 'vitest'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

test('scripts report their work, so a batch has only a few heavy ones', async () => {
  const store = await databaseStore()
  const { address } = await served({ store })
  const clients = await Promise.all(Array.from({ length: 12 }, () => connectTo(address)))
  await clients[0]?.('EVAL return(1) 0')
  using batches = vi.spyOn(store.database, 'writeBatch')
  const script = "for i = 1, 500 do redis.call('incr', 'n') end"
  await Promise.all(clients.map((ask) => ask('EVAL', script, 0)))
  expect(await clients[0]?.('GET n')).toBe('$4 6000')
  expect(batches.mock.calls.length).toBeGreaterThanOrEqual(4)
})
