import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { LocalConnection } from '../../../../server/base/net/local-connection.ts'

function connected() {
  const { client, server } = LocalConnection.pair({ remoteAddress: '127.0.0.2', remotePort: 7 })
  const watch = (end: LocalConnection) => {
    const seen = { chunks: [] as Buffer[], events: [] as string[] }
    end.on('data', (chunk: Buffer) => seen.chunks.push(chunk))
    for (const event of ['end', 'drain', 'timeout', 'close']) end.on(event, () => seen.events.push(event))
    return seen
  }
  return { client, server, atClient: watch(client), atServer: watch(server) }
}

async function turns(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await nextTurn()
}

test('the writes of a tick arrive later as one copy', async () => {
  const { client, server, atServer } = connected()
  const bytes = Buffer.from('one')
  client.write(bytes, () => bytes.fill(0))
  client.write(Buffer.alloc(0))
  client.write(Buffer.from('two'))
  expect(atServer.chunks).toEqual([])
  await turns(1)
  expect(atServer.chunks.map(String)).toEqual(['onetwo'])
  expect([...bytes]).toEqual([0, 0, 0])
  expect(server).toMatchObject({ remoteAddress: '127.0.0.2', remotePort: 7 })
})

test('a paused side holds back a long write, and then gets all of it in chunks before the end', async () => {
  const { client, server, atClient, atServer } = connected()
  const long = Buffer.alloc(1_000_000, 'abcdefg')
  client.pause()
  expect(server.write(long)).toBe(false)
  server.end(() => atServer.events.push('sent'))
  await turns(30)
  expect(server.writableLength).toBe(long.length - 2 ** 16)
  expect([atClient, atServer.events]).toEqual([{ chunks: [], events: [] }, []])
  client.resume()
  await turns(2)
  expect(atClient.chunks.length).toBeLessThan(5)
  await turns(30)
  expect(Buffer.concat(atClient.chunks).equals(long)).toBe(true)
  expect([atClient.events, atServer.events]).toEqual([['end'], ['drain', 'sent']])
  client.destroy()
  await turns(1)
  expect(atServer.events).toEqual(['drain', 'sent', 'end', 'close'])
})

test('a paused side reads what has arrived before its peer was destroyed', async () => {
  const { client, server, atClient } = connected()
  client.pause()
  server.write(Buffer.from('sent'))
  await turns(1)
  server.write(Buffer.from('unsent'))
  server.destroy()
  await turns(1)
  expect(atClient.events).toEqual([])
  client.resume()
  await turns(1)
  expect([atClient.chunks.map(String), atClient.events]).toEqual([['sent'], ['end']])
})

test.each(['ends', 'writes', 'was held back'])('a side whose peer is destroyed closes if it %s', async (what) => {
  const { client, server, atServer } = connected()
  client.pause()
  if (what === 'was held back') server.write(Buffer.alloc(1_000_000))
  await turns(3)
  client.destroy()
  await turns(1)
  if (what === 'ends') server.end()
  if (what === 'writes') server.write(Buffer.from('late'))
  await turns(1)
  expect(atServer.events).toEqual(['end', 'close'])
  expect([server.destroyed, server.writableLength]).toEqual([true, 0])
})

test('a write that is held back times out', async () => {
  const { client, server, atServer } = connected()
  client.pause()
  server.write(Buffer.alloc(1_000_000))
  server.setTimeout(1)
  await expect.poll(() => atServer.events).toContain('timeout')
  server.destroy()
})
