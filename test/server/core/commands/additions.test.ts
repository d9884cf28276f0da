// The additions of Redis 7.2 to 8.8, where a comparison with Redis sees nothing: time, the disk, the cluster and large data.

import { expect, test, vi } from 'vitest'
import native from '#native'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { Machine } from '../../../lib/support/machine.ts'
import { scratch } from '../../../support/directory.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { askLines, connectTo } from '../../support/ask.ts'
import { databaseStore, FakeClock, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

const idsIn = (reply: string): number[] => [...reply.matchAll(/ (\d+)-0 /g)].map(([, id]) => Number(id))
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

test('CLIENT KILL MAXAGE closes the connections of at least that age', async () => {
  const clock = new FakeClock()
  const { address } = await served({ clock })
  const [ask, old] = [await connectTo(address), await connectTo(address)]
  await old('PING')
  clock.pass(2)
  const young = await connectTo(address)
  await young('PING')
  expect(await askLines(ask.peer, 'CLIENT KILL MAXAGE 3', 'CLIENT KILL MAXAGE 2')).toEqual([':0', ':1'])
  expect(await young('PING')).toBe('+PONG')
})

test('WAITAOF confirms a write only when it survives a power cut', async () => {
  const [machine, clock] = [new Machine(1), new FakeClock()]
  const db = await machine.run(machine.open({ durability: 'os' }))
  const store = DatabaseStore.sharing(db)
  const server = await machine.run(served({ store, clock }))
  const ask = await connectTo(server.address)
  const whileDiskWorks = async (line: string): Promise<string> => {
    let reply: string | undefined
    void ask(line).then((text) => (reply = text))
    while (reply === undefined) await machine.advance()
    return reply
  }
  await whileDiskWorks('SET k kept')
  let unsynced: string | undefined
  void ask('WAITAOF 1 0 1000').then((text) => (unsynced = text))
  for (; unsynced === undefined; clock.pass(1)) await turns(20)
  expect(unsynced).toBe('*2 :0 :0')
  expect(await whileDiskWorks('WAITAOF 1 0 0')).toBe('*2 :1 :0')
  await server.stop(0)
  native.memoryCrash(machine.fs, 1)
  await machine.run(store.close().then(() => db.close())).catch(() => undefined)
  const again = await machine.run(machine.open({}))
  expect(await machine.run(again.get('k'))).toBe('kept')
  await machine.run(again.close())
  machine.release()
})

test('WAITAOF counts the followers that have the writes, on every member and in a transaction', async () => {
  const { group, clock, leader, follower, other } = await startCluster(() => ({ forwardsWrites: true }))
  for (const id of [leader, follower]) {
    const { peer } = await group.connect(id)
    expect(await askLines(peer, 'SET k 1', 'WAITAOF 1 2 0')).toEqual(['+OK', '*2 :1 :2'])
  }
  group.members.isolate(other)
  const ask = await group.connect(follower)
  expect((await askLines(ask.peer, 'MULTI', 'SET k 2', 'WAITAOF 1 2 0', 'EXEC'))[3]).toBe('*2 +OK *2 :1 :1')
  let reply: string | undefined
  void (await group.connect(leader))('WAITAOF 1 2 1000').then((text) => (reply = text))
  for (; reply === undefined; clock.pass(1)) await turns(20)
  expect(reply).toBe('*2 :1 :1')
})

test('XREADGROUP CLAIM waits until an entry is idle, also behind consumers that claim later or never', async () => {
  const clock = new FakeClock()
  const store = await databaseStore(scratch(), { clock: clock.dateMs })
  const server = await served({ store, clock })
  const ask = await connectTo(server.address)
  await ask('XGROUP CREATE s g 0 MKSTREAM')
  const replies: Promise<string>[] = []
  for (const option of ['COUNT 1', 'COUNT 1', 'CLAIM 5000', 'CLAIM 2000']) {
    const consumer = await connectTo(server.address)
    replies.push(consumer(`XREADGROUP GROUP g c${replies.length} BLOCK 9000 ${option} STREAMS s >`))
    await vi.waitUntil(() => server.blockedConnections === replies.length, { interval: 1, timeout: 60_000 })
  }
  await ask('XADD s 1 f v')
  expect(await replies[0]).toMatch(/ 1-0 \*2 \$1 f \$1 v$/)
  clock.pass(2)
  expect(await replies[3]).toMatch(/ 1-0 .* :2000 :1$/)
  await turns(20)
  clock.pass(5)
  expect(await replies[2]).toMatch(/ 1-0 .* :5000 :2$/)
  clock.pass(2)
  expect(await replies[1]).toBe('*-1')
})

test('a follower serves the additions, and a CLAIM that waits there outlasts the leader', async () => {
  const cluster = await ServedMembers.start(1, { version: newestClusterVersion })
  const ask = await cluster.connect(3)
  const strings = ['MSETEX 2 a 1 b 2 NX', 'SET a 3 IFEQ 1', 'DELEX a IFNE 3', 'DELIFEQ b 2']
  expect(await askLines(ask.peer, ...strings)).toEqual([':1', '+OK', ':0', ':1'])
  await askLines(ask.peer, 'XADD s 1 f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g a STREAMS s >')
  const claimed = ask('XREADGROUP GROUP g b BLOCK 0 CLAIM 5000 STREAMS s >')
  await cluster.pass(1)
  await cluster.kill(1)
  const [, idleMs] = / 1-0 .* :(\d+) :1$/.exec(await claimed) ?? []
  expect(Number(idleMs)).toBeGreaterThanOrEqual(5_000)
  expect(await askLines(ask.peer, 'XACKDEL s g ACKED IDS 1 1', 'XLEN s')).toEqual(['*1 :1', ':0'])
})

test('XREADGROUP CLAIM finds the oldest deliveries among many, and passes over deleted entries', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  await askLines(ask.peer, ...upTo(1_500).map((id) => `XADD s ${id} f v`), 'XGROUP CREATE s g 0')
  await ask('XREADGROUP GROUP g a STREAMS s >')
  const ages = ['1400 700 TIME 2', '1499 9 TIME 1', '5 TIME 3'].map((words) => `XCLAIM s g a 0 ${words}`)
  await askLines(ask.peer, ...ages, 'XDEL s 9', 'XADD s 2000 f v')
  expect(idsIn(await ask('XREADGROUP GROUP g b COUNT 3 CLAIM 0 STREAMS s >'))).toEqual([1_499, 700, 1_400])
  expect(idsIn(await ask('XREADGROUP GROUP g b COUNT 3 CLAIM 9000000 STREAMS s >'))).toEqual([5, 2_000])
  expect(idsIn(await ask('XPENDING s g - + 9 b'))).toEqual([5, 700, 1_400, 1_499, 2_000])
})

test('BITOP combines plain operands that are too long to hold together', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  // These have the bits 1111, 0011, 0101 and 0001 in the low half of their first byte.
  await ask('MSET a ? b 3 c 5 d 1')
  await ask('SETRANGE long 9000000 x')
  const firstBytes = { ONE: 0b1000, DIFF: 0b1000 }
  for (const [operator, byte] of Object.entries(firstBytes)) {
    const replies = await askLines(
      ask.peer,
      `BITOP ${operator} r a b long long c d`,
      'BITFIELD r GET u8 0 GET u8 #9000000'
    )
    expect(replies, operator).toEqual([':9000001', `*2 :${byte} :0`])
  }
})

test('SSCAN returns up to 128 short members at once, whatever COUNT is', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  const isWhole = async (key: string, count: number, length: number): Promise<boolean> => {
    expect(await ask('SADD', key, ...upTo(count).map((i) => `m${i}`.padEnd(length, '.')))).toBe(`:${count}`)
    return (await ask(`SSCAN ${key} 0 COUNT 5`)).startsWith(`*2 $1 0 *${count} `)
  }
  expect([await isWhole('a', 128, 64), await isWhole('b', 129, 64), await isWhole('c', 128, 65)]).toEqual([
    true,
    false,
    false
  ])
})
