// `memoryBytes` bounds the counted memory at any size of the data, and a get still needs few reads.
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import native from '#native'
import type { TableFile } from '../../../../lib/engine/tree/version.ts'
import type { Database } from '../../../../lib/index.ts'
import { disjointRuns } from '../../../../lib/repair/files/tables.ts'
import { openMemory, withTinyCache } from '../../support/databases.ts'

const MiB = 2 ** 20

/** Distinct numbers give distinct keys, in no order. */
const keyOf = (i: number, bytes: number): string => {
  const start = (Math.imul(i, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0')
  return start.padEnd(bytes, bytes > 16 ? createHash('sha512').update(start).digest('hex') : start)
}

function countedBytes(db: Database): number {
  const { memtableBytes, pinnedBytes, cacheBytes } = db.stats().memory
  return memtableBytes + pinnedBytes + cacheBytes
}

test.each([
  { keyBytes: 16, valueBytes: 1000, count: 25_000, readsMax: 3 },
  { keyBytes: 16, valueBytes: 16, count: 200_000, readsMax: 3 },
  { keyBytes: 90, valueBytes: 5000, count: 6000, readsMax: 4 }
])('$count values of $valueBytes bytes take the memory of a tenth of them', async (shape) => {
  const { keyBytes, valueBytes, count, readsMax } = shape
  const options = { memoryBytes: 2 * MiB, blockCacheBytes: MiB, durability: 'os' } as const
  const valueAt = (i: number): string => `${i} `.padEnd(valueBytes, 'v')
  const perBatch = Math.ceil(16_000 / (keyBytes + valueBytes + 64))
  const fs = native.memoryFileSystem()
  let written = 0
  for (const size of [count / 10, count]) {
    {
      await using db = await openMemory(fs, options)
      while (written < size) {
        const numbers = Array.from({ length: Math.min(perBatch, size - written) }, () => written++)
        await db.batch(numbers.map((i) => ({ type: 'put', key: keyOf(i, keyBytes), value: valueAt(i) })))
      }
      await db.compact()
    }
    // The second cache is too small for the indexes and filters of all the data.
    for (const sized of [options, withTinyCache(options, 256 << 10)]) {
      await using db = await openMemory(fs, { ...sized, readOnly: true })
      const [gets, before] = [1000, native.memoryCalls(fs)]
      for (let n = 0; n < gets; n++) {
        const i = (n * 7919) % size
        expect(db.getSync(keyOf(i, keyBytes))).toBe(valueAt(i))
      }
      expect((native.memoryCalls(fs) - before) / gets).toBeLessThanOrEqual(readsMax)
      if (sized === options) expect(countedBytes(db)).toBeLessThanOrEqual(options.memoryBytes)
      expect(db.stats().memory.pinnedBytes).toBeLessThan(options.memoryBytes / 16)
    }
  }
  native.release(fs)
})

test('a burst of writes stays within a small memoryBytes', async () => {
  const memoryBytes = 16 * MiB
  await using db = await openMemory(native.memoryFileSystem(), { memoryBytes })
  for (let i = 0; i < 2500; i++) {
    await db.put(keyOf(i, 16), 'v'.repeat(10_000))
    expect(countedBytes(db)).toBeLessThanOrEqual(memoryBytes)
  }
})

test('health is not ok only while memoryBytes is exceeded, and the logger learns why', async () => {
  const warnings: string[] = []
  const logger = { info() {}, error() {}, warn: (message: string) => void warnings.push(message) }
  const options = { memoryBytes: 2 * MiB, memtableBytes: 4 * MiB, logger }
  await using db = await openMemory(native.memoryFileSystem(), options)
  await db.put('key', 'value')
  await db.flush()
  expect([db.health, warnings]).toEqual(['ok', []])

  const states = new Set<string>()
  for (let i = 0; i < 5000; i++) {
    await db.put(keyOf(i, 16), 'v'.repeat(1000))
    states.add(db.health)
  }
  await db.flush()
  expect(states).toContain('slowed')
  expect([db.health, warnings]).toEqual(['ok', [expect.stringContaining('Raise memoryBytes')]])
})

test.each([true, false])('a new table has its index and filter cached if there were gets: %s', async (hasGets) => {
  await using db = await openMemory(native.memoryFileSystem())
  const keys = Array.from({ length: 2000 }, (_, i) => keyOf(i, 16))
  await db.put('key', 'value')
  await db.flush()
  if (hasGets) db.getSync('key')
  await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v'.repeat(1000) })))
  await db.flush()
  const before = db.stats().reads.cachePartBytes
  for (const key of keys) db.getSync(key)
  expect(db.stats().reads.cachePartBytes === before).toBe(hasGets)
})

test('approximateSize reads the indexes of only some of many value files', async () => {
  const fs = native.memoryFileSystem()
  const options = { memtableBytes: 64 << 10, compression: 'none' } as const
  {
    await using writer = await openMemory(fs, options)
    for (let i = 0; i < 1600; i++) {
      void writer.put(keyOf(i, 16), 'v'.repeat(5000))
      if (i % 8 === 7) await writer.flush()
    }
    await writer.compact()
  }
  await using db = await openMemory(fs, { ...options, readOnly: true })
  expect(db.stats().values.files).toBe(200)
  const before = db.stats().reads.cachePartBytes
  expect(db.approximateSize({ lt: '8' }) / db.approximateSize()).toBeCloseTo(0.5, 1)
  const sampledBytes = db.stats().reads.cachePartBytes - before
  for (let i = 0; i < 1600; i++) db.getSync(keyOf(i, 16))
  expect(sampledBytes).toBeLessThan(db.stats().reads.cachePartBytes / 2)
})

test('repair merges tables without a manifest in as few runs as their overlaps allow', () => {
  const tables = ['mp', 'az', 'ac', 'df', 'fk'].map((keys) => ({
    keyFirst: Buffer.from(keys.slice(0, 1)),
    keyLast: Buffer.from(keys.slice(1))
  }))
  expect(disjointRuns(tables as unknown as TableFile[])).toEqual([[1], [2, 3, 0], [4]])
})
