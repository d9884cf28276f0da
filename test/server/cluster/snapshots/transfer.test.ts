// Tests the transfer of snapshots between real directories, with the consensus, the network and the clock replaced.

import { randomUUID } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Clock } from '../../../../lib/base/clock.ts'
import { Database } from '../../../../lib/database/database.ts'
import {
  batchesOf,
  becomeMember,
  type IncomingSnapshot,
  type Member,
  openMember
} from '../../../../lib/member/member.ts'
import { PeerCalls } from '../../../../server/base/peers/calls.ts'
import { PeerDispatcher } from '../../../../server/base/peers/dispatcher.ts'
import { RoundTrips } from '../../../../server/cluster/member/time/round-trips.ts'
import { emptyMembership } from '../../../../server/cluster/raft/membership.ts'
import type { InstallSnapshot, Status } from '../../../../server/cluster/raft/types.ts'
import type { SnapshotEvent, SnapshotStore } from '../../../../server/cluster/snapshots/context.ts'
import { Snapshots } from '../../../../server/cluster/snapshots/snapshots.ts'
import { TransportFault } from '../../../../server/cluster/transport/fault.ts'
import { scratch } from '../../../support/directory.ts'
import { noiseBytes } from '../../../support/layouts.ts'

// Without value files, each flush writes one file. A compaction writes one for each key.
const engine = { memtableBytes: 2 << 20, largeValueBytes: 0, tableBytes: 256 << 10 }
const tableBytes = 600_000
const bytesPerSecond = 1 << 20
const [leader, follower, receiver] = [1, 2, 3]

interface Node {
  readonly member: Member
  readonly dispatcher: PeerDispatcher<number>
  readonly calls: PeerCalls
  readonly snapshots: Snapshots
  readonly counts: { sentBytes: number; receivedBytes: number }
}

let root: string
const nodes = new Map<number, Node>()
const node = (id: number) => nodes.get(id) as Node
const incoming = () => join(root, `${receiver}`, 'incoming')
const freshWorld = () => ({
  leader,
  term: 1,
  nowMs: 0,
  isFollowerReady: false,
  receiverState: 'snapshot',
  roundTrips: new RoundTrips(),
  receiverKey: undefined as string | undefined,
  installed: [] as InstallSnapshot[],
  events: [] as SnapshotEvent[],
  /** Runs before each long chunk arrives, of which a table has two. */
  onChunk: (): unknown => undefined,
  onSpooled: (_last: number | undefined): unknown => undefined,
  /** The member whose requests and answers are lost. */
  absent: 0,
  /** A transfer waits for this after its head, and then breaks off. */
  stall: undefined as Promise<void> | undefined,
  timeouts: new Set<() => void>(),
  /** Called once, for the chunk that follows the first table and a part of the second. */
  midway: undefined as ((chunk: Buffer) => void) | undefined
})
let world = freshWorld()

/** The number of polls depends on the speed of the disk, so they take no time. */
const pollsMs = [5, 100]

/** Short delays pass at once, and timeouts only when a test calls them. */
const clock: Clock = {
  monotonicMs: () => world.nowMs,
  dateMs: () => world.nowMs,
  after: (ms, call) => {
    if (ms >= 1_000) world.timeouts.add(call)
    else {
      if (!pollsMs.includes(ms)) world.nowMs += ms
      setImmediate(call)
    }
    return () => void world.timeouts.delete(call)
  }
}

async function* carried(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let bytes = 0
  for await (const chunk of chunks) {
    if (world.stall !== undefined && chunk.length > 100_000)
      await world.stall.then(() => Promise.reject(new Error('cut')))
    if (chunk.length > 100_000) await world.onChunk()
    const copy = Buffer.from(chunk)
    const midway = bytes > 1.2 * tableBytes ? world.midway : undefined
    if (midway !== undefined) world.midway = undefined
    midway?.(copy)
    bytes += copy.length
    yield copy
  }
}

async function transfer(message: InstallSnapshot, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  const chunks = carried(bytes)
  try {
    await node(message.to).snapshots.receive(message, chunks)
  } catch (error) {
    await chunks.return(undefined)
    throw new TransportFault('REFUSED', (error as Error).message)
  }
}

const storeOf = (id: number, member: Member): SnapshotStore => ({
  get raftStatus() {
    const progress = [leader, follower].map((peer) => ({
      id: peer,
      state: world.isFollowerReady ? 'replicate' : 'probe',
      match: 100
    }))
    progress.push({ id: receiver, state: world.receiverState, match: 0 })
    return { id, leader: world.leader, term: world.term, commit: member.applied.index, progress } as unknown as Status
  },
  isDamaged: false,
  isInstalling: false,
  get time() {
    return { ask: () => {}, roundTrips: world.roundTrips }
  },
  receiving: () => {},
  takeTables: async () => false,
  fullFollower: { fitOf: async (_, plain) => plain, noteInstalled: () => {} },
  catchUps: { noteSnapshot: () => {}, noteReceived: () => {}, noteSpooled: (last) => void world.onSpooled(last) },
  receiveLogged: ({ index, logTerm }, entries) => {
    if (index !== member.log.lastIndex || logTerm !== member.log.term(index)) return
    member.log.append(entries)
    void member.apply(entries)
  },
  install: (message) => {
    world.installed.push(message)
    return member.install(message.snapshot.ref as IncomingSnapshot)
  }
})

async function start(id: number): Promise<void> {
  const directory = join(root, `${id}`)
  const member = await openMember(directory, {
    ...engine,
    encryptionKey: id === receiver ? world.receiverKey : undefined
  })
  member.keepFrom(1)
  const send = (to: number, message: Buffer) =>
    Boolean(setImmediate(() => nodes.get(to)?.dispatcher.dispatch(id, message)))
  const isConnected = (to: number) => to !== world.absent
  const dispatcher = new PeerDispatcher<number>()
  const calls = new PeerCalls({ dispatcher, ownId: id, newId: randomUUID, send, isConnected, after: clock.after })
  const counts = { sentBytes: 0, receivedBytes: 0 }
  const snapshots = new Snapshots({
    ...{ member, directory, calls, clock, counts, bytesPerSecond },
    store: storeOf(id, member),
    onEvent: (event) => void world.events.push(event),
    send: transfer
  })
  nodes.set(id, { member, dispatcher, calls, snapshots, counts })
}

async function stop(id: number): Promise<void> {
  node(id).calls.close()
  node(id).snapshots.close()
  await node(id).member.close()
  nodes.delete(id)
}

/** Applies an entry on the leader and the follower, which each write a table of their own. */
async function addTable(keyNumber?: number): Promise<void> {
  const index = node(leader).member.applied.index + 1
  const entry = {
    ...batchesOf((batch) => batch.put(1, `key ${keyNumber ?? index}`, noiseBytes(index, tableBytes)), 1),
    index,
    term: 1
  }
  for (const { member } of [node(leader), node(follower)]) {
    member.log.append([entry])
    await member.apply([entry])
    await member.flush()
  }
}

function send(to = receiver): Promise<void> {
  const { member, snapshots } = node(world.leader)
  const snapshot = { index: member.flushed.index, term: 1, membership: emptyMembership, ref: undefined }
  return snapshots.send({ kind: 'snapshot', from: world.leader, to, term: world.term, snapshot })
}

async function interrupt(): Promise<void> {
  world.midway = () => {
    throw new Error('cut')
  }
  await expect(send()).rejects.toThrow()
}

async function expectReceived(tables: number): Promise<void> {
  const valuesOf = async (id: number) => Buffer.concat(await node(id).member.database.values({ limit: tables }).all())
  expect(node(receiver).member.applied.index).toBe(tables)
  expect((await valuesOf(receiver)).equals(await valuesOf(leader))).toBe(true)
}

const source = () => Database.componentsOf(node(leader).member.database)

/** The number of replaced tables on the disk of the leader. */
async function keptTables(): Promise<number> {
  await source().fileGc.collect()
  return source().tree.obsolete.size
}

/** Replaces the table of the leader that has this key. */
async function rewrite(keyNumber: number): Promise<void> {
  await addTable(keyNumber)
  const key = Buffer.from(`key ${keyNumber}`)
  await node(leader).member.database.compact({ gte: key, lte: key })
}

async function giveWay(): Promise<void> {
  expect(source().health.takeFromCopies(1)).toBe(true)
  expect(await keptTables()).toBe(0)
}

const receivedTables = (): number => node(receiver).counts.receivedBytes / tableBytes

beforeEach(async () => {
  root = scratch()
  world = freshWorld()
  for (const memberId of [leader, follower, receiver]) {
    const membership = { membership: emptyMembership }
    await becomeMember(join(root, `${memberId}`), { clusterId: 'lakes', memberId, membership }, engine)
    await start(memberId)
  }
  await addTable()
  await addTable()
})

afterEach(async () => {
  for (const id of [...nodes.keys()]) await stop(id)
})

test('a snapshot takes as long as its rate requires', async () => {
  await send()
  await expectReceived(2)
  expect(world.nowMs).toBeGreaterThan(1_000)
  expect(world.nowMs).toBeLessThan(1_200)
})

test('a transfer continues at its last byte after a restart of the receiver, although the sender has compacted', async () => {
  await interrupt()
  const before = receivedTables()
  await stop(receiver)
  await addTable()
  await node(leader).member.database.compact()
  await start(receiver)
  await send()
  await expectReceived(2)
  expect(before + receivedTables()).toBeCloseTo(2, 1)
})

test('replaced tables are sent first, and each is removed when the receiver has it', async () => {
  await node(leader).member.database.compact()
  for (const key of [3, 4, 5]) await rewrite(key)
  let chunks = 0
  world.onChunk = async () => {
    if (++chunks === 1) await rewrite(3)
    if (chunks <= 4) expect(await keptTables()).toBe(1)
    else await expect.poll(keptTables, { timeout: 20_000 }).toBe(0)
  }
  await send()
  expect(await node(receiver).member.database.count()).toBe(5)
})

test('tables that the receiver had already are not kept', async () => {
  await send()
  await addTable()
  world.onChunk = async () => {
    await node(leader).member.database.compact()
    expect(await keptTables()).toBe(1)
  }
  await send()
  await expectReceived(3)
})

test('a transfer gives way, and ends with newer tables', async () => {
  await node(leader).member.database.compact()
  for (const key of [3, 4, 5]) await rewrite(key)
  let chunks = 0
  // This is the table that is being read.
  world.onChunk = () => ++chunks === 5 && rewrite(3).then(giveWay)
  await expect(send()).rejects.toThrow('room for writes')
  await node(leader).member.damageChecked()
  expect(node(leader).member.damage).toBeUndefined()
  await send()
  await expectReceived(6)
  expect(receivedTables()).toBeLessThan(6)
})

test('an interrupted transfer gives way', async () => {
  await interrupt()
  await addTable()
  await node(leader).member.database.compact()
  await giveWay()
  await send()
  await expectReceived(3)
})

test('a receiver that has lost a released table gets newer tables', async () => {
  await interrupt()
  await addTable()
  await node(leader).member.database.compact()
  await expect.poll(keptTables).toBe(1)
  rmSync(incoming(), { recursive: true })
  await send()
  await expectReceived(3)
  expect(await keptTables()).toBe(0)
})

test('a transfer that is slower than the rewrites logs both rates, and ends when they stop', async () => {
  await node(leader).member.database.compact()
  world.onChunk = () =>
    rewrite(1)
      .then(() => rewrite(2))
      .then(giveWay)
  const logged = () => world.events.filter(({ kind }) => kind === 'outpaced')
  for (let i = 0; i < 10 && logged().length === 0; i++) await expect(send()).rejects.toThrow('room for writes')
  expect(logged()).toMatchObject([
    { receiver, reason: expect.stringMatching(/copies [1-9].*\/s, but .* at [1-9].*\/s/) }
  ])
  world.onChunk = () => undefined
  await send()
  await expectReceived(node(leader).member.applied.index)
})

test('a follower sends the snapshot in the name of the leader', async () => {
  world.isFollowerReady = true
  await send()
  await expectReceived(2)
  expect(node(leader).counts.sentBytes).toBe(0)
  expect(world.installed).toMatchObject([{ from: leader, term: 1 }])
})

test('no table is sent again after a change of the leader during the transfer', async () => {
  world.isFollowerReady = true
  world.midway = () => Object.assign(world, { leader: follower, term: 2 })
  await expect(send()).rejects.toThrow()
  await send()
  await expectReceived(2)
  expect(receivedTables()).toBeCloseTo(2, 1)
  expect(world.installed).toMatchObject([{ from: follower, term: 2 }])
})

test('a follower refuses the order of a former leader', async () => {
  world.isFollowerReady = true
  const sent = send()
  world.term = 2
  await expect(sent).rejects.toThrow('The leader has changed.')
})

test.each([
  ['near the leader', 1, leader],
  ['as far as the follower', 80, follower]
])('a receiver that is %s gets the snapshot from the nearest member', async (_, receiverMs, source) => {
  world.isFollowerReady = true
  world.roundTrips.note(follower, 80)
  world.roundTrips.note(receiver, receiverMs)
  await send()
  expect([leader, follower].filter((id) => node(id).counts.sentBytes > 0)).toEqual([source])
})

test('a receiver that has caught up with the log while it was asked gets no snapshot', async () => {
  const sent = send()
  world.receiverState = 'replicate'
  await sent
  expect([leader, follower].map((id) => node(id).counts.sentBytes)).toEqual([0, 0])
})

test('another source starts again once the first one has been absent for a while, and its files are removed', async () => {
  world.isFollowerReady = true
  await interrupt()
  Object.assign(world, { isFollowerReady: false, absent: follower })
  await stop(receiver)
  await start(receiver)
  await expect(send()).rejects.toThrow('does not answer')
  world.nowMs += 10_000
  await send()
  await expectReceived(2)
  expect(readdirSync(incoming())).toEqual([])
})

test('a transfer keeps its source however often it is interrupted or cannot begin', async () => {
  world.isFollowerReady = true
  await interrupt()
  world.absent = receiver
  for (let i = 0; i < 5; i++) await expect(send()).rejects.toThrow('cannot be reached')
  world.absent = 0
  vi.spyOn(node(receiver).member, 'spaceBytes').mockResolvedValueOnce(0)
  await expect(send()).rejects.toThrow()
  await node(follower).member.database.compact()
  await send()
  await expectReceived(2)
  expect(receivedTables()).toBeCloseTo(2, 1)
})

test('a former leader continues its transfer after all members have restarted', async () => {
  await interrupt()
  const before = receivedTables()
  for (const id of [leader, follower, receiver]) await stop(id).then(() => start(id))
  Object.assign(world, { leader: follower, term: 2 })
  await send()
  await expectReceived(2)
  expect(node(follower).counts.sentBytes).toBe(0)
  expect(before + receivedTables()).toBeCloseTo(2, 1)
})

test('a second snapshot comes from the source of the first, also after a restart of the receiver', async () => {
  await send()
  await stop(receiver).then(() => start(receiver))
  world.isFollowerReady = true
  await addTable()
  await send()
  await expectReceived(3)
  expect(receivedTables()).toBeCloseTo(1, 1)
})

/** Interrupts a transfer once the receiver has fetched the entries 3 and 4. */
async function fetchEntries(): Promise<void> {
  vi.spyOn(node(leader).member, 'hasLittleRoomForLog', 'get').mockReturnValue(true)
  await interrupt()
  await addTable()
  await addTable()
  world.stall = new Promise((resolve) => {
    world.onSpooled = (last) => last === 4 && resolve()
  })
  await expect(send()).rejects.toThrow('cut')
  world.stall = undefined
}

test.each([
  ['without a key', undefined],
  ['encrypted', '1a'.repeat(32)]
])(
  'a leader with little room sends the new entries during the transfer, which outlast a restart %s',
  async (_, key) => {
    const { member } = node(leader)
    const directory = join(root, `${receiver}`)
    await stop(receiver)
    rmSync(directory, { recursive: true })
    world.receiverKey = key
    const identity = { clusterId: 'lakes', memberId: receiver, membership: { membership: emptyMembership } }
    await becomeMember(directory, identity, { ...engine, ...(key && { encryptionKey: key }) })
    await start(receiver)
    await fetchEntries()
    expect(readFileSync(join(incoming(), 'log', '3-3')).includes('key 3')).toBe(key === undefined)
    await stop(receiver).then(() => start(receiver))
    member.keepFrom(Number.POSITIVE_INFINITY)
    member.reclaim()
    await expect.poll(() => member.log.firstIndex).toBeGreaterThan(3)
    await send()
    expect(world.installed).toMatchObject([{ snapshot: { index: 2 } }])
    await expect.poll(() => readdirSync(incoming())).toEqual([])
    await expectReceived(4)
    expect(receivedTables()).toBeLessThan(1)
  }
)

test('fetched entries that a newer snapshot contains leave their room to it', async () => {
  await fetchEntries()
  await stop(leader).then(() => start(leader))
  const hasEntries = () => existsSync(join(incoming(), 'log', '3-3'))
  vi.spyOn(node(receiver).member, 'spaceBytes').mockImplementation(async () => (hasEntries() ? 2 : 4) * tableBytes)
  await send()
  await expectReceived(4)
})

test('fetched entries in a torn file are not applied', async () => {
  await fetchEntries()
  await stop(receiver)
  const path = join(incoming(), 'log', '4-4')
  truncateSync(path, statSync(path).size - 1)
  await start(receiver)
  vi.spyOn(node(leader).member, 'hasLittleRoomForLog', 'get').mockReturnValue(false)
  await send()
  await expect.poll(() => readdirSync(incoming())).toEqual([])
  await expectReceived(3)
})

test('an attempt that is interrupted does not read the tables of earlier ones', async () => {
  await addTable()
  await addTable()
  await interrupt()
  const verified = vi.spyOn(node(receiver).member, 'verifyTable')
  world.stall = Promise.resolve()
  await expect(send()).rejects.toThrow('cut')
  expect(verified).not.toHaveBeenCalled()
  world.stall = undefined
  await send()
  expect(verified).toHaveBeenCalledTimes(4)
})

test('no verification of a transfer waits for a compaction', async () => {
  const spies = [leader, receiver].map((id) => vi.spyOn(node(id).member, 'verifyTable'))
  await send()
  for (const { mock } of spies) expect(new Set(mock.calls.map((call) => call[2]?.isUrgent))).toEqual(new Set([true]))
})

test('a table that is damaged on its way is not installed, and is the only one that is sent again', async () => {
  world.midway = (chunk) => chunk.writeUInt8(chunk.readUInt8(9) ^ 1, 9)
  await expect(send()).rejects.toThrow()
  expect(world.installed).toEqual([])
  await send()
  await expectReceived(2)
  expect(receivedTables()).toBeCloseTo(3, 1)
})

test('files that were damaged between two attempts are not installed', async () => {
  await interrupt()
  for (const name of readdirSync(incoming())) writeFileSync(join(incoming(), name), 'damage', { flag: 'r+' })
  for (const _ of readdirSync(incoming())) await expect(send()).rejects.toThrow()
  await send()
  await expectReceived(2)
})

test('a second snapshot leaves out the tables of the first', async () => {
  await send()
  await addTable()
  await send()
  await expectReceived(3)
  expect(receivedTables()).toBeCloseTo(3, 1)
})

test('a member without room refuses a snapshot before any table is sent', async () => {
  vi.spyOn(node(receiver).member, 'spaceBytes').mockResolvedValue(tableBytes)
  await expect(send()).rejects.toThrow('no room')
  expect(receivedTables()).toBe(0)
})

test('a transfer that has filled the disk frees it, and is repeated only with room to spare', async () => {
  const { member } = node(receiver)
  const space = vi.spyOn(member, 'spaceBytes').mockResolvedValue(2.01 * tableBytes)
  vi.spyOn(member, 'appendTo').mockRejectedValueOnce(Object.assign(new Error('full'), { code: 'VARVE_DISK_FULL' }))
  await expect(send()).rejects.toThrow('full')
  expect(existsSync(incoming())).toBe(false)
  await expect(send()).rejects.toThrow('no room')
  space.mockResolvedValue(2.1 * tableBytes)
  await send()
  await expectReceived(2)
})

test('the files of an abandoned transfer are removed', async () => {
  await interrupt()
  expect(readdirSync(incoming())).toHaveLength(2)
  for (const call of [...world.timeouts]) call()
  await expect.poll(() => existsSync(incoming()), { timeout: 20_000 }).toBe(false)
})

test('a third snapshot has to wait for one of the first two', async () => {
  for (const silent of [4, 5]) send(silent).catch(() => undefined)
  await expect(send()).rejects.toThrow('Other snapshots')
})
