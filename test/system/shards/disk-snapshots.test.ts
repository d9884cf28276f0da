// The table of docs/backup/disk-snapshots.md, and its procedures. The disks are those of shard b.
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { startEtcd } from '../../../scripts/support/servers.mjs'
import { systemClock } from '../../../server/base/net/clock.ts'
import { type ShardMap, shardOf, slotsOfShard } from '../../../server/base/topology/shards/map.ts'
import { shardKey } from '../../../server/cluster/shards/controller/layout.ts'
import { Etcd } from '../../../server/cluster/shards/etcd/etcd.ts'
import { type ServedMember, until } from '../../server/cluster/shards/support/served-shards.ts'
import { isLong } from '../../support/campaign.ts'
import { atEnd, atEndOfFile } from '../../support/cleanup.ts'
import { scratchInMemory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import {
  afterHistory,
  ages,
  ask,
  configure,
  onDisks,
  onNewPorts,
  slotOfX,
  start,
  startWithoutTimeouts,
  stop
} from './support/disks.ts'
import { needsEtcd } from './support/shards.ts'
import { changeAt, shardsAt } from './support/with-etcd.ts'

beforeAll(startWithoutTimeouts)

const sizes = isLong ? [1, 3] : [1]
const portOf = ({ serving, port }: ServedMember): number => serving.server.cluster?.ports.own ?? port
const recordOf = ({ store }: ServedMember) => store.shard?.record
const etcdDown = async () => ({ shards: { etcd_endpoints: [`http://127.0.0.1:${await steadyPorts(1)}`] } })

async function expectOwner(owner: ServedMember, a: ServedMember): Promise<void> {
  await expect.poll(() => ask(a, 'GET y')).toBe(`-MOVED 12222 127.0.0.1:${portOf(owner)}`)
  await expect.poll(() => ask(owner, 'GET x')).toBe(`-MOVED 16287 127.0.0.1:${portOf(a)}`)
  await expect.poll(() => ask(owner, 'GET y')).toBe('$3 old')
  await expect.poll(() => ask(owner, 'KEYS *')).toBe('*1 $1 y')
}

async function expectSuspended(member: ServedMember, advice: string): Promise<void> {
  for (const line of ['GET y', 'SET y 1', 'GET b', 'KEYS *', 'FLUSHALL', 'PUBLISH news 1'])
    expect(await ask(member, line), line).toMatch(new RegExp(`^-CLUSTERDOWN .*${advice}`))
}

const cells = ages
  .flatMap((age) => ['the same', 'partly new', 'new'].map((addresses) => ({ age, addresses })))
  .flatMap((cell) => ['gone', 'running', 'returning'].map((original) => ({ ...cell, original })))
  .flatMap((cell) => ['the same', 'new', 'down'].map((etcd) => ({ ...cell, etcd })))
  // A running original has its ports.
  .filter(({ addresses, original }) => original !== 'running' || addresses === 'new')
const sample = ['before add,partly new,gone,the same', 'before a move,new,gone,new', 'current,new,running,the same']

describe.runIf(skipUnless(...needsEtcd))('with etcd', () => {
  let endpoints: string[]
  let prefixes = 0

  beforeAll(async () => {
    const server = await startEtcd(scratchInMemory())
    atEndOfFile(() => server.stop())
    endpoints = server.endpoints
  })

  /** The settings for an unused prefix, in which the shards of the map are registered. */
  async function etcdWith(map?: ShardMap) {
    const prefix = `/${++prefixes}/`
    const etcd = new Etcd({ endpoints, prefix }, systemClock)
    atEnd(() => etcd.close())
    const puts = map?.shards.map((shard) => ({ put: shardKey(map.id, shard.id), value: shard }))
    if (puts !== undefined) await expect.poll(() => etcd.transact([], puts)).toBeTruthy()
    return { shards: { etcd_endpoints: endpoints, etcd_prefix: prefix } }
  }

  test.each(cells.filter((cell) => isLong || sample.includes(String(Object.values(cell)))))(
    'disks $age, addresses $addresses, original $original, etcd $etcd',
    async ({ age, addresses, original, etcd }) => {
      const { site, a, b, map, disks } = await afterHistory(addresses === 'partly new' ? 3 : 1)
      const hasRecord = age !== 'empty' && age !== 'before add'
      // Of three members, the leader gets the new address, because the other shards do not call it there.
      const moved = addresses === 'the same' ? 0 : 1
      const copy = onDisks(await onNewPorts(b, moved), disks[age])
      configure([a, ...b, ...copy], await (etcd === 'down' ? etcdDown() : etcdWith(map)))
      if (etcd === 'new') configure(addresses === 'new' ? copy : [a, ...b, ...copy], await etcdWith())
      await start([a])
      if (original === 'running') await expectOwner(await start(b), a)
      if (addresses === 'new') {
        const redirect = await ask(a, 'GET y')
        const leader = await start(copy)
        if (hasRecord) await expectSuspended(leader, 'shards claim')
        else expect(await ask(leader, 'VARVE.SHARDS MAP')).toBe('$-1')
        expect(await ask(leader, 'CLUSTER NODES')).not.toContain(`:${portOf(a)}@`)
        expect(await ask(a, 'GET y')).toBe(redirect)
        if (hasRecord && original === 'gone') await changeAt(leader, 'claim').then(() => expectOwner(leader, a))
      } else if (hasRecord) {
        const leader = await start(copy)
        expect(await ask(leader, 'SET x stale')).toMatch(/^-MOVED/)
        await expectOwner(leader, a)
      } else {
        // This saves the time until the controller misses the shard, and registers it in the new etcd.
        if (etcd === 'new') vi.spyOn(a.shards, 'isReachable').mockReturnValue(false)
        const ends = copy.map((member) =>
          member
            .start()
            .then(() => member.ended)
            .catch(String)
        )
        for (const end of ends.slice(moved)) expect(await end).toContain('varve shards rejoin')
      }
      if (original === 'returning') await stop(addresses === 'new' ? [] : copy).then(() => start(b))
      if (original !== 'gone') await expectOwner(site.leader('b'), a)
    }
  )

  test('forked copies form a cluster of their own, also in the etcd of the original', async () => {
    const { a, b, map, disks, disksOfA } = await afterHistory()
    configure([a, ...b], await etcdWith(map))
    const [copyA] = onDisks(await onNewPorts([a]), disksOfA.current)
    const [copyB] = onDisks(await onNewPorts(b), disks.current)
    await Promise.all([start([a]), start(b)])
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
    await expectOwner(b[0], a)
  })

  test.each(sizes)('shards that all move find each other after their claims, with a group of %i', async (size) => {
    const { a, b, map, disks, disksOfA } = await afterHistory(size)
    configure([a, ...b], await etcdWith(map))
    const movedA = await start(onDisks(await onNewPorts([a]), disksOfA.current))
    const groupB = onDisks(await onNewPorts(b), disks.current)
    for (const leader of [movedA, await start(groupB)]) await changeAt(leader, 'claim')
    await expectOwner(groupB[0], movedA)
    await stop(groupB)
    await expectOwner(await start(groupB), movedA)
  })
})

test('a disk from before init stops without etcd, and again when it is alone', async () => {
  const { a, b, disksOfA } = await afterHistory()
  configure(onDisks([a], disksOfA.beforeInit), await etcdDown())
  await a.start()
  await Promise.all([start(b), expect(a.ended).rejects.toThrow('from before it became a shard')])
  await stop([a, ...b])
  await expect(a.start()).rejects.toThrow(/from before it became a shard.*shard\.lost/)
})

test.each(['a move back', 'a claim'])('outdated slots are remembered, and %s deletes their keys', async (way) => {
  const { site, a, b, disks } = await afterHistory()
  const [old] = onDisks(b, disks['before a move'])
  await start([a])
  await expectOwner(await start(b), a)
  await stop(site.members)
  expect(await ask(await start(b), 'SET x 1')).toMatch(/^-MOVED/)
  await start([a])
  expect((await shardsAt(old, 'claim')).stderr).toMatch(/slots 16287.*--accept-loss/)
  const order = { id: 'back', sourceId: a.shardId, targetId: old.shardId, slots: slotOfX, bytesPerSecond: 2 ** 30 }
  await (way === 'a claim' ? changeAt(old, 'claim', '--accept-loss') : a.shards.moves.begin(order))
  await until(() => !recordOf(old)?.outdated && site.members.every((member) => !recordOf(member)?.move))
  await site.move('a', 'b', slotOfX)
  expect(await ask(old, 'MGET x {x}gone')).toBe('*2 $3 new $-1')
})

test.each(sizes)('a claim is refused beside an original of %i, and suspends it when it returns', async (size) => {
  const { a, b, disks } = await afterHistory(size)
  await Promise.all([start([a]), start(b)])
  const copies = onDisks(await onNewPorts(b), disks.current)
  const copy = await start(copies)
  await expectSuspended(copy, 'shards claim')
  expect((await shardsAt(copy, 'claim')).stderr).toContain('b is running at')
  await stop(b)
  await changeAt(copy, 'claim')
  await expectOwner(copy, a)
  await expectSuspended(await start(b), 'has replaced')
  await stop([a, ...copies, ...b])
  const original = await start(b)
  await expectSuspended(original, 'has replaced')
  expect((await shardsAt(original, 'claim')).stderr).toContain('has replaced')
})

test('a copy that advertises the address of its original is suspended, and the original is not', async () => {
  const { a, b, disks } = await afterHistory()
  await Promise.all([start([a]), start(b)])
  const [copy] = onDisks(await onNewPorts(b), disks.current)
  configure([copy], { replication: { port: copy.peerPort, advertise: `127.0.0.1:${b[0].peerPort}` } })
  await expectSuspended(await start([copy]), 'may be a copy')
  expect((await shardsAt(copy, 'claim')).stderr).toContain('b is running at')
  await stop(b)
  await expectOwner(await start(b), a)
})

test('the old disk of a removed shard is suspended', async () => {
  const { site, a, b, disks } = await afterHistory()
  await start([a])
  const { shards, shardId } = await start(b)
  await site.move('b', 'a', slotsOfShard(a.map, shardId))
  await shards.leave()
  await until(() => shardOf(a.map, shardId) === undefined)
  await stop(b)
  await expectSuspended(await start(onDisks(b, disks.current)), 'was removed')
})

test.each(sizes)('a group of %i needs no claim for new ports, but its copy does', async (size) => {
  const { a, b, disks } = await afterHistory(size)
  await Promise.all([start([a]), start(b)])
  await stop(b)
  await expectSuspended(await start(onDisks(await onNewPorts(b), disks.current)), 'shards claim')
  await expectOwner(await start(await onNewPorts(b)), a)
})
