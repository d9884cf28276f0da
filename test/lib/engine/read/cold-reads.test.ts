// Reads of keys that are on disk: they wait for it together, and each keeps its own moment, result and error.
import { describe, expect, test, vi } from 'vitest'
import native from '#native'
import { timers } from '../../../../lib/base/timers.ts'
import type { Database } from '../../../../lib/database/database.ts'
import { Reader } from '../../../../lib/engine/read/reader.ts'
import type { OpenOptions } from '../../../../lib/options/options.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { noise } from '../../../support/layouts.ts'
import { openMemory } from '../../support/databases.ts'
import { keyA } from '../../support/encryption.ts'
import { directory, filesOf, Machine } from '../../support/machine.ts'

const count = 2000
const keyOf = (i: number): string => `key${String(i).padStart(5, '0')}`
const isLarge = (i: number): boolean => i % 100 === 0
const valueAt = (i: number): string => noise(i, isLarge(i) ? 20_000 : 1000)
const all = Array.from({ length: count }, (_, i) => i)
/** No two of them share a block. */
const picked = all.filter((i) => i % 20 === 0)
const keys = picked.map(keyOf)
const values = picked.map(valueAt)
const starts = { none: 0, hints: 1, hintsAndNoWait: 2 } as const

async function fill(db: Database): Promise<void> {
  await db.batch(all.map((i) => ({ type: 'put', key: keyOf(i), value: valueAt(i) })))
  await db.flush()
  await db.close()
}

async function cold(how: keyof typeof starts, options: OpenOptions = {}) {
  const machine = new Machine(1)
  await machine.run(machine.open(options).then(fill))
  const db = await machine.run(machine.open(options))
  native.memoryDropPageCache(machine.fs, starts[how])
  const counted = async <Result>(work: () => Promise<Result>) => {
    const before = native.memoryWaits(machine.fs)
    const result = await machine.run(work())
    return { result, waits: native.memoryWaits(machine.fs) - before }
  }
  const close = () => machine.run(db.close()).then(() => machine.release())
  return { machine, db, counted, [Symbol.asyncDispose]: close }
}

/** The waits of one get of a large value, and two for parts that share a page only in its case. */
async function waitsOfOne(options: OpenOptions = {}): Promise<number> {
  await using disk = await cold('none', options)
  const { waits } = await disk.counted(() => disk.db.get(keyOf(1000)))
  expect(waits).toBeLessThan(15)
  return waits + 2
}

const reads: Record<string, [(db: Database) => Promise<unknown>, unknown]> = {
  get: [(db) => Promise.all(keys.map((key) => db.get(key))), values],
  getMany: [(db) => db.getMany(keys), values],
  has: [(db) => Promise.all(keys.map((key) => db.has(key))), keys.map(() => true)],
  hasMany: [(db) => db.hasMany(keys), keys.map(() => true)],
  getEntry: [(db) => Promise.all(keys.map(async (key) => (await db.getEntry(key))?.value)), values],
  'absent keys': [(db) => db.getMany(keys.map((key) => `${key}x`)), keys.map(() => undefined)],
  'a transaction': [(db) => db.transaction((tx) => Promise.all(keys.map((key) => tx.get(key)))), values]
}

describe.each([
  ['hintsAndNoWait', 'default options', {}],
  ['hints', 'default options', {}],
  ['hints', 'encryption', { encryptionKey: keyA }],
  ['hints', 'no block cache', { blockCacheBytes: 0 }]
] as const)('where %s start reads, with %s', (how, _, options) => {
  test('100 keys wait for the disk about as often as one', async () => {
    const waitsMax = await waitsOfOne(options)
    await using disk = await cold(how, options)
    for (const [name, [read, expected]] of Object.entries(reads)) {
      await disk.machine.run(disk.db.close())
      const db = await disk.machine.run(disk.machine.open(options))
      native.memoryDropPageCache(disk.machine.fs, starts[how])
      const { result, waits } = await disk.counted(() => read(db))
      await disk.machine.run(db.close())
      expect(result, name).toEqual(expected)
      expect(waits, name).toBeGreaterThan(0)
      expect(waits, name).toBeLessThanOrEqual(waitsMax)
    }
  })
})

describe('getMany, when the disk answers before its second attempt', () => {
  /** Runs `meanwhile` after the first attempt, which takes so long that the read pauses. */
  async function readAround(db: Database, fs: native.FileSystem, asked: Buffer[], meanwhile: () => void) {
    await new Promise<void>((resolve) => timers.nextTurn(resolve))
    const clock = vi.spyOn(timers, 'monotonicMs').mockReturnValue(timers.monotonicMs() + 1000)
    native.memoryCold(fs, true)
    const found = db.getMany(asked, { keyEncoding: 'buffer' })
    clock.mockRestore()
    native.memoryCold(fs, false)
    meanwhile()
    return found
  }

  test('needs no job, and keeps the state and the keys of its call', async () => {
    const fs = native.memoryFileSystem()
    await fill(await openMemory(fs, {}))
    await using db = await openMemory(fs, { blockCacheBytes: 0 })
    using jobs = vi.spyOn(Reader.prototype, 'getFromDisk')
    const asked = [...keys, 'key00001x'].map((key) => Buffer.from(key))
    const found = await readAround(db, fs, asked, () => {
      for (const key of keys) void db.put(key, 'later')
      for (const key of asked) key.fill(0)
    })
    expect(found).toEqual([...values, undefined])
    expect(jobs.mock.calls.length).toBeLessThan(8)
  })
})

test('one thread that cannot start reads waits for each of them', async () => {
  await using disk = await cold('none')
  const { result, waits } = await disk.counted(() => disk.db.getMany(keys))
  expect(result).toEqual(values)
  expect(waits).toBeGreaterThanOrEqual(keys.length)
})

test('a damaged block fails only its own read', async () => {
  await using disk = await cold('hints')
  for (const [name, bytes] of await filesOf(disk.machine)) {
    const at = name.endsWith('.sst') ? bytes.indexOf(valueAt(40).slice(100, 120)) : -1
    if (at >= 0)
      native.memoryOverwrite(disk.machine.fs, `${directory}/${name}`, Buffer.from(bytes).fill(0, at, at + 20))
  }
  const found = await disk.machine.run(Promise.all(keys.map((key) => disk.db.get(key).catch((error) => error.code))))
  expect(found).toEqual(picked.map((i) => (i === 40 ? 'VARVE_CORRUPTION' : valueAt(i))))
})

test('prefetch caches entries together, and large values within its limit', async () => {
  await using disk = await cold('hints')
  const { reads }: DatabaseStore = Reflect.construct(DatabaseStore, [disk.db, false])
  const bytes = keys.map((key) => Buffer.from(key))
  const { waits } = await disk.counted(() => reads.latest().prefetch(0, bytes, 5 * 20_000))
  expect(waits).toBeLessThanOrEqual(await waitsOfOne())
  native.memoryCold(disk.machine.fs, true)
  const isCached = (i: number): boolean => {
    try {
      return (
        reads
          .latest()
          .get(0, Buffer.from(keyOf(i)), true)
          ?.value.toString() === valueAt(i)
      )
    } catch {
      return false
    }
  }
  expect(picked.filter((i) => !isLarge(i) && !isCached(i))).toEqual([])
  expect(picked.filter((i) => isLarge(i) && isCached(i))).toHaveLength(5)
})

describe('on threads', () => {
  async function opened() {
    const fs = native.memoryFileSystem()
    await fill(await openMemory(fs, {}))
    const db = await openMemory(fs, { blockCacheBytes: 0 })
    native.memoryCold(fs, true)
    return db
  }

  test.each([1, 4, 5, 33, count])(
    '%i gets show the state of their call, also after later writes and close',
    async (n) => {
      const db = await opened()
      const some = all.slice(0, n)
      const found = Promise.all(some.map((i) => db.get(keyOf(i))))
      for (const i of some) void db.put(keyOf(i), 'later')
      await db.close()
      expect(await found).toEqual(some.map(valueAt))
    }
  )

  test('a turn of the event loop gets a limited number of results', async () => {
    const db = await opened()
    let [inTurn, most, done] = [0, 0, 0]
    const nextTurn = (): void => {
      inTurn = 0
      if (done < count) timers.nextTurn(nextTurn)
    }
    nextTurn()
    const get = async (i: number): Promise<void> => {
      await db.get(keyOf(i))
      done++
      most = Math.max(most, ++inTurn)
    }
    await Promise.all(all.map(get))
    await db.close()
    // 2 MiB are 256 results, and each of 64 threads may end one more.
    expect(most).toBeLessThanOrEqual(256 + 64)
  })
})
