// Tests members with a slow or failing disk, and the removal of expired data.
import { afterEach, expect, test, vi } from 'vitest'
import native from '#native'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { StoreError, type StoreOperation } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { noiseBytes } from '../../../support/layouts.ts'
import { Members, type MembersOptions } from '../support/members.ts'

const seed = seedOf('member disks')
const open: Members[] = []
afterEach(async () => {
  for (const each of open.splice(0)) await each.close()
})

async function start(options: MembersOptions = {}) {
  const members = await Members.start(3, seed, options)
  open.push(members)
  const leader = await members.elected()
  return { members, leader, node: members.node(leader.raftStatus.id) }
}

const put = (key: string, value: string, expiresAt?: number): StoreOperation => ({
  type: 'put',
  key: Buffer.from(key),
  value: Buffer.from(value),
  ...(expiresAt === undefined ? {} : { expiresAt })
})
const read = async (store: ClusterMember, key: string) => (await store.getMany([Buffer.from(key)])).map(String)[0]
const codeOf = (error: unknown): string => (error instanceof StoreError ? error.code : String(error))
const syncOperations = 4

/** Returns a leader other than the previous one. */
const next = async (members: Members, before: ClusterMember): Promise<ClusterMember> => {
  await members.until(() => members.leader !== undefined && members.leader.store !== before)
  return members.leader?.store as ClusterMember
}

test('a leader transfers leadership once its disk has hung for two seconds', async () => {
  const { members, leader, node } = await start()
  await leader.write([put('k', 'before')])
  const log = node.member?.log as NonNullable<typeof node.member>['log']
  const sync = log.sync.bind(log)
  let letGo = () => {}
  const stuck = new Promise<void>((resolve) => {
    letGo = resolve
  })
  log.sync = async () => {
    await stuck
    await sync()
  }
  const begun = members.ticks
  const { term } = leader.raftStatus
  // The others have the entry and it is committed; only the caller does not learn that.
  const asked = leader.write([put('k', 'during')]).then(() => 'done', codeOf)
  const successor = await next(members, leader)
  expect(await asked).toBe('OUTCOME_UNKNOWN')
  expect(successor.raftStatus.term).toBe(term + 1)
  expect(members.ticks - begun).toBeLessThan(80 + 15)
  expect(await read(successor, 'k')).toBe('during')
  await successor.write([put('k', 'after')])
  letGo()
  expect(await read(leader, 'k')).toBe('after')
  expect(members.failures).toEqual([])
})

test('a leader with a shorter disk delay continues to lead', async () => {
  const { members, leader, node } = await start()
  const log = node.member?.log as NonNullable<typeof node.member>['log']
  const sync = log.sync.bind(log)
  log.sync = async () => {
    await members.pass(10)
    await sync()
  }
  for (let i = 0; i < 4; i++) await leader.write([put('k', `${i}`)])
  expect(members.leader?.store).toBe(leader)
})

test('a member stops after a failed sync, and the others continue', async () => {
  const { members, leader, node } = await start()
  await leader.write([put('k', 'before')])
  native.memoryFaults(node.fs, { atCall: 1, forever: true, operations: syncOperations })
  const asked = leader.write([put('k', 'during')]).then(() => 'done', codeOf)
  const successor = await next(members, leader)
  expect(await asked).toBe('OUTCOME_UNKNOWN')
  expect(members.failures).toHaveLength(1)
  expect(await leader.write([put('k', 'late')]).catch(codeOf)).toBe('NO_LEADER')
  expect(await read(leader, 'k').catch((error: unknown) => error)).toBe(members.failures[0])
  expect(['before', 'during']).toContain(await read(successor, 'k'))
  await successor.write([put('k', 'after')])
  expect(await read(successor, 'k')).toBe('after')
  native.memoryFaults(node.fs, null)
})

test('expired data are removed on all members without further writes', async () => {
  // Only the compaction that the engine starts itself removes the data; the time of the cluster advances at intervals.
  const { members, leader } = await start({
    engine: { memtableBytes: 64 << 10, tableBytes: 64 << 10, compression: 'none' }
  })
  const expiresAt = members.wallMs + 20_000
  const keys = 2_000
  for (let at = 0; at < keys; at += 100) {
    const batch = Array.from({ length: 100 }, (_, i) => put(`key ${at + i}`, 'v'.repeat(100), expiresAt))
    await leader.write(batch)
  }
  const tableBytes = () =>
    members.nodes.map(({ member }) => {
      const pinned = member?.pin()
      pinned?.unpin()
      return pinned?.version.levels.flat().reduce((sum, { fileBytes }) => sum + fileBytes, 0) ?? 0
    })
  for (const { member } of members.nodes) await member?.flush()
  for (const bytes of tableBytes()) expect(bytes).toBeGreaterThan(keys * 100)
  const { lastIndex } = leader.raftStatus
  for (let second = 0; second < 200 && tableBytes().some((bytes) => bytes > 10_000); second++) {
    members.jump(975)
    await members.pass(1)
  }
  for (const bytes of tableBytes()) expect(bytes).toBeLessThan(10_000)
  expect(leader.raftStatus.lastIndex - lastIndex).toBeGreaterThan(0)
  expect(leader.raftStatus.lastIndex - lastIndex).toBeLessThanOrEqual(4)
  expect(members.failures).toEqual([])
})

test('a follower that is down does not fill the disks of the others, and returns with a snapshot', async () => {
  const limits = { diskReserveBytes: 64 << 10 }
  const { members, leader, node } = await start({ engine: { memtableBytes: 64 << 10, tableBytes: 64 << 10, limits } })
  const capacityBytes = 3 << 20
  for (const { fs } of members.nodes) native.memoryCapacity(fs, capacityBytes)
  const follower = members.nodes.find(({ id }) => id !== node.id) as (typeof members.nodes)[number]
  await members.down(follower)
  // More than the capacity of the disks, over ten keys.
  const valueBytes = 3_500
  const count = Math.ceil((1.5 * capacityBytes) / valueBytes)
  for (let at = 0; at < count; at++) {
    const value = `${at}`.padEnd(valueBytes, 'v')
    await leader.write([put(`k${at % 10}`, value)])
  }
  expect(members.failures).toEqual([])
  for (const { member } of members.nodes)
    if (member !== follower.member) expect(member?.database.stats().log.bytes).toBeLessThan(capacityBytes / 4)
  expect(members.installed).toEqual([])
  const { lastIndex } = (await members.elected()).raftStatus
  await members.up(follower)
  await members.until(() => (follower.member?.applied.index ?? 0) >= lastIndex)
  await members.until(() => members.installed.length === 1)
  const last = count - 1
  expect(Number.parseInt((await read(follower.store as ClusterMember, `k${last % 10}`)) as string, 10)).toBe(last)
})

test('a follower takes the room for a long record from a snapshot that it sends', async () => {
  let shortId = 0
  const { members, leader, node } = await start({ freeBytes: (id) => (id === shortId ? 4e6 : undefined) })
  const follower = members.node((node.id % 3) + 1)
  const member = follower.member as NonNullable<typeof follower.member>
  const write = async (bytes: number) => {
    await leader.write([{ type: 'put', key: Buffer.from('k'), value: Buffer.from(noiseBytes(1, bytes)) }])
    await members.until(() => member.applied.index === leader.raftStatus.commit)
  }
  await write(3e6)
  await member.flush()
  const pin = member.pinForCopy(() => {
    shortId = 0
  })
  await write(1)
  await member.database.compact()
  shortId = follower.id
  vi.spyOn(member, 'allocatedLogBytes', 'get').mockReturnValue(0)
  await write(2.5e6)
  expect(pin.state().hasGivenWay).toBe(true)
})

test('the statistics show for how long a sync has waited for the disk', async () => {
  const { members, leader, node } = await start()
  await leader.write([put('k', 'v')])
  await members.pass(10)
  const pendingMs = (): number => leader.engineStats().log.syncPendingMs
  expect(pendingMs()).toBe(0)
  const synced = node.member?.log.sync()
  members.jump(7_000)
  expect(pendingMs()).toBe(7_000)
  await synced
  expect(pendingMs()).toBe(0)
})

const failingReads = { atCall: 1, forever: true, operations: 2 }

test.each([false, true])(
  'a member that cannot read the entries to apply stops only if that lasts (%s)',
  async (lasts) => {
    const { members, leader, node } = await start()
    const follower = members.node((node.id % 3) + 1)
    await leader.write([put('k', 'logged')])
    await read(members.store(follower.id), 'k')
    await members.down(follower)
    await members.up(follower)
    native.memoryFaults(follower.fs, failingReads)
    await members.pass(20)
    expect(members.failures).toEqual([])
    if (lasts) await members.until(() => members.failures.length > 0)
    native.memoryFaults(follower.fs, null)
    if (!lasts) expect(await read(members.store(follower.id), 'k')).toBe('logged')
  }
)

test('a leader sends entries that it could not read at first', async () => {
  const { members, leader, node } = await start()
  const behind = members.node((node.id % 3) + 1)
  await members.down(behind)
  await leader.write([put('k', 'logged')])
  // A restart empties the cache of recent entries.
  const others = members.nodes.filter((one) => one !== behind)
  for (const one of others) await members.down(one)
  for (const one of others) await members.up(one)
  const { fs } = members.node((await members.elected()).raftStatus.id)
  native.memoryFaults(fs, failingReads)
  await members.up(behind)
  await members.until(() => native.memoryCalls(fs) >= 3)
  native.memoryFaults(fs, null)
  expect([await read(members.store(behind.id), 'k'), members.failures]).toEqual(['logged', []])
})

test('the listeners of system records are called again after a failed read', async () => {
  const { members, leader, node } = await start({ engine: { blockCacheBytes: 0 } })
  const follower = members.node((node.id % 3) + 1)
  const { records } = members.store(follower.id)
  await leader.records.put('user:ada', {})
  await records.list('user:')
  await follower.member?.flush()
  let users: number | 'unread' | undefined
  records.onChange?.(() => {
    try {
      users = records.listApplied?.('user:').length
    } catch {
      users = 'unread'
    }
  })
  native.memoryFaults(follower.fs, failingReads)
  await leader.records.put('user:bob', {})
  await members.until(() => users === 'unread')
  native.memoryFaults(follower.fs, null)
  await members.until(() => users === 2)
  expect(members.failures).toEqual([])
})
