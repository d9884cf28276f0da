// Turns the statuses of a build into calls of `onProgress`.
import type { IndexStatus } from '../../../lib/internal/client.ts'

/** Nothing is reported until the total is known. A shard that has finished leaves the sums, so its keys count as done. */
export function progressReporter(onProgress?: (done: number, total: number) => void): (status: IndexStatus) => void {
  let all = 0
  return ({ state, done, total }) => {
    if (state === 'building' && total > 0) {
      all = Math.max(all, total)
      onProgress?.(all - total + done, all)
    } else if (state === 'ready' && all > 0) onProgress?.(all, all)
  }
}
