// Eviction as clients see it: on one server, in a cluster and in a shard.
import { describe, expect, test, vi } from 'vitest'
import { evictionPolicies } from '../../../../lib/base/eviction-policies.ts'
import { allSubkeys, allTimers } from '../../../../lib/collections/structures/subkeys.ts'
import type { Store } from '../../../../server/core/store/store.ts'
import type { Server, ServerOptions } from '../../../../server/start/server.ts'
import { recordAt } from '../../cluster/shards/ownership/support.ts'
import { waitingCluster } from '../../cluster/support/waits.ts'
import { type Ask, askLines, connectTo } from '../../support/ask.ts'
import { callOf } from '../../support/decoding-client.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, FakeClock, served } from '../../support/served.ts'
import { eventually } from '../scripts/support.ts'

const value = 'v'.repeat(1_000)
/** It holds nearly 200 values. */
const bound = 200_000
const lru = { dataBytesMax: bound, evictionPolicy: 'allkeys-lru' } as const

const keysOf = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const countOf = async (ask: Ask, keys: string[]): Promise<number> => Number((await ask('EXISTS', ...keys)).slice(1))
const figureOf = async (ask: Ask, name: string) => Number(new RegExp(` ${name}:(\\d+)`).exec(await ask('INFO'))?.[1])

async function fill({ peer }: Ask, keys: string[], options = ''): Promise<void> {
  const replies = await askLines(peer, ...keys.map((key) => `SET ${key} ${value}${options}`))
  expect(new Set(replies)).toEqual(new Set(['+OK']))
}

async function settled({ quota }: Server): Promise<void> {
  quota.tick()
  await quota.eviction?.evictor.settled()
}

async function start(options: Partial<ServerOptions> = lru) {
  const store = await databaseStore()
  const server = await served({ store, ...options })
  return { store, server, ask: await connectTo(server.address), other: await connectTo(server.address) }
}

test.each(evictionPolicies)('%s keeps the data near the bound, and accepts all writes', async (policy) => {
  const { server, ask } = await start({})
  expect(await ask(`CONFIG SET maxmemory ${bound} maxmemory-policy ${policy.toUpperCase()}`)).toBe('+OK')
  const [lasting, expiring] = [keysOf('lasting', 50), keysOf('expiring', 600)]
  await fill(ask, lasting)
  await fill(ask, expiring, ' EX 1000')
  await settled(server)
  const left = await countOf(ask, [...lasting, ...expiring])
  expect(left).toBeGreaterThan(160)
  expect(left).toBeLessThan(200)
  expect(await figureOf(ask, 'evicted_keys')).toBe(650 - left)
  expect(await figureOf(ask, 'used_memory_dataset')).toBeLessThanOrEqual(bound)
  expect((await countOf(ask, lasting)) === 50).toBe(policy.startsWith('volatile'))
})

test('CONFIG SET lists the policies, and noeviction refuses again', async () => {
  const { ask } = await start()
  await fill(ask, ['a'])
  expect(await ask('CONFIG SET maxmemory-policy lru')).toMatch(/must be one of .*allkeys-lru.*noeviction/)
  await ask('CONFIG SET maxmemory 1 maxmemory-policy noeviction')
  expect([await ask('SET b 1'), await ask('EXISTS a')]).toEqual([expect.stringMatching(/^-OOM/), ':1'])
})

test('a volatile policy refuses writes while no key has an expiry time', async () => {
  const { server, ask } = await start({ evictionPolicy: 'volatile-lru' })
  await fill(ask, keysOf('k', 220))
  await ask(`CONFIG SET maxmemory ${bound}`)
  await settled(server)
  expect(await ask('SET a 1')).toMatch(/^-OOM/)
  await askLines(ask.peer, ...keysOf('k', 100).map((key) => `EXPIRE ${key} 1000`))
  await expect.poll(() => ask('SET a 1'), eventually).toBe('+OK')
})

/** Writes three times the bound, and lets `use` read 20 old keys meanwhile. Returns how many of those are left. */
async function survivors(server: Server, use: (keys: string[]) => Promise<unknown>): Promise<number> {
  const [ask, keys] = [await connectTo(server.address), keysOf('old', 20)]
  await fill(ask, keys)
  for (let round = 0; round < 20; round++) {
    await use(keys)
    await fill(ask, keysOf(`new${round}.`, 30))
    await settled(server)
  }
  return countOf(ask, keys)
}

test.each([
  ['GET', 'OFF', 20],
  ["EVAL return(redis.call('strlen',ARGV[1])) 0", 'OFF', 20],
  ['EXISTS', 'OFF', 0],
  ['GET', 'ON', 0],
  ['STRLEN', 'ON', 0],
  ['TOUCH', 'ON', 20]
])('%s with NO-TOUCH %s keeps %i keys', async (command, mode, count) => {
  const { server, ask } = await start()
  await ask(`CLIENT NO-TOUCH ${mode}`)
  expect(await ask('CLIENT INFO')).toContain(mode === 'ON' ? 'flags=T' : 'flags=N')
  expect(await survivors(server, (keys) => askLines(ask.peer, ...keys.map((key) => `${command} ${key}`)))).toBe(count)
})

test('OBJECT reports what reads and RESTORE have set, and reads write nothing', async () => {
  const { server, store, ask } = await start({ evictionPolicy: 'allkeys-lru' })
  const call = await callOf(server.address.port)
  await ask('SET a 1')
  const [dumped = ''] = await ask.peer.ask([requestOf('DUMP', 'a')])
  const payload = Buffer.from(dumped.slice(dumped.indexOf('\n') + 1, -2), 'latin1')
  await call('RESTORE', 'idle', 0, payload, 'IDLETIME', 1_000)
  expect(Number(await call('OBJECT', 'IDLETIME', 'idle'))).toBeGreaterThanOrEqual(1_000)
  expect(await ask('OBJECT FREQ a')).toContain('policy is not selected')
  await ask('CONFIG SET maxmemory-policy allkeys-lfu')
  await call('RESTORE', 'frequent', 0, payload, 'FREQ', 100)
  expect(await ask('OBJECT FREQ frequent')).toBe(':100')
  expect(await ask('OBJECT IDLETIME a')).toContain('idle time not tracked')
  const [before, { commitIndex }] = [Number(await call('OBJECT', 'FREQ', 'a')), store.status()]
  await askLines(ask.peer, ...new Array(200).fill('GET a'))
  expect(Number(await call('OBJECT', 'FREQ', 'a'))).toBeGreaterThan(before)
  expect(store.status().commitIndex).toBe(commitIndex)
})

test.each([
  ['allkeys-lru', 'IDLETIME', 0],
  ['allkeys-lfu', 'FREQ', 5]
] as const)('with %s, OBJECT %s sees a write of its own transaction', async (evictionPolicy, figure, expected) => {
  const clock = new FakeClock()
  const { ask } = await start({ evictionPolicy, clock })
  clock.pass(120)
  expect((await askLines(ask.peer, 'MULTI', 'SET a 1', `OBJECT ${figure} a`, 'EXEC')).at(-1)).toBe(
    `*2 +OK :${expected}`
  )
})

test('an eviction reaches watches, tracking and subscribers, also after SWAPDB', async () => {
  const { server, ask, other } = await start({ ...lru, keyspaceEvents: 'Ee' })
  const tracking = await connectTo(server.address)
  await askLines(ask.peer, 'SET k 1', 'SWAPDB 0 3', 'SELECT 3', 'WATCH k')
  await askLines(tracking.peer, 'HELLO 3', 'CLIENT TRACKING ON', 'SELECT 3', 'GET k')
  await other('SUBSCRIBE __keyevent@3__:evicted')
  await ask('CONFIG SET maxmemory 1')
  expect(await other.next()).toMatch(/evicted \$1 k$/)
  expect(await tracking.next()).toBe('>2 $10 invalidate *1 $1 k')
  expect((await askLines(ask.peer, 'MULTI', 'SET a 1', 'EXEC')).at(-1)).toBe('*-1')
})

test('collections go with their elements, and functions stay', async () => {
  const { server, store, ask } = await start({ evictionPolicy: 'allkeys-random' })
  await ask('FUNCTION LOAD', "#!lua name=kept\nredis.register_function('one', function() return 1 end)")
  for (const command of ['HSET', 'RPUSH', 'SADD']) await ask(command, command, ...keysOf(value, 200))
  await ask('SETBIT bits 9000000 1')
  await settled(server)
  expect(await figureOf(ask, 'used_memory_dataset')).toBeGreaterThan(500_000)
  await ask('CONFIG SET maxmemory 1')
  await settled(server)
  expect([await ask('DBSIZE'), await ask('FCALL one 0')]).toEqual([':0', ':1'])
  expect(await store.database.systemBytes.count(allSubkeys as object)).toBe(0)
})

test('a small hash goes with the timer of its fields', async () => {
  const { server, store, ask } = await start()
  const timers = () => store.database.systemBytes.count(allTimers as object)
  await ask('HSETEX h EX 100000 FIELDS 1 f v')
  await settled(server)
  expect(await timers()).toBe(1)
  await ask('CONFIG SET maxmemory 1')
  await settled(server)
  expect([await ask('DBSIZE'), await timers()]).toEqual([':0', 0])
})

test('a long script loses none of its keys while it runs', async () => {
  const { server, ask } = await start()
  await fill(ask, keysOf('k', 100))
  const script = "for i = 1, 300 do redis.call('set', i, ARGV[1]) end return #redis.call('keys', '*')"
  expect(await ask('EVAL', script, 0, value)).toBe(':400')
  await settled(server)
  expect(await figureOf(ask, 'evicted_keys')).toBeGreaterThan(200)
})

test.each(['a pause', 'an import'])('nothing is evicted during %s', async (cause) => {
  const { server, store, ask } = await start()
  await fill(ask, keysOf('k', 10))
  await (cause === 'a pause' ? ask('CLIENT PAUSE 1000000 WRITE') : store.records.put('import', {}))
  await ask('CONFIG SET maxmemory 1')
  await settled(server)
  expect(await ask('DBSIZE')).toBe(':10')
  await (cause === 'a pause' ? ask('CLIENT UNPAUSE') : store.records.del('import'))
  await settled(server)
  expect(await ask('DBSIZE')).toBe(':0')
})

/** Keeps all decisions but those of clients out of the queue until `release`. */
function holdDeletes(store: Store) {
  const decide = store.decide.bind(store)
  const held: (() => void)[] = []
  store.decide = (decision) =>
    'caller' in decision ? decide(decision) : new Promise((resolve) => held.push(() => resolve(decide(decision))))
  const release = (): void => {
    store.decide = decide
    for (const call of held) call()
  }
  return { held, release }
}

test('a chosen key stays if it loses its expiry time, also in the batch of its delete', async () => {
  const { server, store, ask } = await start({ evictionPolicy: 'volatile-ttl' })
  await fill(ask, ['earlier', 'same', 'unchanged'], ' EX 100')
  await fill(ask, keysOf('lasting', 10))
  await settled(server)
  const { held, release } = holdDeletes(store)
  await ask('CONFIG SET maxmemory 5000')
  await expect.poll(() => held.length, eventually).toBe(1)
  await ask('PERSIST earlier')
  await Promise.all([store.write([{ type: 'put', key: Buffer.from('same'), value: Buffer.from('1') }]), release()])
  await settled(server)
  expect([await ask('EXISTS earlier same'), await ask('EXISTS unchanged')]).toEqual([':2', ':0'])
})

test.each([
  ['CONFIG SET maxmemory-policy noeviction', [':1', ':1']],
  ['SWAPDB 0 1', [':1', ':0']]
])('the delete of a chosen key respects a later %s', async (request, expected) => {
  const { server, store, ask, other } = await start({ evictionPolicy: 'volatile-ttl' })
  await fill(ask, ['k'], ' EX 1000')
  await askLines(other.peer, 'SELECT 1', 'SET k lasting')
  await settled(server)
  const evictor = server.quota.eviction?.evictor
  const { held, release } = holdDeletes(store)
  await ask('CONFIG SET maxmemory 500')
  await expect.poll(() => held.length, eventually).toBe(1)
  expect(await ask(request)).toBe('+OK')
  release()
  await evictor?.settled()
  expect([await ask('EXISTS k'), await other('EXISTS k')]).toEqual(expected)
})

test.each(['SET', 'APPEND'])('the reply to %s waits while eviction is behind', async (command) => {
  const { server, store, ask, other } = await start({ ...lru, clock: new FakeClock() })
  await settled(server)
  const { release } = holdDeletes(store)
  await fill(ask, keysOf('k', 190))
  let reply: string | undefined
  const replied = ask(`${command} last`, value.repeat(30)).then((text) => {
    reply = text
  })
  await expect.poll(() => other('EXISTS last'), eventually).toBe(':1')
  for (let i = 0; i < 5; i++) expect(await other('DEL none')).toBe(':0')
  expect(reply).toBeUndefined()
  release()
  await replied
  expect(reply).toBe(command === 'SET' ? '+OK' : ':30000')
})

describe('in a cluster', () => {
  test('reads on a follower keep their keys, and its subscribers get the events', async () => {
    const { cluster } = await waitingCluster({}, { ...lru, keyspaceEvents: 'Ee' })
    const [reader, subscriber] = [await cluster.connect(2), await cluster.connect(3)]
    await subscriber('SUBSCRIBE __keyevent@0__:evicted')
    const read = (keys: string[]) => reader('MGET', ...keys).then(() => cluster.server(2).quota.tick())
    expect(await survivors(cluster.server(1), read)).toBe(20)
    expect(await subscriber.next()).toMatch(/evicted \$\d new/)
    expect(await figureOf(reader, 'evicted_keys')).toBe(0)
  })

  test('a new leader goes on', async () => {
    const { cluster, successor } = await waitingCluster({}, lru)
    await fill(await cluster.connect(2), keysOf('a', 300))
    await cluster.kill(1)
    const id = await successor()
    const ask = await cluster.connect(id)
    await fill(ask, keysOf('b', 300))
    await settled(cluster.server(id))
    expect(await countOf(ask, [...keysOf('a', 300), ...keysOf('b', 300)])).toBeLessThan(200)
  })

  test.each(['fenced', 'receiving'] as const)('a shard keeps the keys of a move at the step %s', async (step) => {
    const { cluster, members, ask } = await waitingCluster({}, lru)
    await ask(1, 'MSET {a} 1 {b} 1')
    await members.store(1).shard.change(() => recordAt(step))
    await ask(1, 'CONFIG SET maxmemory 1')
    await settled(cluster.server(1))
    const values = await members.store(1).getMany([Buffer.from('{a}'), Buffer.from('{b}')])
    expect(values.map((one) => one?.toString())).toEqual([undefined, '1'])
    expect(await ask(1, 'SET {a} 2')).toBe('+OK')
  })
})

test('a document with many index entries is evicted in slices', async () => {
  const { store, server, ask } = await start({})
  await ask('VARVE.INDEX CREATE n')
  await ask('SET', 'long', JSON.stringify({ n: Array.from({ length: 6_000 }, (_, i) => i) }), 'EX', '1000')
  const decide = vi.spyOn(store, 'decide')
  await ask('CONFIG SET maxmemory 10000 maxmemory-policy volatile-lru')
  await settled(server)
  expect([await ask('DBSIZE'), await figureOf(ask, 'evicted_keys')]).toEqual([':0', 1])
  expect(decide.mock.calls.filter(([{ workspace }]) => workspace !== undefined)).toHaveLength(1)
  expect(await ask('VARVE.INDEX VERIFY n')).toMatch(/missing :0 .*extra :0/)
})
