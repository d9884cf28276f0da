// The files of the log: segments are recycled, and their number stays small.
import { closeSync, fstatSync, openSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import native from '#native'
import { Flusher } from '../../../../lib/engine/compaction/flusher.ts'
import { Log } from '../../../../lib/engine/log/log.ts'
import { open } from '../../../../lib/index.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { openMemory } from '../../support/databases.ts'

const small = { memtableBytes: 128 << 10, tableBytes: 64 << 10 } as const

const segmentsIn = (path: string): { bytes: number }[] =>
  readdirSync(path)
    .filter((name) => name.endsWith('.wal'))
    // A segment may be removed between the two calls.
    .map((name) => statSync(join(path, name), { throwIfNoEntry: false }))
    .filter((stat) => stat !== undefined)
    .map(({ size }) => ({ bytes: size }))

/** Returns a function that waits until no flush runs and no segment is being prepared. */
function watchBackground(): () => Promise<void> {
  const spies = [vi.spyOn(Flusher.prototype, 'run'), vi.spyOn(Log.prototype, 'prepare')]
  onTestFinished(() => void vi.restoreAllMocks())
  const running = () => spies.some(({ mock }) => mock.settledResults.some(({ type }) => type === 'incomplete'))
  return async () => {
    while (running()) await Promise.all(spies.flatMap(({ mock }) => mock.results.map(({ value }) => value)))
  }
}

/** The inodes of the segments. The files stay open, so that the file system gives their numbers to no other files. */
function inodesIn(path: string): bigint[] {
  return readdirSync(path)
    .filter((name) => name.endsWith('.wal'))
    .map((name) => {
      const file = openSync(join(path, name), 'r')
      onTestFinished(() => closeSync(file))
      // The numbers of NTFS need all 64 bits.
      return fstatSync(file, { bigint: true }).ino
    })
}

test('dropped segments are reused, and the log takes at most the size of two memtables', async () => {
  const path = scratch()
  const quiet = watchBackground()
  const db = await open(path, small)
  const files = new Set<bigint>()
  let most = 0
  for (let i = 0; i < 12_000; i++) {
    await db.put(`key${i}`, 'v'.repeat(100))
    // A writer that is ahead of a slow disk makes segments too long for reuse, or needs more of them than are kept.
    await quiet()
    if (i % 500 !== 0) continue
    if (i % 4000 === 0) {
      await db.compact()
      most = Math.max(
        most,
        segmentsIn(path).reduce((sum, { bytes }) => sum + bytes, 0)
      )
    }
    await quiet()
    for (const file of inodesIn(path)) files.add(file)
  }
  expect(most).toBeLessThanOrEqual(2 * small.memtableBytes)
  // 12 000 records fill more than 30 segments.
  expect(db.stats().log.bytesAppended).toBeGreaterThan(30 * (small.memtableBytes / 2))
  expect(files.size).toBeLessThan(20)
  await db.close()
  // Only the segments with unflushed records remain, and no recycled ones.
  expect(segmentsIn(path).length).toBeLessThanOrEqual(3)
  await using again = await open(path, small)
  expect((await again.keys().all()).length).toBe(12_000)
})

test('a segment that has grown too long is not reused', async () => {
  const path = scratch()
  await using db = await open(path, small)
  await db.put('long', 'v'.repeat(1 << 20))
  for (let i = 0; i < 4000; i++) await db.put(`key${i}`, 'v'.repeat(100))
  await db.compact()
  expect(Math.max(...segmentsIn(path).map(({ bytes }) => bytes))).toBeLessThanOrEqual(small.memtableBytes)
})

test('after a crash a reused segment shows only the records of its last use', async () => {
  const random = randomOf(seedOf('recycled segments'))
  const { below } = drawsOf(random)
  const fs = native.memoryFileSystem()
  const synced = new Map<string, string>()
  for (let crash = 0; crash < 10; crash++) {
    const db = await openMemory(fs, { ...small, syncIntervalMs: 1 })
    expect(new Map(await db.iterator().all())).toEqual(synced)
    const crashAt = 1000 + below(2500)
    for (let i = 0; i < crashAt; i++) {
      const key = `k${below(500)}`
      const value = `${crash}.${i}${'v'.repeat(below(400))}`
      synced.set(key, value)
      await db.put(key, value, { sync: i === crashAt - 1 })
    }
    native.memoryCrash(fs, 1 + below(2 ** 31))
    await db.close().catch(() => undefined)
  }
})

test('the log is truncated even with a durability without syncs', async () => {
  const path = scratch()
  await using db = await open(path, { ...small, durability: 'os' })
  for (let i = 0; i < 4000; i++) await db.put(`key${i}`, 'v'.repeat(100))
  await db.compact()
  const bytes = segmentsIn(path).reduce((sum, segment) => sum + segment.bytes, 0)
  expect(bytes).toBeLessThanOrEqual(2 * small.memtableBytes)
})
