// A unique index while it is built, and over duplicates from the time before it.
import { describe, expect, test, vi } from 'vitest'
import native from '#native'
import type { Transaction } from '../../../lib/index.ts'
import { hasMark } from '../../../lib/indexes/local/catalog.ts'
import { failureOf, openMemory } from '../support/databases.ts'
import { keyOf, keysOf, openUsers, outcomeOf, type User, type Users, users } from '../support/users.ts'

const unique = { unique: true }
const email = (user: User) => user.email
const taken = { email: 'u299' }

describe('during the build', () => {
  const writes: Record<string, (db: Users) => Promise<unknown>> = {
    put: (db) => db.put('a', taken),
    batch: (db) => db.space('other').batch([{ type: 'put', space: db, key: 'a', value: taken }]),
    putIf: (db) => db.putIf('a', taken, { absent: true }),
    decide: (db) =>
      db
        .space('other')
        .decide([], () => ({ operations: [{ type: 'put', space: db, key: 'a', value: taken } as never], result: 0 })),
    transaction: (db) => db.transaction((tx) => tx.put('a', taken))
  }

  test.each(Object.entries(writes))('%s stores no duplicate', async (_, write) => {
    await using db = await users(300)
    const index = db.index('email', email, unique)
    expect(await outcomeOf(write(db))).toBe('VARVE_DUPLICATE_KEY')
    expect(await index.verify()).toEqual({ ok: true, entries: 300, missing: 0, extra: 0 })
  })

  test('an attached thread stores no duplicate', async () => {
    await using db = await users(3000)
    await using attached = await openUsers(db.path, { attach: true })
    const { ready } = db.index('email', email, unique)
    const last = { email: 'u2999' }
    const outcomes = [attached.put('a', last), attached.transaction((tx) => tx.put('b', last))].map(outcomeOf)
    expect(await Promise.all(outcomes)).toEqual(['VARVE_DUPLICATE_KEY', 'VARVE_DUPLICATE_KEY'])
    await ready
  })

  test('waiting writes keep their order, and reads of their keys see them', async () => {
    await using db = await users(300)
    const other = db.space('other')
    await other.put('o', { born: 0 })
    db.index('email', email, unique)
    void db.batch([
      { type: 'put', key: 'a', value: { email: 'a' } },
      { type: 'put', space: other, key: 'o', value: { born: 1 } }
    ])
    void other.put('o', { born: 2 })
    void db.put('b', { email: 'b' })
    void db.del('b')
    const reads = [
      db.get('a'),
      db.has('a'),
      db.getMany(['a', 'b']),
      db.ttl('a'),
      other.get('o'),
      db.query({ limit: 1 })
    ]
    const a = { email: 'a' }
    expect(await Promise.all([...reads, db.putIf('a', {}, { absent: true })])).toEqual([
      a,
      true,
      [a, undefined],
      Number.POSITIVE_INFINITY,
      { born: 2 },
      [['a', a]],
      false
    ])
  })

  test('deletes, other keys and other spaces do not wait', async () => {
    await using db = await users(3000)
    let isBuilt = false
    void db.index('email', email, unique).ready.then(() => (isBuilt = true))
    const other = db.space('other')
    await db.del(keyOf(1))
    const held = db.put('a', { email: 'u1' })
    await Promise.all([
      db.get(keyOf(2)),
      other.put('o', {}),
      other.increment('n'),
      db.transaction((tx) => tx.space(other).del('o'))
    ])
    expect(isBuilt).toBe(false)
    await held
  })

  test('closing finishes the waiting writes', async () => {
    const db = await users(300)
    db.index('email', email, unique)
    const outcomes = Promise.all([db.put('a', taken), db.put('b', { email: 'b' })].map(outcomeOf))
    await db.close()
    expect(await outcomes).toEqual(['VARVE_DUPLICATE_KEY', undefined])
    await using again = await openUsers(db.path)
    expect(await again.hasMany(['a', 'b'])).toEqual([false, true])
  })

  test('dropping the index lets the waiting writes pass', async () => {
    await using db = await users(300)
    db.index('email', email, unique)
    await Promise.all([db.put('a', taken), db.dropIndex('email')])
    expect(await db.get('a')).toEqual(taken)
  })
})

test('an index of an empty space is complete with its record, so the next run can write synchronously', async () => {
  const fs = native.memoryFileSystem()
  for (let run = 0; run < 3; run++) {
    const db = await openMemory(fs, { valueEncoding: 'json' })
    const { live } = db.index('email', 'email', { unique: true })
    // No step of a build has run within this turn of the event loop.
    expect(hasMark(live.store, live.record.id, 'complete')).toBe(true)
    db.putSync(`user${run}`, { email: `${run}` } as never)
    expect(() => db.putSync('twin', { email: '0' } as never)).toThrow('cannot both have')
    const count = async (tx: Transaction) => tx.put('count', await tx.index('email').count())
    await db.transaction(count, { retries: 0 })
    await db.close()
  }
})

describe('after a failed build', () => {
  test('an entry that the function refuses leaves the constraint on, and can be corrected', async () => {
    await using db = await users(300)
    await db.put('a', {})
    const lower = (user: User) => (user.email as string).toLowerCase()
    await expect(db.index('email', lower, unique).get('u1')).rejects.toThrow("entry 'a'")
    await expect(db.put('b', taken)).rejects.toThrow("'k00299' and 'b'")
    await db.put('a', { email: 'A' })
    expect(await db.index('email', lower, unique).get('a')).toEqual({ email: 'A' })
  })

  test('any other failure refuses puts until the index is declared again', async () => {
    await using db = await users(300)
    const onProgress = () => expect.fail('no progress')
    db.index('email', email, { unique: true, onProgress })
    await expect(db.put('a', taken)).rejects.toThrow("The unique index 'email' is not built (no progress)")
    await db.del(keyOf(299))
    db.index('email', email, unique)
    await db.put('a', taken)
  })
})

describe('old duplicates', () => {
  async function withDuplicates(options = {}) {
    const db = await users(300, options)
    await db.batch([...'ab'].map((key) => ({ type: 'put', key, value: taken })))
    return db
  }
  const report = "'a' and 'b' and 'k00299' have the key 'u299'"

  test('are reported by key, also after a restart and to readers, while lookups go on', async () => {
    const onError = vi.fn()
    const first = await withDuplicates({ events: { 'background-error': onError } })
    expect((await failureOf(() => first.index('email', email, unique).ready)).message).toContain(report)
    expect(onError.mock.calls).toMatchObject([[{ error: { code: 'VARVE_DUPLICATE_KEY' } }]])
    await first.close()
    for (const readOnly of [false, true]) {
      await using db = await openUsers(first.path, { readOnly })
      const index = db.index('email', email, unique)
      expect([await index.get('u5'), await index.count({ eq: 'u299' })]).toEqual([{ email: 'u5', born: 5 }, 3])
      await expect(index.ready).rejects.toThrow(report)
      expect(await index.verify()).toMatchObject({
        ok: false,
        missing: 0,
        duplicates: [{ indexKey: 'u299', keys: ['a', 'b', 'k00299'] }]
      })
    }
  })

  test('can be changed, but get no company', async () => {
    await using db = await withDuplicates()
    const index = db.index('email', email, unique)
    const put = (key: string, value: User) => ({ type: 'put' as const, key, value })
    const batches = [
      [put('a', { ...taken, born: 1 }), put('b', { ...taken, born: 2 })],
      [put('c', taken)],
      [put('c', { email: 'u1' })],
      [put('a', {}), put(keyOf(299), {}), put('c', taken)],
      [put('a', {}), put(keyOf(299), {}), put('b', taken), put('c', taken)],
      [put('a', {}), put(keyOf(299), {}), put('c', taken), put('b', taken)],
      [put('a', {}), put(keyOf(299), {}), put('b', {}), put('c', taken)]
    ]
    const outcomes = await Promise.all(batches.map((batch) => outcomeOf(db.batch(batch))))
    expect(outcomes).toEqual([undefined, ...Array(5).fill('VARVE_DUPLICATE_KEY'), undefined])
    expect([keysOf(await index.iterator({ eq: 'u299' }).all()), (await index.verify()).ok]).toEqual([['c'], true])
  })
})
