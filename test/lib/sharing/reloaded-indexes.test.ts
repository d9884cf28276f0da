// Hot reloads that declare other indexes by function than the opens that they leave behind.
import { expect, onTestFinished, test } from 'vitest'
import { type Database, type OpenOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { openRelease } from '../support/releases.ts'
import { codeOf } from '../support/sharers.ts'

const unique = { unique: true }
const lower = (value: string): string => value.toLowerCase()
const upper = (value: string): string => value.toUpperCase()
const calling = (helper: typeof lower) => (value: string) => helper(value)

async function reload(path: string, options: Pick<OpenOptions, 'blockCacheBytes'> = {}): Promise<Database> {
  const db = await open(path, { shared: true, ...options })
  onTestFinished(() => db.close())
  return db
}

test.each<Record<string, typeof lower>[]>([
  [{ mail: lower }, { email: lower }, { address: lower }, { mail: lower }],
  [{ a: lower, b: lower }, { a: upper }, {}, { a: lower, c: upper }, { b: upper }],
  [{ mail: calling(lower) }, { mail: calling(upper) }, { mail: calling(lower) }, { email: calling(upper) }]
])('each reload finds all entries by its indexes, and refuses duplicates (%#)', async (...versions) => {
  const path = scratch()
  for (const [n, functions] of versions.entries()) {
    const db = await reload(path, n === 1 ? { blockCacheBytes: 1 << 20 } : {})
    const indexes = Object.entries(functions).map(([name, keyOf]) => ({ index: db.index(name, keyOf, unique), keyOf }))
    await db.put(`user${n}`, `Ada${n}`)
    for (const { index, keyOf } of indexes) {
      expect([await index.get(keyOf('Ada0')), await index.get(keyOf(`Ada${n}`))]).toEqual(['Ada0', `Ada${n}`])
      expect(await index.verify()).toMatchObject({ ok: true, entries: n + 1 })
      expect(await codeOf(() => db.put('eve', 'ADA0'))).toBe('VARVE_DUPLICATE_KEY')
    }
  }
})

test('the indexes of the remaining opens outlast the owner', async () => {
  const first = await reload(scratch())
  await first.index('a', lower).ready
  const [second, third] = [await reload(first.path), await reload(first.path)]
  const [b, c] = [second.index('b', lower), third.index('c', upper)]
  await Promise.all([b.ready, c.ready, first.put('1', 'Ada')])
  await first.close()
  await second.put('2', 'Bo')
  expect([await b.get('bo'), await c.get('BO'), await c.get('ADA')]).toEqual(['Bo', 'Bo', 'Ada'])
})

test('a reload takes over from another process that has only the former index', async () => {
  await using worker = await openRelease<string>(scratch(), { valueEncoding: 'utf8' })
  const former = worker.index('mail', lower)
  await former.ready
  await (await reload(worker.path)).index('mail', lower).ready
  const renamed = (await reload(worker.path)).index('email', lower)
  await renamed.ready
  await worker.put('1', 'Ada')
  expect([await renamed.get('ada'), await former.get('ada')]).toEqual(['Ada', 'Ada'])
})

test('a reload that only reads gets its changed index', async () => {
  const first = await reload(scratch())
  first.index('mail', lower, unique)
  await first.put('1', 'Ada')
  expect(await (await reload(first.path)).index('mail', upper, unique).get('ADA')).toBe('Ada')
})

test('dropIndex ends an index that the code has lost', async () => {
  const first = await reload(scratch())
  first.index('mail', lower, unique)
  await first.put('1', 'Ada')
  const db = await reload(first.path)
  expect(await codeOf(() => db.put('2', 'ADA'))).toBe('VARVE_DUPLICATE_KEY')
  await db.dropIndex('mail')
  await db.put('2', 'ADA')
  expect([db.indexes(), await db.count()]).toEqual([[], 2])
})

test('an earlier open does not read the keys of a later closure, and gets its index back', async () => {
  const first = await reload(scratch())
  const index = first.index('mail', calling(lower), unique)
  await first.put('1', 'Ada')
  const db = await reload(first.path)
  await db.index('mail', calling(upper), unique).ready
  await expect(index.get('ada')).rejects.toThrow('other keys')
  await db.close()
  expect(await index.get('ada')).toBe('Ada')
})
