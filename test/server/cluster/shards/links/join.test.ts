// A group becomes a shard, and stops being one.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../../../lib/base/features.ts'
import { parseMap } from '../../../../../server/base/topology/shards/map-parser.ts'
import { connectTo } from '../../../support/ask.ts'
import { ServedShards, until } from '../support/served-shards.ts'

test('a cluster becomes the first shard with its keys, and unsharded again', async () => {
  const a = (await ServedShards.unsharded({ a: 1 })).member('a')
  const ask = await connectTo({ port: a.port })
  await ask('MSET x 1 y 2')
  await a.shards.found('a', true)
  expect(await ask('VARVE.SHARDS MAP')).toBe('$-1')

  await a.shards.found('a')
  const { map, shardId } = a
  await a.shards.found('a')
  await expect(a.shards.found('b')).rejects.toThrow('is the shard a already')
  expect(JSON.parse((await ask('VARVE.SHARDS MAP')).replace(/^\S+/, ''))).toEqual({
    ownId: shardId,
    owned: map.ranges,
    map
  })
  expect(readFileSync(join(a.serving.dataDir, 'cluster.json'), 'utf8')).toContain(
    `"formatVersion":${newestClusterVersion}`
  )
  expect(await ask('GET x')).toBe('$1 1')
  expect(await ask('HELLO')).toContain('mode $7 cluster')
  expect(await ask('SENTINEL MASTERS')).toContain('in a sharded cluster')

  await a.shards.leave()
  expect([await ask('VARVE.SHARDS MAP'), await ask('MGET x y')]).toEqual(['$-1', '*2 $1 1 $1 2'])
})

test('only an empty group with a free name joins, and a removed one redirects and can return', async () => {
  const site = await ServedShards.unsharded({ a: 1, b: 1 })
  const [a, b] = [site.member('a'), site.member('b')]
  const ask = await connectTo({ port: b.port })
  await Promise.all([a.shards.found('a'), b.shards.found('b')])
  await expect(b.shards.join('b', a.map)).rejects.toThrow('shard b of another cluster')
  await b.shards.leave()
  await expect(b.shards.join('a', a.map)).rejects.toThrow('with the name a already')
  for (const line of ['SELECT 15', 'HSET h f v', 'SELECT 0']) await ask(line)
  await expect(b.shards.join('b', a.map)).rejects.toThrow('has keys')
  await ask('FLUSHALL')

  const pin = b.store.pin.bind(b.store)
  const writing = vi.spyOn(b.store, 'pin').mockImplementation((database) => {
    if (database === 15) void b.store.write([{ type: 'put', key: Buffer.from('late'), value: Buffer.from('1') }])
    return pin(database)
  })
  await expect(b.shards.join('b', a.map)).rejects.toThrow('has keys')
  writing.mockRestore()
  await ask('FLUSHALL')

  await site.add('b', 'a')
  const firstId = b.shardId
  await site.add('b', 'a')
  expect(b.shardId).toBe(firstId)
  await expect(b.shards.join('c', a.map)).rejects.toThrow('shard b of this cluster already')
  await expect(a.shards.leave()).rejects.toThrow('still has 16384 slots')

  const subscriber = await connectTo({ port: b.port })
  await subscriber('SUBSCRIBE x')
  await b.shards.leave()
  await expect(subscriber.next()).rejects.toThrow('the connection ended')
  await until(() => a.map.removedIds.includes(firstId))
  await b.shards.leave()
  for (const line of ['GET x', 'PUBLISH x 1', 'SUBSCRIBE x']) expect(await ask(line)).toMatch(/^-MOVED 16287 /)
  await expect(b.shards.calls.call(a.shardId, 'map', { fields: {} })).rejects.toThrow('was removed')
  await site.add('b', 'a')
  await site.agreed()
  expect(a.map.shards.map(({ id }) => id)).toEqual([a.shardId, b.shardId].sort())
  expect(b.shardId).not.toBe(firstId)
})

test('the parser names the invalid field of a map', () => {
  const member = { id: '7', name: '1', host: '::1', port: 1, tls: false, peer: ['[::1]:2'], isOnline: true }
  const shard = { id: 's', name: 'a', members: [member], stamp: [0, 1, 0] }
  const range = { first: 0, last: 9, shardId: 's', epoch: 1 }
  const map = { id: 'm', shards: [shard], removedIds: [], ranges: [range] }
  expect(parseMap({ ...map, unknown: 1 })).toEqual(map)
  const faults = {
    id: null,
    shards: { ...map, shards: {} },
    stamp: { ...map, shards: [{ ...shard, stamp: [0, 1] }] },
    host: { ...map, shards: [{ ...shard, members: [{ ...member, host: 'a\r\n' }] }] },
    last: { ...map, ranges: [{ ...range, last: 16_384 }] },
    ranges: { ...map, ranges: [range, range] }
  }
  for (const [field, value] of Object.entries(faults)) expect(() => parseMap(value)).toThrow(`"${field}"`)
})
