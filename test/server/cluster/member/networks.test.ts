// Members that are far apart, and networks that lose large messages.
import { expect, test } from 'vitest'
import type { PeerMessage } from '../../../../server/cluster/raft/types.ts'
import { seedOf } from '../../../support/campaign.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { Members, type MembersOptions } from '../support/members.ts'
import { ServedMembers } from '../support/served-members.ts'

const seed = seedOf('member networks')
const second = 40

async function start(options: MembersOptions) {
  const members = await Members.start(3, seed, options)
  atEnd(() => members.close())
  await members.elected()
  await members.pass(3 * second)
  return members
}

const put = (members: Members, id: number, bytes: number) =>
  members.store(id).write([{ type: 'put', key: Buffer.from('k'), value: Buffer.alloc(bytes, 1) }])
const termOf = (members: Members) => Math.max(...members.nodes.map(({ store }) => store?.raftStatus.term ?? 0))

/** Tells the appends that carry the entry after the leader's present last one. */
function carriesNext(members: Members) {
  const { lastIndex, term } = members.store(1).raftStatus
  return (message: PeerMessage) =>
    message.kind === 'append' && message.entries.some((entry) => entry.index === lastIndex + 1 && entry.term === term)
}

test('a leader whose entries are lost steps down, and the others go on', async () => {
  let isLarge = (_: PeerMessage) => false
  const members = await start({ isLost: (message) => isLarge(message) })
  isLarge = carriesNext(members)
  await expect(put(members, 1, 4_000)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await members.until(() => members.leader !== undefined)
  expect(members.leader?.id).not.toBe(1)
  await put(members, members.leader?.id as number, 1)
})

test.each(['a slow link', 'one follower that receives nothing, beside a slow one', 'slow disks'])(
  'a leader stays with %s',
  async (cause) => {
    let isLate = (_: PeerMessage) => false
    let syncMs = 0
    let bytes = 0
    const members = await start({
      isLost: (message) => isLate(message),
      syncMs: (id) => (id === 1 ? 0 : syncMs),
      onTick: () => {
        bytes += 200
      },
      receivedBytes: (id) => (cause === 'a slow link' || (cause !== 'slow disks' && id === 2) ? bytes : 0)
    })
    const term = termOf(members)
    if (cause === 'slow disks') syncMs = Number.POSITIVE_INFINITY
    else isLate = carriesNext(members)
    const written = put(members, 1, 4_000)
    await members.pass(10 * second)
    syncMs = 0
    isLate = () => false
    await written
    expect(termOf(members)).toBe(term)
  }
)

test('a follower that was unreachable gets a large entry once, although its answers take long', async () => {
  let [isLarge, copies, delay] = [(_: PeerMessage) => false, 0, 0]
  const members = await start({
    isLost(message) {
      if (message.to === 3 && isLarge(message)) copies++
      return false
    },
    // Heartbeats are answered all the time, so their answers go on arriving while the entry travels.
    delayTicks: (from, to) => (from === 3 || to === 3 ? delay : 0)
  })
  delay = 6
  await members.pass(second)
  isLarge = carriesNext(members)
  members.store(1).unreachable(3)
  await put(members, 1, 100_000)
  await members.until(() => members.store(3).raftStatus.commit === members.store(1).raftStatus.commit)
  expect(copies).toBe(1)
})

test('distant members elect a successor in the first attempt', async () => {
  let delay = 0
  const members = await start({ delayTicks: () => delay })
  delay = 4
  await members.pass(3 * second)
  const term = termOf(members)
  members.isolate(1)
  await members.pass(delay + 2)
  for (const id of [2, 3]) members.store(id).lost(1)
  await members.until(() => (members.leader?.id ?? 1) !== 1)
  expect([members.leader?.id, termOf(members)]).toEqual([2, term + 1])
})

test.each([4, 5])('a near member waits for a distant one that learns of the loss %i ticks later', async (lateTicks) => {
  let delay = 0
  const members = await start({ delayTicks: (from, to) => (from === 2 || to === 2 ? delay : 0) })
  delay = 4
  await members.pass(3 * second)
  const term = termOf(members)
  members.isolate(1)
  await members.pass(delay + 2)
  members.store(3).lost(1)
  await members.pass(lateTicks)
  members.store(2).lost(1)
  await members.until(() => (members.leader?.id ?? 1) !== 1)
  expect([members.leader?.id, termOf(members)]).toEqual([2, term + 1])
})

test('a transfer without a name chooses the near member', async () => {
  const group = await ServedMembers.start(seed, { delayTicks: (from, to) => (from === 2 || to === 2 ? 2 : 0) })
  expect(await group.view(1).transferLeadership()).toBe('3')
})

test('a leader stays with a slow link on which the reports of the followers are late', async () => {
  let isLate = (_: PeerMessage) => false
  let bytes = 0
  const members = await start({ isLost: (message) => isLate(message), receivedBytes: () => bytes })
  const term = termOf(members)
  isLate = carriesNext(members)
  const written = put(members, 1, 4_000)
  await members.pass(second)
  for (const id of [2, 3]) members.muted.add(id)
  await members.pass(4 * second)
  bytes = 1e6
  members.muted.clear()
  await members.pass(second)
  isLate = () => false
  await written
  expect(termOf(members)).toBe(term)
})
