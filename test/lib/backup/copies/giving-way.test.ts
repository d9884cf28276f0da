// Copies beside overwrites, on a small disk in memory.
import { createHash } from 'node:crypto'
import { beforeEach, expect, test } from 'vitest'
import native from '#native'
import { backup } from '../../../../lib/backup/copies/backup.ts'
import { Cancellation } from '../../../../lib/backup/copies/cancellation.ts'
import { restoreIn } from '../../../../lib/backup/copies/restore.ts'
import { transferTables } from '../../../../lib/backup/copies/transfer.ts'
import { copySourceOf } from '../../../../lib/components/copying.ts'
import { Database } from '../../../../lib/database/database.ts'
import { CopyAttempts } from '../../../../lib/engine/tree/copy-attempts.ts'
import { filesOf, type TableFile, type Version } from '../../../../lib/engine/tree/version.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { contentOf, namesIn, openAt } from '../../support/copies-world.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

const { componentsOf } = Database
const keys = 2000
let machine: Machine
let db: Database
let writes: number

async function write(count: number, keyOf = (n: number) => (n * 7919) % keys) {
  for (const end = writes + count; writes < end;) {
    const puts = Array.from({ length: 10 }, () => {
      const value = createHash('shake256', { outputLength: 750 }).update(`${writes}`).digest('base64')
      return { type: 'put' as const, key: `key${1e5 + keyOf(writes++)}`, value }
    })
    await db.batch(puts)
    await db.drain()
  }
}

beforeEach(async () => {
  useMachineTime()
  machine = new Machine(1)
  writes = 0
  native.memoryCapacity(machine.fs, 3.65e6)
  db = await openAt(machine, '/data', { compression: 'none', limits: { diskReserveBytes: 128 << 10 } })
  atEnd(() => machine.run(db.close()).then(() => machine.release()))
  await machine.run(write(keys, (n) => n))
})

/** Copies nothing, and runs `meanwhile` for each table. */
async function transfer(meanwhile: (added: number) => Promise<unknown> | undefined) {
  const added: number[] = []
  const versions: Version[] = []
  const sink = {
    tablesAtOnce: 1,
    async prepare(version: Version) {
      versions.push(version)
      return filesOf(version.levels).filter(({ number }) => !added.includes(number))
    },
    add: async ({ number }: TableFile) => void (await meanwhile(added.push(number)))
  }
  const source = copySourceOf(componentsOf(db))
  const version = await machine.run(transferTables(source, sink, {}, new Cancellation('The copy')))
  expect(filesOf(version.levels).filter(({ number }) => !added.includes(number))).toEqual([])
  return { added, versions }
}

test('a copy that is faster than the rewrites ends with its first version, although the disk cannot hold two', async () => {
  const { versions } = await transfer((added) => write(20, (n) => (added * 30 + (n % 20)) % keys))
  expect(versions).toHaveLength(1)
})

test('replaced tables go first, and each is removed when the copy has it', async () => {
  const { tree, fileGc } = componentsOf(db)
  const kept: number[] = []
  await transfer(async (added) => {
    if (added === 1) await write(100, (n) => n % 100).then(() => db.compact({ lt: 'key100100' }))
    await fileGc.collect()
    kept.push(tree.obsolete.size)
  })
  const first = kept[1] as number
  expect(first).toBeGreaterThan(2)
  expect(kept.slice(1)).toEqual(kept.slice(1).map((_, at) => Math.max(0, first - at)))
})

test('a copy that stalls gives way before a write fails, and ends with a newer version', async () => {
  const { versions } = await transfer((added) => (added === 5 ? write(1500) : undefined))
  expect([versions.length, componentsOf(db).health.counts.stops]).toEqual([2, 0])
})

test('a copy that is slower than the rewrites says so with both rates', async () => {
  await expect(transfer(() => write(200))).rejects.toThrow(/The copy cannot end: it copies .*\/s, but .* at .*\/s/)
  expect(componentsOf(db).health.counts.stops).toBe(0)
})

test('a copy that catches up after a setback goes on', () => {
  const attempts = new CopyAttempts('The copy')
  for (const missing of [1, 256, 128, 64, 32, 16, 8, 4, 2])
    expect(() => attempts.begin(componentsOf(db).tree.version, missing, 0)).not.toThrow()
})

test('a copy does not give way for tables that an iterator keeps too', async () => {
  const { pins } = componentsOf(db).tree
  await machine.run(db.flush())
  const pin = pins.pinForCopy()
  const iterator = db.iterator()
  await machine.run(iterator.next())
  await machine.run(write(100, (n) => n % 100).then(() => db.compact({ lt: 'key100100' })))
  expect([pin.state().replaced.length > 0, pins.giveWay(1)]).toEqual([true, false])
  await machine.run(iterator.close())
  expect([pins.giveWay(1), pin.state().hasGivenWay]).toEqual([true, true])
})

test('a disk that is full for another reason can be copied', async () => {
  await machine.run(db.flush())
  native.memoryCapacity(machine.fs, 3.6e6 - native.diskSpaceNow(machine.fs, '/').freeBytes + 1e5)
  const { versions } = await transfer(async () => componentsOf(db).health.checkNow())
  expect([versions.length, db.stats().health]).toEqual([1, 'stopped'])
})

test.each(['backup', 'checkpoint'] as const)('a %s that has given way has exactly the newer tables', async (call) => {
  native.memoryCapacity(machine.fs, 1e8)
  const components = componentsOf(db)
  const source = copySourceOf(components)
  const { [call]: copy } = await import(`../../../../lib/backup/copies/${call}.ts`)
  let looks = 0
  // The pin gives way just after the copy has chosen a replaced table.
  const pin = () => {
    const pinned = components.tree.pins.pinForCopy()
    const state = async () => {
      if (++looks !== 20) return pinned.state()
      await write(100, (n) => (n + keys - 50) % keys).then(() => db.compact({ lt: 'key100100' }))
      await db.compact({ gt: 'key101900' })
      const before = pinned.state()
      expect(components.tree.pins.giveWay(1)).toBe(true)
      await components.fileGc.collect()
      return before
    }
    return { ...pinned, state }
  }
  const { tables } = await machine.run<{ tables: number }>(copy({ ...source, pin }, `/${call}`))
  const names = await namesIn(machine, call === 'backup' ? '/backup/tables' : '/checkpoint')
  expect(names.filter((name) => name.includes('.sst'))).toHaveLength(tables)
  if (call === 'backup') await machine.run(restoreIn('/backup', '/checkpoint', {}, machine.environment))
  expect(await contentOf(machine, '/checkpoint')).toEqual(await machine.run(db.iterator().all()))
})

test('a backup to a directory that fails after it has given way removes all its tables', async () => {
  native.memoryCapacity(machine.fs, 1e8)
  const components = componentsOf(db)
  const source = copySourceOf(components)
  let looks = 0
  const pin = () => {
    const pinned = components.tree.pins.pinForCopy()
    const state = async () => {
      if (++looks === 10) {
        await write(100, (n) => keys - 1 - (n % 100)).then(() => db.compact({ gt: 'key101900' }))
        expect(components.tree.pins.giveWay(1)).toBe(true)
      }
      if (looks === 20) throw new Error('The disk fails.')
      return pinned.state()
    }
    return { ...pinned, state }
  }
  await expect(machine.run(backup({ ...source, pin }, '/backup'))).rejects.toThrow('The disk fails.')
  expect(await namesIn(machine, '/backup/tables')).toEqual([])
})
