// Tests that the ownership of a member is that of the state which it reads or writes.
import { expect, test } from 'vitest'
import { needsRequests } from '../../../../../server/core/store/signals.ts'
import { noise } from '../../../../support/layouts.ts'
import { atEnd } from '../../../support/served.ts'
import { Members } from '../../support/members.ts'
import { oneShard, recordAt } from './support.ts'

const set = { source: Buffer.from('{b}v'), spans: Uint32Array.of(0, 3, 3, 1), from: 0, count: 1 }

async function start() {
  const members = await Members.start(3, 1, { engine: { memtableBytes: 16 << 10 } })
  atEnd(() => members.close())
  const leader = await members.elected()
  await leader.shard.change(() => recordAt('copying'))
  return { members, leader }
}

test('a write meets a fence that is only in its batch, or only proposed', async () => {
  const { members, leader } = await start()
  const fence = () => leader.shard.change(() => recordAt('fenced'))
  const outcomes = await Promise.allSettled([leader.putZeroCopy(set), fence(), leader.putZeroCopy(set)])
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected'])
  await leader.shard.change(() => recordAt('copying'))
  members.isolate(1)
  const lost = fence().catch(() => 'lost')
  await members.pass(1)
  // Full batches do not wait for the one before them.
  await expect(leader.putZeroCopy({ ...set, source: Buffer.alloc(300_000, '{b}v') })).rejects.toBe(needsRequests)
  let step: string | undefined
  leader
    .decide({
      keys: [],
      count: 1_000,
      decide: ({ workspace }) => (step = leader.shard.recordIn(workspace)?.move?.step)
    })
    .catch(() => {})
  expect([step, leader.shard.record?.move?.step]).toEqual(['fenced', 'copying'])
  expect(await lost).toBe('lost')
  await members.until(() => (members.leader?.id ?? 1) !== 1 && members.leader?.store?.leadership.isReady === true)
  members.mend()
  await leader.refresh()
  members.leader?.store?.transferLeader(1)
  await members.until(() => leader.leadership.isReady)
  await leader.putZeroCopy(set)
})

test('the record follows a snapshot, a restart and the repair of a table', async () => {
  const { members, leader } = await start()
  const node = members.node(2)
  const steps = async () => {
    const { shard, reads } = members.store(2)
    await reads.barrier()
    return [shard.record?.move?.step, shard.recordIn(reads.latest())?.move?.step]
  }
  const pinned = await leader.reads.pin()
  members.isolate(2)
  await leader.shard.change(() => recordAt('fenced'))
  expect(leader.shard.recordIn(pinned)?.move?.step).toBe('copying')
  pinned.close()
  for (let i = 0; i < 10; i++)
    await leader.write([{ type: 'put', key: Buffer.from(`${i}`), value: Buffer.from(noise(`${i}`, 20_000)) }])
  await members.cutLog(members.node(1), members.store(2).raftStatus.lastIndex + 2)
  members.mend()
  await members.until(() => members.installed.length > 0)
  expect(await steps()).toEqual(['fenced', 'fenced'])
  await members.down(node)
  await members.up(node)
  expect(members.store(2).shard.record?.move?.step).toBe('fenced')
  await members.loseTable(node)
  await leader.shard.change(() => recordAt('cleaning'))
  await members.up(node)
  expect(await steps()).toEqual(['cleaning', 'cleaning'])
  expect(members.repaired).toBe(1)
  await leader.shard.change(() => undefined)
  expect(await steps()).toEqual([undefined, undefined])
})

test('a shard serves nothing if its record is damaged or newer', async () => {
  const { leader, ask } = await oneShard()
  const good = recordAt('fenced')
  for (const record of [
    7,
    { ...good, formatVersion: 2 },
    { ...good, owned: [{}] },
    { ...good, move: { ...good.move, step: 'new' } }
  ]) {
    await leader.records.put('shard', record)
    for (const line of ['GET a', 'SET a 1', 'DBSIZE', 'KEYS *', 'FLUSHALL', 'PAGE a b PIN'])
      for (const id of [1, 2])
        expect(await ask(id, line), line).toMatch(/^-CLUSTERDOWN This member cannot read the record/)
    await expect(leader.shard.change(() => good)).rejects.toThrow('Upgrade varve')
  }
})
