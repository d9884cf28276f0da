// Idle maintenance reclaims space while nothing is being written, and does no work when there is nothing to reclaim.
import { beforeAll, expect, test, vi } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import { IdleMaintenance } from '../../../../lib/engine/compaction/idle-maintenance.ts'
import { Scheduler } from '../../../../lib/engine/compaction/scheduler.ts'
import { LsmTree } from '../../../../lib/engine/tree/lsm-tree.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { filesOf, type Machine, machineTime, useMachineTime } from '../../support/machine.ts'
import { type Running, running } from '../../support/running.ts'

beforeAll(useMachineTime)

const options: OpenOptions = { memtableBytes: 64 << 10, tableBytes: 64 << 10, durability: 'os', compression: 'none' }
const keys = 2000
const valueBytes = 100
const keyOf = (i: number): string => `key${String(i).padStart(6, '0')}`
const textOf = (round: number, i: number): string => `${round}.${i}.`.padEnd(valueBytes, 'v')
const liveBytes = keys * (keyOf(0).length + valueBytes)

async function writeAll({ machine, db }: Running, round: number, ttl?: number): Promise<void> {
  const written: Promise<void>[] = []
  for (let i = 0; i < keys; i++)
    written.push(db.put(keyOf((i * 7919) % keys), textOf(round, i), ttl === undefined ? {} : { ttl }))
  await machine.run(Promise.all(written))
}

async function tableBytes(machine: Machine): Promise<number> {
  let bytes = 0
  for (const [name, content] of await filesOf(machine)) if (name.endsWith('.sst')) bytes += content.length
  return bytes
}

async function checkRound({ machine, db }: Running, round: number): Promise<void> {
  const entries = await machine.run(db.iterator().all())
  expect(entries.length).toBe(keys)
  for (const [, value] of entries) expect(value.startsWith(`${round}.`)).toBe(true)
}

const amplification = (db: Database): number => db.stats().writes.amplification

test('the space of versions that only a closed snapshot kept is reclaimed', async () => {
  const old: unknown[] = []
  const events = { 'snapshot-old': (event: unknown) => old.push(event) }
  const one = await running({ ...options, limits: { snapshotAgeMaxMs: 5000 }, events })
  const { machine, db, sleep } = one
  await writeAll(one, 1)
  const snapshot = db.snapshot()
  const iterator = db.iterator({ snapshot })
  for (let round = 2; round < 6; round++) await writeAll(one, round)
  await sleep(20_000)
  expect(await tableBytes(machine)).toBeGreaterThan(1.7 * liveBytes)
  expect(db.stats()).toMatchObject({ snapshots: { count: 1 }, iterators: { count: 1 } })
  expect(db.stats().snapshots.oldestAgeMs).toBeGreaterThanOrEqual(20_000)
  expect(old).toMatchObject([{ kind: 'snapshot' }, { kind: 'iterator' }])
  snapshot.close()
  await sleep(20_000)
  // The open iterator still reads at the sequence of the snapshot.
  expect(await tableBytes(machine)).toBeGreaterThan(1.7 * liveBytes)
  expect((await machine.run(iterator.next()))?.[1].startsWith('1.')).toBe(true)
  await iterator.close()
  await sleep(10_000)
  expect(await tableBytes(machine)).toBeLessThan(1.3 * liveBytes)
  await checkRound(one, 5)
  await machine.run(db.close())
})

test('the space of overwritten entries is reclaimed', async () => {
  const one = await running({ ...options, memtableBytes: 256 << 10 })
  const { machine, db, sleep } = one
  for (let round = 1; round < 4; round++) {
    await writeAll(one, round)
    await machine.run(db.flush())
  }
  expect(await tableBytes(machine)).toBeGreaterThan(2.5 * liveBytes)
  await sleep(10_000)
  expect(await tableBytes(machine)).toBeLessThan(1.3 * liveBytes)
  await checkRound(one, 3)
  await machine.run(db.close())
})

test.each([1, 3])('the space of expired entries is reclaimed completely (%i rounds)', async (rounds) => {
  const one = await running(options)
  const { machine, db, sleep } = one
  for (let round = 1; round <= rounds; round++) await writeAll(one, round, 20_000)
  await sleep(15_000)
  expect((await machine.run(db.keys().all())).length).toBe(keys)
  expect(await tableBytes(machine)).toBeGreaterThan(0.8 * liveBytes)
  await sleep(75_000)
  expect(await machine.run(db.keys().all())).toEqual([])
  expect(await tableBytes(machine)).toBeLessThan(10_000)
  const { emptyRecords } = db.stats().upkeep
  expect(emptyRecords).toBeGreaterThan(0)
  expect(emptyRecords).toBeLessThanOrEqual(2)
  await sleep(300_000)
  expect(db.stats().upkeep.emptyRecords).toBe(emptyRecords)
  expect(machineTime().timerCount).toBe(0)
  await machine.run(db.close())
})

test('expired entries are kept while a snapshot sees them', async () => {
  const one = await running(options)
  const { machine, db, sleep } = one
  await writeAll(one, 1, 20_000)
  const snapshot = db.snapshot()
  await sleep(120_000)
  expect(await machine.run(db.keys().all())).toEqual([])
  expect((await machine.run(db.keys({ snapshot }).all())).length).toBe(keys)
  expect(await tableBytes(machine)).toBeGreaterThan(0.8 * liveBytes)
  snapshot.close()
  await sleep(70_000)
  expect(await tableBytes(machine)).toBeLessThan(10_000)
  await machine.run(db.close())
})

test.each(['one by one', 'as a range'])('the space of entries that were deleted %s is reclaimed', async (how) => {
  const one = await running(options)
  const { machine, db, sleep } = one
  await writeAll(one, 1)
  await machine.run(db.compact())
  if (how === 'as a range') await machine.run(db.deleteRange({ gte: 'key', lt: 'kez' }))
  else await machine.run(Promise.all(Array.from({ length: keys }, (_, i) => db.del(keyOf(i)))))
  await sleep(10_000)
  expect(await tableBytes(machine)).toBeLessThan(10_000)
  expect(await machine.run(db.keys().all())).toEqual([])
  await machine.run(db.close())
})

test('without garbage there are no compactions, disk calls or timers', async () => {
  const one = await running(options)
  const { machine, db, sleep } = one
  await writeAll(one, 1)
  await machine.run(db.drain())
  const before = amplification(db)
  await sleep(20_000)
  expect(amplification(db)).toBe(before)
  expect(db.stats().upkeep).toMatchObject({ reclaims: 0, emptyRecords: 0 })
  expect(machineTime().timerCount).toBe(0)
  const calls = native.memoryCalls(machine.fs)
  await sleep(600_000)
  expect(native.memoryCalls(machine.fs)).toBe(calls)
  // Reads and snapshots do not start any maintenance.
  db.snapshot().close()
  await machine.run(db.keys().all())
  await sleep(20_000)
  expect(db.stats().upkeep.reclaims).toBe(0)
  expect(machineTime().timerCount).toBe(0)
  await machine.run(db.close())
})

test('a few writes cause neither compactions nor frequent estimates', async () => {
  const one = await running(options)
  const { machine, db, sleep } = one
  await writeAll(one, 1)
  await machine.run(db.drain())
  for (let i = 0; i < 200; i++) {
    await machine.run(db.put('trickle', `${i}`))
    await sleep(1000)
  }
  expect(db.stats().upkeep.reclaims).toBe(0)
  expect(db.stats().upkeep.estimates).toBeLessThan(4)
  await machine.run(db.close())
})

test('maintenance ends when writes resume, although each of its steps finds a memtable to flush', async () => {
  const one = await running({ ...options, memtableBytes: 1 << 20 })
  const { machine, db, sleep } = one
  await writeAll(one, 1, 1e9)
  const { drainFlushes } = Scheduler.prototype
  const rotate = vi.spyOn(LsmTree.prototype, 'rotate')
  const pays = vi.spyOn(IdleMaintenance.prototype, 'flushPaysFromMs').mockResolvedValue(0)
  let flushes = 0
  const spy = vi.spyOn(Scheduler.prototype, 'drainFlushes').mockImplementation(async function (this: Scheduler) {
    await drainFlushes.call(this)
    if (rotate.mock.calls.length > flushes && ++flushes < 5)
      for (let i = 0; i < keys; i++) await db.put(keyOf(i), textOf(2, i), { ttl: 1e9 })
  })
  try {
    while (flushes === 0) await sleep(500)
    await sleep(2_000)
    expect(flushes).toBe(1)
    await sleep(6_000)
    expect(flushes).toBe(2)
  } finally {
    pays.mockRestore()
    rotate.mockRestore()
    spy.mockRestore()
  }
  await machine.run(db.close())
})

test('a flush of expiring entries waits for a large batch on its thread without blocking the event loop', async () => {
  const errors: unknown[] = []
  const events = { 'background-error': (event: unknown) => errors.push(event) }
  const one = await running({ memtableBytes: 1 << 20, durability: 'os', events })
  const { machine, db, sleep } = one
  await writeAll(one, 1, 3_600_000)
  await sleep(2000)
  // An endless loop of microtasks would hang the test, so it is ended by an error.
  const { drain } = Scheduler.prototype
  let calls = 0
  const spy = vi.spyOn(Scheduler.prototype, 'drain').mockImplementation(function (this: Scheduler) {
    if (++calls > 1000) throw new Error('the event loop is blocked')
    return drain.call(this)
  })
  // A sample of the memtable would wait for a thread, and the flush would not meet the batch.
  const pays = vi.spyOn(IdleMaintenance.prototype, 'flushPaysFromMs').mockResolvedValue(0)
  const written = db.batch(Array.from({ length: keys }, (_, i) => ({ type: 'del', key: `other${i}` }) as const))
  // The threads of the machine stand still meanwhile.
  const endMs = machineTime().nowMs + 10_000
  do await new Promise(setImmediate)
  while (machineTime().passToNextTimer(endMs))
  spy.mockRestore()
  pays.mockRestore()
  await machine.run(written)
  await sleep(1000)
  expect(errors).toEqual([])
  expect(db.stats().background.flushes).toBe(1)
  await machine.run(db.close())
})

test.each([
  { reads: 60_000, tables: 0 },
  // Two tables are halfway to the due merge, so the reads have to pay for only half of their 6 MB.
  { reads: 30_000, tables: 0 },
  { reads: 15_000, tables: 2 },
  { reads: 1000, tables: 2 }
])('$reads reads in a quiet second leave $tables tables on level 0', async ({ reads, tables }) => {
  const { machine, db, sleep } = await running({ durability: 'os' })
  const value = 'v'.repeat(3000)
  for (const first of [0, 1]) {
    const puts = Array.from({ length: keys / 2 }, (_, i) => ({
      type: 'put' as const,
      key: keyOf(first + 2 * i),
      value
    }))
    await machine.run(db.batch(puts))
    await machine.run(db.flush())
  }
  await sleep(1500)
  for (let i = 0; i < reads; i++) db.getSync(`${keyOf(i % keys)}?`)
  await sleep(10_000)
  expect(db.stats().levels[0]?.tables).toBe(tables)
  expect(await machine.run(db.count())).toBe(keys)
  await machine.run(db.close())
})

test.each([
  { name: 'value files', largeValueBytes: 4096, flushes: false },
  { name: 'value files, after a flush', largeValueBytes: 4096, flushes: true },
  { name: 'tables', largeValueBytes: 0, flushes: false }
])('a few short values free the long ones that they replace, among many other entries: $name', async (layout) => {
  const one = await running({ ...options, memtableBytes: 1 << 20, largeValueBytes: layout.largeValueBytes })
  const { machine, db, sleep } = one
  const putLong = (value: string) =>
    Promise.all(Array.from({ length: 20 }, (_, i) => db.put(`${keyOf(i * 100)}+`, value)))
  await writeAll(one, 1)
  await machine.run(putLong('v'.repeat(50_000)))
  await machine.run(db.compact())
  // The database has already found that it has no garbage.
  await machine.run(db.put('a', 'b'))
  await sleep(8000)
  await machine.run(putLong('moved'))
  if (layout.flushes) await machine.run(db.flush())
  await sleep(8000)
  expect(await tableBytes(machine)).toBeLessThan(1.5 * liveBytes)
  expect(await machine.run(db.get(`${keyOf(100)}+`))).toBe('moved')
  await machine.run(db.close())
})

test('the space of deleted entries also comes back while the writes go on', async () => {
  const { machine, db } = await running({ ...options, memtableBytes: 16 << 10 })
  const count = 4000
  const inGroups = async (write: (i: number) => Promise<void>): Promise<void> => {
    for (let first = 0; first < count; first += 100)
      await machine.run(Promise.all(Array.from({ length: 100 }, (_, i) => write(first + i))))
  }
  await inGroups((i) => db.put(keyOf(i), textOf(1, i).repeat(4)))
  const fullBytes = await tableBytes(machine)
  await inGroups((i) => db.del(keyOf(i)))
  // These bring the last tombstones out of level 0, and take no space themselves.
  await inGroups((i) => db.put('tick', textOf(2, i)))
  expect(db.stats().upkeep.reclaims).toBe(0)
  expect(await tableBytes(machine)).toBeLessThan(fullBytes / 4)
  await machine.run(db.close())
})
