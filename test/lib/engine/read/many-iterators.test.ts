// What iterators have read but not returned stays in memory, so many open iterators read less ahead.
import { expect, test } from 'vitest'
import native from '#native'
import { openMemory, withTinyCache } from '../../support/databases.ts'

const MiB = 2 ** 20
const keyOf = (i: number): string => String(i).padStart(6, '0')

async function filled(count: number, valueBytes: number) {
  const db = await openMemory(native.memoryFileSystem(), withTinyCache({ compression: 'none' }, 0))
  const keys = Array.from({ length: count }, (_, i) => keyOf(i))
  await db.batch(keys.map((key) => ({ type: 'put', key, value: key.padEnd(valueBytes) })))
  await db.flush()
  return db
}

test.each([
  { valueBytes: 2000, valueEncoding: 'buffer', reverse: false },
  { valueBytes: 2000, valueEncoding: 'utf8', reverse: true },
  { valueBytes: 20_000, valueEncoding: 'buffer', reverse: true },
  { valueBytes: 20_000, valueEncoding: 'utf8', reverse: false }
] as const)('500 iterators are few bytes ahead: %o', async ({ valueBytes, ...options }) => {
  const [count, step] = [2_000_000 / valueBytes, 80_000 / valueBytes]
  await using db = await filled(count, valueBytes)
  const iterators = Array.from({ length: 500 }, () => db.values(options))
  for (let taken = step; taken <= 3 * step; taken += step) {
    const last = keyOf(options.reverse ? count - taken : taken - 1).padEnd(valueBytes)
    for (const iterator of iterators) expect(String((await iterator.nextv(step)).at(-1))).toBe(last)
  }
  expect(db.stats().reads.blockBytesRead - iterators.length * 3 * step * valueBytes).toBeLessThan(16 * MiB)
})

test('pages have fewer entries only while many iterators are in use', async () => {
  await using db = await filled(2000, 10)
  const entriesAhead = async (): Promise<number> => {
    const before = db.stats().reads.entriesScanned
    await using iterator = db.iterator()
    const { length } = await iterator.nextv(200)
    return db.stats().reads.entriesScanned - before - length
  }
  const others = Array.from({ length: 500 }, () => db.iterator())
  for (const iterator of others) await iterator.next()
  expect(await entriesAhead()).toBeGreaterThan(900)
  for (const iterator of others) await iterator.nextv(200)
  expect(await entriesAhead()).toBeLessThan(50)
  await Promise.all(others.map((iterator) => iterator.close()))
  expect(await entriesAhead()).toBeGreaterThan(900)
})
