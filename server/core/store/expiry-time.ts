// The present time for the background work that waits for expiries.
import type { Store } from './store.ts'

/** It is comparable with the expiry times that commands read. After a wrong date, those are ahead of the date. */
export function expiryNowMs(
  { cluster, expiryTime }: Pick<Store, 'cluster' | 'expiryTime'>,
  dateMs: () => number
): number {
  if (expiryTime === undefined) return cluster?.time?.clientMs() ?? dateMs()
  expiryTime.now()
  return dateMs() + expiryTime.leadMs
}
