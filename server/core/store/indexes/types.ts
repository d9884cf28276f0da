// The indexes of a store, as its decisions and commands use them. store-indexes.ts explains how they are maintained.
import type { Source, Steps, WorkCounter } from '../../../../lib/internal/base.ts'
import type { Definition, StoredIndex } from '../../../../lib/internal/indexes.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import type { Catalog } from './catalog.ts'
import type { DeletedRanges } from './deleted-ranges.ts'

/** Writes of the server itself. They return their result, or the steps to it. After a thrown CacheMiss they run again. */
export type DocumentWrites<Result> = (workspace: Workspace, counter: WorkCounter) => Steps<Result> | { result: Result }

/** The counter of a request's work. */
export interface Budget extends WorkCounter {
  /** The writes are discarded. */
  readonly isDryRun?: true
  /** The server itself makes the writes, as in a move of slots, so their documents were accepted before. */
  readonly isOwn?: true
}

export interface Indexes {
  /** All work of `updateNow`, `runBriefly` and `declare` so far, in units of about a microsecond. */
  readonly units: number
  /** Only in a cluster. Under a single server, the library keeps the snapshots of deleted ranges. */
  readonly deletedRanges: DeletedRanges | undefined
  /** If false, the next write has no index to maintain. */
  readonly mayExist: boolean
  /** `mayExist` for one database. A swap counts once it is stored. */
  mayExistIn(database: number): boolean
  /** It may throw a CacheMiss. */
  catalogIn(source: Source, counter?: WorkCounter): Catalog
  /** `catalogIn` without a read of the store for each request of a batch. */
  catalogOf(workspace: Workspace, counter?: WorkCounter): Catalog
  /** The catalog of the applied state. It may wait for the disk. */
  applied(): Catalog
  appliedIds(): number[]
  /** Has all indexes built again, because a cluster of an early version has written past them. A shard cannot have a unique one. */
  markUnmaintained(workspace: Workspace, isShard: boolean): void
  /** Whether an index may read the string at a key. */
  mayCoverValue(workspace: Workspace, database: number, key: Uint8Array, counter: WorkCounter): boolean
  /** Notices that the last index of a space is gone. `isLocked`: a sliced execution holds the write lock. */
  beginBatch(workspace: Workspace, isLocked: boolean): void
  /** The indexes change their databases with the spaces. */
  beforeSwap(workspace: Workspace): void
  /** Returns steps if it is not done at once. If an index refuses a document, the caller has to roll the writes back. */
  update(workspace: Workspace, budget: Budget): Steps<void> | undefined
  /** `update` for a plain decision. It may throw a CacheMiss. */
  updateNow(workspace: Workspace): void
  /** Makes the writes, and then updates the indexes. */
  withUpdate<Result>(workspace: Workspace, writes: DocumentWrites<Result>, counter: WorkCounter): Steps<Result>
  /** `withUpdate` for a plain decision. It throws `tooLong` if that takes long (long-decisions.ts), and may throw a CacheMiss. */
  runBriefly<Result>(workspace: Workspace, writes: DocumentWrites<Result>): Result
  /** `declaring` for a plain decision. It may throw a CacheMiss. */
  declare(workspace: Workspace, database: number, definition: Definition): StoredIndex
  /** Whether a declaration would change nothing. */
  isDeclared(index: StoredIndex, definition: Definition): boolean
  /** Replaces an index with another declaration, and makes the first step of the build. */
  declaring(workspace: Workspace, database: number, definition: Definition, budget: WorkCounter): Steps<StoredIndex>
  drop(workspace: Workspace, index: Pick<StoredIndex, 'record'>): void
}
