// Activation: holds back the background work of a database that may be open only for a few reads. Such a visit would
// begin flushes, merges, builds and uploads only to cancel them. docs/internals/visits.md has the design.

import type { Cancel } from '../base/clock.ts'
import { timers } from '../base/timers.ts'

/** A database that stays open for this long begins its background work without a write. */
export const visitMsMax = 1_000

export class Activation {
  /** A plain field, because each write reads it. */
  isActive = false
  /** Undefined once the database is active or closing. */
  #starts: (() => void)[] | undefined = []
  #cancelTimer: Cancel | undefined

  /** Calls `start` when the background work begins, or at once if it has begun. */
  whenActive(start: () => void): void {
    if (this.isActive) start()
    else this.#starts?.push(start)
  }

  /** Begins the background work, unless the database is closing. */
  activate(): void {
    const starts = this.#starts
    if (starts === undefined) return
    this.end()
    this.isActive = true
    for (const start of starts) start()
  }

  activateLater(): void {
    if (this.#starts !== undefined) this.#cancelTimer ??= timers.after(visitMsMax, () => this.activate())
  }

  /** The database is closing: work that has not begun never does. */
  end(): void {
    this.#starts = undefined
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }
}
