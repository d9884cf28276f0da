// The functions for the files of the write-ahead log. core/wal/segment.h describes them.

import './index.cjs'

declare module './index.cjs' {
  /**
   * Lane `disk`. Creates a segment file, which must not exist, reserves its space and syncs it, but not its directory.
   * Writes reserve more in doubling steps, up to `reserveBytesMax`.
   */
  function createSegment(engine: Engine, path: string, reserveBytes: number, reserveBytesMax?: number): Job<Segment>
  /** Lane `disk`. Reuses an old segment file, which already has its new name, and grows it to `reserveBytes`. */
  function recycleSegment(engine: Engine, path: string, reserveBytes: number, reserveBytesMax?: number): Job<Segment>
  /**
   * Writes the segment's header, with the position, hard state and membership of the log. Later records go to this
   * segment. `id` has 16 bytes. `life` has 8 random bytes, not all zero; it distinguishes the uses of a recycled file.
   * NO_SPACE: the log is unchanged, but the segment cannot be used any more.
   */
  function activateSegment(engine: Engine, segment: Segment, number: number, id: Uint8Array, life: Uint8Array): void
  /** Makes the last segment of a replayed log the active one. Waits for no sync. REQUIRES: `canResume`. */
  function resumeWal(engine: Engine, reserveBytesMax: number): void
  /** The size of the header and the records; 0 before activateSegment. */
  function segmentBytes(segment: Segment): number
  /** The headers and records of all segments and of the last one, and the last one with its reserved space. */
  function walSizes(engine: Engine): { usedBytes: number; activeUsedBytes: number; activeBytes: number }
  /** Lane `disk`. Frees the reserved space of the active segment but for `spareBytes`, unless writes are held. */
  function trimWal(engine: Engine, spareBytes: number): Job<void>
  /** Closes the files of the log until their next use. Returns false if some records are held or not on disk. */
  function closeWalFiles(engine: Engine): boolean

  /** core/archive/packed_records.h specifies the body and its contents. */
  interface PackedRecords {
    /** `roomBytes` of zeros, and the body. */
    bytes: Buffer
    bodyCrc: number
    contentsCrc: number
    contentsBytes: number
    firstTimeMs: number
    last: LogPosition
  }
  /** Lane `read`. Packs entries for an archive. The one with which the contents reach `bytesMax` is the last. */
  function packRecords(
    engine: Engine,
    firstIndex: number,
    lastIndex: number,
    bytesMax: number,
    roomBytes: number
  ): Job<PackedRecords>
  /** The position after which records are applied. Without a memtable they are only checked. */
  interface UnpackRequest extends LogPosition {
    bodyCrc: number
    sequenceMax: number
    timeMsMax: number
    memtable?: Memtable | undefined
    wantsContents?: boolean
  }
  interface UnpackedRecords {
    last: LogPosition
    /** The next record exceeds `sequenceMax` or `timeMsMax`. */
    isAtLimit: boolean
    /** With `wantsContents`: the decompressed contents of the blocks that were read, if there are any. */
    contents?: Buffer
  }
  /** Lane `write`. Until the job has ended, nothing else may change the body or the memtable. */
  function unpackRecords(executor: Executor, body: Uint8Array, request: UnpackRequest): Job<UnpackedRecords>
  /** Lane `read`. The digest of all pieces together. Until the job has ended, nothing may change them. */
  function md5(executor: Executor, pieces: readonly Uint8Array[]): Job<Buffer>
}
