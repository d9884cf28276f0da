// Files grow with the database. Most tests run the picker on the metadata of a model.
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { GiB, lastLevel, MiB, Model, writeFactorsOf } from '../../../../bench/profiling/terabyte/model.mjs'
import { fileBytesOn } from '../../../../lib/engine/compaction/file-sizes.ts'
import { LeveledPicker } from '../../../../lib/engine/compaction/leveled.ts'
import type { Compaction } from '../../../../lib/engine/compaction/picker.ts'
import { joinCreditAfter } from '../../../../lib/engine/compaction/small-files.ts'
import { Health, type HealthContext } from '../../../../lib/engine/tree/health.ts'
import { bytesOf, filesOf, type TableFile, valueLevel } from '../../../../lib/engine/tree/version.ts'
import { noise } from '../../../support/layouts.ts'
import { useMachineTime } from '../../support/machine.ts'
import { keyOf, ValueWorld } from '../../support/value-world.ts'

beforeAll(useMachineTime)

const defaults = { memtableBytes: 16 * MiB, tableBytes: 32 * MiB }
const picker = new LeveledPicker(defaults)
const none: ReadonlySet<number> = new Set()
const anySpace = Number.POSITIVE_INFINITY

function modelOf(bytes: number, fileBytes = 32 * MiB, level = lastLevel): Model {
  const model = new Model(picker, bytes)
  const values = (_: number, valueBytes: number) => ({ valueBytes, entries: Math.floor(valueBytes / 5120) })
  model.fill(level, Math.ceil(bytes / fileBytes) + 1, fileBytes, level === valueLevel ? values : undefined)
  return model
}

const joinOf = ({ version }: Model, busy = none, bytesMax = GiB) => picker.join(version, busy, anySpace, bytesMax)
const inputsOf = (picked: Compaction | undefined): readonly TableFile[] => picked?.inputs[0]?.tables ?? []

describe('the size of a table', () => {
  const sizesOf = ({ version }: Model, options = {}, spaceBytes = anySpace): number[] =>
    [4, 5, 6].map((level) => fileBytesOn(level, version, { ...defaults, ...options }, spaceBytes) / MiB)

  test('grows with the last level, and stays in a small database', () => {
    expect(sizesOf(modelOf(15 * GiB))).toEqual([32, 32, 32])
    expect(joinOf(modelOf(15 * GiB, 4 * MiB))).toBeUndefined()
    expect(sizesOf(modelOf(20 * GiB))).toEqual([32, 32, 64])
    expect(sizesOf(modelOf(1024 * GiB, 512 * MiB))).toEqual([32, 64, 512])
  })

  test('is limited by the memtable, the memory, the free space and a given tableBytes', () => {
    const model = modelOf(1024 * GiB, 512 * MiB)
    expect(sizesOf(model, { memtableBytes: 8 * MiB })).toEqual([32, 32, 256])
    expect(sizesOf(model, { memoryBytes: 128 * MiB })).toEqual([32, 32, 128])
    expect(sizesOf(model, {}, GiB)).toEqual([32, 32, 64])
    expect(sizesOf(model, {}, 0)).toEqual([32, 32, 32])
    model.apply({ add: [], remove: [], options: { tableBytes: 32 * MiB } })
    expect(sizesOf(model)).toEqual([32, 32, 32])
  })

  test('is limited by long keys, and by the entries that fit into memory', () => {
    const model = modelOf(1024 * GiB, 512 * MiB)
    const tables = [model.table(0, 1, MiB, { keyLast: Buffer.alloc(472, 255) })]
    const merge = { reason: 'size', inputs: [{ level: 5, tables }], outputLevel: 6, isMove: false } as const
    const limits = new LeveledPicker({ ...defaults, memoryBytes: 128 * MiB }).outputLimitsOf(
      merge,
      model.version,
      anySpace
    )
    expect(limits).toEqual({ bytes: 64 * MiB, entries: 1 << 20 })
  })
})

test('random overwrites make the tables grow, and no compaction is long', () => {
  const model = modelOf(32 * GiB)
  writeFactorsOf(model, 64 * MiB, 4 * GiB)
  expect(filesOf(model.version.levels).length).toBeLessThan(700)
  expect(model.readBytesMax).toBeLessThan(GiB)
})

test.each([
  [64 * GiB, 32 * MiB],
  [64 * MiB, 5 * MiB]
])('with %i bytes free beside 96 MiB of data, a table has %i bytes', (spaceBytes, bytes) => {
  const { version } = modelOf(64 * MiB, 32 * MiB)
  const inputs = [{ level: lastLevel, tables: version.levels[lastLevel] ?? [] }]
  const merge: Compaction = { reason: 'manual', inputs, outputLevel: lastLevel, isMove: false }
  expect(picker.outputLimitsOf(merge, version, spaceBytes).bytes / bytes).toBeCloseTo(1)
})

describe('joins of small files', () => {
  test.each([lastLevel, valueLevel])('rewrite each file of level %i once, an output at a time', (level) => {
    const model = modelOf(40 * GiB, 10 * MiB, level)
    for (let picked = joinOf(model); picked !== undefined; picked = joinOf(model)) model.apply(model.compact(picked))
    expect(model.version.levels[level]?.length).toBeLessThan(360)
    expect(model.readBytesMax).toBeLessThanOrEqual(128 * MiB)
    expect(model.written[level]).toBeLessThan(41 * GiB)
  })

  test('keep up with a load in key order, for at most twice its bytes', () => {
    const model = new Model(picker, 0)
    for (let creditBytes = 0; model.keys < 48 * MiB;) {
      model.apply(model.flush(16 * MiB, true))
      model.settle()
      creditBytes = joinCreditAfter(creditBytes, 16 * MiB)
      const picked = joinOf(model, none, creditBytes)
      creditBytes -= bytesOf(inputsOf(picked))
      if (picked !== undefined) model.apply(model.compact(picked))
    }
    expect(model.version.levels[lastLevel]?.length).toBeLessThan(700)
    expect(model.written[lastLevel]).toBeLessThan(2 * 48 * GiB)
  })

  test('wait for their credit, and leave out a damaged file', () => {
    const model = modelOf(40 * GiB, 10 * MiB)
    expect(joinOf(model, none, 100 * MiB)).toBeUndefined()
    const { number } = inputsOf(joinOf(model))[2] as TableFile
    expect(inputsOf(joinOf(model, new Set([number])))[0]?.number).toBe(number + 1)
  })

  test('do not carry garbage past compact()', async () => {
    await using world = await ValueWorld.open({ memtableBytes: 16 << 10 })
    for (let at = 0; at < 12; at++) {
      for (const key of [keyOf(2 * at), keyOf(2 * at + 1)]) void world.db.put(key, noise(at, 5000))
      await world.flush()
    }
    for (const at of [20, 22]) void world.db.del(keyOf(at))
    await world.flush()
    // As in a large database, a join of the last value files is due whenever they have garbage.
    let joins = 0
    const join = vi.spyOn(LeveledPicker.prototype, 'join').mockImplementation(({ levels }) => {
      const tables = levels[valueLevel]?.slice(-2) ?? []
      if (tables.length < 2 || tables.some(({ garbageBytes }) => !garbageBytes) || joins++ > 0) return undefined
      return { reason: 'small', inputs: [{ level: valueLevel, tables }], outputLevel: valueLevel, isMove: false }
    })
    try {
      await world.run(world.db.compact())
    } finally {
      join.mockRestore()
    }
    expect(world.db.stats().values.garbageBytes).toBe(0)
  })

  test('keep the values and the garbage of a real database', async () => {
    await using world = await ValueWorld.open({ memtableBytes: 16 << 10 })
    let joins = 0
    world.db.on('compaction', ({ reason }) => {
      if (reason === 'small') joins++
    })
    for (let at = 0; at < 1200; at++) {
      for (const key of [keyOf(at), keyOf(at), keyOf(at % 10 === 0 ? at >> 1 : at)].map((one, i) => `${one}.${i}`)) {
        world.model.set(key, noise(at, 5000))
        void world.db.put(key, world.model.get(key) as string)
      }
      await world.flush()
    }
    await world.run(world.db.drain())
    const { files, garbageBytes } = world.db.stats().values
    expect(joins).toBeGreaterThan(100)
    expect(files).toBeLessThan(700)
    expect(Math.round(garbageBytes / 5000 / 10)).toBe(6)
    await world.check()
  })
})

test.each([
  [32, 'ok'],
  [512, 'stopped']
])('with 900 MiB free and tables of %i MiB, the state is %s', async (tableMiB, state) => {
  const tree = {
    version: modelOf(256 * GiB, tableMiB * MiB).version,
    memtableSize: { bytes: 16 * MiB },
    memtableBytes: () => 0,
    unflushedBytes: () => 0,
    obsolete: new Map(),
    pins: { keptForCopiesBytes: 0 },
    pressure: () => 'none'
  }
  const disk = {
    renewLock: async () => {},
    freeBytes: async () => 900 * MiB,
    stored: { stat: async () => ({ links: 1 }) }
  }
  const listeners = { onMeasured() {}, onStop() {}, emit() {}, compactedBytes: () => 0, hasOldSnapshot: () => false }
  const context = {
    tree,
    disk,
    directory: '/data',
    reserveBytes: 64 * MiB,
    segmentBytes: 8 * MiB,
    isOverBudget: () => false,
    ...listeners
  }
  const health = new Health(context as unknown as HealthContext)
  health.check()
  await expect.poll(() => health.freeBytes).toBe(900 * MiB)
  await health.close()
  expect(health.state).toBe(state)
})

test('a pick compares few of the tables of a large level', () => {
  const model = modelOf(512 * GiB, 16 * MiB)
  model.fill(5, 8192, 16 * MiB)
  let reads = 0
  const counted = (tables: readonly TableFile[]) =>
    new Proxy(tables, {
      get(target, name) {
        reads++
        return Reflect.get(target, name)
      }
    })
  const version = { ...model.version, levels: model.version.levels.map(counted) }
  const pick = () => picker.pick(version, none)
  // The first one sums up the levels.
  pick()
  reads = 0
  expect(pick()).toMatchObject({ reason: 'size', outputLevel: 6 })
  expect(reads).toBeLessThan(256 * 50)
})
