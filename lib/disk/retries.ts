// Retries of work that has met an error of the disk. Such an error says nothing about the next attempt.

import { type Backoff, backoffMs } from '../base/backoff.ts'
import { sleep } from '../base/clock.ts'
import { VarveError } from '../base/errors.ts'
import { keepAliveTimers, timers } from '../base/timers.ts'
import { isOutOfDescriptors, isPermanent } from './fs.ts'

/** An open database. `closing` is read only after an error, because it is created at its first use. */
export interface Closable {
  readonly closing: AbortController
}

interface Patience extends Backoff {
  readonly triesMax: number
  readonly isRepeated: (error: unknown) => boolean
}

export const backgroundBackoff: Backoff = { firstMs: 500, mostMs: 60_000 }

export const isIoError = (error: unknown): error is VarveError =>
  error instanceof VarveError && error.code === 'VARVE_IO_ERROR'

/** Whether this is an I/O error that may end by itself, such as EIO or a lack of descriptors. */
export const isTransientIoError = (error: unknown): boolean => isIoError(error) && !isPermanent(error)

/** Like `isTransientIoError`, but false for a lack of descriptors, for which writes are refused at once. */
export const isDiskFault = (error: unknown): boolean => isTransientIoError(error) && !isOutOfDescriptors(error)

/** A caller waits for about 0.6 seconds in all. */
const callerPatience: Patience = { firstMs: 20, mostMs: 320, triesMax: 6, isRepeated: isDiskFault }
/** A cluster member waits for about 5 seconds, because it has to stop if it gives up. */
export const memberPatience: Patience = { firstMs: 20, mostMs: 1_000, triesMax: 11, isRepeated: isTransientIoError }

/**
 * Repeats work after a fault of the disk, and rejects if the fault lasts. The pauses keep the process alive. Closing
 * ends a pause, and the attempt after it is the last.
 */
export async function withRetries<Result>(
  work: () => Result | Promise<Result>,
  database?: Closable,
  patience = callerPatience
): Promise<Result> {
  for (let tries = 1; ; tries++) {
    try {
      return await work()
    } catch (error) {
      if (!patience.isRepeated(error) || tries === patience.triesMax || database?.closing.signal.aborted === true)
        throw error
      await sleep(keepAliveTimers, backoffMs(tries, patience), database?.closing.signal)
    }
  }
}

/** Repeats background work with growing pauses, until its owner closes. It does not keep the process alive. */
export class Retry {
  readonly #owner: Closable
  readonly #work: () => void
  #failures = 0
  #isDue = false

  constructor(owner: Closable, work: () => void) {
    this.#owner = owner
    this.#work = work
  }

  /** Calls the work after a pause. Further calls during that pause have no effect. */
  schedule(): void {
    const { signal } = this.#owner.closing
    if (this.#isDue || signal.aborted) return
    this.#isDue = true
    void sleep(timers, backoffMs(++this.#failures, backgroundBackoff), signal).then(() => {
      this.#isDue = false
      if (!signal.aborted) this.#work()
    })
  }

  /** The work has ended. Unless it has scheduled a retry, the next pause is short again. */
  reset(): void {
    if (!this.#isDue) this.#failures = 0
  }
}
