// At close, a merge that cannot end before the deadline is given up early.
import { expect, test, vi } from 'vitest'
import { timers } from '../../../../lib/base/timers.ts'
import { Forecast } from '../../../../lib/engine/compaction/forecast.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

useMachineTime()

test.each([
  { mergeMs: 4000, deadlineMs: 5000, endMs: undefined },
  { mergeMs: 8000, deadlineMs: 5000, endMs: 400 },
  { mergeMs: Number.POSITIVE_INFINITY, deadlineMs: 5000, endMs: 400 },
  { mergeMs: Number.POSITIVE_INFINITY, deadlineMs: Number.POSITIVE_INFINITY, endMs: undefined }
])('a merge of $mergeMs ms with a deadline of $deadlineMs is given up after $endMs', async (row) => {
  const startMs = timers.monotonicMs()
  const elapsedMs = (): number => timers.monotonicMs() - startMs
  let endMs: number | undefined
  const entries = 1e6
  const forecast = new Forecast({
    progress: () => {
      const entriesRead = entries * Math.min(1, elapsedMs() / row.mergeMs)
      return { job: 1, entries, entriesRead, bytes: 100 * entries, bytesRead: 100 * entriesRead }
    },
    remainingMs: () => row.deadlineMs - elapsedMs(),
    onTooSlow: () => {
      endMs ??= 100 * Math.round(elapsedMs() / 100)
    }
  })
  await new Machine(1).sleep(4900)
  forecast.end()
  expect(endMs).toBe(row.endMs)
})

test('a merge that begins with few large entries is judged by its bytes too', async () => {
  const startMs = timers.monotonicMs()
  const share = (): number => (timers.monotonicMs() - startMs) / 1000
  const onTooSlow = vi.fn()
  const forecast = new Forecast({
    progress: () => ({ job: 1, entries: 1e6, entriesRead: 1e4 * share(), bytes: 1e8, bytesRead: 9e7 * share() }),
    remainingMs: () => 4000,
    onTooSlow
  })
  await new Machine(1).sleep(1000)
  forecast.end()
  expect(onTooSlow).not.toHaveBeenCalled()
})
