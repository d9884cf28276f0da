// A transaction may read any query whose result is within its limit, however many entries the query examines.
import { describe, expect, test } from 'vitest'
import type { Transaction } from '../../../lib/index.ts'
import { type JsonDb, type Mode, modes, openAs } from '../support/modes.ts'

const entriesMax = 50
/** The keys are in another order than `seen`. */
const keyOf = (seen: number): string => `k${String((seen * 617) % 1000).padStart(3, '0')}`
const entryOf = (seen: number) => ({ seen, group: seen % 2, rare: seen % 400 === 0 })
type Tx = Transaction<string, unknown>

async function filled(mode: Mode = 'the owner'): Promise<{ db: JsonDb; owner: JsonDb }> {
  const { db, owner } = await openAs(mode, { limits: { checkedEntriesMax: entriesMax } })
  await owner.load(Array.from({ length: 1000 }, (_, seen) => [keyOf(seen), entryOf(seen)] as const))
  for (const name of ['seen', 'group']) await owner.index(name, name).ready
  return { db, owner }
}

const isRare = (value: unknown): boolean => (value as { rare: boolean }).rare

describe.each(modes)('in %s', (mode) => {
  test.each([60, 300, 900])('a loop deletes the %i entries that meet a condition', async (old) => {
    const { db } = await filled(mode)
    const purge = async (tx: Tx) => {
      const entries = await tx.query({ where: { seen: { lt: old } }, limit: entriesMax })
      for (const [key] of entries) tx.del(key)
      return entries.length
    }
    while ((await db.transaction(purge, { retries: 0 })) > 0);
    expect([await db.count(), await db.count({ where: { seen: { lt: old } } })]).toEqual([1000 - old, 0])
  })

  const queries = {
    'a filter': { filter: isRare },
    'a filter behind an index': { where: { group: 0 }, filter: isRare },
    'a filter in the order of an index': { orderBy: 'seen', filter: isRare }
  }

  test.each(Object.entries(queries))(
    '%s conflicts with a change of an entry that it has rejected',
    async (_, query) => {
      const { db, owner } = await filled(mode)
      let attempts = 0
      const found = await db.transaction(async (tx) => {
        const entries = await tx.query(query)
        if (++attempts === 1) await owner.put(keyOf(702), { ...entryOf(702), rare: true })
        tx.space(db.space('log')).put('done', 1)
        return entries.length
      })
      expect([attempts, found]).toEqual([2, 4])
    }
  )
})

test('the limit holds for the results of all queries, and not for counts', async () => {
  const { db } = await filled()
  const read = (work: (tx: Tx) => Promise<unknown>) => db.transaction(work).catch(({ code }) => code)
  expect(await read(async (tx) => (await tx.page({ orderBy: 'seen', limit: entriesMax })).entries.length)).toBe(
    entriesMax
  )
  expect(await read((tx) => tx.count({ where: { seen: { gte: 100 } } }))).toBe(900)
  expect(await read((tx) => tx.query({ orderBy: 'seen', limit: entriesMax + 1 }))).toBe('VARVE_TRANSACTION_TOO_LARGE')
  let tested = 0
  expect(await read((tx) => tx.query({ filter: () => ++tested > 0 }))).toBe('VARVE_TRANSACTION_TOO_LARGE')
  expect(tested).toBe(entriesMax + 2)
  const both = async (tx: Tx) => [await tx.query({ limit: 30 }), await tx.query({ limit: 30, reverse: true })]
  expect(await read(both)).toBe('VARVE_TRANSACTION_TOO_LARGE')
})

test('a result is never cut, whatever the transaction has written or examined before', async () => {
  const { db } = await filled()
  const withOwn = (tx: Tx) => {
    for (let i = 0; i < 2 * entriesMax; i++) tx.put(`own${i}`, { seen: -1 })
    return tx.query({ where: { seen: { lt: 10 } } })
  }
  expect(await db.transaction(withOwn)).toHaveLength(2 * entriesMax + 10)
  const afterCount = async (tx: Tx) => [await tx.count({ range: { lt: 'k040' } }), await tx.query({})]
  await expect(db.transaction(afterCount)).rejects.toMatchObject({ code: 'VARVE_TRANSACTION_TOO_LARGE' })
  const withoutRoom = async (tx: Tx) => [
    await tx.count({ range: { lt: 'k050' } }),
    await tx.count({ where: { group: 7 } })
  ]
  expect(await db.transaction(withoutRoom)).toEqual([50, 0])
})

test('a query with very many lookups depends on its whole space', async () => {
  const { db } = await filled()
  const query = { where: { seen: { in: Array.from({ length: 9 * entriesMax }, (_, i) => 995 + 2 * i) } } }
  let attempts = 0
  const found = await db.transaction(async (tx) => {
    const entries = await tx.query(query)
    if (++attempts === 1) await db.put('late', { seen: 1001 })
    tx.space(db.space('log')).put('done', 1)
    return entries.length
  })
  expect([attempts, found]).toEqual([2, 4])
})

test('a write outside of the transaction to an entry behind the limit is a conflict with itself', async () => {
  const { db } = await filled()
  const keys = (await db.query({ where: { seen: { lt: 100 } } })).map(([key]) => key)
  const work = async (tx: Tx) => {
    await tx.query({ where: { seen: { lt: 100 } }, limit: entriesMax })
    await db.del(keys.pop() as string)
    tx.put('done', {})
  }
  await expect(db.transaction(work)).rejects.toMatchObject({ code: 'VARVE_SELF_CONFLICT' })
})

test('a query by one range does not conflict with the values of entries behind its limit', async () => {
  const { db } = await filled()
  const [last] = (await db.query({ where: { seen: { lt: 100 } }, reverse: true, limit: 1 }))[0] as [string, unknown]
  const work = async (tx: Tx) => {
    await tx.query({ where: { seen: { lt: 100 } }, limit: entriesMax })
    await db.update(last, (value) => ({ ...(value as object), note: 1 }))
    await db.put('other', {})
    tx.put('done', {})
  }
  await expect(db.transaction(work, { retries: 0 })).resolves.toBeUndefined()
})
