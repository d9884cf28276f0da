// A peer that accepts connections and says nothing delays no other. The time limits of these tests never end.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer, isIP, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import { Client } from '../../../../server/client/client.ts'
import { DiscoveryRounds } from '../../../../server/cluster/member/membership/discovery-rounds.ts'
import { Gateway } from '../../../../server/cluster/shards/etcd/gateway.ts'
import { connectToFirst } from '../../../../server/tooling/connection/shards.ts'
import { FakeServer } from '../../support/fake-server.ts'
import { turnEnvironment } from '../../support/turns.ts'
import { Site } from '../support/site.ts'
import {
  atEnd,
  bareServer,
  identityOf,
  isConnected,
  memberOf,
  otherLoopback,
  transportOf
} from '../support/transports.ts'

const silent = async (): Promise<string> => `127.0.0.1:${await bareServer((socket) => socket.resume())}`

async function fakeMember(role: string, answer: (name: string | undefined) => string): Promise<FakeServer> {
  const hello = `%2\r\n+proto\r\n:3\r\n+role\r\n+${role}\r\n`
  const fake = await FakeServer.listen(({ words: [name] }) =>
    name === 'HELLO' ? hello : name === 'CLIENT' ? '+OK\r\n' : answer(name)
  )
  atEnd(() => fake.close())
  return fake
}

async function clientOf(addresses: string[]): Promise<Client> {
  const client = await Client.connect({ addresses, poolSize: 1, environment: turnEnvironment })
  atEnd(() => client.close())
  return client
}

test('a client connects past silent addresses', async () => {
  const { port } = await fakeMember('master', () => '$1\r\nv\r\n')
  const client = await clientOf([await silent(), await silent(), `127.0.0.1:${port}`])
  expect(await client.get('k')).toBe('v')
})

test('a client leaves a silent leader once another member leads', async () => {
  const former = await silent()
  const follower = await fakeMember('replica', () => `-REDIRECT ${former}\r\n`)
  const leader = await fakeMember('master', () => '$1\r\nv\r\n')
  const client = await clientOf([`127.0.0.1:${follower.port}`, `127.0.0.1:${leader.port}`])
  expect(await client.get('k')).toBe('v')
  expect(follower.lines).toContain('GET k')
})

test('the command line leaves a silent member for a substitute, whose connection stays open', async () => {
  const others = await Promise.all(['follower', 'leader'].map((role) => fakeMember('master', () => `+${role}\r\n`)))
  const ports = [await bareServer((socket) => socket.resume()), ...others.map(({ port }) => port)]
  const { target, wire } = await connectToFirst(
    ports.map((port) => ({ host: '127.0.0.1', port })),
    async (one) => String(await one.call('ROLE')),
    (role) => role === 'leader'
  )
  atEnd(() => wire.close())
  expect([target.port, String(await wire.call('ROLE'))]).toEqual([ports[2], 'leader'])
})

test('a request to etcd moves on from stalled TLS handshakes, and is sent once', async () => {
  const paths: unknown[] = []
  const etcd = createServer((request, response) => {
    paths.push(request.url)
    response.end('{"header":{}}')
  }).listen(0, '127.0.0.1')
  await once(etcd, 'listening')
  const working = `http://127.0.0.1:${(etcd.address() as AddressInfo).port}`
  const endpoints = [`https://${await silent()}`, `https://${await silent()}`, working]
  const gateway = new Gateway({ endpoints, prefix: '/' }, turnEnvironment)
  atEnd(() => {
    gateway.close()
    etcd.close()
  })
  for (const path of ['kv/txn', 'kv/range']) await gateway.send({ path, body: {} })
  expect(paths).toEqual(['/v3/maintenance/status', '/v3/kv/txn', '/v3/kv/range'])
})

test('a round of discovery requests ends without the silent address', async () => {
  const site = await Site.ofThree()
  const { transport } = await transportOf(9, 'new', { identity: identityOf(memberOf(9, '2'), '') })
  const rounds = new DiscoveryRounds(transport, turnEnvironment)
  const addresses = [await silent(), `127.0.0.1:${site.ports[1]}`]
  for (const _ of [1, 2]) expect(await rounds.ask(addresses, {})).toMatchObject([{ peer: { name: '1' } }])
})

test('a member is reached although the first address of its name accepts connections and says nothing', async () => {
  const b = await transportOf(2, 'b')
  const { port } = b.transport.address
  const stalled: Socket[] = []
  const stalling = createTcpServer((socket) => stalled.push(socket.on('error', () => {}))).listen(port, otherLoopback)
  await once(stalling, 'listening')
  atEnd(() => {
    for (const socket of stalled) socket.destroy()
    stalling.close()
  })
  const found = [otherLoopback, '127.0.0.1'].map((address) => ({ address, family: isIP(address) }))
  const a = await transportOf(1, 'a', {
    insecure: true,
    limits: { handshakeMs: 200 },
    lookup: (_, __, callback) => callback(null, found)
  })
  a.transport.become(identityOf(a.member), [a.member, memberOf(2, 'b', port, 'b.example')])
  b.transport.become(identityOf(b.member), [a.member, b.member])
  await a.seen.until(() => isConnected(a.transport, 1))
  expect(stalled.length).toBeGreaterThan(0)
})
