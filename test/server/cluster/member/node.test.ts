// Tests nodes with real sockets and disks: they form a cluster, elect a leader, and continue after its loss.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { systemClock } from '../../../../server/base/net/clock.ts'
import { encodePeerMessage } from '../../../../server/base/peers/messages.ts'
import { type ClusterNode, type NodeOptions, startNode } from '../../../../server/cluster/member/node.ts'
import { type Store, StoreError, type StoreOperation } from '../../../../server/core/store/store.ts'
import { clusterScratch } from '../../support/stalls.ts'

let directory: string
let running: ClusterNode[] = []

/** The nodes are halted first, or the last leader would wait for a successor. */
async function stopAll(): Promise<void> {
  for (const { store } of running) store.halt()
  await Promise.all(running.splice(0).map((node) => node.close()))
}

beforeEach(() => {
  directory = clusterScratch()
})

afterEach(async () => {
  await stopAll()
})

const failures: Error[] = []
/** With this timeout the first leader is the chosen one, also if the disk is slow. */
const calm = { electionTimeoutMs: 2_500 }
const start = async (ports: readonly number[], i: number, options: Partial<NodeOptions> = {}): Promise<ClusterNode> => {
  const node = await startNode({
    directory: join(directory, `node${i + 1}`),
    name: String(i + 1),
    wantsToLead: i === 0,
    listen: { host: '127.0.0.1', port: ports[i] as number },
    clientAddress: `127.0.0.1:${9000 + i}`,
    peers: ports.filter((_, other) => other !== i).map((port) => ({ addresses: [`127.0.0.1:${port}`] })),
    engine: {},
    clock: systemClock,
    clientTls: false,
    insecure: false,
    onWaiting: () => {},
    onNotice: () => {},
    onFailure: (error) => failures.push(error),
    ...options
  })
  running.push(node)
  return node
}

const put = (key: string, value: string): StoreOperation => ({
  type: 'put',
  key: Buffer.from(key),
  value: Buffer.from(value)
})
const pause = () => sleep(1)

/** Repeats a call that has met an election or a time limit of the member, as it may on a busy machine. */
async function repeated<Result>(call: () => Promise<Result>): Promise<Result> {
  for (; ; await pause()) {
    try {
      return await call()
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
    }
  }
}

const write = (nodes: readonly ClusterNode[], key: string, value: string) =>
  repeated(async () => (await leaderOf(nodes)).store.write([put(key, value)]))
const read = async (store: Store, key: string) => {
  const [value] = await repeated(() => store.getMany([Buffer.from(key)]))
  return value && Buffer.from(value).toString()
}
const leaderOf = async (nodes: readonly ClusterNode[]): Promise<ClusterNode> => {
  for (;;) {
    const leader = nodes.find(({ store }) => store.leadership.isReady)
    if (leader !== undefined) return leader
    await pause()
  }
}

/** Peer messages reach their recipient and name their sender. */
async function sayNotes(nodes: readonly ClusterNode[]): Promise<void> {
  while (!nodes.every(({ view }) => view.peers.every(({ isConnected }) => isConnected))) await pause()
  const heard: string[] = []
  for (const { view } of nodes) {
    view.peerMessages.on('published', String, (from, note) => void heard.push(`${from} to ${view.ownId}: ${note}`))
  }
  const ids = nodes.map(({ view }) => view.ownId)
  const said: string[] = []
  for (const { view } of nodes) {
    for (const to of ids.filter((id) => id !== view.ownId)) {
      expect(view.peerMessages.send(to, encodePeerMessage('published', 'hello'), 1_000)).toBe(true)
      said.push(`${view.ownId} to ${to}: hello`)
    }
  }
  while (heard.length < said.length) await pause()
  expect(heard.sort()).toEqual(said.sort())
}

test('three nodes form a cluster, serve, lose their leader and restart', async () => {
  const ports = await steadyPorts(3)
  const nodes = await Promise.all([0, 1, 2].map((i) => start(ports, i, calm)))
  const leader = await leaderOf(nodes)
  expect(leader.view.members.map(({ name }) => name)).toEqual(['1', '2', '3'])
  await write(nodes, 'k', 'first')
  const long = 'v'.repeat(3_000_000)
  await write(nodes, 'long', long)
  for (const { store } of nodes) {
    expect(await read(store, 'k')).toBe('first')
    expect((await read(store, 'long')) === long).toBe(true)
  }
  await sayNotes(nodes)
  running = running.filter((node) => node !== leader)
  await leader.close()
  const rest = nodes.filter((node) => node !== leader)
  await write(rest, 'k', 'second')
  const again = await start(ports, nodes.indexOf(leader))
  expect(await read(again.store, 'k')).toBe('second')
  expect(again.view.clusterId).toBe(leader.view.clusterId)
  expect(again.view.ownId).toBe(leader.view.ownId)
  await stopAll()
  const all = await Promise.all([0, 1, 2].map((i) => start(ports, i)))
  await leaderOf(all)
  for (const { store } of all) expect(await read(store, 'k')).toBe('second')
  expect(failures).toEqual([])
})

test('a stand-alone database becomes a member with its data, and the others receive them', async () => {
  const before = await open(join(directory, 'node3'), { memtableBytes: 64 << 10, valueEncoding: 'utf8' })
  const names = Array.from({ length: 3_000 }, (_, i) => `city ${String(i).padStart(5, '0')}`)
  for (let at = 0; at < names.length; at += 100) {
    await before.batch(names.slice(at, at + 100).map((key) => ({ type: 'put' as const, key, value: `of ${key}` })))
  }
  await before.del(names[7] as string)
  await before.close()
  const ports = await steadyPorts(3)
  const nodes = await Promise.all([0, 1, 2].map((i) => start(ports, i, calm)))
  const leader = await leaderOf(nodes)
  expect(nodes.indexOf(leader)).toBe(2)
  await write(nodes, 'new', 'value')
  const keys = names.map((name) => Buffer.from(name))
  for (const { store } of nodes) {
    expect(await read(store, 'new')).toBe('value')
    const values = await repeated(() => store.getMany(keys))
    expect(values.map((value) => value && Buffer.from(value).toString())).toEqual(
      names.map((name, i) => (i === 7 ? undefined : `of ${name}`))
    )
  }
  // The data received as tables are still there after a restart.
  await stopAll()
  const again = await Promise.all([0, 1, 2].map((i) => start(ports, i)))
  await leaderOf(again)
  for (const { store } of again) expect(await read(store, names[42] as string)).toBe(`of ${names[42]}`)
  expect(failures).toEqual([])
})
