// Writers are delayed by the amount that they write while flushes and compactions do not keep up.
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import native from '#native'
import { timers } from '../../../../lib/base/timers.ts'
import { Flusher } from '../../../../lib/engine/compaction/flusher.ts'
import { LeveledPicker } from '../../../../lib/engine/compaction/leveled.ts'
import { Backpressure } from '../../../../lib/engine/write/backpressure.ts'
import { newRecord } from '../../../../lib/engine/write/pending-record.ts'
import { open } from '../../../../lib/index.ts'
import { limits } from '../../../../lib/options/options.ts'
import { scratch } from '../../../support/directory.ts'
import { openMemory } from '../../support/databases.ts'

afterEach(() => void vi.restoreAllMocks())

/** How long a writer takes for these groups, one after the other, while level 0 has so many tables. */
function msFor(level0: number, groups: number, bytes: number, entryBytes = 100): number {
  let nowMs = 0
  vi.spyOn(timers, 'monotonicMs').mockImplementation(() => nowMs)
  vi.spyOn(timers, 'after').mockImplementation((ms) => {
    nowMs += ms
    return () => {}
  })
  const tree = { pressure: () => 'slowdown', backlog: level0, version: { levels: [{ length: level0 }] } }
  const backpressure = new Backpressure({ tree, memtableBytes: 16 << 20, turn: { spend() {} } } as never, () => {})
  for (let i = 0; i < groups; i++) {
    backpressure.noteWritten(bytes, bytes / entryBytes)
    backpressure.admit(newRecord())
  }
  return nowMs
}

test('many small writes are delayed as long as a few large ones', () => {
  expect(msFor(limits.level0Slow, 10_000, 1000) / msFor(limits.level0Slow, 10, 1_000_000)).toBeCloseTo(1, 1)
})

test('the delay grows with each table of level 0', () => {
  for (let tables = limits.level0Slow; tables < limits.level0Stop; tables++)
    expect(msFor(tables, 10, 1_000_000)).toBeGreaterThan(msFor(tables - 1, 10, 1_000_000))
})

test('long entries are delayed less than the same bytes in short entries', () => {
  const [short, long] = [100, 1000].map((entryBytes) => msFor(limits.level0Slow, 10, 1_000_000, entryBytes))
  expect((long as number) / (short as number)).toBeCloseTo(0.27, 1)
})

test('a huge write waits no longer than a second', () => {
  expect(msFor(limits.level0Stop - 1, 1, 2 ** 30)).toBe(1000)
})

test('synced writes wait for a flush too, so that memtables do not pile up', async () => {
  const { run } = Flusher.prototype
  let release = (): void => {}
  const released = new Promise<void>((resolve) => {
    release = resolve
  })
  vi.spyOn(Flusher.prototype, 'run').mockImplementation(function (this: Flusher) {
    return released.then(() => run.call(this))
  })
  await using db = await open(scratch(), { memtableBytes: 16 << 10, durability: 'sync' })
  const writing = (async () => {
    for (let i = 0; i < 12; i++) await db.put(`k${i}`, 'x'.repeat(20_000))
  })()
  while (!db.stats().writes.isStalled) await sleep(5)
  await sleep(200)
  const { frozen } = db.stats().memory
  release()
  await writing
  expect(frozen).toBe(limits.frozenMax)
})

test('level 0 slows writers down and then stops them, until it is merged', async () => {
  const picking = vi.spyOn(LeveledPicker.prototype, 'pick').mockReturnValue(undefined)
  await using db = await openMemory(native.memoryFileSystem(), { durability: 'os' })
  const states = []
  while (states.length < limits.level0Stop) {
    await db.put('key', `${states.length}`)
    await db.flush()
    states.push(db.stats().health)
  }
  expect(states.indexOf('slowed') + 1).toBe(limits.level0Slow)
  expect(db.stats().writes.stalls).toBe(0)
  const writing = db.put('key', 'last')
  await expect.poll(() => db.stats().writes.isStalled).toBe(true)
  picking.mockRestore()
  await Promise.all([db.drain(), writing])
  expect(db.stats().health).toBe('ok')
})
