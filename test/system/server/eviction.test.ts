// A cache from its configuration on: as a process, beside a program, and in shards.
import { expect, test } from 'vitest'
import { ServedShards } from '../../server/cluster/shards/support/served-shards.ts'
import { eventually } from '../../server/core/scripts/support.ts'
import { opened, redisOf, served } from '../../server/start/support.ts'
import { type Ask, askLines, connectTo } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'
import { startServerProcess } from '../../support/varve.ts'

const value = 'v'.repeat(1_000)
/** The bound holds nearly 200 values. */
const storage = { max_size: '200000B', eviction: 'allkeys-lru' } as const

const sizeOf = async (ask: Ask): Promise<number> => Number((await ask('DBSIZE')).slice(1))

async function fill({ peer }: Ask, prefix: string, count: number): Promise<void> {
  const replies = await askLines(peer, ...Array.from({ length: count }, (_, i) => `SET ${prefix}${i} ${value}`))
  expect(new Set(replies)).toEqual(new Set(['+OK']))
}

test('flags and variables set the policy, and after a kill the oldest writes go first', async () => {
  const flags = ['--port', '0', '--http-port', '0', '--dir', scratch()]
  {
    await using server = await startServerProcess([...flags, '--maxmemory', '1m', '--maxmemory-policy', 'allkeys-lfu'])
    const ask = await connectTo(server)
    expect(await ask('INFO memory')).toContain('maxmemory_policy:allkeys-lfu')
    await fill(ask, 'old', 300)
    await fill(ask, 'new', 100)
  }
  const variables = { VARVE_STORAGE_MAX_SIZE: storage.max_size, VARVE_STORAGE_EVICTION: storage.eviction }
  await using server = await startServerProcess(flags, variables)
  const ask = await connectTo(server)
  const metrics = async () => (await fetch(`${/(\S+)\/readyz/.exec(server.output)?.[1]}/metrics`)).text()
  await expect.poll(metrics, eventually).toMatch(/^varve_data_bytes 19\d{4}$.*^varve_evicted_keys_total 20\d$/ms)
  expect(await metrics()).toContain('varve_data_limit_bytes 200000')
  expect([await ask('EXISTS old0 old100'), await ask('EXISTS new0 new99')]).toEqual([':0', ':2'])
})

test('beside a program, its index follows the evictions and its other spaces stay whole', async () => {
  const db = await opened<{ kind: string; value: string }>({ valueEncoding: 'json' })
  const byKind = db.index('kind', 'kind')
  const redis = redisOf(await served({ db, config: { storage } }))
  const puts = Array.from({ length: 400 }, (_, i) => ({
    type: 'put' as const,
    key: `${i}`,
    value: { kind: 'a', value }
  }))
  await db.space('other').batch(puts)
  await db.batch(puts)
  await expect.poll(() => redis.dbsize(), eventually).toBeLessThan(200)
  await redis.config('SET', 'maxmemory', 0)
  expect([await byKind.count(), await db.space('other').count()]).toEqual([await redis.dbsize(), 400])
})

test('slots move between full shards while both take writes', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 }, () => ({ storage }))
  expect(site.leader('a').logged.join()).not.toContain('storage.eviction')
  // The tags {b}, {c} and {a} have the slots 3300, 7365 and 15495.
  await site.move('a', 'b', [[0, 4_000]])
  const [a, b] = [await connectTo(site.leader('a')), await connectTo(site.leader('b'))]
  await Promise.all([fill(a, '{c}', 300), fill(b, '{b}', 300)])
  await Promise.all([site.move('a', 'b', [[4_001, 8_000]]), fill(a, '{a}', 80), fill(b, '{b}more', 50)])
  await expect.poll(() => sizeOf(b), eventually).toBeLessThan(200)
  expect(await b('KEYS {c}*')).toContain('{c}')
  expect(await sizeOf(a)).toBe(80)
})
