// Tests waits on members in memory under lost and late messages, partitions, handovers and stops.
import { describe, expect, test } from 'vitest'
import native from '#native'
import { deleteOldReplies } from '../../../server/core/services/sessions/member-session.ts'
import { popped, waitingCluster } from '../../server/cluster/support/waits.ts'
import { requestOf } from '../../server/support/raw-client.ts'
import { usersWith } from '../../server/support/users.ts'

async function withSmallDisks() {
  let freeBytes: number | undefined
  const engine = { memtableBytes: 256 << 10, tableBytes: 256 << 10, limits: { diskReserveBytes: 256 << 10 } }
  const waiting = await waitingCluster({ engine, freeBytes: () => freeBytes })
  const resizeDisks = async (bytes: number): Promise<void> => {
    freeBytes = bytes - 1
    for (const { fs, member } of waiting.members.nodes) {
      native.memoryCapacity(fs, bytes)
      member?.checkSpace()
    }
    await waiting.cluster.pass(2)
  }
  return { ...waiting, resizeDisks }
}

describe('a wait on a follower', () => {
  test('keeps its place in a pipeline, its database and its errors', async () => {
    const { cluster, ask } = await waitingCluster()
    const client = await cluster.connect(2)
    const lines = ['SELECT 3', 'SET a 1', 'BLPOP a 0', 'BLPOP a x', 'RPUSH b 1', 'BLPOP b 0', 'BLPOP b 0', 'INCR a']
    const before = await client.peer.ask(
      lines.map((line) => requestOf(...line.split(' '))),
      6
    )
    expect(before.join('')).toMatch(/^\+OK\s+\+OK\s+-WRONGTYPE .*\s+-ERR timeout .*\s+:1\s+\*2\s/)
    const pusher = await cluster.connect(3)
    await ask(1, 'RPUSH b other')
    await pusher('SELECT 3')
    await pusher('RPUSH b 2')
    expect([await client.next(), await client.next()]).toEqual([popped('b', '2'), ':2'])
  })

  test('has the rights of its user', async () => {
    const users = await usersWith('worker', '~jobs +@all')
    // The clocks of the members run on while a password is hashed in real time.
    const { wait } = await waitingCluster({}, { users, limits: { handshakeMs: Number.MAX_SAFE_INTEGER } })
    const refused = await wait(2, 'AUTH worker worker', 'BLPOP other 0')
    const waiting = await wait(2, 'AUTH worker worker', 'BLPOP jobs 0')
    await wait(3, 'AUTH secret', 'RPUSH jobs a')
    expect([await refused.done, await waiting.done]).toEqual([expect.stringMatching(/^-NOPERM/), popped('jobs', 'a')])
  })

  test('ends by CLIENT UNBLOCK, unless it has popped by then', async () => {
    const { cluster, ask, wait } = await waitingCluster()
    const unblocked = async (how: string, meanwhile = 'PING'): Promise<string> => {
      const { done } = await wait(2, 'CLIENT SETNAME waiting', 'BLPOP jobs 0')
      const id = [...(await ask(2, 'CLIENT LIST')).matchAll(/id=(\d+) [^\n]*name=waiting [^\n]*flags=b/g)].at(-1)?.[1]
      const late: (() => void)[] = []
      cluster.intercepts = ({ kind, deliver }) => kind === 'waited' && late.push(deliver) > 0
      await ask(1, meanwhile)
      expect(await ask(2, `CLIENT UNBLOCK ${id} ${how}`)).toBe(':1')
      cluster.intercepts = () => false
      for (const deliver of late) deliver()
      return done
    }
    expect(await unblocked('TIMEOUT')).toBe('*-1')
    expect(await unblocked('ERROR')).toMatch(/^-UNBLOCKED/)
    expect(await unblocked('ERROR', 'RPUSH jobs a b')).toBe(popped('jobs', 'a'))
    expect(await ask(1, 'LLEN jobs')).toBe(':1')
  })

  test.each(['waits', 'waited'])('pops once although a message of the kind %s is lost', async (lost) => {
    const { cluster, ask, wait } = await waitingCluster()
    await ask(1, 'RPUSH jobs a b')
    cluster.intercepts = ({ kind }) => kind === lost
    const { done } = await wait(2, 'BLPOP jobs 0')
    cluster.intercepts = () => false
    expect([await done, await ask(1, 'LLEN jobs')]).toEqual([popped('jobs', 'a'), ':1'])
  })

  test.each(['the same term', 'a later term'])('pops nothing if it arrives after its end, in %s', async (when) => {
    const { cluster, ask, wait } = await waitingCluster()
    const late: (() => void)[] = []
    cluster.intercepts = ({ kind, deliver }) => kind === 'waits' && late.push(deliver) > 0
    const { done } = await wait(2, 'BLPOP jobs 0.5')
    cluster.intercepts = () => false
    if (when === 'a later term') await cluster.server(1).cluster?.view.transferLeadership('3')
    expect(await done).toBe('*-1')
    if (when === 'a later term') await cluster.server(3).cluster?.view.transferLeadership('1')
    await ask(1, 'RPUSH jobs a')
    for (const deliver of late) deliver()
    await cluster.pass(0.5)
    expect(await ask(1, 'LLEN jobs')).toBe(':1')
  })

  test('is held by CLIENT PAUSE at the leader', async () => {
    const { ask, wait } = await waitingCluster()
    await ask(1, 'RPUSH jobs a')
    await ask(1, 'CLIENT PAUSE 3000 WRITE')
    const waiting = await wait(2, 'BLPOP jobs 0')
    expect(await waiting.done).toBe(popped('jobs', 'a'))
    expect(waiting.seconds).toBeGreaterThan(2)
  })

  test('pops although all disks are full', async () => {
    const { ask, resizeDisks } = await withSmallDisks()
    await ask(1, 'RPUSH jobs a b')
    await resizeDisks(1)
    expect(await ask(2, 'RPUSH jobs c')).toMatch(/^-MISCONF/)
    expect([await ask(2, 'BLPOP jobs 0'), await ask(1, 'BLPOP jobs 0')]).toEqual([
      popped('jobs', 'a'),
      popped('jobs', 'b')
    ])
  })

  test('puts the element of a closed connection back once the disks have room', async () => {
    const { cluster, members, ask, wait, resizeDisks } = await withSmallDisks()
    const { client } = await wait(2, 'BLPOP jobs 0')
    const late: (() => void)[] = []
    cluster.intercepts = ({ kind, deliver }) => kind === 'waited' && late.push(deliver) > 0
    await ask(1, 'RPUSH jobs a')
    client.peer[Symbol.dispose]()
    await resizeDisks(1)
    cluster.intercepts = () => false
    for (const deliver of late) deliver()
    await cluster.pass(1)
    expect(await ask(1, 'LLEN jobs')).toBe(':0')
    await resizeDisks(2 ** 30)
    await members.until(() => members.nodes.every(({ member }) => member?.refusal === undefined))
    await cluster.pass(1)
    expect(await ask(1, 'LRANGE jobs 0 -1')).toBe('*1 $1 a')
  })
})

describe('the waits of a member that the leader cannot reach', () => {
  test.each(['disconnected', 'silent'])('take nothing while it is %s, and go on afterwards', async (state) => {
    const { cluster, members, ask, wait } = await waitingCluster()
    const [first, second] = [await wait(2, 'BLPOP jobs 0'), await wait(3, 'BLPOP jobs 0')]
    if (state === 'disconnected') members.isolate(2)
    else {
      cluster.intercepts = ({ from, to }) => from === 2 || to === 2
      await cluster.pass(3)
    }
    await ask(1, 'RPUSH jobs a b')
    expect([await second.done, await ask(1, 'LLEN jobs')]).toEqual([popped('jobs', 'a'), ':1'])
    members.mend()
    cluster.intercepts = () => false
    expect(await first.done).toBe(popped('jobs', 'b'))
  })

  test('close their connections without a reply, and what they have popped is put back later', async () => {
    const { cluster, members, ask, wait } = await waitingCluster()
    const [endless, timed] = [await wait(2, 'BLPOP jobs 0'), await wait(2, 'BLPOP other 1')]
    cluster.intercepts = ({ kind }) => kind === 'waited'
    await ask(1, 'RPUSH jobs a')
    members.isolate(2)
    cluster.intercepts = () => false
    await cluster.pass(2)
    expect(await ask(2, 'BLPOP jobs 0.1')).toMatch(/^-CLUSTERDOWN/)
    expect([await timed.done, await endless.done, await ask(1, 'LLEN jobs')]).toEqual(['closed', 'closed', ':0'])
    expect([timed.seconds < 8, endless.seconds > 10, endless.seconds < 13]).toEqual([true, true, true])
    members.mend()
    await cluster.pass(1)
    expect(await ask(1, 'LRANGE jobs 0 -1')).toBe('*1 $1 a')
  })

  test('leave stored replies that are deleted after two hours', async () => {
    const { cluster, members, ask, wait, storedReplies } = await waitingCluster()
    await wait(2, 'BLPOP jobs 0')
    cluster.intercepts = ({ from, to }) => from === 2 || to === 2
    await ask(1, 'RPUSH jobs a')
    for (const count of [1, 1, 0]) {
      await deleteOldReplies(members.store(1))
      expect(await storedReplies(1)).toBe(count)
      members.jump(3_660_000)
      await cluster.pass(1)
    }
  })
})

describe('a change of leader', () => {
  test('repeats a pop that the former leader could not commit', async () => {
    const { members, ask, wait, successor } = await waitingCluster()
    await ask(1, 'RPUSH jobs a b c')
    members.isolate(1)
    const own = await wait(1, 'BLPOP jobs 0')
    expect(await ask(await successor(), 'LPOP jobs')).toBe('$1 a')
    members.mend()
    expect([await own.done, await ask(1, 'LLEN jobs')]).toEqual([popped('jobs', 'b'), ':1'])
  })

  test('delivers a pop whose reply the follower has not got', async () => {
    const { cluster, members, ask, wait } = await waitingCluster()
    const all = [await wait(2, 'BLPOP jobs 0'), await wait(3, 'BLPOP jobs 0')]
    cluster.intercepts = ({ kind, from }) => kind === 'waited' && from === 1
    await ask(1, 'RPUSH jobs a b c')
    await ask(1, 'SET a 1')
    members.isolate(1)
    expect(await Promise.all(all.map(({ done }) => done))).toEqual([popped('jobs', 'a'), popped('jobs', 'b')])
    expect(await ask(2, 'LLEN jobs')).toBe(':1')
  })

  test.each(['auto', false] as const)(
    'keeps the waits of clients that get redirects, with writes %s',
    async (forwardsWrites) => {
      const { cluster, ask, wait } = await waitingCluster({}, { forwardsWrites })
      const all = [await wait(1, 'CLIENT CAPA REDIRECT', 'BLPOP jobs 0'), await wait(1, 'ASKING', 'BLPOP jobs 0')]
      await cluster.server(1).cluster?.view.transferLeadership('2')
      await ask(2, 'RPUSH jobs a b')
      expect(await Promise.all(all.map(({ done }) => done))).toEqual([popped('jobs', 'a'), popped('jobs', 'b')])
      expect(await all[0]?.client('BLPOP jobs 0')).toBe(`-REDIRECT ${cluster.address(2)}`)
    }
  )

  test('keeps a wait in the session of a client', async () => {
    const { cluster, ask, wait } = await waitingCluster()
    const id = (await ask(1, 'VARVE.SESSION OPEN')).split(' ')[1]
    const { done } = await wait(1, `VARVE.ONCE ${id} 1 1 BLPOP jobs 0`)
    await cluster.server(1).cluster?.view.transferLeadership('2')
    await ask(2, 'RPUSH jobs a b')
    expect(await done).toBe(`*1 ${popped('jobs', 'a')}`)
    expect(await ask(3, `VARVE.ONCE ${id} 1 1 BLPOP jobs 0`)).toBe(`*1 ${popped('jobs', 'a')}`)
    expect(await ask(2, 'LLEN jobs')).toBe(':1')
  })
})

test.each(['drain', 'stop'] as const)('a %s closes the connections of waiting clients at once', async (how) => {
  const { cluster, members, ask, wait } = await waitingCluster()
  const all = [await wait(2, 'BLPOP jobs 0'), await wait(2, 'CLIENT CAPA REDIRECT', 'XREAD BLOCK 0 STREAMS events $')]
  const beganMs = members.wallMs
  const ended = cluster.server(2)[how]()
  expect(await Promise.all(all.map(({ done }) => done))).toEqual(['closed', 'closed'])
  expect(members.wallMs - beganMs).toBeLessThan(500)
  await ended
  await ask(1, 'RPUSH jobs a')
  expect(await ask(1, 'LLEN jobs')).toBe(':1')
})

describe('streams', () => {
  const entry = (id: string) => `*1 *2 $6 events *1 *2 $3 ${id} *2 $1 a $1 b`

  test('XREAD is woken on each member, whichever leads, and keeps the id of $', async () => {
    const { members, ask, wait, successor } = await waitingCluster()
    const readers = async () => Promise.all([1, 2, 3].map((id) => wait(id, 'XREAD BLOCK 0 STREAMS events $')))
    const before = await readers()
    await ask(2, 'XADD events 1-1 a b')
    for (const { done } of before) expect(await done).toBe(entry('1-1'))
    const after = await readers()
    members.isolate(1)
    await ask(await successor(), 'XADD events 2-1 a b')
    members.mend()
    for (const { done } of after) expect(await done).toBe(entry('2-1'))
  })

  test('XREAD is not woken by an entry that its leader cannot commit', async () => {
    const { members, ask, wait, successor } = await waitingCluster()
    const { done } = await wait(1, 'XREAD BLOCK 0 STREAMS events $')
    members.isolate(1)
    await wait(1, 'XADD events 1-1 a b')
    await ask(await successor(), 'XADD events 2-1 a b')
    members.mend()
    expect(await done).toBe(entry('2-1'))
  })

  test('XREAD is woken by a snapshot, and released by a member that stays cut off', async () => {
    const { members, ask, wait } = await waitingCluster({ engine: { memtableBytes: 64 << 10 } })
    const { done } = await wait(2, 'XREAD BLOCK 0 STREAMS events $')
    members.isolate(2)
    await ask(1, 'XADD events 1-1 a b')
    // The log is truncated only in whole segments.
    for (let i = 0; i < 10; i++) await ask(1, 'SET filler', 'v'.repeat(20_000))
    await members.cutLog(members.node(1), members.store(2).raftStatus.lastIndex + 2)
    members.mend()
    expect([await done, members.installed.length]).toEqual([entry('1-1'), 1])
    const cutOff = await wait(2, 'XREAD BLOCK 0 STREAMS events $')
    members.isolate(2)
    expect([await cutOff.done, cutOff.seconds > 8, cutOff.seconds < 13]).toEqual(['closed', true, true])
  })

  test('XREADGROUP gets the entry that the former leader has delivered to it, and no other', async () => {
    const { cluster, members, ask, wait } = await waitingCluster()
    await ask(1, 'XGROUP CREATE events workers $ MKSTREAM')
    const { done } = await wait(2, 'XREADGROUP GROUP workers ada BLOCK 0 STREAMS events >')
    cluster.intercepts = ({ kind, from }) => kind === 'waited' && from === 1
    for (const id of ['1-1', '2-1']) await ask(1, `XADD events ${id} a b`)
    members.isolate(1)
    expect(await done).toBe(entry('1-1'))
    expect(await ask(2, 'XPENDING events workers')).toMatch(/^\*4 :1 /)
  })

  test('ids do not go back under a leader with an earlier clock', async () => {
    let behindMs = 0
    const { cluster, ask } = await waitingCluster({ wallMs: (id, trueMs) => trueMs - (id === 1 ? 0 : behindMs) })
    const add = async (id: number) => (await ask(id, 'XADD events * a b')).split(/[ -]/).slice(1).map(Number)
    const [ms = 0, sequence = 0] = await add(1)
    await ask(1, 'XTRIM events MAXLEN 0')
    behindMs = 3_600_000
    await cluster.pass(3)
    await cluster.server(1).cluster?.view.transferLeadership('2')
    expect(await add(2)).toEqual([ms, sequence + 1])
  })
})
