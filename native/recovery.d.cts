// The requests and results of replay and salvage, whose functions are in index.d.cts.

import native = require('./index.cjs')

declare namespace recovery {
  interface ReplayRequest {
    /**
     * Sorted by `number`, which comes from the file name. `endOffset`: where the segment ends according to the
     * manifest.
     */
    segments: readonly { path: string; number: number; id?: Uint8Array; endOffset?: number }[]
    flushedIndex: number
    flushedTerm: number
    flushedSequence: number
    flushedTimeMs: number
    /** According to the manifest, all entries up to this index are on disk. */
    syncedIndex: number
    /** Entries above this index are read, but not applied. undefined: all are applied. */
    applyTo?: number
    /** Also applies no entries above the commit index of the log's hard state. */
    onlyCommitted?: boolean
    memtable: native.Memtable
    /** No other process appends to the log, and this one will continue it. */
    isOwner?: boolean
  }
  /** The segment for new records, and its identity. */
  interface RestartRequest extends SegmentMerging {
    segment: native.Segment
    number: number
    id: Uint8Array
    life: Uint8Array
    flushedIndex: number
  }
  /** See SegmentMerging in wal/wal.h. */
  interface SegmentMerging {
    shortBytes?: number
    mergedBytesMax?: number
    droppableIndex?: number
    copiesAll?: boolean
  }
  interface ReplayResult extends native.LogState {
    firstIndex: number
    appliedIndex: number
    records: number
    operations: number
    bytes: number
    membership: Buffer
    membershipIndex: number
    /** Segments of the request that are not part of the resulting log. Their files must be removed, not reused. */
    unused: string[]
    /** Only with `isOwner`: the log is as closing has left it, so resumeWal may continue it. */
    canResume: boolean
    cut: { file: string; offset: number; reason: string } | null
  }
  interface LostSpan {
    offset: number
    bytes: number
    /**
     * Keys from `first` to `last` (inclusive, stored form) may be missing, or may have an older value. null: not known.
     */
    first: Buffer | null
    last: Buffer | null
    /** Range tombstones were lost, so entries that they had deleted may reappear. */
    isRanges: boolean
  }
  interface TableSalvage {
    /** The properties of the output; null if nothing was written. */
    properties: native.TableProperties | null
    entries: number
    rangeTombstones: number
    blocks: number
    sequenceLast: number
    /** null: the number is not known. */
    entriesLost: number | null
    lost: LostSpan[]
  }
  interface LostRecords {
    file: string
    offset: number
    sequenceFirst: number
    /** 0: not known; everything up to the end of the log may be lost. */
    sequenceLast: number
  }
  interface WalSalvage extends native.LogPosition {
    records: number
    operations: number
    lost: LostRecords[]
  }
}
export = recovery
