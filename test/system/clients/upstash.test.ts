// The clients of Upstash and Vercel KV, unmodified.
import { createRequire } from 'node:module'
import { MultiRegionRatelimit, Ratelimit } from '@upstash/ratelimit'
import { Redis } from '@upstash/redis'
import { expect, test, vi } from 'vitest'
import { until } from '../../server/cluster/shards/support/served-shards.ts'
import { servedRest } from '../../server/http/rest/support.ts'
import { redisOf } from '../../server/start/support.ts'
import { atEnd } from '../../support/cleanup.ts'

/** No window ends during a test. */
const window = '100000 d'

test.each([
  { responseEncoding: 'base64', enableAutoPipelining: false },
  { responseEncoding: false, enableAutoPipelining: true }
] as const)('@upstash/redis with %o', async (options) => {
  const redis = new Redis({ ...(await servedRest()).rest, ...options })
  const values = ['OK', '', 'é😀\n"', 1.5, true, { a: [null] }, '€'.repeat(100_000)]
  expect(await Promise.all(values.map((value, i) => redis.set(`k${i}`, value)))).toEqual(values.map(() => 'OK'))
  expect(await redis.mget(...values.map((_, i) => `k${i}`), 'missing')).toEqual([...values, null])
  expect(await redis.multi().hset('h', { a: 1 }).hgetall('h').type('h').exec()).toEqual([1, { a: 1 }, 'hash'])
  expect(await redis.scan(0, { match: 'h*', withType: true })).toEqual(['0', [{ key: 'h', type: 'hash' }]])
  await redis.xadd('s', '1-1', { a: 'b' })
  expect(await redis.xrange('s', '-', '+')).toEqual({ '1-1': { a: 'b' } })
  await expect(redis.incr('h')).rejects.toThrow('WRONGTYPE')
  expect(await redis.pipeline().incr('h').incr('n').exec({ keepErrors: true })).toMatchObject([
    { error: expect.stringContaining('WRONGTYPE') },
    { result: 1 }
  ])
  const script = redis.createScript("return { redis.call('SET', KEYS[1], 1), { ARGV[1] } }")
  expect(await script.exec(['a'], ['b'])).toEqual(['OK', ['b']])
})

test('the JSON methods of @upstash/redis', async () => {
  const redis = new Redis((await servedRest()).rest)
  const { json } = redis
  expect(await json.set('a', '$', { n: 1, list: [1], on: true, name: 'é' })).toBe('OK')
  expect(await json.set('a', '$.n', 5, { nx: true })).toBeNull()
  expect(await json.numincrby('a', '$.n', 2)).toEqual([3])
  expect(await json.arrappend('a', '$.list', 2, { x: 1 })).toEqual([3])
  expect(await json.arrpop('a', '$.list')).toEqual([{ x: 1 }])
  expect(await json.toggle('a', '$.on')).toEqual([0])
  expect(await json.merge('a', '$', { on: null })).toBe('OK')
  expect(await json.type('a', '$.list')).toEqual(['array'])
  expect(await json.objkeys('a', '$')).toEqual([['n', 'list', 'name']])
  expect(await json.mget(['a', 'missing'], '$.n')).toEqual([[3], null])
  expect(await redis.multi().json.del('a', '$.n').json.get('a').exec()).toEqual([1, { list: [1, 2], name: 'é' }])
})

test('subscriptions of @upstash/redis', async () => {
  const server = await servedRest()
  const redis = new Redis(server.rest)
  const [channel, pattern] = [redis.subscribe('news/é'), redis.psubscribe('news*')]
  const [byChannel, byPattern]: [unknown[], unknown[]] = [[], []]
  channel.on('message', ({ message }) => byChannel.push(message))
  pattern.on('pmessage', ({ message }) => byPattern.push(message))
  await Promise.all([
    new Promise((done) => channel.on('subscribe', done)),
    new Promise((done) => pattern.on('psubscribe', done))
  ])
  const messages = ['a,b', 'OK', 'one\n\ndata: message,news,two', { a: 1 }, '€'.repeat(50_000)]
  for (const message of messages) expect(await redis.publish('news/é', message)).toBe(2)
  await until(() => byChannel.length + byPattern.length >= 2 * messages.length)
  expect([byChannel, byPattern]).toEqual([messages, messages])
  await Promise.all([channel.unsubscribe(), pattern.unsubscribe()])
  const other = redisOf(server)
  await until(async () => (await other.publish('news/é', '')) === 0)
})

test('@vercel/kv scans across requests', async () => {
  // The package sets this variable when it loads.
  vi.stubEnv('UPSTASH_DISABLE_TELEMETRY', '1')
  atEnd(() => vi.unstubAllEnvs())
  // vitest's `import` reads a property of the default export, which throws unless the environment names a server.
  const { createClient }: typeof import('@vercel/kv') = createRequire(import.meta.url)('@vercel/kv')
  const kv = createClient((await servedRest()).rest)
  const keys = Array.from({ length: 30 }, (_, i) => `k${10 + i}`)
  await Promise.all(keys.map((key) => kv.set(key, { key }, { ex: 1_000 })))
  const found = []
  for await (const key of kv.scanIterator({ count: 7 })) found.push(key)
  expect(found).toEqual(keys)
  expect(await kv.get('k10')).toEqual({ key: 'k10' })
})

test('all algorithms of @upstash/ratelimit', async () => {
  const redis = new Redis((await servedRest()).rest)
  // The package names the class by its declarations for CommonJS.
  const regions = [redis, new Redis((await servedRest()).rest)] as never[]
  const limiters = [
    new Ratelimit({ redis, timeout: 0, limiter: Ratelimit.fixedWindow(3, window), analytics: true }),
    new Ratelimit({ redis, timeout: 0, limiter: Ratelimit.slidingWindow(3, window), dynamicLimits: true }),
    new Ratelimit({ redis, timeout: 0, limiter: Ratelimit.tokenBucket(1, window, 3) }),
    new Ratelimit({ redis, timeout: 0, limiter: Ratelimit.cachedFixedWindow(3, window), ephemeralCache: new Map() }),
    new MultiRegionRatelimit({ redis: regions, timeout: 0, limiter: MultiRegionRatelimit.fixedWindow(3, window) }),
    new MultiRegionRatelimit({ redis: regions, timeout: 0, limiter: MultiRegionRatelimit.slidingWindow(3, window) })
  ]
  for (const [i, limiter] of limiters.entries()) {
    const id = `user${i}`
    const passes = async (): Promise<boolean> => {
      const { success, pending } = await limiter.limit(id)
      await pending
      return success
    }
    expect([await passes(), await passes(), await passes(), await passes()], id).toEqual([true, true, true, false])
    expect((await limiter.getRemaining(id)).remaining, id).toBe(0)
    await limiter.resetUsedTokens(id)
    expect(await passes(), id).toBe(true)
  }
  expect(await redis.keys('@upstash/ratelimit:events:*')).not.toEqual([])
})
