// Pending writes of a transaction, whose keys are stored as latin1 text of their bytes.
import { expect, test } from 'vitest'
import { textOf } from '../../../../../lib/base/key-text.ts'
import { textOfKey } from '../../../../../lib/bytes/codec.ts'
import { PendingWrites } from '../../../../../lib/engine/write/transactions/pending.ts'
import { open } from '../../../../../lib/index.ts'
import { scratch } from '../../../../support/directory.ts'
import { byBytes, failureOf } from '../../../support/databases.ts'

const texts = ['', 'a', 'é', 'z\u007f', 'z\u0080', '\uffee', '😀', 'x'.repeat(300)]

test('the text of a key is the same, whether it is a string or bytes', () => {
  for (const key of texts) expect(textOfKey(key)).toBe(textOf(Buffer.from(key)))
})

test('writes are returned as they were added', () => {
  const writes = new PendingWrites()
  const puts = [
    { type: 'put', value: '', expiresAtMs: 0 },
    { type: 'put', value: Buffer.from('bytes'), expiresAtMs: 0 },
    { type: 'put', value: 'expiring', expiresAtMs: 7 }
  ] as const
  puts.forEach((put, i) => {
    writes.set(`k${i}`, put)
  })
  writes.set('gone', { type: 'del' })
  expect(puts.map((_, i) => writes.get(`k${i}`))).toEqual(puts)
  expect([writes.get('gone'), writes.get('missing')]).toEqual([{ type: 'del' }, undefined])
})

test('a transaction reads, orders and commits keys of any text', async () => {
  await using db = await open(scratch())
  const sorted = [...texts].sort(byBytes)
  await db.transaction(async (tx) => {
    for (const key of texts) tx.put(key, `value of ${key}`)
    expect(await tx.keys().all()).toEqual(sorted)
    expect(await tx.getMany(texts)).toEqual(texts.map((key) => `value of ${key}`))
  })
  expect(await db.keys().all()).toEqual(sorted)
  const lone = await failureOf(() => db.transaction((tx) => tx.put('\ud800', 'v')))
  expect(lone.code).toBe('VARVE_INVALID_ARGUMENT')
  await db.transaction((tx) => {
    for (const key of texts) tx.del(key)
  })
  expect(await db.count()).toBe(0)
})
