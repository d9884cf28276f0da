// CLIENT TRACKING with several connections. scripts/like-redis.test.ts compares its options and replies with Redis.
import { expect, test } from 'vitest'
import { prefixesPerSlice, withPrefixes } from '../../../../server/core/services/tracking/prefixes.ts'
import { TrackingTable } from '../../../../server/core/services/tracking/table.ts'
import type { ServerOptions } from '../../../../server/start/server.ts'
import { stopClock } from '../../../support/clock.ts'
import { connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

const invalidation = (key: string) => `>2 $10 invalidate *1 $${key.length} ${key}`

async function start(options: Partial<ServerOptions> = {}) {
  const { address } = await served({ store: await databaseStore(), ...options })
  const [reader, writer] = [await connectTo(address), await connectTo(address)]
  await reader(options.users === undefined ? 'HELLO 3' : 'HELLO 3 AUTH ada ada')
  return { reader, writer }
}

test.each([
  ['SET k 2', invalidation('k')],
  ['RENAME k other', invalidation('k')],
  ["EVAL redis.call('incr','k') 0", invalidation('k')],
  ['FLUSHALL', '>2 $10 invalidate _'],
  ['SWAPDB 0 1', '>2 $10 invalidate _']
])('%s by another client invalidates a key once', async (write, message) => {
  const { reader, writer } = await start()
  for (const line of ['SET k 1', 'CLIENT TRACKING on', 'GET k']) await reader(line)
  for (const line of [write, 'SET k 3']) await writer(line)
  expect([await reader.next(), await reader('PING')]).toEqual([message, '+PONG'])
})

test('a key is invalidated when it expires', async () => {
  const pass = stopClock()
  const { reader, writer } = await start()
  await reader('CLIENT TRACKING on BCAST')
  await writer('SET k v PX 50')
  expect(await reader.next()).toBe(invalidation('k'))
  pass(50)
  expect(await reader.next()).toBe(invalidation('k'))
})

const manyPrefixes = Array.from({ length: 10_007 }, (_, i) => `${(7919 * i) % 10_007}:`)

test('many prefixes are sorted in slices', () => {
  const steps = withPrefixes(['', 'a'], manyPrefixes)
  let [step, slices] = [steps.next(), 1]
  for (; step.done !== true; step = steps.next()) slices++
  expect(step.value).toEqual(['', 'a', ...manyPrefixes].sort())
  expect(slices).toBeGreaterThan((2 * manyPrefixes.length) / prefixesPerSlice)
})

test('a connection with many prefixes gets more, unless they overlap', async () => {
  const { reader, writer } = await start()
  const track = (all: string[]) => reader('CLIENT TRACKING on BCAST', ...all.flatMap((one) => ['PREFIX', one]))
  expect(await track(manyPrefixes)).toBe('+OK')
  expect(await track(['a', '77:x'])).toContain("'77:x' overlaps with an existing prefix '77:'")
  expect(await track(['777'])).toContain("'777' overlaps with an existing prefix '7770:'")
  expect(await track(['ab', 'a'])).toContain("'ab' overlaps with another provided prefix 'a'")
  expect(await track(['a'])).toBe('+OK')
  expect(await writer('INFO stats')).toContain('tracking_total_prefixes:10008')
  await writer('MSET b 1 ab 1')
  expect(await reader.next()).toBe(invalidation('ab'))
})

test('an invalidation never precedes the reply that it concerns', async () => {
  const { reader } = await start()
  await reader('CLIENT TRACKING on')
  const replies = await reader.peer.ask([requestOf('INCR', 'k'), requestOf('GET', 'k')], 3)
  expect(replies.map(([type]) => type)).toEqual([':', '$', '>'])
})

test('a read in a transaction is tracked from EXEC on', async () => {
  const { reader, writer } = await start()
  for (const line of ['CLIENT TRACKING on', 'MULTI', 'GET k']) await reader(line)
  await writer('SET k 1')
  expect(await reader('EXEC')).toBe('*1 $1 1')
  await writer('SET k 2')
  expect(await reader.next()).toBe(invalidation('k'))
})

test('NOLOOP hides only the writes of the connection itself', async () => {
  const { reader, writer } = await start()
  for (const line of ['CLIENT TRACKING on NOLOOP', 'GET k', 'SET k 1']) await reader(line)
  expect(await reader('SETNX k 2')).toBe(':0')
  await writer('SET k 3')
  expect(await reader.next()).toBe(invalidation('k'))
})

test('REDIRECT reaches a subscriber with RESP2, and its loss is reported', async () => {
  const { reader, writer: subscriber } = await start()
  const id = (await subscriber('CLIENT ID')).slice(1)
  await subscriber('SUBSCRIBE __redis__:invalidate')
  for (const line of [`CLIENT TRACKING on REDIRECT ${id}`, 'MGET a b', 'SET a 1']) await reader(line)
  expect(await subscriber.next()).toBe('*3 $7 message $20 __redis__:invalidate *1 $1 a')
  await subscriber('QUIT')
  await expect.poll(() => reader('CLIENT TRACKINGINFO'), { timeout: 60_000 }).toContain('broken_redirect')
  await reader('SET b 1')
  expect(await reader.next()).toBe(`>2 $21 tracking-redir-broken :${id}`)
})

test('a user learns only of granted keys, and cannot redirect to another user', async () => {
  const { reader, writer } = await start({ users: await usersWith('ada', '~app:* +@read') })
  await writer('AUTH secret')
  expect(await reader('CLIENT TRACKING on REDIRECT', (await writer('CLIENT ID')).slice(1))).toMatch(/^-ERR/)
  await reader('CLIENT TRACKING on BCAST')
  await writer('MSET secret 1 app:1 1')
  expect(await reader.next()).toBe(invalidation('app:1'))
})

test('a full table invalidates its oldest keys', () => {
  const table = new TrackingTable(undefined, { listen: () => () => {}, hasten: () => {} }, 1_000)
  const reported: string[] = []
  const id = table.join({ prefixes: [], changed: (keys) => reported.push(...keys), allChanged: () => {} })
  for (const key of 'abcde') table.remember(id, key)
  expect(reported).toEqual(['a', 'b'])
})

test('tracking is refused if no connection could receive its messages', async () => {
  const { writer } = await start()
  expect(await writer('CLIENT TRACKING on')).toMatch(/^-ERR .*HELLO 3/)
})

test('tracking-table-max-keys invalidates the oldest keys', async () => {
  const { reader, writer } = await start()
  for (const line of ['CLIENT TRACKING on', 'MGET a b c']) await reader(line)
  await writer('CONFIG SET tracking-table-max-keys 2')
  expect([await reader.next(), await reader('PING')]).toEqual([invalidation('a'), '+PONG'])
})
