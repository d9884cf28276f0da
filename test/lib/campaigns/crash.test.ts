// After a crash, every write that was acknowledged as synced is there.

import { describe, expect, test } from 'vitest'
import native from '#native'
import { keyOption } from '../../../lib/options/values.ts'
import { checkCollections } from '../../../lib/repair/collections/check.ts'
import { campaign, meetsRareEvents, seedOf } from '../../support/campaign.ts'
import {
  countsAsWrite,
  emptyState,
  operationsBetween,
  operationsOf,
  perform,
  stateIn
} from '../../support/collection-workload.mjs'
import { layoutAt } from '../../support/layouts.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { openMemory } from '../support/databases.ts'

test.each([
  ['plain', undefined],
  ['encrypted', new Uint8Array(32)]
])('a crash loses no write that was acknowledged after a sync: %s', async (_, encryptionKey) => {
  const random = randomOf(seedOf('library crashes'))
  const { below } = drawsOf(random)
  const fs = native.memoryFileSystem()
  const synced = new Map<string, string>()
  let collections = 0
  for (let crash = 0; crash < 12; crash++) {
    const db = await openMemory(fs, {
      memtableBytes: 16 << 10,
      tableBytes: 32 << 10,
      syncIntervalMs: 1,
      ...keyOption(encryptionKey),
      ...layoutAt(crash)
    })
    for (const [key, value] of synced) expect(await db.get(key), key).toBe(value)
    for (let i = 0; i < 150; i++) {
      const key = `k${below(200)}`
      const value = `${crash}.${i}${'v'.repeat(below(300))}`
      await db.put(key, value, { sync: true })
      synced.set(key, value)
      if (i % 10 === 0) void db.put(`unsynced${i}`, 'v').catch(() => undefined)
      if (below(60) === 0) await db.flush()
    }
    // The last life waits for its collections, however slow the threads are.
    if (crash === 11) await db.drain()
    collections += db.stats().background.collections
    native.memoryCrash(fs, crash === 0 ? 0 : 1 + below(2 ** 31))
    await db.close().catch(() => undefined)
  }
  await using db = await openMemory(fs, keyOption(encryptionKey))
  expect(await db.getMany([...synced.keys()])).toEqual([...synced.values()])
  if (meetsRareEvents) expect(collections).toBeGreaterThan(0)
})

test('the death of the process loses no acknowledged write', async () => {
  const fs = native.memoryFileSystem()
  for (let round = 0; round < 5; round++) {
    const db = await openMemory(fs, { durability: 'os', memtableBytes: 16 << 10, ...layoutAt(round) })
    expect((await db.keys().all()).length).toBe(round * 200)
    for (let i = 0; i < 200; i++) await db.put(`${round}.${i}`, 'v'.repeat(100))
    native.memoryKill(fs)
    await db.close().catch(() => undefined)
  }
})

test('after a crash, collections have their state after a whole number of operations', async () => {
  const crashes = campaign('crashes with collections', { short: 8, long: 1_000 })
  const seed = seedOf('crashes with collections')
  const { below } = drawsOf(randomOf(seed))
  const fs = native.memoryFileSystem()
  let state: object = emptyState
  for (let crash = 0; crash < crashes; crash++) {
    const db = await openMemory(fs, { durability: 'os', memtableBytes: 64 << 10, ...layoutAt(crash) })
    const [count, isKill] = [1 + below(25), crash % 3 === 2]
    let promised = 0
    for (const operation of operationsOf(seed + crash)) {
      const sync = below(6) === 0
      const done = perform(db, '', operation, { sync })
      done.catch(() => undefined)
      // The crash hits the last operation at any point.
      await (operation.number > count ? new Promise(setImmediate) : done)
      if (operation.number > count) break
      if (isKill || (sync && countsAsWrite(operation, await done))) promised = operation.number
    }
    if (isKill) native.memoryKill(fs)
    else native.memoryCrash(fs, below(2 ** 31))
    native.memoryFaults(fs, { atCall: 1, forever: true })
    await db.close().catch(() => undefined)
    native.memoryFaults(fs, null)
    await using again = await openMemory(fs)
    expect((await checkCollections(again)).damaged).toEqual([])
    const found = await stateIn(again, '')
    expect(operationsBetween(state, found, seed + crash, count + 1), `crash ${crash}`).toBeGreaterThanOrEqual(promised)
    state = found
  }
})

describe('blocks outside the page cache are read on a thread', () => {
  const entries = Array.from({ length: 500 }, (_, i): [string, string] => [
    `k${String(i).padStart(3, '0')}`,
    'v'.repeat(i % 100 === 0 ? 9000 : 50)
  ])
  // Blocks that a read leaves in the block cache would hide the next reads.
  const cold = { fillCache: false }

  /** The entries in a table, of which no block is in memory. */
  async function openCold() {
    const fs = native.memoryFileSystem()
    const db = await openMemory(fs, { blockCacheBytes: 0 })
    for (const entry of entries) void db.put(...entry)
    await db.flush()
    native.memoryCold(fs, true)
    return db
  }

  test('by iterators', async () => {
    await using db = await openCold()
    expect(await db.iterator(cold).all()).toEqual(entries)
    expect(await db.keys({ ...cold, reverse: true, limit: 2 }).all()).toEqual(['k499', 'k498'])
    expect((await db.values({ ...cold, limit: 2 }).all()).map((value) => value.length)).toEqual([9000, 50])
  })

  test('by an iterator that seeks or closes meanwhile', async () => {
    await using db = await openCold()
    const seeking = db.keys(cold)
    const first = seeking.next()
    seeking.seek('k100')
    expect(await Promise.all([first, seeking.next()])).toEqual(['k000', 'k100'])
    await seeking.close()
    const closing = db.iterator(cold)
    const underWay = closing.next()
    await closing.close()
    expect(await underWay).toEqual(entries[0])
  })

  test('by lookups', async () => {
    await using db = await openCold()
    expect(await db.get('k100')).toBe('v'.repeat(9000))
    expect(await db.get('k101')).toBe('v'.repeat(50))
    expect(await db.has('k102')).toBe(true)
    expect(await db.has('none')).toBe(false)
    expect(await db.getMany(entries.map(([key]) => key))).toEqual(entries.map(([, value]) => value))
  })

  test('and then found in memory', async () => {
    await using db = await openCold()
    expect(await db.iterator().all()).toEqual(entries)
    expect(await db.keys({ reverse: true, limit: 2 }).all()).toEqual(['k499', 'k498'])
    expect(await db.values({ limit: 2 }).all()).toEqual(['v'.repeat(9000), 'v'.repeat(50)])
    expect([...db.iterator()]).toEqual(entries)
    expect(db.getSync('k400')).toBe('v'.repeat(9000))
  })
})

test('a failed open releases all handles', async () => {
  const fs = native.memoryFileSystem()
  const db = await openMemory(fs)
  for (let i = 0; i < 3; i++) {
    await db.put(`k${i}`, 'v')
    await db.flush()
  }
  await db.close()
  // A released slot for a handle is reused only after a thousand others were released. So creating and releasing 1 100
  // handles reaches the highest slot number, which shows whether failed opens have leaked handles.
  const slots = (): number => {
    let most = 0
    for (let i = 0; i < 1100; i++) {
      const handle = native.memoryFileSystem()
      native.release(handle)
      most = Math.max(most, handle & 0xffff)
    }
    return most
  }
  const before = slots()
  for (let i = 0; i < 400; i++) {
    native.memoryFaults(fs, { atCall: 12 + (i % 30) })
    await openMemory(fs).then(
      (opened) => opened.close().catch(() => undefined),
      () => undefined
    )
    native.memoryFaults(fs, null)
  }
  expect(slots() - before).toBeLessThan(100)
})
