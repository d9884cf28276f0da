// Tests how the block cache grows beside files that take more than half of the memory.
import { afterEach, beforeAll, expect, test, vi } from 'vitest'
import native from '#native'
import { machineLimits } from '../../../lib/base/memory.ts'
import { type OpenOptions, settingsOf } from '../../../lib/options/options.ts'
import { Machine, machineTime, useMachineTime } from '../../lib/support/machine.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'

beforeAll(useMachineTime)
afterEach(() => void vi.restoreAllMocks())

const MiB = 2 ** 20

function limitMemory(bytes: number): void {
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(bytes)
  machineLimits.memoryBytes = undefined
}

/** A database with files of 20 MB by default. Its block cache has the default size of 64 MiB. */
async function filled(memoryBytes: number, options: OpenOptions = {}, entries = 2000) {
  limitMemory(memoryBytes)
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ compression: 'none', memoryBytes: 256 * MiB, ...options }))
  for (let i = 0; i < entries; i++) void db.put(`${i}`, 'v'.repeat(10_000))
  await machine.run(db.flush())
  const { below } = drawsOf(randomOf(1))
  const read = async (isCold: boolean) => {
    native.memoryCold(machine.fs, isCold)
    await machine.run(db.getMany(Array.from({ length: entries }, () => `${below(entries)}`)))
  }
  /** The room for data. */
  const capacityAfter = (ms: number) => {
    machineTime().pass(ms)
    const { cacheCapacityBytes, cachePartBytes } = db.stats().reads
    return (cacheCapacityBytes - cachePartBytes) / MiB
  }
  const close = async () => {
    await machine.run(db.close())
    machine.release()
  }
  return { read, capacityAfter, [Symbol.asyncDispose]: close }
}

test('the cache does not grow while reads need the disk, and grows once they do not', async () => {
  await using db = await filled(32 * MiB)
  await db.read(false)
  await db.read(true)
  expect(db.capacityAfter(250)).toBe(8)
  await db.read(false)
  expect(db.capacityAfter(250)).toBe(9)
})

test('the cache stops growing when it holds what is read', async () => {
  await using db = await filled(32 * MiB)
  for (let i = 0; i < 40; i++) {
    await db.read(false)
    db.capacityAfter(250)
  }
  expect(db.capacityAfter(10_000)).toBeGreaterThanOrEqual(20)
  expect(db.capacityAfter(0)).toBeLessThanOrEqual(32)
})

test('the cache does not grow if even its maximum would hold only a part of what is read', async () => {
  await using db = await filled(32 * MiB, { largeValueBytes: 0 }, 10_000)
  await db.read(false)
  expect(db.capacityAfter(250)).toBe(8)
})

test('the cache grows on a system that cannot read without waiting', async () => {
  await using db = await filled(32 * MiB)
  await db.read(true)
  expect(db.capacityAfter(250)).toBe(9)
})

test.each([
  ['the files are small', 64 * MiB, {}],
  ['the size is given', 32 * MiB, { blockCacheBytes: 64 * MiB }]
])('the cache has its full size from the start if %s', async (_, memoryBytes, options) => {
  await using db = await filled(memoryBytes, options)
  expect(db.capacityAfter(0)).toBe(64)
})

test.each([
  [128, { memoryBytes: 64, memtableBytesMax: 4, cacheBytesMax: 36 }],
  [256, { memoryBytes: 128, memtableBytesMax: 8, cacheBytesMax: 72 }],
  [512, { memoryBytes: 256, memtableBytesMax: 16, cacheBytesMax: 144 }],
  [2048, { memoryBytes: 592, memtableBytesMax: 21, cacheBytesMax: 423 }]
])('the defaults fit a container of %i MiB', (containerMiB, sizes) => {
  limitMemory(containerMiB * MiB)
  const inBytes = Object.entries(sizes).map(([name, size]) => [name, size * MiB])
  expect(settingsOf()).toMatchObject(Object.fromEntries(inBytes))
})

test('a cache size that is given has room beside the memtables, and bounds indexes too', () => {
  limitMemory(256 * MiB)
  const settings = settingsOf({ blockCacheBytes: 100 * MiB })
  expect(settings).toMatchObject({ memoryBytes: 140 * MiB, cacheBytesMax: 100 * MiB })
})

test('indexes take more than the room for data, also while no timer runs', async () => {
  limitMemory(32 * MiB)
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ memoryBytes: 256 * MiB, compression: 'none' }))
  const keys = Array.from({ length: 3000 }, (_, i) => `${i}`.padEnd(4000, 'k'))
  for (const key of keys) void db.put(key, 'v'.repeat(4096))
  await machine.run(db.flush())
  for (const key of keys) db.getSync(key)
  expect(db.stats().reads.cachePartBytes).toBeGreaterThan(3000 * 4000)
  await machine.run(db.close())
  machine.release()
})

test('a closed database leaves no timer behind', async () => {
  await (await filled(32 * MiB))[Symbol.asyncDispose]()
  expect(machineTime().timerCount).toBe(0)
})
