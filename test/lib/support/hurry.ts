// Lets time limits pass where virtual time cannot be used, because real sockets and threads take part.
import { onTestFinished, vi } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'

/** Until the returned function is called, timers ring at once. */
export function hurry(): () => void {
  const { after } = timers
  const spy = vi.spyOn(timers, 'after').mockImplementation((_, ...rest) => after(1, ...rest))
  onTestFinished(() => spy.mockRestore())
  return () => spy.mockRestore()
}
