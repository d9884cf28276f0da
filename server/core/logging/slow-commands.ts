// Reports slow commands in the server's log by their name alone, because keys and values do not belong in logs. SLOWLOG
// has the arguments.

import type { SlowEntry } from '../services/slow-log.ts'
import type { Log } from './log.ts'

/** An overloaded server has many slow commands, and logging each would add to the load. */
const intervalMs = 1_000
/**
 * The time of a command includes its waits for the disk and for a majority, which can exceed the threshold of SLOWLOG
 * in a healthy cluster. So only a much longer time is a reason to warn.
 */
const warnMicros = 1_000_000

/**
 * Returns a listener that writes at most one line a second at each level, with the number of slow commands that were
 * left out since the previous line.
 */
export function slowCommandLogger(log: Pick<Log, 'info' | 'warn'>, nowMs: () => number): (entry: SlowEntry) => void {
  const lastLineMs = { info: Number.NEGATIVE_INFINITY, warn: Number.NEGATIVE_INFINITY }
  let suppressed = 0
  return ({ command, micros, address }) => {
    const level = micros >= warnMicros ? 'warn' : 'info'
    if (nowMs() - lastLineMs[level] < intervalMs) {
      suppressed++
      return
    }
    lastLineMs[level] = nowMs()
    const others = suppressed === 0 ? {} : { others: suppressed }
    suppressed = 0
    log[level]({ command, micros, client: address, ...others }, 'a slow command; SLOWLOG GET has its arguments')
  }
}
