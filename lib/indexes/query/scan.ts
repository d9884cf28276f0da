// Scan: the candidates in ranges of an index or of the keys, in the order in which they are stored.

import type { Steps } from '../../base/source.ts'
import type { Span } from '../model/spans.ts'
import { termIn } from '../model/stored-index.ts'
import type { Condition } from './condition.ts'
import type { IndexEntry, QueryReader, Tracker } from './reader.ts'
import type { Candidate } from './selection.ts'

export interface Candidates {
  /** Returns the next one; undefined if `fill` has to be called. */
  take(): Candidate | undefined
  /** Reads on, for a caller that takes at least `wanted` more. Returns false at the end. */
  fill(wanted: number): Steps<boolean>
}

export interface Ranges {
  /** undefined for ranges of the keys. */
  readonly condition: Condition | undefined
  /** Sorted. */
  readonly spans: readonly Span[]
  /** Default: true. @see PageRequest */
  readonly readsDocuments?: boolean
}

const pageEntriesMax = 256

export class Scan implements Candidates {
  readonly #reader: QueryReader
  readonly #ranges: Ranges
  readonly #reverse: boolean
  readonly #earlier: readonly Condition[] | undefined
  #spansBegun = 0
  #rest: Span | undefined
  #tracker: Tracker | undefined
  #entries: readonly IndexEntry[] = []
  #at = 0
  #passed = 0

  constructor(reader: QueryReader, ranges: Ranges, reverse: boolean, earlier?: readonly Condition[]) {
    this.#reader = reader
    this.#ranges = ranges
    this.#reverse = reverse
    this.#earlier = earlier
  }

  /** A transaction depends on an entry from the moment it is taken. */
  take(): Candidate | undefined {
    if (this.#at === this.#entries.length) return undefined
    const entry = this.#entries[this.#at++] as IndexEntry
    const through = this.#ranges.condition
    this.#tracker?.pass(entry[0])
    const term = through && (through.term ?? termIn(through.index, entry[0], entry[1]))
    return { key: entry[through === undefined ? 0 : 1], through, term, earlier: this.#earlier, ahead: entry[2] }
  }

  *fill(wanted: number): Steps<boolean> {
    const { spans, condition, readsDocuments = true } = this.#ranges
    const index = condition?.index
    const reverse = this.#reverse
    if (this.#rest === undefined) {
      this.#tracker?.end()
      this.#rest = spans.at(reverse ? -++this.#spansBegun : this.#spansBegun++)
      if (this.#rest === undefined) return false
      this.#tracker = this.#reader.track({ index, span: this.#rest }, reverse)
    }
    // The entries that are read in vain are at most half as many as those before them.
    const limit = Math.min(pageEntriesMax, Math.max(1, wanted, this.#passed >> 1))
    const page = yield* this.#reader.page({ index, span: this.#rest, reverse, limit, readsDocuments })
    this.#entries = page.entries
    this.#rest = page.rest
    this.#at = 0
    this.#passed += page.entries.length
    return true
  }
}

/** The candidates of several parts, one after the other. */
export class Chain implements Candidates {
  readonly #partAt: (position: number) => Candidates | undefined
  #position = 0
  #part: Candidates | undefined

  constructor(partAt: (position: number) => Candidates | undefined) {
    this.#partAt = partAt
    this.#part = partAt(0)
  }

  take(): Candidate | undefined {
    return this.#part?.take()
  }

  *fill(wanted: number): Steps<boolean> {
    while (this.#part !== undefined && !(yield* this.#part.fill(wanted))) this.#part = this.#partAt(++this.#position)
    return this.#part !== undefined
  }
}
