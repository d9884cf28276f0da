// The interfaces through which the server reads and writes data. A database in this process and a member of a cluster are
// a Store; a remote server (`varve/client`) is a BasicStore. test/server/support/store-contract.ts tests all of them for
// the same guarantees:
//
// 1. A read or decision that begins after a write has resolved sees that write.
// 2. `write` and `decide` are atomic: no other write comes between the reads and the writes of a decision.
// 3. If a write or decision rejects, its outcome is unknown, unless the code of the error says that nothing was written
//    (see `writtenNothing`). It is never written in part.
// 4. Writes and decisions take effect in the order of their calls. One that fails does not affect the others.

import type { Stats } from '../../../lib/index.ts'
import type {
  DataFormat,
  Entry,
  PageLimits,
  PageRange,
  Pair,
  Range,
  Source,
  Spans
} from '../../../lib/internal/base.ts'
import type { Waiters } from '../../../lib/internal/collections.ts'
import type { Evictor, EvictorOptions } from '../../../lib/internal/eviction.ts'
import type { CrashGuard, ExpiryTime } from '../../../lib/internal/store.ts'
import type { Workspace, Write } from '../../../lib/internal/workspace.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import type { ShardRecord } from '../../base/topology/shards/record.ts'
import type { ClusterView } from '../../base/topology/view.ts'
import type { ChangeLog } from './change-log.ts'
import type { Changes } from './changes.ts'
import type { Indexes } from './indexes/types.ts'
import type { Isolation } from './isolation.ts'
import type { Watches } from './watches.ts'
import type { WriteLock } from './write-lock.ts'

export { keyBytesMax } from '../../../lib/internal/base.ts'
export type { Entry, PageLimits, Range }

export type Key = Uint8Array

/** The numbers of the databases that SELECT can choose. @internal */
export const databaseIndexes: readonly number[] = Array.from({ length: 16 }, (_, index) => index)

/** @internal */
export { indexSpaceOf, systemDatabase } from './space-numbers.ts'

/** @internal */
export const countedKeysMax = 10_000

/** @internal */
export interface DatabaseSummary {
  readonly database: number
  readonly keys: number
  readonly expiring: number
  readonly meanTtlMs: number
  /** Up to `countedKeysMax` keys are counted, and more if few have changed since the last count. Others are estimated. */
  readonly isExact: boolean
}

export interface InDatabase {
  /** The number of the database; 0 if it is missing. @internal */
  readonly database?: number
}

export type StoreOperation = InDatabase &
  (
    | { readonly type: 'put'; readonly key: Key; readonly value: Uint8Array; readonly expiresAt?: number }
    | { readonly type: 'del'; readonly key: Key }
    | { readonly type: 'deleteRange'; readonly range: Range }
  )

/** The entries as a decision reads and writes them: at its position in the log, with its own writes. */
export interface DecisionView {
  /** The time of the store, in milliseconds since 1970. */
  readonly nowMs: number
  /** The workspace of the batch, whose spaces are the databases. @internal */
  readonly workspace: Workspace
  /** Undefined if the entry does not exist or has expired. */
  get(key: Key): Entry | undefined
  put(key: Key, value: Uint8Array, expiresAt?: number): void
  del(key: Key): void
  deleteRange(range: Range): void
  /** The view of another database. @internal */
  in(database: number): DecisionView
}

export interface Decision<Result = unknown> extends InDatabase {
  /** Takes this lock, or passes it if it is held. @internal */
  readonly lock?: WriteLock | undefined
  /** It is a client's request, which gets BUSY instead of waiting long for the lock of a script. @internal */
  readonly isRefusable?: boolean
  /** Writes that were made under `lock`. They are stored if `decide` returns, which must not write itself. @internal */
  readonly workspace?: Workspace
  /** The size of the arguments that it holds until it has run. @internal */
  readonly bytes?: number
  /** About how many writes it makes; 1 if it is missing. @internal */
  readonly count?: number
  /** The work of its last run, in units of about a microsecond; `count` if it is missing. @internal */
  readonly units?: number
  /** It has run a write command, so its result needs the durability of a write even if nothing has changed. @internal */
  readonly hasTriedWrite?: boolean
  /** The keys that `decide` reads. Over a remote server it can read no others. */
  readonly keys: readonly Key[]
  /** Must be a pure function, because it may run again. An exception rejects this decision only and undoes its writes. */
  readonly decide: (view: DecisionView) => Result
  /**
   * In a queue it takes the place of `decide`, and may run the next decisions too. It maintains the indexes, undoes the
   * writes of those that fail, and never throws. @internal
   */
  decideAll?(batch: Deciding): Decided
}

/** @internal */
export type DecisionOutcome = { readonly result: unknown } | { readonly error: unknown }

/** The limits for decisions that run together. Work is in units of about a microsecond. @internal */
export interface DecidingLimits {
  /** No further decision begins after this much work, or once the workspace has this size. */
  readonly units: number
  readonly bytes: number
  /** The work that is due to each decision. */
  readonly share: number
}

/** A batch that is being built. @internal */
export interface Deciding {
  readonly workspace: Workspace
  readonly limits: DecidingLimits
  /** The decisions that have not run, from 0 on. */
  decisionAt(index: number): Decision | undefined
}

/** @internal */
export interface Decided {
  /** One for each of the first decisions, at least one. A decision with an error has written nothing. */
  readonly outcomes: readonly DecisionOutcome[]
  readonly units: number
}

/**
 * A snapshot of the store, which has to be closed. The snapshots of `varve/client` are not isolated from later writes.
 */
export interface Pinned {
  /**
   * Returns the next entries of a range in order, or in reverse order. At the end of the range there are fewer than the
   * limits allow, or none.
   */
  page(range: PageRange, limits: PageLimits): Promise<readonly Pair[]>
  /**
   * Like `Store.getEntries`, at the moment of the snapshot. Missing if the snapshot is not isolated from later writes.
   */
  getEntries?(keys: readonly Key[]): Promise<readonly (Entry | undefined)[]>
  close(): Promise<void>
}

export interface StoreStatus {
  readonly role: 'LEADER' | 'FOLLOWER'
  readonly term: number
  /** The index of the last applied record. */
  readonly commitIndex: number
}

export interface WriteOptions {
  /** Resolve only when the write is synced to disk, whatever the durability of the store. */
  readonly sync?: boolean
}

/**
 * The consistency of reads from a member of a cluster.
 * @internal
 */
export interface ReadConsistency {
  /**
   * `linearizable`: guarantee 1 holds across all members. `lease`: the leader relies on its clock to know that it still
   * leads. `local`: reads return what this member has applied, however old.
   */
  readonly reads: 'linearizable' | 'lease' | 'local'
  /**
   * For local reads: they see every write that was committed longer ago than this. If the member cannot guarantee that
   * by itself, it asks the leader. Undefined: no bound.
   */
  readonly maxStalenessMs?: number
}

/**
 * Records of the server itself, such as users, which are separate from the entries of clients. Values are JSON.
 * @internal
 */
export interface SystemRecords {
  /** All records whose keys begin with `prefix`, in order. */
  list(prefix: string): Promise<readonly (readonly [key: string, value: unknown])[]>
  /**
   * The records that this member has applied, without waiting for other members. Missing if `list` does not wait
   * either.
   */
  listApplied?(prefix: string): readonly (readonly [key: string, value: unknown])[]
  /** Like `del`, resolves when the change is on disk. */
  put(key: string, value: unknown): Promise<void>
  del(key: string): Promise<void>
  /** Calls the listener when other members may have changed records. Missing if there are no other members. */
  onChange?(listener: () => void): void
}

/** A source of the numbered databases that stays as it is until it is closed. @internal */
export interface Snapshot extends Source {
  close(): void
}

/**
 * The reads of a store at one consistency. All but `barrier` and `pin` require that a barrier has passed.
 * @internal
 */
export interface Reads {
  /**
   * Resolves when the data here is recent enough for a read that begins now; undefined if it is. Concurrent calls may
   * share a promise.
   */
  barrier(): Promise<unknown> | undefined
  /**
   * Encodes the values of keys in database 0 as RESP bulk strings into `respOutput`. Returns the index of the first
   * item without a reply, because the target is full, the value is not in memory or its slot is not served. Undefined
   * if no item can be answered.
   */
  getRespEncoded(keys: Spans, respOutput: RespOutput): number | undefined
  /** Valid until the event loop continues. With `isShortOnly`, a long value is a CacheMiss. */
  latest(isShortOnly?: boolean): Source
  /** Its reads may fail with errors from which `recover` recovers. */
  snapshot(): Snapshot
  /** A snapshot of a moment from the call on, whose reads fail only if a table is damaged. */
  pin(): Promise<Snapshot>
  /** Resolves with true once a read that failed with this error may succeed on a new pin. */
  recover(error: unknown): Promise<boolean>
}

/**
 * Sees the writes of the numbered databases as they get their place in the order, before the next decision runs. They may
 * still fail, or be merged. It must not throw, and has to copy the keys that it keeps.
 * @internal
 */
export interface WriteObserver {
  written(writes: readonly Write[] | Spans): void
  /** Database `i` gets the content of database `order[i]`. */
  reordered?(order: readonly number[]): void
  /** A decision that has to run before all others. It is asked for again after each decision, and must not throw. */
  urgent?(): Decision | undefined
}

export interface BasicStore {
  /** Returns the values in the order of the keys, `undefined` for missing keys. */
  getMany(keys: readonly Key[]): Promise<readonly (Uint8Array | undefined)[]>
  /** Like `getMany`, with the sequence and expiry of each entry. */
  getEntries(keys: readonly Key[], database?: number): Promise<readonly (Entry | undefined)[]>
  /** Executes all operations or none. Resolves when they have the durability that the store is configured for. */
  write(operations: readonly StoreOperation[], options?: WriteOptions): Promise<void>
  /** Reads and writes atomically. Resolves like `write`. */
  decide<Result>(decision: Decision<Result>, options?: WriteOptions): Promise<Result>
  pin(database?: number): Pinned
  status(): StoreStatus
  close(): Promise<void>
}

/** @see Databases @internal */
export interface StoredDatabases {
  readonly directory: string
  readonly isEncrypted: boolean
  /** That of the directory. `prepareFormat` raises it. */
  readonly dataFormat: DataFormat
  prepareFormat(format: DataFormat): Promise<void>
  /** False if no collection has subkeys, and so there are no orphans. */
  readonly hasSubkeys: boolean
  /** False if no field of a hash has an expiry. */
  readonly hasExpiringFields: boolean
  /** Whether this node has a key in the range of the system space. It does not wait for the leader. */
  hasSystemKey(range: { readonly gte: Buffer; readonly lt: Buffer }): Promise<boolean>
  /** The name of a database's key space in the library. */
  nameOf(database: number): string
  /** The stored head at a key even if it has expired, unless a compaction has dropped it. */
  expiredHead(database: number, key: Key): Entry | undefined
  randomBytes(count: number): Uint8Array
  /** The number of hashes with a field that expires, by database. Above about a thousand it is an estimate. */
  expiringHashes(): Promise<readonly number[]>
  summaries(): Promise<DatabaseSummary[]>
  flush(): Promise<void>
  /** Whether the database may have the key. It may wait for the disk. */
  holds(database: number, key: Key): boolean
  /** See import-record.ts. It may wait for the disk. */
  importRecord(): { readonly state: string; readonly batch: number } | undefined
  /** Stops background work that keeps ending the process. */
  readonly crashGuard: CrashGuard
  /** An evictor with one bound for all numbered databases. */
  newEvictor(options: Omit<EvictorOptions, 'spaces'>): Evictor
}

/** @see LibraryWrites @internal */
export interface Library {
  readonly changes: Changes
  readonly hasIndexesByFunction: boolean
  /** The lines in which both the program and the clients wait. */
  readonly waiters: Waiters
  /** The name of a database's space at the end of the log. */
  spaceOf(database: number): string
  /** Takes the hashes of the keys that clients read, for the server's evictor and for a cache of the program. */
  usageIn(database: number): { touch(hash: number): void } | undefined
  /** Whether a long write or a repeated transaction of the program would begin again if the key changed. */
  isBlocked(spaceName: string, key: Key): boolean
  /** Runs a request on a new snapshot, and records what the program writes until the request has ended. */
  isolate<Result>(reads: Reads, run: (isolation: Isolation) => Promise<Result>): Promise<Result>
}

/** Slows down the clients of a shard whose move of slots cannot follow their writes. @internal */
export interface WriteThrottle {
  /** What the reply to a write of these keys has to wait for. Undefined keys may be any. */
  wait(keys: readonly Key[] | undefined): Promise<void> | undefined
}

/** The record `shard` of a member (shard-state.ts). @internal */
export interface ShardState {
  /** It is set only while it slows down writes. */
  throttle: WriteThrottle | undefined
  /** As applied on this member. Undefined if the cluster is not sharded, or if `ownership` has a fault. */
  readonly record: ShardRecord | undefined
  readonly ownership: Ownership | undefined
  /** The record in a source of the store, or in the workspace of a decision. Throws if it cannot be read. */
  recordIn(source: Source): ShardRecord | undefined
  /** The listener must not throw, and may miss versions of the record. Returns a function that removes it. */
  onChange(listener: () => void): () => void
  /** A decision that replaces the record, unless it returns the same object. Undefined deletes the record. */
  change(
    change: (record: ShardRecord | undefined, view: DecisionView) => ShardRecord | undefined,
    cost?: Pick<Decision, 'units'>
  ): Promise<void>
}

/** What an I/O thread needs to attach to the database. */
export interface Attachable {
  readonly path: string
  readonly encryptionKey: string | Uint8Array | undefined
}

/** @internal */
export interface Store extends BasicStore {
  readonly databases: StoredDatabases
  readonly changes: Changes
  readonly changeLog: ChangeLog
  readonly indexes: Indexes
  readonly watches: Watches
  readonly records: SystemRecords
  /** They see the writes that this store executes itself. A follower executes none. */
  readonly writeObservers: Set<WriteObserver>
  /** The cluster of which the store is a member; undefined for a stand-alone store. */
  readonly cluster: ClusterView | undefined
  /** Undefined for a stand-alone store. */
  readonly shard?: ShardState | undefined
  /** Only if a program also writes to the database, through the library. */
  readonly library?: Library | undefined
  /** Missing if only this thread can answer reads. */
  readonly attachable?: Attachable | undefined
  /** Only without a cluster: the time by which entries expire. */
  readonly expiryTime?: ExpiryTime
  /** Each write waits for a sync, or for the commit of a cluster. */
  readonly isAlwaysSynced?: boolean
  /** A sliced execution holds the write lock, so a write would have to wait. */
  readonly isLocked?: boolean
  /** Has to follow writes. Returns what their replies have to wait for, if the removal of dead collections is behind. */
  keepUpWithOrphans?(): Promise<void> | undefined
  /** Returns the sync that a write without changes has to wait for. A member shows only committed writes, and needs none. */
  confirm?(sync: boolean): Promise<void> | undefined
  /** @see DecisionQueue.hurry */
  hurry?(): () => void
  /** Linearizable reads. */
  readonly reads: Reads
  readsAt(consistency: ReadConsistency): Reads
  /** Puts into database 0 of keys and values that lie in a chunk of bytes, each of them a write of its own. */
  putZeroCopy(puts: Spans): Promise<void>
  /** Frees the memory of a long value at once, instead of leaving it to the garbage collector. */
  discard(bytes: Uint8Array): void
  /** Undefined if the engine does not run in this process. */
  engineStats(): Stats | undefined
}

/** The size of the tables and the memtable. @internal */
export function dataBytesOf(store: Pick<Store, 'engineStats'>): number {
  const stats = store.engineStats()
  return stats?.levels.reduce((sum, { bytes }) => sum + bytes, stats.memory.memtableBytes) ?? 0
}

/**
 * Where `getRespEncoded` writes its replies, one after the other.
 * @internal
 */
export interface RespOutput {
  readonly target: Uint8Array
  /** The reply for a missing key. */
  readonly missing: Uint8Array
  /** For each key, the position where its reply ends. */
  readonly ends: Uint32Array
}

/**
 * The codes of errors that come from a store and not from its database.
 * @internal
 */
export type StoreErrorCode =
  /**
   * The write is in the log, and it is unknown whether it will be committed. The client must not be told to repeat it.
   */
  | 'OUTCOME_UNKNOWN'
  /** Nothing was written: a key or value exceeds its limit. */
  | 'TOO_LARGE'
  /** Nothing was written: another member is the leader. Reads never fail with this code. */
  | 'NOT_LEADER'
  /** Nothing was written: no leader became known in time. */
  | 'NO_LEADER'
  /** Nothing was written: too many earlier writes are not committed yet, or a script has run for long. */
  | 'BUSY'

/** @internal */
export class StoreError extends Error {
  readonly code: StoreErrorCode
  /** With NOT_LEADER: the address of the leader for clients, as host:port. */
  readonly leader: string | undefined

  constructor(code: StoreErrorCode, message: string, leader?: string) {
    super(message)
    this.name = 'StoreError'
    this.code = code
    this.leader = leader
  }
}

const nothingWritten = new Set([
  'VARVE_INVALID_ARGUMENT',
  'VARVE_TOO_LARGE',
  'VARVE_READ_ONLY',
  'VARVE_DUPLICATE_KEY',
  'VARVE_DISK_FULL',
  'VARVE_CLOSED',
  'TOO_LARGE',
  'NOT_LEADER',
  'NO_LEADER',
  // Codes of varve/client.
  'INVALID_ARGUMENT',
  'CLOSED',
  'BUSY',
  'UNREACHABLE',
  'TIMEOUT',
  'ABORTED',
  'DENIED'
])

/**
 * Whether the error of a rejected write or decision guarantees that nothing was written.
 * @internal
 */
export const writtenNothing = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && nothingWritten.has(String(error.code))
