// RecentEntries: a cache of the end of the log, so that recent entries are sent and applied without reading them from
// disk. Its size is limited in bytes, and in entries because each one costs the garbage collector time. The oldest
// entries are removed first.
//
// One entry that is longer than the cache does not count until it is applied. Reading it back would hold the event loop,
// and so the heartbeats.

import { entryBytes } from '../../raft/entry.ts'
import type { Entry, LogIndex } from '../../raft/types.ts'

export interface RecentLimits {
  readonly bytesMax: number
  readonly entriesMax: number
}

export class RecentEntries {
  readonly #limits: RecentLimits
  #entries: (Entry | undefined)[] = []
  /** The number of empty places at the start of `#entries`, which is truncated only from time to time. */
  #gone = 0
  #bytes = 0
  /** The entry that `#bytes` leaves out. */
  #long: Entry | undefined

  constructor(limits: RecentLimits) {
    this.#limits = limits
  }

  get #first(): LogIndex {
    return this.#entries[this.#gone]?.index ?? Number.POSITIVE_INFINITY
  }

  /** Appends entries, and replaces existing ones from the first entry's index on. */
  append(entries: readonly Entry[]): void {
    const [first] = entries
    if (first === undefined) return
    this.#cutFrom(first.index)
    for (const entry of entries) {
      this.#entries.push(entry)
      const bytes = entryBytes(entry)
      if (this.#long === undefined && bytes > this.#limits.bytesMax) this.#long = entry
      else this.#bytes += bytes
    }
    this.#shrink()
  }

  applied(index: LogIndex): void {
    if (this.#long === undefined || this.#long.index > index) return
    this.#bytes += entryBytes(this.#long)
    this.#long = undefined
    this.#shrink()
  }

  /** Returns the entries from `first` up to but not including `end`, or undefined if `first` is not cached. */
  slice(first: LogIndex, end: LogIndex): readonly Entry[] | undefined {
    const from = this.#first
    if (first < from) return undefined
    const offset = this.#gone - from
    return this.#entries.slice(first + offset, end + offset) as Entry[]
  }

  clear(): void {
    this.#entries = []
    this.#gone = 0
    this.#bytes = 0
    this.#long = undefined
  }

  #forget(entry: Entry): void {
    if (entry === this.#long) this.#long = undefined
    else this.#bytes -= entryBytes(entry)
  }

  // Removes the entries from `index` on, or all entries if the new ones do not follow them.
  #cutFrom(index: LogIndex): void {
    const next = (this.#entries.at(-1)?.index ?? Number.NEGATIVE_INFINITY) + 1
    if (index < this.#first || index > next) {
      this.clear()
      return
    }
    for (let last = this.#entries.at(-1); last !== undefined && last.index >= index; last = this.#entries.at(-1)) {
      this.#forget(last)
      this.#entries.pop()
    }
  }

  #shrink(): void {
    const { bytesMax, entriesMax } = this.#limits
    while (this.#bytes > bytesMax || this.#entries.length - this.#gone > entriesMax) {
      const oldest = this.#entries[this.#gone]
      if (oldest === undefined) break
      this.#forget(oldest)
      this.#entries[this.#gone++] = undefined
    }
    if (this.#gone < 64 || this.#gone * 2 < this.#entries.length) return
    this.#entries = this.#entries.slice(this.#gone)
    this.#gone = 0
  }
}
