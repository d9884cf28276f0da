// The sweeps of the owner also keep up with the writes of other threads and processes.
import { expect, test } from 'vitest'
import { modes, openAs } from '../support/modes.ts'

const batchEntries = 1_000
const keyOf = (n: number): string => String(n).padStart(9, '0')

test.each(modes)('retention by %s leaves few ranges to the sweep', async (mode) => {
  const { db, owner } = await openAs(mode)
  const index = owner.index('user', 'user')
  await index.ready
  let most = 0
  for (let first = 0; first < 20 * batchEntries; first += batchEntries) {
    await db.deleteRange({ lt: keyOf(Math.max(0, first - batchEntries)) })
    most = Math.max(most, owner.stats().snapshots.count)
    await db.batch(
      Array.from({ length: batchEntries }, (_, i) => ({ type: 'put', key: keyOf(first + i), value: { user: i } }))
    )
  }
  expect(most).toBeLessThanOrEqual(3)
  await expect.poll(() => index.verify()).toEqual({ ok: true, entries: 2 * batchEntries, missing: 0, extra: 0 })
})
