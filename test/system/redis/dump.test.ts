// Copies every type in every encoding from the real servers to varve and back, with DUMP, RESTORE and MIGRATE.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Wire } from '../../../server/tooling/connection/wire.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import type { RedisOnPort } from '../../server/support/redis-server.ts'
import { type Content, connectTo, contentOf, keyContentOf, type Reachable } from './support/content.ts'
import { fill } from './support/fill.ts'
import { products, redis7 } from './support/products.ts'

const databases = [0, 9]
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

/** Calls `copy` for each database, which both connections have selected. */
async function eachDatabase(
  servers: readonly [from: Reachable, to: Reachable],
  copy: (from: Wire, to: Wire, keys: Buffer[], database: number) => Promise<unknown>
): Promise<void> {
  for (const database of databases) {
    await using from = await connectTo({ port: servers[0].port, database })
    await using to = await connectTo({ port: servers[1].port, database })
    await copy(from, to, (await from.call('KEYS', '*')) as Buffer[], database)
  }
}

async function restoreAll(source: Reachable, target: Reachable): Promise<void> {
  await eachDatabase([source, target], async (from, to, keys) => {
    const copy = async (key: Buffer) => {
      const [payload, time] = await Promise.all([from.call('DUMP', key), from.call('PEXPIRETIME', key)])
      await to.call('RESTORE', key, Math.max(0, Number(time)), payload as Buffer, 'ABSTTL', 'REPLACE')
    }
    await Promise.all(keys.map(copy))
    await to.call('FUNCTION', 'RESTORE', (await from.call('FUNCTION', 'DUMP')) as Buffer, 'FLUSH')
  })
}

const migrateAll = (source: Reachable, target: Reachable, ...options: string[]): Promise<void> =>
  eachDatabase([source, target], (from, _, keys, database) =>
    from.call('MIGRATE', '127.0.0.1', target.port, '', database, 600_000, ...options, 'KEYS', ...keys)
  )

/** MIGRATE sends the remaining time, so an expiry moves by the time of the transfer. */
function withRoughExpiry({ keys }: Content): unknown {
  const roughly = (time: number) => (time < 0 ? time : expect.toSatisfy((found) => Math.abs(found - time) < 600_000))
  return Object.fromEntries(
    Object.entries(keys).map(([key, one]) => [key, { ...one, expiresAt: roughly(one.expiresAt) }])
  )
}

for (const product of products)
  describe.runIf(product.isThere())(product.name, () => {
    let filled: RedisOnPort
    let content: Content
    beforeAll(async () => {
      filled = await product.start()
      await fill(filled, { databases: databases.slice(1) })
      await using wire = await connectTo(filled)
      // The later versions cannot read this stream as Redis 7.0 and varve dump it.
      if (product !== redis7) await wire.call('DEL', 'stream:framed')
      content = await contentOf(filled, { databases })
    })
    afterAll(() => filled.stop())

    test('DUMP and RESTORE keep all keys and libraries in both directions', async () => {
      await using varve = await startServer()
      await using empty = await product.start()
      await restoreAll(filled, varve)
      expect(await contentOf(varve, { databases })).toEqual(content)
      await restoreAll(varve, empty)
      expect(await contentOf(empty, { databases })).toEqual(content)
    })

    test('MIGRATE moves all keys in both directions, also without compression', async () => {
      await using varve = await startServer()
      await using empty = await product.start()
      await using wire = await connectTo(filled)
      await wire.call('CONFIG', 'SET', 'rdbcompression', 'no')
      await migrateAll(filled, varve, 'COPY')
      await migrateAll(varve, empty)
      expect((await contentOf(varve, { databases })).keys).toEqual({})
      expect((await contentOf(empty, { databases })).keys).toEqual(withRoughExpiry(content))
    })

    // Redis keeps the nodes of a stream as they come, and each version checks more of a group.
    test('the server takes the streams of varve, and can go on with them', async () => {
      await using server = await startServer()
      await using varve = await connectTo(server)
      await using redis = await connectTo({ port: filled.port, database: 5 })
      const key = Buffer.from('s')
      for (const requests of streams) {
        await Promise.all([['DEL', key], ...requests].map((words) => varve.request(words)))
        await redis.call('RESTORE', key, 0, (await varve.call('DUMP', key)) as Buffer, 'REPLACE')
        for (const words of [['PING'], ...further]) {
          expect(String(await redis.request(words)), String(words)).toBe(String(await varve.request(words)))
          expect(await keyContentOf(redis, key)).toEqual(await keyContentOf(varve, key))
        }
      }
      // A listpack with too many items to count them.
      await varve.request(['XADD', 'wide', '1-1', ...range(66_000)])
      await redis.call('RESTORE', 'wide', 0, (await varve.call('DUMP', 'wide')) as Buffer)
      expect(String(await redis.call('XRANGE', 'wide', '-', '+')) === `1-1,${range(66_000)}`).toBe(true)
    })
  })

const parsed = (...lines: string[]): string[][] => lines.map((line) => line.split(' '))
const further = parsed(`XADD s ${2n ** 63n}-0 f 1`, 'XREVRANGE s + - COUNT 150', 'XTRIM s MAXLEN 9')

const streams: readonly (readonly (readonly (string | number)[])[])[] = [
  range(250).map((i) => ['XADD', 's', `${i + 1}-0`, 'f', i === 120 ? 'long'.repeat(2_000) : i]),
  parsed(
    'XADD s 1-1 f 1',
    'XGROUP CREATE s g 0',
    'XREADGROUP GROUP g c STREAMS s >',
    'XCLAIM s g d 0 1-1 RETRYCOUNT 5000000000'
  ),
  parsed('XADD s 1-1 f 1', 'XGROUP CREATE s ahead 99-0 ENTRIESREAD 1000'),
  parsed(
    'XADD s 1-1 f 1',
    'XADD s 2-1 f 1',
    'XGROUP CREATE s g 0',
    'XREADGROUP GROUP g c STREAMS s >',
    'XGROUP SETID s g 0'
  ),
  parsed('XADD s 1-1 f 1', 'XADD s 5-1 f 1', 'XDEL s 5-1', 'XSETID s 7-0 ENTRIESADDED 9 MAXDELETEDID 6-0'),
  parsed('XADD s 1-1 f 1', 'XGROUP CREATE s g 0', 'XCLAIM s g c 0 1-1 FORCE TIME 1', 'XTRIM s MAXLEN 0')
]
