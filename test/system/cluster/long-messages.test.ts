// Requests, replies, records and published messages that are longer than the queue between two members.
import { Redis } from 'ioredis'
import { expect, test } from 'vitest'
import { atEnd } from '../../support/cleanup.ts'
import { ClusterProcesses, type Node, withoutElectionsUnderLoad } from './support/nodes.ts'

const long = Buffer.alloc(70 * 2 ** 20, 'long')

function clientOf({ port }: Node): Redis {
  const client = new Redis({ host: '127.0.0.1', port, retryStrategy: null, maxRetriesPerRequest: 0 })
  atEnd(() => client.disconnect())
  return client
}

test('a follower forwards long writes and pops, and the short writes of others go on', { tags: 'long' }, async () => {
  await using cluster = await ClusterProcesses.start(withoutElectionsUnderLoad)
  const leader = await cluster.leader()
  const follower = cluster.nodes.find((node) => node !== leader) as Node
  const [client, other] = [clientOf(follower), clientOf(follower)]
  let [isDone, count] = [false, 0]
  const counting = async (): Promise<void> => {
    while (!isDone) expect(await other.incr('count')).toBe(++count)
  }
  const writing = async (): Promise<void> => {
    expect(await client.multi().rpush('list', long).incr('n').exec()).toEqual([
      [null, 1],
      [null, 1]
    ])
    const [, popped] = (await client.blpopBuffer('list', 0)) ?? []
    expect(popped?.equals(long)).toBe(true)
    isDone = true
  }
  await Promise.all([counting(), writing()])
  expect(await cluster.leader()).toBe(leader)
})

test('a burst of published messages reaches the subscribers of another member', async () => {
  await using cluster = await ClusterProcesses.start(withoutElectionsUnderLoad)
  await cluster.leader()
  const [publisher, subscriber] = cluster.nodes.map(clientOf) as [Redis, Redis]
  await subscriber.config('SET', 'client-output-buffer-limit', 'pubsub 0 0 0')
  await subscriber.subscribe('news')
  const lengths: number[] = []
  subscriber.on('messageBuffer', (_, message: Buffer) => lengths.push(message.length))
  const message = long.subarray(0, 6 * 2 ** 20)
  await publisher.multi(Array.from({ length: 4 }, () => ['publish', 'news', message])).exec()
  await expect.poll(() => lengths).toEqual(Array(4).fill(message.length))
})
