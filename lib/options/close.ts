// The options of `close`. Programs pass `close` as a callback, and the database has to close whatever that gets.

import { invalid } from '../base/errors.ts'
import { fieldsOf } from '../base/fields.ts'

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

/** Refuses only a time limit that `close` would ignore: other fields may be those of a callback's argument. @internal */
export function closeRefusalOf(options: unknown): Error | undefined {
  const fields = fieldsOf(options)
  if (fields.constructor !== Object) return undefined
  const isIgnored = ([name, value]: [string, unknown]): boolean =>
    /^timeout/i.test(name) && value !== undefined && (name !== 'timeoutMs' || closeTimeoutOf(fields) === undefined)
  if (!Object.entries(fields).some(isIgnored)) return undefined
  return invalid(
    'close takes its time limit as a number, as in close({ timeoutMs: 1000 }). The database is still open.'
  )
}

/** A negative time is what remains of a deadline that has passed, so it counts as 0. @internal */
export function closeTimeoutOf(options: unknown): number | undefined {
  const { timeoutMs } = fieldsOf(options)
  return typeof timeoutMs === 'number' && !Number.isNaN(timeoutMs) ? Math.max(0, timeoutMs) : undefined
}
