// Syncs take the faster way, and change it when the other one becomes faster.
import { expect, test } from 'vitest'
import { SyncChoice } from '../../../../lib/engine/log/sync-choice.ts'

/** Simulates syncs with these durations, and returns how many used the kernel's queue. */
function course() {
  let nowMs = 0
  const choice = new SyncChoice(() => nowMs)
  return (syncs: number, ms: { readonly queue: number; readonly thread: number }): number => {
    let queued = 0
    for (let i = 0; i < syncs; i++) {
      const isQueued = choice.begin()
      if (isQueued) queued++
      // Every fiftieth sync stalls.
      nowMs += (isQueued ? ms.queue : ms.thread) * (i % 50 === 7 ? 20 : 1)
      choice.end()
    }
    return queued
  }
}

test('the queue is used while it is faster, with few trials of the thread', () => {
  const run = course()
  expect(run(10_000, { queue: 0.1, thread: 0.15 })).toBeGreaterThan(9_950)
})

test('the thread is used while it is faster, and the queue again afterwards', () => {
  const run = course()
  run(1_000, { queue: 0.1, thread: 0.15 })
  run(3_000, { queue: 6, thread: 2 })
  expect(run(1_000, { queue: 6, thread: 2 })).toBeLessThan(20)
  run(5_000, { queue: 0.1, thread: 0.15 })
  expect(run(1_000, { queue: 0.1, thread: 0.15 })).toBeGreaterThan(980)
})
