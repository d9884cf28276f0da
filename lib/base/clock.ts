// Clock: the time as a parameter, so that tests and the simulator can replace it, and the ways to wait on a clock.
// The engine implements it in timers.ts, the server in server/base/net/clock.ts, and the client in server/client/clock.ts.

import { onAbort } from './abort.ts'

/** Cancels a timer. It has no effect once the timer has fired. */
export type Cancel = () => void

/** The functions do not use `this`, so each can be passed on by itself. */
export interface Clock {
  /** Milliseconds from an arbitrary start, with fractions. The value never decreases. */
  monotonicMs(): number
  /** Milliseconds since 1970. The value jumps when the date of the machine is set. */
  dateMs(): number
  /** Calls back once after `ms`. Each implementation says whether its timers keep the process alive. */
  after(ms: number, call: () => void): Cancel
}

/** A moment at which the time of a database was ahead of the date: see engine/log/time.ts. */
export interface TimeAnchor {
  readonly timeMs: number
  readonly dateMs: number
  readonly monotonicMs: number
}

type TimerSource = Pick<Clock, 'after'>

/** The longest delay that a timer accepts, about 25 days. */
export const timerMsMax = 2 ** 31 - 1

/** Like `clock.after`, but the delay may exceed `timerMsMax` or be infinite. */
export function afterAnyTime(clock: TimerSource, ms: number, call: () => void): Cancel {
  let cancel: Cancel
  const set = (leftMs: number): void => {
    cancel = clock.after(Math.min(leftMs, timerMsMax), leftMs > timerMsMax ? () => set(leftMs - timerMsMax) : call)
  }
  set(ms)
  return () => cancel()
}

/** Rejects with this message unless the work has ended in time. The work goes on. */
export function withinMs<Result>(
  clock: TimerSource,
  ms: number,
  work: Promise<Result>,
  message: string
): Promise<Result> {
  return new Promise((resolve, reject) => {
    void work.then(resolve, reject).then(clock.after(ms, () => reject(new Error(message))))
  })
}

/** Ends the sleeps that are under way. Unlike an AbortSignal, it has no effect on later ones. */
export class WakeSignal {
  readonly #listeners = new Set<() => void>()

  wake(): void {
    if (this.#listeners.size > 0) for (const listener of this.#listeners) listener()
  }

  /** Calls the listener at each `wake`, until the returned function is called. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Resolves at the next `wake`. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      const stopListening = this.listen(() => {
        stopListening()
        resolve()
      })
    })
  }
}

/** Resolves after `ms`, or to `'interrupted'` as soon as the signal is aborted or woken. It never rejects. */
export function sleep(clock: TimerSource, ms: number): Promise<void>
export function sleep(
  clock: TimerSource,
  ms: number,
  signal: AbortSignal | WakeSignal | undefined
): Promise<'interrupted' | undefined>
export function sleep(clock: TimerSource, ms: number, signal?: AbortSignal | WakeSignal): Promise<unknown> {
  if (signal === undefined) return new Promise<void>((resolve) => clock.after(ms, resolve))
  if ('aborted' in signal && signal.aborted) return Promise.resolve('interrupted')
  return new Promise((resolve) => {
    const interrupt = (): void => {
      cancel()
      stopListening()
      resolve('interrupted')
    }
    const stopListening = signal instanceof WakeSignal ? signal.listen(interrupt) : onAbort(signal, interrupt)
    const cancel = clock.after(ms, () => {
      stopListening()
      resolve(undefined)
    })
  })
}
