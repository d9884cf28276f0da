// Commands that read many keys together must answer and count as if they read each by itself.
import { expect, test } from 'vitest'
import { type Call, callOf } from '../../support/decoding-client.ts'
import { databaseStore, served } from '../../support/served.ts'

const numbers = Array.from({ length: 100 }, (_, i) => i)
const keys = numbers.map((i) => `k${i}`)
const long = 'x'.repeat(70_000)

/** By the last digit of a key: it is missing, a hash, long, a paged bitmap, empty or short. */
const valueAt = (i: number): string | null =>
  [null, null, long, '\0'.repeat(5_001), '', `${100 - i}`][Math.min(i % 10, 5)] ?? null

async function filled(): Promise<Call> {
  const call = await callOf((await served({ store: await databaseStore() })).address.port)
  await Promise.all(
    keys.map((key, i) => {
      if (i % 10 === 0) return call('RPUSH', 'list', ...numbers.slice(i, i + 10))
      if (i % 10 === 1) return call('HSET', key, 'field', i)
      return i % 10 === 3 ? call('SETBIT', key, 40_000, 0) : call('SET', key, valueAt(i) as string)
    })
  )
  return call
}

test('MGET and EXISTS see each kind of key, and count it once', async () => {
  const call = await filled()
  await call('CONFIG', 'RESETSTAT')
  expect(await call('MGET', ...keys)).toEqual(numbers.map(valueAt))
  expect(await call('EXISTS', ...keys, ...keys)).toBe(180)
  expect(await call('INFO', 'stats')).toMatch(/keyspace_hits:270\r\nkeyspace_misses:30\r\n/)
})

test('they see the earlier writes of their transaction', async () => {
  const call = await filled()
  for (const words of [['MULTI'], ['SET', 'k0', 'new'], ['DEL', 'k5'], ['MGET', ...keys]]) await call(...words)
  expect(await call('EXEC')).toEqual(['OK', 1, numbers.map(valueAt).with(0, 'new').with(5, null)])
})

test('SORT finds the values of several patterns', async () => {
  const call = await filled()
  const rows = numbers.flatMap((i) => [valueAt(i), `${i}`, i % 10 === 1 ? `${i}` : null, null])
  expect(await call('SORT', 'list', 'GET', 'k*', 'GET', '#', 'GET', 'k*->field', 'GET', 'k5')).toEqual(rows)
  const short = numbers.filter((i) => i % 10 >= 5).map(String)
  await call('SADD', 'set', ...short)
  expect(await call('SORT', 'set', 'BY', 'k*')).toEqual(short.toReversed())
})
