// Tests the calls of the addon that read ranges, and reads that need the disk.
import { describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, nameOf, openIn, readAll } from './support/database.ts'
import { done, failure } from './support/jobs.ts'

const executor = native.threadExecutor(2, 1)
const memory = () => openIn(executor, native.memoryFileSystem(), '/db')

describe('reads that need the disk', () => {
  test('synchronous calls return WouldBlock, jobs wait', async () => {
    const database = await memory()
    for (let i = 0; i < 100; i++) database.write({ put: nameOf(i), value: `value ${i}` })
    await database.flush(10)
    native.memoryCold(database.fs, true)
    const { engine } = database
    expect(native.getText(engine, 0, nameOf(5), -1, 0, 0)).toBe(-2)
    expect(native.getText(engine, 0, nameOf(5), -1, 0, 1)).toBe(-2)
    expect(await done(native.getJob(engine, 0, nameOf(5), -1, 1))).toEqual(Buffer.from('value 5'))
    expect(native.getText(engine, 0, nameOf(5), -1, 0, 0)).toBe('value 5')
    expect(native.engineStats(engine).wouldBlock).toBeGreaterThan(0)
  })

  describe('a page that needs the disk', () => {
    const info = new Uint32Array(5)
    const keys = Buffer.alloc(10_000)
    const sizes = new Uint32Array(200)

    /** A scan over the entries 10 to 499, none of which is in memory. */
    async function coldScan() {
      const database = await memory()
      for (let i = 0; i < 1000; i++) database.write({ put: nameOf(i), value: `value ${i}` })
      await database.flush(10)
      native.memoryCold(database.fs, true)
      const scan = native.openScan(database.engine, 0, 0, Buffer.from(nameOf(10)), Buffer.from(nameOf(500)), -1, 0)
      return { database, scan }
    }

    test('is empty, and a job reads it', async () => {
      const { scan } = await coldScan()
      expect(native.scanPage(scan, 0, keys, Buffer.alloc(10_000), 0, sizes, 100, info)).toBe(0)
      expect((info[2] ?? 0) & 8).toBe(8)
      const page = await done(native.scanPageJob(scan, 10_000, 10_000, 100))
      expect(page.entries).toBe(100)
      expect(page.keys.toString().startsWith(nameOf(10) + nameOf(11))).toBe(true)
      expect(page.values.toString().startsWith('value 10value 11')).toBe(true)
      expect([...page.sizes.subarray(0, 2)]).toEqual([8, 8])
      native.release(scan)
    })

    test('keeps the scan in use until its job is over', async () => {
      const { scan } = await coldScan()
      const job = native.scanPageJob(scan, 10_000, 10_000, 100)
      const inUse = failure(() => native.scanPage(scan, 0, keys, Buffer.alloc(10), 0, sizes, 100, info))
      expect(inUse.message).toBe('scan must not be used before its job is over')
      await done(job)
      native.release(scan)
    })

    test('ends at the end of the range, also after a seek', async () => {
      const { scan } = await coldScan()
      native.scanSeek(scan, Buffer.from(nameOf(495)))
      const last = await done(native.scanPageJob(scan, 100_000, 0, 100))
      expect(last.entries).toBe(5)
      expect((last.info[2] ?? 0) & 1).toBe(1)
      native.release(scan)
    })
  })

  test('the statistics count the open scans', async () => {
    const { engine } = await memory()
    const scan = native.openScan(engine, 0, 0, null, null, -1, 0)
    expect(native.engineStats(engine).scans).toBe(1)
    native.release(scan)
    expect(native.engineStats(engine).scans).toBe(0)
  })

  test.each([0, 1])('one job reads an entry that is longer than the page (flags %i)', async (flags) => {
    const database = await memory()
    const keys = ['a'.repeat(1_000), 'b'.repeat(1_000)]
    for (const put of keys) database.write({ put, value: put.repeat(20) })
    await database.flush(10)
    native.memoryCold(database.fs, true)
    const scan = native.openScan(database.engine, 0, flags, null, null, -1, 0)
    for (const key of flags === 0 ? keys : keys.toReversed()) {
      const page = await done(native.scanPageJob(scan, 100, 8 << 10, 100))
      expect([page.entries, page.keys.toString()]).toEqual([1, key])
      expect(page.values.toString()).toBe(key.repeat(20))
    }
    native.scanSeek(scan, Buffer.from(flags === 0 ? 'a' : 'c'))
    const onlySizes = await done(native.scanPageJob(scan, 0, 0, 100))
    expect([...onlySizes.sizes]).toEqual([1_000, 20_000, 1_000, 20_000])
    native.release(scan)
  })

  test('a scan keeps its view until scanRefresh', async () => {
    const database = await memory()
    for (let i = 0; i < 10; i++) database.write({ put: nameOf(i), value: 'old' })
    const scan = native.openScan(database.engine, 0, 0, null, null, -1, 0)
    database.write({ put: nameOf(5), value: 'new' })
    await database.flush(10, [10])
    native.scanRefresh(scan)
    expect(readAll(scan)).toEqual(Array.from({ length: 10 }, (_, i) => [nameOf(i), 'old']))
    native.release(scan)
  })
})

describe('a long scan', () => {
  const value = 'v'.repeat(200)
  const nameOfMany = (i: number): string => `key ${String(i).padStart(6, '0')}`

  async function openMany(count: number): Promise<Database> {
    const database = await memory()
    for (let i = 0; i < count; i += 100) {
      database.write(...Array.from({ length: 100 }, (_, k) => ({ put: nameOfMany(i + k), value })))
    }
    await database.flush(10)
    return database
  }

  async function countByJobs(database: Database, flags: number): Promise<number> {
    const scan = native.openScan(database.engine, 0, flags, null, null, -1, 0)
    let entries = 0
    for (let isDone = false; !isDone;) {
      const page = await done(native.scanPageJob(scan, 1 << 16, 8 << 10, 1000))
      entries += page.entries
      isDone = ((page.info[2] ?? 0) & 1) !== 0
    }
    native.release(scan)
    return entries
  }

  test.each([0, 1])('reads ahead, and evicts no blocks of point reads (flags %i)', async (flags) => {
    const database = await openMany(20_000)
    const { engine, fs } = database
    native.setCacheBytes(engine, 512 << 10)
    const hot = Array.from({ length: 100 }, (_, i) => nameOfMany(i * 199))
    const readHot = (): number => {
      const before = native.engineStats(engine).blockBytesRead
      for (const key of hot) expect(database.text(key)).toBe(value)
      return native.engineStats(engine).blockBytesRead - before
    }
    expect(readHot()).toBeGreaterThan(0)
    expect(readHot()).toBe(0)
    native.memoryCold(fs, true)
    const before = native.engineStats(engine)
    const callsBefore = native.memoryCalls(fs)
    expect(await countByJobs(database, flags)).toBe(20_000)
    const after = native.engineStats(engine)
    expect(after.blocksFromDisk - before.blocksFromDisk).toBeGreaterThan(3000)
    expect(native.memoryCalls(fs) - callsBefore).toBeLessThan(100)
    expect(after.cacheEvictions).toBe(before.cacheEvictions)
    expect(after.cacheBytes).toBeLessThanOrEqual(512 << 10)
    expect(readHot()).toBe(0)
  })

  test('continues with large reads after pages that needed the disk', async () => {
    const database = await openMany(20_000)
    const { engine, fs } = database
    native.memoryCold(fs, true)
    const scan = native.openScan(engine, 0, 0, null, null, -1, 0)
    const info = new Uint32Array(5)
    const sizes = new Uint32Array(2000)
    let entries = 0
    let jobs = 0
    for (let isDone = false; !isDone; isDone = ((info[2] ?? 0) & 1) !== 0) {
      const some = native.scanPage(scan, 1, Buffer.alloc(1 << 16), Buffer.alloc(8 << 10), 0, sizes, 1000, info)
      entries += some
      if (some > 0 || ((info[2] ?? 0) & 8) === 0) continue
      jobs++
      const page = await done(native.scanPageJob(scan, 1 << 16, 8 << 10, 1000))
      entries += page.entries
      info.set(page.info)
    }
    expect(entries).toBe(20_000)
    // Four megabytes: after some small reads, each job reads a quarter of a megabyte.
    expect(jobs).toBeLessThan(40)
    native.release(scan)
  })
})
