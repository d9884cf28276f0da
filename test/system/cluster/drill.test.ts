// Runs all supported client libraries under load through the planned events of a cluster, and through kill -9.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { campaign, isLong, report } from '../../support/campaign.ts'
import { built } from '../released/support/builds.ts'
import { configuredLibraries, libraries, progressOf, startCounters } from './support/counters.ts'
import { Drill } from './support/drill.ts'
import { ClusterProcesses, type Node } from './support/nodes.ts'

const sizes = campaign('drill', { short: { transfers: 3, kills: 1 }, long: { transfers: 30, kills: 3 } })

const portsOf = ({ nodes }: ClusterProcesses): number[] => nodes.map(({ port }) => port)

function show(name: string, figures: Record<string, unknown>): void {
  console.log(`drill, ${name}: ${JSON.stringify(figures)}`)
  report(`drill ${name}`, figures)
}

test('no call fails during planned events', async () => {
  await using cluster = await ClusterProcesses.start()
  const drill = new Drill(cluster, await startCounters(portsOf(cluster)))
  const follower = async () => (await drill.followers()).at(-1) as Node
  await drill.event('a dead node replaced', async () => drill.replace(await follower()))
  for (let i = 0; i < sizes.transfers; i++) await drill.event('transfer', () => drill.command('transfer'))
  // Clients have a second to leave a member that stops, so these events need a machine that is not overloaded.
  await drill.event('the leader restarted', async () => drill.restart(await cluster.leader()))
  for (const node of cluster.nodes) await drill.event('rolling restart', () => drill.restart(node))
  for (const id of [4, 5]) await drill.event('a member added', () => drill.add(id))
  await drill.event('a follower removed', async () => drill.remove(await follower()))
  await drill.event('the leader removed', async () => drill.remove(await cluster.leader()))
  show('planned events', await drill.end())
  expect(drill.failures).toEqual({})
})

test('every client works again after kill -9 of the leader', async () => {
  await using cluster = await ClusterProcesses.start()
  const counters = await startCounters(
    portsOf(cluster),
    isLong ? [...libraries, ...configuredLibraries] : libraries,
    isLong ? 0 : 50
  )
  const drill = new Drill(cluster, counters)
  // This library looks for another master only after MOVED, so it waits until the killed member is back.
  const searching = counters.filter(({ library }) => library !== 'node-redis 5 Cluster')
  for (let i = 0; i < sizes.kills; i++) {
    await drill.event('kill -9', async () => {
      const leader = await cluster.leader()
      await cluster.kill(leader)
      // node-redis 6 takes five seconds.
      if (isLong) await progressOf(searching)
      await cluster.restart(leader)
    })
  }
  const { calls, surplus } = await drill.end()
  const gapsMs: Record<string, number> = {}
  for (const { library, gapMs } of counters) gapsMs[library] = Math.max(gapsMs[library] ?? 0, Math.round(gapMs))
  show('kill -9', { calls, gapsMs, surplus, failures: drill.failures })
})

test('no call fails in a rolling upgrade from the last release', async () => {
  await using cluster = await ClusterProcesses.start({ program: (await built(lastRelease.version)).program })
  const drill = new Drill(cluster, await startCounters(portsOf(cluster)))
  for (const node of await drill.followers()) await drill.event('a follower upgraded', () => drill.restart(node))
  await drill.event('the leader upgraded', async () => drill.restart(await cluster.leader()))
  await drill.event('finalize', () => drill.command('upgrade finalize'))
  await drill.event('transfer', () => drill.command('transfer'))
  show('rolling upgrade', await drill.end())
  expect(drill.failures).toEqual({})
})

// The gaps depend on the machine, so they are reported and not judged.
describe('write gaps', () => {
  let cluster: ClusterProcesses
  beforeAll(async () => {
    cluster = await ClusterProcesses.start()
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  test.each(libraries)('%s alone: no call fails or runs twice during transfers', async (...library) => {
    const counters = await startCounters(portsOf(cluster), [library])
    const drill = new Drill(cluster, counters)
    const gaps: number[] = []
    for (let i = 0; i < sizes.transfers; i++) {
      await using wire = await Wire.connect({ host: '127.0.0.1', port: (await cluster.leader()).port })
      for (const counter of counters) counter.gapMs = 0
      await drill.event('transfer', () => wire.call('VARVE.CLUSTER', 'TRANSFER'))
      gaps.push(Math.round(Math.max(...counters.map(({ gapMs }) => gapMs))))
    }
    const { failures, surplus } = await drill.end()
    show(`write gaps of ${library[0]}`, { worstMs: Math.max(...gaps), gaps })
    expect([failures, surplus]).toEqual([{}, {}])
  })
})
