// Counts with varve/client on a real cluster, through proxies that drop replies, while leaders are killed.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../../server/client/index.ts'
import { isSessionReply, LossyProxy } from '../../server/support/lossy-proxy.ts'
import { randomOf } from '../../server/support/random.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { ClusterProcesses, type Node } from './support/nodes.ts'

const name = 'exactly once'
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

/** The members advertise their proxies, so redirects do not lead around them. */
async function start() {
  const proxies = await Promise.all(numbers(3).map(() => LossyProxy.listen()))
  const addresses = proxies.map(({ port }) => `127.0.0.1:${port}`)
  const cluster = await ClusterProcesses.start({ server: (id) => ({ advertise: addresses[id - 1] }) })
  onTestFinished(async () => {
    await Promise.all([cluster[Symbol.asyncDispose](), ...proxies.map((proxy) => proxy.close())])
  })
  const random = randomOf(seedOf(name))
  const dropped = (): number => proxies.reduce((sum, proxy) => sum + proxy.dropped, 0)
  for (const [i, proxy] of proxies.entries()) {
    proxy.target = (cluster.nodes[i] as Node).port
    proxy.drops = (chunk) => isSessionReply(chunk) && (dropped() === 0 || random.below(10) === 0)
  }
  return { cluster, dropped, client: await Client.connect({ addresses, timeoutMs: 120_000 }) }
}

/** Makes `count` increments, 10 at a time, and adds their replies to `sums`. */
async function increment(client: Client, count: number, sums: number[]): Promise<void> {
  let left = count
  await Promise.all(
    numbers(10).map(async () => {
      while (left-- > 0) sums.push(await client.increment('n'))
    })
  )
}

async function expectCounted({ nodes }: ClusterProcesses, sums: readonly number[], count: number): Promise<void> {
  expect(sums).toEqual(numbers(count))
  for (const { port } of nodes) {
    await using reader = await Client.connect({ port })
    await expect.poll(() => reader.get('n'), { timeout: 60_000 }).toBe(String(count))
    await expect.poll(() => reader.count(), { timeout: 60_000 }).toBe(1)
  }
}

test('every increment counts once through dropped replies and killed leaders', async () => {
  const { count, kills } = campaign(name, { short: { count: 500, kills: 1 }, long: { count: 10_000, kills: 10 } })
  const { cluster, dropped, client } = await start()
  await using _ = client
  const sums: number[] = []
  for (let round = 0; round < kills; round++) {
    const leader = await cluster.leader()
    const killMidway = async (): Promise<void> => {
      while (sums.length < (round + 0.3) * (count / kills)) await sleep(1)
      await cluster.kill(leader)
      await cluster.restart(leader)
    }
    await Promise.all([increment(client, count / kills, sums), killMidway()])
  }
  await expectCounted(cluster, sums, count)
  expect(dropped()).toBeGreaterThan(0)
  report(name, { counted: sums.at(-1), kills, droppedReplies: dropped() })
})
