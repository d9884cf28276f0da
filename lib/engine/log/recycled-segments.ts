// Keeps the files of dropped log segments for reuse. The blocks of these files are already allocated and written. So
// syncs need no journal commit of the file system, and no files have to be deleted and allocated.
//
// A kept file retains its name and content until it is reused. After a crash, recovery recognises it as a segment that
// is no longer needed. After the rename, the old segment number in its header shows that the new use has not begun.

import type native from '#native'
import type { Disk } from '../../disk/fs.ts'
import { Removals } from '../../disk/removals.ts'
import { ignoringError, type Task } from '../../disk/tasks.ts'

interface Kept {
  readonly path: string
  readonly bytes: number
}

/**
 * The total size of the kept files, the active segment and the next one, in segments. A segment has half the size of a
 * memtable. In a burst of writes, one flush frees the segments of several memtables.
 */
const segmentsMax = { calm: 4, burst: 12 } as const

export class RecycledSegments {
  /** Removes the files of the log. Its owner has to close it. */
  readonly removals: Removals
  readonly #disk: Disk
  readonly #segmentBytes: number
  #kept: Kept[] = []
  /** The sizes of the files of the last two segments when they were prepared. */
  #preparedBytes: readonly [number, number]
  #keeps = true

  constructor(disk: Disk, segmentBytes: number, lock?: native.Lock) {
    this.removals = new Removals(disk, lock)
    this.#disk = disk
    this.#segmentBytes = segmentBytes
    this.#preparedBytes = [segmentBytes, segmentBytes]
  }

  /** Adds the files, and removes those beyond the limit. */
  *add(paths: readonly string[], isBurst: boolean): Task<void> {
    // In a burst most segments grow beyond their size, because the next one is not ready in time.
    const bytesMax = this.#segmentBytes * (isBurst ? 2 : 1)
    for (const path of paths) {
      const size = (yield* ignoringError(this.#disk.stat(path)))?.size ?? Number.POSITIVE_INFINITY
      if (this.#keeps && size <= bytesMax) this.#kept.push({ path, bytes: Math.max(size, this.#segmentBytes) })
      else yield this.removals.remove(path)
    }
    yield* this.#trim(this.#segmentBytes * (isBurst ? segmentsMax.burst : segmentsMax.calm))
  }

  *#trim(bytesMax: number): Task<void> {
    let room = bytesMax - this.#preparedBytes[0] - this.#preparedBytes[1]
    const count = this.#kept.findIndex(({ bytes }) => {
      room -= bytes
      return room < 0
    })
    if (count >= 0) for (const { path } of this.#kept.splice(count)) yield this.removals.remove(path)
  }

  /** Renames a kept file to this path; returns false if there is none. */
  *moveTo(path: string): Task<boolean> {
    const spare = this.#kept.shift()
    this.#preparedBytes = [this.#preparedBytes[1], spare?.bytes ?? this.#segmentBytes]
    if (spare === undefined) return false
    try {
      yield this.#disk.rename(spare.path, path)
    } catch (error) {
      this.#kept.unshift(spare)
      throw error
    }
    return true
  }

  /** Turns keeping on or off for the segments that are dropped from here on. */
  keep(keeps: boolean): void {
    this.#keeps = keeps
  }

  /** Removes all kept files. */
  clear(): Task<void> {
    return this.#trim(0)
  }
}
