// Time: the clock for the expiry of entries. It follows the local clock, but is never behind the newest record and
// never goes back. So an expired entry cannot reappear when the system clock is changed.
//
// While it is ahead of the clock, it runs on from an *anchor*, more slowly, until they meet. It counts only the time that
// has passed by both the date and the monotonic clock. So neither a date that is corrected forward nor one that a test
// holds still increases its lead. The manifest stores the anchor for readers and later runs.
//
// In a cluster member only applied records move it, so that all members agree on which entries have expired.

import type { TimeAnchor } from '../../base/clock.ts'
import { timers } from '../../base/timers.ts'

/** A time that is further ahead of the clock is reported, and can be reset (repair/reset-time.ts). */
export const aheadMsMax = 10_000

export const aheadAdvice: string =
  'If the clock is wrong, correct it. If it was wrong earlier, close the database or stop its server, and call ' +
  'resetTime(path) or run "varve reset-time".'

/** The speed of a time that is ahead of the clock. */
export const slowSpeed = 0.9

/** A reading of the monotonic clock costs a call of the addon. For this long after one, the date stands in for it. */
const trustedMs = 100

/** A follower gets the time of its owner by `reach`, and should not get ahead of it. */
export type TimeRole = 'owner' | 'follower' | 'member'

function timeAfter(anchor: TimeAnchor, dateMs: number, monotonicMs: number): number {
  // The monotonic clock is that of the machine. After a reboot, at least its whole reading has passed.
  const passedMs = monotonicMs >= anchor.monotonicMs ? monotonicMs - anchor.monotonicMs : monotonicMs
  return anchor.timeMs + Math.floor(slowSpeed * Math.max(0, Math.min(passedMs, dateMs - anchor.dateMs)))
}

export class Time {
  readonly #clock: () => number
  readonly #role: TimeRole
  #lastMs = 0
  /** The newest time that the directory has stored. Reads move only `#lastMs`. */
  #storedMs = 0
  /** The last reading of the clock, and the monotonic time to which `#lastMs` belongs. */
  #dateMs = 0
  #readAtMs = 0
  #trustedUntilMs = 0
  /** The least time of reads during `preview`, and otherwise 0. */
  #previewMs = 0
  /** Set while the time is ahead of the clock. */
  #anchor: TimeAnchor | undefined
  /** The time for ages and timers. In a member it follows the local clock, which `now` does not. */
  readonly local: () => number
  /** Called before a record is written or applied. `dateMs` is the reading of the local clock that its time is from. */
  onRecord: ((timeMs: number, dateMs?: number) => void) | undefined = undefined
  /** Called when the clock was set back by more than `aheadMsMax`. */
  onSetback: (() => void) | undefined = undefined

  /** `lastMs`: the time of the newest record. `anchor`: the stored one. */
  constructor(clock: () => number, lastMs: number, anchor: TimeAnchor | undefined, role: TimeRole = 'owner') {
    this.#clock = clock
    this.#role = role
    this.local = role === 'member' ? () => Math.floor(clock()) : this.now
    // For the addon, time 0 means that the time is not known.
    this.reach(role === 'member' ? Math.max(1, lastMs) : lastMs)
    this.resume(anchor)
  }

  /** How far the time was ahead of the clock at the last reading. It is 0 in a member. */
  get leadMs(): number {
    return this.#anchor === undefined ? 0 : this.#lastMs - this.#dateMs
  }

  /** The anchor to store; undefined unless the directory is ahead of the clock. A read under a wrong date leaves no trace. */
  get anchor(): TimeAnchor | undefined {
    if (this.#anchor !== undefined) this.#readQuietly()
    return this.#anchor !== undefined && this.#storedMs > this.#dateMs ? this.#lastReading() : undefined
  }

  /** Runs a synchronous read as if the time had reached `timeMs`. The time itself does not move by that. */
  preview<Result>(timeMs: number, read: () => Result): Result {
    const earlierMs = this.#previewMs
    this.#previewMs = Math.max(this.now(), timeMs)
    try {
      return read()
    } finally {
      this.#previewMs = earlierMs
    }
  }

  /** An entry with this time was applied, so the clock must not be behind it. */
  reach(timeMs: number): void {
    if (timeMs > this.#storedMs) this.#storedMs = timeMs
    if (timeMs <= this.#lastMs) return
    if (this.#role !== 'member') this.#readQuietly()
    if (timeMs <= this.#lastMs) return
    this.#lastMs = timeMs
    if (this.#role === 'member') return
    this.#readAtMs = timers.monotonicMs()
    this.#anchor = this.#lastReading()
  }

  /** Adds the time that has passed since a stored anchor. */
  resume(anchor: TimeAnchor | undefined): void {
    if (anchor === undefined || this.#role === 'member') return
    this.#readQuietly()
    const dateMs = this.#dateMs
    const monotonicMs = timers.monotonicMs()
    // If the two clocks disagree, the date may have been corrected forward, and the monotonic clock be that of another
    // machine. So a date that has reached the anchor's time wins.
    const disagree = Math.abs(dateMs - anchor.dateMs - (monotonicMs - anchor.monotonicMs)) > aheadMsMax
    if (!disagree || dateMs < anchor.timeMs) this.reach(timeAfter(anchor, dateMs, monotonicMs))
  }

  /** `now` for a new record. */
  readonly stamp = (): number => {
    const timeMs = this.now()
    this.#storedMs = timeMs
    this.onRecord?.(timeMs, this.#dateMs)
    return timeMs
  }

  /** Whole milliseconds since 1970. */
  readonly now = (): number => {
    if (this.#previewMs > this.#lastMs) return this.#previewMs
    if (this.#role === 'member') return this.#lastMs
    const dateMs = Math.floor(this.#clock())
    if (dateMs !== this.#dateMs && Number.isFinite(dateMs)) this.#advanceTo(dateMs)
    return this.#lastMs
  }

  #advanceTo(dateMs: number): void {
    if (this.#anchor === undefined && dateMs > this.#dateMs && dateMs < this.#trustedUntilMs) {
      this.#readAtMs += dateMs - this.#dateMs
      this.#dateMs = this.#lastMs = dateMs
    } else this.#compareClocks(dateMs)
  }

  #compareClocks(dateMs: number): void {
    const monotonicMs = timers.monotonicMs()
    this.#trustedUntilMs = dateMs + trustedMs
    const setbackMs = this.#dateMs - dateMs
    let timeMs = this.#lastMs
    if (setbackMs > aheadMsMax) {
      // The date says nothing about the time since the last reading. A follower may have seen it run until the setback.
      const speed = this.#role === 'owner' && this.#anchor === undefined ? 1 : slowSpeed
      if (timeMs > 0) timeMs += Math.floor(speed * Math.max(0, monotonicMs - this.#readAtMs))
    } else if (this.#anchor !== undefined) timeMs = Math.max(timeMs, timeAfter(this.#anchor, dateMs, monotonicMs))
    this.#lastMs = Math.max(timeMs, dateMs)
    this.#dateMs = dateMs
    this.#readAtMs = monotonicMs
    if (timeMs <= dateMs) this.#anchor = undefined
    else if (setbackMs > 0 || this.#anchor === undefined) this.#anchor = this.#lastReading()
    if (setbackMs > aheadMsMax) this.onSetback?.()
  }

  #lastReading(): TimeAnchor {
    return { timeMs: this.#lastMs, dateMs: this.#dateMs, monotonicMs: this.#readAtMs }
  }

  #readQuietly(): void {
    try {
      this.now()
    } catch {
      // The `clock` of a user has thrown. The next call that needs the time reports that.
    }
  }
}
