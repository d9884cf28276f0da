// Tests what clients and probes are told by a member that is cut off, was paused, or is behind.
import { expect, test } from 'vitest'
import { checksOf } from '../../../../../server/http/metrics/all.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { run } from '../../../cli/support/in-process.ts'
import { ServedMembers } from '../../support/served-members.ts'

const seed = seedOf('cut off')
const invalidateAll = '>2 $10 invalidate _'
const ended = /the connection ended/

type Client = Awaited<ReturnType<ServedMembers['connect']>>

async function clientOf(cluster: ServedMembers, id: number, ...lines: string[]): Promise<Client> {
  const client = await cluster.connect(id)
  for (const line of lines) await client(line)
  return client
}

const trackerOf = (cluster: ServedMembers, id: number): Promise<Client> =>
  clientOf(cluster, id, 'HELLO 3', 'CLIENT TRACKING ON', 'GET price')

function unreadyOf(cluster: ServedMembers, id: number): string[] {
  const checks = checksOf({ server: cluster.server(id), database: cluster.members.store(id).database })
  return Object.keys(checks).filter((name) => checks[name] !== undefined)
}

test('a member that is cut off invalidates all caches, also those that local reads fill again', async () => {
  const cluster = await ServedMembers.start(seed, {}, { reads: { reads: 'local' } })
  const tracker = await trackerOf(cluster, 2)
  const receiver = await cluster.connect(2)
  const id = (await receiver('CLIENT ID')).slice(1)
  await receiver('SUBSCRIBE __redis__:invalidate')
  await clientOf(cluster, 2, `CLIENT TRACKING ON BCAST REDIRECT ${id}`)
  cluster.members.isolate(2)
  await cluster.pass(7)
  expect([await tracker('PING'), await tracker.next()]).toEqual([invalidateAll, invalidateAll])
  expect(await receiver('PING')).toBe('*3 $7 message $20 __redis__:invalidate $-1')
})

test('a member that is cut off disconnects its subscribers, also new ones, and ends a waiting CHANGES', async () => {
  const cluster = await ServedMembers.start(seed)
  const lines = ['SUBSCRIBE news', 'PSUBSCRIBE *', 'SSUBSCRIBE news', 'SUBSCRIBE __keyevent@0__:set']
  const subscribers = await Promise.all(lines.map((line) => clientOf(cluster, 2, line)))
  const [sentinel, plain] = [await clientOf(cluster, 2, 'SUBSCRIBE +switch-master'), await clientOf(cluster, 2, 'PING')]
  const changes = (await cluster.connect(2))('CHANGES SINCE NOW BLOCK 60000')
  await cluster.pass(1)
  cluster.members.isolate(2)
  await cluster.pass(6)
  subscribers.push(await clientOf(cluster, 2, 'SUBSCRIBE late'))
  await cluster.pass(1)
  for (const subscriber of subscribers) await expect(subscriber('PING')).rejects.toThrow(ended)
  expect(await changes).toMatch(/^-CLUSTERDOWN/)
  expect(await sentinel('PING')).toMatch(/pong/)
  expect(await plain('PING')).toBe('+PONG')

  cluster.members.mend()
  await cluster.pass(3)
  const again = await clientOf(cluster, 2, 'SUBSCRIBE news')
  await cluster.pass(6)
  await clientOf(cluster, 1, 'PUBLISH news back')
  expect(await again.next()).toMatch(/back$/)
})

test('varve status shows a member that is behind, without waiting for a read', async () => {
  const cluster = await ServedMembers.start(seed)
  cluster.members.cut(2, 1)
  await cluster.pass(6)
  const { stdout } = await run(['status', '--host', '127.0.0.1', '--port', String(cluster.server(2).address.port)])
  expect(stdout).toContain('\nHealth: stale\n')
})

test('an election and a short cut without lost messages disturb no client', async () => {
  const cluster = await ServedMembers.start(seed)
  const [tracker, subscriber] = [await trackerOf(cluster, 2), await clientOf(cluster, 2, 'SUBSCRIBE news')]
  await clientOf(cluster, 3, 'PUBLISH news first')
  expect(await subscriber.next()).toMatch(/first$/)
  cluster.members.isolate(2)
  await cluster.pass(1)
  cluster.members.mend()
  await cluster.pass(2)
  cluster.members.pause(1)
  await cluster.pass(6)
  expect(await tracker('PING')).toBe('+PONG')
  expect(await subscriber('PING')).toMatch(/pong/)
})

test.each([
  ['a message', 1, 'PUBLISH news lost'],
  ['a keyspace event', 1, 'SET news lost'],
  ['a keyspace event, after the leader has forgotten its setting', 12, 'SET news lost']
])('a member that was paused disconnects its subscribers if it has missed %s', async (_, seconds, line) => {
  const cluster = await ServedMembers.start(seed)
  await clientOf(cluster, 2, 'CONFIG SET notify-keyspace-events KA')
  const subscriber = await clientOf(cluster, 2, 'PSUBSCRIBE *news')
  cluster.members.pause(2)
  await cluster.pass(seconds)
  await clientOf(cluster, 1, line)
  cluster.members.resume(2)
  await cluster.pass(2)
  await expect(subscriber('PING')).rejects.toThrow(ended)
})

test('subscribers are disconnected if a message is lost between two followers that both reach the leader', async () => {
  const cluster = await ServedMembers.start(seed)
  const [subscriber, other] = [await clientOf(cluster, 2, 'SUBSCRIBE news'), await clientOf(cluster, 1, 'SUBSCRIBE x')]
  cluster.members.cut(2, 3)
  cluster.members.cut(3, 2)
  await clientOf(cluster, 3, 'PUBLISH news lost')
  await cluster.pass(2)
  await expect(subscriber('PING')).rejects.toThrow(ended)
  expect(await other('PING')).toMatch(/pong/)
})

test('a member that was paused and installs a snapshot invalidates all caches', async () => {
  const cluster = await ServedMembers.start(seed, { engine: { memtableBytes: 64 << 10 } })
  const { members } = cluster
  const tracker = await trackerOf(cluster, 2)
  members.pause(2)
  await clientOf(cluster, 1, 'SET price new', ...Array.from({ length: 8 }, () => `SET other ${'v'.repeat(30_000)}`))
  await members.cutLog(members.node(1), members.store(2).raftStatus.lastIndex + 1)
  members.resume(2)
  await members.until(() => members.installed.length > 0)
  expect(await tracker('PING')).toBe(invalidateAll)
})

test('a follower whose disk hangs is not ready and invalidates all caches, but keeps its subscribers', async () => {
  const cluster = await ServedMembers.start(seed)
  const [tracker, subscriber] = [await trackerOf(cluster, 2), await clientOf(cluster, 2, 'SUBSCRIBE news')]
  const { log } = cluster.members.node(2).member as NonNullable<ReturnType<typeof cluster.members.node>['member']>
  const sync = log.sync.bind(log)
  let resume = (): void => {}
  const resumed = new Promise<void>((resolve) => (resume = resolve))
  log.sync = () => resumed.then(sync)
  await clientOf(cluster, 1, 'SET price new')
  await cluster.pass(6)
  const unready = [1, 2, 3].map((id) => unreadyOf(cluster, id))
  const told = await tracker('PING')
  resume()
  expect([unready, told]).toEqual([[[], ['reads'], []], invalidateAll])
  await cluster.pass(2)
  expect(unreadyOf(cluster, 2)).toEqual([])
  expect(await subscriber('PING')).toMatch(/pong/)
})
