// OpenMode: what differs between the ways to open a database. `Components` gets one, and is otherwise the same.
//
//   option     writes go to         reads see                          file
//   none       its own log          its own memtables and tables       local-mode.ts
//   readOnly                        the files at the last refresh      sharing/readers/live-reader.ts
//   attach     the owning thread    the owner's memtables and tables   sharing/threads/attached-thread.ts
//   shared     the owning process   a mirror of the files              sharing/processes/sharing-process.ts

import type native from '#native'
import type { Backup } from '../backup/copies/backup.ts'
import type { CopySource } from '../backup/copies/source.ts'
import type { HealthState } from '../base/events.ts'
import type { History } from '../changes/history.ts'
import type { ChangeSource } from '../changes/source.ts'
import type { CollectionCalls } from '../collections/calls/calls.ts'
import type { Pins, PinsOptions, Point } from '../engine/read/pins.ts'
import type { CacheSizing } from '../engine/tree/cache-size.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import type { Conditional, ConditionalContext, SpaceKey } from '../engine/write/conditional.ts'
import type { KnownSpace, Spaces, SpacesContext } from '../engine/write/spaces/spaces.ts'
import type { Transactions, TransactionsContext } from '../engine/write/transactions/transactions.ts'
import type { Writer, WriterContext } from '../engine/write/writer.ts'
import type { CacheBounds } from '../eviction/types.ts'
import type { Declarations } from '../indexes/local/indexed-space.ts'
import type { CompressionName } from '../options/options.ts'
import type { Migrating } from './migrating.ts'
import type { Stats } from './stats.ts'

export interface OpenMode {
  readonly factories: Factories
  readonly access: AccessRules
  readonly admin: Admin
  /** Keeps the declared indexes where another process may have to build them. */
  readonly declarations?: Declarations
  /** Is set if another thread or process may be the owner. */
  readonly migrating?: Migrating
  /** Is set if another open of this thread has created the engine, and this one reads the same tree. */
  readonly treeOf?: { readonly tree: LsmTree; readonly cacheSize: CacheSizing } | undefined
  /** Only in a sharing process: whether it is the owner, and so has further components for the files. */
  isOwner?(): boolean
  /** Runs at the end of closing. Returns true if other opens still use the tree, the engine, the disk and the threads. */
  readonly leaveTree?: () => boolean
  /** Completes the opening. Afterwards the names of the spaces and the records of the indexes are known. */
  load(): Promise<void>
  /** Only a database that does not follow its writer at each read has this. */
  readonly refresh?: () => Promise<void>
  /** Runs when the database closes, after its last write is answered. */
  readonly close?: () => Promise<void>
}

export interface ConditionalWrites extends Pick<Conditional, Exclude<keyof Conditional, 'decide'>> {
  /** A function that ignores the sequences of its entries may be given values that the owner has not written yet. */
  decide<Result>(
    ...call: [...Parameters<typeof Conditional.prototype.decide<Result>>, ignoresSequences?: boolean]
  ): Promise<Result>
  /** Lets the owner delete the keys in one batch, in the order of the calls. Resolves to whether each existed. */
  delMany?(space: KnownSpace, keys: readonly SpaceKey[]): Promise<boolean[]>
}

/** Creates the components that have several implementations. Each function is called at most once. */
export interface Factories {
  pins(options: PinsOptions): Pins
  writer(context: WriterContext): Writer
  spaces(context: SpacesContext): Spaces
  conditional(context: ConditionalContext): ConditionalWrites
  transactions(context: TransactionsContext): Transactions
  // These are called at the first use of their results, because they load further bundles.
  collections(): CollectionCalls
  caches(): CacheBounds
  history(): History
  changeSource(): ChangeSource
}

/** Decides whether a call may begin, and which state it sees. */
export interface AccessRules {
  /** Throws if the database is closed. With `attach` or `shared` it also catches up with the owner. */
  beforeRead(): void
  /** Throws if the database is closed. */
  beforeWrite(): void
  /** Throws if the tables and the log belong to another thread. */
  checkNotAttached(): void
  /** The sequence of the last write call, and the time. Reads at this point wait until that write is applied. */
  now(): Point
  /** Increases whenever reads get other memtables or tables. */
  readonly viewNumber: number
}

/** Stored keys, with both ends included. */
export interface CompactedSpan {
  readonly first: Buffer
  readonly last: Buffer
}

/** The calls that concern the files of the whole database. `Database` describes them. */
export interface Admin {
  readonly health: HealthState
  stats(): Stats
  logState(): native.LogState
  flush(): Promise<void>
  flushArchive(): Promise<void>
  backupToArchive(incremental: boolean): Promise<Backup>
  takeOverArchive(): Promise<Backup>
  drain(): Promise<void>
  compact(span: CompactedSpan): Promise<void>
  resume(): Promise<void>
  dropSpace(name: unknown, sync: boolean): Promise<void>
  setCompression(space: KnownSpace, compression: CompressionName): void
  /** Runs a checkpoint or backup. */
  copy<Result>(work: (source: CopySource) => Promise<Result>): Promise<Result>
}
