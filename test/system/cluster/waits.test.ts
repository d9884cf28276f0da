// Waits with ioredis and varve/client on the members of a real cluster, while leaders are killed, drained and stopped.
import { Redis } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../../server/client/index.ts'
import { campaign, report } from '../../support/campaign.ts'
import { ClusterProcesses, type Node, withoutElections } from './support/nodes.ts'

function connect({ port }: Node): Redis {
  // A wait fails if its connection closes.
  const redis = new Redis({ port, retryStrategy: () => null }).on('error', () => {})
  onTestFinished(() => redis.disconnect())
  return redis
}

async function blockedOn(redis: Redis): Promise<number> {
  return Number(/blocked_clients:(\d+)/.exec(await redis.info('clients'))?.[1])
}

test('the waits on followers outlast killed leaders, and a drain or a stop closes their connections', async () => {
  const kills = campaign('waits through kills', { short: 1, long: 30 })
  await using cluster = await ClusterProcesses.start(withoutElections)
  const addresses = cluster.nodes.map(({ port }) => `127.0.0.1:${port}`)
  await using client = await Client.connect({ addresses, timeoutMs: 120_000 })
  let delivered = 0
  for (let round = 0; round < kills; round++) {
    const leader = await cluster.leader()
    const followers = cluster.nodes.filter((node) => node !== leader)
    const [key, taken] = [`jobs:${round}`, [] as number[]]
    const work = async (redis: Redis): Promise<void> => {
      for (let job = await redis.blpop(key, 0); job?.[1] !== 'end'; job = await redis.blpop(key, 0))
        taken.push(Number(job?.[1]))
    }
    const workInSession = async (): Promise<void> => {
      const shift = () => client.list(key).shift({ waitMs: 600_000 })
      for (let job = await shift(); job !== 'end'; job = await shift()) taken.push(Number(job))
    }
    const workers = [workInSession(), ...[...followers, ...followers, ...followers].map((node) => work(connect(node)))]
    const reader = connect(followers[0] as Node)
    const read = reader.xread('BLOCK', 0, 'STREAMS', `events:${round}`, '0')
    const jobs = Array.from({ length: 300 }, (_, i) => i)
    await connect(leader).rpush(key, ...jobs)
    await expect.poll(() => taken.length, { interval: 1 }).toBeGreaterThan(20)
    await cluster.kill(leader)
    const producer = connect(await cluster.leader(followers))
    await producer.rpush(key, ...workers.map(() => 'end'))
    await producer.xadd(`events:${round}`, '1-1', 'a', 'b')
    await Promise.all(workers)
    expect(taken.sort((a, b) => a - b)).toEqual(jobs)
    expect(await read).toEqual([[`events:${round}`, [['1-1', ['a', 'b']]]]])
    delivered += taken.length
    await cluster.restart(leader)
  }
  report('waits through kills', { kills, delivered })

  const leader = await cluster.leader()
  const follower = cluster.nodes.find((node) => node !== leader) as Node
  const [admin, watcher] = [connect(leader), connect(follower)]
  const drain = () =>
    expect.poll(() => admin.call('VARVE.CLUSTER', 'DRAIN', String(follower.id)).catch(String)).toBe('OK')
  for (const end of [drain, () => cluster.end(follower, 'SIGTERM')]) {
    const waiting = connect(follower).blpop('last', 0).catch(String)
    await expect.poll(() => blockedOn(watcher)).toBe(1)
    await end()
    expect(await waiting).toMatch(/Connection is closed/)
  }
  await admin.rpush('last', 'job')
  expect(await admin.llen('last')).toBe(1)
})
