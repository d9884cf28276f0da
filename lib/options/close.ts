// The options of `close`. Programs pass `close` as a callback, and the database has to close whatever that gets.

import { fieldsOf } from '../base/fields.ts'
import { warnOfIgnored, warnOfOption } from '../base/known-options.ts'

/** The options of `db.close`. */
export interface CloseOptions {
  /**
   * The longest time in milliseconds that `close` waits for background work, from 0 to `Infinity`. Default: 5000, or
   * 3000 with an archive. If it is given, puts that still wait for the build of a unique index then reject with
   * VARVE_CLOSED, except with `shared` or `attach`. It shortens neither the sync of the other writes nor their
   * upload to an archive.
   */
  readonly timeoutMs?: number | undefined
}

/** Docker kills a process 10 s after SIGTERM. By default the last upload to an archive may take 5 s of them. @internal */
export const closeWaitMs = { plain: 5_000, withArchive: 3_000 } as const

/** A negative time is what remains of a deadline that has passed, so it counts as 0. @internal */
export function closeTimeoutOf(options: unknown): number | undefined {
  const fields = fieldsOf(options)
  const { timeoutMs } = fields
  if (fields.constructor === Object) warnOfIgnored('close', fields, ['timeoutMs'])
  if (typeof timeoutMs === 'number' && !Number.isNaN(timeoutMs)) return Math.max(0, timeoutMs)
  if (timeoutMs !== undefined) warnOfOption('close', 'timeoutMs', () => 'a timeoutMs that is not a number')
  return undefined
}
