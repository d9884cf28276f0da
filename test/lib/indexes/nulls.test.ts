// Null and absent fields, the types of bounds, and what queries cost that include entries which an index lacks.
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'
import { Database } from '../../../lib/database/database.ts'
import { open, verify } from '../../../lib/index.ts'
import { LocalReader } from '../../../lib/indexes/local/reader.ts'
import { scratch } from '../../support/directory.ts'
import { type JsonDb, modes, openAs } from '../support/modes.ts'
import { collectWarnings } from '../support/warnings.ts'

const keysOf = async (db: Pick<JsonDb, 'query'>, query: object): Promise<string> =>
  (await db.query(query)).map(([key]) => key).join(' ')

async function withRecords(records: Record<string, unknown>, options: object = {}): Promise<JsonDb> {
  const { db } = await openAs('the owner', options)
  await db.load(Object.entries(records))
  return db
}

const tasks = {
  a: { p: 1, due: 5 },
  b: { p: 1, due: null },
  c: { p: 1 },
  d: { p: 1, due: {} },
  e: { p: 1, due: [] },
  f: { p: 1, due: '9' },
  g: { due: 20 }
}

test.each([false, true])('null matches null and absent fields, which sort first (nulls: %s)', async (nulls) => {
  const warnings = collectWarnings()
  const db = await withRecords(tasks)
  db.withIndexes({ due: { on: 'due', nulls }, board: { on: ['p', 'due'], nulls } })
  await db.put('h', 'no JSON', { valueEncoding: 'utf8' })
  expect(await keysOf(db, { where: { due: null } })).toBe('b c')
  expect(await keysOf(db, { orderBy: 'due' })).toBe('b c d e a g f')
  expect(await keysOf(db, { where: { due: {} }, orderBy: 'due' })).toBe('a g f')
  expect(await keysOf(db, { where: { due: { gte: 18 } } })).toBe('g')
  expect(await keysOf(db, { where: { board: { prefix: [1] } }, orderBy: 'board' })).toBe('b c d e a f')
  expect(await keysOf(db, { where: { board: { prefix: [1], lt: [1, 10] } } })).toBe('a')
  expect(await keysOf(db, { where: { board: [null, 20] } })).toBe('g')
  expect(await db.count({ where: { due: { missing: true } } })).toBe(5)
  expect(await db.count({ where: { board: { missing: true } } })).toBe(6)
  expect(await db.index('due').count()).toBe(3)
  const plan = await db.explain({ where: { due: null } })
  expect([plan.indexes, /a scan finds them/.test(plan.reason)]).toEqual([nulls ? ['due'] : [], !nulls])
  expect(await db.explain({ where: { board: { prefix: [1] } } })).toMatchObject({ indexes: ['board'], entriesRead: 6 })
  expect(warnings).toEqual([])
})

test('a sentinel in a bound of several columns has no type', async () => {
  const db = (await withRecords({ ...tasks, h: { p: 1, due: true }, i: { p: 2 } })).withIndexes({ board: ['p', 'due'] })
  const within = (board: object): Promise<string> => keysOf(db, { where: { board }, orderBy: 'board' })
  for (const last of ['\uffff', '\u{10ffff}x', '\xff', '~', Buffer.of(255), []]) {
    expect(await within({ gte: [1], lte: [1, last] })).toBe('b c d e h a f')
    expect(await within({ gte: [1, null], lt: [1, last] })).toBe('b c d e h a f')
    expect(await within({ gte: [1, false], lt: [1, last] })).toBe('h a f')
    expect(await within({ gte: [1, ''], lt: [1, last] })).toBe('f')
    expect(await within({ gt: [1, last] })).toBe('i')
  }
  expect(await within({ gte: [1], lte: [1, Number.POSITIVE_INFINITY] })).toBe('b c d e h a')
  expect(await within({ gte: [1, Number.NEGATIVE_INFINITY], lt: [2] })).toBe('a f')
  expect(await within({ gte: [1], lte: [1, 'z'] })).toBe('f')
  await expect(within({ lt: [1, [[]]] })).rejects.toThrow('use prefix')
})

test('an index by function has no null, and its ranges cross types', async () => {
  const db = await withRecords(tasks)
  db.index('due', (task) => [(task as { due: number }).due].filter((due) => typeof due !== 'object'))
  expect(await keysOf(db, { where: { due: null } })).toBe('')
  expect(await keysOf(db, { where: { due: { gte: 18 } }, orderBy: 'due' })).toBe('g f')
  expect(await keysOf(db, { orderBy: 'due' })).toBe('a g f')
  expect(() => db.index('other', () => 1, { nulls: true })).toThrow('needs a field')
})

test('a prefix or a bound that cannot match the columns is refused', async () => {
  const db = (await withRecords(tasks)).withIndexes({ due: 'due', board: ['p', 'due'] })
  const refusals = [
    [{ board: { prefix: 'Oslo' } }, "Write { prefix: [ 'Oslo' ] }"],
    [{ board: { gte: 1 } }, 'gte takes an array'],
    [{ board: { prefix: [1, 5, 0] } }, 'at most one value for each'],
    [{ board: { prefix: [[1]] } }, 'none is an array'],
    [{ due: { prefix: [5] } }, 'no array']
  ] as const
  for (const [where, text] of refusals) await expect(db.query({ where } as object)).rejects.toThrow(text)
  expect(() => db.index('board').iterator({ prefix: 'Oslo' } as object)).toThrow('takes an array')
})

test('the types accept null where a field may lack a value', async () => {
  type Task = { p: number; due?: number; owner: { name: string } | null }
  const db = (await withRecords({})) as Database<string, Task>
  const typed = db.withIndexes({ p: 'p', due: 'due', name: 'owner.name', board: ['p', 'due'] })
  expectTypeOf(typed.index('p').get).parameter(0).toEqualTypeOf<number>()
  expect(await typed.count({ where: { due: null, name: { in: [null, 'a'] }, board: [1, null] } })).toBe(0)
})

describe('a unique index', () => {
  test('allows any number of nulls, also in a build that finds duplicates', async () => {
    const db = await withRecords({ ...tasks, h: { p: 1, due: 5 } })
    const index = db.index('board', ['p', 'due'], { unique: true })
    await expect(index.ready).rejects.toThrow(/the entries 'a' and 'h' have the key \[ 1, 5 \]\. /)
    await db.del('h')
    await db.put('i', { p: 1 })
    await expect(db.put('j', { p: 1, due: 5 })).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
    expect(await index.verify()).toMatchObject({ ok: true })
  })

  test('of an empty space takes a synchronous put at once, and the directory keeps format 6', async () => {
    const db = await withRecords({})
    const index = db.index('board', ['p', 'due'], { unique: true })
    for (const key of ['a', 'b']) db.putSync(key, { p: 1 })
    await index.ready
    await db.close()
    const again = await open(db.path)
    onTestFinished(() => again.close())
    expect(Database.componentsOf(again).dataFormat).toBe(6)
    expect(await again.index('board').count({ eq: [1, null] })).toBe(2)
  })

  test('takes a null beside a string that leaves no room for the key of its entry', async () => {
    const db = await withRecords({})
    const index = db.index('board', ['p', 'due'], { unique: true })
    const p = 'x'.repeat(65_500)
    await db.put('k'.repeat(100), { p })
    expect([await index.count({ eq: [p, null] }), await index.count({ prefix: [p] })]).toEqual([1, 1])
  })

  test('loses its null terms with a deleted range', async () => {
    const db = await withRecords(Object.fromEntries(Array.from({ length: 600 }, (_, i) => [`k${i}`, { p: 1 }])))
    const index = db.index('board', ['p', 'due'], { unique: true })
    await index.ready
    await db.clear({ gte: 'k1' })
    expect(await index.verify()).toMatchObject({ ok: true, entries: 1, extra: 0 })
  })
})

test.each([{}, { unique: true }, { nulls: true }])('an expired field of a hash is absent (%j)', async (options) => {
  let nowMs = Date.UTC(2030, 0)
  const db = await open(scratch(), { clock: () => nowMs })
  onTestFinished(() => db.close())
  db.index('board', ['p', 'due'], { hashes: true, numeric: ['due'], ...options })
  db.index('due', 'due', { hashes: true, numeric: true, ...options })
  const hashes = { a: { p: 'x', due: '2' }, b: { p: 'x', due: '1' }, c: { p: 'x' }, d: { p: 'x', due: 'soon' } }
  for (const [key, fields] of Object.entries(hashes)) await db.hash(key).setMany(Object.entries(fields))
  await db.hash('a').set('due', '2', { ttl: 3_600_000 })
  await db.hash('c').set('other', '', { ttl: 7_200_000 })
  const all = async (reads: Pick<JsonDb, 'query'>) => [
    await keysOf(reads, { where: { board: { prefix: ['x'] } }, orderBy: 'board' }),
    await keysOf(reads, { orderBy: 'due' }),
    await keysOf(reads, { where: { board: ['x', null] } })
  ]
  expect(await all(db)).toEqual(['c d b a', 'c d b a', 'c'])
  nowMs += 3_600_000
  const expired = ['a c d b', 'a c d b', 'a c']
  expect([await all(db), await db.transaction(all)]).toEqual([expired, expired])
  expect(await db.index('board').count({ prefix: ['x'] })).toBe(4)
  await db.compact()
  expect([await all(db), await db.index('board').verify()]).toMatchObject([expired, { ok: true }])
  await db.hash('c').delete('other')
  expect([await all(db), await db.transaction(all)]).toEqual([expired, expired])
  await db.close()
  expect(await verify(db.path)).toMatchObject({ ok: true })
})

describe('the first page by a field', () => {
  const count = 3_000
  const first = { orderBy: 'n', limit: 3 }
  const numbered = Object.fromEntries(Array.from({ length: count }, (_, n) => [`k${n}`, { n }]))
  const cost = async (db: JsonDb, query: object = first): Promise<number> => (await db.explain(query)).entriesRead

  async function warm(db: JsonDb): Promise<void> {
    await expect.poll(() => cost(db), { interval: 1 }).toBe(3)
  }

  test('is the only one that scans', async () => {
    const db = await withRecords({ ...numbered, z: {} })
    await db.index('n', 'n').ready
    expect(await cost(db, { ...first, reverse: true })).toBe(3)
    expect(await cost(db, { ...first, where: { n: {} } })).toBe(3)
    const cursor = (await db.page({ ...first, where: { n: {} } })).cursor
    expect(await cost(db, { ...first, cursor })).toBe(4)
    expect(await cost(db)).toBe(count + 3)
  })

  test.each(modes)('stops scanning in %s, and follows all writes', async (mode) => {
    const { db, owner } = await openAs(mode)
    await db.load(Object.entries(numbered))
    await owner.index('n', 'n').ready
    await warm(db)
    await using before = db.snapshot()
    await db.put('k7', {})
    await using between = db.snapshot()
    await db.batch([
      { type: 'put', key: 'k7', value: { n: 7 } },
      { type: 'put', key: 'z', value: { n: null } }
    ])
    // Another thread or process scans if the owner is slow to answer.
    if (mode === 'the owner') expect(await cost(db)).toBe(3)
    expect(await keysOf(db, first)).toBe('z k0 k1')
    expect(await keysOf(db, { ...first, snapshot: between })).toBe('k7 k0 k1')
    expect(await keysOf(db, { ...first, snapshot: before })).toBe('k0 k1 k2')
    await db.put('y', {})
    await owner.flush()
    expect(await keysOf(db, first)).toBe('y z k0')
    await warm(db)
    await db.clear({ gte: 'z' })
    expect(await keysOf(db, first)).toBe('y k0 k1')
  })

  test.each(modes)('does not scan after the delete of a range in %s', async (mode) => {
    const { db, owner } = await openAs(mode)
    await owner.load(Object.entries({ ...numbered, x: {}, y1: {}, y2: {}, z: {} }))
    await owner.index('n', 'n').ready
    await using before = db.snapshot()
    await warm(db)
    await db.clear({ gte: 'l', lt: 'm' })
    if (mode === 'the owner') expect(await cost(db)).toBe(3)
    await db.clear({ gte: 'y', lt: 'z' })
    await db.put('y2', {})
    expect(await keysOf(db, first)).toBe('x y2 z')
    await db.clear({ gte: 'x' })
    if (mode === 'the owner') expect(await cost(db)).toBe(3)
    expect(await keysOf(db, first)).toBe('k0 k1 k2')
    expect(await keysOf(db, { ...first, snapshot: before })).toBe('x y1 y2')
  })

  test.each(modes)('has the entries of a bulk load in %s', async (mode) => {
    const { db, owner } = await openAs(mode, { memtableBytes: 2 ** 16 })
    await owner.load(Object.entries(numbered))
    await owner.index('n', 'n').ready
    await warm(db)
    await owner.load(Array.from({ length: 5_000 }, (_, n) => [`l${n}`, n === 4_000 ? {} : { n: n + 9 }] as const))
    expect(await keysOf(db, first)).toBe('l4000 k0 k1')
  })

  test('scans while the owner does not answer', async () => {
    const { db, owner } = await openAs('an attached thread')
    await owner.load(Object.entries(numbered))
    await owner.index('n', 'n').ready
    await warm(db)
    await db.put('z', {})
    const { source } = Database.componentsOf(db).dispatcher
    let fail = (_: Error): void => {}
    const silent = { next: () => new Promise<never>((_, reject) => (fail = reject)), close: vi.fn() }
    const opening = vi.spyOn(source, 'open').mockReturnValue(silent)
    const after = vi.spyOn(timers, 'after')
    onTestFinished(() => after.mockRestore())
    for (let round = 0; round < 3; round++) expect(await keysOf(db, first)).toBe('z k0 k1')
    expect(silent.close).toHaveBeenCalledOnce()
    // A scan of 3 000 entries takes about 15 ms.
    expect(after.mock.calls.map(([ms]) => ms)).toContain(15)
    opening.mockRestore()
    fail(new Error('The owner has ended.'))
    await warm(db)
  })

  describe('with long keys', () => {
    const longKeys = (round: number): string[] => Array.from({ length: 20 }, (_, i) => `z${round}-${i}`.padEnd(20_000))

    async function warmed(): Promise<JsonDb> {
      const db = await withRecords(numbered, { memtableBytes: 2 ** 27 })
      await db.index('n', 'n').ready
      await warm(db)
      return db
    }

    test('scans again once the nulls of many small updates are too large', async () => {
      const db = await warmed()
      const costs: number[] = []
      for (let round = 0; round < 6; round++) {
        await db.batch(longKeys(round).map((key) => ({ type: 'put', key, value: {} })))
        costs.push(await cost(db))
      }
      expect(costs).toEqual([3, 3, 3, 3, 3, count + 3])
    })

    test('keeps only the recent writes for earlier snapshots', async () => {
      const db = await warmed()
      await using snapshot = db.snapshot()
      for (let round = 0; round < 12; round++) {
        await db.batch(longKeys(round).map((key) => ({ type: 'put', key, value: { n: count } })))
        expect(await cost(db)).toBe(3)
      }
      expect(await cost(db, { ...first, snapshot })).toBe(count + 3)
    })
  })

  test('forgets expired entries, but not for an earlier snapshot', async () => {
    let nowMs = Date.UTC(2030, 0)
    const db = await withRecords(numbered, { clock: () => nowMs })
    await db.index('n', 'n').ready
    await db.put('z', {}, { ttl: 3_600_000 })
    await warm(db)
    await using snapshot = db.snapshot()
    nowMs += 3_600_000
    expect([await keysOf(db, first), await cost(db)]).toEqual(['k0 k1 k2', 3])
    expect(await keysOf(db, { ...first, snapshot })).toBe('z k0 k1')
  })

  test.each(modes)('is right in concurrent queries and writes in %s', async (mode) => {
    const { db, owner } = await openAs(mode)
    await owner.load(Object.entries(numbered))
    await owner.index('n', 'n').ready
    const worker = async (id: number): Promise<void> => {
      for (let round = 0; round < 40; round++) {
        await db.put(`z${id}`, round % 3 === 0 ? { n: count } : {})
        await using snapshot = db.snapshot()
        const own = await db.iterator({ gte: 'z', snapshot }).all()
        const nulls = own.flatMap(([key, value]) => ('n' in (value as object) ? [] : key))
        expect(await keysOf(db, { orderBy: 'n', limit: nulls.length + 1, snapshot })).toBe([...nulls, 'k0'].join(' '))
      }
    }
    await Promise.all([0, 1, 2, 3].map(worker))
  })

  test.each(modes)('in a transaction stops scanning in %s', async (mode) => {
    const { db, owner } = await openAs(mode)
    await owner.load(Object.entries(numbered))
    await owner.index('n', 'n').ready
    const reads = vi.spyOn(LocalReader.prototype, 'document')
    onTestFinished(() => reads.mockRestore())
    const taken: string[] = []
    const take = async (): Promise<number> => {
      reads.mockClear()
      await db.transaction(async (tx) => {
        const key = await keysOf(tx, { orderBy: 'n', limit: 1 })
        taken.push(key)
        tx.put(key, { n: count + taken.length })
      })
      return reads.mock.calls.length
    }
    // Another thread or process also scans if the owner is slow to answer.
    while ((await take()) > 1) expect(taken.length).toBeLessThan(mode === 'the owner' ? 4 : 200)
    expect(taken).toEqual(taken.map((_, n) => `k${n}`))
  })

  test.each([
    ['a field that becomes null', (db: JsonDb) => db.put('k2000', { n: null }), 'k2000 y k0'],
    ['a null that gets a value', (db: JsonDb) => db.put('y', { n: 9 }), 'k0 k1 k2'],
    ['a null in place of another entry', (db: JsonDb) => Promise.all([db.del('k999'), db.put('z', {})]), 'y z k0'],
    ['no write', async () => {}, undefined]
  ])('in a transaction merges the nulls, and is checked after %s', async (_, write, second) => {
    const db = await withRecords({ ...numbered, y: {} })
    await db.index('n', 'n').ready
    await warm(db)
    const seen: string[] = []
    await db.transaction(async (tx) => {
      if (seen.push(await keysOf(tx, first)) === 1) await write(db)
      tx.put('result', { n: count })
    })
    expect(seen).toEqual(['y k0 k1', second ?? []].flat())
  })

  test('in a transaction does not depend on other entries if it needs no scan', async () => {
    const db = await withRecords(numbered)
    await db.index('n', 'n').ready
    await warm(db)
    let runs = 0
    await db.transaction(async (tx) => {
      await tx.query({ ...first, reverse: true })
      await tx.query({ ...first, range: { gte: 'k1', lt: 'k2' } })
      if (++runs === 1) await db.put('z', {})
      tx.put('result', { n: 0 })
    })
    expect(runs).toBe(1)
  })

  test('in a transaction conflicts with a new entry that lacks the field', async () => {
    const db = await withRecords(numbered)
    await db.index('n', 'n').ready
    await warm(db)
    const seen: string[] = []
    await db.transaction(async (tx) => {
      if (seen.push(await keysOf(tx, first)) === 1) await db.put('z', {})
      tx.put('result', { n: count })
    })
    expect(seen).toEqual(['k0 k1 k2', 'z k0 k1'])
  })
})
