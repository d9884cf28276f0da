import { expect, test } from 'vitest'
import { Throttle } from '../../../../../server/cluster/shards/moves/throttle.ts'

test('the quick answers to the fragments of a batch do not make a slow commit count as silence', () => {
  let nowMs = 0
  let silenceMs = 0
  const clock = {
    monotonicMs: () => nowMs,
    after(ms: number) {
      silenceMs = ms
      return () => {}
    }
  }
  const store = { shard: {}, writeObservers: new Set() }
  const throttle = new Throttle({ move: { slots: [] }, context: { clock, store } } as never)
  const commitMs = 2_000
  const limitsMs = []
  for (let batch = 0; batch < 20; batch++) {
    for (let i = 0; i < 200; i++) {
      nowMs += 5
      throttle.noteAnswer('fragment')
    }
    throttle.note({ changes: { moving: 1, others: 0 }, isLimitedByLog: false } as never, 1, 100 - batch)
    limitsMs.push(silenceMs)
    nowMs += commitMs
    throttle.noteAnswer('batch')
  }
  expect(limitsMs.slice(16)).toEqual(Array(4).fill(commitMs + 1_000))
})
