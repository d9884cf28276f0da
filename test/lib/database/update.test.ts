// `update` of spaces and transactions, and the reads of an entry's expiry in a transaction.
import { describe, expect, test } from 'vitest'
import { failureOf } from '../support/databases.ts'
import { type JsonDb, modes, openAs } from '../support/modes.ts'

const plusOne = (value: unknown): number => Number(value ?? 0) + 1
const clock = (): number => 1_000

const callers: Record<string, (db: JsonDb) => JsonDb['update']> = {
  'a space': (db) => db.update.bind(db),
  'a transaction': (db) =>
    ((...args: Parameters<JsonDb['update']>) => db.transaction((tx) => tx.update(...args))) as never
}

describe.each(modes)('in %s', (mode) => {
  describe.each(Object.entries(callers))('update of %s', (_, updateOf) => {
    test('keeps the expiry, unless the options give one', async () => {
      const { db } = await openAs(mode, { clock })
      const update = updateOf(db)
      const updated = async (options?: object) => [await update('k', plusOne, options), await db.ttl('k')]
      expect(await updated({ ttl: 50 })).toEqual([1, 50])
      expect(await updated()).toEqual([2, 50])
      expect(await updated({ ttl: undefined })).toEqual([3, 50])
      expect(await updated({ expiresAt: 1_070 })).toEqual([4, 70])
      expect(await updated({ ttl: Infinity })).toEqual([5, Infinity])
      expect(await update('k', (text) => `${text}0`, { valueEncoding: 'utf8' })).toBe('50')
      expect([await db.get('k'), await update('k', () => null), await db.get('k')]).toEqual([50, null, null])
    })

    test('writes nothing after undefined, a promise, an error or a duplicate', async () => {
      const { db, owner } = await openAs(mode)
      const update = updateOf(db)
      await owner.index('n', 'n', { unique: true }).ready
      await db.load(Object.entries({ k: { n: 1 }, other: { n: 2 } }))
      await db.hash('hash').set('a', 1)
      const before = await db.getEntry('k')
      expect([await update('k', () => undefined), await update('absent', (value) => value)]).toEqual([
        undefined,
        undefined
      ])
      expect((await failureOf(() => update('k', async () => 1))).message).toContain('Remove async')
      expect((await failureOf(() => update('k', { n: 3 } as never))).message).toContain('call put')
      expect((await failureOf(() => update('k', () => ({ n: 2 })))).code).toBe('VARVE_DUPLICATE_KEY')
      expect((await failureOf(() => update('hash', plusOne))).code).toBe('VARVE_WRONG_TYPE')
      await expect(update('k', () => JSON.parse(''))).rejects.toThrow(SyntaxError)
      expect([await db.getEntry('k'), await db.has('absent')]).toEqual([before, false])
      await update('k', () => ({ n: 3 }))
      expect(await db.index('n').get(3)).toEqual({ n: 3 })
    })

    test('loses no change of 64 callers', async () => {
      const { db, owner } = await openAs(mode)
      const results = await Promise.all(
        Array.from({ length: 64 }, (_, i) => updateOf(i % 2 ? db : owner)('k', plusOne))
      )
      expect([new Set(results).size, await db.get('k')]).toEqual([64, 64])
    })
  })
})

test('the types take a changed literal, and tell whether there is a result', async () => {
  const { db } = await openAs('the owner')
  const tasks = db.space<string, { state: 'open' | 'done' }>('tasks', { valueEncoding: 'json' })
  const { state } = await tasks.update('k', () => ({ state: 'open' }))
  const done = await db.transaction((tx) => tx.space(tasks).update('k', (task) => task && { ...task, state: 'done' }))
  const open = await tasks.update('k', (task) => task && { ...task, state: 'open' }, { ttl: 60_000 })
  // @ts-expect-error: The function may have returned undefined.
  expect([state, done?.state, open.state]).toEqual(['open', 'done', 'open'])
})

test('the calls of a transaction see its writes in their order', async () => {
  const { db } = await openAs('the owner', { clock })
  await db.put('stored', 1, { ttl: 20 })
  await db.hash('hash').set('a', 1)
  const stored = await db.getEntry('stored')
  await db.transaction(async (tx) => {
    expect([await tx.getEntry('stored'), await tx.ttl('stored')]).toEqual([stored, 20])
    expect([await tx.getEntry('absent'), await tx.ttl('absent'), await tx.ttl('hash')]).toEqual([
      undefined,
      undefined,
      Infinity
    ])
    tx.put('own', 1, { ttl: 30 })
    expect(await Promise.all([tx.update('own', plusOne), tx.update('own', plusOne)])).toEqual([2, 3])
    expect(await tx.getEntry('own')).toEqual({ value: 3, sequence: -1, expiresAt: 1_030 })
    await tx.touch('hash', { ttl: 40 })
    tx.del('stored')
    expect([await tx.ttl('hash'), await tx.ttl('stored')]).toEqual([40, undefined])
    expect((await failureOf(() => tx.getEntry('hash'))).code).toBe('VARVE_WRONG_TYPE')
  })
  expect([await db.get('own'), await db.ttl('own')]).toEqual([3, 30])
})

test.each(['getEntry', 'ttl'] as const)('%s of a transaction conflicts with a change of the expiry', async (read) => {
  const { db } = await openAs('the owner')
  await db.put('k', 1)
  const run = db.transaction(
    async (tx) => {
      await (read === 'ttl' ? tx.ttl('k') : tx.getEntry('k'))
      await db.touch('k', { ttl: 60_000 })
      tx.put('other', 1)
    },
    { retries: 0 }
  )
  await expect(run).rejects.toMatchObject({ code: 'VARVE_CONFLICT' })
})
