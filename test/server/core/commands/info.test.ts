// Tests the figures of INFO through sockets. test/system/server/info-like-redis.test.ts holds Redis to the same cases.
import { expect, test, vi } from 'vitest'
import { systemClock } from '../../../../server/base/net/clock.ts'
import { ExpiringKeys } from '../../../../server/core/services/statistics/expiring-keys.ts'
import { connectTo } from '../../support/ask.ts'
import { fieldsOf, hitCases, hitsOf } from '../../support/hits.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { requestOf } from '../../support/raw-client.ts'
import { clientOf, databaseStore, FakeClock, served } from '../../support/served.ts'

test('hits and misses are those of Redis', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  for (const [requests, ...counts] of hitCases)
    expect.soft(await hitsOf(ask, requests), requests.slice(0, 120)).toEqual(counts)
})

test('the reads of several connections in one turn, and those of the line protocol, count once each', async () => {
  const server = await served({ store: await databaseStore() })
  const ask = await connectTo(server.address)
  await ask('SET a 1')
  const others = await Promise.all(Array.from({ length: 8 }, () => connectTo(server.address)))
  for (let round = 0; round < 3; round++) await Promise.all(others.map((other, i) => other(i < 5 ? 'GET a' : 'GET x')))
  await (await clientOf(server)).exchange('GET a\n', '.')
  expect(await fieldsOf(ask)).toMatchObject({ keyspace_hits: '16', keyspace_misses: '9' })
})

test('sizes for people have the units of Redis', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  for (const [bytes, text] of [
    [0, '0B'],
    [1_023, '1023B'],
    [1_024, '1.00K'],
    [1.5 * 2 ** 20, '1.50M'],
    [2 ** 40 - 1, '1024.00G'],
    [2 ** 41, '2.00T']
  ] as const) {
    await ask('CONFIG SET maxmemory', bytes)
    expect(await fieldsOf(ask)).toMatchObject({ maxmemory_human: text })
  }
})

/** The engine keeps the time of the machine, so the keys are far from their end there. */
async function withClock() {
  const clock = new FakeClock()
  const startMs = Date.now() - clock.dateMs()
  const shifted = {
    ...systemClock,
    monotonicMs: clock.monotonicMs,
    dateMs: () => startMs + clock.dateMs(),
    everySecond: clock.everySecond.bind(clock)
  }
  const server = await served({ store: await databaseStore(), clock: shifted })
  const ask = await connectTo(server.address)
  const send = (lines: string) => ask.peer.ask(lines.split('; ').map((line) => requestOf(...line.split(' '))))
  return { clock, ask, send }
}

test.each([
  ['SET a 1 EX 100; SETEX b 100 1; SET c 1; EXPIRE c 100; SET d 1 EX 9000; SET e 1', 3],
  ['SET a 1 EX 100; SET b 1 EX 100; PING; SET a 2; SET c 2', 1],
  ['SET a 1 EX 100; DEL a; SET b 1 EX 100; PERSIST b; SET c 1 EX 100; EXPIRE c 9000; SET d 1; EXPIRE d -1', 0],
  ['SET a 1 EX 100; INCR a; SET a 3 KEEPTTL; RENAME a b; COPY b c; MOVE b 1', 2],
  ['SET a 1 EX 100; SELECT 1; SET a 1 EX 100; SET b 1 EX 100; FLUSHDB; SET c 1 EX 100', 2],
  ['SET a 1 EX 100; SET b 1 EX 100; SWAPDB 0 1; SET a 2; FLUSHDB', 2],
  ["MULTI; SET a 1 EX 100; EXEC; EVAL redis.call('SETEX','b',100,1) 0", 2]
])('expired_keys after %s', async (requests, count) => {
  const { clock, ask, send } = await withClock()
  await send(requests)
  expect(await fieldsOf(ask, 'stats')).toMatchObject({ expired_keys: '0' })
  clock.pass(200)
  expect(await fieldsOf(ask, 'stats')).toMatchObject({ expired_keys: String(count) })
})

test('a key that is written again just after its time has expired, and many keys are estimated', () => {
  let [nowMs, expired] = [0, 0]
  const keys = new ExpiringKeys((count) => (expired += count))
  keys.watch(new MemoryStore(), () => nowMs)
  const put = (key: string, expiresAt: number) =>
    keys.written([{ type: 'put', space: 0, key: Buffer.from(key), value: Buffer.of(), expiresAt }])
  put('a', 10)
  nowMs = 10
  put('a', 1e9)
  expect(expired).toBe(1)
  for (let i = 0; i < 50_000; i++) put(`key:${i}`, 20)
  nowMs = 20
  keys.countDue()
  expect(Math.abs(expired - 50_001)).toBeLessThan(2_500)
})

test('INFO shows rates, tracking, scripts and changes', async () => {
  const { clock, ask, send } = await withClock()
  const other = await connectTo({ port: Number((await fieldsOf(ask, 'server'))['tcp_port']) })
  for (const line of ['HELLO 3', 'CLIENT TRACKING ON', 'MGET x y', 'SSUBSCRIBE news']) await other(line)
  await ask(
    'FUNCTION LOAD',
    "#!lua name=l\nredis.register_function('f', function() end) redis.register_function('g', function() end)"
  )
  await send('SCRIPT FLUSH; EVAL return 0; CONFIG RESETSTAT')
  clock.pass(1)
  const before = Number((await fieldsOf(ask))['rdb_changes_since_last_save'])
  await send(Array.from({ length: 99 }, () => 'SET a 1').join('; '))
  clock.pass(1)
  expect(await fieldsOf(ask)).toMatchObject({
    instantaneous_ops_per_sec: '100',
    tracking_clients: '1',
    tracking_total_keys: '2',
    tracking_total_items: '2',
    pubsubshard_channels: '1',
    number_of_libraries: '1',
    number_of_functions: '2',
    number_of_cached_scripts: '1',
    rdb_changes_since_last_save: String(before + 99),
    latency_percentiles_usec_set: expect.stringMatching(/^p50=\d+\.000,p99=\d+\.000,p99\.9=\d+\.000$/)
  })
  await send('CONFIG SET maxmemory 1')
  clock.pass(3)
  expect(await fieldsOf(ask)).toMatchObject({ instantaneous_ops_per_sec: '0', current_eviction_exceeded_time: '3000' })
})

test('INFO visits no connection, and follows each change of the clients at once', async () => {
  const server = await served({ store: await databaseStore(), clock: new FakeClock() })
  const ask = await connectTo(server.address)
  const dial = () => connectTo(server.address)
  const [first, second, queuing, blocked, timed] = await Promise.all([dial(), dial(), dial(), dial(), dial()])
  for (const one of [first, second])
    for (const line of ['HELLO 3', 'CLIENT TRACKING ON BCAST PREFIX a']) await one(line)
  await second('CLIENT TRACKING ON BCAST PREFIX b')
  await queuing('MULTI')
  await queuing('SET key', 'v'.repeat(5_000))
  const pops = [blocked('BLPOP list 0'), timed('BLPOP list 1000')]
  await expect.poll(() => server.blockedConnections).toBe(2)
  const visits = vi.spyOn(server.view.clients, 'values')
  const fields = await fieldsOf(ask)
  expect(fields).toMatchObject({
    blocked_clients: '2',
    clients_in_timeout_table: '1',
    tracking_clients: '2',
    tracking_total_prefixes: '2'
  })
  expect(Number(fields['mem_clients_normal'])).toBeGreaterThan(5_000)
  await ask('GET', 'k'.repeat(30_000))
  await ask('ECHO', 'x'.repeat(10_000))
  const peaks = await fieldsOf(ask, 'clients')
  expect(Number(peaks['client_recent_max_input_buffer'])).toBeGreaterThan(10_000)
  expect(Number(peaks['client_recent_max_output_buffer'])).toBeGreaterThan(10_000)
  expect(visits).not.toHaveBeenCalled()

  await second('CLIENT TRACKING OFF')
  await ask('RPUSH list a b')
  await Promise.all(pops)
  queuing.peer.close()
  await expect.poll(() => server.activeConnections).toBe(5)
  expect(await fieldsOf(ask)).toMatchObject({
    blocked_clients: '0',
    clients_in_timeout_table: '0',
    tracking_clients: '1',
    tracking_total_prefixes: '1',
    mem_clients_normal: '0'
  })
})

test('INFO reads the libraries again only after a change', async () => {
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  const count = async () => (await fieldsOf(ask, 'memory'))['number_of_functions']
  expect(await count()).toBe('0')
  await ask('FUNCTION LOAD', "#!lua name=l\nredis.register_function('f', function() end)")
  expect(await count()).toBe('1')
  const reads = vi.spyOn(store.records, 'list')
  expect(await count()).toBe('1')
  expect(reads).not.toHaveBeenCalled()
  await ask('FUNCTION FLUSH')
  expect(await count()).toBe('0')
})

test.each(['FLUSHDB', 'SWAPDB 0 1'])('the keys of a large, busy database are exact directly after %s', async (line) => {
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  const fill = (count: number) =>
    store.write(
      Array.from({ length: count }, (_, i) => ({ type: 'put', key: Buffer.from(`${i}`), value: Buffer.of() }))
    )
  const keyspace = async () => (await fieldsOf(ask, 'keyspace'))['db0']
  await fill(100_000)
  await store.database.flush()
  expect(await store.databases.summaries()).toMatchObject([{ isExact: false }])
  await ask('SET 1 changed')
  expect(await store.databases.summaries()).toMatchObject([{ isExact: false }])
  await ask(line)
  await fill(3_000)
  expect(await keyspace()).toMatch(/^keys=3000,expires=0,/)
  const estimates = vi.spyOn(store.database, 'estimateCount')
  await ask('SET further key EX 1000')
  expect(await keyspace()).toMatch(/^keys=3001,expires=1,/)
  if (line === 'FLUSHDB') expect(estimates).not.toHaveBeenCalled()
})
