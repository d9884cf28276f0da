// Tests spaces with `maxBytes`.
import { describe, expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { allTimers } from '../../../lib/collections/structures/subkeys.ts'
import type { Database, Space } from '../../../lib/index.ts'
import { keyAt, keysFrom, opened, putAll, settledStats, subkeyBytes, valueFor } from '../support/caches.ts'

/** Room for 100 entries of 1 000 bytes. */
const bound = { maxBytes: 100_500 }

async function full(db: Database): Promise<Space> {
  const cache = db.space('cache', bound)
  await putAll(cache, keysFrom(0, 100))
  return cache
}

describe('a space with maxBytes', () => {
  test('loses its oldest keys, and other spaces lose none', async () => {
    const db = await opened()
    for (const other of [db, db.space('other')]) await putAll(other, keysFrom(0, 200))
    const cache = await full(db)
    for (const key of keysFrom(100, 400)) await cache.put(key, valueFor(1000))
    expect(await settledStats(db)).toEqual({ space: 'cache', ...bound, liveBytes: 100_000, evictedKeys: 300 })
    expect(await cache.keys().all()).toEqual(keysFrom(300, 400))
    expect([await db.count(), await db.space('other').count()]).toEqual([200, 200])
  })

  test('keeps the keys that were read, and the reads write nothing', async () => {
    const db = await opened()
    const cache = db.space('cache', bound)
    await cache.put('ü', 'x')
    await cache.hash('hash').set('field', 'x')
    await full(db)
    const { lastIndex } = db.stats().log
    await cache.get(keyAt(0))
    cache.getSync(keyAt(1))
    await cache.getMany([keyAt(2), 'ü'])
    await cache.getEntry(keyAt(3))
    await cache.getInto(keyAt(4), Buffer.alloc(1000))
    cache.getIntoSync(keyAt(5), Buffer.alloc(1000))
    await db.transaction((transaction) => transaction.space(cache).get(keyAt(6)))
    await cache.hash('hash').get('field')
    await cache.has(keyAt(7))
    expect(db.stats().log.lastIndex).toBe(lastIndex)
    await putAll(cache, keysFrom(100, 150))
    await db.drain()
    expect(await cache.keys().all()).toEqual([...keysFrom(0, 7), ...keysFrom(57, 150), 'ü'])
    expect(await cache.hash('hash').get('field')).toBe('x')
  })

  test('does not count what was overwritten, deleted, cleared or has expired', async () => {
    let nowMs = 1e12
    const db = await opened({ clock: () => nowMs })
    const cache = await full(db)
    await putAll(cache, keysFrom(0, 50), 1000, 5000)
    await cache.del(keyAt(99))
    await cache.clear({ gte: keyAt(80), lt: keyAt(90) })
    expect((await settledStats(db)).liveBytes).toBe(89_000)
    nowMs += 5000
    await putAll(cache, keysFrom(100, 160))
    expect(await settledStats(db)).toMatchObject({ liveBytes: 99_000, evictedKeys: 0 })
    await cache.batch(keysFrom(100, 130).map((prefix) => ({ type: 'deleteRange', range: { prefix } })))
    expect((await settledStats(db)).liveBytes).toBe(69_000)
    await cache.clear()
    expect((await settledStats(db)).liveBytes).toBe(0)
  })

  test('evicts by the age of the writes after a restart', async () => {
    const first = await opened()
    await putAll(first.space('cache'), keysFrom(0, 30).reverse(), 10_000)
    await first.flush()
    await first.close()
    const second = await opened({}, first.path)
    await second.space('cache', bound).put('new', 'x')
    await second.drain()
    await second.close()
    const reader = await opened({ readOnly: true }, first.path)
    expect(await reader.space('cache', { maxBytes: 1 }).keys().all()).toEqual([...keysFrom(0, 10), 'new'])
  })

  test('spares a candidate that is read or written before its turn', async () => {
    const db = await opened()
    const cache = await full(db)
    await putAll(cache, [keyAt(100)])
    await db.drain()
    await cache.get(keyAt(1))
    await putAll(cache, [keyAt(2), keyAt(101)])
    await db.drain()
    expect(await cache.keys({ limit: 3 }).all()).toEqual([1, 2, 4].map(keyAt))
  })

  test('follows deleted ranges of long keys, and a put behind a range in the same batch', async () => {
    const db = await opened()
    const cache = db.space('cache', bound)
    const long = (number: number): string => 'x'.repeat(1000) + keyAt(number)
    await putAll(cache, [0, 1, 2, 3].map(long))
    await db.drain()
    await cache.clear({ gte: long(1), lt: long(3) })
    expect((await settledStats(db)).liveBytes).toBe(4000)
    await cache.batch([
      { type: 'deleteRange', range: { gte: 'a' } },
      { type: 'put', key: keyAt(0), value: valueFor(1000) }
    ])
    expect((await settledStats(db)).liveBytes).toBe(1000)
  })

  test('evicts an entry that exceeds the bound, and keeps the others', async () => {
    const db = await opened()
    const cache = await full(db)
    await cache.put('huge', valueFor(300_000))
    await db.drain()
    expect(await cache.keys().all()).toEqual(keysFrom(0, 100))
  })

  test('counts the subkeys of its collections, and evicts them with their key', async () => {
    const db = await opened()
    const cache = db.space('cache', bound)
    const fields = new Map(keysFrom(0, 200).map((field) => [field, valueFor(100)]))
    for (const key of keysFrom(0, 10)) await cache.hash(key).setMany(fields)
    const { liveBytes, evictedKeys } = await settledStats(db)
    expect(evictedKeys).toBe(6)
    expect(liveBytes / (await subkeyBytes(db))).toBeCloseTo(1, 2)
    await db.hash('outside').setMany(fields)
    expect((await settledStats(db)).liveBytes).toBe(liveBytes)
    await db.close()
    const again = await opened({}, db.path)
    again.space('cache', bound)
    expect((await settledStats(again)).liveBytes).toBe(liveBytes)
    await again.space('cache').del(keyAt(9))
    expect((await settledStats(again)).liveBytes).toBe(0.75 * liveBytes)
  })

  test('evicts a small hash with the timer of its fields', async () => {
    const db = await opened()
    const cache = db.space('cache', bound)
    await cache.hash('old').set('field', 'value', { ttl: 100_000_000 })
    expect(await db.systemBytes.count(allTimers as object)).toBe(1)
    await putAll(cache, keysFrom(0, 200))
    await settledStats(db)
    expect([await cache.has('old'), await db.systemBytes.count(allTimers as object)]).toEqual([false, 0])
  })

  test('shows an eviction as a removal to indexes, feeds and transactions, but not to snapshots', async () => {
    const db = await opened()
    const cache = await full(db)
    const index = cache.index('length', (value) => value.length)
    await index.count()
    const feed = cache.changes({ lt: keyAt(100) })
    using snapshot = db.snapshot()
    const seen: boolean[] = []
    await db.transaction(async (transaction) => {
      seen.push(await transaction.space(cache).has(keyAt(0)))
      if (seen.length === 1) await putAll(cache, keysFrom(100, 200))
      await db.drain()
      transaction.put('done', '')
    })
    expect(seen).toEqual([true, false])
    expect(await feed.next()).toMatchObject({ type: 'del' })
    expect(await index.count()).toBe(100)
    expect(await cache.keys({ snapshot }).all()).toEqual(keysFrom(0, 100))
  })

  test('follows a new bound, and has none after Infinity or a drop', async () => {
    const db = await opened()
    await putAll(db.space('cache', { maxBytes: 2 ** 40 }), keysFrom(0, 300))
    const cache = db.space('cache', bound)
    await db.drain()
    expect(await cache.keys().all()).toEqual(keysFrom(200, 300))
    await putAll(db.space('cache', { maxBytes: Number.POSITIVE_INFINITY }), keysFrom(0, 300))
    await db.drain()
    expect(await cache.count()).toBe(300)
    db.space('cache', bound)
    await db.dropSpace('cache')
    await putAll(db.space('cache'), keysFrom(0, 300))
    expect(await settledStats(db)).toBeUndefined()
    expect(await db.space('cache').count()).toBe(300)
  })

  test.each([[[150_000]], [[Number.POSITIVE_INFINITY, 150_000]]])(
    'spares the victims of an earlier bound: %j',
    async (bounds) => {
      const db = await opened()
      const cache = await full(db)
      await putAll(cache, [keyAt(100)])
      await db.drain()
      const writes = [putAll(cache, [keyAt(101)])]
      cache.getSync(keyAt(101))
      // A thread writes this batch, so the removal of the oldest key has to wait.
      writes.push(putAll(db, keysFrom(0, 5000)))
      for (let count = 0; count < 20; count++) await Promise.resolve()
      for (const maxBytes of bounds) db.space('cache', { maxBytes })
      await Promise.all(writes)
      await db.drain()
      expect(await cache.has(keyAt(1))).toBe(true)
    }
  )

  test('leaves out the ranges that are deleted while the stored keys are read', async () => {
    const db = await opened()
    await putAll(db.space('cache'), keysFrom(0, 100))
    const cache = db.space('cache', bound)
    await cache.batch(keysFrom(10, 40).map((prefix) => ({ type: 'deleteRange', range: { prefix } })))
    expect((await settledStats(db)).liveBytes).toBe(70_000)
  })

  test('estimates many small entries within 4 %, after a load and with writes during the initial scan', async () => {
    const db = await opened()
    const cache = db.space('cache', { maxBytes: 2_000_000 })
    await cache.load(keysFrom(0, 30_000).map((key) => [key, valueFor(100)] as const))
    await db.drain()
    expect(Math.abs((await cache.count()) - 20_000)).toBeLessThan(800)
    db.space('cache', { maxBytes: Number.POSITIVE_INFINITY })
    db.space('cache', { maxBytes: 2_000_000 })
    await cache.clear({ lt: keyAt(11_000) })
    await cache.batch(keysFrom(11_000, 15_000).map((key) => ({ type: 'del', key })))
    expect(Math.abs((await settledStats(db)).liveBytes - 1_500_000)).toBeLessThan(60_000)
  })

  test.each([1000, 5000])('keeps its files within twice the bound, with entries of %i bytes', async (entryBytes) => {
    const db = await opened({ compression: 'none' })
    const cache = db.space('cache', bound)
    const count = 80_000 / entryBytes
    for (let round = 0; round < 6; round++) {
      await putAll(cache, keysFrom(round * count, (round + 1) * count), entryBytes)
      await db.drain()
      await db.flush()
      await db.drain()
      expect(db.stats().levels.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThan(2 * bound.maxBytes)
    }
  })

  test.each([0, -1, 1.5, '1mb', null, Number.NaN])('refuses the bound %s', async (given) => {
    const [db, maxBytes] = [await opened(), given as number]
    expect(() => db.space('cache', { maxBytes })).toThrow('maxBytes must be a whole number')
    expect(() => new KeyvVarve({ db, maxBytes })).toThrow('maxBytes must be a whole number')
  })
})

describe('the owner evicts', () => {
  test.each([
    [{}, { attach: true }],
    [{ shared: true }, { shared: true }]
  ])('by the bound and the reads of another user: %o, %o', async (ofOwner, ofOther) => {
    const owner = await opened(ofOwner)
    const cache = await full(await opened(ofOther, owner.path))
    // So many reads are reported at once.
    for (let count = 0; count < 1024; count++) cache.getSync(keyAt(0))
    await cache.del('absent')
    await putAll(cache, keysFrom(100, 150))
    expect((await settledStats(owner)).evictedKeys).toBe(50)
    expect(await cache.keys().all()).toEqual([keyAt(0), ...keysFrom(51, 150)])
  })

  test.each([
    [{}, { attach: true }],
    [{ shared: true }, { shared: true }]
  ])('nothing of a space that has the name of a dropped cache: %o, %o', async (ofOwner, ofOther) => {
    const owner = await opened(ofOwner)
    const other = await opened(ofOther, owner.path)
    other.space('cache', bound)
    await other.dropSpace('cache')
    await putAll(other.space('cache'), keysFrom(0, 200))
    await owner.drain()
    expect(await owner.space('cache').count()).toBe(200)
  })

  test.each([
    [{}, { attach: true }],
    [{ shared: true }, { shared: true }]
  ])('nothing after a user has removed the bound a second time: %o, %o', async (ofOwner, ofOther) => {
    const owner = await opened(ofOwner)
    const other = await opened(ofOther, owner.path)
    await other.space('cache', { maxBytes: Number.POSITIVE_INFINITY }).del('absent')
    await other.del('absent')
    await full(owner)
    await putAll(other.space('cache', { maxBytes: Number.POSITIVE_INFINITY }), keysFrom(100, 200))
    await owner.drain()
    expect(await owner.space('cache').count()).toBe(200)
  })

  test('nothing after a takeover, if the cache was dropped before its first write', async () => {
    const first = await opened({ shared: true })
    const second = await opened({ shared: true }, first.path)
    second.space('cache', bound)
    await second.dropSpace('cache')
    await first.close()
    await putAll(second.space('cache'), keysFrom(0, 200))
    await second.drain()
    expect(await second.space('cache').count()).toBe(200)
  })

  test('after a takeover', async () => {
    const first = await opened({ shared: true })
    const second = await opened({ shared: true }, first.path)
    const cache = await full(second)
    await first.close()
    await putAll(cache, keysFrom(100, 150))
    await second.drain()
    expect(await cache.keys().all()).toEqual(keysFrom(50, 150))
  })
})

test('the adapters take maxBytes', async () => {
  const db = await opened()
  const [keyv, driver] = [new KeyvVarve({ db, maxBytes: 10_500 }), varveDriver({ db, maxBytes: 20_500 })]
  for (const key of keysFrom(0, 40)) {
    await keyv.set(key, valueFor(1000))
    await driver.setItem?.(key, valueFor(1000), {})
  }
  await db.drain()
  expect([await db.space('keyv').count(), await db.space('unstorage').count()]).toEqual([10, 20])
})
