// The owner merges tables for the reads of other threads and processes.
import { setTimeout } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

const [tables, entries] = [3, 2000]
const keyOf = (i: number): string => `key${1e5 + i}`

test.each([
  { reader: 'an attached database', own: {}, other: { attach: true } },
  // With a cache of another size, it has an engine of its own, as in another process.
  { reader: 'a shared database', own: { shared: true }, other: { shared: true, blockCacheBytes: 8 << 20 } }
])('the scans of $reader pay for the merge of level 0', async ({ own, other }) => {
  await using owner = await open(scratch(), { ...own, compression: 'none' })
  for (let table = 0; table < tables; table++) {
    const puts = Array.from({ length: entries }, (_, i) => owner.put(keyOf(tables * i + table), 'v'.repeat(900)))
    await Promise.all(puts)
    await owner.flush()
  }
  await using reader = await open(owner.path, other)
  // A pause of the writes alone merges nothing.
  await setTimeout(2100)
  await owner.drain()
  expect(owner.stats().levels[0]?.tables).toBe(tables)
  for (let i = 0; i < entries; i++) expect([...reader.keys({ gte: keyOf(i), limit: 1 })]).toEqual([keyOf(i)])
  await expect.poll(() => owner.stats().levels[0]?.tables, { timeout: 30_000 }).toBe(0)
})
