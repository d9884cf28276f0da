// Removals: removes files that are not needed, and tries again in the background after an error that may pass. The next
// open removes what is left at the close.

import type native from '#native'
import type { Disk } from './fs.ts'
import { isTransientIoError, Retry } from './retries.ts'
import { ignoringError, startTask, type Task } from './tasks.ts'

export class Removals {
  readonly #disk: Disk
  readonly #lock: native.Lock | undefined
  readonly #left: string[] = []
  readonly #retry = new Retry(this, () => {
    this.#retrying = Promise.resolve(this.#retrying).then(() => startTask(this.#removeLeft()))
  })
  #closing: AbortController | undefined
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
      if (!isTransientIoError(error)) throw error
      this.#left.push(path)
      this.#retry.schedule()
    }
  }

  get closing(): AbortController {
    this.#closing ??= new AbortController()
    if (this.#isClosed) this.#closing.abort()
    return this.#closing
  }

  *#removeLeft(): Task<void> {
    try {
      // A process that has taken the directory may use these names.
      if (this.#lock !== undefined) yield this.#disk.renewLock(this.#lock)
      for (const path of this.#left.splice(0)) if (!this.#isClosed) yield* ignoringError(this.remove(path))
    } catch (error) {
      if (!isTransientIoError(error)) this.#left.length = 0
    }
    if (this.#left.length > 0) this.#retry.schedule()
    else this.#retry.reset()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#closing?.abort()
    await this.#retrying
  }
}
