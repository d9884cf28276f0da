// FieldExpiry: a stand-alone server, or the leader of a cluster, removes the expired fields of hashes
// (lib/collections/calls/field-removal.ts). Its steps are decisions, so watches and tracking see them like any write.

import { type Cancel, type Clock, PassDriver, rest, type Wake, WakeSignal } from '../../../lib/internal/base.ts'
import {
  RemovalPass,
  type RemovalStep,
  removalPauseMs,
  removalStep,
  removalUnits,
  removalWorkOf
} from '../../../lib/internal/collections.ts'
import type { Workspace } from '../../../lib/internal/workspace.ts'
import { isInTransit, ownsKey } from '../../base/topology/shards/move-steps.ts'
import { leads } from '../../base/topology/view.ts'
import { expiryNowMs } from '../store/expiry-time.ts'
import { type Decision, databaseIndexes, type Key, type Store, systemDatabase } from '../store/store.ts'
import type { Notifications } from './notifications/notifications.ts'
import type { ObservedKeyspace } from './observers.ts'
import type { Pause } from './pause.ts'

const stepsAtOnceMax = 64

export class FieldExpiry {
  /** Is called with the number of expired fields whose removal is stored. */
  onExpired: (count: number, isInBackground: boolean) => void = () => {}
  readonly #store: Store
  readonly #clock: Pick<Clock, 'after' | 'dateMs'>
  readonly #notifications: Notifications | undefined
  readonly #pause: Pause | undefined
  #stopWatchingSlots: (() => void) | undefined
  readonly #writes = new WakeSignal()
  #pass: RemovalPass | undefined
  #driver: PassDriver | undefined
  #isClosed = false
  /** The work that clients have added since the last step. */
  #addedUnits = 0

  constructor(store: Store, clock: Pick<Clock, 'after' | 'dateMs'>, notifications?: Notifications, pause?: Pause) {
    this.#store = store
    this.#clock = clock
    this.#notifications = notifications
    this.#pause = pause
  }

  /**
   * Does nothing while no field has an expiry, so it has to be repeated. It also ends a rest after the writes
   * that `expect` does not announce, such as those of the program.
   */
  start(): void {
    const store = this.#store
    if (this.#pass?.idleUntilMs === undefined) this.#writes.wake()
    if (this.#driver !== undefined || this.#isClosed) return
    if (this.#addedUnits === 0 && !store.databases.hasExpiringFields) return
    const time = store.cluster?.time
    const pass = new RemovalPass({
      decide: (from) => this.#decide(from),
      logPosition: () => store.status().commitIndex,
      nowMs: () => expiryNowMs(store, this.#clock.dateMs) + (time?.leadMs ?? 0)
    })
    this.#pass = pass
    this.#stopWatchingSlots = store.shard?.onChange(() => pass.restart())
    // The store reports a lost leadership, a full disk and a damaged table itself. A failed step is repeated.
    const driven = { step: () => this.#run(pass), rest: (wake: Wake) => this.#rest(wake), retryMs: removalPauseMs }
    this.#driver = new PassDriver(this.#clock, driven)
    this.#driver.start(removalPauseMs)
  }

  /** @see CollectionStore.expectRemoval */
  expect(units: number): void {
    this.#addedUnits += units
    if (this.#driver === undefined) this.start()
    else this.#writes.wake()
  }

  /** Reports expired fields that a decision removes or overwrites. */
  report(count: number, key: Key, db: Pick<ObservedKeyspace, 'database' | 'afterWrite'>, isInBackground = false): void {
    if (count === 0) return
    db.afterWrite(() => this.onExpired(count, isInBackground))
    this.#notifications?.notified('hexpired', key, db)
  }

  close(): void {
    this.#isClosed = true
    this.#driver?.end()
    this.#stopWatchingSlots?.()
  }

  // A member does not rest, because its role and its time change without a write.
  #rest(wake: Wake): Cancel | undefined {
    const dueMs = this.#store.cluster === undefined && this.#addedUnits === 0 ? this.#pass?.idleUntilMs : undefined
    return dueMs === undefined ? undefined : rest(this.#clock, dueMs, this.#writes, wake)
  }

  /** Makes all steps that are due, and resolves to the pause before the next. */
  async #run(pass: RemovalPass): Promise<number> {
    const { cluster } = this.#store
    this.#addedUnits = 0
    if (cluster !== undefined && !leads(cluster)) pass.restart()
    else
      while (!this.#isClosed && this.#pause?.mode === undefined && (await pass.step())) await new Promise(setImmediate)
    return removalPauseMs
  }

  /**
   * Queues several steps at once. A step waits behind the writes of all clients, so single steps would fall behind.
   * Their number follows from the work that clients have added since the last call.
   */
  async #decide(from: Uint8Array): Promise<RemovalStep | undefined> {
    const length = Math.min(stepsAtOnceMax, 1 + Math.ceil(this.#addedUnits / removalUnits))
    this.#addedUnits = 0
    const steps: RemovalStep[] = []
    const decisionAt = (i: number): Decision => ({
      keys: [],
      units: removalUnits,
      decide: ({ workspace }) => {
        const before = steps[i - 1] ?? { next: from, dueMs: 0 }
        steps[i] = before.next === undefined ? before : this.#remove(workspace, before.next)
      }
    })
    await Promise.all(Array.from({ length }, (_, i) => this.#store.decide(decisionAt(i))))
    return steps.at(-1)
  }

  #remove(workspace: Workspace, from: Uint8Array): RemovalStep {
    const { databases, library, shard, cluster, indexes } = this.#store
    const stored = (database: number): number => workspace.beneath(database).space
    const names = databaseIndexes.map((index) => library?.spaceOf(stored(index)) ?? databases.nameOf(stored(index)))
    const record = shard?.recordIn(workspace)
    return removalStep(
      {
        workspace,
        systemSpace: systemDatabase,
        work: indexes.mayExist ? removalWorkOf(databases.crashGuard) : undefined,
        leadMs: cluster?.time?.leadMs ?? 0,
        spaceOf: (name, key) =>
          names.includes(name) &&
          ownsKey(record, key) &&
          !isInTransit(record, key) &&
          library?.isBlocked(name, key) !== true
            ? names.indexOf(name)
            : 'unknown',
        expiredHead: (database, key) => databases.expiredHead(stored(database), key),
        onRemoved: (database, key, count, isLast) => {
          const db = { database, afterWrite: (call: () => void) => workspace.afterWrite(call) }
          this.report(count, key, db, true)
          if (isLast) this.#notifications?.notified('del', key, db)
        }
      },
      from
    )
  }
}
