// Lists, counts, pages, dates and encodings in queries; queries in transactions; the work of range deletes.
import { describe, expect, test, vi } from 'vitest'
import { open, type Transaction } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'
import { keyOf, keysOf, openUsers, outcomeOf, type User, type Users, users } from '../support/users.ts'

test('in finds each entry once, and an array is one key', async () => {
  await using db = await users(0)
  const index = db.index('tag', (user) => user.tags)
  for (const [key, tags] of Object.entries({ p: ['b', 'a'], q: ['c'], r: ['a'] })) await db.put(key, { tags })
  const found = async (tag: object) => keysOf(await db.query({ where: { tag } })).join('')
  const conditions = [{ in: ['b', 'a', 'b'] }, { in: [] }, { in: ['a', 'c'], gt: 'a' }, ['a', 'b']]
  expect(await Promise.all(conditions.map(found))).toEqual(['pr', '', 'q', ''])
  expect(keysOf(await index.iterator({ in: ['c', 'a'], reverse: true }).all())).toEqual(['q', 'r', 'p'])
  expect(await outcomeOf(found({ in: 'a' }))).toBe('VARVE_INVALID_ARGUMENT')
})

test('count takes the conditions of a query, and reads no entry for an equality', async () => {
  await using db = await users(1000)
  const born = vi.fn((user: User) => user.born)
  await db.index('born', born).ready
  born.mockClear()
  expect([await db.count({ where: { born: 3 }, lt: keyOf(500) }), born.mock.calls.length]).toEqual([50, 0])
  expect(await db.count({ where: { born: { in: [1, 2] } }, filter: (user) => user.email !== 'u1' })).toBe(199)
  void db.deleteRange({ lt: keyOf(900) })
  expect(await db.count({ where: { born: 3 } })).toBe(10)
})

test('a cursor continues among ties, after its entry is deleted, and after a restart', async () => {
  const first = await users(30)
  first.index('born', 'born')
  const query = { where: { born: { lt: 2 } }, orderBy: 'born', limit: 2 }
  const { entries, cursor } = await first.page(query)
  await first.del(keyOf(10))
  await first.close()
  await using db = await openUsers(first.path)
  const second = await db.page({ ...query, cursor })
  const third = await db.page({ ...query, cursor: second.cursor })
  expect(keysOf([...entries, ...second.entries, ...third.entries])).toEqual([0, 10, 20, 1, 11, 21].map(keyOf))
  expect([third.cursor, (await db.explain({ ...query, cursor: second.cursor })).entriesRead]).toEqual([undefined, 3])
  for (const wrong of [{ cursor, reverse: true }, { cursor: 'e30' }, { cursor: '!' }, { limit: 0 }])
    expect(await outcomeOf(db.page({ ...query, ...wrong }))).toBe('VARVE_INVALID_ARGUMENT')
})

test('dates are index keys in the order of time, and find their text in JSON', async () => {
  await using db = await open<string, { ms: number; at: Date }>(scratch(), { valueEncoding: 'json' })
  const [byMs, byField] = [db.index('ms', ({ ms }) => [[new Date(ms)]]), db.index('at', 'at')]
  const times = [-8.64e15, -7e13, -6.3e13, -1, 0, 1.7e12, 3e14, 8.64e15]
  for (const [i, ms] of times.entries()) await db.put(`${9 - i}`, { ms, at: new Date(ms) })
  expect((await byMs.iterator({ gt: [new Date(-8.64e15)] }).all()).map(([, { ms }]) => ms)).toEqual(times.slice(1))
  expect((await byField.get(new Date(1.7e12)))?.ms).toBe(1.7e12)
  expect(await db.count({ where: { at: { gte: new Date(-1), lt: new Date(1.7e12) } } })).toBe(2)
})

test('queries and lookups take encodings', async () => {
  await using db = await users(2)
  const index = db.index('born', (user) => user.born)
  const encodings = { keyEncoding: 'buffer', valueEncoding: 'utf8' } as const
  const [key, text] = [Buffer.from(keyOf(1)), '{"email":"u1","born":1}']
  const filter = (value: string) => value.startsWith('{')
  expect(await db.query({ where: { born: 1 }, range: { gte: key }, filter, ...encodings })).toEqual([[key, text]])
  expect([await index.iterator({ eq: 1, ...encodings }).all(), await index.get(1, encodings)]).toEqual([
    [[key, text]],
    text
  ])
})

describe('in a transaction', () => {
  type Tx = Transaction<string, User>
  const reads: Record<string, (tx: Tx) => Promise<unknown>> = {
    query: async (tx) => (await tx.query({ where: { born: 77 } }))[0],
    page: async (tx) => (await tx.page({ where: { born: { gt: 70 } }, orderBy: 'born' })).entries[0],
    count: (tx) => tx.count({ where: { born: { in: [77, 78] } } }),
    get: (tx) => tx.index('born').get(77),
    iterator: (tx) => tx.index('born').iterator({ gt: 70, reverse: true }).next()
  }

  test.each(Object.entries(reads))('%s lets one of several bookings win, in any thread', async (_, read) => {
    await using db = await users(50)
    await db.index('born', 'born').ready
    await using attached = await openUsers(db.path, { attach: true })
    const book = (one: Users, i: number) =>
      one.transaction(async (tx) => {
        if (!(await read(tx))) tx.put(`new${i}`, { born: 77 })
      })
    await Promise.all([db, attached, db, attached].map(book))
    expect(await db.count({ prefix: 'new' })).toBe(1)
  })

  const changes: [string, (db: Users) => Promise<unknown>, boolean][] = [
    ['a new entry in the part that was read', (db) => db.put('a', { born: 3 }), true],
    ['another value of a result', (db) => db.put(keyOf(3), { born: 3 }), true],
    ['a large deleted range', (db) => db.deleteRange({ gte: keyOf(10) }), true],
    ['a dropped index', (db) => db.dropIndex('born'), true],
    ['a new entry behind the limit', (db) => db.put('z', { born: 3 }), false],
    ['another index key', (db) => db.put('a', { born: 4 }), false]
  ]

  test.each(changes)('%s', async (_, change, isConflict) => {
    await using db = await users(400)
    await db.index('born', 'born').ready
    const work = async (tx: Tx) => {
      await tx.query({ where: { born: 3 }, limit: 2 })
      await change(db)
      tx.space(db.space('log')).put('done', {})
    }
    expect(await outcomeOf(db.transaction(work, { retries: 0 }))).toBe(isConflict ? 'VARVE_CONFLICT' : undefined)
  })

  test('an index that is replaced after an empty result is a conflict', async () => {
    await using db = await users(5)
    await db.index('born', 'born').ready
    const work = async (tx: Tx) => {
      if ((await tx.count({ where: { born: 77 } })) === 0) tx.put('a', { born: 77 })
      db.index('born', 'born', { version: 2 })
      await db.put('b', { born: 77 })
    }
    expect(await outcomeOf(db.transaction(work, { retries: 0 }))).toBe('VARVE_CONFLICT')
  })

  test('a read waits for the build, and then the function runs again', async () => {
    await using db = await users(300)
    const index = db.space('none').index('born', 'born')
    db.index('born', 'born')
    const work = (tx: Tx) => Promise.all([tx.count({ where: { born: 3 } }).catch(() => -1), tx.index(index).count()])
    expect(await db.transaction(work, { retries: 0 })).toEqual([30, 0])
  })

  test('reads refuse a snapshot, an index of another database, and an ended transaction', async () => {
    await using db = await users(1)
    await using other = await users(1)
    using snapshot = db.snapshot()
    const ended = await db.transaction(async (tx) => {
      expect(await outcomeOf(tx.query({ snapshot }))).toBe('VARVE_INVALID_ARGUMENT')
      expect((await failureOf(() => tx.index(other.index('born', 'born')))).code).toBe('VARVE_INVALID_ARGUMENT')
      return tx
    })
    expect(await outcomeOf(ended.query({}))).toBe('VARVE_CLOSED')
  })
})

describe('the work of a range delete follows the range', () => {
  const range = { gte: keyOf(100), lt: keyOf(400) }
  const deletes: Record<string, (db: Users) => Promise<unknown>> = {
    deleteRange: (db) => db.deleteRange(range),
    transaction: (db) => db.transaction((tx) => tx.deleteRange(range))
  }

  test.each(Object.entries(deletes))('%s, even if the database is closed at once', async (_, remove) => {
    const first = await users(2000)
    const born = vi.fn((user: User) => user.born)
    await first.index('born', born).ready
    born.mockClear()
    await remove(first)
    await first.close()
    expect(born.mock.calls.length).toBe(300)
    await using db = await openUsers(first.path, { readOnly: true })
    expect(await db.index('born', born).verify()).toEqual({ ok: true, entries: 1700, missing: 0, extra: 0 })
  })

  test('also with long values and many index keys among the deleted entries', async () => {
    await using db = await users(2000)
    const tags = (from: number) => Array.from({ length: 20_000 }, (_, i) => `tag${from + i}`)
    await db.put(keyOf(150), { born: 1, email: 'x'.repeat(300_000) })
    await db.put(keyOf(160), { born: 2, tags: tags(0) })
    const born = vi.fn((user: User) => user.born)
    const indexes = [db.index('born', born), db.index('tags', 'tags')]
    for (const { ready } of indexes) await ready
    born.mockClear()
    await Promise.all([db.deleteRange(range), db.put(keyOf(160), { born: 2, tags: tags(10_000) })])
    for (const { live } of indexes) await live.idle()
    expect(born.mock.calls.length).toBeLessThan(310)
    for (const index of indexes) expect(await index.verify()).toEqual({ ok: true, entries: 1701, missing: 0, extra: 0 })
  })
})
