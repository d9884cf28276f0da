// Steady writes to a database that is large enough for tiered levels, compared with a Map. Crashes, full disks and bad
// sectors come between them.
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import { Database } from '../../../lib/database/database.ts'
import { tableName } from '../../../lib/disk/files.ts'
import type { OpenOptions } from '../../../lib/index.ts'
import { meetsRareEvents, report, seedCountOf, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { loggedBy } from '../support/loads.ts'
import { directory, Machine, machineTime, useMachineTime } from '../support/machine.ts'

beforeAll(useMachineTime)

const keyCount = 3_000
const valueBytes = 3_900
const dataBytes = keyCount * valueBytes
const batchSize = 16
const keyOf = (i: number): string => `key${String(i).padStart(6, '0')}`

class World {
  readonly machine: Machine
  readonly model = new Map<string, string>()
  readonly merges: Record<string, number> = {}
  readonly below: (count: number) => number
  db!: Database
  #writes = 0

  constructor(seed: number) {
    this.machine = new Machine(seed)
    this.below = drawsOf(randomOf(seed)).below
  }

  static async empty(seed: number, diskBytes = 2 ** 30): Promise<World> {
    const world = new World(seed)
    native.memoryCapacity(world.machine.fs, diskBytes)
    await world.open()
    return world
  }

  static async loaded(seed: number, diskBytes?: number): Promise<World> {
    const world = await World.empty(seed, diskBytes)
    for (let i = 0; i < keyCount; i += batchSize) await world.write((at) => i + at)
    return world
  }

  async open(): Promise<void> {
    const compaction = ({ reason }: { reason: string }) => {
      this.merges[reason] = (this.merges[reason] ?? 0) + 1
    }
    const sizes = { memtableBytes: 60 << 10, tableBytes: 256 << 10, limits: { diskReserveBytes: 64 << 10 } }
    const options: OpenOptions = { ...sizes, compression: 'none', durability: 'sync', events: { compaction } }
    this.db = await this.machine.run(this.machine.open(options))
  }

  /** Writes one batch. A size of 0 is a delete. */
  async write(numberOf = (_: number) => this.below(keyCount), bytesOf = () => valueBytes): Promise<void> {
    const operations = Array.from({ length: batchSize }, (_, at) => {
      const [key, bytes] = [keyOf(numberOf(at)), bytesOf()]
      const value = String(++this.#writes).padEnd(bytes)
      return bytes === 0 ? { type: 'del' as const, key } : { type: 'put' as const, key, value }
    })
    await this.machine.run(this.db.batch(operations))
    for (const { key, value } of operations) value === undefined ? this.model.delete(key) : this.model.set(key, value)
  }

  /** Overwrites this share of the data while compactions keep up. Returns what they write for each byte. */
  async overwrite(share: number, between?: () => unknown): Promise<number> {
    const before = this.written
    for (let i = 0; i < share * keyCount; i += batchSize) {
      await this.write()
      await this.machine.run(this.db.drain())
      between?.()
    }
    return (this.written - before) / (share * dataBytes)
  }

  async clear(first: number, count: number): Promise<void> {
    await this.machine.run(this.db.clear({ gte: keyOf(first), lt: keyOf(first + count) }))
    for (let i = first; i < first + count; i++) this.model.delete(keyOf(i))
  }

  /** Reads one entry from each of so many random places among the first keys. */
  scan(count: number, keys = keyCount): void {
    for (let i = 0; i < count; i++)
      Array.from(this.db.keys({ gte: keyOf(this.below(keys)), lt: keyOf(keys), limit: 1 }))
  }

  get bytes(): number {
    return this.db.stats().levels.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  get written(): number {
    return this.db.stats().background.compactionBytesWritten
  }

  /** The levels below level 0 that have tables. */
  get runs(): number {
    return this.db.stats().levels.filter(({ tables }, level) => level > 0 && tables > 0).length
  }

  /** A get stops at the highest level that has its key, so only gets show levels in the wrong order. */
  async check(options = {}, model = this.model): Promise<void> {
    const keys = Array.from({ length: 2 * keyCount }, (_, i) => keyOf(i))
    const values = await this.machine.run(this.db.getMany(keys, options))
    expect(keys.filter((key, i) => values[i] !== model.get(key))).toEqual([])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.check()
    await this.machine.run(this.db.close())
    expect(await this.machine.run(this.machine.verify())).toMatchObject({ ok: true })
    this.machine.release()
  }
}

test('steady writes cost fewer bytes where the disk has room, and still fit on a tight disk', async () => {
  const factors = []
  for (const times of [10, 1.5, 1.35]) {
    await using world = await World.loaded(1, Math.round(times * dataBytes))
    await world.overwrite(0.4)
    factors.push(await world.overwrite(0.6))
  }
  expect(factors[0]).toBeLessThan(0.6 * (factors[2] as number))
})

test('a restart keeps the runs, and scans beside the writes merge them', async () => {
  await using world = await World.loaded(1)
  while (world.runs < 5) await world.overwrite(0.05)
  await world.machine.run(world.db.close())
  await world.open()
  await world.machine.run(world.db.drain())
  expect(world.runs).toBeGreaterThan(3)
  await world.overwrite(0.1, () => world.scan(10 * batchSize))
  expect(world.runs).toBeLessThanOrEqual(3)
})

test('in a pause of the writes, overwritten entries pay for the merges of their runs', async () => {
  await using world = await World.loaded(1)
  await world.overwrite(1)
  const [size, written] = [world.bytes, world.written]
  await world.machine.sleep(10_000)
  expect(world.bytes).toBeLessThan(Math.min(size, 1.2 * dataBytes))
  expect(world.written - written).toBeLessThan(8 * (size - world.bytes))
})

describe('after a load of new keys', () => {
  async function loadedAtRandom(): Promise<World> {
    const world = await World.empty(1)
    for (let i = 0; i < keyCount || world.runs < 5; i += batchSize) {
      await world.write((at) =>
        i < keyCount ? 2 * (((i + at) * 7919) % keyCount) : 1 + 2 * (((i + at) * 7919) % keyCount)
      )
      await world.machine.run(world.db.drain())
    }
    return world
  }

  test('neither rest nor a few gets rewrite the runs, and no timer waits for reads', async () => {
    await using world = await loadedAtRandom()
    const { written, runs } = world
    await world.machine.sleep(60_000)
    for (let i = 0; i < 1000; i++) world.db.getSync(keyOf(world.below(2 * keyCount)))
    await world.machine.sleep(60_000)
    expect([world.written, world.runs, machineTime().timerCount]).toEqual([written, runs, 0])
  })

  test('scans pay once, and only for their key range', async () => {
    await using world = await loadedAtRandom()
    await world.machine.sleep(60_000)
    const writtenFor = async (scans: number, keys: number): Promise<number> => {
      const before = world.written
      for (let left = scans; left > 0; left -= 50) {
        world.scan(50, keys)
        await world.machine.sleep(10)
      }
      return (world.written - before) / dataBytes
    }
    const forOneRange = await writtenFor(1000, keyCount / 20)
    expect(forOneRange).toBeGreaterThan(0)
    expect(forOneRange).toBeLessThan(0.4)
    expect(await writtenFor(1000, keyCount / 20)).toBe(0)
    expect(await writtenFor(10_000, 2 * keyCount)).toBeLessThan(2)
    expect(world.runs).toBeLessThanOrEqual(3)
  })

  test('close neither starts nor awaits a merge for reads', async () => {
    await using world = await loadedAtRandom()
    await world.machine.run(world.db.close())
    await world.open()
    await world.write()
    await world.machine.sleep(10_000)
    const merges = { ...world.merges }
    world.scan(5000)
    // The alarm starts a merge in the next turn, but the machine does not run its job.
    for (let turns = 0; turns < 3; turns++) await new Promise(setImmediate)
    expect(Database.componentsOf(world.db).scheduler.isWorking).toBe(true)
    await world.machine.run(world.db.close())
    expect(world.merges).toEqual(merges)
    await world.open()
  })
})

test('compact() merges in parts if the disk has no room for a copy of the data', async () => {
  await using world = await World.loaded(1, 1.5 * dataBytes)
  await world.overwrite(0.1)
  await world.machine.run(world.db.compact())
  expect([world.runs, world.db.stats().levels[0]?.tables]).toEqual([1, 0])
})

test('a bulk load onto tiered levels bypasses the log', async () => {
  await using world = await World.loaded(1)
  while (world.runs < 5) await world.overwrite(0.05)
  const logged = loggedBy(world.db)
  const entries = [...world.model.keys()].filter((_, i) => i % 2).map((key) => [key, key.padEnd(valueBytes)] as const)
  await world.machine.run(world.db.load(entries))
  for (const [key, value] of entries) world.model.set(key, value)
  expect(loggedBy(world.db)).toBe(logged)
  await world.check()
  await world.overwrite(0.1)
})

/** Random, clustered or appended keys, with some deletes, large values and deleted ranges. */
async function writeMixed(world: World, batches: number): Promise<void> {
  const { below, machine } = world
  let next = below(1.3 * keyCount)
  const numberOf = [undefined, undefined, undefined, () => next + below(300), () => next++][below(5)]
  for (let i = 0; i < batches; i++) {
    await world.write(numberOf, () => [0, 0, 5_000][below(40)] ?? valueBytes)
    if (below(10) === 0) await world.clear(below(keyCount), 1 + below(60))
    for (let steps = below(60); steps > 0 && (await machine.advance()); steps--);
  }
}

const events: readonly ((world: World) => Promise<void>)[] = [
  async function crash(world) {
    native.memoryCrash(world.machine.fs, 1 + world.below(2 ** 31))
    await world.machine.run(world.db.close().catch(() => undefined))
    await world.open()
  },
  async function snapshot(world) {
    const [snapshot, model] = [world.db.snapshot(), new Map(world.model)]
    await writeMixed(world, 40)
    await world.check({ snapshot }, model)
    await snapshot.close()
  },
  async function fullDisk(world) {
    const { fs } = world.machine
    await world.machine.run(world.db.drain())
    native.memoryCapacity(fs, 2 ** 30 - native.diskSpaceNow(fs, '/').freeBytes + dataBytes / 8)
    await writeMixed(world, 40).catch((error) => expect(error.code).toBe('VARVE_DISK_FULL'))
    await world.machine.sleep(10_000)
    await world.clear(0, keyCount / 4)
    await world.machine.sleep(20_000)
    expect(world.db.health).toBe('ok')
    native.memoryCapacity(fs, 2 ** 30)
  },
  async function badSector(world) {
    const tables = Database.componentsOf(world.db).tree.version.levels.slice(1, -1).flat()
    const badFile = `${directory}/${tableName(tables[world.below(tables.length)]?.number as number)}`
    native.memoryFaults(world.machine.fs, { atCall: 0, badFile, badOffset: 0 })
    await writeMixed(world, 40)
    native.memoryFaults(world.machine.fs, null)
    await world.machine.run(world.db.drain())
  }
]

test('tiered levels keep every write through crashes, snapshots, a full disk and a bad sector', async () => {
  const merges: Record<string, number> = {}
  const seeds = seedCountOf('tiered levels', { short: 1, long: 100 })
  for (let i = 0, first = seedOf('tiered levels'); i < seeds; i++) {
    await using world = await World.loaded(first + i)
    for (let round = 0; round < events.length; round++) {
      await world.overwrite(0.2)
      await writeMixed(world, 30 + world.below(40))
      await events[(i + round) % events.length]?.(world)
      await world.check()
    }
    for (const [reason, count] of Object.entries(world.merges)) merges[reason] = (merges[reason] ?? 0) + count
  }
  report('tiered levels', { seeds, merges })
  if (meetsRareEvents) expect(Object.keys(merges)).toEqual(expect.arrayContaining(['level0', 'runs', 'range', 'size']))
})
