// The change feed: what it yields, where it resumes, how long changes are kept, and logged expiries.
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, open } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { failureOf, openMemory } from '../support/databases.ts'
import { read } from '../support/feeds.ts'

const memtableBytes = 128 << 10
const put = (key: string, value = 'v') => ({ type: 'put' as const, key, value })
const codeOf = async (call: () => unknown): Promise<string> => (await failureOf(call)).code

/** Writes 20 KiB for each count. Compacting makes sure that a full log segment is replaced. */
async function churn(db: Database, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await db.put('churn', 'x'.repeat(20 << 10))
    if (i % 3 === 2) await db.compact()
  }
}

test('a put has its decoded key and value, sequence, time and expiry', async () => {
  await using db = await open(scratch(), { clock: () => 1000 })
  const space = db.space('lakes', { keyEncoding: 'ordered', valueEncoding: 'json' })
  using feed = space.changes()
  const waiting = feed.next()
  await db.put('other', 'space')
  await space.put(['a', 1], { depth: 3 }, { ttl: 5 })
  const sequence = (await space.getEntry(['a', 1]))?.sequence
  expect(await waiting).toEqual({
    type: 'put',
    key: ['a', 1],
    value: { depth: 3 },
    expiresAt: 1005,
    timeMs: 1000,
    sequence
  })
})

test('a prefix selects keys and cuts deleted ranges, and the position passes the other keys', async () => {
  await using db = await open(scratch())
  await Promise.all([db.put('a', ''), db.put('b1', ''), db.del('b1'), db.deleteRange({ lt: 'b5' }), db.clear()])
  await Promise.all([db.deleteRange({ gte: 'c' }), db.put('c', '')])
  const feed = db.changes({ since: 0, prefix: 'b', follow: false })
  await db.put('b2', 'later')
  expect([await read(feed), feed.position]).toEqual([['put b1', 'del b1', 'deleteRange b-b5', 'deleteRange b-c'], 7])
})

test('a feed resumes after every sequence, also inside a batch and read-only', async () => {
  const written = await open(scratch())
  for (const keys of ['abc', 'd', 'ef', 'g']) await written.batch([...keys].map((key) => put(key)))
  await written.close()
  await using db = await open(written.path, { readOnly: true })
  for (let since = 0; since <= 7; since++)
    expect(await read(db.changes({ since }))).toEqual([...'abcdefg'.slice(since)].map((key) => `put ${key}`))
})

test("'now' lies after a large batch that is still being written", async () => {
  await using db = await open(scratch())
  void db.batch(Array.from({ length: 3000 }, (_, i) => put(`k${i}`)))
  const [before, after] = [read(db.changes({ since: 'start', follow: false })), read(db.changes(), 'put z')]
  await db.put('z', '')
  expect([(await before).length, await after]).toEqual([3000, ['put z']])
})

test('a feed that waits is ended by close, by its signal, by dropping its space and by closing the database', async () => {
  const db = await open(scratch())
  const controller = new AbortController()
  await db.space('s').put('a', '')
  const closed = db.changes()
  const feeds = [closed, db.changes({ signal: controller.signal }), db.space('s').changes(), db.changes()]
  const ends = feeds.map((feed) => read(feed).catch((error: Error) => error.message))
  closed.close()
  expect(await ends[0]).toEqual([])
  controller.abort()
  expect(await ends[1]).toContain('aborted')
  await db.dropSpace('s')
  expect(await ends[2]).toContain('dropped')
  await db.close()
  expect(await ends[3]).toBe('The database is closed.')
})

test('wrong options are refused', async () => {
  await using db = await open(scratch())
  for (const options of [{ since: 0.5 }, { since: -1 }, { since: '0' }, { from: 0 }, 0]) {
    expect(await codeOf(() => db.changes(options as never))).toBe('VARVE_INVALID_ARGUMENT')
  }
  expect(await codeOf(() => db.changes({ since: 1 }))).toBe('VARVE_HISTORY_GONE')
  await expect(open(scratch(), { logExpiries: true })).rejects.toThrow('historyBytes')
})

describe('the history', () => {
  test('is kept for an open feed, and only until that is closed', async () => {
    await using db = await openMemory(native.memoryFileSystem(), { memtableBytes })
    const feed = db.changes()
    await churn(db, 12)
    await db.del('end')
    expect(await read(feed, 'del end')).toHaveLength(13)
    await churn(db, 6)
    expect(await codeOf(() => db.changes({ since: 0 }))).toBe('VARVE_HISTORY_GONE')
  })

  test('is not used up by the space that a file reserves for a write that exceeds it', async () => {
    const options = { memtableBytes, historyBytes: 2 << 20, durability: 'sync' } as const
    await using db = await openMemory(native.memoryFileSystem(), options)
    // After a series of synced writes, the log reserves the space of a record before it writes it.
    for (let i = 0; i < 20; i++) await db.del('a')
    for (const key of 'abcdefghijkl') {
      await db.put(key, 'v'.repeat(100 << 10))
      await db.flush()
    }
    expect(await read(db.changes({ since: 0, follow: false }))).toHaveLength(32)
  })

  test('is not kept for a slow feed at the cost of a full disk', async () => {
    const fs = native.memoryFileSystem()
    native.memoryCapacity(fs, 4 << 20)
    await using db = await openMemory(fs, { memtableBytes })
    const feed = db.changes()
    await churn(db, 300)
    expect(await codeOf(() => feed.next())).toBe('VARVE_HISTORY_GONE')
  })

  test('survives a power cut right after a flush of writes that were not synced', async () => {
    const fs = native.memoryFileSystem()
    const options = { memtableBytes, historyBytes: 1 << 20, durability: 'os' } as const
    const db = await openMemory(fs, { ...options, events: { flush: () => native.memoryCrash(fs, 0) } })
    await db.put('a', '')
    await db.flush().catch(() => undefined)
    await db.close().catch(() => undefined)
    await using again = await openMemory(fs, options)
    expect(await read(again.changes({ since: 0, follow: false }))).toEqual(['put a'])
  })

  test.each([0, 3])('stays near historyBytes over many opens with %i flushed writes each', async (writes) => {
    const [path, historyBytes] = [scratch(), 512 << 10]
    for (let life = 0; life < 16; life++) {
      await using db = await open(path, { memtableBytes, historyBytes })
      await churn(db, writes)
      expect((await read(db.changes({ since: 'start', follow: false }))).length).toBeGreaterThanOrEqual(
        Math.min(life + 1, 3) * writes
      )
    }
    const sizes = readdirSync(path)
      .filter((name) => name.endsWith('.wal'))
      .map((name) => statSync(join(path, name)).size)
    expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(historyBytes + memtableBytes)
  })
})

describe('logExpiries', () => {
  const options = { historyBytes: 64 << 20, logExpiries: true }
  const expiries = async (db: Database, last: string): Promise<string[]> =>
    (await read(db.changes({ since: 0 }), `expire ${last}`)).filter((text) => text.startsWith('expire'))

  test('reports the entries that expire, and not those that were replaced or deleted', async () => {
    let nowMs = 1000
    await using db = await open(scratch(), { ...options, clock: () => nowMs })
    const index = db.index('value', (value) => value)
    for (const key of ['plain', 'deleted', 'range', 'kept', 'touched']) await db.put(key, 'v', { ttl: 10 })
    await Promise.all([
      db.del('deleted'),
      db.deleteRange({ prefix: 'r' }),
      db.persist('kept'),
      db.touch('touched', { ttl: 20 })
    ])
    nowMs += 20
    expect(await expiries(db, 'touched')).toEqual(['expire plain', 'expire touched'])
    await db.compact()
    expect([
      await db.keys().all(),
      await db.system.keys({ prefix: 'expiry' }).all(),
      (await index.verify()).ok
    ]).toEqual([['kept'], ['expiry-position'], true])
  })

  test('reports the expiries of the puts that a copy has only in its tables', async () => {
    const [copy, fillers] = [scratch(), Array.from({ length: 40 }, (_, i) => put(`filler${i}`))]
    await using original = await open(scratch(), { ...options, clock: () => 1000 })
    const puts = [
      original.batch([...fillers, { ...put('over'), ttl: 10 }, { ...put('soon'), ttl: 20 }]),
      original.space('other').put('elsewhere', 'v', { ttl: 10 })
    ]
    const [{ sequence: since }] = await Promise.all([original.checkpoint(copy), ...puts])
    let nowMs = 1010
    await using db = await open(copy, { clock: () => nowMs })
    expect(await read(db.space('other').changes({ since }), 'expire elsewhere')).toEqual(['expire elsewhere'])
    nowMs += 10
    expect(await read(db.changes({ since }), 'expire soon')).toEqual(['expire over', 'expire soon'])
  })

  test('reports each expiry once through power cuts and compactions', async () => {
    const fs = native.memoryFileSystem()
    const keys = Array.from({ length: 1000 }, (_, i) => `k${i}`)
    for (let life = 0; life <= 4; life++) {
      const db = await openMemory(fs, { ...options, memtableBytes, clock: () => 1000 + 250 * life })
      if (life === 0)
        await db.batch(
          keys.map((key, i) => ({ ...put(key), ttl: i + 1 })),
          { sync: true }
        )
      else if (life < 4) await Promise.all([expiries(db, `k${250 * life - 200}`), life === 2 && db.compact()])
      else expect(await expiries(db, 'k999')).toEqual(keys.map((key) => `expire ${key}`))
      native.memoryCrash(fs, life)
      await db.close().catch(() => undefined)
    }
  })
})

test('each change arrives once and in order through power cuts and compactions', async () => {
  const total = campaign('change feed', { short: 10_000, long: 1_000_000 })
  const { below } = drawsOf(randomOf(seedOf('change feed')))
  const fs = native.memoryFileSystem()
  let [since, seen] = [0, 0]
  for (let life = 1; seen < total; life++) {
    const db = await openMemory(fs, { memtableBytes, historyBytes: 16 << 20, durability: 'os' })
    // Each change stores its own number, so the highest value tells how many have survived.
    let written = Math.max(0, ...(await db.values().all()).map(Number))
    expect(written).toBeGreaterThanOrEqual(seen)
    const stop = seen + 1 + below(total / 10)
    const write = async (): Promise<void> => {
      while (written < stop + 500)
        await db.batch(
          Array.from({ length: 1 + below(below(20) === 0 ? 1500 : 40) }, () =>
            put(`k${below(2000)}`, String(++written))
          )
        )
    }
    if (life % 3 === 0) await db.compact()
    const writing = Promise.allSettled([write()])
    for await (const change of db.changes({ since })) {
      const value = String(++seen)
      if (change.type !== 'put' || change.value !== value) expect(change).toMatchObject({ type: 'put', value })
      since = change.sequence
      if (seen === stop) break
    }
    native.memoryCrash(fs, below(2) * below(2 ** 31))
    await Promise.allSettled([db.close(), writing])
  }
})
