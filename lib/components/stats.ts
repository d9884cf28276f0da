// The statistics that `db.stats()` returns.

import type { ArchiveStats } from '../backup/archive/types.ts'
import type { HealthState, Ownership } from '../base/events.ts'
import type { CacheStats } from '../eviction/stats.ts'

/** Statistics of snapshots or iterators. */
export interface OpenReads {
  /** How many are open. */
  readonly count: number
  /** The age of the oldest open one in milliseconds; 0 if none is open. */
  readonly oldestAgeMs: number
  /** How many were garbage-collected without having been closed. */
  readonly collected: number
}

/** The statistics that `db.stats()` returns. Counters start at 0 when the database is opened. */
export interface Stats {
  readonly health: HealthState
  /** Only while a table is known to be damaged: the message of the error, which names the file. */
  readonly damage?: string
  /** Only with the option `archive`. */
  readonly archive?: ArchiveStats
  readonly encryption: {
    readonly isEncrypted: boolean
    /** Whether the cipher uses the processor's AES instructions. It is false without a key. */
    readonly isAccelerated: boolean
  }
  readonly disk: {
    /** The last measured free space; undefined if it is not known. */
    readonly freeBytes: number | undefined
    /** The space that puts leave free (`limits.diskReserveBytes`). */
    readonly reserveBytes: number
    /** How often the database has begun to refuse puts because the disk was full. */
    readonly stops: number
  }
  readonly log: {
    /** The index of the last entry of the log. */
    readonly lastIndex: number
    /** The sequence of the last written operation. */
    readonly lastSequence: number
    /** The entries of the log up to this index are on disk. */
    readonly syncedIndex: number
    /** The term of the last entry. It is only of interest in a cluster member. */
    readonly term: number
    /** The size of the log on disk. In a cluster member it includes entries that are kept for other members. */
    readonly bytes: number
    readonly bytesAppended: number
    readonly syncs: number
    /** For how many milliseconds the running sync has waited for the disk; 0 if none is running. */
    readonly syncPendingMs: number
  }
  readonly writes: {
    readonly operations: number
    /** Records in the log. The writes of one event-loop turn usually share a record. */
    readonly records: number
    readonly payloadBytes: number
    /** How often writers had to wait for flushes and compactions. */
    readonly stalls: number
    /** Whether writers are waiting for flushes and compactions. */
    readonly isStalled: boolean
    /** Bytes written to the log, and to tables by flushes and compactions. */
    readonly bytesWritten: number
    /** Write amplification: `bytesWritten` divided by `payloadBytes`. */
    readonly amplification: number
  }
  readonly background: {
    readonly flushes: number
    readonly compactions: number
    /** The compactions that rewrote value files. */
    readonly collections: number
    /** Tables that were moved to another level without being rewritten. */
    readonly moves: number
    readonly flushBytes: number
    readonly compactionBytesRead: number
    readonly compactionBytesWritten: number
    /** How often a compaction was slowed down because writers were waiting for a sync. */
    readonly yields: number
  }
  /** Maintenance while hardly anything was being written. */
  readonly upkeep: {
    /** Compactions that only removed deleted, overwritten or expired entries. */
    readonly reclaims: number
    /** How often the share of such entries in the tables was estimated. */
    readonly estimates: number
    /** Empty records in the log. They record the time, so that expired entries can be removed. */
    readonly emptyRecords: number
  }
  readonly transactions: {
    readonly committed: number
    /** Attempts that were repeated or given up because of a conflict. */
    readonly conflicts: number
    /** Transactions that held conflicting writes after several conflicts. */
    readonly alone: number
  }
  /** The tables on each level, beginning with level 0. `bytes` includes the level's share of the value files. */
  readonly levels: readonly { readonly tables: number; readonly bytes: number }[]
  /** The files that hold large values. `garbageBytes` is the part of their size that is known to be reclaimable. */
  readonly values: { readonly files: number; readonly bytes: number; readonly garbageBytes: number }
  readonly memory: {
    /** Size of all memtables, including frozen ones. */
    readonly memtableBytes: number
    /** Number of frozen memtables: those that accept no more writes and are waiting to be flushed. */
    readonly frozen: number
    /** What open tables keep outside of the block cache, such as their bounds and range tombstones. */
    readonly pinnedBytes: number
    readonly cacheBytes: number
  }
  readonly reads: {
    readonly cacheCapacityBytes: number
    readonly cacheBytes: number
    /** The share of `cacheBytes` that holds parts of the indexes and filters of tables. */
    readonly cachePartBytes: number
    readonly cacheBlocks: number
    readonly cacheHits: number
    readonly cacheMisses: number
    readonly cacheEvictions: number
    /** How often the filter of a table was asked whether the table may contain a key. */
    readonly filterChecks: number
    /** Checks in which the filter excluded the table, so it was not read. */
    readonly filterNegatives: number
    /** Checks after which the table was read, but did not contain the key. */
    readonly filterFalsePositives: number
    /** Blocks that were read without waiting for the disk. */
    readonly blocksFromPageCache: number
    /** Blocks that were read by calls that may wait for the disk, and were not known to be in the page cache. */
    readonly blocksFromDisk: number
    /** How often a read stopped because it would have had to wait for the disk. A read thread then continues it. */
    readonly wouldBlock: number
    readonly blockBytesRead: number
    /** Entries that scans have visited, including deleted and expired ones. */
    readonly entriesScanned: number
    readonly walBytesAppended: number
    readonly walSyncs: number
    /** Number of open scans. */
    readonly scans: number
  }
  /** Number of named spaces. */
  readonly spaces: number
  /** Only after a space was opened with `maxBytes`. */
  readonly caches?: readonly CacheStats[]
  /** Only if background work is stopped because it has ended the process: for each the reason, and how to go on. */
  readonly stoppedWork?: readonly string[]
  readonly snapshots: OpenReads
  readonly iterators: OpenReads
  /** Only with the option `shared`. */
  readonly shared?: Ownership
}
