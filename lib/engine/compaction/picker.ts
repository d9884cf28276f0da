// Picker: the interface that chooses the next compaction. Implementations are pure: the same arguments give the same
// result.

import { bytesOf, liveBytesOf, type TableFile, type Version, valueLevel } from '../tree/version.ts'

export interface Compaction {
  readonly reason:
    | 'level0'
    | 'size'
    | 'runs'
    | 'range'
    | 'manual'
    | 'kept'
    | 'expired'
    | 'tombstones'
    | 'garbage'
    | 'values'
    | 'small'
  readonly inputs: readonly { readonly level: number; readonly tables: readonly TableFile[] }[]
  readonly outputLevel: number
  /** The tables only move to another level. This needs an edit, but no merge. */
  readonly isMove: boolean
  /** Size at which the next output table is started, if it differs from the usual one. */
  readonly outputBytesMax?: number
  /** The keys after which outputs should end. Default: the last keys of the tables on the next level. */
  readonly cutAfter?: Buffer[]
  /** The size from which an output ends at such a key. Default: half of its full size. */
  readonly cutBytesMin?: number
  /** Writers will soon wait for it, so it is not slowed down for them. */
  readonly isUrgent?: boolean
}

export interface PickerOptions {
  readonly memtableBytes: number
  readonly tableBytes: number
  /** The memory budget, of which the writer of a file may take about an eighth. Default: no limit. */
  readonly memoryBytes?: number
  /** A table below level 0 is merged only with the next level, which needs the least room. */
  readonly mergesSingly?: true
}

/** The limits at which a merge starts its next output table. */
export interface OutputLimits {
  readonly bytes: number
  readonly entries: number
}

export interface Picker {
  /**
   * Returns the most urgent compaction; undefined if none is due. `oldestSnapshot`: entries that are visible only to
   * snapshots before this sequence are garbage. `spaceBytes`: the expected output must fit into this space.
   * `tieredBytes`: the result of `tieredLimit` if the levels are to be tiered. That needs `busy` to be empty.
   */
  pick(
    version: Version,
    busy: ReadonlySet<number>,
    timeMs: number,
    oldestSnapshot: number,
    spaceBytes?: number,
    tieredBytes?: number
  ): Compaction | undefined
  /** What the levels above the last one may hold under steady writes; 0 if they should not be tiered. */
  tieredLimit(version: Version, spaceBytes: number): number
  /** Whether the levels hold far more than they would without tiering. */
  isTiered(version: Version): boolean
  /** Returns a compaction that removes garbage and is only worthwhile while the database is idle. */
  reclaim(
    version: Version,
    busy: ReadonlySet<number>,
    timeMs: number,
    oldestSnapshot: number,
    spaceBytes?: number,
    isDiskFull?: boolean
  ): Compaction | undefined
  /** When `reclaim` may find more garbage after `timeMs` because entries expire; Infinity if never. */
  nextReclaimMs(version: Version, timeMs: number): number
  /**
   * Returns a compaction that moves tables towards the last level. Returns undefined if all tables are on the last
   * level, or if there is not enough disk space.
   */
  deepen(version: Version, busy: ReadonlySet<number>, spaceBytes: number): Compaction | undefined
  /** Returns a compaction that joins small files of a large database, and reads at most `bytesMax`. */
  join(version: Version, busy: ReadonlySet<number>, spaceBytes: number, bytesMax: number): Compaction | undefined
  outputLimitsOf(compaction: Compaction, version: Version, spaceBytes: number): OutputLimits
}

/**
 * Estimates the size of the output. Each tombstone is assumed to remove one entry, and a range tombstone everything.
 */
export function outputBytesOf({ inputs, isMove, outputLevel }: Compaction): number {
  const tables = inputs.flatMap((input) => input.tables)
  if (outputLevel === valueLevel) return tables.reduce((sum, file) => sum + liveBytesOf(file), 0)
  if (isMove || tables.some(({ rangeTombstones }) => rangeTombstones > 0)) return 0
  const entries = tables.reduce((sum, table) => sum + table.entries, 0)
  const tombstones = tables.reduce((sum, table) => sum + table.tombstones, 0)
  return bytesOf(tables) * Math.max(0, 1 - (2 * tombstones) / Math.max(1, entries))
}
