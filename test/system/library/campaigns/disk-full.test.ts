// A disk fills up repeatedly: puts are refused, deletes and reads continue, no acknowledged write is lost, no file is
// left behind, and puts are accepted again as soon as there is space.
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { failureOf } from '../../../lib/support/databases.ts'
import { filesOf, Machine, useMachineTime } from '../../../lib/support/machine.ts'
import { campaign, report, seedOf } from '../../../support/campaign.ts'
import { fileCountOf, layoutAt, layouts, noise } from '../../../support/layouts.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

beforeAll(useMachineTime)

const { cycles, diskBytes } = campaign('disk full in memory', {
  short: { cycles: 3, diskBytes: 3 << 19 },
  long: { cycles: 200, diskBytes: 3 << 20 }
})
const seed = seedOf('disk full in memory')
const small: OpenOptions = { memtableBytes: 16 << 10, tableBytes: 32 << 10, blockCacheBytes: 0, durability: 'os' }

/** A database on a small disk, and its expected content. */
class Filling {
  readonly machine: Machine
  readonly model = new Map<string, string>()
  readonly #draws
  readonly capacity: number
  db: Database
  healthWhenRefused: string | undefined
  counts = { puts: 0, refused: 0, stops: 0, deletes: 0 }

  private constructor(machine: Machine, capacity: number, db: Database, ownSeed: number) {
    this.machine = machine
    this.capacity = capacity
    this.db = db
    this.#draws = drawsOf(randomOf(ownSeed))
  }

  static async open(capacity: number, options: OpenOptions, ownSeed = seed): Promise<Filling> {
    const machine = new Machine(ownSeed)
    native.memoryCapacity(machine.fs, capacity)
    const db = await machine.run(machine.open({ ...small, ...options }))
    return new Filling(machine, capacity, db, ownSeed)
  }

  async #refusedFor(write: Promise<void>): Promise<boolean> {
    try {
      await this.machine.run(write)
      return false
    } catch (error) {
      expect(error).toMatchObject({ code: 'VARVE_DISK_FULL' })
      this.healthWhenRefused = this.db.health
      return true
    }
  }

  /** Puts until one is refused. */
  async fill({ isCalm = false } = {}): Promise<void> {
    const { below } = this.#draws
    for (;;) {
      const key = `key${below(2000)}`
      const value = noise(this.counts.puts++, 200 + below(3000))
      if (await this.#refusedFor(this.db.put(key, value))) break
      this.model.set(key, value)
      if (isCalm) await this.letCatchUp()
      if (below(50) === 0) await this.check(2)
    }
    this.counts.refused++
    expect(this.healthWhenRefused).toBe('stopped')
  }

  async delete(share: number): Promise<void> {
    const { below } = this.#draws
    for (const key of [...this.model.keys()]) {
      if (below(100) >= share * 100) continue
      if (await this.#refusedFor(this.db.del(key))) continue
      this.model.delete(key)
      this.counts.deletes++
    }
  }

  async check(keysMax: number): Promise<void> {
    const { below } = this.#draws
    for (let i = 0; i < keysMax; i++) {
      const key = `key${below(2000)}`
      expect(await this.machine.run(this.db.get(key))).toBe(this.model.get(key))
    }
  }

  async checkAll(): Promise<void> {
    const entries = new Map(await this.machine.run(this.db.iterator().all()))
    expect(entries.size).toBe(this.model.size)
    expect([...this.model.keys()].filter((key) => entries.get(key) !== this.model.get(key))).toEqual([])
  }

  sleep(ms: number): Promise<void> {
    return this.machine.sleep(ms)
  }

  /** The machine runs flushes only while the test waits for something. */
  async letCatchUp(): Promise<void> {
    if (this.db.stats().memory.frozen > 0) await this.sleep(1)
  }

  /** Waits up to a minute until puts are accepted again. */
  async untilResumed(): Promise<void> {
    for (let i = 0; i < 600 && this.db.health === 'stopped'; i++) await this.sleep(100)
    expect(this.db.health, JSON.stringify(this.db.stats())).not.toBe('stopped')
  }

  /** Checks that there are only files that belong to the current state. */
  async checkFiles(): Promise<void> {
    await this.machine.run(this.db.drain())
    await this.sleep(100)
    const names = [...(await filesOf(this.machine)).keys()]
    const tables = fileCountOf(this.db.stats())
    expect(names.filter((name) => name.endsWith('.sst')).length, names.join(' ')).toBe(tables)
    expect(names.filter((name) => name.startsWith('MANIFEST')).length, names.join(' ')).toBe(1)
    expect(names.filter((name) => name.endsWith('.tmp'))).toEqual([])
    // The active segment, the next one, two recycled ones, and those that the memtable still needs.
    expect(names.filter((name) => name.endsWith('.wal')).length, names.join(' ')).toBeLessThan(7)
  }

  async reopen(options: OpenOptions): Promise<void> {
    const { machine } = this
    await machine.run(this.db.close())
    expect(await machine.run(machine.verify())).toMatchObject({ ok: true })
    native.memoryCapacity(machine.fs, 0)
    this.db = await machine.run(machine.open({ ...small, ...options }))
    await this.checkAll()
    await machine.run(this.db.close())
    machine.release()
  }
}

const reserves = [
  { name: 'no reserve', limits: { diskReserveBytes: 0 } },
  { name: 'a reserve', limits: { diskReserveBytes: 300 << 10 } },
  { name: 'the usual reserve', limits: {} }
].map((reserve, i) => ({ ...reserve, layout: layoutAt(seed + i) }))

test.each(reserves)(
  '$name: the disk fills up, puts are refused, and they continue when there is space, repeatedly',
  async ({ name, limits, layout }) => {
    const filling = await Filling.open(diskBytes, { limits, ...layout })
    for (let cycle = 1; cycle <= cycles; cycle++) {
      await filling.fill()
      await filling.checkAll()
      native.memoryCapacity(filling.machine.fs, filling.capacity * 2)
      await filling.untilResumed()
      await filling.checkFiles()
      await filling.delete(cycle % 3 === 0 ? 1 : 0.5)
      await filling.checkAll()
      await filling.machine.run(filling.db.compact())
      native.memoryCapacity(filling.machine.fs, filling.capacity)
    }
    expect(filling.db.stats().background.collections > 0).toBe(layout.largeValueBytes > 0)
    const { stops } = filling.db.stats().disk
    expect(stops).toBeGreaterThanOrEqual(cycles)
    console.log(`disk full, ${name}: ${JSON.stringify({ ...filling.counts, stops })}`)
    report(`disk full in memory, ${name}`, { ...filling.counts, stops })
    await filling.reopen({ limits })
  }
)

test.each([1, 0.5, 0.2].flatMap((share, i) => [[share, {}] as const, [share, layoutAt(i)] as const]))(
  'deletes on a full disk free space without further calls (share %d, %j)',
  async (share, layout) => {
    const filling = await Filling.open(2 << 20, layout)
    for (let cycle = 1; cycle <= Math.ceil(cycles / 3); cycle++) {
      await filling.fill()
      await filling.delete(share)
      await filling.untilResumed()
      await filling.checkAll()
      await filling.checkFiles()
    }
    await filling.reopen({})
  }
)

test('on a full disk, value files are collected within the reserve for little garbage', async () => {
  const filling = await Filling.open(3 << 20, { ...layouts[0], limits: { diskReserveBytes: 100 << 10 } })
  const { machine, db, model } = filling
  for (let i = 0; db.health !== 'stopped'; i++) {
    const [key, value] = [`${i % 14}.${i}`, noise(i, 1000)]
    await machine.run(db.put(key, value))
    model.set(key, value)
    await filling.letCatchUp()
  }
  const before = db.stats().values.bytes
  await machine.run(db.deleteRange({ prefix: '5.' }))
  for (const key of model.keys()) if (key.startsWith('5.')) model.delete(key)
  // Without this, the flush of the last memtable could free enough.
  native.memoryCapacity(machine.fs, filling.capacity - (60 << 10))
  await filling.untilResumed()
  expect(db.stats().values.bytes).toBeLessThan(before)
  await filling.reopen({})
})

/** Each type with `add`, which stores about 3 KB, and `remove`, which takes one element or many. */
const collectionsOf = (db: Database) => {
  const [list, hash, set, board, stream] = [db.list('c'), db.hash('c'), db.set('c'), db.sortedSet('c'), db.stream('c')]
  const namesAt = (i: number): string[] => Array.from({ length: 16 }, (_, n) => noise(i * 16 + n, 190))
  return {
    list: { handle: list, add: (i: number) => list.pushMany(namesAt(i)), remove: () => list.trim(16) },
    hash: {
      handle: hash,
      add: (i: number) => hash.setMany(namesAt(i).map((name) => [name, ''])),
      remove: (i: number) => hash.deleteMany(namesAt(i))
    },
    set: {
      handle: set,
      add: (i: number) => set.addMany(namesAt(i)),
      remove: (i: number) => set.deleteMany(namesAt(i))
    },
    sortedSet: {
      handle: board,
      add: (i: number) => board.addMany(namesAt(i).map((name) => [name, i])),
      remove: (i: number) => (i % 2 === 0 ? board.popMinMany(16) : board.deleteMany(namesAt(i)))
    },
    stream: {
      handle: stream,
      add: (i: number) =>
        db.transaction(async (transaction) => {
          await transaction.stream('c').group('g').create()
          for (const name of namesAt(i)) await transaction.stream('c').add({ name })
        }),
      remove: async () => {
        const entries = await stream.group('g').consumer('new').read({ limit: 16 })
        await stream.group('g').acknowledgeMany(entries.map(({ id }) => id))
        await stream.trim({ maxSize: (await stream.size()) - entries.length })
      }
    }
  }
}

test.each([
  ['list', 'removals'],
  ['hash', 'removals'],
  ['set', 'clear'],
  ['sortedSet', 'removals'],
  ['stream', 'removals'],
  ['list', 'del']
] as const)('a %s that has filled the disk gives its space back after %s', async (type, way) => {
  const filling = await Filling.open(3 << 19, {})
  const { machine, db } = filling
  const { handle, add, remove } = collectionsOf(db)[type]
  let count = 0
  const refusal = await failureOf(async () => {
    for (; ; count++) {
      await machine.run<unknown>(add(count))
      await filling.letCatchUp()
    }
  })
  expect([refusal.code, await machine.run(handle.size())]).toEqual(['VARVE_DISK_FULL', count * 16])
  const before = db.stats().disk.freeBytes ?? 0
  if (way === 'removals') {
    for (let i = 0; i < count - 1; i++) {
      await machine.run<unknown>(remove(i))
      await filling.sleep(10)
    }
  } else await machine.run(way === 'clear' ? handle.clear() : db.del('c'))
  expect(await machine.run(handle.size())).toBe(way === 'removals' ? 16 : 0)
  await filling.sleep(60_000)
  await filling.untilResumed()
  expect(db.stats().disk.freeBytes).toBeGreaterThan(before + (200 << 10))
  await machine.run<unknown>(add(count))
  await filling.reopen({})
})

test('the consumers of a stream that has filled the disk go on, and a trim gives its space back', async () => {
  const filling = await Filling.open(3 << 19, {})
  const { machine, db } = filling
  const stream = db.stream('c')
  const group = stream.group('g')
  await machine.run(group.create())
  const refusal = await failureOf(async () => {
    for (let i = 0; ; i++) {
      await machine.run(stream.add({ text: noise(i, 6_000) }))
      await filling.letCatchUp()
    }
  })
  const ids = (await machine.run(group.consumer('dead').read({ limit: 10 }))).map(({ id }) => id)
  const claimed = await machine.run(group.consumer('successor').claimIdle({ idleMs: 0 }))
  expect([refusal.code, claimed.length, await machine.run(group.acknowledgeMany(ids))]).toEqual([
    'VARVE_DISK_FULL',
    10,
    10
  ])
  await machine.run(stream.trim({ maxSize: 1 }))
  await filling.sleep(60_000)
  await filling.untilResumed()
  await machine.run(stream.add({ text: 'again' }))
  await filling.reopen({})
})

describe('a database that is stopped by a full disk', () => {
  /** Fills the disk up to the reserve, and records the events. */
  async function stopped(ownSeed = seed) {
    const events: unknown[] = []
    const note = (event: unknown): void => {
      events.push(event)
    }
    const options = { limits: { diskReserveBytes: 400 << 10 }, events: { stall: note, recovered: note, health: note } }
    const filling = await Filling.open(2 << 20, options, ownSeed)
    await filling.fill({ isCalm: true })
    // The space of the recycled segments is not enough.
    native.memoryCapacity(filling.machine.fs, filling.capacity - (200 << 10))
    return { filling, events, options, machine: filling.machine, db: filling.db }
  }
  async function check({ filling, options }: Awaited<ReturnType<typeof stopped>>): Promise<void> {
    await filling.checkAll()
    await filling.checkFiles()
    await filling.reopen(options)
  }

  test('reports the stall with its reserve, and its health', async () => {
    const { events } = await stopped()
    expect(events.slice(-2)).toMatchObject([
      { reason: 'disk', reserveBytes: 400 << 10, error: { code: 'VARVE_DISK_FULL' } },
      { before: 'ok', health: 'stopped' }
    ])
  })

  test('refuses puts, and batches that contain puts, without writing anything', async () => {
    const state = await stopped()
    const { machine, db } = state
    const { lastIndex } = db.stats().log
    const mixed = [
      { type: 'del' as const, key: 'key1' },
      { type: 'put' as const, key: 'new', value: '1' }
    ]
    for (const write of [() => db.put('new', '1'), () => db.batch(mixed)])
      expect(await failureOf(() => machine.run(write()))).toMatchObject({
        code: 'VARVE_DISK_FULL',
        message: expect.stringContaining('limits.diskReserveBytes')
      })
    expect(db.stats().log.lastIndex).toBe(lastIndex)
    native.memoryCapacity(machine.fs, 4 << 20)
    await machine.run(db.resume())
    await check(state)
  })

  test('can use its reserve for deletes and flushes', async () => {
    const state = await stopped()
    const { filling, machine, db } = state
    await machine.run(db.batch([{ type: 'del', key: 'key1' }]))
    filling.model.delete('key1')
    await machine.run(db.flush())
    native.memoryCapacity(machine.fs, 4 << 20)
    await machine.run(db.resume())
    await check(state)
  })

  // With the second seed, a compaction fails on the full disk, and reports that only when there is space again.
  test.each([seed, 2456921897])('accepts writes as soon as resume() finds enough space (seed %i)', async (ownSeed) => {
    const state = await stopped(ownSeed)
    const { filling, machine, db, events } = state
    events.length = 0
    native.memoryCapacity(machine.fs, 1)
    expect((await failureOf(() => machine.run(db.resume()))).code).toBe('VARVE_DISK_FULL')
    expect(db.health).toBe('stopped')
    native.memoryCapacity(machine.fs, 4 << 20)
    await machine.run(db.resume())
    expect(db.health).toBe('ok')
    expect(events).toMatchObject([{ reason: 'disk' }, { before: 'stopped', health: 'ok' }])
    await machine.run(db.put('new', '1'))
    filling.model.set('new', '1')
    await check(state)
  })
})

test.each([false, true])(
  'after a full disk the manifest continues in a new file (short writes: %s)',
  async (shortWrite) => {
    let renewed = 0
    for (let atCall = 1; atCall < 12; atCall++) {
      const filling = await Filling.open(0, { compression: 'none', limits: { diskReserveBytes: 0 } })
      const { machine, db, model } = filling
      const manifest = async (): Promise<string | undefined> =>
        [...(await filesOf(machine)).keys()].find((file) => file.startsWith('MANIFEST'))
      const before = await manifest()
      const put = async (key: string): Promise<void> => {
        await machine.run(db.put(key, 'v'.repeat(3000)))
        model.set(key, 'v'.repeat(3000))
      }
      await put('first')
      native.memoryFaults(machine.fs, { atCall, errno: 28, shortWrite, operations: 4 })
      for (let i = 0; i < 3; i++) {
        await put(`key${i}`).catch(() => undefined)
        await machine.run(db.flush()).catch(() => undefined)
      }
      native.memoryFaults(machine.fs, null)
      await machine.run(db.resume())
      await put('last')
      await machine.run(db.flush())
      await filling.checkFiles()
      if ((await manifest()) !== before) renewed++
      await filling.reopen({})
    }
    expect(renewed).toBeGreaterThan(1)
  }
)

test('a segment that could not be created leaves no file', async () => {
  for (let atCall = 1; atCall < 5; atCall++) {
    const filling = await Filling.open(0, { limits: { diskReserveBytes: 0 } })
    const { machine, db, model } = filling
    native.memoryFaults(machine.fs, { atCall, errno: 28, operations: 1 | 16 })
    for (let i = 0; i < 60; i++) {
      const written = db.put(`key${i}`, 'v'.repeat(3000)).then(() => model.set(`key${i}`, 'v'.repeat(3000)))
      await machine.run(written.catch(() => undefined))
    }
    native.memoryFaults(machine.fs, null)
    await machine.run(db.resume())
    await filling.checkFiles()
    await filling.reopen({})
  }
})
