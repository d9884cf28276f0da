// A key that `getMany` looks up twice costs time, and counts as a hit when the size of the block cache is chosen.
import { expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'

test.each([100, 1_500, 3_000, 10_000])('getMany looks up values of %i bytes about once', async (bytes) => {
  await using db = await open(scratch(), { valueEncoding: 'buffer', largeValueBytes: 0 })
  const stored = Array.from({ length: 100 }, (_, i) => `${i}`)
  await db.batch(stored.map((key) => ({ type: 'put', key, value: Buffer.alloc(bytes) })))
  await db.flush()
  // This fills the block cache, and shows the reader how long the values are.
  for (const key of stored) db.getSync(key)
  await db.getMany(stored)
  const keys = Array.from({ length: 100 }, () => stored).flat()
  const before = db.stats().reads.cacheHits
  const values = await db.getMany(keys)
  expect(values.filter((value) => value?.length === bytes)).toHaveLength(keys.length)
  expect((db.stats().reads.cacheHits - before) / keys.length).toBeCloseTo(1, 1)
})
