// Values that are too long to be copied in one turn of the event loop.
import { expect, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { EntryReader } from '../../../../lib/engine/read/entry.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

const long = 'varve'.repeat(900_000)

async function start() {
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  await ask('SET long', long)
  return { store, ask }
}

test('a thread copies the value for the first GETBIT, and for other reads', async () => {
  const { ask } = await start()
  const getLong = vi.spyOn(EntryReader.prototype, 'getLong')
  atEnd(() => getLong.mockRestore())
  expect([await ask('GETBIT long 0'), await ask('GETBIT long 1')]).toEqual([':0', ':1'])
  expect(getLong.mock.calls.length).toBe(1)
  expect((await ask('GET long')) === `$${long.length} ${long}`).toBe(true)
  expect(getLong.mock.calls.length).toBe(2)
  expect(await ask('EVAL_RO', "return redis.call('STRLEN', 'long') + redis.call('STRLEN', 'long')", 0)).toBe(':9000000')
})

test('a snapshot misses a long value once, and only while no other is being copied', async () => {
  const { store } = await start()
  const [one, other] = [store.reads.snapshot(), store.reads.snapshot()]
  const read = (source: typeof one): unknown => {
    try {
      return source.get(0, Buffer.from('long'), true)?.value.length
    } catch (error) {
      return error
    } finally {
      source.forget()
    }
  }
  const miss = read(one)
  expect(miss).toBeInstanceOf(CacheMiss)
  const fetched = (miss as CacheMiss).fetch()
  expect(read(other)).toBe(long.length)
  await fetched
  expect([read(one), read(one)]).toEqual([long.length, long.length])
  for (const source of [one, other]) source.close()
})
