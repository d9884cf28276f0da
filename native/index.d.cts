// The functions that the native addon exports, which are the interface between the C++ data plane and the TypeScript
// control plane.
//
// Rules of this interface
//  - Handles are small integers. They are valid in one environment (the main thread or a worker) until `release`. An
//    invalid handle throws and never crashes the process.
//  - Arguments are copied before a call returns. The exceptions are the frame of `writeJob`, the body of
//    `unpackRecords` and the pieces of `md5`, which are used until the job ends.
//  - Functions that return a Job start work on an executor and return the job's number. When jobs have ended, the
//    receivers (addReceiver) are called with their outcomes.
//  - Several copies of varve's JavaScript may share one environment (bundles, hot reloads, jest.resetModules()). Each
//    copy has its own receiver and shares everything else.
//  - The addon has no default options, chooses no file names, and uses no random numbers: callers pass all of these.
//    The salts of encryption are the exception.
//  - Errors are thrown, or are the outcome of a job. They have a `code` (see NativeErrorCode), and `file`, `offset` and
//    `errno` where these are known.
//  - Sequences, indexes, sizes and times are numbers (safe integers). Space ids are numbers, too; functions that take
//    `space` write the id as a varint before the user's key. The result is the "stored form" of the key.
//  - `Lane x` in a comment names the executor's queue that runs the job.
//
// Larger types are in recovery.d.cts and structures.d.cts, the functions for threads in ports.d.cts, those for processes in
// mirrors.d.cts, those for the files of the log in segments.d.cts, and those for encryption in encryption.d.cts.

import './encryption.cjs'
import './mirrors.cjs'
import './ports.cjs'
import './segments.cjs'

import recovery = require('./recovery.cjs')
import structures = require('./structures.cjs')

declare namespace native {
  type FileSystem = number & { readonly brand: 'FileSystem' }
  type Executor = number & { readonly brand: 'Executor' }
  type Cache = number & { readonly brand: 'Cache' }
  type Engine = number & { readonly brand: 'Engine' }
  type Sorter = number & { readonly brand: 'Sorter' }
  type Memtable = number & { readonly brand: 'Memtable' }
  type Table = number & { readonly brand: 'Table' }
  type Segment = number & { readonly brand: 'Segment' }
  type Scan = number & { readonly brand: 'Scan' }
  type AppendFile = number & { readonly brand: 'AppendFile' }
  type Lock = number & { readonly brand: 'Lock' }
  type Reactor = number & { readonly brand: 'Reactor' }
  type Port = number & { readonly brand: 'Port' }
  /** Not a handle: a receiver is removed when its callback is garbage-collected. */
  type Receiver = number & { readonly brand: 'Receiver' }
  type Timer = number & { readonly brand: 'Timer' }
  type StoreHandle = FileSystem | Executor | Engine | Memtable | Table | Segment | Scan | AppendFile | Lock
  type ReadAlarm = number & { readonly brand: 'ReadAlarm' }
  type Handle = StoreHandle | Cache | Reactor | Port | ReadAlarm | PositionFile | Tail | Sorter
  /** A job is a number. `Result` only tells the type checker what its outcome is. */
  type Job<Result> = number & { readonly result?: Result }

  type NativeErrorCode = structures.NativeErrorCode
  type NativeError = structures.NativeError
  type About = structures.About

  // ── environment ────────────────────────────────────────────────────────────────────────────────────────────
  /**
   * Adds a callback for the outcomes of jobs; each copy of varve's JavaScript has one. It gets the outcomes of all jobs
   * as one flat array: job, error or undefined, result, job, error, result, … The event loop calls it, and only while
   * keepAlive is on.
   */
  function addReceiver(callback: (outcomes: unknown[]) => void): Receiver
  /** While on, the receiver gets outcomes, and the process does not end before they have arrived. Off at first. */
  function keepAlive(receiver: Receiver, on: boolean): void
  /** Passes the outcomes of all finished jobs to the receivers at once, and returns them, too. */
  function drain(): unknown[]
  /** Releases a handle. Its object is destroyed as soon as no view, scan or job uses it either. */
  function release(handle: Handle): void
  /**
   * Describes this addon. `contract` is the version of this interface that the caller expects; throws UNSUPPORTED if
   * the addon has another one.
   */
  function about(contract: number): About
  function crc32c(bytes: Uint8Array, start?: number): number
  /**
   * Asks the system to use huge pages for memory that has not been written yet (huge_pages.h). Does nothing below 1
   * MiB.
   */
  function preferHugePages(bytes: Uint8Array): void
  /** Fills up to 256 bytes from the system's secure generator. Returns false for more, or if that fails. */
  function fillRandom(bytes: Uint8Array): boolean
  /**
   * Frees the buffer's memory at once, which leaves it detached, instead of with the next garbage collection. Does
   * nothing if the runtime does not allow that.
   */
  function freeBuffer(buffer: ArrayBuffer): void
  /** Gives the free memory of glibc's allocator back to the system. It may take milliseconds. */
  function returnFreeMemory(): void

  // ── timers of the event loop itself, which the fake timers of test frameworks do not replace ────────────────
  /**
   * Calls `callback` once after `ms`. The process may end before that unless `keepsAlive`. Throws UNSUPPORTED, as
   * setImmediate does, where about().hasTimers is false.
   */
  function setTimer(ms: number, keepsAlive: boolean, callback: () => void): Timer
  /** Does nothing for a timer that has already run. */
  function cancelTimer(timer: Timer): void
  /**
   * Calls `callback` after the event loop has handled due timers and ready sockets. Keeps the process alive until then.
   */
  function setImmediate(callback: () => void): void
  /** A monotonic clock, in milliseconds with fractions, with an arbitrary start. */
  function nowMs(): number

  // ── executors ──────────────────────────────────────────────────────────────────────────────────────────────
  function threadExecutor(readThreads: number, compactThreads: number): Executor
  /**
   * An executor without threads: `step` runs one task on the calling thread. `seed` decides the order of the lanes; 0:
   * tasks run in the order in which they were submitted.
   */
  function steppedExecutor(seed: number): Executor
  /** `lanes` has a bit for each lane whose task may run (native/core/util/executor.h); the default is all. */
  function step(executor: Executor, lanes?: number): boolean
  /** The lanes of a stepped executor that have a task, as such a mask. */
  function queuedLanes(executor: Executor): number
  /**
   * Makes the job fail with ABORTED if it can still be stopped. Does nothing if it has ended or is unknown. Returns true
   * if it was still waiting for its lane.
   */
  function cancel(job: number): boolean
  /**
   * Blocks until the job has ended, so that `drain` delivers its outcome. A stepped executor runs its tasks meanwhile.
   * Does nothing if the outcome has been delivered.
   */
  function waitForJob(job: number): void
  /**
   * Makes a flush or compaction read at most this many bytes a millisecond, without compression; 0: full speed. Has no effect on
   * other jobs.
   */
  function throttle(job: number, bytesPerMs: number): void
  /** Bytes read, bytes written, entries read. undefined: the outcome has already been delivered. */
  function progress(job: number): [number, number, number] | undefined

  // ── files and directories, lane `disk` ─────────────────────────────────────────────────────────────────────
  function posixFileSystem(): FileSystem
  function memoryFileSystem(): FileSystem
  /** An absolute path, which stays valid when the process changes its working directory. */
  function makeAbsolute(fs: FileSystem, path: string): string
  /**
   * A file system that is restricted to one directory. `path` is absolute, and all paths in the result begin with it.
   * See FileSystem::Hold in file/file.h.
   */
  function holdDirectory(executor: Executor, fs: FileSystem, path: string): Job<FileSystem>
  type Place = { device: number; inode: number; isDirectory: boolean }
  type Stat = Place & { size: number; allocatedBytes: number; links: number; modifiedMs: number }
  function readFile(executor: Executor, fs: FileSystem, path: string, bytesMax: number): Job<Buffer>
  /** A part of a file. It is shorter than `bytesMax` only at the end of the file. */
  function readRange(executor: Executor, fs: FileSystem, path: string, offset: number, bytesMax: number): Job<Buffer>
  /** Lane `read`. `readRange` that first removes the part from the page cache, where the system can. */
  function probeRange(executor: Executor, fs: FileSystem, path: string, offset: number, bytesMax: number): Job<Buffer>
  /** Creates the file, writes `bytes` and syncs it. */
  function writeFile(executor: Executor, fs: FileSystem, path: string, bytes: Uint8Array): Job<void>
  function rename(executor: Executor, fs: FileSystem, from: string, to: string): Job<void>
  /** `to` is a path in `target`. */
  function link(executor: Executor, fs: FileSystem, from: string, target: FileSystem, to: string): Job<void>
  function unlink(executor: Executor, fs: FileSystem, path: string): Job<void>
  function makeDirectory(executor: Executor, fs: FileSystem, path: string): Job<void>
  function removeDirectory(executor: Executor, fs: FileSystem, path: string): Job<void>
  function syncDirectory(executor: Executor, fs: FileSystem, path: string): Job<void>
  function list(executor: Executor, fs: FileSystem, path: string): Job<string[]>
  function stat(executor: Executor, fs: FileSystem, path: string): Job<Stat>
  type DiskSpace = { readonly freeBytes: number; readonly totalBytes: number }
  /** UNSUPPORTED: the file system has no limit, or does not report it. */
  function diskSpace(executor: Executor, fs: FileSystem, path: string): Job<DiskSpace>
  function diskSpaceNow(fs: FileSystem, path: string): DiskSpace
  /**
   * How a write-ahead log in this directory is synced, and why: with direct writes, which bypass the page cache, or
   * with fdatasync. Only for the real file system.
   */
  function syncMethod(executor: Executor, fs: FileSystem, path: string): Job<{ isDirect: boolean; reason: string }>
  function lock(executor: Executor, fs: FileSystem, path: string, exclusive: boolean, owner: string): Job<Lock>
  /**
   * Checks that the lock is still held, and takes it again if the lock file was removed. LOCKED: another process has
   * locked the directory. NOT_FOUND: the directory was removed.
   */
  function renewLock(executor: Executor, lock: Lock): Job<void>
  /** `mode` 0: the file must exist; 1: it must not exist. Appends start after the existing bytes. */
  function openAppend(executor: Executor, fs: FileSystem, path: string, mode: 0 | 1): Job<AppendFile>
  /**
   * Writes `bytes` at the end of the file and syncs its data. After a failure, all later appends to this file fail,
   * too. NO_SPACE only comes from the write, never from the sync. If `syncs` is false, a later append has to sync.
   * `bytes` is copied during the call.
   */
  function append(executor: Executor, file: AppendFile, bytes: Uint8Array, syncs?: boolean): Job<void>
  /** Opens an existing file and appends to it without a sync, on the calling thread. */
  function appendNow(fs: FileSystem, path: string, bytes: Uint8Array): AppendFile

  /** `crc`: the CRC-32C of the whole file. */
  type FileSum = { bytes: number; crc: number }
  /** Lane `compact`. Reads the whole file; `progress` counts the bytes. */
  function checksumFile(executor: Executor, fs: FileSystem, path: string): Job<FileSum>
  /** Lane `compact`. `to` must not exist. Syncs the new file, but not its directory. A failed copy is removed. */
  function copyFile(executor: Executor, fs: FileSystem, from: string, target: FileSystem, to: string): Job<FileSum>

  // Only for memory file systems; see testing/memory_disk.h.
  interface Faults {
    atCall: number
    forever?: boolean
    errno?: number
    shortWrite?: boolean
    operations?: number
    badFile?: string
    badOffset?: number
  }
  function memoryCrash(fs: FileSystem, seed: number): void
  function memoryKill(fs: FileSystem): void
  function memoryFaults(fs: FileSystem, faults: Faults | null): void
  function memoryCalls(fs: FileSystem): number
  function memoryCapacity(fs: FileSystem, bytes: number): void
  function memoryCold(fs: FileSystem, cold: boolean): void
  /**
   * Empties the page cache of the files that exist. What starts a read without waiting: with 0 nothing, with 1 a hint, and
   * with 2 also a read that is refused because it would wait.
   */
  function memoryDropPageCache(fs: FileSystem, starts: 0 | 1 | 2): void
  /** The number of successive waits for the disk so far. Reads that were started before a wait end with it. */
  function memoryWaits(fs: FileSystem): number
  function memoryDump(fs: FileSystem, path: string): Buffer
  function memoryOverwrite(fs: FileSystem, path: string, bytes: Uint8Array): void
  function memoryDigest(fs: FileSystem): string

  // ── engine: the cache, log, memtables and tables of one open database ──────────────────────────────────────
  /** A block cache for several engines. */
  function createCache(bytes: number): Cache
  /** Without `cache`, the engine gets a block cache of its own with the capacity `cacheBytes`. */
  function createEngine(executor: Executor, fs: FileSystem, cacheBytes: number, cache?: Cache): Engine
  /** The room beyond `blockBytes` is only for parts of indexes and filters. */
  function setCacheBytes(engine: Engine, bytes: number, blockBytes?: number): void
  type EngineStats = structures.EngineStats
  function engineStats(engine: Engine): EngineStats

  /** `bytesExpected` decides the size of the index and of the memory blocks that are allocated. */
  function createMemtable(engine: Engine, bytesExpected: number): Memtable
  type MemtableStats = structures.MemtableStats
  function memtableStats(memtable: Memtable): MemtableStats
  type TableProperties = structures.TableProperties
  type GarbageFacts = structures.GarbageFacts
  type SampledGarbage = structures.SampledGarbage
  type ReadWork = structures.ReadWork
  /** 0: the file stays open. 1: the pool of descriptors may close it. 2: likewise, as a minor file (file/reopenable.h). */
  type Pooling = 0 | 1 | 2
  /** Sets the limit of the pool of descriptors. All handles of the real disk in a process have the same pool. */
  function limitOpenFiles(fs: FileSystem, limit: number): void
  /** Lane `disk`. `id` has 16 bytes. */
  function openTable(
    engine: Engine,
    path: string,
    number: number,
    id: Uint8Array,
    pooling?: Pooling
  ): Job<{ table: Table; pinnedBytes: number; properties: TableProperties }>
  /** A table without range tombstones, as the manifest describes it. */
  interface ListedTable
    extends Pick<TableProperties, 'entries' | 'values' | 'blocks' | 'sequenceFirst' | 'sequenceLast'>,
      Pick<TableProperties, 'dataBytes' | 'filterBytes' | 'fileBytes' | 'referredBytes' | 'keyFirst' | 'keyLast'> {
    readonly path: string
    readonly number: number
    readonly id: Uint8Array
    readonly pooling: Pooling
  }
  /**
   * Lane `read`. Makes tables that are loaded by their first read. It only looks at the size of each file, and opens
   * those that are not pooled. The result is undefined where that fails, or the size differs: `openTable` tells why.
   */
  function listTables(
    engine: Engine,
    request: { readonly tables: readonly ListedTable[] }
  ): Job<({ table: Table; pinnedBytes: number } | undefined)[]>
  /** How many views, scans and jobs use the table. */
  function tableUses(table: Table): number
  /**
   * The approximate size of the data blocks before the first entry at or after `key` (stored form). Unless it `waits`,
   * it gives a rougher estimate where the index needs the disk, and loads that part on the lane `read` for the next call.
   */
  function tableOffset(table: Table, key: Uint8Array, waits?: boolean): number
  /** Lane `read`. Samples this many blocks of these tables, or of all if none is named: see compaction/garbage_sample.h. */
  function sampleGarbage(
    engine: Engine,
    request: GarbageFacts & { readonly tables: readonly number[]; readonly blocks: number }
  ): Job<SampledGarbage[]>
  /** Lane `read`. The tables under range tombstones: see compaction/covered_tables.h. */
  function findCoveredTables(
    engine: Engine,
    request: GarbageFacts & { readonly seed: number }
  ): Job<{ table: number; isWhole: boolean; bytes: number }[]>
  /** The read work (table/reader.h) of each table above the last level since the last call. */
  function takeReadWork(engine: Engine): ReadWork[]
  /** An engine can have one alarm at a time. It does not keep the process alive. */
  function openReadAlarm(engine: Engine, onRing: () => void): ReadAlarm
  /** The alarm rings once, after about this much further read work. */
  function setReadAlarm(alarm: ReadAlarm, bytes: number): void
  /** Lane `read`. The times at which one, two, … eighths of the memtable have expired. */
  function sampleExpiries(engine: Engine, memtable: Memtable): Job<number[]>
  /** Lane `compact`, or `read` if it is urgent. Reads the whole table, or a stretch of it (core/table/verify.h). */
  function verifyTable(table: Table, isUrgent?: boolean, from?: number, to?: number): Job<void>
  /**
   * Sets the memtables and tables that reads and writes use. `frozen` and level 0 are sorted from newest to oldest.
   * The value files are a further level. With a new `memtable`, blocks until all earlier writeJobs have ended.
   * `kept` has two numbers for each level: how many tables of the engine's present view precede and follow the given ones.
   */
  function setView(
    engine: Engine,
    memtable: Memtable,
    frozen: readonly Memtable[],
    levels: readonly (readonly Table[])[],
    kept?: readonly number[]
  ): void
  /** Gives a read-only engine the log and the visible sequence of another one. */
  function adoptWal(engine: Engine, other: Engine): void
  /** Returns an engine, only for reads, that keeps showing the present view and visible sequence of `engine`. */
  function holdView(engine: Engine): Engine
  /** The first value under a prefix, as a string if it is ASCII. -1: there is none. -2: it needs a scan. */
  function firstValue(
    engine: Engine,
    space: number,
    prefix: string | Uint8Array,
    nowMs: number
  ): string | Buffer | -1 | -2
  /**
   * Reads up to 256 entries of the space `index` without waiting for the disk, and looks their values up as keys of `space`.
   * Returns twice the number of entries, plus 1 if the range has ended. `keys`, `primaries` and `sizes` are filled as by
   * `scanPage`. The values that were found follow each other in `values`. `answers` has for each entry twice the size of its
   * value, plus 1 if that is ASCII; -1 if it was not read: it is missing, a head, too long, damaged, or needs the disk.
   */
  function indexPage(
    engine: Engine,
    index: number,
    space: number,
    isReverse: boolean,
    start: Uint8Array | null,
    end: Uint8Array | null,
    sequence: number,
    nowMs: number,
    entriesMax: number,
    keys: Uint8Array,
    primaries: Uint8Array,
    sizes: Uint32Array,
    values: Uint8Array,
    valueBytesMax: number,
    answers: Int32Array
  ): number

  // ── write-ahead log ────────────────────────────────────────────────────────────────────────────────────────
  type LogPosition = structures.LogPosition
  type LogState = structures.LogState
  /**
   * Gives the engine an empty log that continues after `state`. It needs a segment (activateSegment) before the first
   * write. Allowed once. All sequences up to `state.sequence` become visible.
   */
  function openWal(engine: Engine, state: LogState, membership: Uint8Array): void
  /**
   * `firstIndex`: the index of the first entry in the log, or `index + 1` if it is empty. `needsSync`: some records are
   * not synced yet.
   */
  function walState(engine: Engine): LogState & { firstIndex: number; needsSync: boolean; isPoisoned?: true }
  /** The newest sequence that reads can see. */
  function visibleSequence(engine: Engine): number
  /** The last cluster membership in the log, and the index of its entry. */
  function walMembership(engine: Engine): { index: number; bytes: Buffer }
  /**
   * Drops all entries after a snapshot has replaced the database. The log continues after `position` in the segment
   * that activateSegment sets next.
   */
  function resetWal(engine: Engine, position: LogPosition, membership: Uint8Array): void
  /**
   * Appends batches to the log as one record, applies them to the memtable and makes them visible, synchronously.
   * `frame` has `frameStartBytes` of free room, `payloadBytes` of batches (wal/format.h), and `frameEndBytes` of free
   * room; the room is overwritten. Batches that are invalid, or do not have `operations` operations in total, throw
   * before anything is logged. Returns the size of the memtable. After an error nothing is visible; wal/wal.h says which
   * errors stop the log for good. NO_SPACE: activate another segment and write again. Blocks until all earlier
   * writeJobs have ended.
   */
  function write(engine: Engine, frame: Uint8Array, payloadBytes: number, operations: number, timeMs: number): number
  /**
   * Lane `write`. Does the same as `write`; all operations become visible together. `frame` must not be changed or
   * detached until the job has ended.
   */
  function writeJob(
    engine: Engine,
    frame: Uint8Array,
    payloadBytes: number,
    operations: number,
    timeMs: number
  ): Job<number>
  /** Blocks until all writeJobs have ended. Synchronous reads of recent writes need that. */
  function waitForWrites(engine: Engine): void
  /**
   * Appends a record without applying it. `kind` is a RecordKind of wal/format.h. `index` 0: the next index; an index
   * that the log already has replaces that entry and all later ones. `firstSequence` 0 or undefined: the next sequence;
   * otherwise the sequence that the entry has in the log of another member. kHardState (payload: term, vote and commit,
   * 8 bytes each) and kSyncMark ignore term, index, timeMs, operations and firstSequence.
   */
  function appendRecord(
    engine: Engine,
    kind: number,
    term: number,
    index: number,
    timeMs: number,
    operations: number,
    frame: Uint8Array,
    payloadBytes: number,
    firstSequence?: number
  ): void
  /** Whether the batches put the head of a collection. */
  function holdsHeads(payload: Uint8Array): boolean
  /**
   * Applies the entries with indexes `from` to `to`, and makes them visible. Returns the size of the memtable. For a
   * single entry, `payload` saves reading it back from the log. It may be a part of the entry, with `before` operations in
   * the earlier parts and `after` in the later ones. All parts become visible with the last one. If a read of the log
   * fails with an I/O error, the entries before it are visible, and a further call may apply the others.
   */
  function applyRecords(
    engine: Engine,
    from: number,
    to: number,
    payload?: Uint8Array,
    before?: number,
    after?: number
  ): number
  /**
   * Syncs the log. The outcome is the index of the last synced entry. Uses the kernel's queue (direct_syncs.h) where
   * that is possible, and lane `sync` otherwise, or if `queued` is false.
   */
  function syncJob(engine: Engine, queued?: boolean): Job<number>
  /** Syncs the log on this thread, after the syncs that are running. */
  function syncNow(engine: Engine): void
  /**
   * Sets whether new records may wait in memory for the next sync. Returns the setting that is in force. If it is not
   * the requested one, a sync or a long write is in progress: call again after it.
   */
  function holdWrites(engine: Engine, on: boolean): boolean
  /** Blocks the thread until a sync in the kernel's queue ends, but for at most `us` microseconds (up to 1,000). */
  function pauseForSync(us: number): void
  /**
   * The records of the entries from index `from` on, as they are stored in the file: at least one, and otherwise at
   * most `bytesMax`. NOT_FOUND: the log does not have the entry `from`.
   */
  function readRecords(engine: Engine, from: number, bytesMax: number): Buffer
  /** The term of an entry in the log, or of the entry before the first one. NOT_FOUND: any other index. */
  function recordTerm(engine: Engine, index: number): number
  function truncateAfter(engine: Engine, index: number): void
  /**
   * Drops the segments that only have entries up to `index`, which must be in tables already. Returns the paths of
   * their files, which the caller removes or reuses.
   */
  function dropSegments(engine: Engine, index: number): string[]

  type ReplayRequest = recovery.ReplayRequest
  type ReplayResult = recovery.ReplayResult
  /**
   * Lane `read`. Reads the log of an earlier process, and applies the entries above `flushedIndex` to `memtable`.
   * The engine gets this log when the outcome is delivered. The old segments stay part of it until dropSegments. It
   * can be appended to after restartJob or resumeWal.
   */
  function replayJob(engine: Engine, request: ReplayRequest): Job<ReplayResult>
  /**
   * Lane `disk`. Continues a replayed log in a new segment. Entries that may not have been on disk are copied there and
   * synced. The result has the replaced segments, whose files must be removed, not reused. REQUIRES: nothing else uses
   * the engine meanwhile.
   */
  function restartJob(engine: Engine, request: RestartRequest): Job<string[]>
  /** Lane `disk`. Returns a text with one line for each record. */
  function describeSegment(executor: Executor, fs: FileSystem, path: string): Job<string>

  // ── reads ──────────────────────────────────────────────────────────────────────────────────────────────────
  /** The negative results of reads. */
  enum Answer {
    Missing = -1,
    WouldBlock = -2,
    NeedsTime = -3,
    /** The entry is the head of a collection. Only `getEntry` and scans read its value. */
    Typed = -4
  }
  enum Tier {
    CacheOnly = 0,
    NoWait = 1,
    MayBlock = 2
  }
  type Lookup = [engine: Engine, space: number, key: string | Uint8Array, sequence: number, nowMs: number, tier: number]
  /**
   * Copies the value to `slab` at `offset`, and returns its length. Other results: an Answer, or -16 - length if the
   * value does not fit. NeedsTime: the entry expires, and nowMs was 0; repeat the call with the current time.
   * `sequence` is the newest sequence that the read may see; -1: all. String keys are encoded as UTF-8. A key with a
   * lone surrogate throws INVALID_ARGUMENT, a key of more than 65,535 bytes TOO_LARGE.
   */
  function get(...args: [...Lookup, slab: Uint8Array, offset: number]): number
  /** As `get`, but returns a value of more than 4 KiB and at most 256 KiB as a Buffer with memory of its own. */
  function getBytes(...args: [...Lookup, slab: Uint8Array, offset: number]): Buffer | number
  /** Returns the value, decoded from UTF-8, or an Answer. */
  function getText(...args: Lookup): string | number
  /** Returns 1 if the key exists, or an Answer. */
  function has(...args: Lookup): number
  /**
   * Lane `lookup`, on which the jobs of a turn read from the disk together. `nowMs` must be the current time. The outcome
   * is the value, Answer.Typed, or undefined if the key does not exist.
   */
  function getJob(
    engine: Engine,
    space: number,
    key: string | Uint8Array,
    sequence: number,
    nowMs: number
  ): Job<Buffer | number | undefined>
  /**
   * Like `get`. If the key exists, it also sets facts[0] to the entry's sequence, facts[1] to its expiresAt (0:
   * never) and facts[2] to 1 for a head and 0 otherwise, even if the value does not fit. With an empty slab only the
   * length of the value is returned.
   */
  function getEntry(...args: [...Lookup, facts: Float64Array, slab: Uint8Array, offset: number]): number
  /** Lane `lookup`. `nowMs` must be the current time. The outcome has a `value` only if `wantsValue`. */
  function getEntryJob(
    engine: Engine,
    space: number,
    key: string | Uint8Array,
    sequence: number,
    nowMs: number,
    wantsValue: boolean
  ): Job<{ value?: Buffer; sequence: number; expiresAt: number; isTyped?: true } | undefined>
  /** `getEntryJob` that also copies the value on the lane. Its buffer cannot be transferred to another thread. */
  function getLongEntryJob(...args: Parameters<typeof getEntryJob>): ReturnType<typeof getEntryJob>
  /**
   * Lane `lookup`. Brings the entries of the keys into the block cache, and those of their values in value files that fit
   * into `valueBytesMax` together. It ignores errors of reads. The outcome is what is left of `valueBytesMax`.
   */
  function cacheKeysJob(
    engine: Engine,
    space: number,
    keys: readonly (string | Uint8Array)[],
    sequence: number,
    nowMs: number,
    valueBytesMax: number
  ): Job<number>
  /**
   * Looks up the keys with numbers `from` to `count - 1`. `keys` has all keys one after another, `keySizes` their
   * sizes. Values are copied into the slabs in order. Each value is in one slab: the first one, from the current one
   * on, that has enough room. sizes[i] becomes the length of the value, an Answer, or -16 - length for a value over
   * `valueBytesMax`, which is not copied. Without slabs, sizes[i] is 0 for an existing key. Returns the number of the
   * first key for whose value no slab had room, or `count` if there is none. The result n is encoded as -n - 1 if a
   * copied value is not ASCII. The call also ends when the values over `valueBytesMax` have 1 MiB together. With `own`,
   * those of them that `getBytes` returns as Buffers become own[i]: strings with `asText`, or else Buffers. With `facts`,
   * heads are copied like other values, and each key that exists gets the three facts of `getEntry`. It needs room for
   * as many keys as `sizes`. No value then counts as ASCII.
   */
  function getMany(
    engine: Engine,
    space: number,
    keys: Uint8Array,
    keySizes: Uint32Array,
    from: number,
    count: number,
    sequence: number,
    nowMs: number,
    tier: number,
    slabs: readonly Uint8Array[],
    valueBytesMax: number,
    sizes: Int32Array,
    ...more: [] | [own: unknown[], asText: boolean] | [own: undefined, asText: false, facts: Float64Array]
  ): number

  type Read = [engine: Engine, space: number, sequence: number, nowMs: number, tier: number]
  type Spans = [source: Uint8Array, spans: Uint32Array, from: number, count: number]
  /**
   * Looks up keys that are parts of `source`: spans[2 i] and spans[2 i + 1] are the offset and length of key i. The
   * answers for the keys from number `from` on are written to `target` as the Redis protocol sends them: a value as
   * "$" length CR LF value CR LF, a missing key as `missing`. ends[i] is the offset where the answer for key `from + i`
   * ends. Stops at the first key that needs the disk, has a head, or whose answer does not fit. `nowMs` must be the
   * current time. Returns the number of the first key without an answer, or `count`.
   */
  function getRespEncoded(
    ...args: [...Read, ...Spans, target: Uint8Array, missing: Uint8Array, ends: Uint32Array]
  ): number
  /**
   * Writes puts into the frame of a batch, from offset `at` on. Each put has four numbers in `spans`: the offset and
   * length of its key in `source`, then those of its value. For each put the frame needs room for key and value, and 32
   * bytes more. Returns the offset where the puts end.
   */
  function encodePuts(frame: Uint8Array, at: number, space: number, ...spans: Spans): number
  /**
   * `flags`: 1 for reverse order, 2 to leave the block cache unchanged, 4 to include the heads of collections, to the
   * size of whose keys a page adds 2 ** 30. `start` is inclusive, `end` exclusive; both are user keys. null: the first
   * or last key of the space. The scan reads no further ahead than for `limit` entries. The head of a paged string
   * is included and marked also without flag 4, and is then alone in a page that has values.
   */
  function openScan(
    engine: Engine,
    space: number,
    flags: number,
    start: Uint8Array | null,
    end: Uint8Array | null,
    sequence: number,
    nowMs: number,
    limit?: number
  ): Scan
  /**
   * Reads the next entries. Keys are written to `keys` one after another, values to `slab` from `slabOffset` on.
   * sizes[2 i] and sizes[2 i + 1] are the sizes of key and value i, so `sizes` needs two elements for each of
   * `entriesMax`. With an empty `keys` or `slab`, keys or values are not copied. Returns the number of entries.
   * `info` gets five numbers: the total size of the keys, that of the values, flags (1: end of the scan, 2: all keys
   * are ASCII, 4: all values are ASCII, 8: the next entry needs the disk), and, if not even one entry fitted, the sizes
   * of its key and its value.
   * With `ownBytes` above 0, the values that `getBytes` returns as Buffers become the elements of `own`, and `info`
   * leaves them out. The page ends when their total size reaches `ownBytes`. A shorter value that does not fit into its
   * slab begins a new one, which is added to `slabs`, until these reach `ownBytes` or 64 KiB. `info` then describes only
   * the values of the last slab.
   */
  function scanPage(
    scan: Scan,
    tier: number,
    keys: Uint8Array,
    slab: Uint8Array,
    slabOffset: number,
    sizes: Uint32Array,
    entriesMax: number,
    info: Uint32Array,
    ownBytes?: number,
    own?: Buffer[],
    slabs?: Buffer[]
  ): number
  /**
   * Lane `read`. Reads one page and may wait for the disk. With 0 for `keysBytes` or `valuesBytes`, keys or values are
   * not copied. A first entry that is longer gets a page of its own size. No entries without flag 1 in `info` mean that
   * the scan has passed many deleted entries; call it again. The scan must not be used until the job has ended.
   */
  function scanPageJob(
    scan: Scan,
    keysBytes: number,
    valuesBytes: number,
    entriesMax: number
  ): Job<{ keys: Buffer; values: Buffer; sizes: Uint32Array; info: Uint32Array; entries: number }>
  /**
   * Skips up to `entriesMax` entries, and returns their number. facts[0] becomes their highest sequence (0: no
   * entries), facts[1] flags (1: end of the scan, 8: the next entry needs the disk). If it returns less than
   * `entriesMax` without a flag, it has passed many deleted entries; call it again. This keeps each call short.
   */
  function scanCount(scan: Scan, tier: number, entriesMax: number, facts: Float64Array): number
  /**
   * Lane `read`. Like `scanCount`, but waits for the disk, and ends only after `entriesMax` entries or at the end of
   * the scan.
   */
  function scanCountJob(scan: Scan, entriesMax: number): Job<{ entries: number; sequenceLast: number; done: boolean }>
  /**
   * Describes the entries that were counted since the last call. facts[0] becomes the number of those that expire,
   * facts[1] the first of their times (2 ** 64: none), and facts[2] the sum. Returns the stored key of the last entry as
   * latin1, which is valid if the last count has reached its `entriesMax`.
   */
  function takeCounted(scan: Scan, facts: Float64Array): string
  /**
   * Counts the visible entries from `start` to before `end`, so that a transaction can check whether a range has
   * changed. facts[0] becomes their number, at most `countMax + 1`, and facts[1] their highest sequence (0: no
   * entries). Returns 0, or WouldBlock if the answer needs the disk or takes too long for one call; `facts` are then
   * undefined, and checkRangeJob has to answer. With MayBlock it never returns WouldBlock. `nowMs` must be the current
   * time.
   */
  function checkRange(
    engine: Engine,
    space: number,
    start: Uint8Array | null,
    end: Uint8Array | null,
    sequence: number,
    nowMs: number,
    tier: number,
    countMax: number,
    facts: Float64Array,
    withHeads?: boolean
  ): number
  /** Lane `read`. Like `checkRange`, but may wait for the disk. */
  function checkRangeJob(
    engine: Engine,
    space: number,
    start: Uint8Array | null,
    end: Uint8Array | null,
    sequence: number,
    nowMs: number,
    countMax: number,
    withHeads?: boolean
  ): Job<{ entries: number; sequenceLast: number }>
  /**
   * Lane `read`. Lists the first visible entries of a range, heads too, without their values and without filling the
   * block cache. For each entry, `bytes` has its key and its head, if it has one; of a long head only the first 32 and
   * the last 96 bytes. `facts` has five doubles: the lengths of these two, the size of the value, the sequence, and the
   * time of expiry or 0.
   */
  function listEntries(
    engine: Engine,
    space: number,
    start: Uint8Array | null,
    end: Uint8Array | null,
    sequence: number,
    nowMs: number,
    entriesMax: number
  ): Job<{ bytes: Buffer; facts: Buffer; done: boolean }>
  /**
   * Lane `read`. Compares the next few megabytes of values with a vector, and returns the entries within `distanceMax`,
   * the nearest first. Each has a float in `distances`, and the start and end of its key in `spans`. `entries` counts
   * all that were compared, and `lastKey` is the last of those, unless the scan has ended.
   */
  function scanNearestJob(
    scan: Scan,
    metric: number,
    vector: Uint8Array,
    distanceMax: number
  ): Job<{ distances: Buffer; spans: Uint32Array; keys: Buffer; entries: number; lastKey?: Buffer }>
  /** Vectors are 32-bit floats. Metrics: 0 cosine, 1 squared L2, 2 inner product. NaN if the sizes differ. */
  function vectorDistance(metric: number, vector: Uint8Array, stored: Uint8Array): number
  function scanSeek(scan: Scan, key: Uint8Array): void
  /** Continues on the engine's current view. The scan keeps its sequence. */
  function scanRefresh(scan: Scan): void

  // ── flush and compaction, lanes `flush` and `compact` ──────────────────────────────────────────────────────
  type TableOptions = structures.TableOptions
  type OutputFile = structures.OutputFile
  type MergeFacts = structures.MergeFacts
  type JobResult = structures.JobResult
  function flushJob(engine: Engine, request: structures.FlushRequest): Job<JobResult>
  function compactJob(engine: Engine, request: structures.CompactionRequest): Job<JobResult>
  function valueGcJob(engine: Engine, request: structures.ValueGcRequest): Job<JobResult>

  // ── bulk loads (core/load/sorter.h) ─────────────────────────────────────────────────────────────────────────
  type SorterSizes = structures.SorterSizes
  function createSorter(engine: Engine, path: string): Sorter
  /** Lane `flush`. The batches of the payload must stay unchanged until the job has ended. */
  function sortRun(engine: Engine, sorter: Sorter, payload: Uint8Array): Job<SorterSizes>
  /** Lane `read`. The result is the number of partitions. */
  function divideRuns(engine: Engine, sorter: Sorter, partitionBytes: number): Job<number>
  /** Lane `read`. The result is a payload with one batch. */
  function readRunBlock(engine: Engine, sorter: Sorter, block: number): Job<Buffer>
  function loadJob(engine: Engine, request: structures.LoadRequest): Job<JobResult>

  // ── salvage of damaged files, lane `compact` ────────────────────────────────────────────────────────────────
  /** Lane `disk`. Reads the identity from a table's header or footer. */
  function identifyTable(executor: Executor, fs: FileSystem, path: string): Job<Buffer>
  type LostSpan = recovery.LostSpan
  type TableSalvage = recovery.TableSalvage
  /**
   * Copies the entries of all undamaged blocks to `output`. null or undefined: writes nothing, and only reports the
   * damage.
   */
  function salvageTable(executor: Executor, fs: FileSystem, request: structures.TableSalvageRequest): Job<TableSalvage>
  type RestartRequest = recovery.RestartRequest
  type LostRecords = recovery.LostRecords
  type WalSalvage = recovery.WalSalvage
  /** Applies every readable record of a damaged log to `memtable`, where replayJob would fail; see salvage/wal.h. */
  function salvageWal(
    engine: Engine,
    request: {
      segments: readonly { path: string; number: number }[]
      /** 0: not known; only `flushedSequence` is. */
      flushedIndex: number
      flushedTerm: number
      flushedSequence: number
      flushedTimeMs: number
      syncedIndex: number
      /**
       * False: the manifest that says how far the log was synced is missing or damaged. Unless the log ends with a sync
       * mark, more records may then be missing at its end.
       */
      isEndKnown: boolean
      lastIndex?: number
      fromStart: boolean
      memtable: Memtable
    }
  ): Job<WalSalvage>

  // ── connections ────────────────────────────────────────────────────────────────────────────────────────────
  // See native/net/reactor.h. Functions for a connection that is closed or unknown do nothing, and return 0 or ''.
  /**
   * Calls `callback` when takeEvents has events. Keeps the process alive from `listen` until `release`, which closes
   * all connections. UNSUPPORTED: the system has no epoll.
   */
  function openReactor(callback: () => void): Reactor
  function descriptorOf(reactor: Reactor): number
  /** Whether the reactor with this descriptor has events. Any thread may ask. */
  function hasEvents(descriptor: number): boolean
  /**
   * `address` is numeric, or the absolute path of a Unix socket. Port 0: the system chooses one. Returns "address port"
   * of the listening socket.
   */
  function listen(reactor: Reactor, address: string, port: number, backlog: number): string
  function stopListening(reactor: Reactor): void
  /**
   * Receives data into `buffer` from offset `from` on, and fills `events`: the number of events, the number of received
   * bytes, and 1 if there may be more; then three numbers for each event: connection, kind, detail.
   * Kinds: 1 accepted; 2 data (detail: its length); 3 the client has closed its sending side; 4 all bytes are sent;
   * 5 the connection is gone (detail: errno or 0); 6 a client could not be accepted (detail: errno); 7 the client of
   * a lent connection has hung up.
   * Without 16 KiB of room in `buffer` nothing is received.
   */
  function takeEvents(reactor: Reactor, buffer: Uint8Array, from: number, events: Int32Array): void
  function writeConnection(reactor: Reactor, connection: number, bytes: Uint8Array): number
  /**
   * Writes to many connections at once. `parts` has two numbers for each of `count` connections: its number, and the
   * offset in `bytes` where its part ends. The offset is replaced by the number of bytes that the connection keeps
   * because the kernel has refused them.
   */
  function writeParts(reactor: Reactor, bytes: Uint8Array, parts: Uint32Array, count: number): void
  function waitingBytes(reactor: Reactor, connection: number): number
  function setReading(reactor: Reactor, connection: number, on: boolean): void
  /** TCP keepalive after at most 32 767 seconds of silence; 0 turns it off. */
  function setKeepAlive(reactor: Reactor, connection: number, seconds: number): void
  /** Short writes wait in the kernel until `finishConnection`. */
  function corkConnection(reactor: Reactor, connection: number): void
  /** Returns the number of refused bytes, as `writeConnection` does. */
  function finishConnection(reactor: Reactor, connection: number): number
  /**
   * Leaves receiving and sending to another thread. Returns the descriptor, which stays open until `closeConnection`, or
   * -1 if the connection has failed or still has bytes to send.
   */
  function lendConnection(reactor: Reactor, connection: number): number
  /** Returns a connection on a descriptor of `lendConnection`. Closing it leaves the descriptor open. */
  function borrowConnection(reactor: Reactor, descriptor: number): number
  /** A further descriptor of the socket, which the caller has to close. */
  function duplicateSocket(descriptor: number): number
  function closeConnection(reactor: Reactor, connection: number): void
  function addressesOf(reactor: Reactor, connection: number): string
}
export = native
