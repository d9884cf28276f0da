// Tests the options of `clear` against the library.
import { expect, test, vi } from 'vitest'
import { Client } from '../../../server/client/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { ServedShards } from '../cluster/shards/support/served-shards.ts'
import { opened, served } from '../start/support.ts'

const keysOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${1_000 + i}`)

async function filled(count: number) {
  const db = await opened()
  await db.batch(['a', ...keysOf(count), 'z'].map((key) => ({ type: 'put', key, value: '1' }) as const))
  await db.hash('k1001-hash').set('field', '1')
  return db
}

async function connected(count = 5) {
  const db = await filled(count)
  return { db, client: await (await served({ db })).client() }
}

test.each([
  { prefix: 'k', limit: 1 },
  { prefix: 'k', limit: 0 },
  { prefix: 'k', limit: 1_100 },
  { prefix: 'k', limit: 1_100, reverse: true },
  { gt: 'k1000', lte: 'k1003', limit: 9 },
  { gt: 'z', lt: 'a', limit: 1 },
  { limit: 2, reverse: true },
  { prefix: 'k', limit: -1 },
  { limit: Number.POSITIVE_INFINITY, sync: true }
])('clear(%o) leaves the same keys as in the library', async (options) => {
  const [{ db, client }, model] = await Promise.all([connected(1_200), filled(1_200)])
  await Promise.all([client.clear(options), model.clear(options)])
  expect(await db.keys({ collections: true }).all()).toEqual(await model.keys({ collections: true }).all())
})

test('a limit also deletes keys that are no text', async () => {
  const { db, client } = await connected()
  await db.put(Buffer.of(0xff), '1', { keyEncoding: 'buffer' })
  await client.clear({ limit: 1, reverse: true })
  expect(await client.last()).toEqual(['z', '1'])
})

test.each([-1, 1])('with the limit %d, sync and signal count in both arguments', async (limit) => {
  const { client } = await connected()
  const signal = AbortSignal.abort()
  await expect(client.clear({ limit, signal })).rejects.toMatchObject({ code: 'ABORTED' })
  await expect(client.clear({ limit }, { signal })).rejects.toMatchObject({ code: 'ABORTED' })
  using send = vi.spyOn(client, 'send')
  await client.clear({ limit, sync: true })
  await client.clear({ limit }, { sync: true })
  const writes = send.mock.calls.filter(([, isRead]) => !isRead).map(([args]) => args.slice(0, 2).join(' '))
  expect(writes).toEqual(['APPLY SYNC', 'APPLY SYNC'])
})

test('a failure after the first batch does not claim that nothing was written', async () => {
  const { client } = await connected(1_200)
  const [{ send }, controller] = [client, new AbortController()]
  vi.spyOn(client, 'send').mockImplementation((args, isRead, options) =>
    send(args, isRead, options).finally(() => isRead || controller.abort())
  )
  await expect(client.clear({ limit: 1_100, signal: controller.signal })).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringContaining('1000'),
    cause: { code: 'ABORTED' }
  })
})

test('invalid limits are refused, and nothing is deleted', async () => {
  const { client } = await connected()
  for (const limit of [-2, 1.5, Number.NaN, '1', null] as number[])
    await expect(client.clear({ limit }), `${limit}`).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(await client.count()).toBe(7)
})

test('with shards, the limit counts the keys of all of them', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', [[0, 8191]])
  const client = await Client.connect({ port: site.member('a').port })
  atEnd(() => client.close())
  const keys = keysOf(40)
  await Promise.all(keys.map((key) => client.put(key, '1')))
  await client.clear({ limit: 15 })
  await client.clear({ limit: 15, reverse: true })
  expect(await client.hasMany(keys)).toEqual(keys.map((_, i) => i >= 15 && i < 25))
  await client.clear({ sync: true })
  expect(await client.count()).toBe(0)
})
