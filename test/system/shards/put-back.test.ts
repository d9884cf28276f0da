// Tests the relay of a put-back over the real links between two shards.
import { expect, test } from 'vitest'
import { systemClock } from '../../../server/base/net/clock.ts'
import { PutBackRelay } from '../../../server/cluster/forwarding/waits/put-back-relay.ts'
import { ServedShards } from '../../server/cluster/shards/support/served-shards.ts'
import { connectTo } from '../../server/support/ask.ts'

test('the new owner puts a long element back once', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', [[0, 8_191]])
  const { view, store, shards, serving } = site.leader('a')
  const relay = new PutBackRelay({
    nowMs: systemClock.dateMs,
    after: systemClock.after,
    view,
    store,
    shards,
    server: () => serving.server.view,
    forwards: true
  })
  const request = { name: 'LPUSH', args: [Buffer.from('{b}'), Buffer.alloc(3 << 20)] }
  const wait = { number: 1, user: 'default', version: 2, database: 3, request, ageMs: 0, isCancelled: false } as const
  for (let i = 0; i < 2; i++) await relay.send(wait, () => true)
  const client = await connectTo({ port: site.leader('b').port })
  expect([await client('SELECT 3'), await client('LLEN {b}')]).toEqual(['+OK', ':1'])
})
