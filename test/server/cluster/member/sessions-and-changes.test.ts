// Tests client sessions and change feeds on members with real storage, through snapshots and changes of the leader.

import { expect, test } from 'vitest'
import { Client } from '../../../../server/client/index.ts'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { idleMsMax } from '../../../../server/core/services/sessions/record.ts'
import type { Position } from '../../../../server/core/store/change-log.ts'
import { seedOf } from '../../../support/campaign.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, served } from '../../support/served.ts'
import { Members, type MembersOptions } from '../support/members.ts'

async function start(options: MembersOptions = {}) {
  const members = await Members.start(3, seedOf('sessions and changes'), options)
  atEnd(() => members.close())
  const leader = await members.elected()
  const other = members.nodes.find(({ store }) => store !== leader)?.store as ClusterMember
  const handOver = async () => {
    await other.refresh()
    await members.until(() => {
      members.leader?.store?.transferLeader(other.raftStatus.id)
      return other.leadership.isReady
    })
  }
  /** `other` misses the writes, and gets them by a snapshot. */
  const bySnapshot = async (write: () => Promise<unknown>) => {
    const installed = members.installed.length
    members.isolate(other.raftStatus.id)
    await write()
    for (let i = 0; i < 10; i++) await leader.write([put(`filler${i}`, 'v'.repeat(20_000))])
    await members.cutLog(members.node(leader.raftStatus.id), other.raftStatus.lastIndex + 1)
    members.mend()
    await members.until(() => members.installed.length > installed)
  }
  return { members, leader, other, handOver, bySnapshot }
}

/** Within this time a leader logs an expiry that is due. */
const expiryTicks = 80
const small = { engine: { memtableBytes: 16 << 10 } }
const put = (key: string, value = '') => ({ type: 'put', key: Buffer.from(key), value: Buffer.from(value) }) as const
const askAt = async (store: ClusterMember) => connectTo((await served({ store })).address)
const changesAt = async ({ changeLog }: ClusterMember, database = 0) =>
  (await changeLog.page(0 as Position, { database, range: {}, countMax: 100 })).changes
const linesAt = async (store: ClusterMember, database = 0) =>
  (await changesAt(store, database)).map((change) => `${change.type} ${'key' in change ? change.key : ''}`)

test('a leader that got a session by a snapshot repeats its replies', async () => {
  const { leader, other, handOver, bySnapshot } = await start(small)
  const [ask, askOther] = [await askAt(leader), await askAt(other)]
  const id = (await ask('VARVE.SESSION OPEN')).split(' ')[1]
  await bySnapshot(() => ask(`VARVE.ONCE ${id} 1 1 INCR n`).then(() => ask('INCR n')))
  await handOver()
  expect([await askOther(`VARVE.ONCE ${id} 1 1 INCR n`), await askOther('GET n')]).toEqual(['*1 :1', '$1 2'])
})

test('a session expires by the time of the log, which the clock of the leader alone does not move', async () => {
  const ahead = new Set<number>()
  const { members, leader } = await start({ wallMs: (id, trueMs) => trueMs + (ahead.has(id) ? 2 * idleMsMax : 0) })
  const ask = await askAt(leader)
  const id = (await ask('VARVE.SESSION OPEN')).split(' ')[1]
  ahead.add(leader.raftStatus.id)
  await members.until(() => members.clockReports.length > 0)
  expect(await ask(`VARVE.ONCE ${id} 1 1 INCR n`)).toBe('*1 :1')
  for (const node of members.nodes) ahead.add(node.id)
  await members.until(() => leader.time.nowMs() > members.wallMs + idleMsMax)
  expect(await ask(`VARVE.ONCE ${id} 1 1 INCR n`)).toMatch(/^-NOSESSION/)
})

test('a feed never has a write that was not committed', async () => {
  const { members, leader, other } = await start()
  await leader.write([put('kept')])
  members.isolate(leader.raftStatus.id)
  await expect(leader.write([put('lost'), put('lost too')])).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(await linesAt(leader)).toEqual(['put kept'])
  await (await members.elected()).write([put('next')])
  members.mend()
  await Promise.all([leader.refresh(), other.refresh()])
  expect(await linesAt(leader)).toEqual(['put kept', 'put next'])
  expect(await changesAt(leader)).toEqual(await changesAt(other))
})

test('after a snapshot a member reports the gap, and has the later changes with the same sequences', async () => {
  const { leader, other, bySnapshot } = await start(small)
  const [ask, askOther] = [await askAt(leader), await askAt(other)]
  await askOther('CHANGES SINCE 0')
  await bySnapshot(() => leader.write([put('missed')]))
  const since = await leader.changeLog.now()
  await leader.write([put('later')])
  expect(await askOther('CHANGES SINCE 0')).toMatch(/^-HISTORY_GONE/)
  expect(await askOther('CHANGES SINCE START')).toBe(await ask('CHANGES SINCE', since))
  expect(await askOther('CHANGES SINCE', since)).toContain('later')
})

test('the next leader logs each expiry once, and none of an entry that was deleted or replaced', async () => {
  let aheadMs = 0
  const engine = { historyBytes: 2 ** 26, logExpiries: true }
  const { members, leader, other, handOver } = await start({ engine, wallMs: (_, trueMs) => trueMs + aheadMs })
  const ask = await askAt(leader)
  const last = async () => {
    await members.pass(expiryTicks)
    return (await linesAt(other, 3)).at(-1)
  }
  await ask('SELECT 3')
  for (const key of ['deleted', 'replaced', 'longer', 'late']) await ask(`SET ${key} v EX 1000`)
  for (const line of ['DEL deleted', 'SET replaced v', 'EXPIRE longer 9000', 'SET early v PX 1']) await ask(line)
  expect(await last()).toBe('expire early')
  await handOver()
  aheadMs = 2_000_000
  expect(await last()).toBe('expire late')
  await leader.refresh()
  expect((await linesAt(leader, 3)).filter((line) => line.startsWith('expire'))).toEqual([
    'expire early',
    'expire late'
  ])
  expect(await changesAt(leader, 3)).toEqual(await changesAt(other, 3))
})

test('an expiry is logged, and reaches the feed of another member', async () => {
  const { members, leader, other } = await start({ engine: { historyBytes: 2 ** 26, logExpiries: true } })
  const keys = [Buffer.from('gone')]
  await leader.decide({
    keys,
    decide: (batch) => {
      for (const key of keys) batch.put(key, key, batch.nowMs + 1)
    }
  })
  await members.pass(1)
  expect(await leader.getMany([Buffer.from('gone')])).toEqual([undefined])
  await members.pass(expiryTicks)
  expect(await linesAt(other)).toEqual(['put gone', 'expire gone'])
})

test('with readFrom follower, a client reads its own writes, and uses the leader when no follower is left', async () => {
  const { leader, other } = await start()
  const servers = [await served({ store: leader }), await served({ store: other })]
  const addresses = servers.map(({ address }) => `127.0.0.1:${address.port}`)
  await using client = await Client.connect({ addresses, readFrom: 'follower' })
  await expect.poll(() => client.openConnections, { timeout: 30_000 }).toBe(4)
  for (let i = 1; i <= 5; i++) {
    expect(await Promise.all([client.increment('n'), client.getMany(['n'])])).toEqual([i, [`${i}`]])
    expect(await client.get('n')).toBe(`${i}`)
  }
  expect(String(await client.call(['INFO', 'commandstats']))).not.toContain('cmdstat_get:')
  await servers[1]?.stop(0)
  expect(await client.get('n')).toBe('5')
})

test('members learn of large collections and of expiring fields, from the log or from a snapshot', async () => {
  const { members, leader, other, bySnapshot } = await start(small)
  const ask = await askAt(leader)
  const facts = () =>
    members.nodes.map(({ store }) => [store?.databases.hasSubkeys, store?.databases.hasExpiringFields])
  await ask('SET s 1')
  expect(facts()).toEqual(Array(3).fill([false, false]))
  await bySnapshot(() => ask(`HSET h f v large ${'v'.repeat(20_000)}`))
  await other.refresh()
  expect(facts()).toEqual(Array(3).fill([true, false]))
  await bySnapshot(() => ask('HEXPIRE h 86400 FIELDS 1 f'))
  await other.refresh()
  expect(facts()).toEqual(Array(3).fill([true, true]))
  expect(await (await askAt(other))('HGET h f')).toBe('$1 v')
})
