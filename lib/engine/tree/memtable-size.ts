// MemtableSize: chooses the size of each memtable.
//
// Larger memtables make larger tables, so level 0 holds more data when it is merged, and the level below is rewritten
// less often. But they take memory, and a crash leaves more of the log to replay. So memtables of the default size grow
// only while the merges of level 0 do not keep up, and shrink again afterwards.

import { limits, type Settings } from '../../options/options.ts'
import { bytesOf, referredBytesOf, type TableFile } from './version.ts'

type MemtableSettings = Pick<Settings, 'memtableBytes' | 'memtableBytesMax'>

/** About what a memtable takes for an entry besides its key and value. */
export const memtableEntryBytes = 64

/** A grown memtable takes at most this share of the free disk space, because puts leave room for all of level 0. */
const diskShare = 1 / 128

export class MemtableSize {
  readonly #settings: MemtableSettings
  readonly #freeDiskBytes: () => number | undefined
  /** The size at which the present memtable is full. A plain field, because each write reads it. */
  bytes: number

  constructor(settings: MemtableSettings, freeDiskBytes: () => number | undefined) {
    this.#settings = settings
    this.#freeDiskBytes = freeDiskBytes
    this.bytes = settings.memtableBytes
  }

  get isGrown(): boolean {
    return this.bytes > this.#settings.memtableBytes
  }

  /**
   * Chooses the size of the next memtable, when the present one is frozen with `usedBytes`. The size changes by factors
   * of two, because the index of a memtable is rounded up to a power of two.
   */
  advance(usedBytes: number, level0: readonly TableFile[], level0Trigger: number = limits.level0Trigger): void {
    const { memtableBytes, memtableBytesMax } = this.#settings
    const most = Math.min(memtableBytesMax, (this.#freeDiskBytes() ?? 0) * diskShare)
    // Merges do not copy large values, so these gain nothing. A larger level 0 would only hide more of their garbage.
    const isBehind = level0.length >= level0Trigger && bytesOf(level0) > referredBytesOf(level0)
    let bytes = isBehind && usedBytes >= this.bytes ? 2 * this.bytes : this.bytes / 2
    while (bytes > Math.max(most, memtableBytes)) bytes /= 2
    this.bytes = Math.max(bytes, memtableBytes)
  }
}
