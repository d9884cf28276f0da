// Turns jobs of native threads into promises. The addon delivers the outcomes of all jobs, in batches, to every copy of
// this module in the process. Each copy takes only the outcomes of its own jobs. Pending jobs keep the process alive.

import native from '#native'
import { abortedError } from '../base/abort.ts'
import { toVarveError } from '../base/errors.ts'
import { Work } from './tasks.ts'

class Waiter extends Work {
  readonly #job: number

  constructor(job: number) {
    super()
    this.#job = job
  }

  finish(): void {
    native.waitForJob(this.#job)
    settleJobs()
  }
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
    waiter.end(error === undefined ? { result: outcomes[i + 2] } : { error: toVarveError(error) })
  }
  if (waiters.size === 0 && receiver !== undefined) native.keepAlive(receiver, false)
}

function expectOutcome(): void {
  receiver ??= native.addReceiver(takeOutcomes)
  if (waiters.size === 0) native.keepAlive(receiver, true)
}

/**
 * Resolves with the result of a job; errors are converted to VarveError. Aborting the signal cancels the job if it can
 * still be stopped. Without a signal, the promise is finishable (tasks.ts).
 */
export function outcome<Result>(job: native.Job<Result>, signal?: AbortSignal): Promise<Result> {
  expectOutcome()
  const waiter = new Waiter(job)
  waiters.set(job, waiter)
  const promise = waiter.promise as Promise<Result>
  return signal === undefined ? promise : cancelling(job, promise, signal)
}

function cancelling<Result>(job: number, promise: Promise<Result>, signal: AbortSignal): Promise<Result> {
  // A job that has not started will do nothing, so the caller need not wait for the jobs before it, such as a compaction.
  const cancel = (): void => {
    if (native.cancel(job)) waiters.get(job)?.end({ error: abortedError('The job', signal) })
  }
  if (signal.aborted) cancel()
  signal.addEventListener('abort', cancel, { once: true })
  return promise.finally(() => signal.removeEventListener('abort', cancel))
}

/** Delivers the outcomes that are ready. Callers that block, and simulations with stepped executors, need it. */
export function settleJobs(): void {
  native.drain()
}
