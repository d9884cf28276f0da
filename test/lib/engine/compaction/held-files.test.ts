// On a full disk, merges do not spend the reserve on tables whose space a holder keeps.
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import { Disk } from '../../../../lib/disk/fs.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { noise } from '../../../support/layouts.ts'
import { failureOf } from '../../support/databases.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

beforeAll(useMachineTime)

const reserveBytes = 256 << 10
const options: OpenOptions = {
  memtableBytes: 64 << 10,
  tableBytes: 64 << 10,
  durability: 'os',
  compression: 'none',
  limits: { diskReserveBytes: reserveBytes }
}
const dataBytes = 2e6
const keyOf = (i: number): string => `key${1e5 + i}`

/** A compacted database on a disk that has just become too full for puts. */
async function full(valueBytes = 1000, more: OpenOptions = {}) {
  const machine = new Machine(1)
  const count = dataBytes / valueBytes
  const ample = 2 ** 30
  native.memoryCapacity(machine.fs, ample)
  const open = (): Promise<Database> => machine.run(machine.open({ ...options, ...more }))
  const first = await open()
  const fill = async (): Promise<void> => {
    for (let i = 0; i < count; i++) await first.put(keyOf(i), noise(i, valueBytes))
  }
  await machine.run(fill())
  await machine.run(first.compact())
  await machine.run(first.close())
  const db = await open()
  // The log reserves its space with the first record that leaves its last block.
  await machine.run(db.del('n'.repeat(4096)))
  const freeBytes = (): number => native.diskSpaceNow(machine.fs, '/').freeBytes
  let capacity = ample
  const grow = (bytes: number): void => {
    capacity += bytes
    native.memoryCapacity(machine.fs, capacity)
  }
  grow(2 * reserveBytes - freeBytes())
  while (db.health !== 'stopped') {
    grow(-16_000)
    await machine.run(db.del('none'))
    await machine.sleep(1500)
  }
  /** Deletes every tenth entry, beginning with this one. */
  const thin = async (from: number, target = db): Promise<void> => {
    await machine.run(Promise.all(Array.from({ length: count / 10 }, (_, i) => target.del(keyOf(from + 10 * i)))))
  }
  return { machine, db, count, freeBytes, grow, thin, open }
}

type Hold = (machine: Machine, db: Database) => Promise<() => Promise<unknown>>

const checkpoint: Hold = async (machine, db) => {
  await db.checkpoint('/checkpoint')
  return async () => {
    const { executor } = machine.environment()
    const disk = new Disk(machine.fs, executor)
    for (const name of await disk.list('/checkpoint')) await disk.unlink(`/checkpoint/${name}`)
    native.release(executor)
  }
}

const reader: Hold = async (machine) => {
  const other = await machine.open({ readOnly: true })
  return () => other.close()
}

const snapshot: Hold = async (_, db) => {
  const held = db.snapshot()
  return async () => held.close()
}

const iterator: Hold = async (_, db) => {
  const held = db.iterator()
  await held.next()
  return () => held.close()
}

describe.each([
  { name: 'a checkpoint', hold: checkpoint, named: /checkpoint.*hard links/ },
  { name: 'a reader', hold: reader, named: /reader in another process/ },
  { name: 'a snapshot', hold: snapshot, named: /open snapshot/ },
  { name: 'an iterator', hold: iterator, named: /open snapshot or iterator/ }
])('beside $name', ({ hold, named }) => {
  test.each(
    sampleInCi(
      [
        { values: 'small', valueBytes: 1000, more: {} },
        { values: 'large', valueBytes: 10_000, more: { largeValueBytes: 4096 } }
      ],
      2
    )
  )('deletes of $values values leave the reserve, and puts resume without it', async (row) => {
    const { machine, db, freeBytes, thin } = await full(row.valueBytes, row.more)
    const release = await machine.run(hold(machine, db))
    for (let round = 0; round < 3; round++) {
      await thin(round)
      await machine.sleep(5000)
    }
    expect(freeBytes()).toBeGreaterThan(0.75 * reserveBytes)
    const refusal = await failureOf(() => machine.run(db.put('new', '1')))
    expect([refusal.code, refusal.message]).toEqual(['VARVE_DISK_FULL', expect.stringMatching(named)])
    expect(refusal.message.match(/: (close|remove|refresh) /g)).toHaveLength(1)
    await machine.run(release())
    await machine.sleep(20_000)
    await machine.run(db.put('new', '1'))
    await machine.run(db.close())
  })

  test('a slow stream of deletes never stalls', { tags: 'long' }, async () => {
    const { machine, db, count, thin } = await full()
    const release = await machine.run(hold(machine, db))
    await thin(0)
    let level0Max = 0
    for (let i = 0; i < 45; i++) {
      await machine.run(db.batch([i, count - i].map((at) => ({ type: 'del', key: keyOf(at) }))))
      await machine.sleep(2000)
      level0Max = Math.max(level0Max, db.stats().levels[0]?.tables ?? 0)
    }
    expect(level0Max).toBeLessThanOrEqual(20)
    expect(await machine.run(db.getMany([44, 71, 80].map(keyOf)))).toEqual([undefined, noise(71, 1000), undefined])
    await machine.run(release())
    await machine.run(db.close())
  })
})

describe.each([
  { name: 'a checkpoint', hold: checkpoint, named: /checkpoint/ },
  { name: 'a reader', hold: reader, named: /reader/ }
])('compact() beside $name', ({ hold, named }) => {
  test.each(
    sampleInCi(
      [
        { values: 'small', valueBytes: 1000, more: {} },
        { values: 'large', valueBytes: 10_000, more: { largeValueBytes: 4096 } }
      ],
      2
    )
  )('names it, and leaves room for deletes of $values values', async (row) => {
    const { machine, db, count, freeBytes, thin } = await full(row.valueBytes, row.more)
    const release = await machine.run(hold(machine, db))
    await thin(0)
    const refusal = await failureOf(() => machine.run(db.compact()))
    expect([refusal.code, refusal.message]).toEqual(['VARVE_DISK_FULL', expect.stringMatching(named)])
    expect(freeBytes()).toBeGreaterThan(0.75 * reserveBytes)
    await machine.run(release())
    await machine.run(db.compact())
    expect(await machine.run(db.count())).toBe(0.9 * count)
    await machine.run(db.close())
  })
})

test('a reader that stays for minutes leaves half of the reserve too', { tags: 'long' }, async () => {
  const { machine, db, freeBytes, thin } = await full()
  const release = await machine.run(reader(machine, db))
  for (let round = 0; round < 4; round++) {
    await thin(round)
    await machine.sleep(70_000)
  }
  expect(freeBytes()).toBeGreaterThan(reserveBytes / 2)
  expect((await failureOf(() => machine.run(db.put('new', '1')))).message).toMatch(/reader/)
  await machine.run(release())
  await machine.run(db.close())
})

test('a reader that is forgotten is found again, and deletes keep their room', { tags: 'long' }, async () => {
  const { machine, db, freeBytes, thin } = await full()
  const release = await machine.run(reader(machine, db))
  for (const from of [0, 1, 2]) await thin(from)
  for (let i = 0; i < 6; i++) await machine.sleep(60_000)
  expect(freeBytes()).toBeGreaterThan(0.75 * reserveBytes)
  expect((await failureOf(() => machine.run(db.put('new', '1')))).message).toMatch(/reader/)
  await machine.run(release())
  await machine.sleep(20_000)
  await machine.run(db.put('new', '1'))
  await machine.run(db.close())
})

test.each(
  sampleInCi(
    [
      { tableBytes: 32 << 10, minutes: 2 },
      { tableBytes: 64 << 10, minutes: 6 }
    ],
    2
  )
)('tables of $tableBytes bytes are merged although another program took the space of a reader', async (row) => {
  const { machine, db, freeBytes, grow, thin } = await full(1000, { tableBytes: row.tableBytes })
  const release = await machine.run(reader(machine, db))
  for (const from of [0, 1, 2]) await thin(from)
  await machine.sleep(5000)
  const before = freeBytes()
  await machine.run(release())
  grow(before - freeBytes())
  for (let i = 0; i < row.minutes; i++) await machine.sleep(60_000)
  await machine.run(db.put('new', '1'))
  await machine.run(db.close())
})

test('compact() waits for a reader that refreshes', { tags: 'long' }, async () => {
  const { machine, db, thin } = await full()
  const other = await machine.run(machine.open({ readOnly: true }))
  await thin(0)
  let isOver = false
  const compacted = db.compact().finally(() => {
    isOver = true
  })
  compacted.catch(() => {})
  while (!isOver) await machine.sleep(1000).then(() => machine.run(other.refresh()))
  await compacted
  await machine.run(db.put('new', '1'))
  await machine.run(Promise.all([other.close(), db.close()]))
})

test('short runs beside a checkpoint leave the reserve', async () => {
  const { machine, db, freeBytes, thin, open } = await full()
  await machine.run(checkpoint(machine, db))
  await machine.run(db.close())
  for (let run = 0; run < 6; run++) {
    const again = await open()
    await thin(run % 2, again)
    await machine.sleep(3000)
    await machine.run(again.close())
  }
  expect(freeBytes()).toBeGreaterThan(0.75 * reserveBytes)
})

test('beside a checkpoint, the tables that were written after it give their space back', async () => {
  const { machine, db, grow } = await full()
  await machine.run(checkpoint(machine, db))
  grow(1e6)
  await machine.run(db.resume())
  let count = 0
  const fill = async (): Promise<never> => {
    for (; ; count++) await db.put(`later${1e5 + count}`, noise(count, 1000))
  }
  await failureOf(() => machine.run(fill()))
  for (let i = 0; i < count; i += 2) await machine.run(db.del(`later${1e5 + i}`))
  await machine.sleep(20_000)
  const bytes = db.stats().levels.reduce((sum, level) => sum + level.bytes, 0)
  expect(db.health).toBe('ok')
  expect(bytes - 1.02 * dataBytes).toBeLessThan(0.65 * 1000 * count)
  await machine.run(db.close())
})
