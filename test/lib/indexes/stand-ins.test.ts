// Strings that an index cannot store as they are. model.test.ts has the queries.
import { expect, test } from 'vitest'
import { buildStateIn } from '../../../lib/indexes/model/catalog.ts'
import { termOf } from '../../../lib/indexes/model/spans.ts'
import { flagOf, storableKeyOf } from '../../../lib/indexes/model/stand-ins.ts'
import { failureOf } from '../support/databases.ts'
import { openAs } from '../support/modes.ts'

const long = 'x'.repeat(70_000)

test('stand-ins and flags are a storage format', () => {
  expect(storableKeyOf(['a\ud83c', 1], 100)).toEqual(['a\ufffd\u{10f83c}', 1])
  expect(String(storableKeyOf(long, 65_535)).slice(1_020)).toBe('xxxx\ufffd\u{10f7ff}l1AYvsiPc54DcdypXqAsLR')
  expect(Buffer.from(flagOf('key', new Set([termOf('a')])), 'latin1').toString('hex')).toBe(
    'ff40594278477a583342614a625f6d554d6947686768694a00'
  )
  expect(storableKeyOf(long.slice(0, 65_533), 65_535)).toHaveLength(65_533)
})

test('a unique index tells such strings apart, and refuses only those that it cannot', async () => {
  const { db } = await openAs('the owner')
  const index = db.index('title', 'title', { unique: true })
  const huge = (middle: string): string => `${'x'.repeat(200_000)}${middle}${'x'.repeat(200_000)}`
  const titles = ['a\ud83c', 'a\ud83d', 'a\ufffd', `${long}a`, `${long}b`, huge('a')]
  for (const [i, title] of titles.entries()) await db.put(`k${i}`, { title })
  for (const title of [...titles, huge('b'), 'a\ufffd\u{10f83c}'])
    expect((await failureOf(() => db.put('twin', { title }))).code).toBe('VARVE_DUPLICATE_KEY')
  for (const title of titles) expect(await index.get(title)).toEqual({ title })
  for (const title of [huge('b'), 'a\ufffd\u{10f83c}', long]) expect(await index.get(title)).toBeUndefined()
  await db.clear({ gte: 'k' })
  expect(await index.verify()).toEqual({ ok: true, entries: 0, missing: 0, extra: 0 })
})

test('long fields of hashes are found, as text and as bytes', async () => {
  const { db } = await openAs('the owner')
  const hashes = db.space('hashes', { valueEncoding: 'buffer' })
  const index = hashes.index('f', 'f', { hashes: true })
  const bytes = Buffer.alloc(70_000, 0xff)
  await hashes.hash('text').set('f', Buffer.from(long))
  await hashes.hash('bytes').set('f', bytes)
  const counts = [{ eq: long }, { prefix: 'xx' }, { eq: bytes }, { gt: bytes }, { eq: bytes.subarray(1) }]
  expect(await Promise.all(counts.map((range) => index.count(range)))).toEqual([1, 1, 1, 0, 0])
})

test('a build that an earlier release has given up for such a string begins again', () => {
  const stateWith = (refusal: string) => {
    const value = Buffer.from(JSON.stringify({ next: 'z', done: 1, refusal, failure: refusal }))
    return buildStateIn({ get: () => ({ value }) } as never, 0, 5)
  }
  expect(stateWith("A key has a lone surrogate, which utf8 cannot hold. The index 'a' cannot take")).toBeUndefined()
  expect(stateWith('An index key and the key of its entry are limited to 65535 bytes together.')).toBeUndefined()
  expect(stateWith('An index key has too many columns, or the key of its entry is too long')).toBeDefined()
})
