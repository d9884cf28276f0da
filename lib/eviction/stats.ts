// What `db.stats()` reports of caches. It is apart from types.ts, which the public declarations must not import.

/** The statistics of a space with `maxBytes`. */
export interface CacheStats {
  readonly space: string
  readonly maxBytes: number
  /** The estimated size of its entries. After `open` it is too low until the stored keys have been read. */
  readonly liveBytes: number
  readonly evictedKeys: number
}
