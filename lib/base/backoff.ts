// Exponential backoff: the delay before the next attempt doubles with each failure, up to a limit.

export interface Backoff {
  readonly firstMs: number
  readonly mostMs: number
  /** The share of the delay that is random, so that several callers do not retry at the same moment. Default: 0. */
  readonly jitter?: number
}

/** `failures` counts the failed attempts in a row, from 1. `random` is between 0 and 1; 1 gives the whole delay. */
export function backoffMs(failures: number, { firstMs, mostMs, jitter = 0 }: Backoff, random = 1): number {
  // An unlimited power would become infinite, and its product with a `firstMs` of 0 would be NaN.
  return Math.min(mostMs, firstMs * 2 ** Math.min(failures - 1, 30)) * (1 - jitter + jitter * random)
}
