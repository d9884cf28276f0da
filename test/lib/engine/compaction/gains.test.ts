// Work that only reclaims space writes in proportion to what it frees.
import { beforeAll, expect, test } from 'vitest'
import type { Database } from '../../../../lib/database/database.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { machineTime, useMachineTime } from '../../support/machine.ts'
import { type Running, running } from '../../support/running.ts'

beforeAll(useMachineTime)

const options: OpenOptions = { memtableBytes: 256 << 10, tableBytes: 128 << 10, durability: 'os', compression: 'none' }
const [devices, readings] = [128, 16]
const value = 'v'.repeat(1000)
const keyOf = (device: number, time: number): string => `${1000 + device}:${1000 + time}`
const times = (count: number, write: (i: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, i) => write(i)))
const sizeOf = (db: Database): number =>
  db.stats().levels.reduce((sum, { bytes }) => sum + bytes, db.stats().values.bytes)
const writtenBy = (db: Database): number => db.stats().background.compactionBytesWritten

async function filled(more: OpenOptions = {}): Promise<Running> {
  const one = await running({ ...options, ...more })
  const { machine, db } = one
  await machine.run(times(devices * readings, (i) => db.put(keyOf(Math.floor(i / readings), i % readings), value)))
  await machine.run(db.compact())
  return one
}

/** Flushes, lets the database be idle, and returns the share of the files that this has freed. */
async function freedInProportion({ machine, db, sleep }: Running): Promise<number> {
  await machine.run(db.flush())
  const [size, written] = [sizeOf(db), writtenBy(db)]
  await sleep(20_000)
  expect(writtenBy(db) - written).toBeLessThanOrEqual(8 * (size - sizeOf(db)))
  return 1 - sizeOf(db) / size
}

const removals = {
  ranges: (db: Database, end: number) => times(devices, (i) => db.deleteRange({ gte: keyOf(i, 0), lt: keyOf(i, end) })),
  keys: (db: Database, end: number) => times(devices * end, (i) => db.del(keyOf(i % devices, Math.floor(i / devices))))
}

test.each([
  { by: 'ranges', more: {} },
  { by: 'keys', more: {} },
  { by: 'ranges', more: { memtableBytes: 64 << 10 } },
  { by: 'keys', more: { memtableBytes: 64 << 10 } }
] as const)('thinly spread deletes of $by wait until they add up, with $more', async ({ by, more }) => {
  const one = await filled(more)
  const { machine, db } = one
  await machine.run(removals[by](db, 1))
  expect(await freedInProportion(one)).toBeLessThan(0.05)
  expect(machineTime().timerCount).toBe(0)
  await machine.run(removals[by](db, 4))
  expect(await freedInProportion(one)).toBeGreaterThan(0.2)
  expect(await machine.run(db.count())).toBe(devices * (readings - 4))
  await machine.run(db.close())
})

test('the close of a short run rewrites nothing for a few deletes, and frees many', async () => {
  const { machine, db: first } = await filled()
  await machine.run(first.close())
  const dataBytes = devices * readings * value.length
  const mergesOf = async (end: number) => {
    const shares = { written: 0, freed: 0 }
    const compaction = ({ bytesRead, bytesWritten }: { bytesRead: number; bytesWritten: number }): void => {
      shares.written += bytesWritten / dataBytes
      shares.freed += (bytesRead - bytesWritten) / dataBytes
    }
    const db = await machine.run(machine.open({ ...options, events: { compaction } }))
    await machine.run(removals.ranges(db, end))
    await machine.run(db.flush())
    await machine.run(db.close())
    return shares
  }
  expect(await mergesOf(1)).toEqual({ written: 0, freed: 0 })
  expect(await mergesOf(4)).toEqual({ written: expect.closeTo(3 / 4, 1), freed: expect.closeTo(1 / 4, 1) })
})

test('expired entries on level 0 are freed without a rewrite of the level below', async () => {
  const one = await filled()
  const { machine, db } = one
  await machine.run(times(devices, (i) => db.put(keyOf(i, 0), value.slice(600), { ttl: 10_000 })))
  expect(await freedInProportion(one)).toBeGreaterThan(0.015)
  expect(await machine.run(db.count())).toBe(devices * (readings - 1))
  await machine.run(db.close())
})

test('many tiny expired entries do not cause a rewrite of the large ones between them', async () => {
  const one = await filled()
  const { machine, db } = one
  await machine.run(times(devices * 24, (i) => db.put(keyOf(i % devices, readings + i), '', { ttl: 10_000 })))
  await machine.run(db.compact())
  await freedInProportion(one)
  await machine.run(db.close())
})

test('a closed snapshot that has kept a few versions causes no rewrite', async () => {
  const one = await filled()
  const { machine, db } = one
  const snapshot = db.snapshot()
  await machine.run(times(devices / 4, (i) => db.put(keyOf(4 * i, 0), value)))
  await machine.run(db.compact())
  snapshot.close()
  await freedInProportion(one)
  await machine.run(db.close())
})

test('value files with a tenth of garbage stay', async () => {
  const { machine, db, sleep } = await filled({ largeValueBytes: 512 })
  const { collections } = db.stats().background
  await machine.run(times(205, (i) => db.del(keyOf(Math.floor((10 * i) / readings), (10 * i) % readings))))
  await machine.run(db.flush())
  await sleep(20_000)
  expect(db.stats().values.garbageBytes).toBeGreaterThan(200_000)
  expect(db.stats().background.collections).toBe(collections)
  await machine.run(db.close())
})

test('a memtable is flushed when its entries have expired, and not before', async () => {
  const { machine, db, sleep } = await running(options)
  await machine.run(times(devices, (i) => db.put(keyOf(i, 0), value, { ttl: i === 0 ? 1000 : 30_000 })))
  await sleep(20_000)
  expect(db.stats().background.flushes).toBe(0)
  await sleep(20_000)
  expect(db.stats().background.flushes).toBeGreaterThan(0)
  expect(sizeOf(db)).toBe(0)
  await machine.run(db.close())
})
