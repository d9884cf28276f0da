// Tests `serve({ db })`: clients and the program write to one database at the same time.
import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { expect, test, vi } from 'vitest'
import { open } from '../../../lib/index.ts'
import { Isolation } from '../../../server/core/store/isolation.ts'
import { serve } from '../../../server/start/index.ts'
import { entriesOf, loggedBy, small } from '../../lib/support/loads.ts'
import { root } from '../../support/varve.ts'
import { messagesOf, opened, redisOf, served } from './support.ts'

const events = { server: { keyspace_events: 'EA' } }

test('the database keeps its encodings, stays open, and can be served again', async () => {
  const db = await opened<unknown>({ valueEncoding: 'json' })
  const server = await served({ db })
  const [redis, other] = [redisOf(server), redisOf(server, { db: 1 })]
  const feed = db.changes()
  await redis.set('b', '[1]')
  expect(await feed.next()).toMatchObject({ type: 'put', key: 'b', value: [1] })
  await feed.close()
  await db.put('a', { n: 1 })
  await other.set('c', '2')
  expect(await redis.mget('a', 'b')).toEqual(['{"n":1}', '[1]'])
  expect([await redis.keys('*'), await db.space('redis-db1').get('c')]).toEqual([['a', 'b'], 2])
  await db.dropSpace('redis-db1')
  expect([await other.get('c'), await other.set('c', '3'), await other.get('c')]).toEqual([null, 'OK', '3'])
  await expect(serve({ db })).rejects.toThrow('has a server already')
  await server.close()
  await db.put('a', 5)
  expect(await redisOf(await served({ db })).get('a')).toBe('5')
})

test('clients can store strings once the program has declared its unique index by function', async () => {
  const first = await opened()
  await first.index('same', (value) => value, { unique: true }).ready
  await first.close()
  await using db = await open(first.path)
  const redis = redisOf(await served({ db }))
  const replies = await redis.pipeline().set('a', '1').del('a').exec()
  expect(replies?.map(([error, reply]) => error?.message ?? reply)).toEqual([expect.stringContaining('dropIndex'), 0])
  db.index('same', (value) => value, { unique: true })
  expect(await redis.set('a', '1')).toBe('OK')
  await expect(redis.set('b', '1')).rejects.toThrow('DUPLICATE')
})

test('clients see the synchronous writes of the program, and their events', async () => {
  const db = await opened()
  const server = await served({ db, config: events })
  const [redis, messages] = [redisOf(server), await messagesOf(redisOf(server), '__keyevent@0__:*')]
  await redis.set('a', '1')
  db.delSync('a')
  db.putSync('b', '2')
  expect(await redis.mget('a', 'b')).toEqual([null, '2'])
  await expect.poll(() => messages.map((one) => one.split(':')[1])).toEqual(['set a', 'del a', 'set b'])
})

test('a database that cannot be written is refused, and one that closes stops its server', async () => {
  const db = await opened()
  await using reader = await open(db.path, { readOnly: true })
  await using attached = await open(db.path, { attach: true })
  await expect(serve({ db: reader })).rejects.toMatchObject({ code: 'VARVE_READ_ONLY' })
  await expect(serve({ db: attached })).rejects.toThrow('the thread that owns it')
  await Promise.all([reader.close(), attached.close()])
  const server = await served({ db })
  const redis = redisOf(server)
  await redis.ping()
  await Promise.all([once(redis, 'end'), db.close()])
  expect(await server.failed).toMatchObject({ code: 'VARVE_CLOSED' })
  await expect(serve({ db })).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
})

test('WATCH sees a key that the program creates and removes, also in a batch for a thread', async () => {
  const db = await opened()
  const redis = redisOf(await served({ db }))
  const fill = Array.from({ length: 3_000 }, (_, i) => ({ type: 'put' as const, key: `fill${i}`, value: '' }))
  const both = [
    { type: 'put', key: 'k', value: '1' },
    { type: 'del', key: 'k' }
  ] as const
  for (const [operations, outcome] of [
    [both, null],
    [[...fill, ...both], null],
    [fill, [[null, 'OK']]]
  ] as const) {
    await redis.watch('k')
    const written = db.batch(operations)
    expect(await redis.multi().set('x', '1').exec()).toEqual(outcome)
    await written
  }
})

test('notifications report each write once, those of other threads too, and expiries', async () => {
  const db = await opened()
  const server = await served({ db, config: events })
  const [redis, messages] = [redisOf(server), await messagesOf(redisOf(server), '__keyevent@*')]
  await db.put('a', '1')
  await redis.set('b', '1')
  await db.del('a')
  await db.space('own').put('unseen', '1')
  await db.space('redis-db2').put('c', '1')
  await redis.swapdb(2, 3)
  await db.space('redis-db2').put('d', '1')
  const program = `import(${JSON.stringify(pathToFileURL(`${root}dist/lib/index.js`))}).then(async ({ open }) => {
    const db = await open(${JSON.stringify(db.path)}, { attach: true })
    await db.put('e', '1', { ttl: 1 })
    await db.close()
  })`
  await once(new Worker(program, { eval: true }), 'exit')
  const expected = ['0__:set a', '0__:set b', '0__:del a', '2__:set c', '3__:set d']
  await expect
    .poll(() => messages.map((message) => message.slice('__keyevent@'.length)))
    .toEqual([...expected, '0__:set e', '0__:expire e', '0__:expired e'])
})

test('a synchronous read during a large batch does not change the order of events', async () => {
  const db = await opened()
  const messages = await messagesOf(redisOf(await served({ db, config: events })), '__keyevent@*')
  const keys = Array.from({ length: 1_500 }, (_, i) => `k${i}`)
  const written = [db.batch(keys.map((key) => ({ type: 'put' as const, key, value: '' })))]
  await Promise.resolve()
  written.push(db.put('last', ''))
  db.getSync('last')
  await Promise.all(written)
  await expect.poll(() => messages.map((message) => message.split(' ')[1])).toEqual([...keys, 'last'])
})

test('tracking reports the writes of the program', async () => {
  const db = await opened()
  const server = await served({ db })
  const { Redis } = await import('ioredis5')
  const [redis, subscriber] = [redisOf(server), new Redis(server.connection)]
  await redis.client('TRACKING', 'ON', 'REDIRECT', await subscriber.client('ID'))
  await subscriber.subscribe('__redis__:invalidate')
  for (const write of [() => db.put('a', '1'), () => db.increment('a'), () => db.put('a', '1', { ttl: 1 })]) {
    await redis.get('a')
    const [[, keys]] = await Promise.all([once(subscriber, 'message'), write()])
    expect(keys).toBe('a')
  }
  subscriber.disconnect()
})

test('no increment is lost among commands, scripts, transactions and the library', async () => {
  const db = await opened()
  const server = await served({ db })
  const [a, b, c] = [redisOf(server), redisOf(server), redisOf(server)]
  await Promise.all([a.eval('return 1', 0), b.ping(), c.ping()])
  const steps = [
    () => a.incr('n'),
    () => b.eval('redis.call("set", "n", (redis.call("get", "n") or 0) + 1)', 0),
    async () => {
      do await c.watch('n')
      while (
        (await c.get('n').then((n) =>
          c
            .multi()
            .set('n', Number(n) + 1)
            .exec()
        )) === null
      )
    },
    () => db.increment('n').then(() => setImmediate()),
    () =>
      db.transaction(async (tx) => {
        const n = Number((await tx.get('n')) ?? 0)
        await setImmediate()
        tx.put('n', String(n + 1))
      })
  ]
  await Promise.all(
    steps.map(async (step) => {
      for (let i = 0; i < 50; i++) await step()
    })
  )
  expect(await db.get('n')).toBe('250')
})

/** It is too long for a batch. */
const longScript = `redis.call('set', 'begun', '1')
  for i = 1, 3e6 do end
  local n = redis.call('get', 'n')
  return redis.call('set', 'n', n + 1)`

test.each([
  ['n', 1, 'OK', '102', 2],
  ['other', 9, 'OK', '2', 1],
  ['n', 9, expect.stringContaining('Nothing was written'), '501', 5]
])('a long script is atomic when the program writes %s up to %d times', async (key, times, reply, stored, runs) => {
  const db = await opened()
  await db.put('n', '1')
  const writes: Promise<unknown>[] = []
  let count = 0
  const { get } = Isolation.prototype
  // The program writes between the script's read and its commit.
  using _ = vi.spyOn(Isolation.prototype, 'get').mockImplementation(function (this: Isolation, ...args) {
    if (String(args[1]) === 'n' && ++count <= times) writes.push(db.increment(key, 100))
    return get.apply(this, args)
  })
  const redis = redisOf(await served({ db }))
  expect(await redis.eval(longScript, 0).catch((error: Error) => error.message)).toEqual(reply)
  await Promise.all(writes)
  expect([await db.get('n'), await db.has('begun'), count]).toEqual([stored, reply === 'OK', runs])
})

test('an isolation finds the writes that meet its keys and ranges', () => {
  const bytes = (text: string) => Buffer.from(text)
  const page = () => ({ entries: [], rest: undefined })
  const source = { nowMs: 0, get: () => undefined, page, prefetch: async () => {}, forget: () => {} }
  const conflicts = (change: Parameters<Isolation['written']>[0][0], extraReads = 0): boolean => {
    const isolation = new Isolation(source)
    isolation.written([change])
    for (let i = 0; i < extraReads; i++) isolation.get(0, bytes(`z${i}`.padEnd(1_000)), false)
    isolation.get(0, bytes('a'), true)
    isolation.page(0, { gte: bytes('m'), lt: bytes('p') }, { entriesMax: 1, bytesMax: 1 })
    return isolation.hasConflict
  }
  const put = (key: string, database = 0) => ({ type: 'put' as const, database, key: bytes(key) })
  const range = (gte: string, lt: string) => ({
    type: 'deleteRange' as const,
    database: 0,
    range: { gte: bytes(gte), lt: bytes(lt) }
  })
  for (const change of [put('a'), put('m'), range('', 'b'), range('o', 'z')]) expect(conflicts(change)).toBe(true)
  for (const change of [put('b'), put('p'), put('a', 1), range('b', 'm')]) expect(conflicts(change)).toBe(false)
  expect(conflicts(put('a'), 5_000)).toBe(true)
})

test('indexes follow the writes of clients, and refuse only the request that violates them', async () => {
  const db = await opened<{ email: string }>({ valueEncoding: 'json' })
  const server = await served({ db })
  const [redis, other] = [redisOf(server), redisOf(server)]
  const byEmail = db.index('email', 'email', { unique: true })
  await Promise.all([byEmail.ready, redis.ping(), other.ping()])
  const user = (email: string) => JSON.stringify({ email })
  const pipeline = redis.pipeline().set('a', user('a@')).set('b', user('a@')).set('c', user('c@')).set('d', 'no JSON')
  const [replies, beside] = await Promise.all([pipeline.exec(), other.set('e', user('e@'))])
  expect(replies?.map(([error, reply]) => error?.message ?? reply)).toEqual([
    'OK',
    expect.stringContaining("index 'email'"),
    'OK',
    'OK'
  ])
  expect(beside).toBe('OK')
  await expect(db.put('f', { email: 'c@' })).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
  await redis.del('a')
  expect((await db.query({ orderBy: 'email' })).map(([key]) => key)).toEqual(['c', 'e'])
})

test('a bulk load of the program is logged, and WATCH and DBSIZE see it', async () => {
  const db = await opened(small)
  const [redis, entries] = [redisOf(await served({ db })), entriesOf('new')]
  expect(await redis.dbsize()).toBe(0)
  await redis.watch('k1')
  await db.load(entries)
  expect(loggedBy(db)).toBeGreaterThanOrEqual(entries.length)
  expect([await redis.multi().del('k1').exec(), await redis.dbsize()]).toEqual([null, entries.length])
})

test('an eviction in slices spares a key that the program writes meanwhile', async () => {
  const db = await opened()
  const redis = redisOf(await served({ db }))
  await redis.call('FT.CREATE', 'i', 'PREFIX', '1', 'doc', 'SCHEMA', 'tags', 'TAG')
  await redis.config('SET', 'maxmemory-policy', 'volatile-ttl', 'maxmemory', '1000000')
  await redis.set('plain', 'old', 'EX', 1_000)
  await redis.hset('doc', 'tags', Array.from({ length: 6_000 }, (_, i) => i).join())
  await redis.expire('doc', 2_000)
  const { get } = Isolation.prototype
  let written: Promise<void> | undefined
  using _ = vi.spyOn(Isolation.prototype, 'get').mockImplementation(function (this: Isolation, ...args) {
    if (String(args[1]) === 'doc') written ??= Promise.resolve().then(() => db.put('plain', 'lasting'))
    return get.apply(this, args)
  })
  await redis.config('SET', 'maxmemory', '100000')
  await expect.poll(() => redis.exists('doc')).toBe(0)
  await written
  expect(await db.get('plain')).toBe('lasting')
})

test.each(['maxmemory', 'maxBytes'])('the reads of the program and of clients keep keys under %s', async (bound) => {
  const db = await opened()
  const redis = redisOf(await served({ db }), { db: 1 })
  const space = db.space('redis-db1', bound === 'maxBytes' ? { maxBytes: 100_000 } : {})
  if (bound === 'maxmemory') await redis.config('SET', 'maxmemory-policy', 'allkeys-lru', 'maxmemory', '100000')
  for (let round = 0; round < 25; round++) {
    await space.batch(
      Array.from({ length: 10 }, (_, i) => ({ type: 'put', key: `${round}.${i}`, value: 'v'.repeat(1000) }))
    )
    await Promise.all([space.get('0.0'), redis.get('0.1'), redis.strlen('0.2'), redis.exists('0.3')])
    await db.drain()
  }
  expect(await space.hasMany(['0.0', '0.1', '0.2', '0.3'])).toEqual([true, true, true, false])
})
