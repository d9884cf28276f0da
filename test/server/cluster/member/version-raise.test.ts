// A cluster whose stored version is below 7 raises it by itself, before it serves.
import { EventEmitter, once } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { open } from '../../../../lib/index.ts'
import { findingsOf } from '../../../../server/base/topology/health/findings.ts'
import type { ClusterMember } from '../../../../server/base/topology/view.ts'
import { MembershipChanges } from '../../../../server/cluster/member/membership/changes.ts'
import type { Answered } from '../../../../server/cluster/member/membership/discovery.ts'
import { checkedVersion } from '../../../../server/cluster/member/membership/earlier-cluster.ts'
import { type ListedMember, memberListOf } from '../../../../server/cluster/member/membership/member-list.ts'
import { ReadIndex } from '../../../../server/cluster/member/reads/read-index.ts'
import { outdatedFault, TransportFault } from '../../../../server/cluster/transport/fault.ts'
import { ownVersions } from '../../../../server/cluster/transport/handshake.ts'
import { Transport } from '../../../../server/cluster/transport/transport.ts'
import { Site } from '../support/site.ts'
import { planCluster } from '../support/stored-versions.ts'
import { identityOf, memberOf, transportOf } from '../support/transports.ts'

async function siteOf(version: number, numbers = [1, 2, 3], hasIndex = false): Promise<Site> {
  const site = await Site.empty()
  if (hasIndex) {
    await using db = await open(site.directory(1), { valueEncoding: 'json' })
    await db.index('n', 'n').ready
  }
  const founders = numbers.map((n) => ({ directory: site.directory(n), peerPort: site.ports[n] as number }))
  await planCluster(version, founders, hasIndex)
  return site
}

/** Each attempt to propose the new version fails, after the indexes were marked. */
function preventRaise() {
  const raising = vi.spyOn(MembershipChanges.prototype, 'raiseVersion').mockRejectedValue(new Error('Not yet.'))
  onTestFinished(() => raising.mockRestore())
  return raising
}

test.each([1, 2, 3, 4, 5, 6])('version %i becomes 7 although the members start one after another', async (version) => {
  const site = await siteOf(version)
  expect((await site.start(3)).view.version).toBe(version)
  await site.start(1)
  await site.put('key', 'value')
  await site.start(2)
  for (const n of [1, 2, 3]) expect([await site.get(n, 'key'), site.node(n).view.version]).toEqual(['value', 7])
  expect(site.said.filter((line) => line.includes('finalize'))).toEqual([])
})

test('a single member raises its version, admits a new node, and is finalized only on request', async () => {
  const site = await siteOf(1, [1])
  await site.start(1, { peers: [] })
  await site.start(2, await site.invite(2))
  await site.voters(1, 2)
  expect([1, 2].map((n) => site.node(n).view.version)).toEqual([7, 7])
  await site.change((control) => control.finalize(false))
  await site.until(() => [1, 2].every((n) => site.node(n).view.version === newestClusterVersion))
})

test('a new cluster from the copy of a raised member has the newest one', async () => {
  const old = await siteOf(4, [1])
  const { store } = await old.start(1, { peers: [] })
  await old.put('key', 'value')
  const site = await Site.empty()
  await store.database.checkpoint(site.directory(1))
  await site.startAll(1, 2, 3)
  expect([await site.get(3, 'key'), site.node(3).view.version]).toEqual(['value', newestClusterVersion])
})

test('writes, reads and finalize wait for the raise, which the next leader repeats', async () => {
  const site = await siteOf(4)
  const raising = preventRaise()
  await site.startAll(1, 2, 3)
  const versionAfter = async (work: Promise<unknown>, n: number) => work.then(() => site.node(n).view.version)
  const leader = await site.atLeader(async ({ view }) => Number(view.ownId))
  const key = Buffer.from('key')
  const { store, view } = site.node(leader)
  const early = Promise.allSettled([store.write([{ type: 'put', key, value: key }]), view.membership?.finalize(true)])
  const others = [1, 2, 3].filter((n) => n !== leader)
  const reads = others.map((n) => versionAfter(site.get(n, 'key'), n))
  const attempts = raising.mock.calls.length
  await site.until(() => raising.mock.calls.length > attempts + 10)
  await site.stop(leader)
  raising.mockRestore()
  expect((await early).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  expect(await Promise.all(reads)).toEqual([7, 7])
  expect(await site.get(others[0] as number, 'key')).toBeUndefined()
})

test('a follower that restarts with all entries before the raise answers no read until then', async () => {
  const site = await siteOf(4, [1, 2, 3], true)
  const pause = new EventEmitter()
  const raising = preventRaise().mockImplementation(async () => void (await once(pause, 'end')))
  const answering = vi.spyOn(ReadIndex.prototype, 'answered')
  onTestFinished(() => answering.mockRestore())
  await site.startAll(1, 2, 3)
  await site.until(() => raising.mock.calls.length > 0)
  const leader = await site.atLeader(async (node) => node)
  const n = leader === site.node(3) ? 2 : 3
  await site.until(() => site.node(n).store.status().commitIndex >= leader.store.status().commitIndex)
  await site.node(n).store.database.flush()
  await site.stop(n)
  const { store, view } = await site.start(n)
  const version = site.atLeader(() => store.refresh()).then(() => view.version)
  await site.until(() => answering.mock.calls.some(([states]) => states.length > 0))
  raising.mockRestore()
  pause.emit('end')
  expect(await version).toBe(7)
})

test.each([
  [4, true, 7],
  [4, false, 4],
  [5, true, 5]
])('at version %i (with an index: %s), a local read begins at version %i', async (version, hasIndex, expected) => {
  const site = await siteOf(version, [1], hasIndex)
  const raising = preventRaise()
  const { store, view } = await site.start(1, { peers: [] })
  const reads = store.readsAt({ reads: 'local' })
  const seen = site.atLeader(async () => reads.barrier()).then(() => view.version)
  await site.until(() => raising.mock.calls.length > 10)
  raising.mockRestore()
  expect(await seen).toBe(expected)
  await site.put('key', 'value')
  expect(reads.barrier()).toBeUndefined()
})

test('the raise continues after a stop that followed the mark of the indexes', async () => {
  const site = await siteOf(4, [1], true)
  const raising = preventRaise()
  await site.start(1, { peers: [] })
  await site.until(() => raising.mock.calls.length > 0)
  await site.stop(1)
  raising.mockRestore()
  const { view } = await site.start(1, { peers: [] })
  await site.put('key', 'value')
  expect(view.version).toBe(7)
})

test.each([
  [6, 2],
  [7, 0],
  [newestClusterVersion, 0]
])('at version %i, a member asks %i peers before it opens its database', async (version, count) => {
  const site = await siteOf(version)
  const exchange = vi.spyOn(Transport.prototype, 'exchange')
  onTestFinished(() => exchange.mockRestore())
  await site.start(3)
  await site.stop(3)
  exchange.mockClear()
  const asked: number[] = []
  await site.start(3, { onOpen: () => void asked.push(exchange.mock.calls.length) })
  expect(asked).toEqual([count])
})

test('a member of 0.6.0 shows in the health, and prevents even a forced finalize', async () => {
  const site = await siteOf(7)
  await site.startAll(1, 2, 3)
  await site.put('key', 'value')
  await site.stop(3)
  const { view } = site.node(1)
  const listen = { host: '127.0.0.1', port: site.ports[3] as number }
  const { transport, member } = await transportOf(3, '3', { listen, versions: { ...ownVersions, features: 0x1_003f } })
  transport.become(identityOf(member, view.clusterId), members(3))
  await site.until(() =>
    [1, 2].every((n) => site.node(n).view.peers.some(({ versionFault }) => versionFault !== undefined))
  )
  expect(findingsOf({ view, conditionOf: () => undefined }, view.members[2] as ClusterMember)).toMatchObject([
    { kind: 'offline', text: expect.stringContaining('Node "3" runs varve 0.6.0 or earlier') }
  ])
  await expect(site.change((control) => control.finalize(true))).rejects.toThrow('Member 3 runs an older varve')
  await transport.close()
  await site.until(() =>
    [1, 2].every((n) => site.node(n).view.peers.every(({ versionFault }) => versionFault === undefined))
  )
  await site.change((control) => control.finalize(true))
})

const members = (count: number): ListedMember[] =>
  Array.from({ length: count }, (_, at) => memberOf(at + 1, `${at + 1}`))
const known = { ...memberListOf(undefined), version: 6, members: members(3) }
const peerOf = (id: number, clusterId?: string) => identityOf(memberOf(id, `${id}`), clusterId)
const earlier = (id: number, roster = known): Answered => ({ peer: peerOf(id), version: 7, roster })
const tooOld = (id: number) => outdatedFault(peerOf(id), 'Too old.')

test.each([
  ['two members of 0.8.0', known, [earlier(2), earlier(3)], 'members "2", "3" run'],
  ['two members of 0.6.0', known, [tooOld(2), tooOld(3)], 'members "2", "3" run'],
  [
    'its only other voter',
    { ...known, members: members(2) },
    [earlier(2, { ...known, members: members(2) })],
    '"2" runs'
  ]
])('a member ends beside %s', (_, list, outcomes, names) => {
  expect(() => checkedVersion('cluster', list, outcomes)).toThrow(
    new RegExp(`has version 6, and .*${names} an earlier release.* on 0.8.0 .*upgrade finalize`)
  )
})

test.each([
  ['a cluster that was finalized meanwhile', [earlier(2), earlier(3, { ...known, index: 9, version: 7 })], 7],
  ['one member of 0.8.0 with two addresses', [earlier(2), earlier(2), new TransportFault('UNREACHABLE', 'Down.')], 6],
  ['an upgraded member', [earlier(2), { ...earlier(3), version: newestClusterVersion }], 6],
  ['a member that is opening its database', [earlier(2), { peer: peerOf(3), version: 7 }], 6],
  ['another cluster', [2, 3].map((id) => ({ ...earlier(id), peer: peerOf(id, 'other') })), 6]
])('a member continues beside %s', (_, outcomes, version) => {
  expect(checkedVersion('cluster', known, outcomes)).toBe(version)
})
