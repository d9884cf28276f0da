// A compaction that is not urgent leaves the disk to writers that wait for syncs.
import { expect, onTestFinished, test, vi } from 'vitest'
import native from '#native'
import { timers } from '../../../../lib/base/timers.ts'
import { Pacing, type PacingContext } from '../../../../lib/engine/tree/pacing.ts'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { openMemory } from '../../support/databases.ts'

const value = 'v'.repeat(20)
const keyOf = (i: number): string => `key${String(i).padStart(6, '0')}`

test('the compaction rests while writers wait for syncs, and still completes', async () => {
  let compacted = false
  const fs = native.memoryFileSystem()
  const events = {
    compaction: () => {
      compacted = true
    }
  }
  const db = await openMemory(fs, { durability: 'os', events })
  for (let table = 0; table < 4; table++) {
    for (let i = table; i < 80_000; i += 4) void db.put(keyOf(i), value)
    await db.flush()
  }
  const yields = (): number => db.stats().background.yields
  while (!compacted && yields() === 0) await db.put('last', value, { sync: true })
  expect(yields()).toBeGreaterThan(0)
  await db.drain()
  expect(compacted).toBe(true)
  expect(await db.getMany([keyOf(0), keyOf(79_999), 'last'])).toEqual([value, value, value])
  expect((await db.keys().all()).length).toBe(80_001)
  await db.close()
})

test('a backup does not wait for a paced merge', async () => {
  // At one byte a millisecond, the merge would take an hour.
  using rate = vi.spyOn(Pacing.prototype, 'compactionRate', 'get').mockReturnValue(1)
  await using db = await open(scratch())
  for (let table = 0; table < 4; table++) {
    for (let i = table; i < 16_000; i += 4) void db.put(keyOf(i), value.repeat(10))
    await db.flush()
  }
  await expect.poll(() => rate).toHaveBeenCalled()
  await expect(db.backup(scratch())).resolves.toMatchObject({ id: 1 })
  await db.close({ timeoutMs: 0 })
})

test.each([
  { waiting: 'syncs', written: 1, overdue: 0, flush: 24, merge: 24 },
  { waiting: 'syncs', written: 10, overdue: -3, flush: 30, merge: 60 },
  { waiting: 'commits', written: 50, overdue: 0, flush: 150, merge: 100 },
  { waiting: 'syncs', written: 10, overdue: 2, flush: 30, merge: 135 },
  { waiting: 'syncs', written: 10, overdue: 4, flush: 30, merge: 0 },
  { waiting: 'writes', written: 50, overdue: 0, flush: 0, merge: 300 }
] as const)(
  'the rates in MB/s follow the writes and the backlog: %o',
  ({ waiting, written, overdue, flush, merge }) => {
    const no = () => false
    const tree = { frozen: [{}], overdueTables: overdue }
    const workload = { hasSteadyWrites: true, bytesPerMs: 1000 * written }
    const pacing = new Pacing({
      tree,
      workload,
      isNeededSoon: no,
      hasCache: no,
      isFlushAwaited: no
    } as unknown as PacingContext)
    const rates = () => [pacing.flushRate, pacing.compactionRate]
    pacing.yieldTo(waiting)
    expect(rates()).toEqual([1000 * flush, 1000 * merge])
    pacing.hurry()
    expect(rates()).toEqual([0, 0])
    pacing.close()
  }
)

test.each([
  { rate: 24_000, when: 'only reads wait' },
  { rate: 0, when: 'a call waits for it', isNeededSoon: true },
  { rate: 0, when: 'level 0 fills up', backlog: 12 },
  { rate: 0, when: 'it is due', isOptional: false }
])('beside reads from the disk, a merge has the rate $rate if $when', (row) => {
  const { rate, isNeededSoon = false, backlog = 9, isOptional = true } = row
  const alarms: (() => void)[] = []
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(timers, 'after').mockImplementation((_, ring) => {
    alarms.push(ring)
    return () => {}
  })
  let diskReads = 5000
  const pacing = new Pacing({
    tree: { frozen: [], backlog, overdueTables: backlog - 4 },
    workload: { hasSteadyWrites: false, bytesPerMs: 0 },
    isNeededSoon: () => isNeededSoon,
    hasCache: () => false,
    diskReads: () => diskReads
  } as unknown as PacingContext)
  const rateAfter = (reads: number) => {
    diskReads += reads
    alarms.shift()?.()
    return pacing.compactionRate
  }
  // The addon ignores the rate of a job that does not exist.
  pacing.begin(0, { isOptional })
  expect([3, 300, 300, 3, 300].map(rateAfter)).toEqual([0, rate, rate, 0, rate])
  pacing.end()
  rateAfter(300)
  expect(alarms).toEqual([])
})
