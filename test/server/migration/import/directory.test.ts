// Tests `varve import --dir` on a database with indexes.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { run } from '../../cli/support/in-process.ts'

test('a duplicate in a unique index fails the import, which says what is stored', async () => {
  const [directory, file] = [scratch(), join(scratch(), 'users.jsonl')]
  const db = await open(directory, { valueEncoding: 'json' })
  await db.index('email', 'email', { unique: true }).ready
  await db.close()
  const lineOf = (i: number): string => JSON.stringify({ key: `k${i}`, value: { email: `e${i % 1001}` } })
  writeFileSync(file, Array.from({ length: 1002 }, (_, i) => lineOf(i)).join('\n'))
  const { code, stderr } = await run(['import', file, '--dir', directory])
  expect(stderr).toMatch(/users\.jsonl:1001: .*'k0' and 'k1001' .* 'email'.* them\. 1000 entries are stored\./)
  expect(code).toBe(1)
  await using after = await open(directory)
  expect(await after.count()).toBe(1000)
})
