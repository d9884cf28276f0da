// SyncSleep: lets the event loop sleep for up to 0.2 ms while the disk syncs. This increases throughput when many writers
// wait for syncs and the process has nothing else to do: the writes that arrive during the sleep are processed
// together. Without it, each arrival wakes the loop, which takes processor time from clients on the same machine.
//
// The sleep begins at the end of a turn, when all finished writes have been answered. If syncs take longer than the
// sleep, it is left out, and tried again after some syncs.

import { timers } from '../../base/timers.ts'

/** A fifth of the time that the loop may be blocked (read/turn.ts). */
const pauseUs = 200
/** A sync that starts within this time after the end of the previous one shows that writers wait for every sync. */
const restMsMax = 1
const missesMax = 4
const syncsBetweenTries = 64

export interface SyncSleepContext {
  /** Blocks until the running sync ends, or for this many microseconds. */
  readonly sleep: (us: number) => void
  readonly monotonicMs: () => number
}

export class SyncSleep {
  readonly #context: SyncSleepContext
  /** Number of writes that wait for the next sync. Negative if the process has other work. */
  #writes = 0
  #lastWrites = 0
  #isSyncing = false
  #endedMs = Number.NEGATIVE_INFINITY
  #misses = 0
  #skips = 0

  constructor(context: SyncSleepContext) {
    this.#context = context
  }

  /** Adds writes that wait for the next sync. 0 means that the process has other work to do meanwhile. */
  join(writes: number): void {
    this.#writes = writes === 0 ? Number.NEGATIVE_INFINITY : this.#writes + writes
  }

  /** A sync has started. `isDirect`: the kernel carries it out, so it blocks no thread of this process. */
  begin(isDirect: boolean): void {
    const writes = Math.max(0, this.#writes)
    const isBusy =
      writes > 0 && writes + this.#lastWrites > 2 && this.#context.monotonicMs() - this.#endedMs < restMsMax
    this.#lastWrites = writes
    this.#writes = 0
    this.#isSyncing = true
    if (!isBusy || !isDirect) return
    if (this.#skips > 0) this.#skips--
    else timers.nextTurn(() => this.#pause())
  }

  /** The sync has ended. */
  end(): void {
    this.#isSyncing = false
    this.#endedMs = this.#context.monotonicMs()
  }

  #pause(): void {
    if (!this.#isSyncing) return
    const { sleep, monotonicMs } = this.#context
    const sinceMs = monotonicMs()
    sleep(pauseUs)
    const isInTime = monotonicMs() - sinceMs < pauseUs / 1000
    this.#misses = isInTime ? 0 : this.#misses + 1
    if (this.#misses < missesMax) return
    this.#skips = syncsBetweenTries
    this.#misses = missesMax - 1
  }
}
