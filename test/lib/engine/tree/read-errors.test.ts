// Errors of the disk that pass, and bad sectors: what counts as damage, and that nothing of either stays afterwards.
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import native from '#native'
import { Database } from '../../../../lib/database/database.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { noise } from '../../../support/layouts.ts'
import { keyA } from '../../support/encryption.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

const [reads, writes] = [2, 4]
const ioError = { code: 'VARVE_IO_ERROR' }
beforeAll(useMachineTime)

async function start(options: OpenOptions) {
  const machine = new Machine(1)
  const small = { memtableBytes: 64 << 10, blockCacheBytes: 0, durability: 'os', largeValueBytes: 0 } as const
  const db = await machine.run(machine.open({ ...small, ...options }))
  onTestFinished(() => machine.run(db.close()))
  const events: string[] = []
  db.on('damage', ({ error }) => events.push(error?.code ?? 'ended'))
  const addTable = async (suffix = ''): Promise<void> => {
    for (let i = 0; i < 30; i++) void db.put(`key ${i}${suffix}`, noise(`${i}`, 1000))
    await machine.run(db.flush())
  }
  await addTable()
  const file = `/data/${/(\d+\.sst)/.exec(db.describe())?.[1]}`
  const fail = (faults: native.Faults | null): void => native.memoryFaults(machine.fs, faults)
  const badSector = { atCall: 0, badFile: file, badOffset: 15_000 }
  const count = async (): Promise<number> => (await machine.run(db.values().all())).length
  const tables = (): number => db.stats().levels.reduce((sum, level) => sum + level.tables, 0)
  return { machine, db, events, addTable, file, fail, badSector, count, tables }
}

describe.each([
  ['plain', {}],
  ['encrypted', { encryptionKey: keyA }]
])('%s', (_, options) => {
  test('a bad sector is damage once it has lasted, and until it can be read', async () => {
    const { machine, db, events, file, fail, badSector, count } = await start(options)
    fail(badSector)
    await expect(count()).rejects.toMatchObject(ioError)
    await machine.sleep(1000)
    expect(db.stats().damage).toBeUndefined()
    await machine.sleep(600_000)
    expect([db.health, db.stats().damage]).toEqual(['ok', expect.stringContaining(file)])
    fail(null)
    expect(await count()).toBe(30)
    await machine.sleep(31_000)
    expect(db.stats().damage).toBeUndefined()
    expect(events).toEqual(['VARVE_IO_ERROR', 'ended'])
  })

  test('an outage of the whole disk is no damage', async () => {
    const { machine, events, fail, count } = await start(options)
    fail({ atCall: 1, forever: true, operations: reads })
    await expect(count()).rejects.toMatchObject(ioError)
    await machine.sleep(120_000)
    fail(null)
    await machine.sleep(31_000)
    expect([await count(), events]).toEqual([30, []])
  })

  test('compactions catch up by themselves when a table can be read again', async () => {
    const { machine, addTable, fail, badSector, tables } = await start(options)
    fail(badSector)
    for (let i = 0; i < 40; i++) await addTable(` ${i}`)
    await machine.sleep(60_000)
    expect(tables()).toBe(41)
    fail(null)
    await machine.sleep(31_000)
    expect(tables()).toBeLessThan(4)
  })

  test('compact() reads again instead of repeating an earlier error', async () => {
    const { machine, db, addTable, fail, badSector, tables } = await start(options)
    await addTable()
    fail(badSector)
    for (let i = 0; i < 10; i++) await expect(machine.run(db.compact())).rejects.toMatchObject(ioError)
    expect(db.stats().damage).toBeUndefined()
    fail(null)
    await machine.run(db.compact())
    expect(tables()).toBe(1)
  })

  test('wrong bytes are damage until the right ones are back', async () => {
    const { machine, events, file, count } = await start(options)
    const bytes = native.memoryDump(machine.fs, file)
    native.memoryOverwrite(machine.fs, file, Buffer.from(bytes).fill(0, 15_000, 15_010))
    await expect(count()).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
    await machine.sleep(600_000)
    native.memoryOverwrite(machine.fs, file, bytes)
    await machine.sleep(31_000)
    expect(events).toEqual(['VARVE_CORRUPTION', 'ended'])
  })
})

test('writes wait for a failing flush, are refused once the fault has lasted, and go on after it', async () => {
  const { machine, db, fail } = await start({})
  const events: string[] = []
  for (const name of ['stall', 'recovered'] as const) db.on(name, ({ reason }) => reason === 'io' && events.push(name))
  fail({ atCall: 1, forever: true, operations: reads })
  let failure: unknown
  let puts = 0
  const write = async (): Promise<void> => {
    for (; puts < 1000; puts++) await db.put(`more ${puts}`, 'v'.repeat(10_000))
  }
  write().catch((error) => {
    failure = error
  })
  await machine.sleep(10_000)
  expect([failure, db.health]).toEqual([undefined, 'slowed'])
  await machine.sleep(20_000)
  expect([failure, db.health]).toMatchObject([ioError, 'stopped'])
  fail(null)
  await machine.sleep(6000)
  expect([db.health, events]).toEqual(['ok', ['stall', 'recovered']])
  expect(await machine.run(db.keys({ prefix: 'more' }).all())).toHaveLength(puts)
  await machine.run(db.put('after', 'v'))
})

test('a compaction that cannot write is repeated ever more rarely, and drain() rejects', async () => {
  const { machine, db, addTable, fail, tables } = await start({})
  // Otherwise the first compaction only moves this table, and fails in the manifest.
  await machine.run(db.compact())
  let errors = 0
  db.on('background-error', ({ what }) => what === 'compaction' && errors++)
  db.on('flush', () => fail({ atCall: 1, forever: true, operations: writes }))
  while (errors === 0) {
    fail(null)
    await addTable()
    await machine.sleep(1)
  }
  await expect(machine.run(db.drain())).rejects.toMatchObject(ioError)
  await machine.sleep(60_000)
  expect(errors).toBeLessThan(25)
  fail(null)
  await machine.run(db.drain())
  expect(tables()).toBe(1)
})

test('puts go on after a merge has not fitted on the disk', async () => {
  const { machine, db } = await start({
    memtableBytes: 1 << 20,
    tableBytes: 128 << 10,
    limits: { diskReserveBytes: 16 << 10 }
  })
  for (let i = 0; i < 3000; i++) void db.put(`m${1e4 + i}`, noise(`${i}`, 1000))
  await machine.run(db.compact())
  let failed: unknown
  db.on('background-error', ({ error }) => {
    failed = error
  })
  // Another program takes space between a measurement and the compaction.
  db.on('flush', () =>
    native.memoryCapacity(machine.fs, 2 ** 30 - native.diskSpaceNow(machine.fs, '/').freeBytes + 2e6)
  )
  for (let i = 0; i < 20 && failed === undefined; i++) {
    native.memoryCapacity(machine.fs, 2 ** 30)
    Database.componentsOf(db).health.checkNow()
    for (let n = 0; n < 30; n++) void db.put(`m${1e4 + n * 100}.${i}`, noise(`${n}`, 1000))
    await machine.run(db.flush())
    await machine.sleep(1)
  }
  expect(failed).toMatchObject({ code: 'VARVE_DISK_FULL' })
  await machine.sleep(1000)
  expect(db.health).toBe('ok')
})
