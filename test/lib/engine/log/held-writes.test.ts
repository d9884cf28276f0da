// While all writers wait for syncs, records stay in memory until the next sync. A writer with less than 'sync'
// durability is answered only when the operating system has its record. A copy of the files shows what would remain
// after kill -9.
import { cpSync } from 'node:fs'
import { expect, test } from 'vitest'
import { type Database, open } from '../../../../lib/index.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

async function holding(db: Database, count = 40): Promise<void> {
  for (let i = 0; i < count; i++) await db.put(`durable${i}`, 'x', { sync: true })
}

/** The entries that would remain if the process were killed at this moment. */
async function leftBy(path: string): Promise<Map<string, string>> {
  const copy = scratch()
  cpSync(path, copy, { recursive: true })
  await using db = await open(copy)
  return new Map(await db.iterator().all())
}

test('a write without sync is with the operating system when it is answered', async () => {
  const path = scratch()
  await using db = await open(path)
  await holding(db)
  await db.put('early', 'alone')
  expect((await leftBy(path)).get('early')).toBe('alone')
  await holding(db)
  // In the same group, in the turn after it, and while a sync is running.
  const durable = [db.put('with', 'it', { sync: true })]
  await db.put('early', 'together')
  expect((await leftBy(path)).get('early')).toBe('together')
  await Promise.all(durable)
  await holding(db)
  const first = db.put('first', 'x', { sync: true })
  await Promise.resolve()
  await db.put('early', 'meanwhile')
  const left = await leftBy(path)
  expect([left.get('early'), left.get('first')]).toEqual(['meanwhile', 'x'])
  await first
})

test('the same holds for random mixtures of writes', async () => {
  const seed = seedOf('held writes')
  const { below, oneOf } = drawsOf(randomOf(seed))
  const path = scratch()
  // With this size some log segments are completed, but no file is removed while `leftBy` copies the directory.
  await using db = await open(path, { memtableBytes: 3 << 20 })
  const answered = new Map<string, string>()
  for (let round = 0; round < 12; round++) {
    await holding(db, below(60))
    const share = oneOf([0.02, 0.3, 1])
    let left = 200
    const writer = async (name: number) => {
      for (let i = 0; left-- > 0; i++) {
        const [key, value] = [`${name}.${i % 20}`, `${round}.${i}${'v'.repeat(below(2) * below(3000))}`]
        await db.put(key, value, { sync: below(1000) >= share * 1000 })
        answered.set(key, value)
      }
    }
    await Promise.all(Array.from({ length: 1 + below(8) }, (_, name) => writer(name)))
    const found = await leftBy(path)
    expect([...answered].filter(([key, value]) => found.get(key) !== value)).toEqual([])
  }
})

test('after closing, held records are in the log, and its end is marked', async () => {
  const path = scratch()
  const db = await open(path)
  await holding(db)
  await db.close()
  await using again = await open(path)
  expect(await again.count()).toBe(40)
})
