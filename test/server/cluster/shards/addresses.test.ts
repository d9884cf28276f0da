// Other servers at the addresses that the map has for the clients of a shard.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { mergeMaps } from '../../../../server/base/topology/shards/map.ts'
import { Displacements } from '../../../../server/cluster/shards/addresses/displacements.ts'
import { probeIdentity } from '../../../../server/cluster/shards/addresses/identity-probe.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { connectTo } from '../../support/ask.ts'
import { makeCertificates } from '../../support/certificates.ts'
import { type ServedMember, ServedShards, until } from './support/served-shards.ts'

const ask = async ({ port }: ServedMember, line: string) => (await connectTo({ port }))(line)

/** Answers the requests of each connection with these replies, and then closes it. */
async function answering(replies: readonly string[], port = 0) {
  const server = createServer((socket) => {
    const left = [...replies]
    socket
      .on('error', () => {})
      .on('data', () => (left.length > 0 ? socket.write(`${left.shift()}\r\n`) : socket.end()))
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const close = () => new Promise((resolve) => server.close(resolve))
  atEnd(close)
  return { port: (server.address() as { port: number }).port, close }
}

const unknownCommand = "-ERR unknown command 'VARVE.SHARDS', with args beginning with: 'BELONGS'"

test.each([
  ['the shard', [':1'], 'shard'],
  ['another varve', [':0'], 'stranger'],
  ['Redis', [unknownCommand], 'stranger'],
  ['a server that accepts everything', ['+OK'], 'stranger'],
  ['a server that demands a login', ['-NOAUTH Authentication required.'], 'unclear'],
  ['a connection to itself', ['*1\r\n$12\r\nVARVE.SHARDS'], 'unclear'],
  ['a server whose reply has no end', [`$${2 ** 29}\r\n${'x'.repeat(5 * 2 ** 20)}`], 'unclear'],
  ['a server without room for clients', ['-ERR max number of clients reached'], 'unclear'],
  ['a proxy without a server', [], 'unclear']
])('the probe of %s', async (_, replies, finding) => {
  const { port } = await answering(replies)
  const address = { host: '127.0.0.1', port, tls: false, mapId: 'cluster', shardId: 'b' }
  expect(await probeIdentity(address, { certificates: undefined, signal: new AbortController().signal })).toBe(finding)
})

test('the probe needs neither a login nor the CA, and finds a server with other TLS settings', async () => {
  const { ca, first } = makeCertificates(scratch())
  const tls = { ca: ca.cert, cert: first.cert, key: first.key, client_auth: true }
  const site = await ServedShards.start({ a: 1 }, () => ({ tls, auth: { password: 'of the shard' } }))
  const { port, map, shardId } = site.member('a')
  const own = { host: '127.0.0.1', port, tls: true, mapId: map.id, shardId }
  const certificates = { cert: readFileSync(first.cert), key: readFileSync(first.key) }
  const plain = await answering([unknownCommand])
  const probe = (change: object) =>
    probeIdentity({ ...own, ...change }, { certificates, signal: new AbortController().signal })
  const changes = [{}, { shardId: 'other' }, { mapId: 'fork', tls: false }, { port: plain.port }]
  // A probe can run out of time on a busy machine.
  await expect.poll(() => Promise.all(changes.map(probe))).toEqual(['shard', 'stranger', 'stranger', 'stranger'])
})

test('a probe of a silent server ends when the member stops', async () => {
  const stopping = new AbortController()
  let connections = 0
  const server = createServer((socket) => {
    connections++
    socket.on('error', () => {}).on('data', () => stopping.abort())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as { port: number }
  const address = { host: '127.0.0.1', port, tls: false, mapId: 'cluster', shardId: 'b' }
  expect(await probeIdentity(address, { certificates: undefined, signal: stopping.signal })).toBe('unclear')
  await once(server.close(), 'close')
  expect(connections).toBe(1)
})

test('a member probes an address once at a time, and neither itself nor the loopback address of another machine', () => {
  const members = [
    ['own', 'one', 'one:9100'],
    ['in another container', '127.0.0.1', 'two:9100'],
    ['on this machine', '127.0.0.1', 'one:9101'],
    ['all on loopback', 'localhost', '[::1]:9100'],
    ['on another machine', 'three', 'three:9100']
  ].map(([id = '', host = '', peer = ''], port) => ({
    id,
    name: id,
    host,
    port,
    peer: [peer],
    tls: false,
    isOnline: false
  }))
  const timers = new Set<() => void>()
  const probed: unknown[] = []
  const displacements = new Displacements({
    links: {
      map: { id: 'cluster', shards: [{ members }] } as never,
      onChange: () => () => {},
      outOfContact: () => members
    },
    own: () => members[0],
    probe: ({ port }) => new Promise(() => probed.push(members[port]?.id)),
    clock: { after: (_: number, call: () => void) => timers.add(call) && (() => timers.delete(call)) } as never,
    log: { error() {} }
  })
  for (let tick = 0; tick < 3; tick++) for (const call of [...timers]) if (timers.delete(call)) call()
  expect(probed).toEqual(['on this machine', 'all on loopback', 'on another machine'])
  displacements.close()
  expect(timers.size).toBe(0)
})

const portsOf = (member: ServedMember): number[] => [member.port, member.serving.server.cluster?.ports.own ?? 0]

/** The requests whose replies name one of these ports. */
async function naming(member: ServedMember, ports: readonly number[]): Promise<string[]> {
  const lines = ['GET x', 'CLUSTER SLOTS', 'CLUSTER SHARDS', 'CLUSTER NODES', 'VARVE.SHARDS MAP']
  const replies = await Promise.all(lines.map((line) => ask(member, line)))
  return lines.filter((_, i) => new RegExp(`[: ](${ports.join('|')})\\b`).test(replies[i] ?? ''))
}

test('no client is sent to another server at the address of a shard, for as long as that answers', async () => {
  const site = await ServedShards.start({ a: 1, b: 1, c: 1 })
  await site.move('a', 'b', [[16_000, 16_383]])
  const [a, b, c] = [site.member('a'), site.member('b'), site.member('c')]
  const [{ map }, ofB, ofC] = [a, portsOf(b), portsOf(c)]
  await Promise.all([b.stop(), c.stop()])
  expect(await naming(a, ofB)).toHaveLength(5)

  const other = await ServedShards.start({ d: 1 }, () => ({ auth: { password: 'of another cluster' } }))
  const d = other.member('d')
  await d.stop()
  d.config = { ...d.config, server: { cluster_port: b.port } }
  await d.start()
  await expect.poll(() => naming(a, ofB)).toEqual([])
  expect(await ask(a, 'GET x')).toBe('-CLUSTERDOWN Hash slot not served')
  expect(await naming(a, ofC)).toContain('CLUSTER NODES')
  expect(a.logged.join()).toContain('another server answers at the address of a shard')
  // A group that is added or rejoins gets this map, and must not spread the gap.
  const told = await ask(a, 'VARVE.SHARDS MAP')
  expect(mergeMaps(map, JSON.parse(told.slice(told.indexOf('{'))).map)).toEqual(map)

  await d.stop()
  await expect.poll(() => naming(a, ofB)).toHaveLength(5)
})

test('a displaced member is left out by its own shard, and by the followers of another', { tags: 'long' }, async () => {
  const site = await ServedShards.start({ a: 2, b: 3 })
  await site.move('a', 'b', [[16_000, 16_383]])
  const [lost, leader] = [site.member('b', 3), site.member('b')]
  const [ofLost, ofLeader] = [portsOf(lost), portsOf(leader)]
  await lost.stop()
  const redis = await answering([unknownCommand], lost.port)
  for (const member of site.running) await expect.poll(() => naming(member, ofLost)).toEqual([])
  expect(await naming(site.member('a', 2), ofLeader)).toHaveLength(5)
  await redis.close()
  await lost.start()
  await until(async () => (await naming(site.member('a', 2), ofLost)).includes('CLUSTER SLOTS'))

  await Promise.all([leader.stop(), lost.stop()])
  await answering([unknownCommand], ofLeader[1])
  for (const member of site.running) await expect.poll(() => naming(member, ofLeader)).toEqual([])
})
