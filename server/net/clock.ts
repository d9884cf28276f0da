// The time as a parameter, for parts whose tests must not wait for real time.
import { performance } from 'node:perf_hooks'

export interface Clock {
  /** A monotonic time in milliseconds, from an arbitrary start. */
  nowMs(): number
  /** Calls `call` once after `ms` milliseconds, unless the returned function was called before. */
  after(ms: number, call: () => void): () => void
}

/** The clock and timers of the machine. The timers do not keep the process running. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  after: (ms, call) => {
    const timer = setTimeout(call, ms).unref()
    return () => clearTimeout(timer)
  }
}

/** Rejects with this message unless the work has ended in time. The work goes on. */
export function withinMs<Result>(clock: Clock, ms: number, work: Promise<Result>, message: string): Promise<Result> {
  return new Promise((resolve, reject) => {
    void work.then(resolve, reject).then(clock.after(ms, () => reject(new Error(message))))
  })
}
