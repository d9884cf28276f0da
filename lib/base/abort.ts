// Lets a call end as soon as its signal is aborted or its database closes. `what` begins the message of the error,
// for example "The count".

import { noop } from './empty.ts'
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
  return signal ? unlessInterrupted(work, bySignal(what, signal)) : work
}

/** Calls `interrupt`, perhaps at once, when a call has to end. It stops when the returned function is called. */
export type Interruption = (interrupt: (error: Error) => void) => () => void

export function bySignal(what: string, signal: AbortSignal | undefined): Interruption {
  if (!signal) return () => noop
  return (interrupt) => {
    const abort = (): void => interrupt(abortedError(what, signal))
    if (signal.aborted) abort()
    return onAbort(signal, abort)
  }
}

/** Settles like `work`, or rejects at the first interruption. It leaves no listener, even if `work` never ends. */
export function unlessInterrupted<Result>(work: Promise<Result>, ...interruptions: Interruption[]): Promise<Result> {
  return new Promise((resolve, reject) => {
    let stops: (() => void)[] = []
    let hasFailed = false
    const stopListening = (): void => {
      for (const stop of stops) stop()
      stops = []
    }
    const fail = (error: unknown): void => {
      hasFailed = true
      stopListening()
      reject(error)
    }
    stops = interruptions.map((listen) => listen(fail))
    if (hasFailed) stopListening()
    work.then((result) => {
      stopListening()
      resolve(result)
    }, fail)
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
