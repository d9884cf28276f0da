// Indexes by field, the sample that checks a declaration, the types of declared indexes, and what errors name.
import { join } from 'node:path'
import { describe, expect, expectTypeOf, test, vi } from 'vitest'
import { open, restore, type Space } from '../../../lib/index.ts'
import { DatabaseStore } from '../../../server/core/store/stand-alone.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'
import { keyOf, keysOf, openUsers, outcomeOf, type User, users } from '../support/users.ts'

const unique = { unique: true }
const field = (name: keyof User) => (user: User) => user[name] as string

describe('a function with the same source text', () => {
  const only = (isWanted: (user: User) => boolean) => (user: User) => (isWanted(user) ? user.born : undefined)
  const numberOf = (user: User) => Number(user.email?.slice(1))
  const pairs = {
    'a closure': [field('email'), field('born')],
    'a bound function': [field('email').bind(null), field('born').bind(null)],
    'more keys in the middle': [only((user) => Math.abs(numberOf(user) - 500) > 100), only(() => true)],
    'fewer keys in a sparse index': [only((user) => numberOf(user) === 555), only(() => false)]
  } as const

  test.each(Object.entries(pairs))('rebuilds the index: %s', async (_, [before, after]) => {
    const first = await users(1000)
    await first.index('some', before).ready
    await first.close()
    await using reader = await openUsers(first.path, { readOnly: true })
    expect(() => reader.index('some', after)).toThrow('disagrees with a sample')
    await using db = await openUsers(first.path)
    expect(await db.index('some', after).verify()).toEqual({ ok: true, entries: 1000, missing: 0, extra: 0 })
  })

  test.each([0, 100])('replaces the declared one, with %i entries', async (count) => {
    await using db = await users(count)
    await db.index('some', field('email')).ready
    const index = db.index('some', field('born'))
    await db.put('a', { born: 77 })
    expect([await index.get(77), await index.count({ eq: 1 })]).toEqual([{ born: 77 }, count / 10])
  })

  test('causes no build if it agrees, and reads only a sample', async () => {
    const first = await users(1000)
    await first.index('some', vi.fn(field('email'))).ready
    await first.close()
    await using db = await openUsers(first.path)
    const [again, onProgress] = [vi.fn(field('email')), vi.fn()]
    await db.index('some', again, { onProgress }).ready
    expect([again.mock.calls.length < 150, onProgress.mock.calls]).toEqual([true, []])
  })
})

describe('an index by field', () => {
  test('takes nested fields, arrays and columns, and leaves out entries without the first', async () => {
    await using db = await open(scratch(), { valueEncoding: 'json' })
    const values = {
      a: { address: { city: 'Oslo' }, tags: ['x', 'y'] },
      b: { address: [{ city: 'Bonn' }, { city: 'Oslo' }], tags: 'x' },
      c: { address: { city: 'Oslo' }, tags: null },
      d: { address: { city: { name: 'Oslo' } }, tags: ['x'] },
      e: 'Oslo',
      f: null
    }
    for (const [key, value] of Object.entries(values)) await db.put(key, value)
    await db.put('g', '{', { valueEncoding: 'utf8' })
    const [city, both] = [db.index('city', 'address.city'), db.index('both', ['address.city', 'tags'])]
    await db.put('h', '{', { valueEncoding: 'utf8' })
    const found = [city.iterator(), both.iterator({ prefix: ['Oslo'] }), both.iterator({ eq: ['Oslo', 'y'] })]
    expect(await Promise.all(found.map(async (one) => keysOf(await one.all()).join('')))).toEqual(['babc', 'caba', 'a'])
    expect(keysOf(await db.query({ where: { city: { gte: '' } }, limit: 9 }))).toEqual(['a', 'b', 'c'])
    expect([await db.index('inherited', 'constructor.name').count(), (await both.verify()).ok]).toEqual([0, true])
  })

  test('is maintained and read without a declaration, also in readers and after a restore', async () => {
    const first = await users(20)
    await first.space('people').put('ada', { email: 'ada' })
    await first.space('people').index('email', 'email', unique).ready
    await first.close()
    await using db = await open(first.path)
    await using reader = await openUsers(db.path, { readOnly: true })
    await using attached = await openUsers(db.path, { attach: true })
    await db.space('people').put('alan', '{"email":"alan"}')
    expect(await outcomeOf(attached.space('people').put('eve', { email: 'ada' }))).toBe('VARVE_DUPLICATE_KEY')
    const copies = scratch()
    await db.backup(join(copies, 'backups'))
    await restore(join(copies, 'backups'), join(copies, 'restored'))
    await using restored = await openUsers(join(copies, 'restored'), { readOnly: true })
    await reader.refresh()
    for (const one of [reader, attached, restored]) {
      expect(keysOf(await one.space('people').query({ orderBy: 'email' }))).toEqual(['ada', 'alan'])
      expect(await one.space('people').index('email').get('alan')).toEqual({ email: 'alan' })
    }
  })

  test('is built by the next open if it is incomplete, and refuses duplicates meanwhile', async () => {
    const first = await users(300)
    first.index('email', 'email', unique)
    await first.close({ timeoutMs: 0 })
    await using reader = await openUsers(first.path, { readOnly: true })
    expect(await outcomeOf(reader.query({ orderBy: 'email' }))).toBe('VARVE_READ_ONLY')
    await using db = await openUsers(first.path)
    expect(await outcomeOf(db.put('a', { email: 'u299' }))).toBe('VARVE_DUPLICATE_KEY')
    await reader.refresh()
    expect(await reader.count({ where: { email: 'u299' } })).toBe(1)
  })

  test('refuses a duplicate on a server, and accepts the writes beside it', async () => {
    const first = await users(20)
    await first.index('email', 'email', unique).ready
    await first.close()
    const store = await DatabaseStore.open(first.path)
    const set = (key: string, email: string) =>
      store.write([{ type: 'put', key: Buffer.from(key), value: Buffer.from(JSON.stringify({ email })) }])
    await set('a', 'a')
    expect(await store.database.count({ where: { email: 'a' } })).toBe(1)
    const [outcome] = await Promise.all([outcomeOf(set('b', 'a')), set('c', 'c')]).finally(() => store.close())
    expect(outcome).toBe('VARVE_DUPLICATE_KEY')
    await using db = await openUsers(first.path)
    expect(await db.index('email').verify()).toMatchObject({ ok: true, entries: 22 })
    expect(await db.index('email').get('c')).toEqual({ email: 'c' })
  })

  test.each([[''], ['a..b'], [[]], [['a', 1]], [undefined]])('refuses the field %j', async (fields) => {
    await using db = await users(0)
    expect(() => db.index('some', fields as never)).toThrow("The index 'some' takes")
  })
})

test('the type of a space knows the indexes that are declared with it', async () => {
  await using db = await users(0)
  const people = db.space('people').withIndexes({
    email: { on: 'email', unique: true },
    place: ['address.city', 'born'],
    tag: 'tags',
    day: (user) => new Date(user.born ?? 0),
    length: { on: (user) => user.tags?.map((tag) => tag.length) }
  })
  await people.put('ada', { email: 'ada', born: 1815, tags: ['maths'], address: { city: 'London' } })
  const where = { place: { gte: ['L'] }, tag: { in: ['maths'] }, day: new Date(1815), length: 5 } as const
  expectTypeOf(await people.query({ where, orderBy: 'email' })).toEqualTypeOf<[string, User][]>()
  expect(await people.count({ where: { ...where, place: ['London', 1815] } })).toBe(1)
  expect(await outcomeOf(people.put('eve', { email: 'ada' }))).toBe('VARVE_DUPLICATE_KEY')
  expectTypeOf(people).toExtend<Space<string, User>>()
  const wrong = () => [
    // @ts-expect-error
    people.query({ where: { emial: 'ada' } }),
    // @ts-expect-error
    people.page({ orderBy: 'emial' }),
    // @ts-expect-error
    people.count({ where: { email: 7 } }),
    // @ts-expect-error
    people.query({ where: { tag: ['a', 'b'] } }),
    // @ts-expect-error
    people.query({ where: { place: ['London', '1815'] } }),
    // @ts-expect-error
    people.query({ where: { day: { gte: 1815 } } }),
    // @ts-expect-error
    people.index('emial'),
    // @ts-expect-error
    people.index('length').get('5'),
    // @ts-expect-error
    db.transaction((tx) => tx.space(people).query({ where: { email: { in: [7] } } })),
    // @ts-expect-error
    db.withIndexes({ city: 'address.cty' })
  ]
  void wrong
})

describe('errors name the index, the key and the remedy', () => {
  const functions = {
    'an exception': (user: User) => (user.email as string).toLowerCase(),
    'a missing column': (user: User) => [[user.born, user.email]] as never,
    'too many columns': (user: User) => user.email ?? [Array.from({ length: 8_000 }, (_, i) => i)],
    'a thrown string': (user: User) => {
      if (user.email === undefined) throw 'no email'
    }
  }

  test.each(Object.entries(functions))('%s in a build and in a write', async (_, keys) => {
    await using db = await users(3)
    await db.index('first', keys as never).ready
    await expect(db.put('new', {})).rejects.toThrow("The index 'first' cannot take the entry 'new'. Correct or delete")
    await db.dropIndex('first')
    await db.put('old', {})
    await expect(db.index('second', keys as never).ready).rejects.toThrow("index 'second' cannot take the entry 'old'")
  })

  test('an error keeps its identity, and grows only once', async () => {
    await using db = await users(0)
    const own = new RangeError('No email')
    db.index('email', () => {
      throw own
    })
    for (const key of 'ab') await expect(db.put(key, {})).rejects.toBe(own)
    expect(own.message).toMatch(/^No email\. The index 'email' cannot take the entry 'b'/)
  })

  test('in readers', async () => {
    await using db = await users(1)
    for (const options of [{ readOnly: true }, { attach: true }]) {
      await using reader = await openUsers(db.path, options)
      expect(() => reader.index('email', 'email')).toThrow(/index 'email'.*does not exist.*Declare it/)
      await expect(reader.dropIndex('email')).rejects.toThrow("index 'email'. Call dropIndex where")
    }
  })

  test('in lookups', async () => {
    await using db = await users(1)
    const index = db.withIndexes({ email: 'email', pair: ['email', 'born'] }).index('email')
    await index.ready
    await expect(index.get(Number.NaN as never)).rejects.toThrow("The index 'email' was asked for { eq: NaN }")
    await expect(db.query({ where: { email: ['a', 'b'] } })).rejects.toThrow("Write { in: [ 'a', 'b' ] }")
    await expect(db.query({ where: { pair: 'a' } })).rejects.toThrow('write { prefix: [...] }')
    await expect(db.query({ orderBy: 'emial' })).rejects.toThrow("Did you mean 'email'?")
  })

  test('a value that does not fit its encoding', async () => {
    await using db = await users(1)
    await db.put('odd', '{', { valueEncoding: 'utf8' })
    const reads = [
      () => db.get('odd'),
      () => db.getMany([keyOf(0), 'odd']),
      () => db.getEntry('odd'),
      () => db.iterator().all(),
      () => db.query({}),
      () => db.increment('odd'),
      () => db.decide(['odd'], () => ({ result: 0 })),
      () => db.transaction((tx) => tx.get('odd')),
      () => db.transaction((tx) => tx.values().all()),
      () => db.index('email', field('email')).ready
    ]
    for (const read of reads) expect((await failureOf(read)).message, String(read)).toContain("'odd'")
  })
})
