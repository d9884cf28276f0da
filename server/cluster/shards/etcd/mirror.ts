// Mirror: a copy in memory of the keys below a prefix, which a watch keeps current.
//
// A watch is never resumed. When it ends, the keys are listed again, so neither a compaction nor a restored etcd leaves a
// gap. A watch can also fall silent, so the mirror compares itself with etcd at intervals.

import type { Clock } from '../../../../lib/internal/base.ts'
import { blameOf } from './errors.ts'
import type { Etcd, EtcdEntry, EtcdEvent } from './etcd.ts'
import { Rounds } from './rounds.ts'

export const checkMs = 3_000
const retryMs = 500
/** A login costs etcd a hash of the password, so a refused one is repeated less often. */
export const refusedRetryMs = 10_000

export class Mirror {
  /** While etcd is unavailable, these are the last known ones. */
  entries = new Map<string, EtcdEntry>()
  /** Why etcd is unavailable. */
  error: string | undefined = 'etcd has not answered yet.'
  readonly #etcd: Etcd
  readonly #prefix: string
  readonly #onChange: () => void
  readonly #rounds: Rounds
  #revision = 0
  #watch: AbortController | undefined
  #isClosed = false

  constructor(etcd: Etcd, prefix: string, clock: Clock, onChange: () => void) {
    this.#etcd = etcd
    this.#prefix = prefix
    this.#onChange = onChange
    this.#rounds = new Rounds(clock, () => this.#round())
  }

  close(): void {
    this.#isClosed = true
    this.#rounds.close()
    this.#endWatch()
  }

  async #round(): Promise<number> {
    try {
      if (this.#watch === undefined || !(await this.#isCurrent())) await this.#load()
      return checkMs
    } catch (error) {
      this.#endWatch()
      this.error = (error as Error).message
      if (!this.#isClosed) this.#onChange()
      return blameOf(error) === 'member' ? retryMs : refusedRetryMs
    }
  }

  /** A change during the request gives a false alarm, which costs only a listing. */
  async #isCurrent(): Promise<boolean> {
    const { entries, count, revision } = await this.#etcd.newest(this.#prefix)
    const isKnown = (entry: EtcdEntry): boolean => this.entries.get(entry.key)?.revision === entry.revision
    return revision >= this.#revision && count === this.entries.size && entries.every(isKnown)
  }

  async #load(): Promise<void> {
    this.#endWatch()
    const { entries, revision } = await this.#etcd.list(this.#prefix)
    if (this.#isClosed) return
    this.entries = new Map(entries.map((entry) => [entry.key, entry]))
    this.#revision = revision
    this.error = undefined
    const watch = new AbortController()
    this.#watch = watch
    const onEvents = (events: readonly EtcdEvent[]): void => {
      if (this.#watch === watch && events.length > 0) this.#apply(events)
    }
    this.#etcd.watch(this.#prefix, revision, onEvents, watch.signal).catch(() => {
      if (this.#watch !== watch) return
      this.#watch = undefined
      this.#rounds.wake(retryMs)
    })
    this.#onChange()
  }

  #apply(events: readonly EtcdEvent[]): void {
    for (const event of events) {
      if (event.isDeleted) this.entries.delete(event.key)
      else this.entries.set(event.key, event)
      this.#revision = event.revision
    }
    this.#onChange()
  }

  #endWatch(): void {
    this.#watch?.abort()
    this.#watch = undefined
  }
}
