// Watches the disk of a server, and logs when it stalls and when it answers again.
import type { Database } from '../../lib/index.ts'
import type { Log } from '../core/logging/log.ts'
import { StallWatch } from '../core/store/stall-watch.ts'

export interface WatchedStalls extends Pick<StallWatch, 'reason'> {
  /** Has to be called before the database is closed. */
  stop(): void
}

export function watchStalls(database: Pick<Database, 'stats'>, log: Log): WatchedStalls {
  const watch = new StallWatch((why) => {
    if (why === undefined) log.info({ event: 'disk-back' }, 'the disk answers again')
    else log.error({ event: 'disk-stalled', why }, 'the disk has stalled: check the device and the log of the kernel')
  })
  const timer = setInterval(() => watch.update(database.stats()), 1_000).unref()
  return {
    get reason() {
      return watch.reason
    },
    stop: () => clearInterval(timer)
  }
}
