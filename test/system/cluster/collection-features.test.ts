// The table of features, last part: collections in a cluster. test/server/core/collections/keys.test.ts has the first part.

import { expect, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { MemberView } from '../../../server/cluster/member/view.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { ServedMembers } from '../../server/cluster/support/served-members.ts'
import { examplesOf } from '../../server/core/collections/support/examples.ts'
import {
  add,
  count,
  eachSample,
  elementsIn,
  elementsOf,
  expectAll,
  expectAt,
  fill,
  fillAll,
  membersOf,
  pop,
  read,
  sizeOf,
  verbs
} from '../../server/core/collections/support/samples.ts'
import { idsOfHeads, idsOfSubkeys } from '../../server/core/collections/support/world.ts'
import { type Call, callOf, outcomeOf } from '../../server/support/decoding-client.ts'
import { ClusterProcesses, type Node, withoutElections } from './support/nodes.ts'

async function start() {
  const cluster = await ServedMembers.start(1, { version: newestClusterVersion, engine: { memtableBytes: 64 << 10 } })
  const calls = await Promise.all([1, 2, 3].map((id) => callOf(cluster.server(id).address.port)))
  return { cluster, members: cluster.members, calls: calls as [Call, Call, Call] }
}

test('all members read a long bitmap', async () => {
  const { cluster, members, calls } = await start()
  const [leader, follower, third] = calls
  expect(await follower('SETBIT', 'k', 8 * 270_000 - 7, 1)).toBe(0)
  expect(await third('BITFIELD', 'k', 'INCRBY', 'u8', 0, 64)).toEqual([64])
  expect(await leader('BITOP', 'OR', 'copy', 'k', 'none')).toBe(270_000)
  const value = `@${'\0'.repeat(269_998)}@`
  for (const call of calls) {
    const replies = [await call('GET', 'k'), ...((await call('MGET', 'copy')) as string[]), await call('BITCOUNT', 'k')]
    expect(replies.map((reply) => reply === value || reply)).toEqual([true, true, 2])
  }
  expect((await follower('GETDEL', 'copy')) === value).toBe(true)
  await cluster.pass(30)
  // The orphan GC has deleted the bitmap pages of the copy.
  for (const { member } of members.nodes) {
    const { database } = member as NonNullable<typeof member>
    expect(await idsOfSubkeys(database)).toHaveLength(1)
  }
})

test.each([2, 3])('in RESP%i, a follower answers each command like the leader', async (version) => {
  const [leader, follower, third] = (await start()).calls
  for (const call of [leader, follower]) await call('HELLO', version)
  await fillAll(follower)
  await eachSample(async (sample) => {
    const { key, type } = sample
    const answer = async (call: Call, words: readonly unknown[]) => {
      await leader('COPY', key, 'twin', 'REPLACE')
      const reply = await call(...(words as string[]))
      // Copies differ in the order of their members, and consumers in their idle time.
      const isArbitrary =
        /RAND|SPOP|SCAN|^H(GETALL|KEYS|VALS)|^S(MEMBERS|UNION|INTER|DIFF)$/.test(`${words[0]}`) ||
        words[1] === 'CONSUMERS'
      return { words, type: call.lastType(), reply: isArbitrary ? outcomeOf(reply) : reply }
    }
    const pops = {
      hash: [],
      list: [['LPOP', 'twin', 2]],
      set: [['SPOP', 'twin', 2]],
      zset: [['ZPOPMAX', 'twin', 2]],
      stream: [['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'twin', '>']]
    }
    for (const words of [...examplesOf(verbs[type].group, 'twin'), ...pops[type]])
      expect(await answer(follower, words)).toEqual(await answer(leader, words))
    const replies = await Promise.all(
      [['MULTI'], add(sample), read(sample), ['EXEC']].map((words) => follower(...words))
    )
    const members = [...sample.members, 'm900']
    expect(elementsIn(type, (replies[3] as unknown[])[1])).toEqual(elementsOf({ type, members }))
    await expectAt(third, { ...sample, members })
  })
})

// A message over the limit would lose the elements of a pop.
test.each([2, 3])('in RESP%i, a long reply travels to the follower in about its own size', async (version) => {
  const [leader, follower] = (await start()).calls
  await follower('HELLO', version)
  const id = (await follower('VARVE.SESSION', 'OPEN')) as string
  const members = membersOf(1_200)
  await Promise.all([
    leader('RPUSH', 'list', ...members, ...members, ...members),
    leader('SADD', 'set', ...members),
    leader(...verbs.zset.add('zset', members))
  ])
  using received = vi.spyOn(MemberView.prototype, 'peerMessageReceived')
  expect(await follower('LMPOP', 1, 'list', 'LEFT', 'COUNT', 1_200)).toEqual(['list', members])
  expect(await follower('VARVE.ONCE', id, 1, 1, 'LPOP', 'list', 1_200)).toEqual([members])
  const requests = [['MULTI'], ['LPOP', 'list', 1_200], ['CLIENT', 'GETNAME'], ['EXEC']]
  expect((await Promise.all(requests.map((words) => follower(...words))))[3]).toEqual([members, null])
  expect(elementsIn('set', await follower('SPOP', 'set', 1_200))).toEqual(members.toSorted())
  expect(follower.lastType()).toBe(version === 2 ? '*' : '~')
  expect(elementsIn('zset', await follower('ZPOPMIN', 'zset', 1_200))).toEqual(elementsOf({ type: 'zset', members }))
  expect(Math.max(...received.mock.calls.map(([, message]) => message.length))).toBeLessThan(30 * members.length)
})

test('a member that was away gets the collections in a snapshot, leads with them, and deletes orphans', async () => {
  const { cluster, members, calls } = await start()
  const [leader, follower, late] = calls
  members.isolate(3)
  await fillAll(leader)
  await eachSample(async ({ key }) =>
    Promise.all([leader('COPY', key, 'gone', 'REPLACE'), leader('COPY', key, key, 'DB', 1)])
  )
  // The log is truncated only in whole segments.
  for (let i = 0; i < 10; i++) await leader('SET', 'filler', 'v'.repeat(100_000))
  await members.cutLog(members.node(1), members.store(3).raftStatus.lastIndex + 1)
  members.mend()
  await members.until(() => members.installed.length > 0)
  await expectAll(late)
  members.store(1).handover.begin(3)
  await members.until(() => members.leader?.id === 3)
  const id = (await late('VARVE.SESSION', 'OPEN')) as string
  let number = 0
  await eachSample(async (sample) => {
    const once = ['VARVE.ONCE', id, ++number, number, ...pop(sample)]
    expect(await late(...once)).toEqual(await follower(...once))
    expect(await follower(...count(sample))).toBe(sizeOf(sample) - 1)
  })
  await Promise.all([
    late('COPY', 'set:large', 'gone', 'REPLACE'),
    late('SET', 'gone', 1),
    late('SELECT', 1),
    late('FLUSHDB')
  ])
  await cluster.pass(30)
  for (const { store, member } of members.nodes) {
    const ids = await idsOfHeads(store as NonNullable<typeof store>)
    expect([ids.length, await idsOfSubkeys((member as NonNullable<typeof member>).database)]).toEqual([5, ids])
  }
})

test('processes: long replies through a follower, notifications, tracking, a kill and `cluster verify`', async () => {
  await using cluster = await ClusterProcesses.start(withoutElections)
  const leader = await cluster.leader()
  const [one, other] = cluster.nodes.filter((node) => node !== leader) as [Node, Node]
  const [writer, reader] = [await callOf(one.port), await callOf(other.port)]
  await fillAll(writer)
  await Promise.all([reader('HELLO', 3), reader('CLIENT', 'TRACKING', 'on'), expectAll(reader)])
  await Promise.all([reader('CONFIG', 'SET', 'notify-keyspace-events', 'Khlszt$'), reader('PSUBSCRIBE', '__keyspace*')])
  const pushed = () => reader.pushes.map((push) => (push as unknown[]).slice(-2).join(' '))
  await expect.poll(async () => (await writer('SET', 'heard', 1)) && pushed()).toContain('__keyspace@0__:heard set')
  await eachSample(async (sample) => {
    await writer(...add(sample))
    const expected = [`invalidate ${sample.key}`, `__keyspace@0__:${sample.key} ${verbs[sample.type].events[0]}`]
    await expect.poll(pushed, { interval: 5 }).toEqual(expect.arrayContaining(expected))
  })
  await reader('PUNSUBSCRIBE')

  const members = membersOf(1_000).map((member) => member.padEnd(3_000, '.'))
  for (const [call, type] of [
    [writer, 'list'],
    [reader, 'set']
  ] as const) {
    const long = { key: 'long', type, isLarge: true, members }
    await fill(call, long)
    await expectAt(call, long)
    const popped = elementsIn(type, await call(type === 'set' ? 'SPOP' : 'LPOP', 'long', 999))
    expect(call.lastType()).toBe(type === 'set' ? '~' : '*')
    const rest = elementsIn(type, await writer(...read(long)))
    expect([[...popped, ...rest].sort().join() === members.join(), rest.length]).toEqual([true, 1])
    await call('DEL', 'long')
  }

  await cluster.kill(other)
  await cluster.restart(other)
  await expect
    .poll(async () => (await varve(['cluster', 'verify', '--port', `${one.port}`])).stdout)
    .toMatch(/all 3 members hold the same data/)
  const restarted = await callOf(other.port)
  await eachSample((sample) => expectAt(restarted, { ...sample, members: [...sample.members, 'm900'] }))
})
