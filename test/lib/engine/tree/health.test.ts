// When a copy has to give up its tables for lack of space, and when puts are refused.
import { expect, test } from 'vitest'
import { startTask } from '../../../../lib/disk/tasks.ts'
import { Health, type HealthContext } from '../../../../lib/engine/tree/health.ts'

async function measured({ busy = [1], free = 250, hasCompacted = false, keptBytes = 500, compactedBytes = 0 }) {
  const pins = {
    keptForCopiesBytes: keptBytes,
    giveWay() {
      this.keptForCopiesBytes = 0
      return true
    }
  }
  // The reserve, the next flush and its compaction need 100 bytes each.
  const sizes = {
    memtableSize: { bytes: 100 },
    memtableBytes: () => 100,
    unflushedBytes: () => 100,
    pressure: () => 'none'
  }
  const files = { version: { levels: [] }, busy: new Set(busy), aside: new Map(), obsolete: new Map() }
  const tree = { ...files, pins, ...sizes }
  const disk = { renewLock: async () => {}, freeBytes: async () => free + keptBytes - pins.keptForCopiesBytes }
  const listeners = { onMeasured() {}, onStop() {}, emit() {}, collectFiles: async () => {} }
  const gauges = { isOverBudget: () => false, hasOldSnapshot: () => false, compactedBytes: () => compactedBytes }
  const context = { tree, disk, reserveBytes: 100, segmentBytes: 0, ...gauges, ...listeners }
  const health = new Health(context as unknown as HealthContext)
  if (hasCompacted) health.noteCompacted()
  await startTask(health.measure())
  await health.close()
  return [pins.keptForCopiesBytes, health.state]
}

test.each([
  { leftBytes: 500, when: 'a compaction runs' },
  { leftBytes: 0, when: 'no compaction runs', busy: [] },
  { leftBytes: 0, when: 'a compaction has begun to use the reserve', free: 190 },
  { leftBytes: 0, when: 'the compaction before has not returned its space', hasCompacted: true }
])('without room for a compaction, a copy keeps $leftBytes bytes if $when', async (row) => {
  expect(await measured(row)).toEqual([row.leftBytes, 'ok'])
})

test('puts go on while a compaction uses the room that was left for it', async () => {
  expect(await measured({ keptBytes: 0, compactedBytes: 60 })).toEqual([0, 'ok'])
  expect(await measured({ keptBytes: 0, compactedBytes: 40 })).toEqual([0, 'stopped'])
})
