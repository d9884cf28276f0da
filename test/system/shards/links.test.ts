// The calls between shards, and the map that they keep up to date, with restarts and real timers.
import { randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { systemClock } from '../../../server/base/net/clock.ts'
import { shardOf } from '../../../server/base/topology/shards/map.ts'
import { certify } from '../../../server/cli/certificates/directory.ts'
import { Announcer } from '../../../server/cluster/shards/links/announcer.ts'
import type { ShardChannel } from '../../../server/cluster/transport/shards/shard-channel.ts'
import { type ServedMember, ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { connectTo } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'

const call = (from: ServedMember, to: ServedMember, name = 'map', bytes?: Buffer) =>
  from.shards.calls.call(to.shardId, name, { fields: {}, bytes })

test('calls and maps follow the leader, and a restart needs no other shard', async () => {
  const site = await ServedShards.start({ a: 1, b: 2 })
  const [a, first, second] = [site.member('a'), site.member('b', 1), site.member('b', 2)]
  for (const { shards, id } of site.group('b'))
    shards.calls.handle('who', async (_, from) => ({ fields: { id, from } }))
  for (const from of site.members)
    expect((await call(from, first, 'who')).fields).toEqual({ id: 1, from: from.shardId })
  await expect(call(a, first, 'what')).rejects.toThrow('does not accept the request what')

  await site.handOver('b')
  expect((await call(a, first, 'who')).fields).toMatchObject({ id: 2 })
  const [shardId, leaderId] = [second.shardId, second.view.ownId]
  await until(() => site.members.every(({ map }) => shardOf(map, shardId)?.leaderId === leaderId))
  await until(() => a.store.shard?.record?.map.shards.some((shard) => shard.leaderId === leaderId))

  await Promise.all(site.members.map((member) => member.stop()))
  await a.start()
  expect(shardOf(a.map, shardId)?.leaderId).toBe(leaderId)
  await expect(a.shards.calls.call(shardId, 'who', { fields: {} })).rejects.toThrow(/shard b cannot be.*ECONNREFUSED/)
})

test('only a shard has the timer of the links, and a call to itself has a time limit', async () => {
  using after = vi.spyOn(systemClock, 'after')
  using tick = vi.spyOn(Announcer.prototype, 'tick')
  const fire = (ms: number): void => {
    tick.mockClear()
    for (const [length, call] of after.mock.calls.splice(0)) if (length === ms) call()
  }
  const a = (await ServedShards.unsharded({ a: 1 })).member('a')
  fire(1_000)
  expect(tick).not.toHaveBeenCalled()
  await a.shards.found('a')
  await until(() => tick.mock.calls.length > 0)

  a.shards.calls.handle('hang', () => new Promise(() => {}))
  const hanging = call(a, a, 'hang')
  fire(5_000)
  await expect(hanging).rejects.toThrow('within 5 s')
})

test('long calls have a bounded queue of their own', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  const [a, b] = [site.member('a'), site.member('b')]
  let release = (): void => {}
  const released = new Promise<void>((resolve) => (release = resolve))
  b.shards.calls.handle('echo', (request) => released.then(() => request))
  const bytes = Buffer.alloc(33 << 20, randomBytes(1_001))
  const long = call(a, b, 'echo', bytes)
  await expect(call(a, b, 'echo', Buffer.of(1))).rejects.toThrow('Too many requests')
  expect((await call(a, b)).fields).toMatchObject({ map: { id: a.map.id } })
  release()
  expect(bytes.equals((await long).bytes as Buffer)).toBe(true)
})

test('other clusters, groups that were not added, and replaced groups are refused', async () => {
  const site = await ServedShards.unsharded({ a: 1, b: 1 })
  const [a, b] = [site.member('a'), site.member('b')]
  await a.shards.found('a')
  await b.shards.join('b', { ...a.map, id: 'other' })
  await expect(call(b, a)).rejects.toThrow('different sharded clusters')
  await b.shards.leave()
  await b.shards.join('b', a.map)
  await expect(call(b, a)).rejects.toThrow('has not been added yet')
  a.shards.learn(b.map)
  await call(b, a)

  const shards = b.map.shards.filter(({ name }) => name === 'b').map((own) => ({ ...own, stamp: [1, 0, 0] as const }))
  for (const member of [a, b]) member.shards.learn({ ...a.map, shards })
  await expect(call(b, a)).rejects.toThrow('A restored group has replaced shard b')
  expect(shardOf(b.map, b.shardId)?.stamp[0]).toBe(0)
})

test('with TLS, a leader that was added meanwhile gets through, and the certificate of a client does not', async () => {
  const certificates = scratch()
  const tlsOf = (holder: { member: string; hosts: string[] } | { client: string; hosts: [] }) => {
    const { file: cert, key, ca } = certify(certificates, { ...holder, days: 1 })
    return { cert, key, ca }
  }
  // These are valid only by the names of the members, which repeat between the shards.
  const ofMembers = ['1', '2'].map((member) => tlsOf({ member, hosts: [`member-${member}.invalid`] }))
  const site = await ServedShards.start({ a: 1, b: 1 }, ({ id, group }) => ({
    tls: { ...ofMembers[id - 1] },
    cluster: { election_timeout_ms: group === 'b' ? 5_000 : 500 }
  }))
  const a = site.member('a')
  await a.stop()
  const added = await site.addMember('b')
  await site.handOver('b')
  await a.start()
  await until(() => shardOf(a.map, added.shardId)?.leaderId === added.view.ownId)
  await until(() => call(added, a).catch(() => false))

  await a.stop()
  a.config = { ...a.config, tls: tlsOf({ client: 'ann', hosts: [] }) }
  await a.start()
  await expect(call(a, added)).rejects.toThrow(/could not be authenticated: the certificate is for .*ann/)
  await expect(call(added, a)).rejects.toThrow('certificate')
})

test('the messages behind a very long one reach another shard too', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  const [a, b] = [site.member('a'), site.member('b')]
  const [ask, listening] = [await connectTo({ port: a.port }), await connectTo({ port: b.port })]
  await listening('SUBSCRIBE news')
  for (const words of [['MULTI'], ['PUBLISH', 'other', 'x'.repeat(33 * 2 ** 20)], ['PUBLISH news last'], ['EXEC']])
    await ask(...(words as [string]))
  expect(await listening.next()).toContain('last')
})

test.each([0, 1])('a subscriber is disconnected if a message is lost after %i others', async (before) => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  const [a, b] = [site.member('a'), site.member('b')]
  const [ask, listening] = [await connectTo({ port: a.port }), await connectTo({ port: b.port })]
  await listening('SUBSCRIBE news')
  if (before > 0) await Promise.all([ask('PUBLISH news first'), listening.next()])
  const channel = b.serving.served.node?.shardChannel as ShardChannel
  const { host } = channel
  channel.close()
  await ask('PUBLISH news lost')
  await until(() => a.serving.server.cluster?.relayed?.dropped)
  channel.host = host
  await expect(listening.next()).rejects.toThrow('the connection ended')
})

test('a call does not wait for a silent leader once another one is known', async () => {
  const site = await ServedShards.start({ a: 1, b: 2 })
  const [a, b] = [site.member('a'), site.member('b')]
  b.shards.calls.handle('hang', () => site.handOver('b').then(() => new Promise(() => {})))
  // The bytes raise the time limit of the call to 21 s.
  await expect(call(a, b, 'hang', Buffer.alloc(16e6))).rejects.toThrow('It has lost the lead')
})

test('followers learn that a shard is down, and a shard that was down learns of a new one', async () => {
  const site = await ServedShards.unsharded({ a: 2, b: 1, c: 1 })
  const [a, b, c] = [site.member('a'), site.member('b'), site.member('c')]
  await a.shards.found('a')
  await site.add('b', 'a')
  const { shardId } = b
  await b.stop()
  await site.add('c', 'a')
  await until(() => !site.member('a', 2).shards.isReachable(shardId))
  expect(a.logged.join()).toMatch(/a shard cannot be reached.*ECONNREFUSED/)
  await b.start()
  await site.agreed()
  await call(c, b)
  await until(() => a.shards.isReachable(shardId))
})
