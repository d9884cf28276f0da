// The small form of `npm run bench -- long_copy`. test/lib/backup/copies/giving-way.test.ts has the copies on a small disk.
import { expect, test } from 'vitest'
import { drill } from '../../../bench/profiling/long-copy/drill.mjs'
import { seaweed, startSeaweed } from '../../support/buckets/seaweed.ts'
import { scratch } from '../../support/directory.ts'

test.runIf(seaweed.isThere())('a backup and its restore continue after an outage and a kill', async () => {
  await using store = await startSeaweed()
  const options = { memtableBytes: 256 << 10, tableBytes: 256 << 10 }
  const seen = await drill({ store, disk: scratch(), entries: 30_000, options, outageMs: 3500, say: console.log })
  expect(seen.checked).toBe(30_000)
  for (const { repeatedBytes } of [seen.backup, seen.restore]) expect(repeatedBytes).toBeLessThan(seen.baseBytes / 5)
})
