// Requests with very many keys or very long values take time and memory in proportion to their size.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, test, vi } from 'vitest'
import { limitsForMemory } from '../../../server/core/connection/limits.ts'
import { peerAt } from '../../server/support/ask.ts'
import { requestOf } from '../../server/support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../server/support/served.ts'
import { scratch } from '../../support/directory.ts'

const MiB = 2 ** 20

test.each(['EXISTS', 'TOUCH', 'MGET'])('%s passes each of many keys to the store only a few times', async (name) => {
  const store = await databaseStore()
  const getMany = vi.spyOn(store, 'getMany')
  const peer = await peerAt((await served({ store })).address)
  const keys = Array.from({ length: 50_000 }, (_, i) => Buffer.from(`key ${i}`))
  const [reply] = await peer.ask([[Buffer.from(name), ...keys]])
  expect(reply).toBe(name === 'MGET' ? `*50000\r\n${'$-1\r\n'.repeat(50_000)}` : ':0\r\n')
  expect(getMany.mock.calls.reduce((sum, [asked]) => sum + asked.length, 0)).toBeLessThan(4 * keys.length)
})

test('EXISTS counts keys with values that would not fit into a reply', async () => {
  const server = await served({ store: await databaseStore(), limits: { outputBytesTotalMax: MiB } })
  const peer = await peerAt(server.address)
  await peer.ask([requestOf('SET', 'a', Buffer.alloc(100_000))])
  expect(await peer.ask([requestOf('EXISTS', ...Array(50).fill('a'), 'b')])).toEqual([':50\r\n'])
})

test.each([
  [
    512,
    { bulkBytesMax: 32 * MiB, requestBytesMax: 64 * MiB, inputBytesTotalMax: 32 * MiB, outputBytesTotalMax: 32 * MiB }
  ],
  [
    2_048,
    {
      bulkBytesMax: 128 * MiB,
      requestBytesMax: 256 * MiB,
      inputBytesTotalMax: 128 * MiB,
      outputBytesTotalMax: 64 * MiB
    }
  ],
  [
    65_536,
    {
      bulkBytesMax: 512 * MiB,
      requestBytesMax: 1_024 * MiB,
      inputBytesTotalMax: 512 * MiB,
      outputBytesTotalMax: 256 * MiB
    }
  ]
])('the default limits fit into %i MiB of memory', (memory, limits) => {
  expect(limitsForMemory(memory * MiB)).toMatchObject(limits)
})

test('a value is stored whole, and shown in the slow log, although the memory of its request is freed early', async () => {
  const store = await databaseStore()
  const peer = await peerAt((await served({ store })).address)
  const value = Buffer.alloc(20 * MiB, 'abc')
  await peer.ask([requestOf('CONFIG', 'SET', 'slowlog-log-slower-than', '0'), requestOf('SET', 'a', value)])
  const [logged] = await peer.ask([requestOf('SLOWLOG', 'GET', '1')])
  expect(logged).toContain(`${value.latin1Slice(0, 128)}... (${value.length - 128} more bytes)`)
  expect((await store.database.get(Buffer.from('a')))?.equals(value)).toBe(true)
})

const dist = new URL('../../../dist/server/', import.meta.url)
const measuredServer = `
  import { once } from 'node:events'
  import { Server } from '${dist}start/server.js'
  import { DatabaseStore } from '${dist}core/store/stand-alone.js'
  const store = await DatabaseStore.open(process.argv[1])
  const server = await Server.listen({ store, port: 0, limits: { bulkBytesMax: 2 ** 29, requestBytesMax: 2 ** 30 } })
  process.send(server.address.port)
  await once(process, 'message')
  const before = process.memoryUsage.rss()
  let peak = before
  setInterval(() => { peak = Math.max(peak, process.memoryUsage.rss()) }, 1)
  process.send('measuring')
  process.on('message', async () => {
    await store.database.flush()
    process.send(peak - before)
  })`

test('a long value is in memory at most twice on its way from the socket to a table', async () => {
  // Otherwise dead buffers are freed by a background thread, which a busy machine may delay.
  const args = ['--single-threaded-gc', '--input-type=module', '-e', measuredServer, scratch()]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  atEnd(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit')
  })
  const [port] = await once(child, 'message')
  // If I/O threads are forced, each gets one of these clients. So the memory for their start is not counted.
  for (let i = 0; i < 3; i++) await (await peerAt({ port })).ask([requestOf('PING')])
  child.send('measure')
  await once(child, 'message')
  const value = Buffer.alloc(128 * MiB, 'abc')
  expect(await (await peerAt({ port })).ask([requestOf('SET', 'a', value)])).toEqual(['+OK\r\n'])
  child.send('flush')
  const [grown] = await once(child, 'message')
  // The rest is for received chunks that the garbage collector has not freed yet.
  expect(grown / value.length).toBeLessThan(2.9)
})
