// Tests that what a connection keeps between its requests counts toward limits.request, whatever its shape.
import { expect, test } from 'vitest'
import { clientOf, databaseStore, served } from '../support/served.ts'

async function start() {
  const server = await served({ store: await databaseStore(), limits: { requestBytesMax: 2 ** 22 } })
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
