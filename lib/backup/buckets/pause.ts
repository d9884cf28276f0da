import { unlessAborted } from '../../base/abort.ts'
import { type Timer, timers } from '../../base/timers.ts'

/** Waits before another attempt, and keeps the process alive meanwhile. */
export function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  let timer: Timer
  const paused = new Promise<void>((resolve) => {
    timer = timers.after(ms, resolve, true)
  })
  return unlessAborted('The request', signal, paused).finally(() => timers.cancel(timer))
}
