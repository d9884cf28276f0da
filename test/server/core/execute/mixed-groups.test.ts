// What a pipeline of reads, writes, transactions and messages may show while a cluster has faults.
import { describe, expect, test, vi } from 'vitest'
import { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { StoreError } from '../../../../server/core/store/store.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { askLines, peerAt } from '../../support/ask.ts'
import { turns } from '../../support/turns.ts'

async function start(id: number, forwardsWrites: 'auto' | false = 'auto') {
  const { group } = await startCluster(() => ({ forwardsWrites }))
  const client = await peerAt(group.server(id).address)
  return { group, client, ask: (...lines: string[]) => askLines(client, ...lines) }
}

const counting = (count: number): string[] => Array(count).fill(['INCR n', 'GET n', 'MULTI', 'INCR m', 'EXEC']).flat()
const counts = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, i) => from + i + 1).flatMap((n) => [
    `:${n}`,
    `$${String(n).length} ${n}`,
    '+OK',
    '+QUEUED',
    `*1 :${n}`
  ])

describe.each([
  ['the leader', 1],
  ['a follower', 2]
])('at %s', (_, id) => {
  test('each read sees the writes before it, and none after it', async () => {
    const { ask } = await start(id)
    expect(await ask('GET n', ...counting(400))).toEqual(['$-1', ...counts(0, 400)])
  })

  test('a read that cannot join sees the write before it, although an earlier read has passed a barrier', async () => {
    const { group, ask } = await start(id)
    const replies = await ask('DBSIZE', 'SET a 1', 'DBSIZE', 'SET b 1', 'KEYS b')
    expect([replies, group.members.failures]).toEqual([[':0', '+OK', ':1', '+OK', '*1 $1 b'], []])
  })

  test('a long read ends the group, and keeps its place', async () => {
    const { ask } = await start(id)
    await ask('SETRANGE long 200000 x')
    const replies = await ask('GET long', 'APPEND long y', 'GET long', 'APPEND long z', 'STRLEN long')
    expect(replies.map((reply) => reply.slice(0, 7))).toEqual(['$200001', ':200002', '$200002', ':200003', ':200003'])
  })

  test('a read does not get the error of a write that the store refuses', async () => {
    const { ask } = await start(id)
    await ask('SET a old')
    using refusing = vi.spyOn(ClusterMember.prototype, 'decide')
    refusing.mockRejectedValue(new StoreError('BUSY', 'The store is busy.'))
    const busy = expect.stringMatching(/^-BUSY/)
    const replies = await ask('GET a', 'APPEND a 1', 'GET a', 'MULTI', 'DEL a', 'EXEC', 'DEL a', 'GET a', 'PING')
    expect(replies).toEqual(['$3 old', busy, '$3 old', '+OK', '+QUEUED', busy, busy, '$3 old', '+PONG'])
  })

  test('neither a reply nor a message shows a write before its commit', async () => {
    let syncMs = 0
    const group = await ServedMembers.start(1, { syncMs: () => syncMs })
    const [client, subscriber] = [await peerAt(group.server(id).address), await group.connect(id)]
    await subscriber('SUBSCRIBE news')
    const shown: unknown[] = []
    syncMs = Number.POSITIVE_INFINITY
    const all = [askLines(client, 'GET a', 'SET a 1', 'GET a', 'PUBLISH news 1'), subscriber.next()]
    for (const one of all) void one.then((reply) => shown.push(reply))
    await group.pass(1)
    expect(shown).toEqual([])
    syncMs = 0
    expect(await Promise.all(all)).toEqual([['$-1', '+OK', '$1 1', ':1'], '*3 $7 message $4 news $1 1'])
  })

  test('messages keep their order among those of scripts and transactions', async () => {
    const { group, ask } = await start(id)
    const subscriber = await group.connect(id)
    await subscriber('SUBSCRIBE news')
    const script = 'EVAL redis.call("publish","news",3) 1 a'
    await ask(
      'SET a 1',
      'PUBLISH news 0',
      'MULTI',
      'PUBLISH news 1',
      'EXEC',
      'PUBLISH news 2',
      script,
      'PUBLISH news 4'
    )
    for (let i = 0; i < 5; i++) expect(await subscriber.next()).toBe(`*3 $7 message $4 news $1 ${i}`)
  })

  test('a transaction with a refused request, or with a watched key that has changed, does not run', async () => {
    const { ask } = await start(id)
    const broken = await ask('SET a 1', 'MULTI', 'INCR a', 'INCR', 'EXEC', 'GET a')
    expect(broken.slice(-2)).toEqual([expect.stringMatching(/^-EXECABORT/), '$1 1'])
    expect((await ask('WATCH a', 'SET a 2', 'MULTI', 'INCR a', 'EXEC', 'GET a')).slice(-2)).toEqual(['*-1', '$1 2'])
  })

  test('handovers run no write twice', async () => {
    const group = await ServedMembers.start(1)
    const client = await peerAt(group.server(id).address)
    for (let round = 0; round < 12; round++) {
      await group.members.elected()
      const leader = group.members.leader?.id as number
      const replies = askLines(client, ...counting(20))
      await turns(round)
      await group.view(leader).transferLeadership(String((leader % 3) + 1))
      expect(await replies).toEqual(counts(20 * round, 20))
    }
  })
})

test.each([
  ['after a write that stores nothing', ['SETNX a other', 'GET a']],
  ['that arrives after the barrier of an earlier one', ['GET a']]
])('a leader that is cut off answers no read %s', async (_, lines) => {
  const { group, ask } = await start(1)
  await ask('SET a old', 'GET a')
  await ask('GET a')
  group.members.isolate(1)
  const shown: unknown[] = []
  ask(...lines).then(
    (replies) => shown.push(replies),
    () => {}
  )
  await turns(300)
  expect(shown).toEqual([])
})

test('a member that refuses writes as a follower answers the reads between them', async () => {
  const { group, ask } = await start(2, false)
  await (await group.connect(1))('SET a old')
  await ask('READWRITE')
  const moved = expect.stringMatching(/^-MOVED/)
  expect(await ask('GET a', 'SET a 1', 'GET a', 'DEL a', 'GET a')).toEqual(['$3 old', moved, '$3 old', moved, '$3 old'])
})

test('local reads stay local', async () => {
  const { group } = await startCluster(() => ({ forwardsWrites: 'auto', reads: { reads: 'local' } }))
  const client = await peerAt(group.server(2).address)
  await askLines(client, 'SET a 1', 'GET a', 'SET a 2', 'GET a', 'SET a 3')
  const lookups = (id: number) => group.server(id).statistics.counts.hits + group.server(id).statistics.counts.misses
  expect([lookups(1), lookups(2)]).toEqual([0, 2])
})
