// Each kind of read of keys passes the same queues of earlier writes. transactions/holds.test.ts has the gate.
import { describe, expect, test } from 'vitest'
import { type Database, type OrderedKey, open } from '../../../../lib/index.ts'
import { limits } from '../../../../lib/options/options.ts'
import { scratch } from '../../../support/directory.ts'

type Key = (string | number)[]
type Ordered = Database<OrderedKey, string>

const others = Array.from({ length: limits.slicedOperations }, (_, i) => ['other', i])

/** Each resolves to whether it finds the key. */
const reads: Record<string, (db: Ordered, key: Key) => Promise<boolean | undefined>> = {
  get: async (db, key) => (await db.get(key)) !== undefined,
  getInto: async (db, key) => (await db.getInto(key, Buffer.alloc(8))) !== undefined,
  getEntry: async (db, key) => (await db.getEntry(key)) !== undefined,
  has: (db, key) => db.has(key),
  getMany: async (db, key) => (await db.getMany([key]))[0] !== undefined,
  hasMany: async (db, key) => (await db.hasMany([key]))[0]
}

const clear = (db: Ordered) => db.clear({ gte: ['other'], limit: 10 * limits.slicedOperations })
const putLarge = (db: Ordered) => db.put(['large'], 'x'.repeat(2 * limits.slicedBytes))

/** Each makes later writes of the default space wait. */
const obstacles = {
  'sliced work': clear,
  'a large record': putLarge,
  'both of them': (db: Ordered) => Promise.all([putLarge(db), clear(db)])
}

async function withOthers(): Promise<Ordered> {
  const db = await open(scratch(), { keyEncoding: 'ordered', valueEncoding: 'utf8' })
  await db.batch(others.map((key) => ({ type: 'put', key, value: 'x' })))
  return db
}

describe.each(Object.entries(obstacles))('behind %s', (_, obstacle) => {
  test.each(Object.entries(reads))('%s sees an earlier put, and keeps the key of its call', async (_, read) => {
    await using db = await withOthers()
    const writes = [obstacle(db), db.put(['key', 1], 'x')]
    const key: Key = ['key', 1]
    const found = read(db, key)
    key[1] = 2
    expect(await found).toBe(true)
    await Promise.all(writes)
  })

  test('a long getMany sees an earlier put', async () => {
    await using db = await withOthers()
    const writes = [obstacle(db), db.put(['key', 1], 'x')]
    expect((await db.getMany([['key', 1], ...others]))[0]).toBe('x')
    await Promise.all(writes)
  })
})
