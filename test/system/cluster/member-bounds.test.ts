// Tests the bounds of a cluster: the size of log entries, the bytes that are not committed, and full disks.
import { afterEach, describe, expect, test, vi } from 'vitest'
import native from '#native'
import type { Member } from '../../../lib/member/member.ts'
import type { ClusterMember } from '../../../server/cluster/member/member.ts'
import { writeDecision } from '../../../server/core/store/decisions.ts'
import type { StoreOperation } from '../../../server/core/store/store.ts'
import { WriteLock } from '../../../server/core/store/write-lock.ts'
import { Members, type MembersOptions } from '../../server/cluster/support/members.ts'
import { connectTo } from '../../server/support/ask.ts'
import { served } from '../../server/support/served.ts'
import { seedOf } from '../../support/campaign.ts'
import { noiseBytes } from '../../support/layouts.ts'

const MiB = 1 << 20
let members: Members
afterEach(async () => {
  await members.close()
  expect(members.failures).toEqual([])
})

async function start(count: number, options: MembersOptions = {}): Promise<ClusterMember> {
  members = await Members.start(count, seedOf('member bounds'), options)
  return members.elected()
}

const memberOf = (id: number) => members.node(id).member as Member
const put = (key: string, value: Buffer): StoreOperation[] => [{ type: 'put', key: Buffer.from(key), value }]
const outcomeOf = (write: Promise<unknown>): Promise<string> =>
  write.then(
    () => 'done',
    (error: { code: string }) => error.code
  )

test.each(['writes', 'decisions'])('%s are grouped up to 8 MiB, and a larger one is not split', async (kind) => {
  const leader = await start(1)
  const append = vi.spyOn(memberOf(1).log, 'append')
  const one = put('key', Buffer.alloc(3 * MiB))
  const writes = [one, one, one, [...one, ...one, ...one], one]
  await Promise.all(
    writes.map((write) => (kind === 'writes' ? leader.write(write) : leader.decide(writeDecision(write))))
  )
  expect(append.mock.calls.flat(2).map(({ operations }) => operations)).toEqual([2, 1, 3, 1])
})

/** Nothing is committed until the returned function is called. */
function holdSyncs(): () => void {
  const { log } = memberOf(1)
  const sync = log.sync.bind(log)
  let resume = () => {}
  const stuck = new Promise<void>((resolve) => {
    resume = resolve
  })
  log.sync = () => stuck.then(sync)
  return resume
}

test('one long entry does not count toward the 64 MiB, but a second one does', async () => {
  let nowMs = 0
  const leader = await start(1, { nowMs: () => nowMs })
  const resume = holdSyncs()
  const writes: Promise<string>[] = []
  for (const bytes of [70 * MiB, 1, 65 * MiB, 1]) {
    writes.push(outcomeOf(leader.write(put('key', Buffer.alloc(bytes)))))
    await members.pass(3)
    nowMs += 2_000
    members.tick()
  }
  resume()
  expect(await Promise.all(writes)).toEqual(['done', 'done', 'done', 'BUSY'])
})

test('above 64 MiB that are not committed, writes wait in their order and fail with BUSY after 2 s', async () => {
  let nowMs = 0
  const leader = await start(1, { nowMs: () => nowMs })
  const resume = holdSyncs()
  const value = Buffer.alloc(32 * MiB)
  const writes = ['exempt', 'a', 'b', 'late'].map((key) => outcomeOf(leader.write(put(key, value))))
  await members.pass(3)
  nowMs = 1
  for (const text of ['first', 'second']) writes.push(outcomeOf(leader.write(put('key', Buffer.from(text)))))
  nowMs = 2_000
  await writes[3]
  resume()
  expect(await Promise.all(writes)).toEqual(['done', 'done', 'done', 'BUSY', 'done', 'done'])
  expect((await leader.getMany([Buffer.from('late'), Buffer.from('key')])).map(String)).toEqual(['undefined', 'second'])
})

test.each([
  [1_999, 'done'],
  [2_000, 'BUSY']
])('conditional and expiring writes above 64 MiB wait in their order; after %i ms: %s', async (waitMs, outcome) => {
  let nowMs = 0
  const leader = await start(1, { nowMs: () => nowMs })
  const resume = holdSyncs()
  const append = vi.spyOn(memberOf(1).log, 'append')
  const [key, value] = [Buffer.from('key'), Buffer.alloc(32 * MiB)]
  const writes = [
    leader.write([{ type: 'put', key, value, expiresAt: 2 ** 50 }]),
    leader.decide(writeDecision(put('key', value))),
    leader.decide(writeDecision(put('key', value))),
    leader.decide(writeDecision(put('key', Buffer.from('postponed'))))
  ].map(outcomeOf)
  await members.until(() => append.mock.calls.length > 0)
  nowMs = waitMs
  members.tick()
  writes.push(outcomeOf(leader.write(put('key', Buffer.from('last')))))
  const proposed = append.mock.calls.length
  resume()
  expect([proposed, ...(await Promise.all(writes))]).toEqual([2, 'done', 'done', 'done', outcome, 'done'])
  expect(String(await leader.getMany([key]))).toBe('last')
})

const large = Buffer.alloc(32 * MiB)

test.each<[string, (leader: ClusterMember) => Promise<unknown>]>([
  [
    'writes with an expiry',
    (leader) => leader.write([{ type: 'put', key: large.subarray(0, 1), value: large, expiresAt: 2 ** 50 }])
  ],
  ['decisions', (leader) => leader.decide(writeDecision(put('key', large)))],
  ['writes behind a decision', (leader) => leader.write(put('key', large))]
])('%s count toward the 64 MiB while they wait for an earlier batch', async (_, write) => {
  let nowMs = 0
  const leader = await start(1, { nowMs: () => nowMs })
  const resume = holdSyncs()
  const append = vi.spyOn(memberOf(1).log, 'append')
  const small = [leader.write(put('small', Buffer.from('v')))]
  await members.until(() => append.mock.calls.length > 0)
  small.push(leader.decide({ keys: [], decide: () => undefined }))
  const writes = [1, 2, 3].map(() => outcomeOf(write(leader)))
  nowMs = 2_000
  members.tick()
  resume()
  await Promise.all(small)
  expect([...(await Promise.all(writes)), await outcomeOf(write(leader))]).toEqual(['done', 'done', 'BUSY', 'done'])
})

test('writes that wait for a lock count toward the 64 MiB, and do not hold back its owner', async () => {
  let nowMs = 0
  const leader = await start(1, { nowMs: () => nowMs })
  const lock = new WriteLock()
  await leader.decide({ keys: [], decide: () => undefined, lock })
  const writes = [1, 2, 3].map(() => outcomeOf(leader.write(put('key', large))))
  await leader.decide({ ...writeDecision(put('owner', Buffer.from('v'))), lock })
  nowMs = 2_000
  members.tick()
  lock.release()
  expect(await Promise.all(writes)).toEqual(['done', 'done', 'BUSY'])
})

test.each([
  ['SET k VALUE EX 60'],
  ['SET k VALUE NX'],
  ['APPEND k VALUE'],
  ['MULTI', 'SET k VALUE', 'EXEC'],
  ['EVAL return(1) 0 VALUE'],
  ['VARVE.ONCE SESSION 1 1 SET k VALUE'],
  ['CONFIG SET notify-keyspace-events KA', 'SET k VALUE'],
  ['HELLO 3', 'CLIENT TRACKING ON NOLOOP', 'SET k VALUE']
])('the decision of a command has the size of its arguments: %s', async (...lines) => {
  const leader = await start(1)
  const ask = await connectTo((await served({ store: leader })).address)
  const session = (await ask('VARVE.SESSION OPEN')).split(' ')[1] as string
  const decide = vi.spyOn(leader, 'decide')
  for (const line of lines) await ask(line.replace('SESSION', session).replace('VALUE', 'v'.repeat(10_000)))
  expect(decide.mock.lastCall?.[0].bytes).toBeGreaterThanOrEqual(10_000)
})

describe('full disks', () => {
  const engine = { memtableBytes: 256 << 10, tableBytes: 256 << 10, limits: { diskReserveBytes: 256 << 10 } }
  let written = 0

  /** Repeats a write that meets a change of the leader. */
  async function write(operations = put(`key ${written++}`, noiseBytes(written, 4_000))): Promise<string> {
    for (;;) {
      const outcome = await outcomeOf((await members.elected()).write(operations))
      if (outcome === 'done' || outcome === 'VARVE_DISK_FULL') return outcome
    }
  }

  /** Leaves no free byte on these disks, as another program would, and writes until the members have noticed. */
  async function fill(...ids: number[]): Promise<void> {
    for (const id of ids) native.memoryCapacity(members.node(id).fs, 1)
    await write()
    await members.until(() => ids.every((id) => memberOf(id).refusal !== undefined))
  }

  async function expectHealed(): Promise<void> {
    for (const { id, fs } of members.nodes) {
      native.memoryCapacity(fs, 1_000 * MiB)
      await memberOf(id).database.resume()
    }
    while ((await write()) !== 'done');
    const { lastIndex } = (await members.elected()).raftStatus
    await members.until(() => members.nodes.every(({ id }) => memberOf(id).applied.index >= lastIndex))
    const counts = await Promise.all(members.nodes.map(({ id }) => memberOf(id).database.count()))
    expect(new Set(counts).size).toBe(1)
  }

  test('a full leader hands over, falls behind without stopping, and catches up when it has room', async () => {
    const { id } = (await start(3, { engine })).raftStatus
    await fill(id)
    await members.until(() => members.leader !== undefined && members.leader.id !== id)
    for (let done = 0; done < 200;) if ((await write()) === 'done') done++
    expect(memberOf(id).log.lastIndex).toBeLessThan(100)
    await expectHealed()
  })

  /** Disks that are not full, but too small for `long`. */
  async function startWithSmall(ids: (leader: number) => number[]): Promise<Map<number, number>> {
    const free = new Map<number, number>()
    const leader = await start(3, { engine, freeBytes: (id) => free.get(id) })
    for (const id of ids(leader.raftStatus.id)) {
      native.memoryCapacity(members.node(id).fs, 4 * MiB)
      free.set(id, 3 * MiB)
    }
    return free
  }
  const long = put('long', Buffer.alloc(5 * MiB))

  test('the leader refuses a record that is longer than its free space, and takes shorter ones', async () => {
    await startWithSmall(() => [1, 2, 3])
    expect([await write(long), await write()]).toEqual(['VARVE_DISK_FULL', 'done'])
  })

  test.each(['writes', 'decisions'])('of the %s of one batch, only those without room are refused', async (kind) => {
    await startWithSmall(() => [1, 2, 3])
    const leader = await members.elected()
    await leader.write(put('old', Buffer.from('v')))
    const del: StoreOperation[] = [{ type: 'del', key: Buffer.from('old') }]
    const writes = [put('before', Buffer.from('v')), long, del, put('long', large), put('after', Buffer.from('v'))]
    const outcomes = writes.map((one) =>
      outcomeOf(kind === 'writes' ? leader.write(one) : leader.decide(writeDecision(one)))
    )
    expect(await Promise.all(outcomes)).toEqual(['done', 'VARVE_DISK_FULL', 'done', 'VARVE_DISK_FULL', 'done'])
    const values = await leader.getMany(['before', 'long', 'old', 'after'].map((key) => Buffer.from(key)))
    expect(values.map((value) => value?.length)).toEqual([1, undefined, undefined, 1])
  })

  test('the leader refuses a record for which no follower has room', async () => {
    await startWithSmall((leader) => [1, 2, 3].filter((id) => id !== leader))
    await members.pass(31)
    expect([await write(long), await write()]).toEqual(['VARVE_DISK_FULL', 'done'])
  })

  test('a follower without room for a record gets it once it has room', async () => {
    const free = await startWithSmall((leader) => [(leader % 3) + 1])
    expect([await write(long), await write()]).toEqual(['done', 'done'])
    free.clear()
    await expectHealed()
  })

  test.each(['both followers', 'all members'])('if %s are full, puts are refused and deletes go on', async (which) => {
    const { id } = (await start(3, { engine })).raftStatus
    await fill(...[1, 2, 3].filter((other) => which === 'all members' || other !== id))
    while ((await write()) === 'done');
    const outcomes = await Promise.all([write(), write([{ type: 'deleteRange', range: {} }])])
    expect(outcomes[1]).toBe('done')
    expect(await (await members.elected()).database.count()).toBe(0)
    await expectHealed()
  })
})
