// Databases with one memory budget share their block cache, and flush when their memtables together are too large.
import { expect, test } from 'vitest'
import native from '#native'
import { createMemoryBudget, type MemoryBudget, open } from '../../../lib/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf, openMemory } from '../support/databases.ts'

const MiB = 2 ** 20

async function databases(count: number, memoryBudget: MemoryBudget) {
  const opening = Array.from({ length: count }, async () => {
    const fs = native.memoryFileSystem()
    const db = await openMemory(fs, { memoryBudget, compression: 'none', largeValueBytes: 0 })
    atEnd(() => db.close().then(() => native.release(fs)))
    return db
  })
  return Promise.all(opening)
}

test('one cache holds the blocks of all databases, and each reads its own', async () => {
  const all = await databases(4, createMemoryBudget({ blockCacheBytes: MiB }))
  for (const [at, db] of all.entries()) {
    await Promise.all(Array.from({ length: 500 }, (_, i) => db.put(`${i}`, `${at}`.repeat(1000))))
    await db.flush()
  }
  const cached = []
  for (const [at, db] of all.entries()) {
    for (let i = 0; i < 500; i++) expect(await db.get(`${i}`)).toBe(`${at}`.repeat(1000))
    cached.push(all[0]?.stats().memory.cacheBytes)
  }
  expect(cached[0]).toBeLessThan(0.6 * MiB)
  expect(cached[3]).toBeGreaterThan(0.9 * MiB)
  expect(cached[3]).toBeLessThanOrEqual(MiB)
})

test('the largest memtables are flushed, and the cache gives way', async () => {
  const [small, ...large] = await databases(5, createMemoryBudget({ memoryBytes: 4 * MiB }))
  await small?.put('key', 'value')
  for (let i = 0; i < 100; i++) for (const db of large) await db.put(`${i}`, 'v'.repeat(10_000))
  for (const db of large) await db.drain()
  const flushedBytes = large.reduce((sum, db) => sum + db.stats().background.flushBytes, 0)
  expect(4 * 100 * 10_000 - flushedBytes).toBeLessThan(2.1 * MiB)
  expect(small?.stats().background.flushes).toBe(0)
  expect(small?.stats().reads.cacheCapacityBytes).toBeLessThan(3 * MiB)
  for (const db of large) expect(await db.count()).toBe(100)
})

test('a budget serves read-only databases, and outlives its databases', async () => {
  const [path, memoryBudget] = [scratch(), createMemoryBudget({ blockCacheBytes: 2 * MiB })]
  const writer = await open(path, { memoryBudget })
  await using reader = await open(path, { memoryBudget, readOnly: true })
  await writer.put('key', 'value')
  await writer.flush()
  await writer.close()
  await reader.refresh()
  expect(await reader.get('key')).toBe('value')
  await using again = await open(path, { memoryBudget })
  expect(again.stats().reads).toMatchObject({ cacheCapacityBytes: 2 * MiB, cacheBlocks: 1 })
})

test.each([
  [() => open(scratch(), { memoryBudget: structuredClone({ ...createMemoryBudget() }) }), 'in this thread'],
  [() => open(scratch(), { memoryBudget: null as never }), 'a result of createMemoryBudget'],
  [() => open(scratch(), { memoryBudget: createMemoryBudget(), blockCacheBytes: 0 }), 'replaces memoryBytes'],
  [() => createMemoryBudget({ memoryBytes: 1 }), 'memoryBytes must be'],
  [() => createMemoryBudget({ bytes: 1 } as never), "no option 'bytes'"]
])('wrong use %# is refused', async (call, text) => {
  expect(await failureOf(call)).toMatchObject({
    code: 'VARVE_INVALID_ARGUMENT',
    message: expect.stringContaining(text)
  })
})
