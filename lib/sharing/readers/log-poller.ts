// LogPoller: notices the writes of another process for a read-only database. It polls the files of the log, and
// refreshes the database when they have changed.

import { timers } from '../../base/timers.ts'
import type { History } from '../../changes/history.ts'
import { join, parseName } from '../../disk/files.ts'

const pollMs = 50
/** A refresh replays the log. The pause after it is this many times as long, which bounds its share of a core. */
const pauseFactor = 4
/** The coarsest resolution of the modification times of file systems. Within it, a second write leaves no trace. */
const resolutionMs = 2000
/** Windows and network file systems may not report the modification of a file that its writer keeps open. */
const trustedMs = 10_000

export class LogPoller {
  readonly #history: History
  readonly #refresh: () => Promise<void>
  #files = ''
  #changedMs = 0
  #refreshedMs = 0
  #pauseMs = pollMs

  constructor(history: History, refresh: () => Promise<void>) {
    this.#history = history
    this.#refresh = refresh
  }

  /** Pauses, and then polls once. */
  async wait(): Promise<void> {
    const { context } = this.#history
    await this.#history.sleep(this.#pauseMs)
    try {
      context.checkOpen()
      this.#pauseMs = await this.poll()
    } catch (error) {
      // Closing does not wait for a feed, and releases the directory.
      context.checkOpen()
      throw error
    }
  }

  /** Refreshes the database if its files may have changed. Resolves to the pause before the next call. */
  async poll(): Promise<number> {
    const files = await this.#describeFiles()
    const nowMs = timers.monotonicMs()
    if (files !== this.#files) this.#changedMs = nowMs
    // Until the resolution has passed, each refresh comes twice as long after the change as the one before.
    const checkedMs = this.#refreshedMs - this.#changedMs
    const isDue = nowMs - this.#refreshedMs >= (checkedMs < resolutionMs ? checkedMs : trustedMs)
    if (!isDue) return pollMs
    await this.#refresh()
    this.#files = files
    this.#refreshedMs = nowMs
    return Math.max(pollMs, (timers.monotonicMs() - nowMs) * pauseFactor)
  }

  // The writer appends to one of the two newest segments, because it creates the next one in advance.
  async #describeFiles(): Promise<string> {
    const { directory, recovered } = this.#history.context
    const segments = (await recovered.disk.list(directory)).filter((name) => parseName(name).kind === 'wal')
    const newest = segments.sort((a, b) => parseName(a).number - parseName(b).number).slice(-2)
    const stats = await Promise.all(newest.map((name) => recovered.disk.statIfThere(join(directory, name))))
    return stats.map((stat, i) => `${newest[i]} ${stat?.size} ${stat?.modifiedMs}`).join()
  }
}
