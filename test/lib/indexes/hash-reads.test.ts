// Hashes in the results of the library's lookups, iterators and queries.
import { expect, test } from 'vitest'
import native from '#native'
import { openMemory } from '../support/databases.ts'

const many = Object.fromEntries(Array.from({ length: 600 }, (_, i) => [`f${i}`, `v${i}`]))
const where = { city: 'Oslo' }

async function people(fs = native.memoryFileSystem()) {
  const db = await openMemory(fs, { blockCacheBytes: 0 })
  await db.index('city', 'city', { hashes: true }).ready
  await db.hash('a').setMany(Object.entries({ ...where, name: 'Ada' }))
  await db.hash('b').setMany(Object.entries({ ...where, ...many }))
  await db.hash('c').set('city', 'Rome')
  return db
}

test.each([false, true])('a hash is an object of its fields; from the disk: %s', async (isCold) => {
  const fs = native.memoryFileSystem()
  await using db = await people(fs)
  await db.flush()
  native.memoryCold(fs, isCold)
  const expected = Object.entries({ a: { ...where, name: 'Ada' }, b: { ...where, ...many } })
  expect(await db.index('city').get('Rome')).toEqual({ city: 'Rome' })
  expect(await db.index('city').iterator({ lt: 'P' }).all()).toEqual(expected)
  expect(await db.query({ where })).toEqual(expected)
  expect(await db.query({ orderBy: 'city', range: { lt: 'b' } })).toEqual(expected.slice(0, 1))
  expect((await db.page({ where, filter: (value) => 'f599' in Object(value) })).entries).toEqual(expected.slice(1))
  expect([await db.count({ where }), await db.query({})]).toEqual([2, []])
})

test("with 'json', other text stays a string, and no field changes the prototype", async () => {
  await using db = await people()
  await db.hash('c').setMany([
    ['born', '1815'],
    ['__proto__', '{"x":1}']
  ])
  const value = await db.index('city').get('Rome', { valueEncoding: 'json' })
  expect(JSON.stringify(value)).toBe('{"city":"Rome","born":1815,"__proto__":{"x":1}}')
})

test('a transaction sees its earlier writes to hashes, also queued ones, and not its later ones', async () => {
  const fs = native.memoryFileSystem()
  await using db = await people(fs)
  await db.flush()
  native.memoryCold(fs, true)
  await db.transaction(async (tx) => {
    void tx.hash('a').set('city', 'Rome')
    void tx.hash('b').set('f1', 'earlier')
    void tx.hash('d').set('city', 'Oslo')
    const reads = [tx.query({ where }), tx.index('city').iterator({ eq: 'Oslo' }).all()]
    await tx.hash('b').set('f1', 'later')
    for (const read of reads)
      expect(await read).toEqual(Object.entries({ b: { ...where, ...many, f1: 'earlier' }, d: where }))
    expect(await tx.count({ where: { city: 'Rome' } })).toBe(2)
  })
})

test.each([
  ['b', 'f1', 2],
  ['a2', 'city', 2],
  ['c', 'name', 1]
])(
  'a write to %s.%s beside a transaction that has queried hashes leads to %i attempts',
  async (key, field, expected) => {
    for (const query of [{ where }, { orderBy: 'city', range: { lt: 'c' } }]) {
      await using db = await people()
      let attempts = 0
      await db.transaction(async (tx) => {
        await tx.query(query)
        if (attempts++ === 0) await db.hash(key).set(field, 'Oslo')
        tx.put('x', 'y')
      })
      expect(attempts).toBe(expected)
    }
  }
)
