// Tests when the load of the main thread calls for I/O threads. The test supplies the times of the event loop.
import { performance } from 'node:perf_hooks'
import { describe, expect, test, vi } from 'vitest'
import { Load } from '../../../../../server/base/net/threads/load.ts'
import { atEnd } from '../../../../support/cleanup.ts'

type Sample = readonly [activeMs: number, idleMs: number, replies: number]

function loadAfter(samples: readonly Sample[]): Load {
  const times = vi.spyOn(performance, 'eventLoopUtilization')
  atEnd(() => times.mockRestore())
  const load = new Load()
  for (const [active, idle, replies] of samples) {
    times.mockReturnValue({ active, idle, utilization: active / (active + idle) })
    load.addReplies(replies)
    load.endSample()
  }
  return load
}

const crowded: Sample = [250, 10, 1_000]

describe('Load', () => {
  test.each<[string, boolean, Sample[]]>([
    ['half a second with many clients', true, [crowded, crowded]],
    ['the same with a tick in between', true, [crowded, [1, 0, 10], crowded]],
    ['a short rush', false, [crowded]],
    ['two rushes with a pause', false, [crowded, [10, 90, 1_000], crowded]],
    ['many clients and time to spare', false, [[600, 700, 1_000]]],
    ['long work for few clients', false, [[1_000, 0, 999]]],
    ['a rush that is over', false, [crowded, crowded, [1_000, 0, 0]]]
  ])('%s needs threads: %s', (_, needsThreads, samples) => {
    expect(loadAfter(samples).needsThreads).toBe(needsThreads)
  })

  test('it is busy if it has worked for most of the last sample', () => {
    expect(loadAfter([[60, 40, 0]]).isBusy).toBe(true)
    expect(loadAfter([crowded, [40, 60, 0]]).isBusy).toBe(false)
  })

  test('each sample is complete once', () => {
    const load = new Load()
    expect([600, 600, 600].map((count) => load.addReplies(count))).toEqual([false, true, false])
    load.endSample()
    expect([999, 1].map((count) => load.addReplies(count))).toEqual([false, true])
  })
})
