// Garbage can be freed in little room, and the errors say how much is missing if even that is not there.
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { noise } from '../../../support/layouts.ts'
import { failureOf } from '../../support/databases.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

beforeAll(useMachineTime)

const ample = 2 ** 30
const options: OpenOptions = {
  memtableBytes: 64 << 10,
  tableBytes: 1 << 20,
  durability: 'os',
  compression: 'none',
  limits: { diskReserveBytes: 128 << 10 }
}
const count = 4000
const keyOf = (i: number): string => `key${1e5 + i}`
const sizeOf = (db: Database): number => db.stats().levels.reduce((sum, { bytes }) => sum + bytes, 0)
const missingIn = ({ message }: Error): number => Number(/Free (\d+) bytes/.exec(message)?.[1])

/** Four tables of a megabyte, which were written while the disk had room. It then has only `freeBytes`. */
async function withLargeTables(freeBytes: number, remove: (db: Database) => Promise<unknown>) {
  const machine = new Machine(1)
  let capacity = ample
  const grow = (bytes: number): void => {
    capacity += bytes
    native.memoryCapacity(machine.fs, capacity)
  }
  grow(0)
  const first = await machine.run(machine.open(options))
  await machine.run(Promise.all(Array.from({ length: count }, (_, i) => first.put(keyOf(i), noise(i, 1000)))))
  await machine.run(first.compact())
  await machine.run(first.close())
  grow(freeBytes - native.diskSpaceNow(machine.fs, '/').freeBytes)
  const db = await machine.run(machine.open(options))
  await machine.run(remove(db))
  await machine.sleep(20_000)
  return { machine, db, grow }
}

const everyFifth = (db: Database) => Promise.all(Array.from({ length: count / 5 }, (_, i) => db.del(keyOf(5 * i))))

test('a covered table is freed where no table could be copied', async () => {
  const { machine, db } = await withLargeTables(300e3, (db) => db.deleteRange({ lt: keyOf(0.4 * count) }))
  expect([db.health, sizeOf(db) < 0.65 * count * 1000]).toEqual(['ok', true])
  await machine.run(db.close())
})

test('scattered deletes are freed in the room for the live entries of one table', async () => {
  const { machine, db } = await withLargeTables(1150e3, everyFifth)
  expect([db.health, sizeOf(db) < 0.85 * count * 1000]).toEqual(['ok', true])
  await machine.run(db.close())
})

test('tables that are too large for the disk are cut, so that puts need not leave room for them', async () => {
  const { machine, db } = await withLargeTables(1300e3, (db) => db.del('none'))
  expect([db.health, db.stats().levels.at(-1)?.tables]).toEqual(['ok', expect.toSatisfy((tables) => tables > 20)])
  await machine.run(db.close())
})

test('without that room, a put says how many bytes to free', async () => {
  const { machine, db, grow } = await withLargeTables(400e3, everyFifth)
  const refusal = await failureOf(() => machine.run(db.put('new', '1')))
  expect(refusal.code).toBe('VARVE_DISK_FULL')
  grow(missingIn(refusal))
  await machine.sleep(20_000)
  await machine.run(db.put('new', '1'))
  await machine.run(db.close())
})

test('so does compact()', async () => {
  const { machine, db, grow } = await withLargeTables(400e3, everyFifth)
  const refusal = await failureOf(() => machine.run(db.compact()))
  expect(refusal.code).toBe('VARVE_DISK_FULL')
  grow(missingIn(refusal))
  await machine.run(db.compact())
  expect(db.stats().levels.filter(({ tables }) => tables > 0)).toHaveLength(1)
  expect(await machine.run(db.count())).toBe(0.8 * count)
  await machine.run(db.close())
})

test('a rewrite that has not fitted is not repeated until there is more room', async () => {
  const { machine, db, grow } = await withLargeTables(ample / 2, async () => {})
  const errors: string[] = []
  db.on('background-error', ({ error }) => errors.push(error.message))
  await machine.run(everyFifth(db).then(() => db.flush()))
  const size = sizeOf(db)
  await machine.sleep(2500)
  // Another program takes the space after the last measurement.
  grow(500e3 - native.diskSpaceNow(machine.fs, '/').freeBytes)
  await machine.sleep(60_000)
  expect([errors.length, sizeOf(db)]).toEqual([1, size])
  grow(ample / 2)
  await machine.sleep(20_000)
  expect([db.health, sizeOf(db) < 0.85 * size]).toEqual(['ok', true])
  await machine.run(db.close())
})

test('without a reserve, compact() does not go by the free space of an earlier shortage', async () => {
  const machine = new Machine(1)
  native.memoryCapacity(machine.fs, 2 << 20)
  const events = { 'background-error': () => {} }
  const db = await machine.run(machine.open({ ...options, limits: { diskReserveBytes: 0 }, events }))
  const fill = async (): Promise<never> => {
    for (let i = 0; ; i++) await db.put(keyOf((i * 7919) % count), noise(i, 1000))
  }
  expect((await failureOf(() => machine.run(fill()))).code).toBe('VARVE_DISK_FULL')
  native.memoryCapacity(machine.fs, (2 << 20) + 300e3)
  await machine.run(db.resume())
  native.memoryCapacity(machine.fs, ample)
  await machine.run(db.compact())
  expect(db.stats().levels.filter(({ tables }) => tables > 0)).toHaveLength(1)
  await machine.run(db.close())
})

test('without a reserve, a rewrite that has filled the disk is not repeated', async () => {
  const machine = new Machine(1)
  native.memoryCapacity(machine.fs, ample)
  let stalls = 0
  const events = { 'background-error': () => {}, stall: () => void stalls++ }
  const db = await machine.run(machine.open({ ...options, limits: { diskReserveBytes: 0 }, events }))
  await machine.run(Promise.all(Array.from({ length: count }, (_, i) => db.put(keyOf(i), noise(i, 1000)))))
  await machine.run(db.compact())
  await machine.run(Promise.all(Array.from({ length: count / 4 }, (_, i) => db.del(keyOf(4 * i)))))
  await machine.run(db.flush())
  native.memoryCapacity(machine.fs, ample - native.diskSpaceNow(machine.fs, '/').freeBytes + 400e3)
  await machine.sleep(600_000)
  const early = stalls
  await machine.sleep(3_600_000)
  expect([early > 0, stalls - early]).toEqual([true, 0])
  await machine.run(db.put('key', 'value'))
  await machine.run(db.close())
})
