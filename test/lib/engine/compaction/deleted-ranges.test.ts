// The tables under a range tombstone go while the writes continue, unless a reader or a crash could still need them.
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { VarveError } from '../../../../lib/base/errors.ts'
import { Database } from '../../../../lib/database/database.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { filesOf, useMachineTime } from '../../support/machine.ts'
import { running } from '../../support/running.ts'

beforeAll(useMachineTime)

const options: OpenOptions = { memtableBytes: 64 << 10, tableBytes: 64 << 10, durability: 'os', compression: 'none' }
const count = 2000
const value = 'v'.repeat(1000)
const dataBytes = count * value.length
const keyOf = (i: number): string => `key${1e5 + i}`

/** No time passes in these tests, so the database is never idle. */
async function filled(more: OpenOptions = {}) {
  const merges: { bytesRead: number; bytesWritten: number }[] = []
  const { machine, db } = await running({ ...options, ...more })
  const putRange = (from: number, to: number) =>
    machine.run(Promise.all(Array.from({ length: to - from }, (_, i) => db.put(keyOf(from + i), value))))
  await putRange(0, count)
  await machine.run(db.compact())
  db.on('compaction', (merge) => merges.push(merge))
  const sum = (field: 'bytesRead' | 'bytesWritten'): number => merges.reduce((all, merge) => all + merge[field], 0)
  /** Flushes a write, and returns the size of the files of tables as a share of the data. */
  const settle = async (): Promise<number> => {
    await machine.run(db.put('zz', ''))
    await machine.run(db.flush().then(() => db.drain()))
    const files = [...(await filesOf(machine))].filter(([name]) => name.endsWith('.sst'))
    return files.reduce((bytes, [, { length }]) => bytes + length, 0) / dataBytes
  }
  const removeHalf = () => machine.run(db.deleteRange({ lt: keyOf(count / 2) }))
  return { machine, db, putRange, sum, settle, removeHalf }
}

test('covered tables are dropped without being read', async () => {
  const { machine, db, sum, settle, removeHalf } = await filled()
  await removeHalf()
  expect(await settle()).toBeLessThan(0.6)
  expect(sum('bytesRead')).toBeLessThan(0.05 * dataBytes)
  expect(await machine.run(db.count())).toBe(count / 2 + 1)
  await machine.run(db.close())
  expect(await machine.run(machine.verify())).toMatchObject({ ok: true })
})

test('several tombstones cover a table together', async () => {
  const { machine, db, sum, settle } = await filled()
  for (let i = 0; i < count / 2; i += 10) void db.deleteRange({ gte: keyOf(i), lt: keyOf(i + 10) })
  expect(await settle()).toBeLessThan(0.6)
  expect(sum('bytesRead')).toBeLessThan(0.05 * dataBytes)
  await machine.run(db.close())
})

test('the large values of deleted entries count as garbage', async () => {
  const { machine, db, sum, settle, removeHalf } = await filled({ largeValueBytes: 512, tableBytes: 32 << 10 })
  await removeHalf()
  expect(await settle()).toBeLessThan(0.65)
  expect(sum('bytesWritten')).toBeLessThan(0.6 * dataBytes)
  expect(await machine.run(db.get(keyOf(count / 2)))).toBe(value)
  await machine.run(db.close())
  expect(await machine.run(machine.verify())).toMatchObject({ ok: true })
})

test('a tombstone that a crash can lose frees nothing', async () => {
  const { machine, db, sum, removeHalf } = await filled()
  await removeHalf()
  await machine.run(db.drain())
  native.memoryCrash(machine.fs, 0)
  await machine.run(db.close().catch(() => undefined))
  const again = await machine.run(machine.open(options))
  expect([sum('bytesRead'), await machine.run(again.count())]).toEqual([0, count])
  await machine.run(again.close())
})

test('a snapshot keeps the tables that it sees, but not those that were written and deleted after it', async () => {
  const { machine, db, putRange, settle } = await filled()
  const snapshot = db.snapshot()
  await putRange(count, 2 * count)
  expect(await settle()).toBeGreaterThan(2)
  await machine.run(db.clear())
  expect(await settle()).toBeLessThan(1.2)
  expect(await machine.run(db.count({ snapshot }))).toBe(count)
  snapshot.close()
  expect(await settle()).toBeLessThan(0.05)
  await machine.run(db.close())
})

test('entries that are written after the tombstone stay', async () => {
  const { machine, db, putRange, settle, removeHalf } = await filled()
  await removeHalf()
  await putRange(0, count / 4)
  expect(await settle()).toBeLessThan(0.9)
  expect(await machine.run(db.count())).toBe((3 * count) / 4 + 1)
  await machine.run(db.close())
})

test('the files of dropped tables stay for a copy that has pinned them', async () => {
  const { machine, db, settle, removeHalf } = await filled()
  const pin = Database.componentsOf(db).tree.pins.pinForCopy()
  await removeHalf()
  expect(await settle()).toBeGreaterThan(1)
  pin.unpin()
  expect(await settle()).toBeLessThan(0.6)
  await machine.run(db.close())
})

test('a log that deletes a little at a time waits until a table is nearly all garbage', async () => {
  const { machine, db, sum, settle } = await filled()
  for (let i = 4; i < count / 4; i += 4) {
    void db.deleteRange({ lt: keyOf(i) })
    await machine.run(db.flush().then(() => db.drain()))
  }
  expect(await settle()).toBeLessThan(0.85)
  expect(sum('bytesWritten')).toBeLessThan(dataBytes)
  await machine.run(db.close())
})

test('a damaged value file keeps only the tables that refer to it', async () => {
  const { machine, db, settle } = await filled({ largeValueBytes: 2000 })
  const large = Array.from({ length: 400 }, (_, i) => db.put(`a${'x'.repeat(200)}${i}`, value.repeat(3)))
  await machine.run(Promise.all(large).then(() => db.compact()))
  const { version, aside, busy } = Database.componentsOf(db).tree
  const before = await settle()
  for (const { number } of version.levels.at(-1) ?? []) {
    aside.set(number, new VarveError('VARVE_CORRUPTION', 'The file is damaged.'))
    busy.add(number)
  }
  const referring = version.levels.flat().filter(({ referredBytes }) => referredBytes !== undefined)
  await machine.run(db.deleteRange({ lt: keyOf(count / 2) }))
  expect(await settle()).toBeLessThan(before - 0.4)
  expect(Database.componentsOf(db).tree.version.levels.flat()).toEqual(expect.arrayContaining(referring))
  await machine.run(db.close())
})

test('a program that waits in drain() does not count as idle', async () => {
  const { machine, db, sum } = await filled()
  await machine.run(Promise.all(Array.from({ length: count / 4 }, (_, i) => db.del(keyOf(4 * i)))))
  await machine.run(db.flush())
  const { scheduler } = Database.componentsOf(db)
  let writtenAtEnd: number | undefined
  let endSlowMerge = (): void => {}
  void scheduler.exclusively(() => new Promise((resolve) => (endSlowMerge = resolve)))
  const drained = db.drain().then(() => (writtenAtEnd = sum('bytesWritten')))
  await machine.sleep(10_000)
  endSlowMerge()
  await machine.run(drained)
  await machine.sleep(10_000)
  expect([writtenAtEnd, sum('bytesWritten') > 0]).toEqual([0, true])
  await machine.run(db.close())
})
