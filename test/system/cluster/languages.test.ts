// The clients of Node.js, Python, Go, Java and .NET write to one cluster together, in their plain, Sentinel and cluster
// modes.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { campaign, report } from '../../support/campaign.ts'
import { goRedisLibraries, jedisLibraries, stackExchangeLibraries } from './support/compiled-clients.ts'
import { type Counter, libraries, plainLibraries, startCounters } from './support/counters.ts'
import { Drill } from './support/drill.ts'
import { ClusterProcesses, withoutElections } from './support/nodes.ts'

const sizes = campaign('languages', { short: { transfers: 3, kills: 1 }, long: { transfers: 100, kills: 3 } })
const pauseMs = 100
/** A killed member stays down for this time, so that a client shows whether it finds the next leader by itself. */
const downMs = 20_000

const allLibraries = () => [
  ...libraries,
  ...plainLibraries,
  ...goRedisLibraries(),
  ...jedisLibraries(),
  ...stackExchangeLibraries()
]
const portsOf = ({ nodes }: ClusterProcesses): number[] => nodes.map(({ port }) => port)

/** Reports what has happened to each library since the last call. The gaps depend on the machine and are not judged. */
function takeFigures(event: string, counters: readonly Counter[], drill: Drill) {
  const failures = drill.failures[event] ?? []
  delete drill.failures[event]
  const figures = [...new Set(counters.map(({ library }) => library))].map((library) => {
    const own = counters.filter((counter) => counter.library === library)
    const failed = failures.filter((failure) => failure.startsWith(`${library}: `))
    const gapMs = Math.round(Math.max(...own.map(({ gapMs }) => gapMs)))
    const surplus = own.reduce((sum, { surplus }) => sum + surplus, 0)
    const steps = own.reduce((sum, { steps }) => sum + steps, 0)
    return { library, steps, surplus, gapMs, failed: failed.length, firstFailure: failed[0]?.slice(library.length + 2) }
  })
  for (const counter of counters) counter.gapMs = counter.surplus = 0
  console.log(`languages, ${event}:\n${figures.map((one) => JSON.stringify(one)).join('\n')}`)
  report(`languages ${event}`, { figures })
  return figures
}

test('no acknowledged write is lost or doubled in handovers and a rolling restart', async () => {
  const all = allLibraries()
  await using cluster = await ClusterProcesses.start(withoutElections)
  const counters = await startCounters(portsOf(cluster), all, pauseMs)
  const drill = new Drill(cluster, counters)
  for (let i = 0; i < sizes.transfers; i++) {
    const next = (await drill.followers())[i % 2]
    await drill.event('transfers', () => drill.command(`transfer ${next?.id}`))
  }
  const transfers = takeFigures('transfers', counters, drill)
  for (const node of cluster.nodes) await drill.event('rolling restart', () => drill.restart(node))
  const restarts = takeFigures('rolling restart', counters, drill)
  await drill.end()
  // Jedis repeats no pipeline after MOVED, and go-redis no transaction whose connection it has closed.
  const failing = transfers.filter(({ library, failed }) => failed > 0 && !/ClusterPipeline|transactions/.test(library))
  expect([failing, transfers.filter(({ surplus }) => surplus > 0)]).toEqual([[], []])
  // A step also fails if its connection ends between the increment and the read.
  expect(restarts.filter(({ surplus, failed }) => surplus > failed)).toEqual([])
})

test('no acknowledged write is lost when the leader is killed', async () => {
  const all = allLibraries()
  await using cluster = await ClusterProcesses.start()
  const counters = await startCounters(portsOf(cluster), all, pauseMs)
  const drill = new Drill(cluster, counters)
  for (let i = 1; i <= sizes.kills; i++) {
    await drill.event(`kill ${i}`, async () => {
      const leader = await cluster.leader()
      await cluster.kill(leader)
      await sleep(downMs)
      await cluster.restart(leader)
    })
    takeFigures(`kill ${i}`, counters, drill)
  }
  await drill.end()
})
