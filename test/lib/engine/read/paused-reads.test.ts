// Reads of large values pause by their bytes, and a getMany that pauses keeps the state of its call.
import { readdirSync } from 'node:fs'
import { afterEach, beforeEach, expect, test } from 'vitest'
import native from '#native'
import { timers } from '../../../../lib/base/timers.ts'
import { type Database, open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { openMemory } from '../../support/databases.ts'

const { monotonicMs, nextTurn } = timers
let turns = 0

// Each slice of work is over as soon as its clock is read.
beforeEach(() => {
  let addedMs = 0
  timers.monotonicMs = () => {
    addedMs += 2
    return monotonicMs() + addedMs
  }
  timers.nextTurn = (call) => {
    turns++
    nextTurn(call)
  }
})
afterEach(() => void Object.assign(timers, { monotonicMs, nextTurn }))

const keys = Array.from({ length: 40 }, (_, i) => `k${i}`)
const texts = keys.map((key) => key.padEnd(100_000, '.'))
const areRight = (values: readonly unknown[]) => values.every((value, i) => String(value) === texts[i])

async function filled(place: string, clock = Date.now): Promise<Database> {
  const fs = native.memoryFileSystem()
  const db = await openMemory(fs, { clock })
  await db.batch(keys.map((key, i) => ({ type: 'put', key, value: texts[i] as string, ttl: 3_600_000 })))
  if (place !== 'memtable') await db.flush()
  // The first values are cached, so that the read pauses before it meets those that need the disk.
  if (place === 'partly cold') await db.getMany(keys.slice(0, 25))
  native.memoryCold(fs, place === 'partly cold')
  return db
}

test.each(['buffer', 'utf8'] as const)("each read of a long '%s' value counts by its bytes", async (valueEncoding) => {
  await using db = await filled('memtable')
  const target = Buffer.alloc(100_000)
  const reads = [
    [1, () => db.get('k0', { valueEncoding })],
    [1, () => db.getEntry('k0', { valueEncoding })],
    [1, () => db.getMany(['k0'], { valueEncoding })],
    [1, () => db.getInto('k0', target)],
    [4, () => db.getMany(keys, { valueEncoding })]
  ] as const
  for (const [least, read] of reads) {
    turns = 0
    await read()
    expect(turns).toBeGreaterThanOrEqual(least)
  }
})

test.each(['memtable', 'table', 'partly cold'])('getMany keeps its state and time in a %s', async (place) => {
  let now = 1_000_000
  await using db = await filled(place, () => now)
  const snapshot = db.snapshot()
  const reads = [db.getMany(keys), db.getMany(keys, { valueEncoding: 'buffer' }), db.getMany(keys, { snapshot })]
  snapshot.close()
  now += 7_200_000
  await Promise.all([db.put('k38', 'new'), db.del('k39'), db.compact()])
  expect((await Promise.all(reads)).map(areRight)).toEqual([true, true, true])
})

test.each(['memtable', 'partly cold'])('getMany in a %s outlasts close', async (place) => {
  const db = await filled(place)
  const [values] = await Promise.all([db.getMany(keys, { valueEncoding: 'buffer' }), db.close()])
  expect(areRight(values)).toBe(true)
})

test('getMany releases its view, also after an error', async () => {
  await using db = await open(scratch())
  await db.batch(keys.map((key, i) => ({ type: 'put', key, value: texts[i] as string })))
  await db.flush()
  const decode = (bytes: Buffer): string => {
    if (bytes.includes('k39')) throw new Error('The last value is refused.')
    return ''
  }
  await db.getMany(keys)
  await expect(db.getMany(keys, { valueEncoding: { name: 'x', encode: String, decode } })).rejects.toThrow('refused')
  await db.clear()
  await db.compact()
  expect(readdirSync(db.path).filter((name) => name.endsWith('.sst'))).toEqual([])
})
