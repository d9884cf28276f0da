// Long values and batches of a shared database, which are copied in slices and applied by threads.
import { expect, test, vi } from 'vitest'
import { Batch } from '../../../lib/bytes/batch.ts'
import { open } from '../../../lib/index.ts'
import { Mirror } from '../../../lib/sharing/processes/mirror.ts'
import { atEnd } from '../../support/cleanup.ts'
import { pair } from '../support/sharers.ts'

const asBytes = { valueEncoding: 'buffer' } as const
const longOf = (pattern: string): Buffer => Buffer.alloc(1_500_001, pattern)

test('long puts keep their bytes, expiry and order, and only the caller copies one at once', async () => {
  const { owner, db } = await pair()
  const put = vi.spyOn(Batch.prototype, 'put')
  atEnd(() => put.mockRestore())
  const value = longOf('first')
  await Promise.all([
    db.put('a', 'before'),
    db.put('a', value, { ...asBytes, ttl: 3_600_000 }),
    db.put('b', value.fill('overwritten'), asBytes),
    db.put('b', 'after'),
    db.space('new').put('c', value.fill('third'), asBytes),
    value.fill(0)
  ])
  expect(put.mock.calls.filter(([, , { length }]) => length === value.length).length).toBe(3)
  const check = async (reader: typeof db): Promise<void> => {
    expect(reader.getSync('a', asBytes)?.equals(longOf('first'))).toBe(true)
    expect(reader.space('new').getSync('c', asBytes)?.equals(longOf('third'))).toBe(true)
    expect(await reader.ttl('a')).toBeLessThanOrEqual(3_600_000)
    expect(reader.getSync('b')).toBe('after')
    await reader.close()
  }
  await check(db)
  await check(owner)
  await check(await open(db.path))
})

test.each(['before', 'during', 'after'])('a read sees a long record %s the work of its thread', async (when) => {
  const { owner, db } = await pair()
  await db.close()
  expect(owner.getSync('long')).toBeUndefined()
  const { prepareStep } = Mirror.prototype
  const seen = new Promise((resolve) => {
    const read = () => resolve([owner.getSync('long')?.length, owner.space('new').getSync('short')])
    const spy = vi.spyOn(Mirror.prototype, 'prepareStep').mockImplementation(function (this: Mirror) {
      if (when === 'before') read()
      const prepared = prepareStep.call(this)
      if (when === 'during' && prepared !== undefined) read()
      return prepared?.then(read)
    })
    atEnd(() => spy.mockRestore())
  })
  await owner.batch([
    { type: 'put', key: 'long', value: 'v'.repeat(1_500_000) },
    { type: 'put', key: 'short', value: 'v', space: owner.space('new') }
  ])
  expect(await seen).toEqual([1_500_000, 'v'])
  await owner.put('next', 'v')
  expect(await owner.keys().all()).toEqual(['long', 'next'])
})
