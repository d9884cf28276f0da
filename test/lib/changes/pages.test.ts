// Pages of changes, as a server reads them: each request gets further, whatever other readers do.
import { expect, test, vi } from 'vitest'
import { Cursor } from '../../../lib/changes/cursor.ts'
import { ChangePages } from '../../../lib/changes/pages.ts'
import type { Components } from '../../../lib/components/components.ts'
import { type Database, open } from '../../../lib/index.ts'
import { campaign } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'

const options = { historyBytes: 256 << 20, durability: 'os' } as const
/** Idle cursors hold up to 64 MiB, which two copies exceed. */
const largeBytes = 33 << 20
const put = (key: string, value = 'v') => ({ type: 'put' as const, key, value })
const historyOf = (db: Database): Components['history'] => (Reflect.get(db, 'components') as Components).history

/** Returns a function that reads a page and resolves to its position. */
function pagesOf(db: Database): (since: number, countMax?: number) => Promise<number> {
  const pages = new ChangePages(historyOf(db))
  const request = { space: () => undefined, bounds: { start: null, end: null } }
  return async (since, countMax = 1000) => (await pages.read({ ...request, since, countMax })).position
}

test('two readers get past a record of which only one copy may be held', async () => {
  await using db = await open(scratch(), options)
  const count = campaign('pages of a large record', { short: 2000, long: 5000 })
  await db.batch([put('large', 'x'.repeat(largeBytes)), ...Array.from({ length: count }, (_, i) => put(`k${i}`))])
  const read = pagesOf(db)
  const positions = [0, 0]
  while (Math.min(...positions) <= count) {
    for (const [reader, since] of positions.entries()) {
      positions[reader] = await read(since)
      expect(positions[reader]).toBeGreaterThan(since)
    }
  }
})

test('a page begins after any kind and number of operations of its record', async () => {
  await using db = await open(scratch(), options)
  const kinds = [
    put('k', 'v'.repeat(200)),
    { ...put('k'), ttl: 60_000 },
    { type: 'del', key: 'k' },
    { type: 'deleteRange', range: { gte: 'a', lt: 'b' } }
  ] as const
  await Promise.all([db.batch([...kinds]), db.batch(Array.from({ length: 1000 }, () => kinds).flat())])
  for (const since of [0, 1, 2, 3, 4, 5, 4001, 4003]) {
    const cursor = new Cursor(historyOf(db), since)
    expect(cursor.take(1)).toMatchObject([{ sequence: since + 1, operation: { type: kinds[since % 4]?.type } }])
    cursor.close()
  }
})

test('a cursor does not hold a record whose last operation it has returned', async () => {
  await using db = await open(scratch(), options)
  await db.put('large', 'x'.repeat(1 << 20))
  const cursor = new Cursor(historyOf(db), 0)
  expect([cursor.take().length, cursor.heldBytes, cursor.isAtEnd]).toEqual([1, 0, true])
})

test('a request that was repeated continues with the cursor that still has its record', async () => {
  await using db = await open(scratch(), options)
  await db.batch([put('large', 'x'.repeat(largeBytes)), put('small')])
  const read = pagesOf(db)
  expect([await read(0), await read(0)]).toEqual([1, 1])
  const reads = vi.spyOn(historyOf(db), 'read')
  expect([await read(1), reads.mock.calls.length]).toEqual([2, 0])
})
