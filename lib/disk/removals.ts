// Removals: removes files that are not needed, and tries again in the background after an error that may pass. The next
// open removes what is left at the close.

import type native from '#native'
import { backoffMs } from '../base/backoff.ts'
import type { Cancel } from '../base/clock.ts'
import { timers } from '../base/timers.ts'
import type { Disk } from './fs.ts'
import { backgroundBackoff, mayPass } from './retries.ts'
import { ignoringError, startTask, type Task } from './tasks.ts'

export class Removals {
  readonly #disk: Disk
  readonly #lock: native.Lock | undefined
  readonly #left: string[] = []
  #failures = 0
  /** Set during a pause and the retry after it. */
  #cancelTimer: Cancel | undefined
  #retrying: Promise<void> | undefined
  #isClosed = false

  constructor(disk: Disk, lock?: native.Lock) {
    this.#lock = lock
    this.#disk = disk
  }

  /** Rejects only with an error that will not pass. REQUIRES: the path is never used again. */
  remove(path: string): Promise<void> {
    return startTask(this.#remove(path))
  }

  *#remove(path: string): Task<void> {
    try {
      yield this.#disk.unlink(path)
    } catch (error) {
      if (!mayPass(error)) throw error
      this.#left.push(path)
      this.#schedule()
    }
  }

  #schedule(): void {
    if (this.#isClosed) return
    this.#cancelTimer ??= timers.after(backoffMs(++this.#failures, backgroundBackoff), () => {
      this.#retrying = startTask(this.#retry())
    })
  }

  *#retry(): Task<void> {
    try {
      // A process that has taken the directory may use these names.
      if (this.#lock !== undefined) yield this.#disk.renewLock(this.#lock)
      for (const path of this.#left.splice(0)) if (!this.#isClosed) yield* ignoringError(this.remove(path))
    } catch (error) {
      if (!mayPass(error)) this.#left.length = 0
    }
    this.#cancelTimer = undefined
    if (this.#left.length > 0) this.#schedule()
    else this.#failures = 0
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelTimer?.()
    await this.#retrying
  }
}
