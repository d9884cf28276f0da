import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'

test('the manifest stays bounded while the database is open', async () => {
  const path = scratch()
  // Each edit holds the first and the last key of its table, so these flushes append more than 6 MB.
  const key = 'k'.repeat(60_000)
  const db = await open(path)
  for (let i = 0; i < 40; i++) {
    await db.put(key, String(i))
    await db.flush()
    await db.drain()
  }
  await db.close()
  const manifests = readdirSync(path).filter((name) => name.startsWith('MANIFEST-'))
  expect(Buffer.concat(manifests.map((name) => readFileSync(join(path, name)))).length).toBeLessThan(4 << 20)
  await using again = await open(path)
  expect(await again.get(key)).toBe('39')
})
