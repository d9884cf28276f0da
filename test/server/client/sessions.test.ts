// Tests that varve/client executes each write once when replies are lost, and what it does without a session.
import { expect, test } from 'vitest'
import { Client, type ClientOptions } from '../../../server/client/index.ts'
import { sessionCommands, windowOf } from '../../../server/client/session.ts'
import { commands } from '../../../server/core/commands/table.ts'
import { takesRequestId } from '../../../server/core/execute/once.ts'
import type { DatabaseStore } from '../../../server/core/store/stand-alone.ts'
import { seedOf } from '../../support/campaign.ts'
import { FakeServer } from '../support/fake-server.ts'
import { isSessionReply, LossyProxy } from '../support/lossy-proxy.ts'
import { randomOf } from '../support/random.ts'
import { atEnd, databaseStore, served } from '../support/served.ts'
import { codeOf, useFakeConnections } from './support/fake-connections.ts'

useFakeConnections()

async function start(options: ClientOptions = {}) {
  const store = await databaseStore()
  const proxy = await LossyProxy.listen((await served({ store })).address.port)
  atEnd(() => proxy.close())
  const client = await Client.connect({
    port: proxy.port,
    poolSize: 1,
    reconnect: { firstMs: 1, mostMs: 2 },
    ...options
  })
  atEnd(() => client.close())
  return { store, proxy, client }
}

const records = { prefix: 'client:' }
const forgetSessions = ({ database }: DatabaseStore) => database.system.deleteRange(records)

async function serverWithoutSessions(): Promise<FakeServer> {
  const server = await FakeServer.listen(({ words: [name = ''] }) => {
    if (name === 'HELLO') return '%1\r\n+proto\r\n:3\r\n'
    if (name === 'VARVE.ONCE') return '-NOSESSION the session has ended\r\n'
    return name === 'VARVE.SESSION' ? '-ERR no session can be opened\r\n' : '+OK\r\n'
  })
  atEnd(() => server.close())
  return server
}

test('the client uses a session for every command that the server takes in one', () => {
  const taken = [...commands.values()]
    .filter((command) => [command, ...(command.subcommands?.values() ?? [])].some(takesRequestId))
    .map(({ name }) => name)
  // Shards refuse declarations of indexes in a session.
  expect(new Set([...sessionCommands, 'VARVE.INDEX', 'FT.CREATE', 'FT.DROPINDEX'])).toEqual(new Set(taken))
})

test('scripts and functions have a smaller window than other writes', () => {
  expect(['EVAL', 'evalsha', 'FCALL', 'INCR', 'FCALL_RO'].map(windowOf)).toEqual([64, 64, 64, 1_024, 0])
})

test('GETEX without options, which only reads, is answered in a session', async () => {
  const { client } = await start()
  const calls = [client.call(['GETEX', 'k']), client.put('k', 'v'), client.call(['GETEX', 'k']).then(String)]
  expect(await Promise.all(calls)).toEqual([null, undefined, 'v'])
})

test('pipelined writes keep their order and their replies, also between failing ones', async () => {
  const { client, proxy } = await start({ poolSize: 2 })
  const random = randomOf(seedOf('lost replies'))
  proxy.drops = (chunk) => isSessionReply(chunk) && (proxy.dropped < 2 || random.below(4) === 0)
  const numbers = Array.from({ length: 2_500 }, (_, i) => i)
  const calls = numbers.map((i) => (i % 50 === 0 ? codeOf(client.call(['SET', 'k'])) : client.increment('n')))
  expect(await Promise.all(calls)).toEqual(numbers.map((i) => (i % 50 === 0 ? 'REFUSED' : i - Math.floor(i / 50))))
})

const script = (loops: number) => ['EVAL', `for i = 1, ${loops} do end return redis.call('INCR', KEYS[1])`, 1, 'k']

test.each<[string, (client: Client) => Promise<unknown>, unknown, string | undefined]>([
  ['putIf', (client) => client.putIf('k', '2', { value: '1' }), true, '2'],
  ['GETDEL', (client) => client.call(['getdel', 'k']).then(String), '1', undefined],
  ['a short script', (client) => client.call(script(1)), 2, '2'],
  ['a long script', (client) => client.call(script(3e6)), 2, '2']
])('%s gets its first reply after that was lost', async (_, write, reply, value) => {
  const { client, proxy } = await start()
  await client.put('k', '1')
  proxy.dropNextReply()
  expect([await write(client), await client.get('k'), proxy.dropped]).toEqual([reply, value, 1])
})

test('a repeated put does not overwrite the later write of another client', async () => {
  const { client, proxy, store } = await start()
  proxy.dropNextReply(() => void store.database.put(Buffer.from('k'), Buffer.from('later')))
  await client.put('k', 'first')
  expect(await client.get('k')).toBe('later')
})

test('a lost reply that was too long to keep is reported as such', async () => {
  const { client, proxy } = await start()
  await client.put('k', 'x'.repeat(100_000))
  proxy.dropNextReply()
  expect([await codeOf(client.call(['GETSET', 'k', 'new'])), await client.get('k')]).toEqual(['REPLY_LOST', 'new'])
})

test('a session that has ended is replaced, and the calls keep their order', async () => {
  const { client, store } = await start()
  await client.increment('n')
  await forgetSessions(store)
  const calls = [client.increment('n'), client.get('n'), client.increment('n'), client.call(['GET', 'n']).then(String)]
  expect(await Promise.all(calls)).toEqual([2, '2', 3, '3'])
})

test('a write is not repeated if both its reply and its session are lost', async () => {
  const { client, proxy, store } = await start()
  proxy.dropNextReply(() => void forgetSessions(store))
  expect([await codeOf(client.increment('n')), await client.increment('n')]).toEqual(['OUTCOME_UNKNOWN', 2])
})

test('a write that is aborted while it waits to be repeated has an unknown outcome', async () => {
  const { client, proxy } = await start()
  const ending = new AbortController()
  proxy.dropNextReply(() => {
    proxy.drops = () => {
      ending.abort()
      return false
    }
  })
  expect(await codeOf(client.increment('n', 1, { signal: ending.signal }))).toBe('OUTCOME_UNKNOWN')
})

test('a server that opens no session gets plain writes, but none that may have been executed', async () => {
  const { client, proxy } = await start()
  const other = await serverWithoutSessions()
  proxy.dropNextReply(() => {
    proxy.target = other.port
  })
  expect(await codeOf(client.put('a', '1'))).toBe('OUTCOME_UNKNOWN')
  await Promise.all([client.put('b', '2'), client.put('c', '3')])
  expect(other.lines.slice(1)).toEqual(['VARVE.SESSION OPEN', 'SET b 2', 'SET c 3'])
})

test('deletes succeed when the disk has no room for the session', async () => {
  const { client, store } = await start()
  await client.put('k', 'v')
  const value = Object.assign(new Error('The disk is nearly full.'), { code: 'VARVE_DISK_FULL' })
  Object.defineProperty(store.database, 'putRefusal', { value })
  expect(await Promise.all([client.increment('n'), client.del('k')].map(codeOf))).toEqual(['REFUSED', 'done'])
  expect(await client.getMany(['n', 'k'])).toEqual([undefined, undefined])
})

test('closing the client frees its session', async () => {
  const { client, store } = await start()
  await client.put('k', 'v')
  expect(await store.database.system.count(records)).toBe(1)
  await client.close()
  await expect.poll(() => store.database.system.count(records), { timeout: 30_000 }).toBe(0)
})

test('exactlyOnce: false opens no session', async () => {
  const { client, store } = await start({ exactlyOnce: false })
  await client.put('k', 'v')
  expect(await store.database.system.count(records)).toBe(0)
})

test('a silent server gives the first write the same code as later ones', async () => {
  const server = await serverWithoutSessions()
  await using client = await Client.connect({ port: server.port, poolSize: 1 })
  server.answer = () => undefined
  expect(await codeOf(client.put('k', 'v', { timeoutMs: 20 }))).toBe('OUTCOME_UNKNOWN')
})
