// Tests the log that members keep for each other, and what they report about one that is behind.
import { afterEach, expect, test } from 'vitest'
import type { Member } from '../../../../lib/member/member.ts'
import type { CatchUp } from '../../../../server/base/topology/catch-up.ts'
import { MemberStates } from '../../../../server/base/topology/member-states.ts'
import { CatchUps } from '../../../../server/cluster/member/catch-up/catch-ups.ts'
import type { Status } from '../../../../server/cluster/raft/types.ts'
import { Members } from '../support/members.ts'

const roundTicks = 40
const away = 3
let members: Members
let warnings: { by: number; of: number; catchUp: CatchUp }[]
afterEach(() => members.close())

async function start(logBytesMax?: number): Promise<void> {
  warnings = []
  const onObstacle = (by: number, of: number, catchUp: CatchUp) => void warnings.push({ by, of, catchUp })
  members = await Members.start(3, 1, { engine: { memtableBytes: 128 << 10 }, logBytesMax, onObstacle })
  await members.elected()
  await members.pass(roundTicks + 1)
}

const memberOf = (id: number) => members.node(id).member as Member

/** Writes 200 kB, which the members flush. */
async function write(): Promise<void> {
  const leader = await members.elected()
  for (let i = 0; i < 10; i++) await leader.write([{ type: 'put', key: Buffer.from('k'), value: Buffer.alloc(20_000) }])
  for (const { store, member } of members.nodes) if (store !== undefined) await member?.flush()
}

async function restart(id: number): Promise<void> {
  await members.down(members.node(id))
  await members.up(members.node(id))
}

/** The absent member reports a snapshot that ends at the present entry. */
function reportSnapshot() {
  const snapshot = { source: 2, index: memberOf(1).applied.index, bytes: 1_000_000 }
  return (receivedBytes: number, bytesPerSecond: number, to = [1, 2]): void => {
    const report = { applied: 0, firstIndex: 1, heldFrom: undefined, spooled: 0, bytesPerSecond }
    for (const id of to)
      members.store(id).catchUps.receive(away, { ...report, snapshot: { ...snapshot, receivedBytes } })
  }
}

async function checkKeptLog(writes: number): Promise<void> {
  await start()
  await members.down(members.node(away))
  const needed = memberOf(away).log.lastIndex + 1
  const put = { type: 'put', key: Buffer.from('k'), value: Buffer.alloc(100) } as const
  for (let i = 0; i < writes; i++) await members.store(1).write([put])
  for (const id of [1, 2]) {
    await members.pass(roundTicks)
    await write()
    await restart(id)
    await members.elected()
    await members.pass(6 * roundTicks)
  }
  await write()
  for (const id of [1, 2]) expect(memberOf(id).log.firstIndex).toBeLessThanOrEqual(needed)
  await members.up(members.node(away))
  await members.until(() => memberOf(away).applied.index === memberOf(1).applied.index)
  expect(members.installed).toEqual([])
}

test('every member keeps the log for an absent one, whoever restarts', () => checkKeptLog(10))

test('a follower keeps more entries for an absent member than for its own readers', { tags: 'long' }, () =>
  checkKeptLog(12_000)
)

test('the log for an absent member ends at the configured size', async () => {
  await start(300_000)
  await members.down(members.node(away))
  for (let i = 0; i < 4; i++) await write()
  for (const id of [1, 2]) expect(memberOf(id).database.stats().log.bytes).toBeLessThan(400_000)
})

test('the log after a snapshot exceeds that size, also on a member that restarts, until the transfer is given up', async () => {
  await start(100_000)
  await members.down(members.node(away))
  await write()
  const needed = memberOf(1).applied.index + 1
  reportSnapshot()(0, 0)
  for (let i = 0; i < 3; i++) await write()
  await restart(1)
  await members.elected()
  await members.pass(7 * roundTicks)
  await write()
  for (const id of [1, 2]) expect(memberOf(id).log.firstIndex).toBeLessThanOrEqual(needed)
  members.jump(300_000)
  await members.until(() => [1, 2].every((id) => memberOf(id).log.firstIndex > needed))
})

test.each([
  ['ends if it refuses every snapshot', true],
  ['lasts as long as one transfer', false]
])('the hold for a member that does not report %s', async (_, refuses) => {
  await start()
  let [nowMs, heldFrom] = [0, 0]
  const flushed = { index: 100 }
  const member = {
    ...{ flushed, applied: flushed, log: { firstIndex: 50, lastIndex: 100 }, keptEntriesMax: 1_000 },
    keepFrom: (_: number, from: number) => (heldFrom = from)
  } as unknown as Member
  const status = () => {
    const progress = [{ id: away, state: 'snapshot', match: 0, pendingSnapshot: refuses ? flushed.index : 100 }]
    return { ...members.store(1).raftStatus, progress } as unknown as Status
  }
  const catchUps = new CatchUps({
    member,
    states: new MemberStates(),
    status,
    nowMs: () => nowMs,
    send: () => {},
    onObstacle: () => {}
  })
  for (; nowMs < 400_000; nowMs += 1_000, flushed.index++) for (let i = 0; i < roundTicks; i++) catchUps.tick()
  expect(heldFrom).toBe(refuses ? 401 : 50)
})

test('a member applies the entries that it has stored while its leader is silent', async () => {
  await start()
  const { leader: from, term, commit: index } = members.store(away).raftStatus
  members.cut(from, away)
  await members.store(from).write([{ type: 'put', key: Buffer.from('k'), value: Buffer.from('v') }])
  const { log, applied } = memberOf(from)
  const append = { kind: 'append', to: away, from, term, index, logTerm: term, commit: applied.index } as const
  members.store(away).receiveLogged(append, log.read(index + 1, 1 << 20) ?? [])
  await members.until(() => memberOf(away).applied.index >= applied.index)
  expect(applied.index).toBeGreaterThan(index)
})

test('entries that a member has stored do not make it wait for a leader that is gone', async () => {
  await start()
  const { id: from, term } = (await members.elected()).raftStatus
  const others = [1, 2, 3].filter((id) => id !== from)
  const hasLeader = () => others.some((id) => members.store(id).raftStatus.role === 'leader')
  await members.down(members.node(from))
  for (let tick = 0; tick < 20 * roundTicks && !hasLeader(); tick++) {
    for (const to of others)
      members.store(to).receiveLogged({ kind: 'append', to, from, term, index: 0, logTerm: 0, commit: 0 }, [])
    await members.pass(1)
  }
  expect(hasLeader()).toBe(true)
})

test('all members show the progress of a snapshot, and the leader warns once if it is slower than the writes', async () => {
  await start()
  await members.down(members.node(away))
  const report = reportSnapshot()
  report(400_000, 200_000)
  expect(members.store(2).catchUps.of(away)).toMatchObject({
    snapshot: { source: '2', bytes: 1_000_000, receivedBytes: 400_000, remainingMs: 3_000 },
    obstacle: undefined
  })
  expect(members.store(1).catchUps.of(2)).toBeUndefined()
  for (let round = 1; round <= 12; round++) {
    await write()
    report(400_000 + 1_000 * round, 1_000)
    await members.pass(roundTicks)
  }
  expect(warnings).toMatchObject([{ by: 1, of: away, catchUp: { obstacle: 'rate', receiveBytesPerSecond: 1_000 } }])
  expect(warnings[0]?.catchUp.writeBytesPerSecond).toBeGreaterThan(10_000)
  expect(members.store(2).catchUps.of(away)?.obstacle).toBe('rate')
})
