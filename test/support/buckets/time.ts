// Virtual time for code that talks to real sockets.
import { vi } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'
import { atEnd } from '../cleanup.ts'

export interface HeldTime {
  /** The pauses between attempts so far. They end at once. */
  readonly pauses: number[]
  /** Moves the date and the engine's clock, and runs the timers that are due. */
  advance(ms: number): void
}

/** Stops the date and the engine's timers until the end of the test. */
export function holdTime(): HeldTime {
  const [real, startMs, dateMs] = [{ ...timers }, Math.ceil(timers.monotonicMs()), Date.now()]
  const waiting = new Set<{ dueMs: number; call: () => void }>()
  const pauses: number[] = []
  let passedMs = 0
  const date = vi.spyOn(Date, 'now').mockImplementation(() => dateMs + passedMs)
  Object.assign(timers, {
    monotonicMs: () => startMs + passedMs,
    after(ms: number, call: () => void, keepsAlive = false) {
      if (keepsAlive && ms <= 10_000) {
        pauses.push(ms)
        return real.after(0, call, true)
      }
      const timer = { dueMs: passedMs + ms, call }
      waiting.add(timer)
      return () => waiting.delete(timer)
    }
  })
  atEnd(() => {
    date.mockRestore()
    Object.assign(timers, real)
  })
  const advance = (ms: number): void => {
    passedMs += ms
    for (const timer of [...waiting]) if (timer.dueMs <= passedMs && waiting.delete(timer)) timer.call()
  }
  return { pauses, advance }
}
