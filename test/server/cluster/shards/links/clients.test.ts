// What clients see of several shards: CLUSTER, and pub/sub.
import { expect, test, vi } from 'vitest'
import { nodeIdOf } from '../../../../../server/base/topology/node-id.ts'
import { Broadcast } from '../../../../../server/cluster/shards/links/broadcast.ts'
import { type Ask, connectTo } from '../../../support/ask.ts'
import { requestOf } from '../../../support/raw-client.ts'
import { type ServedMember, ServedShards, until } from '../support/served-shards.ts'

const connect = ({ port }: ServedMember): Promise<Ask> => connectTo({ port })
const idOf = ({ view }: ServedMember): string => nodeIdOf(view.ownId)
const clusterPortOf = ({ serving }: ServedMember) => serving.server.cluster?.ports.own

async function subscriber(member: ServedMember, line: string): Promise<Ask> {
  const ask = await connect(member)
  expect(await ask(line)).toContain('subscribe')
  return ask
}

test('every member describes all shards', async () => {
  const site = await ServedShards.start({ a: 1, b: 2, empty: 1 })
  const [a, b, follower] = [site.member('a'), site.member('b'), site.member('b', 2)]
  await until(() => a.map.shards.every(({ members }) => members.every((one) => one.isOnline && one.clusterPort)))
  await site.move('a', 'b', [[7, 7]])
  const node = (member: ServedMember) => `*4 $9 127.0.0.1 :${clusterPortOf(member)} $40 ${idOf(member)} *0`
  const shardIds = new Set<string>()
  for (const member of site.members) {
    const ask = await connect(member)
    expect(await ask('CLUSTER SLOTS')).toBe(
      `*3 *3 :0 :6 ${node(a)} *4 :7 :7 ${node(b)} ${node(follower)} *3 :8 :16383 ${node(a)}`
    )
    const nodes = await ask('CLUSTER NODES')
    expect(nodes.match(/\w{40}(?= \S+ myself)/g)).toEqual([idOf(member)])
    expect(nodes.match(/connected.*/g)?.sort()).toEqual([
      'connected',
      'connected',
      'connected 0-6 8-16383',
      'connected 7'
    ])
    expect(await ask('CLUSTER REPLICAS', idOf(b))).toMatch(
      new RegExp(`^\\*1 \\S+ ${idOf(follower)} .*slave ${idOf(b)}`)
    )
    expect(await ask('CLUSTER SHARDS')).toMatch(/^\*3 .*slots \*4 :0 :6 :8 :16383 /)
    expect(await ask('CLUSTER INFO')).toMatch(/state:ok .*slots_ok:16384 .*known_nodes:4 cluster_size:2 /)
    shardIds.add(await ask('CLUSTER MYSHARDID'))
  }
  expect(shardIds.size).toBe(3)

  vi.spyOn(a.shards, 'isReachable').mockImplementation((id) => id !== b.shardId)
  expect(await (await connect(a))('CLUSTER INFO')).toMatch(/state:ok .*slots_ok:16383 cluster_slots_pfail:1 /)
})

test('PUBLISH reaches every member once and in order, also during a change of leader', async () => {
  const site = await ServedShards.start({ a: 2, b: 2 }, () => ({ server: { keyspace_events: 'KEA' } }))
  const subscribers = await Promise.all(site.members.map((member) => subscriber(member, 'SUBSCRIBE news')))
  const everything = await subscriber(site.member('b'), 'PSUBSCRIBE *')
  const ask = await connect(site.member('a'))
  for (const line of ['SET key 1', 'SPUBLISH news local', 'MULTI', 'SET key 2', 'PUBLISH news multi', 'EXEC'])
    await ask(line)
  await ask('EVAL', 'return redis.call("publish", "news", "script")', 0)
  expect(await everything.next()).toMatch(/news \$5 multi$/)
  for (const one of subscribers) expect(`${await one.next()} ${await one.next()}`).toMatch(/multi .* script$/)

  const messages = Array.from({ length: 2_000 }, (_, i) => String(i).padEnd(i % 500 === 0 ? 70_000 : i % 300, '.'))
  const { peer } = await connect(site.member('a', 2))
  const requests = messages.map((message) => requestOf('PUBLISH', 'news', message))
  await Promise.all([peer.ask(requests), site.handOver('b')])
  for (const one of subscribers)
    expect((await one.peer.ask([], messages.length)).map((reply) => reply.split('\r\n').at(-2))).toEqual(messages)
})

test("another shard gets a follower's single message after the earlier one that has left from the leader", async () => {
  const site = await ServedShards.start({ a: 2, b: 1 })
  const far = await subscriber(site.member('b'), 'SUBSCRIBE news')
  const { prototype } = Broadcast
  const { receive } = prototype
  const late: (() => void)[] = []
  using slow = vi.spyOn(prototype, 'receive')
  slow.mockImplementation(function (this: Broadcast, request) {
    if (request.bytes === undefined || !String(request.bytes).includes('first')) receive.call(this, request)
    else late.push(() => receive.call(this, request))
  })
  const ask = await connect(site.member('a', 2))
  await ask('EVAL', 'return redis.call("publish", "news", "first")', 0)
  await ask('PUBLISH news second')
  await until(() => late.length === 1 && slow.mock.calls.some(([{ bytes }]) => String(bytes).includes('second')))
  late[0]?.()
  expect(`${await far.next()} ${await far.next()}`).toMatch(/first .* second$/)
})

test('shard channels belong to the owner of their slot, and their subscriptions end when it moves', async () => {
  const site = await ServedShards.start({ a: 2, b: 1 })
  const [a, b] = [await connect(site.member('a')), await connect(site.member('b'))]
  const subscribers = await Promise.all(site.group('a').map((member) => subscriber(member, 'SSUBSCRIBE x')))
  for (const one of subscribers) await one('SSUBSCRIBE y')
  for (const line of ['SSUBSCRIBE x', 'SPUBLISH x 1']) expect(await b(line)).toMatch(/^-MOVED 16287 /)
  expect(await b('EVAL', 'return redis.call("spublish", "x", 1)', 0)).toContain('non local key')
  expect([await b('MULTI'), await b('SPUBLISH x 1'), await b('EXEC')].join()).toMatch(/^\+OK,-MOVED .*,-EXECABORT/)
  expect(await a('SSUBSCRIBE x y')).toMatch(/^-CROSSSLOT/)

  await site.move('a', 'b', [[16_287, 16_287]])
  expect(await a('SPUBLISH x 1')).toMatch(/^-MOVED 16287 /)
  expect([await b('SPUBLISH x 1'), await a('SPUBLISH y 2')]).toEqual([':0', ':1'])
  for (const one of subscribers)
    expect([await one.next(), await one.next()]).toEqual(['*3 $12 sunsubscribe $1 x :1', '*3 $8 smessage $1 y $1 2'])
})

test('without a cluster port and forwarding, a former leader keeps its connections and answers MOVED', async () => {
  const site = await ServedShards.start({ a: 2 }, () => ({ cluster: { writes: 'reject' } }))
  const ask = await connect(site.member('a'))
  expect(await ask('SET x 1')).toBe('+OK')
  await site.handOver('a')
  expect(await ask('SET x 2')).toBe(`-MOVED 16287 127.0.0.1:${site.member('a', 2).port}`)
})
