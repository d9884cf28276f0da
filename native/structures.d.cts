// The objects that functions of index.d.cts take and return.

import native = require('./index.cjs')

declare namespace structures {
  type NativeErrorCode =
    /** Bytes on disk are not the ones that were written. */
    | 'CORRUPTION'
    /** The operating system reported an error; see `errno`. */
    | 'IO_ERROR'
    /** The disk or a quota is full. */
    | 'NO_SPACE'
    | 'NOT_FOUND'
    | 'EXISTS'
    /** Another process has locked the directory. */
    | 'LOCKED'
    /** The result needs the disk, and the call may not wait for it. */
    | 'WOULD_BLOCK'
    | 'INVALID_ARGUMENT'
    /** A newer format, or a feature that this system does not have. */
    | 'UNSUPPORTED'
    /** Over a limit of the storage format, or of JavaScript. */
    | 'TOO_LARGE'
    | 'CLOSED'
    /** The job was cancelled. */
    | 'ABORTED'
    | 'ENCRYPTION_KEY'
  interface NativeError extends Error {
    code: NativeErrorCode
    file?: string
    offset?: number
    errno?: number
  }
  interface About {
    /** "sse4.2", "armv8" or "software". */
    readonly crc32c: string
    /** The version of this interface. */
    readonly contract: number
    /** The free bytes that a frame needs before and after its payload. */
    readonly frameStartBytes: number
    readonly frameEndBytes: number
    /** Whether the addon can set timers in the runtime's event loop: true in Node.js, false in Bun and Deno. */
    readonly hasTimers: boolean
  }
  interface EngineStats {
    cacheCapacityBytes: number
    cacheBytes: number
    /** The share of `cacheBytes` that holds parts of indexes and filters. */
    cachePartBytes: number
    cacheBlocks: number
    cacheHits: number
    cacheMisses: number
    cacheEvictions: number
    filterChecks: number
    filterNegatives: number
    filterFalsePositives: number
    /** Read by calls that may not wait. */
    blocksFromPageCache: number
    /** Read by calls that may wait, from the page cache of a file system that has no other calls. */
    blocksKnownCached: number
    /** Read by all other calls that may wait. */
    blocksFromDisk: number
    wouldBlock: number
    blockBytesRead: number
    entriesScanned: number
    walBytesAppended: number
    walSyncs: number
    /** The number of open scans. */
    scans: number
  }
  /** TableProperties of table/format.h. Keys are in stored form. */
  interface TableProperties {
    entries: number
    tombstones: number
    rangeTombstones: number
    expiring: number
    expiresFirstMs: number
    expiresLastMs: number
    sequenceFirst: number
    sequenceLast: number
    snapshotSequenceLast: number
    keyBytes: number
    valueBytes: number
    dataBytes: number
    indexBytes: number
    filterBytes: number
    fileBytes: number
    blocks: number
    compressedBlocks: number
    values: number
    referredBytes: number
    heads: number
    keyFirst: Buffer
    keyLast: Buffer
    boundIsRangeEnd: boolean
  }
  interface LogPosition {
    index: number
    term: number
    sequence: number
    timeMs: number
  }
  interface LogState extends LogPosition {
    hardTerm: number
    hardVote: number
    hardCommit: number
    syncedIndex: number
  }
  interface TableOptions {
    blockBytes: number
    restartInterval: number
    filterBitsPerKey: number
    hashIndex: boolean
    /** 0 (default): none; 1: LZ4; 2: Zstandard. */
    compression?: number
    /** The spaces that have another compression. */
    spaces?: readonly { id: number; compression: number }[]
  }
  interface OutputFile {
    path: string
    id: Uint8Array
  }
  interface MergeFacts {
    snapshots: readonly number[]
    expiredMs: number
    bottommost: boolean
    /** For each level below the output: the first and last key of each table, in key order, as one flat array. */
    deeper: readonly (readonly Uint8Array[])[]
  }
  interface JobResult {
    /** `expiryPartsMs`: see table/expiry_sample.h. */
    outputs: { file: number; properties: TableProperties; expiryPartsMs: number[] }[]
    entriesIn: number
    entriesOut: number
    entriesDropped: number
    bytesIn: number
    bytesOut: number
    /** For the number of each value file: the stored bytes of the values whose references were dropped. */
    garbage: Record<number, number>
  }
  interface FlushRequest {
    memtables: readonly native.Memtable[]
    output: OutputFile
    table: TableOptions
    facts: MergeFacts
    /** Values of at least `bytesMin` bytes go to this value file, which is file 1 of the result. */
    values?: { bytesMin: number; output: OutputFile; table: TableOptions } | undefined
    /** Unless there is a value file, the spaces behind one with rising keys go to this table: see compaction/jobs.h. */
    rest?: { bytesMin: number; output: OutputFile } | undefined
  }
  interface LoadRequest extends Omit<FlushRequest, 'memtables' | 'rest'> {
    sorter: native.Sorter
    partition: number
    /** Of all entries. */
    sequence: number
    /** false: lane `compact`. */
    usesFlushLane: boolean
  }
  interface SorterSizes {
    blocks: number
    entries: number
    /** What a merge of the runs needs. */
    memoryBytes: number
    valueBytesMax: number
  }
  interface CompactionRequest {
    /** Each table of level 0 is a run of its own. The tables of a deeper level are one run, in key order. */
    runs: readonly (readonly native.Table[])[]
    /** The files for the new tables, which are used in order. */
    outputs: readonly OutputFile[]
    outputBytesMax: number
    /** Default: no limit. */
    outputEntriesMax?: number
    /** The last keys of the tables in the next level, where outputs should end; see CompactionJob in jobs.h. */
    cutAfter: readonly Uint8Array[]
    /** The size from which an output ends at such a key, if that is less than half of `outputBytesMax`. */
    cutBytesMin?: number
    /** true: each of those keys ends an output, also within a range tombstone. */
    cutsAlways?: boolean
    table: TableOptions
    facts: MergeFacts
    /** All value files. Default: those of the engine's view. */
    values?: readonly native.Table[]
    /** true: replaces references by their values. */
    inlinesValues?: boolean
    /** true: also drops what the other tables of the engine's view show to be garbage; see jobs.h. */
    seesSurroundings?: boolean
    /** The numbers of those of them that cannot be read. */
    damaged?: readonly number[]
  }
  /** See compaction/garbage_sample.h, also for the next one. Tables are named by their numbers. */
  interface GarbageFacts {
    readonly snapshots: readonly number[]
    readonly expiredMs: number
    readonly damaged: readonly number[]
    readonly withMemtables: boolean
  }
  type SampledGarbage = {
    table: number
    sampledBytes: number
    tableBytes: number
    overwrittenBytes: number
    denseEntries: number
    referredBytes: number
    valueBytes: number
    hiddenEntries: number
  }
  type ReadWork = { table: number; bytes: number }
  type MemtableStats = {
    bytes: number
    /** The approximate memory in use, which is much less than `bytes` while there are few entries. */
    usedBytes: number
    entries: number
    tombstones: number
    rangeTombstones: number
    expiring: number
    valueBytesMax: number
  }
  /** See TableSalvage in salvage/table.h. */
  interface TableSalvageRequest {
    path: string
    id: Uint8Array
    output?: OutputFile | null
    table?: TableOptions
    values?: readonly Table[]
  }
  /** See ValueGcJob in jobs.h. */
  interface ValueGcRequest {
    files: readonly native.Table[]
    /** The tables that are searched for references. Default: those of the engine's view. */
    runs?: CompactionRequest['runs'] | undefined
    /** true: copies all values, and searches no table. */
    keepsAll?: boolean
    output: OutputFile
    table: TableOptions
  }
}
export = structures
