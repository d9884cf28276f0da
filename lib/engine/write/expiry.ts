// Converts the expiry options of a call to a point in time. The log contains only points in time, never durations.

import { invalid } from '../../base/errors.ts'

/** When an entry expires. At most one of the options may be given; without them the entry does not expire. */
export interface ExpiryOptions {
  /** Milliseconds until the entry expires. */
  readonly ttl?: number
  /** When the entry expires, as milliseconds since 1970 or a Date. */
  readonly expiresAt?: number | Date
}

/**
 * The expiry of an entry that does not expire.
 * @internal
 */
export const never = 0

/**
 * The time at which an entry with these options expires.
 * @internal
 */
export function expiresAtOf(options: ExpiryOptions | undefined, now: () => number): number {
  if (options === undefined || options === null) return never
  const { ttl, expiresAt } = options
  if (ttl === undefined && expiresAt === undefined) return never
  if (ttl !== undefined && expiresAt !== undefined) throw invalid('Give either ttl or expiresAt, not both.')
  if (expiresAt !== undefined) return momentOf(expiresAt)
  if (typeof ttl !== 'number' || !(ttl > 0)) {
    throw invalid(`ttl must be a number of milliseconds above 0, not ${String(ttl)}.`)
  }
  if (ttl === Number.POSITIVE_INFINITY) return never
  return momentOf(now() + Math.ceil(ttl))
}

/**
 * `expiresAtOf` for `update`; undefined if the options give no expiry, so that the entry keeps its own.
 * @internal
 */
export function givenExpiryOf(options: ExpiryOptions | undefined, now: () => number): number | undefined {
  return options?.ttl === undefined && options?.expiresAt === undefined ? undefined : expiresAtOf(options, now)
}

/**
 * `expiresAtOf` for `touch`, which needs one of the options.
 * @internal
 */
export function touchedExpiryOf(options: ExpiryOptions | undefined, now: () => number): number {
  const expiresAtMs = givenExpiryOf(options, now)
  if (expiresAtMs !== undefined) return expiresAtMs
  throw invalid('touch takes { ttl } or { expiresAt }; persist(key) makes an entry stay.')
}

function momentOf(moment: number | Date): number {
  const ms = moment instanceof Date ? moment.getTime() : moment
  if (typeof ms !== 'number' || !Number.isFinite(ms) || ms < 1 || ms > Number.MAX_SAFE_INTEGER) {
    throw invalid(`expiresAt must be a time in milliseconds since 1970 or a Date, not ${String(moment)}.`)
  }
  return Math.floor(ms)
}
