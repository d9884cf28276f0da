// Databases whose indexes, filters and keys of large values are several times the size of the block cache.
import { createHash, randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, type OpenOptions, open, repair, verify } from '../../../../lib/index.ts'
import { repairIn } from '../../../../lib/repair/repair.ts'
import { scratch } from '../../../support/directory.ts'
import { failureOf, openMemory, withTinyCache } from '../../support/databases.ts'

const [count, cacheBytes] = [6000, 128 << 10]
const keyOf = (i: number): string => createHash('sha512').update(`${i}`).digest('hex')
/** Every second value is large. */
const valueAt = (i: number, round = 0): string => `${round} ${i} `.padEnd(i % 2 === 0 ? 5000 : 3000, 'v')
const all = Array.from({ length: count }, (_, i) => i)
const sample = all.slice(0, 600).map((i) => (i * 7919) % count)

async function fill(db: Database, numbers = all, round = 0): Promise<void> {
  for (let at = 0; at < numbers.length; at += 500) {
    const some = numbers.slice(at, at + 500)
    await db.batch(some.map((i) => ({ type: 'put', key: keyOf(i), value: valueAt(i, round) })))
  }
  await db.compact()
}

describe.each<[string, OpenOptions]>([
  ['plain', {}],
  ['encrypted', { encryptionKey: new Uint8Array(32).fill(7) }]
])('%s', (_, options) => {
  test('reads, compactions and the value GC stay within the cache, also on a cold disk', async () => {
    const fs = native.memoryFileSystem()
    {
      await using writer = await openMemory(fs, options)
      await fill(writer)
    }
    native.memoryCold(fs, true)
    await using db = await openMemory(fs, withTinyCache(options, cacheBytes))
    expect(db.stats().memory.cacheBytes).toBeLessThan(cacheBytes / 4)
    expect(db.stats().memory.pinnedBytes).toBeLessThan(16 << 10)
    const keys = sample.map(keyOf)
    const values = sample.map((i) => valueAt(i))
    expect(await Promise.all(keys.map((key) => db.get(key)))).toEqual(values)
    expect(await db.getMany(keys)).toEqual(values)
    expect(await db.keys({ reverse: true }).all()).toEqual(all.map(keyOf).sort().reverse())
    const { cachePartBytes, cacheBytes: usedBytes } = db.stats().reads
    expect(cachePartBytes).toBeGreaterThan(cacheBytes / 2)
    expect(usedBytes).toBeLessThanOrEqual(cacheBytes)
    const read = await db.transaction((transaction) => Promise.all(keys.map((key) => transaction.get(key))))
    expect(read).toEqual(values)

    const isChanged = (i: number): boolean => i % 3 !== 0
    const before = db.stats().values.bytes
    await fill(db, all.filter(isChanged), 1)
    expect(db.stats().values.bytes).toBeLessThan(before * 1.3)
    expect(await db.getMany(keys)).toEqual(sample.map((i) => valueAt(i, isChanged(i) ? 1 : 0)))
    expect(db.stats().memory.cacheBytes).toBeLessThanOrEqual(cacheBytes)
  })
})

test('a cold get needs at most three reads, and one more for a large value', async () => {
  const fs = native.memoryFileSystem()
  await using db = await openMemory(fs, withTinyCache({}, cacheBytes))
  await fill(db)
  for (const isLarge of [false, true]) {
    const numbers = sample.filter((i) => (i % 2 === 0) === isLarge)
    const before = native.memoryCalls(fs)
    for (const i of numbers) expect(db.getSync(keyOf(i))).toBe(valueAt(i))
    const reads = (native.memoryCalls(fs) - before) / numbers.length
    expect(reads).toBeGreaterThan(1)
    expect(reads).toBeLessThanOrEqual(isLarge ? 4 : 3)
  }
})

test('approximateSize does not depend on what is cached, and other estimates catch up without waiting', async () => {
  const fs = native.memoryFileSystem()
  const range = { gte: '3', lt: '5' }
  const writer = await openMemory(fs)
  await fill(writer)
  const [bytes, entries] = [writer.approximateSize(range), writer.estimateCount({ lt: '8' })]
  await writer.close()
  native.memoryCold(fs, true)
  await using db = await openMemory(fs)
  expect(db.estimateCount({ lt: '8' })).not.toBe(entries)
  await expect.poll(() => db.estimateCount({ lt: '8' })).toBe(entries)
  expect(db.approximateSize(range)).toBe(bytes)
})

test('repair does not read an index part for each large value', async () => {
  const fs = native.memoryFileSystem()
  {
    await using db = await openMemory(fs)
    for (const i of all.slice(0, 2000)) void db.put(keyOf(i), valueAt(0))
    await db.compact()
  }
  const environment = () => ({ fs, executor: native.threadExecutor(2, 1), random: randomBytes })
  const before = native.memoryCalls(fs)
  expect(await repairIn('/data', {}, environment)).toMatchObject({ ok: true })
  expect(native.memoryCalls(fs) - before).toBeLessThan(1000)
})

describe('on disk', () => {
  async function closed(): Promise<{ path: string; files: string[] }> {
    const path = scratch()
    await using db = await open(path)
    await fill(db, all.slice(0, 1000))
    const names = readdirSync(path).filter((name) => name.endsWith('.sst'))
    return { path, files: names.map((name) => join(path, name)) }
  }

  /** Inverts a byte in the middle of a section, which the table's directory lists by name, flags, offset and size. */
  function damage(file: string, section: string): void {
    const bytes = readFileSync(file)
    const entry = bytes.lastIndexOf(`${String.fromCharCode(section.length)}${section}`) + section.length + 2
    const at = Number(bytes.readBigUInt64LE(entry) + bytes.readBigUInt64LE(entry + 8) / 2n)
    bytes[at] = (bytes[at] as number) ^ 0xff
    writeFileSync(file, bytes)
  }

  test.each([
    ['truncated', (file: string) => truncateSync(file, readFileSync(file).length - 1)],
    ['missing', (file: string) => rmSync(file)]
  ])('open reports a %s file', async (_, harm) => {
    const { path, files } = await closed()
    harm(files[0] as string)
    expect(await failureOf(() => open(path))).toMatchObject({ code: 'VARVE_CORRUPTION', file: files[0] })
  })

  test.each(['index', 'parts', 'summary'])('verify finds damage in "%s", and repair loses nothing', async (section) => {
    const { path, files } = await closed()
    const numbers = all.slice(0, 1000)
    const readAll = async (): Promise<void> => {
      await using db = await open(path, { readOnly: true })
      expect(await db.getMany(numbers.map(keyOf))).toEqual(numbers.map((i) => valueAt(i)))
    }
    for (const file of files) damage(file, section)
    if (section === 'index') await readAll()
    else expect((await failureOf(readAll)).code).toBe('VARVE_CORRUPTION')
    expect((await verify(path)).files.filter(({ ok }) => !ok).length).toBe(files.length)
    expect(await repair(path)).toMatchObject({ ok: false, isLossy: false })
    await readAll()
  })
})
