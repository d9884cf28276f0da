// A read that waits for a large batch sees the writes that were called before it, and none that were called later.
import { describe, expect, test } from 'vitest'
import { type Database, open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'

const large = Array.from({ length: 3000 }, (_, i) => ({ type: 'put' as const, key: `k${i}`, value: 'v' }))

const readAll = (db: Database): Promise<unknown[]> =>
  Promise.all([
    db.get('a'),
    db.getMany(['a', 'k1']),
    db.has('a'),
    db.hasMany(['a']),
    db.getEntry('a').then((entry) => entry?.value),
    db.ttl('a'),
    db.count({ lt: 'b' })
  ])
const present = ['old', ['old', 'v'], true, [true], 'old', Number.POSITIVE_INFINITY, 1]
const absent = [undefined, [undefined, 'v'], false, [false], undefined, undefined, 0]

describe.each(['without', 'with'])('%s an index', (kind) => {
  async function opened(): Promise<Database> {
    const db = await open(scratch(), { durability: 'os' })
    if (kind === 'with') await db.index('value', (value) => value).ready
    return db
  }

  test('a synchronous read applies later writes without showing them to waiting reads', async () => {
    await using db = await opened()
    void db.batch(large)
    const reads = [readAll(db)]
    for (let round = 0; round < 2; round++) {
      void db.put('a', 'old')
      reads.push(readAll(db))
      void db.del('a')
      expect(db.getSync('a')).toBeUndefined()
      reads.push(readAll(db))
    }
    expect(await Promise.all(reads)).toEqual([absent, present, absent, present, absent])
  })

  test('the caller of the batch does not write ahead of waiting reads', async () => {
    await using db = await opened()
    const written = db.batch(large).then(() => Promise.all([db.put('a', 'old'), readAll(db)]))
    expect([await readAll(db), (await written)[1]]).toEqual([absent, present])
  })
})
