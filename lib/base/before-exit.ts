// Calls back when the program has run out of work. All databases of a thread share one listener of the process.

import type { Cancel } from './clock.ts'
import { threadState } from './thread-state.ts'

export function onBeforeExit(call: () => void): Cancel {
  const { exits, beforeExit } = threadState('exits', () => {
    const calls = new Set<() => void>()
    const callAll = (): void => {
      for (const one of calls) one()
    }
    return { exits: calls, beforeExit: callAll }
  })
  if (exits.size === 0) process.on('beforeExit', beforeExit)
  exits.add(call)
  return () => {
    exits.delete(call)
    if (exits.size === 0) process.off('beforeExit', beforeExit)
  }
}
