// Tests when the event loop sleeps during a sync, and when it stays awake.
import { expect, test } from 'vitest'
import { SyncSleep } from '../../../../lib/engine/log/sync-sleep.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

/** Simulates consecutive syncs that take `syncUs` each. The returned `sync` counts how often the loop slept. */
function rush(syncUs: number) {
  let nowMs = 0
  let sleeps = 0
  const sleep = (us: number): void => {
    sleeps++
    // A sleep takes slightly longer than requested.
    nowMs += (Math.min(us, syncUs) + 1) / 1000
  }
  const syncSleep = new SyncSleep({ sleep, monotonicMs: () => nowMs })
  return {
    pass: (ms: number) => {
      nowMs += ms
    },
    sync: async (...writes: number[]): Promise<number> => {
      const before = sleeps
      for (const count of writes) syncSleep.join(count)
      syncSleep.begin(true)
      await turn()
      syncSleep.end()
      return sleeps - before
    }
  }
}

test('the loop sleeps while many writers wait', async () => {
  const { sync } = rush(100)
  expect(await sync(30)).toBe(0)
  expect(await sync(30)).toBe(1)
  // The loop also sleeps for a single write if there were others in the previous sync.
  expect(await sync(1)).toBe(1)
  expect(await sync(1, 1, 1)).toBe(1)
})

test('the loop stays awake for a single writer, for readers, and if writes are rare', async () => {
  const { sync, pass } = rush(100)
  for (let i = 0; i < 5; i++) expect(await sync(1)).toBe(0)
  for (let i = 0; i < 5; i++) expect(await sync(30, 0, 30)).toBe(0)
  for (let i = 0; i < 5; i++) {
    pass(5)
    expect(await sync(30)).toBe(0)
  }
})

test('the loop stays awake if the disk is slow, and tries to sleep again from time to time', async () => {
  const { sync } = rush(5_000)
  let sleeps = 0
  for (let i = 0; i < 1000; i++) sleeps += await sync(30)
  expect(sleeps).toBeGreaterThan(10)
  expect(sleeps).toBeLessThan(25)
})

test('the loop does not sleep after the sync has ended', async () => {
  let sleeps = 0
  const syncSleep = new SyncSleep({ sleep: () => sleeps++, monotonicMs: () => 0 })
  for (let i = 0; i < 5; i++) {
    syncSleep.join(30)
    syncSleep.begin(true)
    syncSleep.end()
    await turn()
  }
  expect(sleeps).toBe(0)
})
