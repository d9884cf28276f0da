// Retries of work that has met an error of the disk. Such an error says nothing about the next attempt.

import { type Backoff, backoffMs } from '../base/backoff.ts'
import { sleep } from '../base/clock.ts'
import { VarveError } from '../base/errors.ts'
import { keepAliveTimers, timers } from '../base/timers.ts'
import { isOutOfDescriptors, isPermanent } from './fs.ts'

/** An open database. `closing` is read only after an error, because it is created at its first use. */
interface Closable {
  readonly closing: AbortController
}

/** A caller waits for about 0.6 seconds in all. */
const awaited = { firstMs: 20, mostMs: 320, triesMax: 6 } as const
export const backgroundBackoff: Backoff = { firstMs: 500, mostMs: 60_000 }

export const isIoError = (error: unknown): error is VarveError =>
  error instanceof VarveError && error.code === 'VARVE_IO_ERROR'

/** Whether this is an I/O error that may end by itself, such as EIO or a lack of descriptors. */
export const mayPass = (error: unknown): boolean => isIoError(error) && !isPermanent(error)

/** Like `mayPass`, but false for a lack of descriptors, for which writes are refused at once. */
export const isDiskFault = (error: unknown): boolean => mayPass(error) && !isOutOfDescriptors(error)

/**
 * Repeats work after a fault of the disk, and rejects if the fault lasts. The pauses keep the process alive. Closing
 * ends a pause, and the attempt after it is the last.
 */
export async function withRetries<Result>(work: () => Promise<Result>, database?: Closable): Promise<Result> {
  for (let tries = 1; ; tries++) {
    try {
      return await work()
    } catch (error) {
      if (!isDiskFault(error) || tries === awaited.triesMax || database?.closing.signal.aborted === true) throw error
      await sleep(keepAliveTimers, backoffMs(tries, awaited), database?.closing.signal)
    }
  }
}

/** Calls `retry` after a backoff, unless the database is closed first. It does not keep the process alive. */
export function retryLater({ closing: { signal } }: Closable, failures: number, retry: () => void): void {
  void sleep(timers, backoffMs(failures, backgroundBackoff), signal).then(() => {
    if (!signal.aborted) retry()
  })
}
