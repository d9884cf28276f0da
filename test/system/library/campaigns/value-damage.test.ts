// Damage in value files and in the tables that refer to them: no answer is wrong, and a repair saves what is intact.
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, type Repair, VarveError } from '../../../../lib/index.ts'
import { repairIn } from '../../../../lib/repair/repair.ts'
import { contentOf } from '../../../lib/support/copies-world.ts'
import { failureOf } from '../../../lib/support/databases.ts'
import {
  directory,
  type Files,
  filesOf,
  type Machine,
  machineWith,
  useMachineTime
} from '../../../lib/support/machine.ts'
import { at, contentOf as contentOfMember, enter, put, ship, started } from '../../../lib/support/members.ts'
import { keyOf, ValueWorld, valueBytes, valueFileNames } from '../../../lib/support/value-world.ts'
import { campaign } from '../../../support/campaign.ts'
import { layouts } from '../../../support/layouts.ts'

beforeAll(useMachineTime)

/** One in `step` bytes is flipped. Each layout begins at another offset. */
const step = campaign('flipped value files', { short: 7, long: 1 })

/** A second call undoes the first. */
function flip({ fs }: Machine, name: string, offset: number): void {
  const bytes = Buffer.from(native.memoryDump(fs, `${directory}/${name}`))
  bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << (offset % 8)), offset)
  native.memoryOverwrite(fs, `${directory}/${name}`, bytes)
}

const without = (files: Files, isGone: (name: string) => boolean): Map<string, Buffer> =>
  new Map([...files].filter(([name]) => !isGone(name)))

async function damagedByVerify(machine: Machine): Promise<string[]> {
  const { files } = await machine.run(machine.verify())
  return files.filter(({ ok }) => !ok).map(({ name }) => `${directory}/${name}`)
}

test.each(layouts.slice(0, 3))('a flipped byte is reported, and no answer is wrong (%j)', async (layout) => {
  const options = { ...layout, memtableBytes: 16 << 10 }
  await using world = await ValueWorld.open(options)
  const { machine } = world
  const keys = ['a', 'b']
  const values = keys.map((key) => key.repeat(100))
  for (const key of keys) void world.db.put(key, key.repeat(100), key === 'a' ? { ttl: 1000 } : {})
  await world.run(world.db.compact())
  await world.run(world.db.close())
  const files = without(await filesOf(machine), (name) => !name.endsWith('.sst'))
  expect(files.size).toBe(2)
  const reads: ((db: Database) => Promise<unknown[]>)[] = [
    (db) => Promise.all(keys.map((key) => db.get(key))),
    (db) => db.getMany(keys),
    (db) => db.values().all(),
    async (db) => (await db.values({ reverse: true }).all()).reverse()
  ]
  const errorsOfReads = async (): Promise<unknown[]> => {
    await using db = await machine.open({ ...options, readOnly: true })
    const outcomes = await Promise.allSettled(reads.map(async (read) => expect(await read(db)).toEqual(values)))
    return outcomes.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
  }
  expect(await world.run(errorsOfReads())).toEqual([])
  for (const [name, { length }] of files) {
    for (let offset = layouts.indexOf(layout) % step; offset < length; offset += step) {
      flip(machine, name, offset)
      const errors = await world.run(errorsOfReads().catch((error: unknown) => [error]))
      const named = errors.map((error) => (error instanceof VarveError ? error.file : error))
      // Reads do without a damaged filter.
      if (named.length === 0) named.push(...(await damagedByVerify(machine)))
      expect([...new Set(named)], `offset ${offset}`).toEqual([`${directory}/${name}`])
      flip(machine, name, offset)
    }
  }
})

/** Ten values in one value file. The log does not have them any more. */
async function tenValues(): Promise<ValueWorld> {
  const world = await ValueWorld.open({ memtableBytes: 128 << 10 })
  world.put(0, 10)
  await world.flush()
  for (let i = 0; i < 400; i++) await world.run(world.db.put('filler', 'v'.repeat(4000)))
  void world.db.del('filler')
  await world.run(world.db.compact())
  return world
}
const inFourthValue = 3.5 * valueBytes

test('a collection that meets a damaged value leaves the other values readable', async () => {
  await using world = await tenValues()
  const [name = ''] = valueFileNames(world.db)
  flip(world.machine, name, inFourthValue)
  const damage = { code: 'VARVE_CORRUPTION', file: `${directory}/${name}` }
  expect(await failureOf(() => world.run(world.db.compact()))).toMatchObject(damage)
  expect(await failureOf(() => world.run(world.db.get(keyOf(3))))).toMatchObject(damage)
  world.put(3, 4)
  await world.flush()
  await world.idle()
  await world.check()
})

test('a damaged table holds up only the value files that it may refer to', async () => {
  await using world = await tenValues()
  const { db, machine } = world
  const [table = '', held] = db.describe().match(/\d+\.sst/g) ?? []
  flip(machine, table, 70)
  const damage = { code: 'VARVE_CORRUPTION', file: `${directory}/${table}` }
  expect(await failureOf(() => world.run(db.compact()))).toMatchObject(damage)
  for (let round = 0; round < 8; round++) {
    world.put(20, 30)
    await world.flush()
  }
  await world.idle()
  expect(db.stats().values.bytes).toBeLessThan(21 * valueBytes)
  await world.run(db.compact({ gte: keyOf(20) }))
  expect(valueFileNames(db)).toContain(held)
  flip(machine, table, 70)
  await world.check()
})

describe('a repair', () => {
  async function repaired(machine: Machine): Promise<Repair> {
    const plan = await machine.run(repairIn(directory, { dryRun: true }, machine.environment))
    const result = await machine.run(repairIn(directory, {}, machine.environment))
    expect(plan.files).toEqual(result.files)
    return result
  }

  test('loses only the damaged value', async () => {
    await using world = await tenValues()
    const [name = ''] = valueFileNames(world.db)
    await world.run(world.db.close())
    flip(world.machine, name, inFourthValue)
    expect((await repaired(world.machine)).files).toMatchObject([{ name, entriesLost: 1 }])
    world.model.delete(keyOf(3))
    await world.start()
    await world.check()
  })

  test('reports the keys of a missing value file that no manifest names', async () => {
    await using world = await tenValues()
    const [gone] = valueFileNames(world.db)
    await world.run(world.db.close())
    const machine = machineWith(without(await filesOf(world.machine), (name) => name === gone || /MANIFEST/.test(name)))
    const lost = (await repaired(machine)).files.flatMap((file) => file.lost).filter(({ kind }) => kind === 'keys')
    expect(lost).toMatchObject([{ first: { key: Buffer.from(keyOf(0)) }, last: { key: Buffer.from(keyOf(9)) } }])
    expect(await contentOf(machine, directory)).toEqual([])
  })

  /** The files after a flush that has written only its value file, without the manifest. */
  async function halfFlushed(world: ValueWorld): Promise<Files> {
    world.put(0, 3)
    await world.run(world.db.close())
    const files = without(await filesOf(world.machine), (name) => /MANIFEST/.test(name))
    await world.start()
    await world.flush()
    const [name = ''] = valueFileNames(world.db)
    return files.set(name, native.memoryDump(world.machine.fs, `${directory}/${name}`))
  }

  test('takes the entries of an unfinished flush from the log', async () => {
    await using world = await ValueWorld.open({ memtableBytes: 64 << 10 })
    const machine = machineWith(await halfFlushed(world))
    await repaired(machine)
    expect(await contentOf(machine, directory)).toEqual(world.entries)
  })

  test('does not reuse the sequences of values whose keys are lost', async () => {
    await using world = await ValueWorld.open({ memtableBytes: 64 << 10 })
    const machine = machineWith(without(await halfFlushed(world), (name) => name.endsWith('.wal')))
    await repaired(machine)
    const db = await machine.run(machine.open({ memtableBytes: 64 << 10 }))
    void db.put(keyOf(0), 'n'.repeat(valueBytes))
    await machine.run(db.compact())
    const entry = await machine.run(db.getEntry(keyOf(0)))
    expect(entry?.sequence).toBeGreaterThan(3)
    expect(entry).toMatchObject({ value: 'n'.repeat(valueBytes) })
    await machine.run(db.close())
  })
})

test.each([
  { place: 'a value', offset: 70 },
  { place: 'the header', offset: 20 }
])('a member notices damage in $place of a value file, and a snapshot replaces it', async ({ offset }) => {
  const filled = async (count: number) => {
    const machine = await started()
    const member = await enter(machine)
    const entries = Array.from({ length: count }, (_, i) => at(i + 1, 1, put(keyOf(i), 'v'.repeat(valueBytes))))
    member.log.append(entries)
    member.log.setHardState({ term: 1, vote: 1, commit: count })
    await machine.run(member.log.sync())
    await machine.run(member.apply(entries))
    await machine.run(member.flush())
    return { machine, member }
  }
  const [source, { machine, member: before }] = [await filled(3), await filled(2)]
  const [name = ''] = valueFileNames(before.database)
  await machine.run(before.close())
  flip(machine, name, offset)
  const member = await enter(machine)
  expect((await failureOf(() => contentOfMember(machine, member))).code).toBe('VARVE_CORRUPTION')
  while (await machine.advance());
  expect(member.damage?.file).toBe(`${directory}/${name}`)
  await machine.run(member.install(ship(source.member, source.machine, machine)))
  expect(member.damage).toBeUndefined()
  expect(await contentOfMember(machine, member)).toEqual(await contentOfMember(source.machine, source.member))
  await machine.run(member.close())
  await source.machine.run(source.member.close())
})
