// LockWatch: finds out whether the processes of a shared database make progress while none of them answers, because
// each holder of the lock is opening or closing it.

import { timers } from '../../base/timers.ts'
import { lockStamp, sharingHolder } from '../../disk/directory.ts'
import { isSocketName, join, parseName, restoringName, socketName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'

const pauseMsMax = 100
/** Only the newest files are written. */
const watchedFiles = 8

export class LockWatch {
  /** When a check has last found progress. */
  progressMs = Number.NEGATIVE_INFINITY
  readonly #disk: Disk
  readonly #directory: string
  readonly #pauseMs: number
  #state: string | undefined
  #checkedMs = Number.NEGATIVE_INFINITY
  #checking: Promise<boolean> | undefined

  constructor(disk: Disk, directory: string, timeoutMs: number) {
    this.#disk = disk
    this.#directory = directory
    this.#pauseMs = Math.min(pauseMsMax, timeoutMs / 16)
  }

  /** Resolves to whether there was progress since the last check. It may be called often, and never rejects. */
  async check(): Promise<boolean> {
    if (timers.monotonicMs() - this.#checkedMs < this.#pauseMs) return false
    this.#checking ??= this.#compare().finally(() => {
      this.#checkedMs = timers.monotonicMs()
      this.#checking = undefined
    })
    return this.#checking
  }

  /** Resolves when no check uses the disk. */
  async idle(): Promise<void> {
    await this.#checking
  }

  async #compare(): Promise<boolean> {
    const last = this.#state
    try {
      const names = await this.#disk.list(this.#directory)
      this.#state = await this.#stateOf(names)
      // A restore has time limits of its own.
      if ((last ?? this.#state) === this.#state && !names.includes(restoringName)) return false
    } catch {
      return false
    }
    this.progressMs = timers.monotonicMs()
    return true
  }

  async #stateOf(names: readonly string[]): Promise<string> {
    const disk = this.#disk
    const directory = this.#directory
    const [stamp, holder] = await Promise.all([lockStamp(disk, directory), sharingHolder(disk, directory)])
    // The work of a holder that will never answer is no progress: one without `shared`, or one on another machine.
    if (holder === undefined || (!holder.isLocal && names.includes(socketName))) return stamp
    const sorted = names.filter((name) => !isSocketName(name)).sort()
    const newest = sorted.toSorted((a, b) => parseName(b).number - parseName(a).number).slice(0, watchedFiles)
    const stats = await Promise.all(newest.map((name) => disk.statIfThere(join(directory, name))))
    return JSON.stringify([stamp, sorted, stats.map((stat) => [stat?.size, stat?.modifiedMs])])
  }
}
