// Tests how memtables grow while the merges of level 0 do not keep up.
import { afterEach, expect, test, vi } from 'vitest'
import { Disk } from '../../../../lib/disk/fs.ts'
import { LeveledPicker } from '../../../../lib/engine/compaction/leveled.ts'
import { MemtableSize } from '../../../../lib/engine/tree/memtable-size.ts'
import { open } from '../../../../lib/index.ts'
import { limits, type OpenOptions, settingsOf } from '../../../../lib/options/options.ts'
import { scratch } from '../../../support/directory.ts'

afterEach(() => void vi.restoreAllMocks())

const MiB = 2 ** 20
const GiB = 2 ** 30
const [behind, calm] = [limits.level0Trigger, limits.level0Trigger - 1]

/** The sizes in MiB that follow each other while level 0 has these numbers of tables. */
function sizesFor(level0: readonly number[], options: OpenOptions, freeDiskBytes: () => number | undefined) {
  const size = new MemtableSize(settingsOf(options), freeDiskBytes)
  return level0.map((tables) => {
    size.advance(size.bytes, new Array(tables).fill({ fileBytes: MiB }))
    return size.bytes / MiB
  })
}

test('memtables double while merges are behind, and halve afterwards', () => {
  const level0 = [calm, behind, behind, behind, calm, calm, calm]
  expect(sizesFor(level0, { memoryBytes: 8 * GiB }, () => 100 * GiB)).toEqual([16, 32, 64, 64, 32, 16, 16])
})

test.each([
  { limit: 'a size that is given', options: { memtableBytes: 16 * MiB }, free: 100 * GiB, most: 16 },
  { limit: 'little memory', options: { memoryBytes: 768 * MiB }, free: 100 * GiB, most: 32 },
  { limit: 'very little memory', options: { memoryBytes: 32 * MiB }, free: 100 * GiB, most: 2 },
  { limit: 'little disk space', options: {}, free: 5 * GiB, most: 32 },
  { limit: 'a full disk', options: {}, free: 0, most: 16 },
  { limit: 'unknown disk space', options: {}, free: undefined, most: 16 }
])('memtables stay at $most MiB with $limit', ({ options, free, most }) => {
  expect(sizesFor([behind, behind, behind], { memoryBytes: 8 * GiB, ...options }, () => free)).toEqual([
    most,
    most,
    most
  ])
})

test('memtables do not grow for large values', () => {
  const size = new MemtableSize(settingsOf({ memoryBytes: 8 * GiB }), () => 100 * GiB)
  size.advance(size.bytes, new Array(behind).fill({ fileBytes: MiB, referredBytes: 13 * MiB }))
  expect(size.bytes).toBe(16 * MiB)
})

test('grown memtables shrink at once when the disk fills up', () => {
  const free = [100 * GiB, 100 * GiB, GiB]
  expect(sizesFor([behind, behind, behind], { memoryBytes: 8 * GiB }, () => free.shift())).toEqual([32, 64, 16])
})

test('a database grows only full memtables, takes their memory from the cache, and replays them', async () => {
  vi.spyOn(Disk.prototype, 'freeBytes').mockResolvedValue(100 * GiB)
  vi.spyOn(LeveledPicker.prototype, 'pick').mockReturnValue(undefined)
  const path = scratch()
  await using db = await open(path, { memoryBytes: GiB, blockCacheBytes: GiB, largeValueBytes: 0 })
  const takenMiB = () => 1024 - Math.ceil(db.stats().reads.cacheCapacityBytes / MiB)
  for (let i = 0; i < behind + 2; i++) {
    await db.put(`small ${i}`, 'v')
    await db.flush()
  }
  expect(takenMiB()).toBe(16)
  const value = 'v'.repeat(MiB)
  // Of these, 14 fill the first memtable.
  for (let i = 0; i < 38; i++) await db.put(`large ${i}`, value)
  await db.drain()
  expect(takenMiB()).toBe(32)
  expect(db.stats().levels[0]?.tables).toBe(behind + 3)
  // A reader replays the log like a recovery, into a memtable of the default size.
  await using reader = await open(path, { readOnly: true })
  expect(await reader.count()).toBe(behind + 2 + 38)
  expect(await reader.get('large 37')).toBe(value)
})
