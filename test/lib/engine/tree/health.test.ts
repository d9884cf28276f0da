// When a copy has to give up its tables for lack of space.
import { expect, test } from 'vitest'
import { startTask } from '../../../../lib/disk/tasks.ts'
import { Health, type HealthContext } from '../../../../lib/engine/tree/health.ts'

test.each([
  { keptBytes: 500, when: 'a compaction runs' },
  { keptBytes: 0, when: 'no compaction runs', busy: [] },
  { keptBytes: 0, when: 'a compaction has begun to use the reserve', free: 190 },
  { keptBytes: 0, when: 'the compaction before has not returned its space', hasCompacted: true }
])('without room for a compaction, a copy keeps $keptBytes bytes if $when', async (row) => {
  const { busy = [1], free = 250, hasCompacted = false } = row
  const pins = {
    keptForCopiesBytes: 500,
    giveWay() {
      this.keptForCopiesBytes = 0
      return true
    }
  }
  // The reserve, the next flush and its compaction need 100 bytes each.
  const sizes = { memtableSize: { bytes: 100 }, unflushedBytes: () => 100, pressure: () => 0 }
  const tree = { version: { levels: [] }, pins, busy: new Set(busy), aside: new Map(), ...sizes }
  const disk = { renewLock: async () => {}, freeBytes: async () => free + 500 - pins.keptForCopiesBytes }
  const listeners = { onMeasured() {}, onStop() {}, emit() {}, collectFiles: async () => {} }
  const context = { tree, disk, reserveBytes: 100, segmentBytes: 0, isOverBudget: () => false, ...listeners }
  const health = new Health(context as unknown as HealthContext)
  if (hasCompacted) health.noteCompacted()
  await startTask(health.measure())
  await health.close()
  expect([pins.keptForCopiesBytes, health.state]).toEqual([row.keptBytes, 'ok'])
})
