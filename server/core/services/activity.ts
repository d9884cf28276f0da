// Activity: the parts of a server that observe or delay the requests of all its clients.

import type { Clock } from '../../../lib/internal/base.ts'
import { defaultThresholds, type Thresholds } from '../../../lib/internal/collections.ts'
import { expiryNowMs } from '../store/expiry-time.ts'
import type { DatabaseSummary, Store } from '../store/store.ts'
import { ClosedConnections } from './closed-connections.ts'
import { CrossSlots } from './cross-slots.ts'
import { FieldExpiry } from './field-expiry.ts'
import { ImportGuard } from './import-guard.ts'
import { IndexBuilds } from './index-builds.ts'
import { KeyUsage } from './key-usage.ts'
import { LongStrings } from './long-strings.ts'
import { Microseconds } from './microseconds.ts'
import { Monitors } from './monitors.ts'
import { Expiries } from './notifications/expiries.ts'
import { Notifications } from './notifications/notifications.ts'
import { Pause } from './pause.ts'
import type { Broker } from './pubsub/broker.ts'
import type { Deliveries } from './pubsub/deliveries.ts'
import { Quota } from './quota.ts'
import type { Statistics } from './statistics/statistics.ts'

export class Activity {
  readonly monitors: Monitors
  readonly pause: Pause
  readonly closedConnections: ClosedConnections
  readonly quota: Quota
  readonly importGuard: ImportGuard
  readonly usage: KeyUsage
  readonly crossSlots: CrossSlots
  readonly longStrings: LongStrings = new LongStrings()
  readonly microseconds: Microseconds = new Microseconds()
  readonly expiries: Expiries
  readonly notifications: Notifications
  readonly fieldExpiry: FieldExpiry
  allowsReplyOff = true
  /** They decide what OBJECT ENCODING reports. */
  thresholds: Thresholds = defaultThresholds
  /** A HyperLogLog turns dense instead of growing beyond this size. */
  sparseSketchBytesMax = 3_000
  /** CONFIG keeps them for programs that tune the lists and sets of Redis. No reply depends on them. */
  readonly tuning = { listSize: -2, listCompressDepth: 0, setEntries: 128, setValueBytes: 64 }
  /** As of the last `summarize`. @see StoredDatabases.expiringHashes */
  expiringHashes: readonly number[] = []
  readonly #store: Store
  readonly #indexBuilds: IndexBuilds
  #summaries: readonly DatabaseSummary[] = []

  constructor(store: Store, broker: Broker, clock: Clock, statistics: Statistics, deliveries?: Deliveries) {
    this.#store = store
    this.monitors = new Monitors(clock.dateMs)
    this.pause = new Pause(clock)
    this.closedConnections = new ClosedConnections(store, statistics)
    this.crossSlots = new CrossSlots(clock.monotonicMs)
    this.expiries = new Expiries(store, { ...clock, dateMs: () => expiryNowMs(store, clock.dateMs) })
    this.notifications = new Notifications(broker, this.expiries, store.cluster, deliveries, store.library?.changes)
    this.fieldExpiry = new FieldExpiry(store, clock, this.notifications, this.pause)
    this.#indexBuilds = new IndexBuilds(store, this.pause)
    this.quota = new Quota({ store, clock, statistics, pause: this.pause, notifications: this.notifications })
    this.importGuard = new ImportGuard(store)
    this.usage = new KeyUsage(clock.monotonicMs, this.quota, store.library)
  }

  /** The result of the last `summarize`. */
  get summaries(): readonly DatabaseSummary[] {
    return this.#summaries
  }

  /** A store that cannot be read has no summaries, because INFO is needed most in that case. */
  async summarize(): Promise<void> {
    this.expiringHashes = await this.#store.databases.expiringHashes().catch(() => [])
    this.#summaries = await this.#store.databases.summaries().catch(() => [])
  }

  /** What the reply to a write has to wait for; undefined while eviction and the removal of orphans keep up. */
  backpressure(): Promise<void> | undefined {
    const stored = this.#store.keepUpWithOrphans?.()
    const orphans = this.#indexBuilds.keepUp()?.then(() => stored) ?? stored
    return this.quota.eviction?.backpressure()?.then(() => orphans) ?? orphans
  }

  /** Has to be called about once a second. */
  tick(): void {
    this.closedConnections.tick()
    this.usage.tick()
    this.longStrings.tick()
    this.quota.tick()
    this.notifications.tick()
    this.fieldExpiry.start()
    this.#indexBuilds.tick()
  }

  close(): void {
    this.closedConnections.tick()
    this.pause.close()
    this.notifications.close()
    this.fieldExpiry.close()
    this.#indexBuilds.close()
  }
}
