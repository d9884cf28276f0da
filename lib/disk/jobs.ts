// Turns jobs of native threads into promises. The addon delivers the outcomes of all jobs, in batches, to every copy of
// this module in the process. Each copy takes only the outcomes of its own jobs. Pending jobs keep the process alive.

import native from '#native'
import { abortedError } from '../base/abort.ts'
import { toVarveError } from '../base/errors.ts'

interface Waiter {
  readonly resolve: (result: never) => void
  readonly reject: (error: Error) => void
}

const waiters = new Map<number, Waiter>()
let receiver: native.Receiver | undefined

function takeOutcomes(outcomes: readonly unknown[]): void {
  if (waiters.size === 0) return
  for (let i = 0; i < outcomes.length; i += 3) {
    const job = outcomes[i] as number
    const waiter = waiters.get(job)
    if (waiter === undefined) continue
    waiters.delete(job)
    const error = outcomes[i + 1]
    if (error === undefined) waiter.resolve(outcomes[i + 2] as never)
    else waiter.reject(toVarveError(error))
  }
  if (waiters.size === 0 && receiver !== undefined) native.keepAlive(receiver, false)
}

function expectOutcome(): void {
  receiver ??= native.addReceiver(takeOutcomes)
  if (waiters.size === 0) native.keepAlive(receiver, true)
}

/**
 * Resolves with the result of a job; errors are converted to VarveError. Aborting the signal cancels the job if it can
 * still be stopped.
 */
export function outcome<Result>(job: native.Job<Result>, signal?: AbortSignal): Promise<Result> {
  expectOutcome()
  const promise = new Promise<Result>((resolve, reject) => {
    waiters.set(job, { resolve: resolve as (result: never) => void, reject })
  })
  return signal === undefined ? promise : cancelling(job, promise, signal)
}

function cancelling<Result>(job: number, promise: Promise<Result>, signal: AbortSignal): Promise<Result> {
  // A job that has not started will do nothing, so the caller need not wait for the jobs before it, such as a compaction.
  const cancel = (): void => {
    if (native.cancel(job)) waiters.get(job)?.reject(abortedError('The job', signal))
  }
  if (signal.aborted) cancel()
  signal.addEventListener('abort', cancel, { once: true })
  return promise.finally(() => signal.removeEventListener('abort', cancel))
}

/** For a job of `append`. `ended` never rejects. `finish` blocks if the job has not ended, and returns its error. */
export function finishable(job: native.Job<void>): { ended: Promise<void>; finish(): Error | undefined } {
  let failure: Error | undefined
  expectOutcome()
  const ended = new Promise<void>((resolve) => {
    const reject = (error: Error): void => {
      failure = error
      resolve()
    }
    waiters.set(job, { resolve, reject })
  })
  const finish = (): Error | undefined => {
    try {
      if (waiters.has(job)) native.finishJob(job)
      return failure
    } catch (error) {
      return toVarveError(error)
    }
  }
  return { ended, finish }
}

/** Delivers the outcomes that are ready. Simulations with stepped executors call this. */
export function settleJobs(): void {
  native.drain()
}
