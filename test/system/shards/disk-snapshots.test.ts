// The table of docs/backup/disk-snapshots.md, and its procedures. The disks are those of shard b.
import { cpSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { shardOf } from '../../../server/topology/shards/map.ts'
import { leads } from '../../../server/topology/view.ts'
import { ServedMember, ServedShards, until } from '../../server/shards/support/served-shards.ts'
import { connectTo } from '../../server/support/ask.ts'
import { isLong } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { needsEtcd } from './support/shards.ts'
import { changeAt, etcdOfTest, shardsAt } from './support/with-etcd.ts'

type Group = readonly ServedMember[]

const ages = ['empty', 'before add', 'before a move', 'before elections', 'current'] as const
type Age = (typeof ages)[number]
/** The slot of the key x, which b gives to a. b keeps that of y. */
const given = [[16_287, 16_287]] as const

const ask = async ({ port }: ServedMember, line: string) => (await connectTo({ port }))(line)
const directoryOf = ({ config }: ServedMember): string => String(config.storage?.data_dir)
const portOf = ({ serving, port }: ServedMember): number => serving.server.cluster?.ports.own ?? port
const recordOf = ({ store }: ServedMember) => store.shard?.record
const stop = (group: Group) => Promise.all(group.map((member) => member.stop()))

/** Resolves with the leader. */
async function start(group: Group): Promise<ServedMember> {
  await Promise.all(group.map((member) => member.start()))
  await until(() => group.some(({ view }) => leads(view)))
  return group.find(({ view }) => leads(view)) as ServedMember
}

async function snapshot(group: Group): Promise<string[]> {
  await stop(group)
  const disks = group.map(() => scratch())
  for (const [at, member] of group.entries()) cpSync(directoryOf(member), disks[at] as string, { recursive: true })
  await start(group)
  return disks
}

/** The members from the index `newFrom` on get new ports. */
async function onDisks(group: Group, disks: readonly string[], newFrom: number): Promise<[ServedMember, ...Group]> {
  const copies: ServedMember[] = []
  for (const [at, { group: name, id, port, peerPort }] of group.entries())
    copies.push(new ServedMember(name, id, at < newFrom ? [port, peerPort] : await steadyPorts(2)))
  const peers = copies.map(({ peerPort }) => ({ host: '127.0.0.1', port: peerPort }))
  for (const [at, copy] of copies.entries()) {
    const storage = { data_dir: disks[at] ?? scratch() }
    copy.config = { ...group[at]?.config, storage, replication: { port: copy.peerPort }, peers }
  }
  atEnd(() => stop(copies))
  return copies as [ServedMember, ...Group]
}

async function history(age: Age, size = 1, endpoints?: string[]) {
  const site = await ServedShards.unsharded({ a: 1, b: size }, () =>
    endpoints ? { shards: { etcd_endpoints: endpoints } } : {}
  )
  const [a, b] = [site.member('a'), site.group('b')]
  let disks = age === 'before add' ? await snapshot(b) : []
  await ask(a, 'MSET x old {x}gone old y old')
  await a.shards.found('a')
  await site.add('b', 'a')
  await site.move('a', 'b', [[8_192, 16_383]])
  if (age === 'before a move') disks = await snapshot(b)
  await site.move('b', 'a', given)
  for (const line of ['SET x new', 'DEL {x}gone']) await ask(a, line)
  if (age === 'before elections' || age === 'current') disks = await snapshot(b)
  if (age === 'before elections') await stop(b).then(() => start(b))
  await site.agreed()
  return { site, a, b, disks }
}

async function expectOwner(owner: ServedMember, a: ServedMember): Promise<void> {
  await expect.poll(() => ask(a, 'GET y')).toBe(`-MOVED 12222 127.0.0.1:${portOf(owner)}`)
  await expect.poll(() => ask(owner, 'GET x')).toBe(`-MOVED 16287 127.0.0.1:${portOf(a)}`)
  expect([await ask(owner, 'GET y'), await ask(owner, 'KEYS *')]).toEqual(['$3 old', '*1 $1 y'])
}

async function expectSuspended(member: ServedMember, advice: string): Promise<void> {
  await until(() => recordOf(member)?.suspension)
  for (const line of ['GET y', 'SET y 1', 'GET b', 'KEYS *', 'FLUSHALL', 'PUBLISH news 1'])
    expect(await ask(member, line), line).toMatch(new RegExp(`^-CLUSTERDOWN .*${advice}`))
}

const cells = ages
  .flatMap((age) => ['the same', 'partly new', 'new'].map((addresses) => ({ age, addresses })))
  .flatMap((cell) => ['gone', 'running', 'returning'].map((original) => ({ ...cell, original })))
  .flatMap((cell) => ['the same', 'new', 'down'].map((etcd) => ({ ...cell, etcd })))
  // A running original has its ports.
  .filter(({ addresses, original }) => original !== 'running' || addresses === 'new')
const sample = ['before add,the same,returning,down', 'before a move,new,gone,new', 'current,new,running,the same']

describe.runIf(skipUnless(...needsEtcd))('with etcd', () => {
  test.each(cells.filter((cell) => isLong || sample.includes(String(Object.values(cell)))))(
    'disks $age, addresses $addresses, original $original, etcd $etcd',
    async ({ age, addresses, original, etcd }) => {
      const server = await etcdOfTest()
      const { site, a, b, disks } = await history(age, addresses === 'partly new' ? 3 : 1, server.endpoints)
      const copy = await onDisks(b, disks, addresses === 'new' ? 0 : 2)
      const redirect = `-MOVED 12222 127.0.0.1:${portOf(site.leader('b'))}`
      const hasRecord = age !== 'empty' && age !== 'before add'
      if (original !== 'running') await stop(b)
      if (etcd === 'down') await server.stop()
      if (etcd === 'new') {
        for (const one of [a, ...copy])
          one.config = { ...one.config, shards: { ...one.config.shards, etcd_prefix: '/new' } }
        if (addresses !== 'new') await a.stop().then(() => a.start())
      }
      if (addresses === 'new') {
        const leader = await start(copy)
        if (hasRecord) await expectSuspended(leader, 'shards claim')
        else expect(await ask(leader, 'VARVE.SHARDS MAP')).toBe('$-1')
        expect(await ask(a, 'GET y')).toBe(redirect)
        expect(await ask(leader, 'CLUSTER NODES')).not.toContain(`:${portOf(a)}@`)
        if (hasRecord && original === 'gone') await changeAt(leader, 'claim').then(() => expectOwner(leader, a))
      } else if (hasRecord) await expectOwner(await start(copy), a)
      else {
        const ends = copy.map((member) => member.start().then(() => member.ended))
        await expect(Promise.race(ends)).rejects.toThrow('varve shards rejoin')
      }
      if (original === 'returning') await stop(addresses === 'new' ? [] : copy).then(() => start(b))
      if (original !== 'gone') await expectOwner(site.leader('b'), a)
    }
  )

  test('forked copies form a cluster of their own, also in the etcd of the original', async () => {
    const { site, a, b, disks } = await history('current', 1, (await etcdOfTest()).endpoints)
    const [[copyA], [copyB]] = [await onDisks([a], await snapshot([a]), 0), await onDisks(b, disks, 0)]
    expect((await shardsAt(a, 'fork', 'test')).stderr).toContain('This group serves its shard')
    for (const copy of [copyA, copyB]) {
      await expectSuspended(await start([copy]), 'shards fork')
      expect((await shardsAt(copy, 'remove', 'b', '--wait', '0')).stderr).toContain('may be a copy')
      await changeAt(copy, 'fork', 'test')
    }
    expect((await shardsAt(copyA, 'fork', 'test')).stdout).toContain('is already')
    await expectOwner(copyB, copyA)
    await changeAt(copyA, 'remove', 'b')
    expect(await ask(copyA, 'GETSET y test')).toBe('$3 old')
    await expectOwner(site.leader('b'), a)
  })

  test('a disk from before init stops without etcd, and again when it is alone', async () => {
    const [closed] = await steadyPorts(1)
    const site = await ServedShards.unsharded({ a: 1, b: 1 })
    const a = site.member('a')
    await ask(a, 'SET x old')
    const [old] = await onDisks([a], await snapshot([a]), 1)
    old.config = { ...old.config, shards: { etcd_endpoints: [`http://127.0.0.1:${closed}`] } }
    await a.shards.found('a')
    await site.add('b', 'a')
    await a.stop()
    await expect(old.start().then(() => old.ended)).rejects.toThrow('from before it became a shard')
    await stop(site.members)
    await expect(old.start()).rejects.toThrow(/from before it became a shard.*shard\.lost/)
  })
})

test.each(['a move back', 'a claim'])('outdated slots are remembered, and %s deletes their keys', async (way) => {
  const { site, a, b, disks } = await history('before a move')
  const old = site.member('b')
  await old.stop()
  old.config = { ...old.config, storage: { data_dir: String(disks[0]) } }
  await expectOwner(await start(b), a)
  await stop(site.members)
  expect(await ask(await start(b), 'SET x 1')).toMatch(/^-MOVED/)
  await start([a])
  expect((await shardsAt(old, 'claim')).stderr).toMatch(/slots 16287.*--accept-loss/)
  if (way === 'a claim') await changeAt(old, 'claim', '--accept-loss')
  else
    await a.shards.moves.begin({
      id: 'back',
      sourceId: a.shardId,
      targetId: old.shardId,
      slots: given,
      bytesPerSecond: 2 ** 30
    })
  await until(() => !recordOf(old)?.outdated && site.members.every((member) => !recordOf(member)?.move))
  await site.move('a', 'b', given)
  expect(await ask(old, 'MGET x {x}gone')).toBe('*2 $3 new $-1')
})

test('a claim is refused beside the original, and suspends it for good when it returns', async () => {
  const { a, b, disks } = await history('current')
  const copy = await start(await onDisks(b, disks, 0))
  await expectSuspended(copy, 'shards claim')
  await expect.poll(async () => (await shardsAt(copy, 'claim', '--dry-run')).stderr).toContain('b is running at')
  await stop(b)
  await changeAt(copy, 'claim')
  await expectOwner(copy, a)
  await expectSuspended(await start(b), 'has replaced')
  await stop([a, copy, ...b])
  const original = await start(b)
  await expectSuspended(original, 'has replaced')
  expect((await shardsAt(original, 'claim')).stderr).toContain('has replaced')
})

test('the old disk of a removed shard is suspended', async () => {
  const { site, a, b, disks } = await history('current')
  await site.move('b', 'a', [
    [8_192, 16_286],
    [16_288, 16_383]
  ])
  await site.leader('b').shards.leave()
  await until(() => shardOf(a.map, site.leader('b').shardId) === undefined)
  await stop(b)
  await expectSuspended(await start(await onDisks(b, disks, 1)), 'was removed')
})

test.each(isLong ? [1, 3] : [1])('a group of %i needs no claim for new ports, but its copy does', async (size) => {
  const { a, b, disks } = await history('current', size)
  await stop(b)
  await expectSuspended(await start(await onDisks(b, disks, 0)), 'shards claim')
  await expectOwner(await start(await onDisks(b, b.map(directoryOf), 0)), a)
})
