// Converts the expiry of other interfaces, in which every number is allowed, to the options of varve.

import type { ExpiryOptions } from '../index.ts'
import { systemClock } from '../options/options.ts'

/** More than 100 000 years. The present time plus this duration is still a safe integer. */
const ttlMsMax = 2 ** 52

/** An entry with the ttl 0 does not expire, and one with a negative ttl has expired. */
export function expiryAfter(ttlMs: number | null | undefined): ExpiryOptions {
  const ttl = Number(ttlMs)
  if (!ttl || ttl > ttlMsMax) return {}
  return ttl < 0 ? { expiresAt: 1 } : { ttl }
}

/** The caller has computed the time from a duration, which also holds while the database's time is ahead of the clock. */
export function expiryAt(timeMs: number | undefined): ExpiryOptions {
  if (typeof timeMs !== 'number') return {}
  const ttlMs = timeMs - systemClock()
  return expiryAfter(ttlMs === 0 ? -1 : ttlMs)
}
