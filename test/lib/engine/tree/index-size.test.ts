// The memory that the index of a table takes in the block cache.
import { expect, test } from 'vitest'
import native from '#native'
import { Database } from '../../../../lib/database/database.ts'
import { openMemory } from '../../support/databases.ts'

test('a block with keys of 16 bytes takes under 56 bytes', async () => {
  const keys = Array.from({ length: 6000 }, (_, i) => `${i}`.padStart(16, '0'))
  await using db = await openMemory(native.memoryFileSystem(), {})
  await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v'.repeat(1000) })))
  await db.compact()
  // Seeks read all parts of the index, and none of the filter.
  for (const key of keys.filter((_, i) => i % 100 === 0))
    expect(await db.keys({ gte: key, limit: 1 }).all()).toEqual([key])
  const tables = Database.componentsOf(db).tree.version.levels.flat()
  const bytesPerBlock = db.stats().reads.cachePartBytes / tables.reduce((sum, { blocks = 0 }) => sum + blocks, 0)
  expect(bytesPerBlock).toBeGreaterThan(32)
  expect(bytesPerBlock).toBeLessThan(56)
})
