// A vector index refuses a field that is no vector of it, and reports those that were stored before.
import { expect, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { type JsonDb, modes, openAs } from '../support/modes.ts'

const vectorOf = (dimensions: number) => ({ hashes: true, vector: { dimensions, metric: 'l2' } }) as const
// As text, [1,null] has the size of two floats.
const misfits = [[1], [1, 2, 3], [], [1, 1e39], [1, null], [1, '2'], 'text', 7, { 0: 1, 1: 2 }]
const nearest = async (db: JsonDb, vector: number[]): Promise<string[]> =>
  (await db.query({ nearest: { index: 'v', vector } })).map(([key]) => key)

test.each(modes)('each kind of write refuses a misfit, and stores nothing (%s)', async (mode) => {
  const { db, owner } = await openAs(mode)
  await owner.index('v', 'v', vectorOf(2)).ready
  await db.put('a', { v: [1, 2] })
  const good = { type: 'put', key: 'good', value: { v: [1, 2] } } as const
  const many = Array.from({ length: 3_000 }, (_, i): [string, unknown] => [`f${i}`, i])
  for (const v of misfits) {
    const writes = [
      () => db.put('b', { v }),
      () => db.update('a', () => ({ v })),
      () => db.batch([good, { type: 'put', key: 'b', value: { v } }]),
      () => db.transaction((tx) => tx.put('b', { v })),
      () => db.load([['b', { v }]]),
      () => db.hash('b').set('v', v),
      () => db.hash('b').setMany([...many, ['v', v]])
    ]
    for (const write of writes)
      await expect(write()).rejects.toMatchObject({
        code: 'VARVE_INVALID_ARGUMENT',
        message: expect.stringMatching(/'v' cannot take the entry '[ab]'/)
      })
  }
  await Promise.all([db.put('c', {}), db.put('d', { v: null }), db.hash('e').set('v', null)])
  expect([await db.count({ collections: true }), await nearest(db, [0, 0])]).toEqual([4, ['a']])
})

test('the first put after the declaration is checked, before the record of the index is written', async () => {
  const { db } = await openAs('the owner')
  db.index('v', 'v', vectorOf(2))
  expect(() => db.putSync('a', { v: [1] })).toThrow('has 1 dimension, but needs 2')
  await Promise.all([expect(db.put('a', { v: [1] })).rejects.toThrow('has 1 dimension'), db.put('b', { v: [1, 2] })])
  expect(await nearest(db, [0, 0])).toEqual(['b'])
})

test.each(['the owner', 'a sharing process'] as const)('%s moves to a model with more dimensions', async (mode) => {
  const { db } = await openAs(mode, { logger: { info() {}, warn() {}, error() {} } })
  db.index('v', 'v', vectorOf(1))
  await Promise.all([db.put('a', { v: [1] }), db.put('b', { v: [2] }), db.put('c', {}), db.hash('h').set('v', [3])])
  await expect(db.index('v', 'v', vectorOf(2)).ready).rejects.toThrow("such as 'a', whose field 'v' has 1 dimension")
  // An entry may keep its old vector, but not get another one of that length.
  await Promise.all([
    db.put('a', { v: [1], seen: true }),
    db.touch('b', { ttl: 3_600_000 }),
    db.hash('h').set('seen', 1)
  ])
  await expect(db.put('a', { v: [5] })).rejects.toThrow('has 1 dimension')
  await expect(db.hash('h').set('v', [5])).rejects.toThrow('has 1 dimension')
  expect((await db.query({ where: { v: { missing: true } } })).map(([key]) => key)).toEqual(['a', 'b', 'c', 'h'])
  await Promise.all([db.put('a', { v: [1, 1] }), db.del('b')])
  await expect(db.index('v', 'v', vectorOf(2)).ready).rejects.toThrow("such as 'h'")
  await db.hash('h').set('v', [3, 3])
  await db.index('v', 'v', vectorOf(2)).ready
  expect(await nearest(db, [0, 0])).toEqual(['a', 'h'])
})

test('a misfit that a bulk load of the index has met is reported after a restart', async () => {
  const quiet = { logger: { info() {}, warn() {}, error() {} } }
  const { db } = await openAs('the owner', { ...quiet, memtableBytes: 1 << 16 })
  await db.load(Array.from({ length: 5_000 }, (_, i): [string, unknown] => [`k${i}`, { v: i === 7 ? [i] : [i, i] }]))
  await expect(db.index('v', 'v', vectorOf(2)).ready).rejects.toThrow("such as 'k7'")
  await db.close()
  expect(await verify(db.path)).toMatchObject({ ok: true, indexes: [{ ok: true, leftOut: 1 }] })
  await using again = await open(db.path, { ...quiet, valueEncoding: 'json' })
  await expect(again.index('v').ready).rejects.toThrow("such as 'k7'")
})
