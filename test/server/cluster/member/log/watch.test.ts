// Tests WATCH on servers of members with real storage: on every member, across changes of the leader and snapshots.
import { expect, test } from 'vitest'
import { newestClusterVersion } from '../../../../../lib/base/features.ts'
import { systemClock } from '../../../../../server/base/net/clock.ts'
import { peerMessageKindOf } from '../../../../../server/base/peers/messages.ts'
import type { ClusterMember } from '../../../../../server/cluster/member/member.ts'
import { memberListOf, storedOf } from '../../../../../server/cluster/member/membership/member-list.ts'
import { MemberView } from '../../../../../server/cluster/member/view.ts'
import { emptyMembership } from '../../../../../server/cluster/raft/membership.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { sampleInCi } from '../../../../support/ci-size.ts'
import { connectTo } from '../../../support/ask.ts'
import { atEnd, served } from '../../../support/served.ts'
import { isAborted, pipeline, watchCases, wrongCases } from '../../../support/watch-cases.ts'
import { Members } from '../../support/members.ts'

/** Member 1 leads at first. While `held.forwarded` is a list, forwarded requests wait in it. */
async function start() {
  const members = await Members.start(3, seedOf('watch'), { engine: { memtableBytes: 16 << 10 } })
  atEnd(() => members.close())
  await members.elected()
  const storeOf = (id: number) => members.node(id).store as ClusterMember
  const held: { forwarded?: (() => void)[] } = {}
  const memberList = [1, 2, 3].map((id) => ({
    id,
    name: String(id),
    addresses: { peer: [], client: [`member:${id}`] }
  }))
  const views: MemberView[] = memberList.map(({ id }) => {
    const store = storeOf(id)
    const view = new MemberView({
      clusterId: 'lakes',
      ownId: id,
      members: () => memberList,
      memberList: () => memberListOf(storedOf(emptyMembership, { members: memberList, version: newestClusterVersion })),
      status: () => store.raftStatus,
      applied: () => store.status().commitIndex,
      isConnected: () => true,
      lastLeader: () => store.raftStatus.leader,
      clock: systemClock,
      tls: false,
      successors: () => store.successors(),
      transfer: (to) => store.transferLeader(to),
      sendPeerMessage: (to, bytes) => {
        const message = Buffer.from(bytes)
        const deliver = () => views[to - 1]?.peerMessageReceived(id, message)
        if (held.forwarded !== undefined && peerMessageKindOf(message) === 'forward') held.forwarded.push(deliver)
        else setImmediate(deliver)
        return true
      }
    })
    store.cluster = view
    return view
  })
  const servers = await Promise.all(memberList.map(({ id }) => served({ store: storeOf(id), forwardsWrites: true })))
  const changed = async (leader: number) => {
    await members.until(() => memberList.every(({ id }) => storeOf(id).raftStatus.leader === leader))
    for (const view of views) view.changed()
  }
  await changed(1)
  const transfer = async (to: number) => {
    await storeOf(to).refresh()
    const transferred = views[(members.leader?.id ?? 0) - 1]?.transferLeadership(String(to))
    await changed(to)
    await transferred
  }
  const connect = (id: number) => connectTo({ port: servers[id - 1]?.address.port ?? 0 })
  return { members, storeOf, connect, transfer, held }
}

test.each(
  sampleInCi(
    [
      ['the leader', 1, 'SET done 1'],
      ['a follower', 2, 'SET done 1'],
      ['a follower, with a script,', 2, 'EVAL return(1) 0']
    ],
    3
  )
)('a transaction on %s is aborted by changes, and only by them', async (_where, id, request) => {
  const { connect } = await start()
  expect(await wrongCases(watchCases, [await connect(id), await connect(1)], { request })).toEqual([])
})

test('a change of the leader neither hides a change nor is one', async () => {
  const { members, connect, transfer } = await start()
  const cases = [true, false].map((isChange) => ({ between: isChange ? 'SET w 1; DEL w' : 'SET v 1', isChange }))
  const meanwhile = () => transfer(((members.leader?.id ?? 0) % 3) + 1)
  const clients = [await connect(1), await connect(2)] as const
  expect(await wrongCases([...cases, ...cases, ...cases], clients, { meanwhile })).toEqual([])
})

test.each([
  ['SET w 1; DEL w', true],
  ['SELECT 1; SET w 1; SWAPDB 0 1; SWAPDB 0 1', true],
  ['SET v 1; SELECT 1; SET w 1', false]
])('the leader checks what happens while EXEC travels to it: %s', async (lines, isChange) => {
  const { members, connect, held } = await start()
  const watcher = await connect(2)
  await watcher('WATCH w')
  const forwarded: (() => void)[] = []
  held.forwarded = forwarded
  const aborted = isAborted(watcher)
  await expect.poll(() => forwarded.length, { interval: 1 }).toBe(1)
  await pipeline(await connect(1), lines)
  await members.pass(1)
  forwarded[0]?.()
  expect(await aborted).toBe(isChange)
})

test('a key that is created and expires has changed', async () => {
  const { members, connect } = await start()
  const [watcher, other] = [await connect(2), await connect(1)]
  await watcher('WATCH w')
  await other('SET w 1 PX 100')
  await members.pass(10)
  expect([await watcher('EXISTS w'), await isAborted(watcher)]).toEqual([':0', true])
})

test('a change that a member gets with a snapshot aborts the transaction', async () => {
  const { members, storeOf, connect } = await start()
  const [watcher, other] = [await connect(2), await connect(1)]
  await watcher('WATCH w')
  members.isolate(2)
  await pipeline(other, 'SET w 1; DEL w')
  for (let i = 0; i < 10; i++) await other(`SET filler${i}`, 'v'.repeat(20_000))
  await members.cutLog(members.node(1), storeOf(2).raftStatus.lastIndex + 1)
  members.mend()
  await members.until(() => members.installed.length > 0)
  expect(await isAborted(watcher)).toBe(true)
})
