// A healthy cluster under load, as a real Prometheus sees it. The long form runs for ten minutes, with the intervals and
// rules as they are deployed.
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { campaign, report } from '../../support/campaign.ts'
import { skipUnless } from '../../support/skip.ts'
import type { ClusterProcesses } from '../cluster/support/nodes.ts'
import { connect, startCluster } from './support/operated.ts'
import { monitoringFile, needsPrometheus, Prometheus, patiently } from './support/prometheus.ts'

const { panels } = JSON.parse(monitoringFile('dashboard.json')) as { panels: { targets: { expr: string }[] }[] }
const queries = panels
  .flatMap(({ targets }) => targets)
  .map(({ expr }) => expr.replaceAll(/\$(instance|shard)/g, '.*').replaceAll('$__rate_interval', '1m'))

/** Sends up to 1 000 writes and 1 000 reads a second, and one wrong request. Returns the number of the right ones. */
async function load(cluster: ClusterProcesses, ms: number): Promise<number> {
  await using wire = await connect(await cluster.leader())
  await expect(wire.call('INCR', 'seed')).rejects.toThrow()
  let count = 0
  for (const endMs = performance.now() + ms; performance.now() < endMs;) {
    const pairs = Array.from({ length: 20 }, () => [
      wire.call('SET', `key${count++ % 100_000}`, 'x'.repeat(100)),
      wire.call('GET', 'seed')
    ])
    await Promise.all([sleep(20), ...pairs.flat()])
  }
  return 2 * count
}

describe.runIf(skipUnless(...needsPrometheus))('under load', () => {
  test('every query of the dashboard returns numbers', async () => {
    const { cluster, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    let left = queries
    const empty = async (): Promise<string[]> => {
      await load(cluster, 200)
      const results = await Promise.all(left.map((query) => prometheus.query(query)))
      left = left.filter((_, i) => !results[i]?.some(({ value }) => Number.isFinite(Number(value[1]))))
      return left
    }
    await expect.poll(empty, patiently).toEqual([])
  })

  test('no alert fires under a steady load', async () => {
    const minutes = campaign('quiet alerts', { short: 1, long: 10 })
    const { cluster, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts, 'as deployed')
    const rounds: number[] = []
    // A round can fail if the machine stalls. The alerts are then still judged.
    for (const endMs = performance.now() + minutes * 60_000; performance.now() < endMs;)
      rounds.push(await load(cluster, 5_000).catch(() => 0))
    const requests = rounds.reduce((sum, count) => sum + count)
    const failedRounds = rounds.filter((count) => count === 0).length
    const alerts = async (state: string): Promise<unknown[]> =>
      (await prometheus.query(`max_over_time(ALERTS{alertstate="${state}"}[1h])`)).map(
        ({ metric }) => metric['alertname']
      )
    report('quiet alerts', { requests, failedRounds, firing: await alerts('firing'), pending: await alerts('pending') })
    expect(await prometheus.query(`sum_over_time(up[1h]) >= ${minutes * 3}`)).toHaveLength(3)
    expect(requests).toBeGreaterThan(minutes * 6_000)
    expect(await alerts('firing')).toEqual([])
  })
})
