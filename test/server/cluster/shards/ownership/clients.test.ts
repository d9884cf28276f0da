// Tests that clients learn of a move also where the ordinary check of a request is not reached.
import { expect, test } from 'vitest'
import { moved, oneShard, together } from './support.ts'

test('a shard above its quota redirects the writes to slots that have left', async () => {
  const { cluster, enter, ask } = await oneShard()
  await enter('gone')
  await ask(1, 'CONFIG SET maxmemory 1')
  for (const id of [1, 2]) {
    const replies = await together(await cluster.connect(id), 'SET {b} 1', 'BLMOVE {b} {b} LEFT LEFT 0', 'SET {a} 1')
    expect(replies).toEqual([moved, moved, expect.stringMatching(/^-OOM/)])
  }
})

test('caches are invalidated at the fence, because the target may take writes long before the release', async () => {
  const { cluster, enter } = await oneShard()
  await enter('copying')
  const client = await cluster.connect(2)
  await together(client, 'HELLO 3', 'CLIENT TRACKING ON', 'GET {b}')
  await enter('fenced')
  expect(await client('PING')).toBe('>2 $10 invalidate _')
})
