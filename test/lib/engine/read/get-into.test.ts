// getInto and getIntoSync: reads into the caller's buffer.
import { describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, open } from '../../../../lib/index.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { failureOf, openMemory } from '../../support/databases.ts'

const { below, oneOf } = drawsOf(randomOf(seedOf('get into')))
const lengths = [0, 1, 100, 4_095, 4_096, 4_097, 16_000, 262_145, 600_000]
const textOf = (target: Buffer, size: number | undefined) => size && target.toString('utf8', 0, size)

async function cold(): Promise<Database> {
  const fs = native.memoryFileSystem()
  const db = await openMemory(fs, { blockCacheBytes: 0 })
  await db.put('k', 'v'.repeat(5000))
  await db.flush()
  native.memoryCold(fs, true)
  return db
}

describe.each(['getInto', 'getIntoSync'] as const)('%s', (method) => {
  test.each(['memtable', 'table', 'cold disk'])('agrees with get for values in a %s', async (place) => {
    const fs = native.memoryFileSystem()
    await using db = await openMemory(fs, { blockCacheBytes: place === 'cold disk' ? 0 : 8 << 20 })
    for (const length of lengths) await db.put(`k${length}`, `${length}.`.repeat(length).slice(0, length))
    if (place !== 'memtable') await db.flush()
    native.memoryCold(fs, place === 'cold disk')
    for (const length of lengths) {
      for (const room of [Math.max(0, length - 1), length, length + 1 + below(50)]) {
        const start = below(9)
        const bytes = start + room + 8
        const memory = Buffer.from(oneOf([new ArrayBuffer(bytes), new SharedArrayBuffer(bytes)])).fill('#')
        const wanted = Buffer.from(memory)
        const target = new Uint8Array(memory.buffer, start, room)
        expect(await db[method](`k${length}x`, target)).toBeUndefined()
        if (room < length) {
          const error = await failureOf(() => db[method](`k${length}`, target))
          expect(error).toMatchObject({ code: 'VARVE_TOO_LARGE', valueBytes: length })
        } else {
          expect(await db[method](`k${length}`, target)).toBe(length)
          wanted.write((await db.get(`k${length}`)) as string, start)
        }
        expect(memory.equals(wanted)).toBe(true)
      }
    }
  })

  test('reads spaces, snapshots and expiring entries, with any encodings', async () => {
    let now = 1_000_000
    await using db = await openMemory(native.memoryFileSystem(), { clock: () => now })
    const space = db.space('s', { keyEncoding: 'ordered', valueEncoding: 'json' })
    const target = Buffer.alloc(20)
    await Promise.all([space.put([1], { a: 1 }, { ttl: 10 }), db.put('k', 'old')])
    using snapshot = db.snapshot()
    await db.put('k', 'newer')
    expect(textOf(target, await space[method]([1], target))).toBe('{"a":1}')
    now += 10
    expect(await space[method]([1], target)).toBeUndefined()
    expect(textOf(target, await db[method]('k', target, { snapshot }))).toBe('old')
    expect(textOf(target, await space[method]([1], target, { snapshot }))).toBe('{"a":1}')
    expect(textOf(target, await db[method](Buffer.from('k'), target, { keyEncoding: 'buffer' }))).toBe('newer')
    snapshot.close()
    expect((await failureOf(() => db[method]('k', target, { snapshot }))).code).toBe('VARVE_CLOSED')
  })

  test('sees the writes before it, and none after it', async () => {
    await using db = await openMemory(native.memoryFileSystem())
    const target = Buffer.alloc(20)
    const before = db.batch(Array.from({ length: 5000 }, (_, i) => ({ type: 'put', key: `k${i}`, value: 'before' })))
    const [size] = await Promise.all([db[method]('k1', target), db.put('k1', 'after'), before])
    expect(textOf(target, size)).toBe('before')
  })

  test('works with attached and read-only databases, until they are closed', async () => {
    await using owner = await open(scratch())
    await owner.put('k', 'value', { sync: true })
    for (const options of [{ attach: true }, { readOnly: true }]) {
      const db = await open(owner.path, options)
      const target = Buffer.alloc(5)
      expect(textOf(target, await db[method]('k', target))).toBe('value')
      await db.close()
      expect((await failureOf(() => db[method]('k', target))).code).toBe('VARVE_CLOSED')
    }
  })

  test('refuses a target that is no Uint8Array or is detached, also for a missing key', async () => {
    await using db = await openMemory(native.memoryFileSystem())
    const detached = new Uint8Array(10)
    structuredClone(detached, { transfer: [detached.buffer] })
    for (const target of [undefined, 'text', new ArrayBuffer(8), new Uint16Array(8), detached]) {
      const { code, message } = await failureOf(() => db[method]('k', target as never))
      expect([code, message]).toEqual(['VARVE_INVALID_ARGUMENT', expect.stringContaining('target')])
    }
  })
})

test('getInto waits for the disk without the target, which may be detached meanwhile', async () => {
  await using db = await cold()
  const target = new Uint8Array(5000)
  const read = db.getInto('k', target)
  const moved = structuredClone(target, { transfer: [target.buffer] })
  expect((await failureOf(() => read)).code).toBe('VARVE_INVALID_ARGUMENT')
  expect(moved.every((byte) => byte === 0)).toBe(true)
})
