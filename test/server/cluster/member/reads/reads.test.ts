// Tests the reads of a member: local reads with and without a bound, and lease reads.
import { afterEach, describe, expect, test } from 'vitest'
import type { ClusterMember } from '../../../../../server/cluster/member/member.ts'
import { PinnedDatabase, readEntries, readValues } from '../../../../../server/core/store/reading.ts'
import { type Reads, type Store, StoreError, type StoreOperation } from '../../../../../server/core/store/store.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { Members, type MembersOptions } from '../../support/members.ts'

const seed = seedOf('member reads')
let open: Members[] = []
afterEach(async () => {
  const members = open
  open = []
  for (const each of members) {
    await each.close()
    expect(each.failures).toEqual([])
  }
})

async function start(options: MembersOptions = {}) {
  const members = await Members.start(3, seed, options)
  open.push(members)
  const leader = await members.elected()
  const [follower] = members.nodes.filter(({ store }) => store !== leader)
  return { members, leader, leaderId: leader.raftStatus.id, follower: follower?.store as ClusterMember }
}

const key = Buffer.from('k')
const put = (value: string): StoreOperation => ({ type: 'put', key, value: Buffer.from(value) })
const read = async (from: Store | Reads) =>
  (await readValues('reads' in from ? from.reads : from, [key])).map(String)[0]
/** Undefined if the read has to wait. */
function readNow(reads: Reads): string | undefined {
  const barrier = reads.barrier()
  barrier?.catch(() => undefined)
  return barrier === undefined ? String(reads.latest().get(0, key, true)?.value) : undefined
}
const codeOf = (error: unknown): string => (error instanceof StoreError ? error.code : String(error))
const pageOf = async (reads: Reads) => {
  const view = new PinnedDatabase(reads)
  const page = await view.page({}, { entriesMax: 10, bytesMax: 1_000 })
  await view.close()
  return page.map(String)
}

describe('local reads', () => {
  test('return the applied state of this member, however old', async () => {
    const { members, leader, follower } = await start()
    const local = follower.readsAt({ reads: 'local' })
    await leader.write([put('old')])
    expect(await read(follower)).toBe('old')
    members.isolate(follower.raftStatus.id)
    await leader.write([put('new')])
    expect(readNow(local)).toBe('old')
    expect(await read(local)).toBe('old')
    expect((await readEntries(local, [key]))[0]?.value.toString()).toBe('old')
    expect(await pageOf(local)).toEqual(['k,old'])
    members.mend()
    expect(await read(follower)).toBe('new')
    expect(await read(local)).toBe('new')
  })

  test('with a bound ask the leader if the applied state may be older', async () => {
    const { members, leader, follower } = await start()
    const boundMs = 600_000
    const local = follower.readsAt({ reads: 'local', maxStalenessMs: boundMs })
    await leader.write([put('old')])
    // The age of the applied state is unknown, so the leader is asked.
    expect(readNow(local)).toBeUndefined()
    expect(await read(local)).toBe('old')
    expect(readNow(local)).toBe('old')
    members.isolate(follower.raftStatus.id)
    await leader.write([put('new')])
    members.jump(boundMs - 60_000)
    expect(readNow(local)).toBe('old')
    members.jump(60_001)
    expect(readNow(local)).toBeUndefined()
    const late = read(local).catch(codeOf)
    const page = pageOf(local).catch(codeOf)
    members.jump(2_000)
    expect(await late).toBe('NO_LEADER')
    expect(await page).toBe('NO_LEADER')
    members.mend()
    await members.until(() => follower.leadership.leader !== 0)
    expect(await read(local)).toBe('new')
    expect(readNow(local)).toBe('new')
  })

  test('ask the leader before the bound is reached', async () => {
    const { leader, follower, members } = await start()
    const local = follower.readsAt({ reads: 'local', maxStalenessMs: 600_000 })
    await leader.write([put('old')])
    expect(await read(local)).toBe('old')
    members.jump(400_000)
    expect(readNow(local)).toBe('old')
    await members.until(() => follower.stalenessMs < 300_000)
    members.jump(400_000)
    expect(readNow(local)).toBe('old')
  })

  test('of the leader see the writes that it has answered', async () => {
    const { leader, follower } = await start()
    expect(await follower.write([put('v')]).catch(codeOf)).toBe('NOT_LEADER')
    expect(await follower.decide({ keys: [], decide: () => 1 }).catch(codeOf)).toBe('NOT_LEADER')
    await leader.write([put('v')])
    expect(await read(leader.readsAt({ reads: 'local' }))).toBe('v')
  })
})

describe('lease reads', () => {
  test('are answered by a leader without a connection to its peers', async () => {
    const { members, leader, leaderId, follower } = await start({ reads: 'lease' })
    await leader.write([put('v')])
    expect(await read(follower)).toBe('v')
    // A lease begins with a round of heartbeats that a quorum has answered.
    await members.pass(4)
    members.isolate(leaderId)
    expect(await read(leader)).toBe('v')
    expect(leader.leadership.isLeader).toBe(true)
  })

  test('are not answered by a leader that was blocked until its lease expired, although it missed the ticks', async () => {
    const { members, leader, leaderId } = await start({ reads: 'lease' })
    await leader.write([put('old')])
    await members.pass(4)
    expect(await read(leader)).toBe('old')
    members.pause(leaderId)
    await members.until(() => members.leader !== undefined && members.leader.id !== leaderId)
    await members.leader?.store?.write([put('new')])
    expect(leader.leadership.isReady).toBe(true)
    members.resume(leaderId)
    expect(await read(leader)).toBe('new')
  })
})
