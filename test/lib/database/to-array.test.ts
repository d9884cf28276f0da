// toArray of all kinds of iterators.
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

test('it resolves to the remaining items, and closes the iterator', async () => {
  await using db = await open(scratch(), { valueEncoding: 'json' })
  const byAge = db.index('age', 'age')
  await db.load(Object.entries({ a: { age: 2 }, b: { age: 1 } }))
  await db.list('list').pushMany([1, 2, 3])
  const [keys, elements] = [db.keys(), db.list('list')[Symbol.asyncIterator]()]
  await Promise.all([keys.next(), elements.next()])
  expect([await keys.toArray(), await elements.toArray()]).toEqual([['b'], [2, 3]])
  expect((await byAge.iterator().toArray()).map(([key]) => key)).toEqual(['b', 'a'])
  expect(await db.transaction((tx) => tx.values().toArray())).toEqual([{ age: 2 }, { age: 1 }])
  await expect(keys.next()).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
})
