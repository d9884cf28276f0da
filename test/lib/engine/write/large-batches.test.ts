// Large batches are applied on a thread, and later calls see them in order.
import { describe, expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { running } from '../../support/running.ts'

const many = Array.from({ length: 5000 }, (_, i) => ({ type: 'put' as const, key: `m${i}`, value: `v${i}` }))
const long = Array.from({ length: 40 }, (_, i) => ({ type: 'put' as const, key: `m${i}`, value: 'x'.repeat(10_000) }))

test('opening a snapshot or iterator does not move a large batch to the event loop', async () => {
  const { machine, db } = await running({})
  const written = db.batch(many)
  const snapshot = db.snapshot()
  const keys = db.keys()
  const late = db.put('late', 'v')
  expect(db.stats().log.lastSequence).toBe(0)
  expect(snapshot.sequence).toBe(many.length)
  expect((await machine.run(keys.all())).length).toBe(many.length)
  expect(await machine.run(db.count({ snapshot }))).toBe(many.length)
  expect(await machine.run(db.count())).toBe(many.length + 1)
  await machine.run(Promise.all([written, late]))
  snapshot.close()
  await machine.run(db.close())
})

test('memtables and log segments are replaced between concurrent large batches', async () => {
  await using db = await open(scratch(), { memtableBytes: 64 << 10, durability: 'os' })
  const written = []
  for (let i = 0; i < 30; i++) {
    written.push(db.batch(many))
    if (i % 3 === 0) written.push(db.put(`k${i}`, 'v'))
  }
  await Promise.all(written)
  await db.flush()
  const { background, writes } = db.stats()
  expect(writes.records).toBeGreaterThan(4)
  // One flush writes all frozen memtables.
  expect(background.flushes).toBeGreaterThan(1)
  expect(await db.count()).toBe(many.length + 10)
})

test('a transaction of many writes', async () => {
  await using db = await open(scratch())
  const space = db.space('another')
  await db.transaction(async (tx) => {
    tx.deleteRange({ gte: '' })
    for (const { key, value } of many) tx.put(key, value)
    tx.space(space).put('k', 'v')
  })
  expect([await db.count(), await space.get('k'), db.spaces()]).toEqual([many.length, 'v', ['another']])
  const snapshot = db.snapshot()
  const failed = db.transaction(async (tx) => {
    for (const { key } of many) tx.del(key)
    throw new Error('not now')
  })
  await expect(failed).rejects.toThrow('not now')
  await db.transaction((tx) => {
    for (const { key } of many) tx.del(key)
  })
  expect([await db.count(), await db.count({ snapshot })]).toEqual([0, many.length])
  snapshot.close()
})

describe.each([
  { name: 'more than 1000 operations', batch: many },
  { name: 'more than 256 KiB', batch: long }
])('$name', ({ batch }) => {
  const last = batch.at(-1) as (typeof many)[number]

  test.each(['interval', 'sync', 'os'] as const)('get (%s)', async (durability) => {
    await using db = await open(scratch(), { durability })
    const written = db.batch(batch)
    expect(await db.get(last.key)).toBe(last.value)
    await written
  })

  test('getSync', async () => {
    await using db = await open(scratch())
    const written = db.batch(batch)
    expect(db.getSync(last.key)).toBe(last.value)
    await written
  })

  test('has, getMany', async () => {
    await using db = await open(scratch())
    void db.batch(batch)
    expect(await db.has(last.key)).toBe(true)
    void db.batch(batch.map(({ key }) => ({ type: 'del', key })))
    expect(await db.getMany([last.key])).toEqual([undefined])
  })

  test('an iterator, awaited', async () => {
    await using db = await open(scratch())
    void db.batch(batch)
    expect((await db.keys().all()).length).toBe(batch.length)
  })

  test('an iterator, synchronous', async () => {
    await using db = await open(scratch())
    void db.batch(batch)
    expect([...db.keys()].length).toBe(batch.length)
  })

  test('an iterator, by seek', async () => {
    await using db = await open(scratch())
    void db.batch(batch)
    const iterator = db.iterator()
    iterator.seek(last.key)
    expect(await iterator.next()).toEqual([last.key, last.value])
    await iterator.close()
  })

  test('an iterator does not see what was written after it', async () => {
    await using db = await open(scratch())
    const first = db.batch(batch)
    const iterator = db.keys()
    void db.put('zz', 'later')
    expect((await iterator.all()).length).toBe(batch.length)
    await first
  })

  test('a snapshot', async () => {
    await using db = await open(scratch())
    void db.batch(batch)
    const snapshot = db.snapshot()
    void db.del(last.key)
    expect(await db.get(last.key, { snapshot })).toBe(last.value)
    expect(await db.get(last.key)).toBeUndefined()
  })

  test('small writes wait behind it', async () => {
    await using db = await open(scratch())
    const all = [db.batch(batch), db.put(last.key, 'after'), db.batch([{ type: 'del', key: 'm0' }])]
    expect(await db.getMany([last.key, 'm0', 'm1'])).toEqual(['after', undefined, batch[1]?.value])
    await Promise.all(all)
    expect(await db.get(last.key)).toBe('after')
  })

  test('flush and close wait for it', async () => {
    const path = scratch()
    const db = await open(path, { memtableBytes: 16 << 10, tableBytes: 32 << 10 })
    void db.batch(batch)
    await db.flush()
    expect(await db.get(last.key)).toBe(last.value)
    void db.batch(batch.map(({ key }) => ({ type: 'put', key, value: 'again' })))
    await db.close()
    await using again = await open(path)
    expect(new Set(await again.values().all())).toEqual(new Set(['again']))
  })
})
