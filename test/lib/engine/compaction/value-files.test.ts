// Large values are stored in value files, which compactions do not copy and the value GC clears of garbage.
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import { restoreIn } from '../../../../lib/backup/copies/restore.ts'
import { viewMsMax } from '../../../../lib/engine/read/pins.ts'
import { fileCountOf, format1, noise } from '../../../support/layouts.ts'
import { contentOf } from '../../support/copies-world.ts'
import { type Files, filesOf, useMachineTime } from '../../support/machine.ts'
import { keyOf, ValueWorld, valueBytes, valueFileNames } from '../../support/value-world.ts'

beforeAll(useMachineTime)

const tablesIn = (files: Files): string[] => [...files.keys()].filter((name) => name.endsWith('.sst'))

test.each([{}, { ttl: 1000 }])('a value is large from largeValueBytes on (%j)', async (options) => {
  await using world = await ValueWorld.open()
  for (const files of [0, 1]) {
    void world.db.put('key', 'v'.repeat(4095 + files), options)
    await world.flush()
    expect(world.db.stats().values.files).toBe(files)
  }
})

test('a compaction copies only references, and its level counts their values', async () => {
  await using world = await ValueWorld.open()
  for (let round = 0; round < 4; round++) {
    world.put(round * 30, round * 30 + 31)
    await world.flush()
  }
  await world.run(world.db.drain())
  const { background, levels } = world.db.stats()
  expect(background).toMatchObject({ compactions: 1, collections: 0 })
  expect(background.compactionBytesWritten).toBeLessThan(valueBytes)
  expect(levels.at(-1)?.bytes).toBeGreaterThan(120 * valueBytes)
  await world.check()
})

describe('without further calls, value files shrink by the values that are', () => {
  const forget = ({ model }: ValueWorld): string[] =>
    [...model.keys()].filter((key) => key >= keyOf(40) && model.delete(key))
  const kinds: Record<string, (world: ValueWorld) => Promise<unknown>> = {
    overwritten: async (world) => {
      await world.flush()
      world.put(0, 40)
    },
    deleted: async (world) => {
      world.put(40, 80)
      await world.flush()
      for (const key of forget(world)) void world.db.del(key)
    },
    'deleted by range': async (world) => {
      world.put(40, 80)
      await world.flush()
      forget(world)
      await world.run(world.db.deleteRange({ gte: keyOf(40) }))
    },
    expired: async (world) => world.put(40, 80, { ttl: 1000 }),
    'dropped with their space': async (world) => {
      world.put(40, 80, { space: world.db.space('other') })
      await world.flush()
      await world.run(world.db.dropSpace('other'))
    }
  }

  test.each(Object.entries(kinds))('%s', async (_, makeGarbage) => {
    await using world = await ValueWorld.open()
    world.put(0, 40)
    await makeGarbage(world)
    await world.flush()
    expect(world.db.stats().values.bytes).toBeGreaterThan(80 * valueBytes)
    await world.idle()
    expect(world.db.stats().values.bytes).toBeLessThan(41 * valueBytes)
    expect(tablesIn(await filesOf(world.machine))).toHaveLength(fileCountOf(world.db.stats()))
    await world.check()
  })
})

describe('a value GC', () => {
  /** Half of the first value file is overwritten after `before`. */
  async function overwritten<Result>(world: ValueWorld, before: () => Promise<Result>): Promise<Result> {
    world.put(0, 40)
    world.put(40, 42, { ttl: 1e9 })
    await world.flush()
    const result = await world.run(before())
    const [first] = valueFileNames(world.db)
    world.put(0, 20)
    await world.run(world.db.compact())
    expect(valueFileNames(world.db)).not.toContain(first)
    return result
  }

  test('changes neither sequences nor expiry times', async () => {
    await using world = await ValueWorld.open()
    const read = () => Promise.all([30, 41].map((i) => world.db.getEntry(keyOf(i))))
    const before = await overwritten(world, read)
    expect(before[1]?.expiresAt).toBe(world.nowMs + 1e9)
    expect(await world.run(read())).toEqual(before)
    expect(world.db.stats().log.lastSequence).toBe(62)
  })

  test.each([false, true])('keeps the values of snapshots and open iterators (reverse: %s)', async (reverse) => {
    await using world = await ValueWorld.open()
    const { db } = world
    const { all, snapshot, iterator, first } = await overwritten(world, async () => {
      const open = db.iterator({ reverse })
      return {
        all: await db.iterator({ reverse }).all(),
        snapshot: db.snapshot(),
        iterator: open,
        first: await open.next()
      }
    })
    native.memoryCold(world.machine.fs, true)
    expect([first, ...(await world.run(iterator.all()))]).toEqual(all)
    expect(await world.run(db.iterator({ reverse, snapshot }).all())).toEqual(all)
    snapshot.close()
    await world.idle()
    expect(db.stats().values.bytes).toBeLessThan(43 * valueBytes)
  })

  test.each(['close', 'power cut'])('loses nothing by a %s at any step', async (end) => {
    for (let steps = 0, isOver = false; !isOver; steps++) {
      await using world = await ValueWorld.open({ memtableBytes: 64 << 10 })
      for (const count of [4, 2]) {
        world.put(0, count)
        await world.flush()
      }
      const errors: unknown[] = []
      world.db.on('background-error', (event) => errors.push(event))
      const compacting = world.db.compact().catch(() => undefined)
      for (let i = 0; i < steps; i++) await world.machine.advance()
      isOver = world.db.stats().values.bytes < 5 * valueBytes
      if (end === 'close') await world.run(world.db.close())
      else native.memoryCrash(world.machine.fs, steps)
      expect(errors).toEqual([])
      await world.run(Promise.allSettled([world.db.close(), compacting]))
      await world.start()
      await world.check()
    }
  })
})

test('known garbage is still known after an open', async () => {
  await using world = await ValueWorld.open()
  for (const count of [40, 1, 1, 1]) {
    world.put(0, count)
    await world.flush()
  }
  await world.run(world.db.drain())
  const { values } = world.db.stats()
  expect(values.garbageBytes).toBeGreaterThan(valueBytes)
  for (let life = 0; life < 2; life++) {
    await world.run(world.db.close())
    await world.start()
    expect(world.db.stats().values).toEqual(values)
  }
})

test('cached values stay within memoryBytes', async () => {
  const memoryBytes = 3 << 20
  await using world = await ValueWorld.open({ memoryBytes, blockCacheBytes: memoryBytes })
  // The files are small, but the cache holds the values without compression.
  for (let i = 0; i < 400; i++) void world.db.put(keyOf(i), 'v'.repeat(20_000))
  await world.flush()
  for (let i = 0; i < 400; i++) expect(world.db.getSync(keyOf(i))).toHaveLength(20_000)
  const { cacheBytes, memtableBytes, pinnedBytes } = world.db.stats().memory
  expect(cacheBytes).toBeGreaterThan(memoryBytes / 4)
  expect(cacheBytes + memtableBytes + pinnedBytes).toBeLessThanOrEqual(memoryBytes)
})

test('a backup copies no value file again after its tables were compacted', async () => {
  await using world = await ValueWorld.open()
  world.put(0, 40)
  expect((await world.run(world.db.backup('/repository'))).bytesCopied).toBeGreaterThan(40 * valueBytes)
  for (let i = 0; i < 3; i++) {
    world.put(i, i + 1)
    await world.flush()
  }
  await world.run(world.db.drain())
  expect(world.db.stats().values.garbageBytes).toBeGreaterThan(0)
  expect((await world.run(world.db.backup('/repository'))).bytesCopied).toBeLessThan(5 * valueBytes)
  await world.run(restoreIn('/repository', '/restored', {}, world.machine.environment))
  expect(await contentOf(world.machine, '/restored')).toEqual(world.entries)
})

test('estimates count each large value once, with its size', async () => {
  await using world = await ValueWorld.open({ largeValueBytes: 100 })
  for (let i = 0; i < 5000; i++) void world.db.put(keyOf(i), 'v'.repeat(100))
  world.put(5000, 5100)
  await world.run(world.db.compact())
  expect(world.db.estimateCount() / 5100).toBeCloseTo(1, 0)
  expect(world.db.approximateSize({ gte: keyOf(5050) }) / (50 * valueBytes)).toBeCloseTo(1, 1)
})

describe('reads from files', () => {
  async function bytesRead({ db, machine }: ValueWorld, read: () => Promise<unknown>): Promise<number> {
    const before = db.stats().reads.blockBytesRead
    await machine.run(read())
    return db.stats().reads.blockBytesRead - before
  }

  test('leave out the values that are not asked for', async () => {
    await using world = await ValueWorld.open()
    const { db } = world
    world.put(0, 40)
    await world.flush()
    const keysOnly = () => Promise.all([db.keys().all(), db.count(), db.has(keyOf(1)), db.hasMany([keyOf(2)])])
    expect(await bytesRead(world, keysOnly)).toBeLessThan(valueBytes)
    expect(Math.round((await bytesRead(world, () => db.values({ limit: 3 }).all())) / valueBytes)).toBe(3)
  })

  test.each([false, true])('go no further ahead than the limit of a range (reverse: %s)', async (reverse) => {
    await using world = await ValueWorld.open()
    for (let i = 0; i < 200; i++) void world.db.put(keyOf(i), noise(i, 1000))
    await world.flush()
    const bytes = await bytesRead(world, () => world.db.values({ reverse, limit: 14 }).all())
    expect(bytes).toBeGreaterThan(14_000)
    expect(bytes).toBeLessThan(14_000 + 2 * 4096)
  })
})

test.each([false, true])(
  'an old iterator goes on after compact() has inlined its values (reverse: %s)',
  async (reverse) => {
    await using world = await ValueWorld.open()
    world.put(0, 40)
    await world.flush()
    await world.run(world.db.close())
    await world.start({ largeValueBytes: 0 })
    // The first page ends when the scan has already found the entry after it.
    const iterator = world.db.iterator({ reverse })
    const first = await world.run(iterator.nextv(1))
    await world.run(world.db.compact())
    expect(world.db.stats().values.files).toBe(0)
    world.nowMs += viewMsMax + 1
    const entries = [...first, ...(await world.run(iterator.all()))]
    expect(reverse ? entries.reverse() : entries).toEqual(world.entries)
  }
)

describe('the layout', () => {
  test('has neither compression nor value files after compact() without them', async () => {
    await using world = await ValueWorld.open({ tableBytes: 32 << 10 })
    world.put(0, 40)
    await world.run(world.db.compact())
    world.put(0, 40, { space: world.db.space('other'), ttl: 1e9 })
    for (let i = 0; i < 100; i++) void world.db.space('texts').put(keyOf(i), 'v'.repeat(1000))
    await world.run(world.db.compact())
    const read = () => world.run(world.db.space('other').getEntry(keyOf(7)))
    const entry = await read()
    await world.run(world.db.close())
    await world.start(format1)
    await world.run(world.db.compact())
    expect(world.db.describe()).not.toMatch(/compressed|values:/)
    expect(await read()).toEqual(entry)
    await world.check()
  })
})

test.each([1000, 5000])('each space has its own compression (values of %d bytes)', async (bytes) => {
  await using world = await ValueWorld.open()
  const { db } = world
  const spaces = [db.space('a', { compression: 'none' }), db.space('b'), db.space('c', { compression: 'zstd' })]
  const text = (i: number): string => noise(i, bytes / 2).repeat(2)
  for (const space of spaces) for (let i = 0; i < 100; i++) void space.put(keyOf(i), text(i))
  await world.run(db.compact())
  const [none, lz4 = 0, zstd] = spaces.map((space) => space.approximateSize() / (100 * bytes))
  expect(none).toBeGreaterThan(0.95)
  expect(lz4).toBeLessThan(0.7)
  expect(zstd).toBeLessThan(lz4 * 0.9)
  for (const space of spaces) expect(space.getSync(keyOf(99))).toBe(text(99))
})
