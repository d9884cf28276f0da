// Converts the expiry options of a call to a point in time. The log contains only points in time, never durations.

import { invalid } from '../../base/errors.ts'
import { refuseSeconds } from '../../base/expiry-unit.ts'
import { aheadAdvice, aheadMsMax, slowSpeed, type Time } from '../log/time.ts'

/** When an entry expires. At most one of the options may be given; without them the entry does not expire. */
export interface ExpiryOptions {
  /** Milliseconds until the entry expires. */
  readonly ttl?: number | undefined
  /** When the entry expires, as milliseconds since 1970 or a Date. */
  readonly expiresAt?: number | Date | undefined
}

/** @internal */
export type ExpiryTime = Pick<Time, 'now' | 'leadMs'>

/**
 * The expiry of an entry that does not expire.
 * @internal
 */
export const never = 0

/**
 * The time at which an entry with these options expires.
 * @internal
 */
export function expiresAtOf(options: ExpiryOptions | undefined, time: ExpiryTime): number {
  if (options === undefined || options === null) return never
  const { ttl, expiresAt } = options
  if (ttl === undefined && expiresAt === undefined) return never
  if (ttl !== undefined && expiresAt !== undefined) throw invalid('Give either ttl or expiresAt, not both.')
  if (expiresAt !== undefined) return checkedExpiry(momentOf(expiresAt), time)
  if (typeof ttl !== 'number' || !(ttl > 0)) {
    throw invalid(`ttl must be a number of milliseconds above 0, not ${String(ttl)}.`)
  }
  if (ttl === Number.POSITIVE_INFINITY) return never
  return momentOf(time.now() + Math.ceil(ttl))
}

/**
 * `expiresAtOf` for `update`; undefined if the options give no expiry, so that the entry keeps its own.
 * @internal
 */
export function givenExpiryOf(options: ExpiryOptions | undefined, time: ExpiryTime): number | undefined {
  return options?.ttl === undefined && options?.expiresAt === undefined ? undefined : expiresAtOf(options, time)
}

/**
 * `expiresAtOf` for `touch`, which needs one of the options.
 * @internal
 */
export function touchedExpiryOf(options: ExpiryOptions | undefined, time: ExpiryTime): number {
  const expiresAtMs = givenExpiryOf(options, time)
  if (expiresAtMs !== undefined) return expiresAtMs
  throw invalid('touch takes { ttl } or { expiresAt }; persist(key) makes an entry stay.')
}

/**
 * The time to store for the `expiresAt` of a call.
 * @internal
 */
export function checkedExpiry(expiresAtMs: number, time: ExpiryTime): number {
  const nowMs = time.now()
  refuseSeconds(expiresAtMs, nowMs - time.leadMs)
  return time.leadMs === 0 ? expiresAtMs : expiryDespiteLead(expiresAtMs, time)
}

/**
 * The time to store for a date. After a small step of the clock, that is the time which the database will have at that
 * date. With a large lead, a date that the database has passed is refused. A later one stays as it is, because it may
 * be the `expiresAt` of a stored entry, which is by the time of the database.
 * @internal
 */
export function expiryDespiteLead(expiresAtMs: number, time: ExpiryTime): number {
  const nowMs = time.now()
  const { leadMs } = time
  const leftMs = expiresAtMs - (nowMs - leadMs)
  if (leftMs <= 0) return expiresAtMs
  if (leadMs <= aheadMsMax) return Math.max(expiresAtMs, nowMs + Math.ceil(slowSpeed * leftMs))
  if (expiresAtMs > nowMs) return expiresAtMs
  throw invalid(
    `An entry that expires at ${new Date(expiresAtMs).toJSON()} would be gone at once, because the time of the database ` +
      `is ${Math.round(leadMs / 1000)} s ahead of the clock. ${aheadAdvice} Until then, give a duration instead of a date.`
  )
}

function momentOf(moment: number | Date): number {
  const ms = moment instanceof Date ? moment.getTime() : moment
  if (typeof ms !== 'number' || !Number.isFinite(ms) || ms < 1 || ms > Number.MAX_SAFE_INTEGER) {
    throw invalid(`expiresAt must be a time in milliseconds since 1970 or a Date, not ${String(moment)}.`)
  }
  return Math.floor(ms)
}
