// An import into a directory bypasses the log, also with collections that it has to read while it builds them.
import { expect, test } from 'vitest'
import { open, verify } from '../../../../lib/index.ts'
import { DirectoryTarget } from '../../../../server/transfer/import/targets/directory.ts'
import { scratch } from '../../../support/directory.ts'

/** The members are long, so that few of them exceed what the import keeps in memory. */
const [size, partSize] = [14_000, 500]
const memberOf = (i: number): Buffer => Buffer.from(String(i).padEnd(400))

test.each([
  ['in order', true, (i: number) => i],
  ['out of order', false, (i: number) => (i % partSize === 0 ? size - partSize - i : i)]
])('a large sorted set whose members come %s', async (_, isChecked, scoreOf) => {
  const path = scratch()
  const db = await open(path, { keyEncoding: 'buffer', valueEncoding: 'buffer', memtableBytes: 1 << 20 })
  await db.put(Buffer.from('expired'), Buffer.from('old'))
  const target = new DirectoryTarget(db, {})
  target.send({ line: 0, key: 'expired', value: 'new', expiresAt: 1 })
  target.send({ line: 0, key: 'string', value: 'value', space: 'other' })
  for (let offset = 0; offset < size; offset += partSize) {
    const scores = Array.from({ length: partSize }, (_, i) => scoreOf(offset + i))
    const elements = scores.map((score) => ({ member: memberOf(score), score }))
    await target.room()
    target.send({ line: offset, key: 'z', value: '', part: { type: 'zset', offset, size, elements }, isChecked })
  }
  await target.drain()
  expect([target.failure, target.stored]).toEqual([undefined, 3])
  if (isChecked) expect(db.stats().writes.records).toBe(3)
  for (const i of [0, 501, size - 1]) expect(await db.sortedSet(Buffer.from('z')).rank(String(memberOf(i)))).toBe(i)
  expect([await db.has(Buffer.from('expired')), await db.space('other').count()]).toEqual([false, 1])
  await db.close()
  expect((await verify(path)).ok).toBe(true)
})
