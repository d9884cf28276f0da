// varve/client against whole servers that form a sharded cluster.

import { readFileSync } from 'node:fs'
import { connect as dial } from 'node:net'
import { expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import type { Slots } from '../../../server/base/topology/shards/slot-set.ts'
import { certify } from '../../../server/cli/certificates/directory.ts'
import { realEnvironment } from '../../../server/client/environment.ts'
import { type Change, type ChangeFeed, Client, type ClientOptions, ClientStore } from '../../../server/client/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'

/** The tag {b} is in the low half, and {a} in the high one. */
const low: Slots = [[0, 8191]]
const high: Slots = [[8192, 16_383]]
const library = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"
const keysOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${String(i).padStart(4, '0')}`)

async function connect({ port }: { port: number }, options: ClientOptions = {}): Promise<Client> {
  const client = await Client.connect({ ...(options.addresses ? {} : { port }), ...options })
  atEnd(() => client.close())
  return client
}

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = []
  for await (const item of items) found.push(item)
  return found
}

async function halves(sizes = { a: 1, b: 1 }): Promise<ServedShards> {
  const site = await ServedShards.start(sizes)
  await site.move('a', 'b', low)
  return site
}

async function during(work: Promise<unknown>, ...loops: (() => Promise<unknown>)[]): Promise<void> {
  let isDone = false
  const repeat = async (loop: () => Promise<unknown>) => {
    while (!isDone) await loop()
    await loop()
  }
  await Promise.all([work.finally(() => (isDone = true)), ...loops.map(repeat)])
}

const shown = (change: Change | undefined): string => (change?.type === 'put' ? change.value : String(change?.type))

async function next(feed: ChangeFeed, count: number): Promise<string[]> {
  const found: string[] = []
  while (found.length < count) found.push(shown(await feed.next()))
  return found
}

test('each kind of call notices that the cluster has become sharded', async () => {
  const site = await ServedShards.unsharded({ a: 1, b: 1 })
  const keys = keysOf(40)
  const calls: [(client: Client) => Promise<unknown>, unknown][] = [
    ...['FLUSHALL', 'swapdb 0 1', 'DBSIZE', 'SCAN 0', 'KEYS *'].map((line): (typeof calls)[0] => [
      (client) => Promise.all([client.call(line.split(' ')).catch(({ code }) => code), client.get('k0001')]),
      ['INVALID_ARGUMENT', 'k0001']
    ]),
    [
      (client) => Promise.all([client.call(['FUNCTION', 'LOAD', library]), client.call(['FCALL', 'seven', 1, '{b}'])]),
      [Buffer.from('lib'), 7]
    ],
    [(client) => client.getMany(keys), keys],
    [(client) => all(client.keys({ prefix: 'k' })), keys],
    [
      (client) => Promise.all([client.put('{b}', '1'), client.increment('{b}'), client.get('{b}')]),
      [undefined, 2, '2']
    ],
    [async (client) => (await all(client.changes({ prefix: 'k', since: 'start', follow: false }))).length, 40],
    [(client) => client.deleteRange({ prefix: 'k000' }).then(() => client.count({ prefix: 'k' })), 30],
    [(client) => client.clear({ prefix: 'k001' }).then(() => client.count({ prefix: 'k' })), 20]
  ]
  const open = () => connect(site.member('a'))
  const [writer, waiter, reader, hasty] = await Promise.all([open(), open(), open(), open()])
  const clients = await Promise.all(calls.map(open))
  await Promise.all(keys.map((key) => writer.put(key, key)))
  const popped = waiter.list('{b}list').shift({ waitMs: 60_000 })
  const feed = reader.changes({ prefix: '{b}fed' })
  await reader.put('{b}fed', 'before')
  expect(await next(feed, 1)).toEqual(['before'])
  const { token } = feed
  await site.leader('a').shards.found('a')
  await site.add('b', 'a')
  await site.agreed()
  await site.move('a', 'b', low)
  for (const [i, [call, expected]] of calls.entries())
    expect(await call(clients[i] as Client), `${call}`).toEqual(expected)
  await writer.list('{b}list').push('job')
  expect(await popped).toBe('job')
  await writer.put('{b}fed', 'after')
  expect(await next(feed, 1)).toEqual(['after'])
  expect((await all(writer.changes({ prefix: '{b}fed', since: token, follow: false }))).map(shown)).toEqual(['after'])
  const [deleted] = await Promise.allSettled([hasty.deleteRange({ prefix: '{a}' }), hasty.put('{a}', 'kept')])
  expect([deleted.status, await hasty.get('{a}')]).toEqual(['rejected', 'kept'])
})

test('calls on several keys', async () => {
  const site = await halves()
  const client = await connect(site.member('b'))
  const keys = [...keysOf(1_100), ...keysOf(600).map((key) => `{b}${key}`)]
  for (const key of keys) void client.put(key, key)
  expect(await all(client.values())).toEqual(keys)
  expect(await all(client.keys({ reverse: true, limit: 1_200 }))).toEqual(keys.toReversed().slice(0, 1_200))
  expect(await client.first({ gt: 'k0007' })).toEqual(['k0008', 'k0008'])
  expect(await client.getMany(['k0001', '{b}k0000', 'none', 'k0001'])).toEqual([
    'k0001',
    '{b}k0000',
    undefined,
    'k0001'
  ])
  const del = (key: string) => ({ type: 'del', key }) as const
  await client.batch([del('{b}1'), del('{b}2')])
  for (const call of [
    () => client.batch([del('{a}'), del('{b}')]),
    () => client.batch([{ type: 'deleteRange', range: { prefix: 'k' } }, del('{b}')]),
    () => client.decide(['{a}', '{b}'], () => ({ result: 0 }))
  ])
    await expect(call()).rejects.toMatchObject({ reply: 'CROSSSLOT', message: expect.stringContaining('hash tag') })
  await expect(client.call(['flushall'])).rejects.toThrow('only one shard')
  const sha = String(await client.call(['SCRIPT', 'LOAD', 'return 7']))
  for (const key of ['{a}', '{b}']) expect(await client.call(['EVALSHA', sha, 1, key])).toBe(7)
  const { port } = site.member('a')
  await using store = await ClientStore.over(
    await Client.connect({ port, keyEncoding: 'buffer', valueEncoding: 'buffer' })
  )
  await Promise.all(['k0001', 'k0002'].map((key) => store.write([{ type: 'del', key: Buffer.from(key) }])))
  expect(await client.hasMany(['k0001', 'k0002'])).toEqual([false, false])
  const [source, target] = [site.leader('a'), site.leader('b')]
  await source.shards.moves.begin({
    id: 'slow',
    sourceId: source.shardId,
    targetId: target.shardId,
    slots: high,
    bytesPerSecond: 1_000
  })
  await until(() => target.store.shard?.record?.move ?? !source.store.shard?.record?.move)
  const last = Promise.all([client.put('x', '1'), client.clear(), client.put('{a}', '1'), all(client.keys())])
  await client.close()
  expect((await last)[3]).toEqual(['{a}'])
  expect(client.openConnections).toBe(0)
})

test('counters, ranges, streams and feeds stay exact while slots move back and forth', async () => {
  const site = await halves({ a: 2, b: 1 })
  const addresses = site.members.map(({ port }) => `127.0.0.1:${port}`)
  const client = await connect(site.member('a', 2))
  const reader = await connect(site.member('a'), { addresses, readFrom: 'follower' })
  const keys = keysOf(50)
  await Promise.all(keys.map((key) => client.put(key, key)))
  const feed = client.changes({ prefix: '{b}count' })
  const entries = reader.stream('{b}stream').read({ after: '0-0', waitMs: 60_000 })
  const moves = async () => {
    await site.move('b', 'a', low)
    await site.move('a', 'b', low)
    await site.move('b', 'a', low)
  }
  let [count, decided] = [0, 0]
  const add = async (expected: number) => expect(await client.increment('{b}count')).toBe(expected)
  const decide = async () => {
    const result = await client.decide(['{b}d'], ([entry]) => {
      const sum = Number(entry?.value ?? 0) + 1
      return { operations: [{ type: 'put', key: '{b}d', value: String(sum) }], result: sum }
    })
    expect(result).toBe(++decided)
  }
  const adders = Array.from({ length: 8 }, () => () => add(++count))
  await during(moves(), ...adders, decide, async () => expect(await all(reader.keys({ prefix: 'k' }))).toEqual(keys))
  await client.stream('{b}stream').add({ n: '1' }, { sync: true })
  expect(await entries).toMatchObject([{ fields: { n: '1' } }])
  const first = await next(feed, count >> 1)
  const rest = await all(reader.changes({ prefix: '{b}count', since: feed.token, follow: false }))
  expect([...first, ...rest.map(shown)]).toEqual(Array.from({ length: count }, (_, i) => String(i + 1)))
})

test('conditions, deleted ranges and lost replies after a move', async () => {
  const site = await halves()
  const [client, stale] = [await connect(site.member('a')), await connect(site.member('a'))]
  const sockets: ReturnType<typeof dial>[] = []
  const environment = {
    ...realEnvironment,
    dial: ({ port }: { port: number }) => sockets[sockets.push(dial(port, '127.0.0.1')) - 1] as ReturnType<typeof dial>
  }
  const deaf = await connect(site.member('a'), { environment })
  await deaf.increment('{b}n')
  for (const socket of sockets) socket.pause()
  const unanswered = deaf.increment('{b}n')
  await until(async () => (await client.get('{b}n')) === '2')
  const fields = keysOf(600)
  await client.call(['SADD', '{b}set', ...fields])
  const members = client.set('{b}set')[Symbol.asyncIterator]()
  const { value: firstMember } = await members.next()
  const before = await client.getEntry('{b}n')
  await site.move('b', 'a', low)
  for (const socket of sockets) socket.destroy()
  expect([await unanswered, await deaf.get('{b}n')]).toEqual([2, '2'])
  expect([firstMember, ...(await all({ [Symbol.asyncIterator]: () => members }))].sort()).toEqual(fields)
  const { sequence = 0, epoch } = (await client.getEntry('{b}n')) ?? {}
  await expect(client.putIf('{b}n', 'x', { sequence })).rejects.toThrow('{ sequence, epoch }')
  expect(await client.putIf('{b}n', 'x', { sequence, epoch: before?.epoch })).toBe(false)
  expect(await client.putIf('{b}n', 'x', { sequence, epoch })).toBe(true)
  await client.put('{a}n', 'x')
  await site.move('a', 'b', high)
  const feed = stale.changes()
  await stale.get('{a}n')
  // This client still takes the first shard for the owner of all slots.
  await deaf.deleteRange({ prefix: '{' })
  expect(await stale.count()).toBe(0)
  const covered = [await feed.next(), await feed.next()].map((change) =>
    ['{a}n', '{b}n'].filter((key) => change?.type === 'deleteRange' && change.covers?.(key))
  )
  expect(covered.sort()).toEqual([['{a}n'], ['{b}n']])
})

test('a shard is unreachable, the first one is removed, and the last one becomes a plain cluster', async () => {
  const site = await halves()
  const options = { reconnect: { firstMs: 1, mostMs: 10 } }
  const [client, idle] = [await connect(site.member('a'), options), await connect(site.member('a'), options)]
  const feed = client.changes()
  await client.put('{a}', '1')
  await next(feed, 1)
  const { token } = feed
  await site.member('b').stop()
  const waiting = client.increment('{b}')
  expect(await client.increment('{a}')).toBe(2)
  await site.member('b').start()
  expect(await waiting).toBe(1)
  await site.move('a', 'b', high)
  await client.increment('{a}')
  expect((await next(feed, 3)).sort()).toEqual(['1', '2', '3'])
  await site.leader('a').shards.leave()
  await until(() => site.member('b').map.shards.length === 1)
  await site.member('a').stop()
  await Promise.all([idle.ping(), idle.increment('{a}')])
  expect(await next(feed, 1)).toEqual(['4'])
  await expect(all(idle.changes({ since: token }))).rejects.toMatchObject({ code: 'HISTORY_GONE' })
  await site.leader('b').shards.leave()
  await site.member('b').stop()
  await site.member('b').start()
  expect(await idle.getMany(['{a}', '{b}'])).toEqual(['4', '1'])
  expect(await idle.count()).toBe(2)
})

test('a user with a single command is routed', async () => {
  const site = await halves()
  await (await connect(site.member('a'))).call(['ACL', 'SETUSER', 'root', 'on', '>secret', '~*', '+@all'])
  const root = await connect(site.member('a'), { user: 'root', password: 'secret' })
  await root.call(['ACL', 'SETUSER', 'few', 'on', '>pw', '~{b}*', '-@all', '-@slow', '+incrby'])
  const few = await connect(site.member('a'), { user: 'few', password: 'pw' })
  expect(await few.increment('{b}')).toBe(1)
  await site.move('b', 'a', low)
  expect(await few.increment('{b}')).toBe(2)
  await expect(few.count()).rejects.toMatchObject({ code: 'DENIED' })
})

test('a change for all shards holds up no other call while one is down, and says where it has failed', async () => {
  const site = await halves()
  const client = await connect(site.member('a'), { reconnect: { firstMs: 1, mostMs: 10 } })
  await site.member('b').stop()
  const waiting = client.increment('{b}')
  const ending = new AbortController()
  const loaded = client.call(['FUNCTION', 'LOAD', library], { signal: ending.signal })
  expect(await client.call(['FCALL', 'seven', 1, '{a}'])).toBe(7)
  ending.abort()
  await expect(loaded).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringMatching(/in a, .* Shard b/)
  })
  await site.member('b').start()
  expect(await waiting).toBe(1)
  await Promise.all([client.call(['FUNCTION', 'LOAD', 'REPLACE', library]), client.close()])
  expect(await (await connect(site.member('a'))).call(['FCALL', 'seven', 1, '{b}'])).toBe(7)
})

test('close ends a wait on one shard at once, while an update waits for another one', async () => {
  const site = await halves()
  const client = await connect(site.member('a'), { reconnect: { firstMs: 1, mostMs: 10 }, timeoutMs: 600_000 })
  await site.member('b').stop()
  const popped = client.list('{a}').shift({ waitMs: Number.POSITIVE_INFINITY })
  const updated = client.update('{b}', () => 'stored')
  const closed = client.close()
  await expect(popped).rejects.toMatchObject({ code: 'CLOSED' })
  await site.member('b').start()
  expect(await Promise.all([updated, closed])).toEqual(['stored', undefined])
})

test('a feed from the start keeps the order of a key that has passed through a removed shard', async () => {
  const site = await ServedShards.start({ a: 1, b: 1, c: 1 })
  const client = await connect(site.member('a'))
  const values = keysOf(2_100)
  await Promise.all(values.map((value) => client.put('{b}', value)))
  await site.move('a', 'b', low)
  await site.move('b', 'c', low)
  await site.leader('b').shards.leave()
  await until(() => site.members.every(({ map }) => map.shards.length === 2))
  await client.put('{b}', 'last')
  const feed = client.changes({ since: 'start' })
  const first = await next(feed, 5)
  const rest = await next(client.changes({ since: feed.token }), values.length - 4)
  expect([...first, ...rest].indexOf('last')).toBe(values.length)
})

test('with TLS, certificates for each shard, logins and cluster ports', async () => {
  const certificates = scratch()
  const issue = (holder: object, hosts = ['127.0.0.1']) => {
    const { file: cert, key, ca } = certify(certificates, { ...holder, hosts, days: 1 })
    return { cert, key, ca }
  }
  const [ofA, ofAnn, ports] = [issue({ shard: 'a' }), issue({ client: 'ann' }, []), await steadyPorts(4)]
  const site = await ServedShards.start({ a: 2, b: 2 }, ({ group, id }) => ({
    server: { cluster_port: ports[group === 'a' ? id - 1 : id + 1] as number },
    tls: { ...(group === 'a' ? ofA : issue({ shard: group, member: String(id) })), client_auth: true }
  }))
  const port = ports[1] as number
  const flags = Object.entries({ ...ofAnn, port }).flatMap(([name, value]) => [`--${name}`, String(value)])
  const varve = (line: string, input = '') =>
    run([...line.split(' '), ...flags], { input, env: { VARVE_PASSWORD: 'pw' } })
  expect(await varve('user add ann --role admin', 'pw\n')).toMatchObject({ code: 0 })
  await until(() => site.members.every(({ serving }) => serving.server.view.users.list().length > 0))
  const tls = Object.fromEntries(Object.entries(ofAnn).map(([name, file]) => [name, readFileSync(file)]))
  await expect(connect({ port }, { tls, user: 'ann', password: 'wrong' })).rejects.toMatchObject({ code: 'DENIED' })
  const client = await connect({ port }, { tls, user: 'ann', password: 'pw' })
  const feed = client.changes({ prefix: '{b}n' })
  const popped = client.list('{b}list').shift({ waitMs: 60_000 })
  let count = 0
  const events = site.move('a', 'b', low).then(() => site.handOver('b'))
  await during(events, async () => expect(await client.increment('{b}n')).toBe(++count))
  await client.list('{b}list').push('job')
  expect([await popped, (await next(feed, count)).at(-1)]).toEqual(['job', String(count)])
  for (const key of ['{a}', '{b}']) expect(await varve(`set ${key} 1 --user ann`)).toMatchObject({ code: 0 })
  expect(await all(client.keys())).toEqual(['{a}', '{b}', '{b}n'])
  expect(await varve('scan --keys-only --user ann')).toMatchObject({ stdout: '{a}\n{b}\n{b}n\n' })
  expect(await varve('shell --user ann', 'INCR {b}\nINCR {a}\n')).toMatchObject({ code: 0 })
  expect(await client.getMany(['{a}', '{b}'])).toEqual(['2', '2'])
})

test('a client without TLS stays without it while the members accept both', async () => {
  const { file: cert, key, ca } = certify(scratch(), { hosts: ['127.0.0.1'], days: 1 })
  const site = await ServedShards.start({ a: 1 }, () => ({ tls: { cert, key, ca, mode: 'prefer' } }))
  expect(await (await connect(site.member('a'))).increment('n')).toBe(1)
})

test('counters with an expiry and unions of sorted sets follow their slot', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  const client = await connect(site.member('a'))
  const [one, other] = [client.sortedSet('{b}one'), client.sortedSet('{b}other')]
  await Promise.all([one.add('m', 1), other.add('m', 2)])
  let count = 0
  await during(site.move('a', 'b', low), async () => {
    expect(await client.increment('{b}n', 1, { expiresAt: 4e12 + count })).toBe(++count)
    expect(await one.union(other)).toEqual([['m', 3]])
  })
  expect(await client.getEntry('{b}n')).toMatchObject({ expiresAt: 4e12 })
  await expect(one.intersection(client.sortedSet('{a}'))).rejects.toMatchObject({ reply: 'CROSSSLOT' })
})
