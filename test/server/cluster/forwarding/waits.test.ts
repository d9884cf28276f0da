// Tests blocking pops on the members of a cluster. test/system/cluster/wait-faults.test.ts has the slower cases.
import { expect, test } from 'vitest'
import { popped, waitingCluster } from '../support/waits.ts'

test('clients of all members are served in the order of their arrival, and waiting writes nothing', async () => {
  const { cluster, members, ask, wait, storedReplies } = await waitingCluster()
  const all = [await wait(2, 'BLPOP jobs 0'), await wait(1, 'BLPOP jobs 0'), await wait(3, 'BRPOP none jobs 0')]
  const { lastIndex } = members.store(1).raftStatus
  const idle = [await wait(1, 'BLPOP idle 0.5'), await wait(2, 'HELLO 3', 'BLMOVE idle to LEFT LEFT 0.5')]
  expect(await Promise.all(idle.map(({ done }) => done))).toEqual(['*-1', '_'])
  for (const { seconds } of idle) expect(seconds).toBeGreaterThanOrEqual(0.5)
  expect(members.store(1).raftStatus.lastIndex).toBe(lastIndex)
  for (const id of [1, 2, 3]) expect(await ask(id, 'INFO clients')).toContain('blocked_clients:1 ')
  expect(await ask(3, 'RPUSH jobs a b c')).toBe(':3')
  expect(await Promise.all(all.map(({ done }) => done))).toEqual(['a', 'b', 'c'].map((one) => popped('jobs', one)))
  await cluster.pass(1.2)
  expect(await storedReplies(1)).toBe(0)
})

test('waits outlast the loss of the leader, with their order and their remaining time', async () => {
  const { cluster, members, ask, wait, successor } = await waitingCluster()
  const all = [await wait(3, 'BLPOP jobs 0'), await wait(2, 'BLPOP jobs 0'), await wait(3, 'BLPOP jobs 0')]
  const [former, timed] = [await wait(1, 'BLPOP late 0'), await wait(2, 'BLPOP idle 3')]
  members.isolate(1)
  const leader = await successor()
  await cluster.pass(0.5)
  members.mend()
  await ask(leader, 'RPUSH jobs a b c')
  await ask(leader, 'RPUSH late d')
  expect(await Promise.all(all.map(({ done }) => done))).toEqual(['a', 'b', 'c'].map((one) => popped('jobs', one)))
  expect([await former.done, await timed.done]).toEqual([popped('late', 'd'), '*-1'])
  expect(timed.seconds).toBeGreaterThanOrEqual(3)
  expect(timed.seconds).toBeLessThan(3.4)
})

test('a pop whose leader does not learn of its commit is delivered by the next leader, and not repeated', async () => {
  const { members, ask, wait, successor } = await waitingCluster()
  const long = 'x'.repeat(200_000)
  await ask(1, 'RPUSH jobs', long, 'b', 'c')
  members.cut(2, 1)
  members.cut(3, 1)
  const own = await wait(1, 'BLPOP jobs 0.3')
  const leader = await successor()
  members.mend()
  expect((await own.done) === popped('jobs', long)).toBe(true)
  expect(await ask(leader, 'LLEN jobs')).toBe(':2')
})

test('what is popped for a client that has just closed its connection is put back', async () => {
  const { cluster, ask, wait } = await waitingCluster()
  const lines = ['BLPOP a 0', 'BRPOP b 0', 'BLMPOP 0 1 c LEFT COUNT 2', 'BLMPOP 0 1 d RIGHT COUNT 2']
  const all = await Promise.all([
    ...lines.map((line) => wait(2, line)),
    wait(2, 'BZPOPMIN e 0'),
    wait(2, 'HELLO 3', 'BZMPOP 0 1 f MAX COUNT 2')
  ])
  const late: (() => void)[] = []
  cluster.intercepts = ({ kind, deliver }) => kind === 'waits' && late.push(deliver) > 0
  for (const { client } of all) client.peer[Symbol.dispose]()
  await Promise.all([...'abcd'].map((key) => ask(1, `RPUSH ${key} 1 2 3`)))
  await Promise.all([...'ef'].map((key) => ask(1, `ZADD ${key} -inf x 0.1 y inf z`)))
  expect([await ask(1, 'LLEN c'), await ask(1, 'ZCARD f')]).toEqual([':1', ':1'])
  cluster.intercepts = () => false
  for (const deliver of late) deliver()
  await cluster.pass(0.3)
  for (const key of 'abcd') expect(await ask(1, `LRANGE ${key} 0 -1`)).toBe('*3 $1 1 $1 2 $1 3')
  for (const key of 'ef')
    expect(await ask(1, `ZMSCORE ${key} x y z`)).toMatch(/^\*3 \$4 -inf \$\d+ 0\.10* ?\d* \$3 inf$/)
})
