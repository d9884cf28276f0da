// The interface of the readers of other stores.

export interface StoreEntry {
  readonly key: Buffer
  readonly value: Buffer
  /** The named database of lmdb that has the entry; undefined for the main one. */
  readonly database?: string | undefined
}

export interface StoreReader {
  /** The size of the store in any unit, and how much of it has been read. */
  readonly total: number
  done(): number
  /** Yields all entries as they were at one moment. */
  pages(): AsyncIterable<Iterable<StoreEntry>> | Iterable<Iterable<StoreEntry>>
  close(): Promise<void>
}
