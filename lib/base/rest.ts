// How background work waits while there is nothing to do: until the next write, or until a date.
//
// A timer cannot wait for a date. It stands still while the machine is suspended, and does not notice that the date is
// set or that the `clock` of a test is moved. So the date is read again from time to time, ever more rarely.

import type { Cancel, Clock, WakeSignal } from './clock.ts'

/** The pause of a check that no event can replace. It grows with the time for which nothing has happened. */
export const quietPauseMs = (quietMs: number, firstMs: number, mostMs: number): number =>
  Math.min(mostMs, Math.max(firstMs, Math.floor(quietMs / 2)))

/** `isDue` is false if a write has ended the rest. It is then called in the middle of that write. */
export type Wake = (isDue: boolean) => void

export interface RestClock extends Pick<Clock, 'after' | 'dateMs'> {
  /** The longest time between two readings of the date. Default: 10 seconds. */
  readonly readingMsMax?: number | undefined
}

const readingMsMin = 50

/**
 * Calls `wake` once, when `writes` is woken or the date has reached `dueMs`. An infinite `dueMs` needs no timer.
 * Returns undefined, and does not call `wake`, if the date has been reached already. `quietMs` is the time for which
 * the caller has paused before.
 */
export function rest(clock: RestClock, dueMs: number, writes: WakeSignal, wake: Wake, quietMs = 0): Cancel | undefined {
  const firstMs = dateOf(clock)
  if (firstMs >= dueMs) return undefined
  let cancelTimer: Cancel | undefined
  const cancel = (): void => {
    cancelTimer?.()
    stopListening()
  }
  const end = (isDue: boolean): void => {
    cancel()
    wake(isDue)
  }
  const stopListening = writes.listen(() => end(false))
  const wait = (nowMs: number, restedMs: number, isStanding: boolean): void => {
    const pauseMs = quietPauseMs(restedMs, readingMsMin, clock.readingMsMax ?? 10_000)
    const ms = isStanding ? pauseMs : Math.max(1, Math.min(pauseMs, dueMs - nowMs))
    cancelTimer = clock.after(ms, () => {
      const laterMs = dateOf(clock)
      if (laterMs >= dueMs) end(true)
      else wait(laterMs, restedMs + ms, laterMs === nowMs)
    })
  }
  if (dueMs !== Number.POSITIVE_INFINITY) wait(firstMs, quietMs, false)
  return cancel
}

// If the `clock` of a user throws, the work is woken, and reports the error.
function dateOf(clock: RestClock): number {
  try {
    return clock.dateMs()
  } catch {
    return Number.POSITIVE_INFINITY
  }
}
