// Requests that arrive together on one connection share their waits. For each pair of kinds of commands, this counts the
// round trips between the members, and the syncs of a single server. disk-waits.test.ts counts the reads of the disk.
import { describe, expect, test, vi } from 'vitest'
import { MemorySocket } from '../../../../server/base/net/memory-socket.ts'
import { Driver } from '../../../../server/cluster/member/driver.ts'
import { Job } from '../../../../server/core/execute/job.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import type { Server } from '../../../../server/start/server.ts'
import { scratch } from '../../../support/directory.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { askLines, peerAt } from '../../support/ask.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { atEnd, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { Client, encode } from './support/client.ts'

const kinds: Readonly<Record<string, readonly string[]>> = {
  'plain SET': ['SET a 1'],
  'plain GET': ['GET a'],
  write: ['HSET h f 1'],
  'write that stores nothing': ['DEL missing'],
  'write with an error': ['INCR h'],
  read: ['HGETALL h'],
  script: ['EVAL return(redis.call("incr",KEYS[1])) 1 n'],
  transaction: ['MULTI', 'INCR n', 'EXPIRE n 600', 'PUBLISH news 1', 'EXEC'],
  message: ['PUBLISH news 1'],
  'command without keys': ['PING'],
  'unknown command': ['NOTHING']
}
const names = Object.keys(kinds)
const pairs = names.flatMap((first) => names.map((second) => [first, second] as const))
const pipelineOf = (pair: readonly string[]) =>
  Array(30)
    .fill(pair.flatMap((name) => kinds[name] ?? []))
    .flat()

/** The pairs whose pipelines have more waits than `waitsMax`. */
async function slowPairs(client: RawClient, waits: () => number, waitsMax: number): Promise<string[]> {
  const slow: string[] = []
  await askLines(client, ...Object.values(kinds).flat())
  for (const pair of pairs) {
    const before = waits()
    const replies = await askLines(client, ...pipelineOf(pair))
    expect(replies.filter((reply) => /^-(?!WRONGTYPE|ERR unknown command)/.test(reply))).toEqual([])
    if (waits() - before > waitsMax) slow.push(`${pair.join(', then ')}: ${waits() - before}`)
  }
  return slow
}

/** Counts each commit, each read barrier and each forwarded message as a round trip. */
async function counted(id: number) {
  const { group } = await startCluster(() => ({ forwardsWrites: 'auto' }))
  const barriers = vi.spyOn(Driver.prototype, 'readIndex')
  atEnd(() => barriers.mockRestore())
  let forwarded = 0
  group.intercepts = ({ kind }) => {
    if (kind === 'forward') forwarded++
    return false
  }
  const waits = () => group.members.store(1).raftStatus.commit + barriers.mock.calls.length + forwarded
  return { client: await peerAt(group.server(id).address), waits }
}

/** Counts the syncs of a single server. */
async function single(limits = {}) {
  const store = await DatabaseStore.open(scratch(), { durability: 'sync' })
  atEnd(() => store.close())
  const server = await served({ store, limits })
  return { store, server, client: await peerAt(server.address), waits: () => store.engineStats().reads.walSyncs }
}

test('a pipeline at the leader takes one round trip', async () => {
  const { client, waits } = await counted(1)
  expect(await slowPairs(client, waits, 1)).toEqual([])
})

test('a pipeline through a follower takes one more', async () => {
  const { client, waits } = await counted(2)
  expect(await slowPairs(client, waits, 2)).toEqual([])
})

const loads: Readonly<Record<string, (i: number) => string[]>> = {
  'plain SETs of 1 KB': (i) => ['SET', `k${i}`, String(i).padEnd(1_000)],
  'plain SETs of 100 bytes': (i) => ['set', `k${i}`, String(i).padEnd(100)],
  'plain SETs of 20 KB': (i) => ['SET', `k${i}`, String(i).padEnd(20_000)],
  'SETs of 1 KB, some with an expiry': (i) => [
    'SET',
    `k${i}`,
    String(i).padEnd(1_000),
    ...(i % 50 ? [] : ['EX', '900'])
  ]
}

/** Each write takes at least the turns in which a memory socket brings the next input, however fast the disk is. */
async function slowSingle(limits = {}) {
  const { store, server, waits } = await single(limits)
  const late = <Result>(result: Result) => turns(10).then(() => result)
  const [decide, putZeroCopy] = [store.decide.bind(store), store.putZeroCopy.bind(store)]
  store.decide = (...args) => decide(...args).then(late)
  store.putZeroCopy = (...args) => putZeroCopy(...args).then(late)
  return { server, waits }
}

async function load(server: Server, wordsOf: (i: number) => string[]): Promise<void> {
  const client = new Client(server)
  atEnd(() => client.close())
  const requests = Array.from({ length: Math.floor(2e6 / encode(wordsOf(1_001)).length) }, (_, i) => wordsOf(i))
  expect(new Set(await client.ask(...requests))).toEqual(new Set(['+OK']))
  const values = await client.ask(['MGET', ...requests.map(([, key]) => key as string)])
  expect(JSON.stringify(values) === JSON.stringify([['*', ...requests.map(([, , value]) => `$${value}`)]])).toBe(true)
}

describe.each(Object.entries(loads))('2 MB of %s', (_, wordsOf) => {
  test.each([1, 2])('take at most 20 commits at member %i', async (id) => {
    const { group } = await startCluster(() => ({ forwardsWrites: 'auto' }))
    const before = group.members.store(1).raftStatus.commit
    await load(group.server(id), wordsOf)
    expect(group.members.store(1).raftStatus.commit - before).toBeLessThanOrEqual(20)
  })

  test('take at most 20 syncs of a single server', async () => {
    const { server, waits } = await slowSingle()
    await load(server, wordsOf)
    expect(waits()).toBeLessThanOrEqual(20)
  })
})

test('a long pipeline of text shares its syncs too, and each line is answered in its protocol', async () => {
  const { server, waits } = await slowSingle()
  const { client, server: socket } = MemorySocket.pair()
  atEnd(() => client.destroy())
  server.accept(socket)
  let received = ''
  client.on('data', (chunk: Buffer) => (received += chunk.toString()))
  const puts = Array.from({ length: 500 }, (_, i) => `PUT k${i} ${'x'.repeat(1_000)}\r\n`).join('')
  client.end(`${puts}STRLEN k7\r\n${puts}*1\r\n$4\r\nPING\r\n`)
  await expect.poll(() => received).toMatch(/PONG/)
  expect(received).toBe(`${'+OK\r\n'.repeat(500)}:1000\r\n${'+OK\r\n'.repeat(500)}+PONG\r\n`)
  expect(waits()).toBeLessThanOrEqual(10)
})

test('while input is scarce, a connection joins fewer chunks', async () => {
  const { server, waits } = await slowSingle({ inputBytesTotalMax: 2 ** 17 })
  await load(server, loads['plain SETs of 1 KB'] as (i: number) => string[])
  expect(waits()).toBeGreaterThan(40)
})

test('a follower answers long reads itself, after one barrier', async () => {
  const { client, waits } = await counted(2)
  await askLines(client, 'SETRANGE long 10000 x')
  const before = waits()
  await askLines(client, ...Array(60).fill('GET long'), 'SET a 1')
  // The first reads and the write take two each.
  expect(waits() - before).toBe(5)
})

test('a pipeline at a single server with the durability sync takes one sync', async () => {
  const { client, waits } = await single()
  expect(await slowPairs(client, waits, 1)).toEqual([])
})

test.each([1, 2])('reads that cannot join a write share one barrier at member %i', async (id) => {
  const { client, waits } = await counted(id)
  const before = waits()
  await askLines(client, ...Array(100).fill(['GET a', 'SCAN 0', 'TTL a', 'SELECT 0']).flat())
  expect(waits() - before).toBe(1)
})

test.each(['a single server', 'the leader'])('the reads behind the last write do not join it at %s', async (place) => {
  const { client, waits } = await (place === 'the leader' ? counted(1) : single())
  using runs = vi.spyOn(Job.prototype, 'run')
  const before = waits()
  await askLines(client, 'INCR n', 'GET n', 'INCR n', ...Array(5).fill('GET other'), 'PING')
  await askLines(client, 'INCR n', 'HGETALL h', 'HGETALL h')
  const writes = (runs.mock.contexts as Job[]).filter(({ first }) => first.kind === 'write')
  expect(writes.map(({ requests }) => requests.length)).toEqual([3, 1])
  expect(waits() - before).toBe(2)
})
