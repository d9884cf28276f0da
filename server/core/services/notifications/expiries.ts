// Expiries: tells listeners when keys expire. The engine only hides expired entries, so their times are kept here for
// as long as there are listeners.
//
// 1. The times come from the changes of the store, and from one scan for the keys that existed before.
// 2. A key that is due is read again. It is reported only if the store, by its own clock, has no such entry.
// 3. A key that is written before that read is reported if the time of the write is not before its expiry time.
// 4. Only the shard that owns a key reports it.
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { bytesOf, type Clock, textOf } from '../../../../lib/internal/base.ts'
import { ownsKey } from '../../../base/topology/shards/move-steps.ts'
import type { Change } from '../../store/changes.ts'
import { databaseIndexes, type Store } from '../../store/store.ts'
import { ExpiryScan } from './expiry-scan.ts'
import { bucketMs } from './expiry-schedule.ts'
import { ExpiryTimes, isByFields, markedExpiryOf, type TimesContext } from './expiry-times.ts'

/** `isByFields`: the key was a hash whose last field has expired. */
export type ExpiryListener = (database: number, key: Buffer, isByFields: boolean) => void

const gapIntervalMs = 1_000
/** A watch that has lost times begins again after this many reports of the gap. */
const gapsMax = 300

export class Expiries {
  readonly #listeners = new Map<ExpiryListener, () => void>()
  readonly #store: Store
  readonly #clock: Clock
  readonly #bytesMax: number
  #watch: ExpiryWatch | undefined
  #stopChanges: (() => void) | undefined
  #vacated = Promise.resolve()

  constructor(store: Store, clock: Clock, bytesMax = 64 * 2 ** 20) {
    this.#store = store
    this.#clock = clock
    this.#bytesMax = bytesMax
  }

  /** `onGap` is called about once a second while keys may expire unreported. Returns a function that removes both. */
  listen(listener: ExpiryListener, onGap: () => void = () => {}): () => void {
    this.#listeners.set(listener, onGap)
    if (this.#watch === undefined) {
      this.#restart()
      this.#stopChanges = this.#store.changes?.listen(
        (changes) => {
          for (const change of changes) this.#watch?.changed(change)
        },
        { withMoved: true }
      )
    }
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size > 0) return
      this.#stopChanges?.()
      this.#stop()
    }
  }

  /** The expiry of this key, in latin1, has to be reported in time even if the scan has not reached it. */
  hasten(key: string): void {
    this.#watch?.scan.hasten(key)
  }

  /** Resolves when the files of the watches that have ended are removed. */
  idle(): Promise<void> {
    return this.#vacated
  }

  #stop(): void {
    this.#vacated = this.#watch?.close() ?? this.#vacated
    this.#watch = undefined
  }

  #restart(): void {
    this.#stop()
    const directory = this.#store.databases?.directory
    this.#watch = new ExpiryWatch({
      store: this.#store,
      clock: this.#clock,
      bytesMax: this.#bytesMax,
      path: directory && join(directory, 'expiries'),
      isEncrypted: () => this.#store.databases?.isEncrypted === true,
      vacated: this.#vacated,
      restart: () => this.#restart(),
      onExpired: (database, key, atMs) => {
        if (!ownsKey(this.#store.shard?.record, bytesOf(key))) return
        for (const listener of this.#listeners.keys()) listener(database, bytesOf(key), isByFields(atMs))
      },
      onGap: () => {
        for (const onGap of this.#listeners.values()) onGap()
      }
    })
  }
}

interface WatchContext extends TimesContext {
  readonly store: Store
  readonly clock: Clock
  readonly restart: () => void
  readonly onExpired: (database: number, key: string, atMs: number) => void
  readonly onGap: () => void
}

class ExpiryWatch {
  readonly scan: ExpiryScan
  readonly #context: WatchContext
  readonly #times: ExpiryTimes
  /** The keys that are being read. A change removes its key, because it is more recent than the result of the read. */
  #reading = { database: 0, keys: new Set<string>() }
  #isScanning = false
  #gaps = { count: 0, lastMs: 0 }
  #cancelTimer: (() => void) | undefined
  #isClosed = false

  constructor(context: WatchContext) {
    this.#context = context
    this.#times = new ExpiryTimes(context)
    this.scan = new ExpiryScan(context.store, this.#times, context.onExpired)
    void this.#work()
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#reading.keys.clear()
    this.#cancelTimer?.()
    this.scan.close()
    return this.#times.close()
  }

  changed(change: Change): void {
    if (change.type === 'reset') this.#context.restart()
    else if (change.type === 'deleteRange') {
      this.#times.deleteRange(change.database, change.range)
      this.scan.rangeDeleted(change.database, change.range)
    } else {
      const { database, isMoved } = change
      // The other shard reports the entry that a moved one replaces.
      const timeMs = isMoved ? 0 : (change.timeMs ?? this.#context.clock.dateMs())
      const key = textOf(change.key)
      if (this.#reading.database === database) this.#reading.keys.delete(key)
      const formerMs = this.#times.take(database, key)
      this.scan.written(database, key, timeMs)
      const atMs = change.type === 'put' ? markedExpiryOf(change) : undefined
      if (atMs !== undefined) this.#times.add(database, key, atMs)
      if (formerMs !== undefined && formerMs <= timeMs) this.#context.onExpired(database, key, formerMs)
    }
  }

  async #work(): Promise<void> {
    try {
      while (!this.#isClosed && (await this.#step())) await setImmediate()
    } catch {
      // The store cannot be read, for example while a cluster has no leader. The step is repeated after the timer.
    }
    if (!this.#isClosed) this.#cancelTimer = this.#context.clock.after(bucketMs / 2, () => void this.#work())
  }

  /** Returns whether there may be more to do. */
  async #step(): Promise<boolean> {
    const nowMs = this.#context.clock.dateMs()
    if (!this.#isScanning) void this.#scanAll()
    this.#reportGaps(nowMs)
    this.#times.prune()
    const hasUrgent = await this.scan.readUrgent()
    let hasDue = false
    for (const database of databaseIndexes) {
      const keys = this.#times.due(database, nowMs)
      if (keys.length === 0 || this.#isClosed) continue
      await this.#confirm(database, keys)
      hasDue = true
    }
    return hasDue || (await this.#times.fetchDue(nowMs - (nowMs % bucketMs))) || hasUrgent
  }

  async #scanAll(): Promise<void> {
    this.#isScanning = true
    try {
      for (; !this.scan.isDone; await setImmediate()) await this.scan.readPage()
    } catch {
      // The next step continues the scan.
      this.#isScanning = false
    }
  }

  #reportGaps(nowMs: number): void {
    if (this.scan.isOverloaded) {
      this.scan.forgetUrgent()
      this.#context.onGap()
    }
    if (!this.#times.hasGaps || Math.abs(nowMs - this.#gaps.lastMs) < gapIntervalMs) return
    this.#gaps = { count: this.#gaps.count + 1, lastMs: nowMs }
    if (this.#gaps.count === gapsMax) this.#context.restart()
    this.#context.onGap()
  }

  async #confirm(database: number, keys: readonly string[]): Promise<void> {
    const { store, clock, onExpired } = this.#context
    this.#reading = { database, keys: new Set(keys) }
    const entries = await store.getEntries(keys.map(bytesOf), database)
    for (const [i, key] of keys.entries()) {
      if (!this.#reading.keys.has(key)) continue
      const entry = entries[i]
      // Either the clock of the store is behind, or the entry is that of a write that is not reported yet.
      if (entry !== undefined) this.#times.reschedule(database, key, Math.max(entry.expiresAt ?? 0, clock.dateMs() + 1))
      else {
        const atMs = this.#times.take(database, key)
        if (atMs !== undefined) onExpired(database, key, atMs)
      }
    }
  }
}
