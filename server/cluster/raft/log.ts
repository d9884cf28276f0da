// The log as the core sees it: the durable entries in the storage, followed or partly replaced by the unstable ones.
//
// Invariants: applied ≤ applying ≤ committed ≤ last index, and `committed` never decreases. `applying` is the last
// entry handed to the state machine, `applied` the last one that it has acknowledged. The entries between them, without
// the last one, add up to at most `applyingBytesMax`. Committed entries are never replaced.

import { entryBytes, limitEntries, totalEntryBytes } from './entry.ts'
import { invariant } from './invariant.ts'
import type { Append, Entry, LogIndex, LogStorage, Snapshot, Term } from './types.ts'
import { Unstable } from './unstable.ts'

export class RaftLog {
  readonly unstable: Unstable
  readonly #storage: LogStorage
  readonly #applyingBytesMax: number
  #applyingBytes = 0
  #isApplyingPaused = false
  /** The storage could not read the next entries to apply. It is asked again after the next tick. */
  isUnreadable = false
  #committed: LogIndex
  #applying: LogIndex
  #applied: LogIndex

  constructor(storage: LogStorage, applyingBytesMax: number) {
    this.#storage = storage
    this.#applyingBytesMax = applyingBytesMax
    this.unstable = new Unstable(storage.lastIndex() + 1)
    // Only applied entries are removed from the front of the log.
    const cut = storage.firstIndex() - 1
    this.#committed = cut
    this.#applying = cut
    this.#applied = cut
  }

  get committed(): LogIndex {
    return this.#committed
  }

  get applied(): LogIndex {
    return this.#applied
  }

  firstIndex(): LogIndex {
    const { snapshot } = this.unstable
    return snapshot === undefined ? this.#storage.firstIndex() : snapshot.index + 1
  }

  lastIndex(): LogIndex {
    return this.unstable.lastIndex() ?? this.#storage.lastIndex()
  }

  /**
   * Returns the term of an entry, from the one before the first entry to the last one; undefined outside that range.
   */
  term(index: LogIndex): Term | undefined {
    const term = this.unstable.term(index)
    if (term !== undefined) return term
    if (index + 1 < this.firstIndex() || index > this.lastIndex()) return undefined
    return this.#storage.term(index)
  }

  lastTerm(): Term {
    const last = this.lastIndex()
    const term = this.term(last)
    invariant(term !== undefined, `the storage has no term for its last entry, ${last}`)
    return term
  }

  matches(index: LogIndex, term: Term): boolean {
    return this.term(index) === term
  }

  /** Tells whether a log that ends with this entry is at least as up-to-date as this one, as a vote requires. */
  isUpToDate(lastIndex: LogIndex, lastTerm: Term): boolean {
    const term = this.lastTerm()
    return lastTerm > term || (lastTerm === term && lastIndex >= this.lastIndex())
  }

  /** Returns the newest snapshot, or undefined if there is none to send. */
  snapshot(): Snapshot | undefined {
    return this.unstable.snapshot ?? this.#storage.snapshot()
  }

  /** Appends entries after the last one, or replaces uncommitted entries. */
  append(entries: readonly Entry[]): void {
    const first = entries[0]?.index ?? this.#committed + 1
    invariant(first > this.#committed, `entry ${first} would replace one that is committed (up to ${this.#committed})`)
    this.unstable.truncateAndAppend(entries)
  }

  /**
   * Appends the leader's entries if this log holds the entry before them, and returns the last index known to match the
   * leader's log. Entries that are already present stay, and so do the entries after them, because the append may be an
   * old one.
   */
  maybeAppend({ index, logTerm, entries, commit }: Append): LogIndex | undefined {
    if (!this.matches(index, logTerm)) return undefined
    const last = index + entries.length
    const known = this.#knownAtFront(entries)
    if (known < entries.length) this.append(known === 0 ? entries : entries.slice(known))
    this.commitTo(Math.min(commit, last))
    return last
  }

  /**
   * Returns the highest entry, from `index` downwards, whose term is not above `term`: the highest entry that this log
   * may share with a log that has `term` at `index`. The returned term is 0 if it is unknown.
   */
  findConflictByTerm(index: LogIndex, term: Term): { readonly index: LogIndex; readonly term: Term } {
    for (let at = index; at > 0; at--) {
      const own = this.term(at)
      if (own === undefined) return { index: at, term: 0 }
      if (own <= term) return { index: at, term: own }
    }
    return { index: 0, term: 0 }
  }

  commitTo(index: LogIndex): void {
    if (index <= this.#committed) return
    invariant(
      index <= this.lastIndex(),
      `entry ${index} is committed, but the log ends at ${this.lastIndex()}: entries that were acknowledged are gone`
    )
    this.#committed = index
  }

  /** Records that the state machine has applied every entry up to `index`, which added up to `bytes`. */
  appliedTo(index: LogIndex, bytes: number): void {
    invariant(
      index >= this.#applied && index <= this.#committed,
      `entry ${index} was applied, which is not between ${this.#applied} and the committed ${this.#committed}`
    )
    this.#applied = index
    this.#applying = Math.max(this.#applying, index)
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes)
    this.#isApplyingPaused = this.#applyingBytes >= this.#applyingBytesMax
  }

  hasNextCommitted(allowUnstable: boolean): boolean {
    return (
      !this.#isApplyingPaused &&
      !this.isUnreadable &&
      this.unstable.snapshot === undefined &&
      this.#applying < this.#appliableIndex(allowUnstable)
    )
  }

  /** Returns the committed entries to apply next. There are none while the storage installs a snapshot. */
  nextCommitted(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return []
    const end = this.#appliableIndex(allowUnstable) + 1
    const entries = this.slice(this.#applying + 1, end, this.#applyingBytesMax - this.#applyingBytes)
    invariant(entries !== undefined, `entry ${this.#applying + 1} is to be applied, but was cut from the log`)
    this.isUnreadable = entries.length === 0
    return entries
  }

  /** Records that these committed entries were handed to the state machine. */
  acceptApplying(entries: readonly Entry[], allowUnstable: boolean): void {
    const last = entries.at(-1)?.index
    if (last === undefined) return
    this.#applying = last
    this.#applyingBytes += totalEntryBytes(entries)
    // If not all committed entries were returned, the next one exceeds the limit.
    this.#isApplyingPaused = this.#applyingBytes >= this.#applyingBytesMax || last < this.#appliableIndex(allowUnstable)
  }

  /** Returns entries from `first` on; undefined if `first` was truncated. */
  entriesFrom(first: LogIndex, bytesMax: number): readonly Entry[] | undefined {
    const last = this.lastIndex()
    return first > last ? [] : this.slice(first, last + 1, bytesMax)
  }

  /**
   * Returns the entries from `first` up to but not including `end` that fit into `bytesMax`, at least one; undefined if
   * `first` was truncated, and none if the storage cannot read them.
   */
  slice(first: LogIndex, end: LogIndex, bytesMax: number): readonly Entry[] | undefined {
    if (first < this.firstIndex()) return undefined
    const { offset } = this.unstable
    if (first >= offset) return limitEntries(this.unstable.slice(first, end), bytesMax)
    const cut = Math.min(end, offset)
    const stable = this.#storage.entries(first, cut, bytesMax)
    if (stable === undefined || stable.length < cut - first || cut === end) return stable
    const bytesLeft = bytesMax - totalEntryBytes(stable)
    const rest = this.unstable.slice(offset, end)
    const [next] = rest
    if (next === undefined || entryBytes(next) > bytesLeft) return stable
    return [...stable, ...limitEntries(rest, bytesLeft)]
  }

  /** Replaces the whole log with a snapshot. */
  restore(snapshot: Snapshot): void {
    this.#committed = snapshot.index
    this.unstable.restore(snapshot)
  }

  // Returns how many leading entries the log already holds with the same term.
  #knownAtFront(entries: readonly Entry[]): number {
    const last = this.lastIndex()
    let known = 0
    for (const { index, term } of entries) {
      if (index > last || !this.matches(index, term)) break
      known++
    }
    return known
  }

  #appliableIndex(allowUnstable: boolean): LogIndex {
    return allowUnstable ? this.#committed : Math.min(this.#committed, this.unstable.offset - 1)
  }
}
