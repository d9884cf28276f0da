// CacheSize: sets the capacity of the block cache.
//
// The block cache and the page cache of the operating system compete for the same memory. The page cache holds more
// entries in it, because its blocks are compressed, and a read from it is much faster than one from the disk. So beside
// files that may not fit into memory, a block cache of the default size grows only while few reads need the disk,
// and only while it is hit often enough. It is not shrunk again, because the remaining blocks would keep most of
// the freed memory from returning to the system. Parts of indexes and filters do not count towards that limit.

import native from '#native'
import { quietPauseMs } from '../../base/rest.ts'
import type { Settings } from '../../options/options.ts'
import { Alarm } from './alarm.ts'

type CacheSettings = Pick<Settings, 'blockCacheBytes' | 'cacheBytesMax' | 'memoryBytes' | 'scarceFromBytes' | 'logger'>

/** Is told about each change of the memtables and tables, and about the end of the database. */
export type CacheSizing = Pick<CacheSize, 'update' | 'end' | 'isOverBudget'>

export const capacityBytesMin: number = 1 << 20
const checkMs = { first: 250, most: 10_000 } as const
/** The shares of its maximum with which the cache starts, and by which it grows. */
const share = { start: 1 / 8, step: 1 / 64 } as const
/** A read from the disk takes as long as about 64 from the page cache. At this rate, the disk adds a sixteenth. */
const readsPerDiskRead = 1024

/** Sets the capacity of the whole cache, and the share of it that blocks may take. */
export function setCapacity(engine: native.Engine, bytes: number, blockBytes: number): void {
  native.setCacheBytes(engine, Math.max(capacityBytesMin, bytes), Math.max(capacityBytesMin, blockBytes))
}

export class CacheSize {
  readonly #engine: native.Engine
  readonly #settings: CacheSettings
  readonly #alarm = new Alarm(() => this.#check())
  /** What `memoryBytes` leaves for the cache. */
  #roomBytes = 0
  #heldBytes = 0
  #hasWarned = false
  /** For how long the cache has had no miss. */
  #quietMs = 0
  /** The size to which the cache may grow, and the counters at the last check; undefined while the files are small. */
  #growth: { readonly limitBytes: number; readonly stats: native.EngineStats } | undefined

  constructor(engine: native.Engine, settings: CacheSettings) {
    this.#engine = engine
    this.#settings = settings
  }

  /**
   * `takenBytes`: the memory of open tables, and of the memtables once they are full. `heldBytes`: what they take at
   * present. `fileBytes`: the size of all tables and value files.
   */
  update(takenBytes: number, fileBytes: number, heldBytes: number): void {
    this.#roomBytes = this.#settings.memoryBytes - takenBytes
    this.#heldBytes = heldBytes
    if (this.isOverBudget()) this.#warn()
    if (fileBytes <= this.#settings.scarceFromBytes) this.#growth = undefined
    else if (this.#growth === undefined) {
      const stats = native.engineStats(this.#engine)
      this.#growth = { limitBytes: Math.max(this.#bytesOf('start'), stats.cacheBytes - stats.cachePartBytes), stats }
    }
    this.#apply()
  }

  /** Whether memtables and open tables alone take more than `memoryBytes`. */
  isOverBudget(): boolean {
    return this.#heldBytes > this.#settings.memoryBytes
  }

  #warn(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const { logger, memoryBytes } = this.#settings
    logger?.warn(
      `varve: memtables and open tables take ${this.#heldBytes} bytes, more than memoryBytes (${memoryBytes}), so ` +
        'the block cache has no room. Raise memoryBytes, or lower memtableBytes.'
    )
  }

  end(): void {
    this.#alarm.end()
  }

  #bytesOf(part: keyof typeof share): number {
    return Math.ceil(this.#settings.blockCacheBytes * share[part])
  }

  #check(): void {
    if (this.#growth === undefined) return
    const stats = native.engineStats(this.#engine)
    this.#quietMs = stats.cacheMisses === this.#growth.stats.cacheMisses ? this.#quietMs + this.#pauseMs : 0
    const grown = this.#growth.limitBytes / this.#settings.blockCacheBytes
    const addedBytes = shouldGrow(this.#growth.stats, stats, grown) ? this.#bytesOf('step') : 0
    this.#growth = { limitBytes: this.#growth.limitBytes + addedBytes, stats }
    this.#apply()
  }

  #apply(): void {
    const { blockCacheBytes, cacheBytesMax } = this.#settings
    const blockBytes = Math.min(blockCacheBytes, this.#growth?.limitBytes ?? blockCacheBytes)
    setCapacity(this.#engine, Math.min(cacheBytesMax, this.#roomBytes), blockBytes)
    if (blockBytes < blockCacheBytes) this.#alarm.set(this.#pauseMs)
  }

  get #pauseMs(): number {
    return quietPauseMs(this.#quietMs, checkMs.first, checkMs.most)
  }
}

/** `grown`: the size of the cache as a share of its maximum. */
function shouldGrow(before: native.EngineStats, after: native.EngineStats, grown: number): boolean {
  const added = (counter: keyof native.EngineStats): number => after[counter] - before[counter]
  if (added('cacheEvictions') === 0) return false
  // Where the system cannot read without waiting, every miss goes to a thread, and none is known to need the disk.
  if (after.blocksFromPageCache === 0) return true
  const reads = added('cacheHits') + added('cacheMisses')
  // The hits rise at most in proportion to the size. With fewer than this, even the largest cache would miss often.
  const isPromising = added('cacheHits') >= reads * grown
  return isPromising && added('wouldBlock') * readsPerDiskRead < reads
}
