// Tests that what a connection keeps between its requests counts toward limits.request, whatever its shape.
import { expect, test } from 'vitest'
import type { Caller } from '../../../../server/core/commands/base/caller.ts'
import { accept } from '../../../../server/core/execute/accept.ts'
import { dispatchAll } from '../../../../server/core/execute/dispatch.ts'
import { clientOf, databaseStore, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

async function start(requestBytesMax = 2 ** 22) {
  const server = await served({ store: await databaseStore(), limits: { requestBytesMax } })
  return { server, client: await clientOf(server) }
}

test('the empty arguments of a transaction count', async () => {
  const { client } = await start()
  const request = `*50001\r\n$3\r\nDEL\r\n${'$0\r\n\r\n'.repeat(50_000)}`
  client.send(`*1\r\n$5\r\nMULTI\r\n${request.repeat(21)}QUIT\r\n`)
  expect(await client.rest()).toMatch(/^\+OK\r\n(\+QUEUED\r\n){20}-TOO_LARGE .*limits\.request/)
})

test('a few subscriptions with long names count', async () => {
  const { server, client } = await start()
  await client.reply('PING')
  for (const caller of server.view.clients.values()) {
    for (let i = 0; i < 520; i++) server.view.broker.subscribe(caller, 'channels', Buffer.alloc(65_535 - i))
  }
  expect(await client.reply('SUBSCRIBE', 'a')).toContain('raise limits.request')
})

test('the keys of a blocking command count', async () => {
  const { client } = await start()
  const keys = Array.from({ length: 10_001 }, (_, i) => i)
  expect(await client.reply('BLPOP', ...keys, '0.001')).toContain('raise limits.request')
})

test('a request is refused as a whole if the replies to its names do not fit', async () => {
  const { server, client } = await start()
  await client.reply('PING')
  const [caller] = [...server.view.clients.values()] as [Caller]
  const names = Array(2 ** 20 + 1).fill(Buffer.from('a'))
  for (const words of ['SUBSCRIBE', 'PSUBSCRIBE', 'SUNSUBSCRIBE', 'PUBSUB NUMSUB']) {
    const [name = '', ...rest] = words.split(' ')
    const args = rest.map((word) => Buffer.from(word)).concat(names)
    const [reply] = await dispatchAll([accept({ kind: 'request', name, args }, caller, 'resp')], caller)
    expect(reply?.kind).toBe('error')
    expect(JSON.stringify(reply)).toContain('raise limits.request')
  }
  expect(server.view.broker.bytesOf(caller)).toBe(0)
})

test('the blocking commands of all connections count together', async () => {
  const { server, client } = await start(1_000)
  const other = await clientOf(server)
  await other.reply('PING')
  const haveRoom = () => [...server.view.clients.values()].map((caller) => caller.hasRoomFor(0))
  const waiting = client.reply('BLPOP', 'a', 'b', 0)
  while (server.view.waits.count === 0) await turns(1)
  expect(haveRoom()).toEqual([false, false])
  await other.reply('RPUSH', 'a', 1)
  await waiting
  expect(haveRoom()).toEqual([true, true])
})

test('the prefixes of all connections count together, and each may have 100', async () => {
  const { server, client } = await start(2 ** 20)
  const other = await clientOf(server)
  const track = (count: number) => {
    const prefixes = Array.from({ length: count }, (_, i) => ['PREFIX', String(i).padEnd(1_024)])
    return ['CLIENT', 'TRACKING', 'ON', 'BCAST', ...prefixes.flat()] as const
  }
  for (const each of [client, other]) await each.reply('HELLO', 3)
  expect(await client.reply(...track(950))).toBe('+OK\r\n')
  expect(await other.reply(...track(101))).toContain('raise limits.request')
  expect(await other.reply(...track(100))).toBe('+OK\r\n')
  for (const each of [client, other]) await each.reply('CLIENT', 'TRACKING', 'OFF')
  expect(await other.reply(...track(950))).toBe('+OK\r\n')
})

test('watched keys count while they are read', async () => {
  const { server, client } = await start()
  await client.reply('PING')
  const [caller] = [...server.view.clients.values()] as [Caller]
  const added = caller.watched.add([Buffer.from('a')], caller, server.view.store.watches)
  const early = caller.watched.memoryBytes
  await added
  expect(early).toBeGreaterThan(0)
  expect(caller.watched.memoryBytes).toBe(early)
})
