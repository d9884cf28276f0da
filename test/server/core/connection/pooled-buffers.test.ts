// A short buffer from Node's pool keeps the whole pool in memory, which no limit counts. So what stays for long lies elsewhere.
import { expect, test, vi } from 'vitest'
import { parsePath } from '../../../../lib/json/paths/syntax.ts'
import { batchesOf } from '../../../../lib/member/member.ts'
import type { Connection } from '../../../../server/base/net/connection.ts'
import type { Caller } from '../../../../server/core/commands/base/caller.ts'
import { Outbox } from '../../../../server/core/connection/outbox.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { clientOf, databaseStore, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

/** The memory of all buffers within plain data. */
function memoryOf(data: unknown): Set<ArrayBufferLike> {
  if (data instanceof Uint8Array) return new Set([data.buffer])
  if (typeof data !== 'object' || data === null) return new Set()
  return new Set(Object.values(data).flatMap((value) => [...memoryOf(value)]))
}

const keptBytesOf = (data: unknown): number => [...memoryOf(data)].reduce((sum, { byteLength }) => sum + byteLength, 0)

/** Does to the pool what the requests of other clients do. */
function usePool(): void {
  for (let bytes = 0; bytes < Buffer.poolSize; bytes += 1_024) Buffer.allocUnsafe(1_024)
}

test.each([10, 5_000])('the recent entries of a leader, with values of %i bytes', (bytes) => {
  const entries = Array.from({ length: 200 }, () => {
    usePool()
    return batchesOf((batch) => {
      batch.reserve(4 * bytes)
      batch.put(1, 'key', 'v'.repeat(bytes))
    }, 0)
  })
  expect(keptBytesOf(entries)).toBeLessThan(200 * (bytes + 200) + 2 ** 16)
})

test('the short messages that wait in a socket of Node.js', () => {
  const waiting: Buffer[] = []
  const socket = { writableLength: 1, write: (bytes: Buffer) => waiting.push(bytes) > 0 }
  new Outbox(socket as unknown as Connection, new MemoryStore()).send(Buffer.from('+message\r\n'), false)
  expect([String(waiting), keptBytesOf(waiting)]).toEqual(['+message\r\n', 10])
})

test('the keys of an invalidation', async () => {
  const server = await served({ store: await databaseStore() })
  const reader = await clientOf(server)
  reader.send('*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\nCLIENT TRACKING ON BCAST\r\n')
  while (![...server.view.clients.values()].some(({ tracking }) => tracking !== undefined)) await turns(1)
  const [caller] = [...server.view.clients.values()] as [Caller]
  const pushed = new Promise((resolve) => vi.spyOn(caller, 'push').mockImplementation(resolve))
  await (await clientOf(server)).reply('SET', 'key', 'value')
  expect([...memoryOf(await pushed)].map((memory) => Buffer.from(memory).toString())).toContain('key')
})

test('the words and constants of scripts, before and after their compilation', async () => {
  const server = await served({ store: await databaseStore() })
  const client = await clientOf(server)
  using publish = vi.spyOn(server.view.broker, 'publish')
  for (let run = 0; run < 50; run++) await client.reply('EVAL', "return redis.call('publish', 'news', 'text')", 0)
  expect(publish).toHaveBeenCalledTimes(50)
  expect(keptBytesOf(publish.mock.calls)).toBeLessThan(2 ** 13)
})

test('the names and literals of a cached path', () => {
  const [named, filtered] = parsePath('', '$.name[?(@ == "text" || @ == 1.0)]')
  expect(keptBytesOf(named)).toBe('"name"'.length)
  expect(keptBytesOf(filtered)).toBeLessThan(2 ** 10)
})
