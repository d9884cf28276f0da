// Iterators over values of all lengths: each value is complete, long values have memory of their own, and the event
// loop is not blocked.
import { expect, test, vi } from 'vitest'
import { timers } from '../../../../lib/base/timers.ts'
import { open } from '../../../../lib/index.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

const { below, oneOf } = drawsOf(randomOf(seedOf('long values')))
const lengths = [0, 1, 100, 4_096, 4_097, 8_191, 8_192, 8_193, 16_384, 65_536, 65_537, 200_000, 262_144, 262_145]
const mixedCount = campaign('values of mixed lengths', { short: 100, long: 300 })
const keyOf = (i: number): string => String(i).padStart(6, '0')

test.each(['buffer', 'utf8', 'json'] as const)("'%s' values of mixed lengths", async (valueEncoding) => {
  await using db = await open(scratch(), { valueEncoding })
  const texts = Array.from({ length: mixedCount }, (_, i) => String.fromCharCode(97 + (i % 26)).repeat(oneOf(lengths)))
  const stored = (text: string) => (valueEncoding === 'buffer' ? Buffer.from(text) : text)
  await db.batch(texts.map((text, i) => ({ type: 'put', key: keyOf(i), value: stored(text) as never })))
  for (const where of ['memtable', 'table']) {
    if (where === 'table') await db.flush()
    for (const reverse of [false, true]) {
      const from = below(texts.length)
      const limit = oneOf([-1, 1, 10, 100])
      const wanted = texts.map((text, i) => [keyOf(i), text] as const).slice(from)
      if (reverse) wanted.reverse()
      const found = await db.iterator({ gte: keyOf(from), reverse, limit }).all()
      const shown = found.map(([key, value]) => [key, String(value)])
      expect(shown).toEqual(limit < 0 ? wanted : wanted.slice(0, limit))
      for (const [, value] of found) {
        if (Buffer.isBuffer(value) && value.length > 8_192)
          expect(value.buffer.byteLength).toBeLessThan(value.length * 2 + 1)
      }
    }
  }
})

test.each(['buffer', 'view'] as const)("each read gives a '%s' over 4 KiB memory of its own", async (valueEncoding) => {
  await using db = await open(scratch(), { valueEncoding })
  const values = [...lengths, ...lengths.toReversed()].map((length, i) => Buffer.alloc(length, `${i}.`))
  const keys = values.map((_, i) => keyOf(i))
  await db.batch(values.map((value, i) => ({ type: 'put', key: keyOf(i), value })))
  for (const where of ['memtable', 'table']) {
    if (where === 'table') await db.flush()
    for (const found of [keys.map((key) => db.getSync(key)), await db.getMany(keys), [...db.values()]]) {
      for (const [i, wanted] of values.entries()) {
        const value = found[i] as Uint8Array
        expect([wanted.equals(value), Buffer.isBuffer(value)]).toEqual([true, valueEncoding === 'buffer'])
        if (wanted.length > 4096) expect(value.buffer.byteLength).toBe(wanted.length)
      }
    }
  }
})

test.each([
  ['without a limit', -1, 1],
  ['with a limit', 3, 3]
])('the first page of a range %s reads no long value in vain', async (_, limit, read) => {
  await using db = await open(scratch(), { valueEncoding: 'buffer', compression: 'none' })
  for (let i = 0; i < 20; i++) await db.put(keyOf(i), Buffer.alloc(16_000))
  await db.flush()
  const [first] = db.values({ limit })
  expect(first).toHaveLength(16_000)
  expect(Math.floor(db.stats().reads.blockBytesRead / 16_000)).toBe(read)
})

test('a scan of long values lets the event loop go on', async () => {
  await using db = await open(scratch(), { valueEncoding: 'buffer', memtableBytes: 128 << 20 })
  const value = Buffer.alloc(16_384, 'x')
  const count = 4_000
  for (let i = 0; i < count; i += 100) {
    await db.batch(Array.from({ length: 100 }, (_, j) => ({ type: 'put', key: keyOf(i + j), value })))
  }
  let turns = 0
  let goesOn = true
  const turn = (): void => {
    turns++
    if (goesOn) setImmediate(turn)
  }
  setImmediate(turn)
  // The scan pauses by the clock, which must not depend on the machine.
  let nowMs = timers.monotonicMs()
  using _ = vi.spyOn(timers, 'monotonicMs').mockImplementation(() => (nowMs += 0.2))
  expect(await db.iterator().all()).toHaveLength(count)
  goesOn = false
  expect(turns).toBeGreaterThan(3)
})

test.each(['utf8', 'json'] as const)('getMany looks a long value in %s up once', async (valueEncoding) => {
  await using db = await open(scratch(), { valueEncoding, largeValueBytes: 0 })
  const values = ['a', 'é', '🌊'].map((letter) => letter.repeat(10_000))
  for (const [i, value] of values.entries()) await db.put(keyOf(i), value)
  await db.flush()
  const lookups = () => db.stats().reads.cacheHits + db.stats().reads.cacheMisses
  const keys = values.map((_, i) => keyOf(i))
  await db.getMany(keys)
  const before = lookups()
  expect(await db.getMany(keys)).toEqual(values)
  expect(lookups() - before).toBe(values.length)
})

test('short values of pages with several slabs never change, and each keeps only one slab', async () => {
  await using db = await open(scratch(), { valueEncoding: 'buffer' })
  const values = Array.from({ length: 600 }, (_, i) => Buffer.alloc(oneOf([0, 7, 1_000, 4_096, 8_192]), `${i}.`))
  await db.batch(values.map((value, i) => ({ type: 'put', key: keyOf(i), value })))
  await db.flush()
  const found: [number, Buffer | undefined][] = []
  await using long = db.iterator()
  for (let items = await long.nextv(25); items.length > 0; items = await long.nextv(25)) {
    const from = below(values.length)
    const short = await db.iterator({ gte: keyOf(from), limit: 20 }).all()
    for (const [key, value] of [...items, ...short]) found.push([Number(key), value])
    found.push([from, db.getSync(keyOf(from))])
  }
  expect(new Set(found.map(([i]) => i)).size).toBe(values.length)
  expect(found.filter(([i, value]) => !value?.equals(values[i] as Buffer)).map(([i]) => i)).toEqual([])
  const memory = Math.max(...found.map(([, value]) => value?.buffer.byteLength ?? 0))
  expect(memory).toBe(8_192)
})

test('pages of short values grow with the entries that were taken, and are small again after a seek', async () => {
  await using db = await open(scratch(), { valueEncoding: 'buffer' })
  await db.batch(Array.from({ length: 2_000 }, (_, i) => ({ type: 'put', key: keyOf(i), value: Buffer.alloc(1_000) })))
  await using iterator = db.iterator()
  const scanned = (): number => db.stats().reads.entriesScanned
  const pages: number[] = []
  const next = async (): Promise<void> => {
    const before = scanned()
    await iterator.next()
    if (scanned() > before) pages.push(scanned() - before)
  }
  for (let i = 0; i < 300; i++) await next()
  iterator.seek(keyOf(1_000))
  await next()
  for (const first of [pages[0], pages.at(-1)]) expect(first).toBeLessThanOrEqual(17)
  expect(Math.max(...pages)).toBeGreaterThan(60)
  expect(Math.max(...pages)).toBeLessThanOrEqual(73)
})
