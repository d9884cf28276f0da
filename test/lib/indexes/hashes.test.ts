// Indexes that cover hashes or vectors, as writes maintain them.
import { describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, type IndexOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf, openMemory } from '../support/databases.ts'
import { pair } from '../support/sharers.ts'
import { keyOf, keysOf, outcomeOf } from '../support/users.ts'

const hashes = { hashes: true }
const unique = { hashes: true, unique: true }
const duplicate = 'VARVE_DUPLICATE_KEY'
const exact = { ok: true, missing: 0, extra: 0 }
const fillers = (count: number): [string, string][] =>
  Array.from({ length: count }, (_, i) => [`f${i}`, 'x'.repeat(100)])
const inOrder = async (db: Pick<Database, 'query'>, orderBy: string): Promise<string[]> =>
  keysOf(await db.query({ where: { [orderBy]: {} }, orderBy }))
const fill = (db: Database, count: number): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, (_, i) => db.hash(keyOf(i)).set('email', `u${i}`)))

test('text sorts as text unless it is numeric, and only the option covers hashes', async () => {
  await using db = await open(scratch())
  for (const [key, age] of Object.entries({ a: '10', b: '9', c: '-1.5e1', d: 'old', e: '' }))
    await db.hash(key).setMany([
      ['age', age],
      ['home.zip', '007']
    ])
  await db.put('json', '{"age":9.5}')
  await db.set('set').add('age')
  db.index('text', 'age', hashes)
  db.index('number', 'age', { ...hashes, numeric: true })
  db.index('both', ['home.zip', 'age'], { ...hashes, numeric: ['age'] })
  db.index('function', () => 1)
  expect(await inOrder(db, 'text')).toEqual(['json', 'e', 'c', 'a', 'b', 'd'])
  expect(await inOrder(db, 'number')).toEqual(['c', 'b', 'json', 'a'])
  expect(await inOrder(db, 'function')).toEqual(['json'])
  expect(await db.index('both').get(['007', 9])).toEqual({ age: '9', 'home.zip': '007' })
})

test('the fields of a hash in a JSON space are JSON values', async () => {
  await using db = await open<string, unknown>(scratch(), { valueEncoding: 'json' })
  db.index('city', 'homes.city', hashes)
  db.index('values', 'homes.city')
  await db.hash('a').set('homes', [{ city: 'Oslo' }, { city: 7 }])
  await db.put('b', { homes: { city: 'Oslo' } })
  const counts = [{ city: 'Oslo' }, { city: 7 }, { city: '7' }, { values: 'Oslo' }].map((where) =>
    db.count({ where } as never)
  )
  expect(await Promise.all(counts)).toEqual([2, 1, 0, 1])
})

test.each<[unknown, IndexOptions, string]>([
  [Number, hashes, 'needs a field in place of the function'],
  ['a', {}, 'pass hashes: true'],
  ['a', { hashes: 'yes' as never }, 'must be true or false'],
  ['a', { ...hashes, numeric: ['b'] }, "must be true or some of [ 'a' ]"],
  ['a', { ...unique, vector: { dimensions: 2, metric: 'l2' } }, 'none of the options unique']
])('the declaration %j, %j is refused', async (source, options, message) => {
  await using db = await openMemory(native.memoryFileSystem())
  expect(() => db.index('some', source as string, options)).toThrow(message)
  expect(db.indexes()).toEqual([])
})

test('the refusal of msgpack does not ask for the option that was given', async () => {
  await using db = await open(scratch(), { valueEncoding: 'msgpack' })
  expect(() => db.index('some', 'a', hashes)).toThrow("cannot read hashes with the valueEncoding 'msgpack'")
})

test.each([0, 200])('with %i other fields, an index key ends with its field or its hash', async (count) => {
  let nowMs = 1000
  await using db = await open(scratch(), { clock: () => nowMs })
  const index = db.index('email', 'email', unique)
  for (const key of 'abcd') await db.hash(key).setMany([['email', key], ['name', key], ...fillers(count)])
  for (const key of 'ac') await db.hash(key).touch('email', { ttl: 10 })
  await db.hash('c').persist('email')
  await db.touch('b', { ttl: 20 })
  await db.hash('d').touch('name', { ttl: 10 })
  for (const left of ['abcd', 'bcd', 'cd']) {
    expect([(await inOrder(db, 'email')).join(''), await index.verify()]).toMatchObject([left, exact])
    nowMs += 10
  }
  await db.hash('d').set('email', 'a')
  await db.hash('a').set('name', 'again')
  expect([await inOrder(db, 'email'), await index.verify()]).toMatchObject([['d', 'c'], exact])
})

describe('a unique index', () => {
  test('refuses only the call with the duplicate, also during its build', async () => {
    await using db = await open(scratch())
    await fill(db, 600)
    const index = db.index('email', 'email', unique)
    for (const round of 'ab') {
      const calls = [
        db.list(round).push('x'),
        db.hash('new').set('email', 'u599'),
        db.hash(`h${round}`).set('email', round)
      ]
      expect(await Promise.all(calls.map(outcomeOf))).toEqual([1, duplicate, true])
    }
    expect(await index.verify()).toEqual({ ...exact, entries: 602 })
  })

  test('checks a long write, and lets a transaction exchange keys', async () => {
    await using db = await open(scratch())
    const index = db.index('email', 'email', unique)
    await db.hash('a').set('email', '1')
    const long = (email: string) => outcomeOf(db.hash('b').setMany([['email', email], ...fillers(6000)]))
    expect([await long('1'), await long('3'), await long('2')]).toEqual([duplicate, 6001, 0])
    await db.transaction(async (tx) => {
      await tx.hash('a').set('email', '2')
      await tx.hash('b').set('email', '1')
    })
    expect([await inOrder(db, 'email'), await index.verify()]).toMatchObject([['b', 'a'], exact])
  })

  test('holds in an attached thread, and a reader sees it', async () => {
    await using owner = await open(scratch())
    await owner.index('email', 'email', unique).ready
    await using db = await open(owner.path, { attach: true })
    await fill(db, 2)
    expect(await outcomeOf(db.hash('new').set('email', 'u1'))).toBe(duplicate)
    await owner.flush()
    await using reader = await open(owner.path, { readOnly: true })
    for (const one of [db, reader]) expect(await one.index('email').get('u1')).toEqual({ email: 'u1' })
  })

  test('is declared by a sharing process, whose hashes are refused while it is suspended', async () => {
    const { owner, db } = await pair()
    await fill(owner, 2)
    const index = db.index('email', 'email', unique)
    expect(await outcomeOf(db.hash('new').set('email', 'u1'))).toBe(duplicate)
    expect(await index.verify()).toEqual({ ...exact, entries: 2 })
    await owner.dropIndex('email')
    const calls = [
      db.hash('new').set('email', 'u1'),
      db.transaction((tx) => tx.hash('other').set('email', 'u1')),
      db.hash(keyOf(0)).delete('email'),
      db.list('list').push('x')
    ]
    expect(await Promise.all(calls.map(outcomeOf))).toEqual(['VARVE_CLOSED', 'VARVE_CLOSED', true, 1])
  })
})

test('deleted ranges, a load and eviction remove the index keys of hashes', async () => {
  await using db = await open(scratch(), { durability: 'os' })
  await fill(db, 700)
  await db.hash(keyOf(100)).setMany(fillers(200))
  const index = db.index('email', 'email', hashes)
  await index.ready
  await db.deleteRange({ lt: keyOf(10) })
  await db.deleteRange({ lt: keyOf(400) })
  await db.load([[keyOf(400), 'text']])
  expect([await index.verify(), await index.count()]).toMatchObject([exact, 299])
  const cache = db.space('cache', { maxBytes: 2 ** 20 })
  await cache.index('email', 'email', hashes).ready
  for (let i = 0; i < 100; i++)
    await cache.hash(keyOf(i)).setMany([
      ['email', 'e'],
      ['text', db.randomBytes(20_000).join()]
    ])
  await expect.poll(() => cache.index('email').count(), { timeout: 30_000 }).toBeLessThan(100)
  expect(await cache.index('email').verify()).toMatchObject(exact)
})

test('large hashes are indexed from a cold disk, and a full disk accepts their removal', async () => {
  const fs = native.memoryFileSystem()
  await using db = await openMemory(fs, {
    blockCacheBytes: 0,
    memtableBytes: 128 << 10,
    limits: { diskReserveBytes: 60 << 20 }
  })
  for (const key of 'abcd') await db.hash(key).setMany([['email', key], ...fillers(200)])
  await db.compact()
  native.memoryCold(fs, true)
  const index = db.index('email', 'email', unique)
  expect(await Promise.all(['b', 'z'].map((email) => outcomeOf(db.hash('a').set('email', email))))).toEqual([
    duplicate,
    false
  ])
  expect(await index.verify()).toMatchObject(exact)
  native.memoryCold(fs, false)
  native.memoryCapacity(fs, 64 << 20)
  const full = await failureOf(async () => {
    for (let i = 0; ; i++) await db.put(`big${i}`, db.randomBytes(40_000).join(), { sync: true })
  })
  await Promise.all([db.hash('b').delete('email'), db.del('c'), db.hash('d').delete('f1')])
  expect([full.code, await inOrder(db, 'email'), await index.verify()]).toMatchObject([
    'VARVE_DISK_FULL',
    ['d', 'a'],
    exact
  ])
  await db.dropIndex('email')
  native.memoryCapacity(fs, 2 ** 30)
})

test('an index entry follows its vector, and is not written while that stays the same', async () => {
  await using db = await open<string, unknown>(scratch(), { valueEncoding: 'json' })
  await db.put('a', { at: [1, 2] })
  const index = db.index('at', 'at', { ...hashes, vector: { dimensions: 2, metric: 'l2' } })
  await index.ready
  const writes = [
    () => db.put('a', { at: [1, 2], other: 1 }),
    () => db.put('a', { at: [1, 3] }),
    () => db.put('a', { at: null }),
    () => db.put('a', {}),
    () => db.hash('b').set('at', [0, 1])
  ]
  const operations: number[] = []
  for (const write of writes) {
    const before = db.stats().writes.operations
    await write()
    operations.push(db.stats().writes.operations - before)
    expect(await index.verify()).toMatchObject(exact)
  }
  expect(operations).toEqual([1, 2, 2, 1, 2])
})
