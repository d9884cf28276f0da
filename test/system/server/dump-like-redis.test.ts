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

const highest = `${2n ** 64n - 1n}`
const ids = [...new Set(['0', ...integers.filter((text) => text[0] !== '-'), highest])]
const parsed = (...lines: string[]): string[][] => lines.map((line) => line.split(' '))

const streams: Readonly<Record<string, readonly (readonly (string | number | Buffer)[])[]>> = {
  empty: parsed('XGROUP CREATE s g $ MKSTREAM', 'XGROUP CREATECONSUMER s g idle'),
  emptied: parsed('XADD s 5-1 f 1', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >', 'XDEL s 5-1'),
  'wide ids': ids.flatMap((ms) => ids.slice(1).map((sequence) => ['XADD', 's', `${ms}-${sequence}`, 'f', sequence])),
  'long fields': [['a'], [...integers, ...odd], ...texts.map((text) => [text]), range(40_000)].map((fields) => [
    ...['XADD', 's', '*'],
    ...fields.flatMap((field) => [field, field])
  ]),
  groups: [
    ...range(3_000).map((i) => [
      'XADD',
      's',
      `${1 + (i >> 2)}-*`,
      i % 7 === 0 ? 'rare' : 'f',
      i,
      'g',
      odd[i % 5] as string
    ]),
    ...parsed(
      'XGROUP CREATE s 7 0',
      'XGROUP CREATE s late 100 ENTRIESREAD 397',
      `XGROUP CREATE s ${'n'.repeat(300)} $`
    ),
    ...range(25).map((i) => ['XREADGROUP', 'GROUP', 7, `c${i % 4}`, 'COUNT', 100, 'STREAMS', 's', '>']),
    ...parsed('XCLAIM s 7 other 0 200-1 TIME 1234 RETRYCOUNT 5000000000', 'XACK s 7 300-0', 'XDEL s 200-2 700-0'),
    ...parsed(
      'XTRIM s MINID 30-2',
      'XREADGROUP GROUP late c COUNT 3 STREAMS s >',
      'XSETID s 9000-9 ENTRIESADDED 5000000000'
    )
  ]
}

/** All but the numbers of nodes. */
async function streamIn(wire: Wire): Promise<string> {
  const full = (await wire.call('XINFO', 'STREAM', 's', 'FULL', 'COUNT', 0)) as unknown[]
  const items = full.toSpliced(2, 4).flat(9)
  return items.map((item) => (Buffer.isBuffer(item) ? item.toString('latin1') : item)).join()
}

test.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'streams are the same after their way to varve and back, and Redis can go on with them',
  async () => {
    const other = await startRedisOnPort('--sanitize-dump-payload', 'yes')
    try {
      await using server = await startServer()
      await using varve = await Wire.connect({ host: '127.0.0.1', port: server.port })
      await using redis = await Wire.connect({ host: '127.0.0.1', port: other.port })
      for (const [name, requests] of Object.entries(streams)) {
        await Promise.all([['DEL', 's'], ...requests].map((words) => redis.request(words)))
        const content = await streamIn(redis)
        await redis.call('MIGRATE', '127.0.0.1', server.port, 's', 0, 30_000, 'REPLACE')
        expect((await streamIn(varve)) === content, name).toBe(true)
        await varve.call('MIGRATE', '127.0.0.1', other.port, 's', 0, 30_000, 'COPY')
        expect((await streamIn(redis)) === content, name).toBe(true)
        const further = parsed(
          `XADD s ${2n ** 63n}-0 f 1`,
          'XREVRANGE s + - COUNT 150',
          'XTRIM s MAXLEN 9',
          'XRANGE s - +'
        )
        for (const words of name === 'wide ids' ? further.slice(1) : further)
          expect(String(await redis.request(words)) === String(await varve.request(words)), `${name}: ${words}`).toBe(
            true
          )
      }
    } finally {
      await other.stop()
    }
  }
)
