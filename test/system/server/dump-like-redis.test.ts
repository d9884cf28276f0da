// Copies collections in every encoding of redis-server to varve and back, with DUMP, RESTORE and MIGRATE.
import { expect, test } from 'vitest'
import { Wire } from '../../../server/cli/support/wire.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { startRedisOnPort } from '../../server/support/redis-server.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
/** Both sides of each width of an integer. */
const integers = [7n, 12n, 15n, 23n, 31n, 63n].flatMap((bits) =>
  [2n ** bits - 1n, -(2n ** bits), 2n ** bits].map(String)
)
/** Both sides of each width of a length, forwards and backwards. */
const texts = [0, 63, 64, 125, 126, 4_095, 4_096, 16_377, 16_378, 16_379, 70_000].map((length) => 'x'.repeat(length))
const odd = ['007', '-0', '1.0', ' 1', Buffer.of(0xff, 0)]
const scores = ['-inf', 'inf', '0.1', '1e300', '5e-324', '-7', '9007199254740993']

const fillings: Readonly<Record<string, readonly (string | number | Buffer)[]>> = {
  'hash listpack': ['HSET', ...[...integers, ...odd].flatMap((field) => [field, field])],
  'hash hashtable': ['HSET', ...[...texts, ...range(5_000)].flatMap((field) => [field, field])],
  'list quicklist': ['RPUSH', ...integers, ...odd, ...texts, ...range(20_000), 'y'.repeat(200_000)],
  'set intset 16': ['SADD', -5, 3],
  'set intset 32': ['SADD', -5, 2 ** 20],
  'set intset 64': ['SADD', ...integers.slice(0, -1)],
  'set hashtable': ['SADD', ...odd, ...texts, ...range(5_000)],
  'zset listpack': ['ZADD', ...scores.flatMap((score) => [score, score])],
  'zset skiplist': ['ZADD', ...[...odd, ...texts, ...range(5_000)].flatMap((member, i) => [scores[i] ?? i / 7, member])]
}

async function contentOf(wire: Wire, key: string): Promise<string[]> {
  const [type = ''] = key.split(' ')
  const words = { hash: ['HGETALL'], list: ['LRANGE', 0, -1], set: ['SMEMBERS'] }[type] ?? [
    'ZRANGE',
    0,
    -1,
    'WITHSCORES'
  ]
  const reply = (await wire.call(words[0] as string, key, ...words.slice(1))) as Buffer[]
  const items = reply.map((item) => item.toString('latin1'))
  if (type === 'hash')
    return range(items.length / 2)
      .map((i) => `${items[2 * i]}=${items[2 * i + 1]}`)
      .sort()
  return type === 'set' ? items.sort() : items
}

test.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'collections are the same after their way to varve and back',
  async () => {
    const other = await startRedisOnPort('--enable-debug-command', 'yes', '--sanitize-dump-payload', 'yes')
    try {
      await using server = await startServer()
      await using varve = await Wire.connect({ host: '127.0.0.1', port: server.port })
      await using redis = await Wire.connect({ host: '127.0.0.1', port: other.port })
      // Longer values of lists get plain nodes.
      await redis.call('DEBUG', 'QUICKLIST-PACKED-THRESHOLD', '100000')
      for (const [key, [name = '', ...words]] of Object.entries(fillings)) {
        await redis.request([name, key, ...words])
        const content = await contentOf(redis, key)
        const check = async (wire: Wire): Promise<void> => {
          expect(await contentOf(wire, key), key).toEqual(content)
          expect(String(await wire.call('OBJECT', 'ENCODING', key)), key).toBe(key.split(' ')[1])
        }
        await check(redis)
        for (const compresses of ['no', 'yes']) {
          await redis.call('CONFIG', 'SET', 'rdbcompression', compresses)
          await varve.call('RESTORE', key, 0, (await redis.call('DUMP', key)) as Buffer, 'REPLACE')
          await check(varve)
        }
        await varve.call('EXPIRE', key, 1_000)
        await varve.call('MIGRATE', '127.0.0.1', other.port, key, 0, 30_000, 'REPLACE')
        await check(redis)
        await redis.call('MIGRATE', '127.0.0.1', server.port, key, 0, 30_000)
        await check(varve)
        expect(await varve.call('TTL', key)).toBeGreaterThan(0)
      }
    } finally {
      await other.stop()
    }
  }
)
