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
  /** The tables are only removed, because range tombstones hide all their entries. */
  readonly isDrop?: true
  /** The merge also drops what other tables show to be garbage (native/core/compaction/jobs.h). */
  readonly seesSurroundings?: true
  /** Size at which the next output table is started, if it differs from the usual one. */
  readonly outputBytesMax?: number
  /** The keys after which outputs should end. Default: the last keys of the tables on the next level. */
  readonly cutAfter?: Buffer[]
  /** The size from which an output ends at such a key. Default: half of its full size. */
  readonly cutBytesMin?: number
  /** Each of those keys ends an output, however small it is. */
  readonly cutsAlways?: true
  /** No level demands it, so it yields to reads from the disk. */
  readonly isOptional?: true
  /** It pays only by what it saves reads, so `close` does not wait for it. */
  readonly isForReads?: boolean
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

/** How large a merge may be. */
export interface Room {
  /** The free disk space, into which its output has to fit. */
  readonly spaceBytes: number
  /** A merge that reads more is divided if that is possible (parts.ts). */
  readonly partBytes?: number | undefined
}

export interface Tiering {
  /** The result of `Picker.tieredLimit`. */
  readonly limitBytes: number
  /** The number of tables with which level 0 becomes a run. Default: the one that suits steady writes. */
  readonly runTables?: number
}

/** The functions that take a `room` return the first part of a larger merge, or undefined if no part fits. */
export interface Picker {
  /** Returns the most urgent compaction; undefined if none is due. `tiering` applies only if `busy` is empty. */
  pick(version: Version, busy: ReadonlySet<number>, room?: Room, tiering?: Tiering): Compaction | undefined
  /** What the levels above the last one may hold under steady writes; 0 if they should not be tiered. */
  tieredLimit(version: Version, spaceBytes: number): number
  /** Whether the levels hold far more than they would without tiering. */
  isTiered(version: Version): boolean
  /** Returns the compaction of level 0, even if it is not due. Under tiering it makes a run. */
  mergeLevel0(version: Version, busy: ReadonlySet<number>, room: Room, isTiered?: boolean): Compaction | undefined
  /** Returns a compaction that takes one of the tables towards the last level. Default: any table of that level. */
  mergeDown(
    version: Version,
    busy: ReadonlySet<number>,
    room: Room,
    level: number,
    tables?: readonly TableFile[]
  ): Compaction | undefined
  /** Returns a value GC if the value files hold more than `garbage`, as a share of the rest of the database. */
  collect(version: Version, busy: ReadonlySet<number>, garbage: number, spaceBytes: number): Compaction | undefined
  /** Returns a compaction that joins small files of a large database, and reads at most `bytesMax`. */
  join(version: Version, busy: ReadonlySet<number>, spaceBytes: number, bytesMax: number): Compaction | undefined
  outputLimitsOf(compaction: Compaction, version: Version, spaceBytes: number): OutputLimits
}

/** The size of the output if a merge drops nothing. */
export function neededBytesOf({ inputs, isMove, isDrop, outputLevel }: Compaction): number {
  const tables = inputs.flatMap((input) => input.tables)
  if (outputLevel === valueLevel) return tables.reduce((sum, file) => sum + liveBytesOf(file), 0)
  return isMove || isDrop ? 0 : bytesOf(tables)
}
