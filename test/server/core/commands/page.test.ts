// Tests the snapshot that a connection keeps for PAGE.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { KeptSnapshot, snapshotIdleMs } from '../../../../server/core/services/kept-snapshot.ts'
import type { PinnedDatabase } from '../../../../server/core/store/reading.ts'
import type { Pinned } from '../../../../server/core/store/store.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'

let server: LocalServer

beforeAll(async () => {
  server = await startServer()
})
afterAll(() => server[Symbol.asyncDispose]())

const connect = (): Promise<Wire> => Wire.connect({ host: '127.0.0.1', port: server.port })

test('pages with PINNED show the moment of PIN, expiry included', async () => {
  await using wire = await connect()
  const page = async (...words: string[]) => (await wire.call('PAGE', '', '', ...words)) as unknown[]
  const textsOf = (items: unknown[]) => items.map((item) => (Buffer.isBuffer(item) ? item.toString() : item))
  await expect(page('PINNED')).rejects.toThrow('this connection has no snapshot: begin again with PIN')
  await wire.call('MSET', 'a', '1', 'b', '1')
  await wire.call('PAGE', '', '', 'KEYS', 'PIN', 'COUNT', 1)
  await wire.call('SET', 'a', '2', 'EX', 1000)
  await wire.call('DEL', 'b')
  expect(textsOf(await page('TIMES', 'PINNED'))).toEqual([0, 'a', '1', -1, 'b', '1', -1])
  expect(textsOf(await page('PINNED'))).toEqual([0, 'a', '1', 'b', '1'])
  expect(textsOf(await page('TIMES'))).toEqual([0, 'a', '2', expect.any(Number)])
  expect(textsOf(await page('PIN'))).toEqual([0, 'a', '2'])
  await wire.call('RESET')
  await expect(page('PINNED')).rejects.toThrow('this connection has no snapshot')
})

test('with RDB, one snapshot serves all databases, and the portions of a collection make up its dump', async () => {
  await using wire = await connect()
  await wire.call('SELECT', 4)
  await wire.call('SADD', 'packed', 'a')
  await wire.call('RPUSH', 'large', ...Array.from({ length: 40 }, (_, i) => `${i}`.padEnd(100_000)))
  const dumps = [await wire.call('DUMP', 'large'), await wire.call('DUMP', 'packed')] as Buffer[]
  await wire.call('SELECT', 0)
  await wire.call('PAGE', '', '', 'RDB', 'PIN')
  await wire.call('SWAPDB', 4, 5)
  await wire.call('FLUSHALL')
  await wire.call('SELECT', 4)
  const page = (await wire.call('PAGE', '', '', 'RDB', 'COLLECTIONS', 'PINNED')) as unknown[]
  expect([page.length, page[2], Buffer.concat(page[5] as Buffer[])]).toEqual([7, null, dumps[1]?.subarray(0, -10)])
  const portionAt = async (cursor: number, key = 'large') =>
    (await wire.call('ELEMENTS', key, cursor, 'RDB')) as [number, Buffer[]]
  const portions: Buffer[] = []
  for (let cursor: number | undefined; cursor !== 0;) {
    const [next, pieces] = await portionAt(cursor ?? 0)
    portions.push(Buffer.concat(pieces))
    cursor = next
  }
  expect(Math.max(...portions.map(({ length }) => length))).toBeLessThan(2 ** 21)
  expect(Buffer.concat(portions).equals(dumps[0]?.subarray(0, -10) as Buffer)).toBe(true)
  await expect(portionAt(1)).rejects.toThrow('invalid cursor')
  await expect(portionAt((await portionAt(0))[0], 'packed')).rejects.toThrow('invalid cursor')
  await expect(wire.call('ELEMENTS', 'large', 0, 'JSON')).rejects.toThrow('syntax error')
})

test('a snapshot is closed when it is replaced, unused for long, or left by its client', async () => {
  const closed: number[] = []
  let count = 0
  const pin = (): Pinned => {
    const id = ++count
    return { page: async () => [], close: async () => void closed.push(id) }
  }
  const store = pin as unknown as () => PinnedDatabase
  const kept = new KeptSnapshot()
  expect(
    await kept.read(
      () => 0,
      async () => 'read'
    )
  ).toBeUndefined()
  await kept.take(store)
  await kept.take(store)
  expect(closed).toEqual([1])
  expect(
    await kept.read(
      () => 1_000,
      async () => 'read'
    )
  ).toBe('read')
  kept.tick(1_000 + snapshotIdleMs)
  expect(closed).toEqual([1])
  kept.tick(1_001 + snapshotIdleMs)
  expect(closed).toEqual([1, 2])
  await kept.take(store)
  // A connection may end while a page is read: the snapshot is closed behind it.
  await kept.read(
    () => 0,
    async () => {
      await kept.close()
      expect(closed).toEqual([1, 2])
    }
  )
  expect(closed).toEqual([1, 2, 3])
})
