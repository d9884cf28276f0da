// Tests members with a damaged table: they give no wrong answer, do not lead, and take the tables of the leader.
import { afterEach, expect, test } from 'vitest'
import native from '#native'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { PinnedDatabase, readEntries } from '../../../../server/core/store/reading.ts'
import type { StoreOperation } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { noise } from '../../../support/layouts.ts'
import { Members } from '../support/members.ts'

const seed = seedOf('damaged tables')
const open: Members[] = []
afterEach(async () => {
  for (const each of open.splice(0)) await each.close()
})

const count = 500
const keyOf = (i: number): string => `key ${String(i).padStart(4, '0')}`
const put = (key: string, value: string): StoreOperation => ({
  type: 'put',
  key: Buffer.from(key),
  value: Buffer.from(value)
})
const keys = Array.from({ length: count }, (_, i) => Buffer.from(keyOf(i)))
const expected = keys.map((key) => noise(`${key}`, 200))
const valuesOf = async (store: ClusterMember): Promise<string[]> => (await store.getMany(keys)).map(String)

/** Three members with the same entries in tables. */
async function start() {
  const engine = { memtableBytes: 64 << 10 }
  const members = await Members.start(3, seed, { engine })
  open.push(members)
  const leader = await members.elected()
  for (let at = 0; at < count; at += 50)
    await leader.write(keys.slice(at, at + 50).map((key, i) => put(`${key}`, expected[at + i] as string)))
  const node = members.node(leader.raftStatus.id)
  const follower = members.nodes.find(({ id }) => id !== node.id) as typeof node
  // Nothing is read before the damage, so that no block is in the cache.
  const { lastIndex } = leader.raftStatus
  await members.until(() => members.nodes.every(({ member }) => (member?.applied.index ?? 0) >= lastIndex))
  for (const { member } of members.nodes) {
    await member?.flush()
    // A running compaction could replace the table that will be damaged.
    await member?.database.drain()
  }
  return { members, leader, node, follower }
}

test('a follower that meets a damaged block answers after it has taken the tables of the leader', async () => {
  const { members, leader, follower } = await start()
  members.damageTable(follower)
  const store = follower.store as ClusterMember
  const reading = valuesOf(store)
  // Writes go on meanwhile.
  for (let i = 0; i < 20; i++) await leader.write([put(`later ${i}`, `${i}`)])
  expect(await reading).toEqual(expected)
  await members.until(() => members.repaired === 1)
  expect(members.damages).toEqual([`damaged ${follower.id}`, 'repaired'])
  expect(store.isDamaged).toBe(false)
  expect(String((await store.getMany([Buffer.from('later 19')]))[0])).toBe('19')
  // The entries after the received tables are still in its log, and it can lead.
  await members.until(() => {
    // An attempt ends after an election timeout.
    members.leader?.store?.transferLeader(follower.id)
    return store.leadership.isReady
  })
  expect(await valuesOf(store)).toEqual(expected)
  expect(members.failures).toEqual([])
})

test('a leader that meets a damaged block hands over, and does not lead before its tables are replaced', async () => {
  const { members, leader, node } = await start()
  members.damageTable(node)
  const reading = valuesOf(leader)
  await members.until(() => members.leader !== undefined && members.leader.id !== node.id)
  expect(await reading).toEqual(expected)
  await members.until(() => members.repaired === 1)
  expect(members.failures).toEqual([])
})

test('a member starts although a table is missing, votes, and answers nothing before it has the tables', async () => {
  const { members, node, follower } = await start()
  await members.loseTable(follower)
  // Without the third member, the damaged one is needed for every commit and for elections.
  const third = members.nodes.find(({ id }) => id !== node.id && id !== follower.id) as typeof node
  await members.down(third)
  members.cut(node.id, follower.id)
  await members.up(follower)
  const store = follower.store as ClusterMember
  expect(store.isDamaged).toBe(true)
  let isAnswered = false
  const reading = valuesOf(store).then((values) => {
    isAnswered = true
    return values
  })
  await members.pass(61)
  expect([isAnswered, store.leadership.isLeader]).toEqual([false, false])
  members.mend()
  expect(await reading).toEqual(expected)
  await members.until(() => members.leader !== undefined)
  await members.leader?.store?.write([put('k', 'after')])
  expect(members.failures).toEqual([])
})

test('a scan that began before the repair sees the entries of a missing table', async () => {
  const { members, node, follower } = await start()
  await members.loseTable(follower)
  members.cut(node.id, follower.id)
  await members.up(follower)
  members.mend()
  const store = follower.store as ClusterMember
  // The member has applied everything, so nothing but the damage speaks against the view that is taken here.
  await members.until(() => store.status().commitIndex === members.leader?.store?.status().commitIndex)
  expect(store.isDamaged).toBe(true)
  for (const pinned of [store.pin(), new PinnedDatabase(store.readsAt({ reads: 'local' }))]) {
    const page = await pinned.page({}, { entriesMax: count, bytesMax: 1 << 20 })
    await pinned.close()
    expect(page.map(([, value]) => `${value}`)).toEqual(expected)
  }
})

test('a scan that meets a damaged block answers from the tables of the leader', async () => {
  const { members, follower } = await start()
  members.damageTable(follower)
  const pinned = (follower.store as ClusterMember).pin()
  const page = await pinned.page({}, { entriesMax: count, bytesMax: 1 << 20 })
  await pinned.close()
  expect(page.map(([, value]) => `${value}`)).toEqual(expected)
})

test('a view reads entries from the tables of the leader if it meets a damaged block first', async () => {
  const { members, follower } = await start()
  members.damageTable(follower)
  const pinned = (follower.store as ClusterMember).pin()
  const entries = await pinned.getEntries?.(keys)
  await pinned.close()
  expect(entries?.map((entry) => `${entry?.value}`)).toEqual(expected)
})

test('a local read of entries with their expiry waits for the repair of a damaged block', async () => {
  const { members, follower } = await start()
  members.damageTable(follower)
  const entries = await readEntries((follower.store as ClusterMember).readsAt({ reads: 'local' }), keys)
  expect(entries.map((entry) => `${entry?.value}`)).toEqual(expected)
})

const ioError = { code: 'VARVE_IO_ERROR' }

test('a leader with a bad sector hands over, and takes the tables of its successor', async () => {
  const { members, leader, node } = await start()
  members.damageTable(node, 'bad sector')
  await expect(valuesOf(leader)).rejects.toMatchObject(ioError)
  await members.until(() => members.repaired === 1)
  expect(await valuesOf(leader)).toEqual(expected)
  expect([members.damages, members.failures]).toEqual([[`damaged ${node.id}`, 'repaired'], []])
})

test('a member keeps its tables through an outage of its disk', async () => {
  const { members, follower } = await start()
  const store = follower.store as ClusterMember
  native.memoryFaults(follower.fs, { atCall: 1, forever: true, operations: 2 })
  await expect(valuesOf(store)).rejects.toMatchObject(ioError)
  await members.pass(400)
  native.memoryFaults(follower.fs, null)
  expect(await valuesOf(store)).toEqual(expected)
  expect([members.damages, members.failures]).toEqual([[], []])
})

test('members with bad sectors go on serving if no intact one is there', async () => {
  const { members, leader, node, follower } = await start()
  await members.down(members.nodes.find((one) => one !== node && one !== follower) as typeof node)
  for (const one of [node, follower]) members.damageTable(one, 'bad sector')
  // The second member looks intact at first, so the leader withdraws, and has to return.
  members.cut(node.id, follower.id)
  const scan = async ({ member }: typeof node): Promise<void> => {
    await expect(member?.database.values().all()).rejects.toMatchObject(ioError)
  }
  await scan(node)
  await members.until(() => leader.isDamaged)
  await scan(follower)
  await members.until(() => !leader.isDamaged)
  members.mend()
  await (await members.elected()).write([put('k', 'after')])
  for (const { store } of [node, follower]) expect(`${await store?.getMany([Buffer.from('k')])}`).toBe('after')
  expect([members.repaired, members.failures]).toEqual([0, []])
})
