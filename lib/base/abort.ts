// Lets a call end as soon as its signal is aborted. `what` begins the message of the error, for example "The count".

import { VarveError } from './errors.ts'

export const abortedError = (what: string, signal: AbortSignal): VarveError =>
  new VarveError('VARVE_ABORTED', `${what} was aborted by its signal.`, { cause: signal.reason })

export function checkSignal(what: string, signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw abortedError(what, signal)
}

/** Settles like `work`, or rejects as soon as the signal is aborted. `work` then continues until its next check. */
export function unlessAborted<Result>(
  what: string,
  signal: AbortSignal | undefined,
  work: Promise<Result>
): Promise<Result> {
  if (!signal) return work
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(abortedError(what, signal))
    if (signal.aborted) abort()
    void work.then(resolve, reject).then(onAbort(signal, abort))
  })
}

/** Calls `abort` when the signal is aborted, until the returned function is called. */
export function onAbort(signal: AbortSignal, abort: () => void): () => void {
  const waiting = waitingCalls.get(signal) ?? new Set()
  waitingCalls.set(signal, waiting.add(abort))
  signal.addEventListener('abort', abortAll)
  return () => {
    waiting.delete(abort)
    if (waiting.size === 0) signal.removeEventListener('abort', abortAll)
  }
}

// All calls with one signal share a listener, because Node.js warns of a leak if a signal has more than ten.
const waitingCalls = new WeakMap<EventTarget, Set<() => void>>()

function abortAll(this: EventTarget): void {
  for (const abort of waitingCalls.get(this) ?? []) abort()
}
