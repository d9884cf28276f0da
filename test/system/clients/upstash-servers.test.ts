// Redis over HTTP with `varve serve`, TLS, followers and shards.
import { join } from 'node:path'
import { Ratelimit } from '@upstash/ratelimit'
import { Redis } from '@upstash/redis'
import { expect, test, vi } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run } from '../../server/cli/support/in-process.ts'
import { type ServedMember, ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { call, commands, type Rest, servedRest } from '../../server/http/rest/support.ts'
import { scratch } from '../../support/directory.ts'
import { runNode, startServerProcess, varve } from '../../support/varve.ts'

const config = { http: { rest: true }, auth: { password: 'secret' } }
const restOf = ({ serving }: ServedMember): Rest => ({
  url: `http://127.0.0.1:${serving.http?.port}`,
  token: 'default:secret'
})
const clientOf = (member: ServedMember): Redis => new Redis({ ...restOf(member), retry: false })
const keys = Array.from({ length: 40 }, (_, i) => `k${10 + i}`)

test('varve serve needs a port and a token', async () => {
  const [port] = await steadyPorts(1)
  const flags = ['--port', '0', '--data-dir', scratch(), '--http-rest']
  expect((await varve(['serve', ...flags])).stderr).toContain('--http-rest: http.rest needs http.port')
  flags.push('--http-port', String(port))
  expect((await varve(['serve', ...flags])).stderr).toContain('http.rest needs a token')
  await startServerProcess(flags, { VARVE_HTTP_REST_TOKEN: 'local' })
  expect(await new Redis({ url: `http://127.0.0.1:${port}`, token: 'local' }).ping()).toBe('PONG')
})

test('the replies to one request are limited', async () => {
  const { rest } = await servedRest({ limits: { output: '64MiB' } })
  await call(rest, '/set/a', 'x'.repeat(2 ** 20))
  expect(await call(rest, `/mget${'/a'.repeat(33)}`)).toMatch(/^413 .*longer than 32 MiB/)
})

test('a client reads its writes on followers with local reads', async () => {
  const site = await ServedShards.unsharded({ a: 3 }, () => ({ ...config, cluster: { reads: 'local' } }))
  const [writer, reader] = [clientOf(site.member('a', 2)), clientOf(site.member('a', 3))]
  const barrier = vi.spyOn(site.member('a', 3).store.reads, 'barrier')
  for (let i = 1; i <= 10; i++) {
    expect(await writer.pipeline().incr('n').get('n').exec()).toEqual([i, i])
    expect(await writer.multi().incr('m').exec()).toEqual([i])
    expect(await reader.get('m')).toBe(i)
  }
  expect(barrier.mock.calls.length).toBeGreaterThanOrEqual(10)
})

test('any member serves all shards, while slots move and leaders change', async () => {
  const site = await ServedShards.start({ a: 2, b: 2 }, () => config)
  const redis = clientOf(site.member('a', 2))
  let [rounds, isChanging] = [0, true]
  const changes = site
    .move('a', 'b', [[0, 8191]])
    .then(() => site.handOver('b'))
    .finally(() => (isChanging = false))
  while (isChanging) {
    rounds++
    expect(await Promise.all(keys.map((key) => redis.incr(key)))).toEqual(keys.map(() => rounds))
  }
  await changes
  await site.agreed()
  expect(await redis.dbsize()).toBe(keys.length)
  expect((await redis.keys('*')).sort()).toEqual(keys)
  expect(keys).toContain(await redis.randomkey())
  const found: string[] = []
  let cursor = '0'
  do {
    const page: [string, string[]] = await redis.scan(cursor, { count: 7 })
    cursor = page[0]
    expect(Number(cursor)).toBeLessThan(2 ** 31)
    found.push(...page[1])
  } while (cursor !== '0')
  expect(found.sort()).toEqual(keys)
  const sha = await redis.scriptLoad('return KEYS[1]')
  expect(await redis.scriptExists(sha, 'f'.repeat(40))).toEqual([1, 0])
  const limiter = new Ratelimit({ redis, timeout: 0, limiter: Ratelimit.slidingWindow(1, '100000 d') })
  // Their slots are 15495 and 3300.
  for (const key of ['{a}', '{b}']) {
    expect(await redis.evalsha(sha, [key], [])).toBe(key)
    expect(await redis.multi().incr(key).incr(`${key}2`).exec()).toEqual([1, 1])
    expect([(await limiter.limit(key)).success, (await limiter.limit(key)).success]).toEqual([true, false])
  }
  await expect(redis.mget('a', 'b')).rejects.toThrow('CROSSSLOT')
  await expect(redis.multi().incr('a').incr('b').exec()).rejects.toThrow('CROSSSLOT')
  const [outdated] = await redis.scan(0, { count: 1 })
  await site.move('b', 'a', [[0, 10]])
  await expect(redis.scan(outdated)).rejects.toThrow('unknown cursor')
  expect(await redis.pipeline().set('b', 1).flushall().get('b').dbsize().exec()).toEqual(['OK', 'OK', null, 0])
})

test('a query sees the earlier writes of its pipeline in all shards, and FLUSHDB drops its index', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 }, () => config)
  await site.move('a', 'b', [[0, 8191]])
  const writes = ['FT.CREATE ft SCHEMA n NUMERIC', 'HSET a n 2', 'HSET b n 1']
  const pipeline = commands(...writes, 'FT.SEARCH ft * NOCONTENT SORTBY n', 'FLUSHDB', 'FT._LIST')
  const results = ['OK', 1, 1, [2, 'b', 'a'], 'OK', []].map((result) => ({ result }))
  expect(await call(restOf(site.leader('a')), '/pipeline', pipeline)).toBe(`200 ${JSON.stringify(results)}`)
})

test('another shard applies its own users, and a follower that rejects writes uses its leader', async () => {
  const site = await ServedShards.start({ a: 2, b: 1 }, () => ({ ...config, cluster: { writes: 'reject' } }))
  await site.move('a', 'b', [[0, 8191]])
  const admin = restOf(site.member('a', 2))
  const ann = { ...admin, token: 'ann:x' }
  await call(restOf(site.leader('a')), '/acl/setuser/ann/on/>x/~*/+@read/+@write')
  await until(() => site.member('a', 2).serving.server.view.users.get('ann'))
  expect(await call(ann, '/incr/a')).toBe('200 {"result":1}')
  expect(await call(admin, '/incr/b')).toBe('200 {"result":1}')
  expect(await call(ann, '/incr/b')).toMatch(/^400 .*WRONGPASS the shard at/)
  await call(restOf(site.leader('b')), '/acl/setuser/ann/on/>x/~*/+@read')
  expect(await call(ann, '/incr/b')).toMatch(/^400 .*NOPERM/)
})

test('with TLS, @vercel/kv reaches all shards, and a plain request is refused', async () => {
  const directory = scratch()
  await run(['certs', directory, '127.0.0.1'])
  const tls = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem'), ca: join(directory, 'ca.pem') }
  expect((await servedRest({ tls })).rest.url).toMatch(/^https:/)
  const site = await ServedShards.start({ a: 1, b: 1 }, () => ({ ...config, tls }))
  const plain = restOf(site.member('b'))
  expect(await call(plain, '/incr/a')).toMatch(/^403 .*https/)
  const env = {
    NODE_EXTRA_CA_CERTS: tls.ca,
    KV_REST_API_URL: plain.url.replace('http', 'https'),
    KV_REST_API_TOKEN: plain.token
  }
  const program = "require('@vercel/kv').kv.incr('a').then((count) => console.log(String(count)))"
  expect(await runNode(['-e', program], { env })).toMatchObject({ code: 0, stdout: '1\n' })
})
