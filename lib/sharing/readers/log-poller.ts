// LogPoller: notices the writes of another process for a read-only database. It polls the files of the log, and
// refreshes the database when they have changed. While they stay the same it polls ever more rarely, if the operating
// system reports their next change.

import type { Cancel } from '../../base/clock.ts'
import { quietPauseMs } from '../../base/rest.ts'
import { timers } from '../../base/timers.ts'
import type { History } from '../../changes/history.ts'
import { join, parseName } from '../../disk/files.ts'
import { afterChange } from '../../disk/watch.ts'

const pollMs = 50
const watchedPollMsMax = 5_000
/** A refresh replays the log. The pause after it is this many times as long, which bounds its share of a core. */
const pauseFactor = 4
/** The coarsest resolution of the modification times of file systems. Within it, a second write leaves no trace. */
const resolutionMs = 2000
/** Windows and network file systems may not report the modification of a file that its writer keeps open. */
const trustedMs = 10_000

export class LogPoller {
  readonly #history: History
  readonly #refresh: () => Promise<void>
  #watches: boolean
  #endWatch: Cancel | undefined
  #reportedMs = 0
  #files = ''
  #changedMs = 0
  #refreshedMs = 0
  #pauseMs = pollMs

  /** `isOnDisk`: the files are not those of a simulation. */
  constructor(history: History, refresh: () => Promise<void>, isOnDisk = true) {
    // Other systems do not report each write to a file that stays open.
    this.#watches = isOnDisk && process.platform === 'linux'
    this.#history = history
    this.#refresh = refresh
  }

  /** Pauses, and then polls once. */
  async wait(): Promise<void> {
    const { context } = this.#history
    const watchedMs = this.#endWatch === undefined ? 0 : quietPauseMs(this.#quietMs, pollMs, watchedPollMsMax)
    await this.#history.sleep(Math.max(this.#pauseMs, watchedMs))
    try {
      context.checkOpen()
      if (this.#watches && this.#quietMs >= resolutionMs) {
        this.#endWatch ??= afterChange(context.directory, context.closing.signal, this.#noteReport)
        this.#watches = this.#endWatch !== undefined
      }
      this.#pauseMs = await this.poll()
    } catch (error) {
      // Closing does not wait for a feed, and releases the directory.
      context.checkOpen()
      throw error
    }
  }

  get #quietMs(): number {
    return this.#files === '' ? 0 : timers.monotonicMs() - Math.max(this.#changedMs, this.#reportedMs)
  }

  readonly #noteReport = (): void => {
    this.#endWatch = undefined
    this.#reportedMs = timers.monotonicMs()
    this.#history.wake()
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
