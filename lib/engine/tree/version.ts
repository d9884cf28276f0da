// Version: the immutable set of tables on each level. VersionEdit: the difference between two versions.
//
// Tables of level 0 may overlap and are sorted from newest to oldest. On deeper levels they are disjoint and sorted by
// key. After the last level, `levels` has the value files (native/core/table/value_files.h), sorted by their sequences.
// They have the format of tables, so code that copies, verifies or removes files need not tell them apart.

import type native from '#native'
import { assert } from '../../base/assert.ts'
import { type DataFormat, laterFormat } from '../../base/data-format.ts'
import { features, firstFormat } from '../../base/features.ts'
import type { ResumePoint } from '../../base/resume-token.ts'
import { limits } from '../../options/options.ts'
import { changedOptions, type StoredOptions } from '../../options/stored-options.ts'

export interface TableFile {
  readonly number: number
  readonly id: Uint8Array
  readonly fileBytes: number
  /** In stored form, which begins with the id of the space. */
  readonly keyFirst: Buffer
  readonly keyLast: Buffer
  /** `keyLast` is the exclusive end of a range tombstone, so the table does not contain that key. */
  readonly boundIsRangeEnd: boolean
  readonly entries: number
  readonly tombstones: number
  readonly rangeTombstones: number
  readonly expiring: number
  readonly expiresFirstMs: number
  readonly expiresLastMs: number
  /**
   * The times at which one, two, … of `expiryParts` equal parts of the table and its large values have expired. Missing
   * if nothing expires, and in tables of a repair or of versions up to 0.4.0. Those versions keep it, but do not use it.
   */
  readonly expiryPartsMs?: readonly number[]
  readonly sequenceFirst: number
  readonly sequenceLast: number
  readonly snapshotSequenceLast: number
  /** With these three, `open` need not read the table. Versions up to 0.5.0 keep them, but do not write them. */
  readonly blocks?: number
  readonly dataBytes?: number
  readonly filterBytes?: number
  /** Missing if the table has none. Versions that know only format 1 cannot read them. */
  readonly compressedBlocks?: number
  /** Only with compressed blocks: about the size of the entries without compression. */
  readonly plainBytes?: number
  /** The uncompressed size of the values in value files that the table refers to. Missing if there are none. */
  readonly referredBytes?: number
  /** The number of heads of collections, which need format 3. Missing if there are none. */
  readonly heads?: number
  /** Only in a value file: the stored size of its values. */
  readonly valueBytes?: number
  /** The part of `valueBytes` that no table refers to. Missing if there is none. */
  readonly garbageBytes?: number
}

/** `kParts` of native/core/table/expiry_sample.h. */
export const expiryParts = 8

export type Levels = readonly (readonly TableFile[])[]

export interface FlushedState {
  readonly index: number
  readonly term: number
  readonly timeMs: number
  readonly sequence: number
  /**
   * Only in a cluster member: the members of the group at this position, as JSON in the format of the consensus code.
   */
  readonly membership?: unknown
}

/** Identifies the cluster member that a directory belongs to. */
export interface MemberIdentity {
  readonly clusterId: string
  readonly memberId: number
  /**
   * The last index that the log had before the database joined the group. The group treats everything up to it as a
   * snapshot.
   */
  readonly sinceIndex: number
}

/** A lineage up to its `last` restored sequence. `next` is the sequence of the same state in the lineage after it. */
export interface Ancestor extends Pick<Lineage, 'line' | 'sessions'> {
  readonly last: number
  readonly next: number
}

/** The history that the data belongs to: see lineage.ts. */
export interface Lineage {
  readonly line: string
  /** The latest sessions that have written, oldest first, each with the last sequence before it. */
  readonly sessions: readonly (readonly [id: string, after: number])[]
  /** In a copy: the position at which it left the original, and the sequence of the same state in this lineage. */
  readonly fork?: { readonly origin: ResumePoint; readonly sequence: number; readonly seal?: number }
  /**
   * In a copy that `restoreIfMissing` has made: the number of the log object that has fenced the archive. The new
   * lineage keeps it in `fork`.
   */
  readonly seal?: number
  /** After `restoreIfMissing`: the earlier lineages whose records the log may have, the oldest first. */
  readonly ancestors?: readonly Ancestor[] | undefined
  /** If the data has been in a cluster: the lineages that it has come from, the newest first. */
  readonly origins?: readonly string[]
  /** Why the next open for writing begins a new lineage. */
  readonly ended?: 'copied' | 'repaired'
}

export interface VersionEdit {
  readonly add: readonly { readonly level: number; readonly table: TableFile }[]
  readonly remove: readonly { readonly level: number; readonly number: number }[]
  /** The bytes to add to `garbageBytes`, by the numbers of value files. */
  readonly garbage?: Readonly<Record<number, number>>
  readonly flushed?: FlushedState
  /** The entries of the log up to this index are on disk. If one of them is missing, the log is damaged, not torn. */
  readonly syncedIndex?: number
  readonly nextNumber?: number
  readonly member?: MemberIdentity
  /** The options that change. */
  readonly options?: StoredOptions | undefined
  readonly lineage?: Lineage | undefined
  readonly dataFormat?: DataFormat | undefined
}

export interface Version {
  readonly levels: Levels
  readonly flushed: FlushedState
  readonly syncedIndex: number
  readonly member?: MemberIdentity
  readonly options?: StoredOptions | undefined
  readonly lineage?: Lineage | undefined
  /** Missing means 1. */
  readonly dataFormat?: DataFormat | undefined
}

export const valueLevel: number = limits.levels

export const keyLevelsOf = ({ levels }: Version): Levels => levels.slice(0, valueLevel)
export const valueFilesOf = ({ levels }: Version): readonly TableFile[] => levels[valueLevel] ?? []
export const isValueFile = (file: TableFile): boolean => file.valueBytes !== undefined
export const hasHeads = (file: TableFile): boolean => file.heads !== undefined
export const liveBytesOf = ({ valueBytes = 0, garbageBytes = 0 }: TableFile): number =>
  Math.max(0, valueBytes - garbageBytes)

export const emptyVersion: Version = {
  levels: Array.from({ length: valueLevel + 1 }, () => []),
  flushed: { index: 0, term: 0, timeMs: 0, sequence: 0 },
  syncedIndex: 0
}

const entryOverheadBytes = 12

export function tableFileOf(number: number, id: Uint8Array, properties: native.TableProperties): TableFile {
  const { fileBytes, keyFirst, keyLast, boundIsRangeEnd, entries, tombstones, rangeTombstones, expiring } = properties
  const { expiresFirstMs, expiresLastMs, sequenceFirst, sequenceLast, snapshotSequenceLast, compressedBlocks } =
    properties
  const plainBytes = properties.keyBytes + properties.valueBytes + entryOverheadBytes * entries
  return {
    number,
    id,
    fileBytes,
    keyFirst,
    keyLast,
    boundIsRangeEnd,
    entries,
    tombstones,
    rangeTombstones,
    expiring,
    expiresFirstMs,
    expiresLastMs,
    sequenceFirst,
    sequenceLast,
    snapshotSequenceLast,
    blocks: properties.blocks,
    dataBytes: properties.dataBytes,
    filterBytes: properties.filterBytes,
    ...(compressedBlocks > 0 ? { compressedBlocks, plainBytes } : {}),
    ...(properties.referredBytes > 0 ? { referredBytes: properties.referredBytes } : {}),
    ...(properties.heads > 0 ? { heads: properties.heads } : {}),
    ...(properties.values > 0 ? { valueBytes: properties.dataBytes } : {})
  }
}

export function applyEdit(version: Version, edit: VersionEdit): Version {
  const levels = version.levels.map((tables) => [...tables])
  for (const { level, number } of edit.remove) {
    const tables = levels[level]
    const at = tables?.findIndex((table) => table.number === number) ?? -1
    assert(tables !== undefined && at >= 0, `edit removes table ${number}, which level ${level} does not hold`)
    tables.splice(at, 1)
  }
  for (const { level, table } of edit.add) levels[level]?.push(table)
  levels[0]?.sort((a, b) => b.sequenceLast - a.sequenceLast || b.number - a.number)
  for (const tables of levels.slice(1, valueLevel)) checkDisjoint(tables.sort((a, b) => a.keyFirst.compare(b.keyFirst)))
  levels[valueLevel] = (levels[valueLevel] ?? [])
    .map((file) => withGarbage(file, edit.garbage?.[file.number]))
    .sort((a, b) => a.sequenceFirst - b.sequenceFirst)
  const member = edit.member ?? version.member
  return {
    levels,
    flushed: laterOf(version.flushed, edit.flushed),
    syncedIndex: edit.syncedIndex ?? version.syncedIndex,
    ...(member === undefined ? {} : { member }),
    options: edit.options === undefined ? version.options : changedOptions(version.options, edit.options),
    lineage: edit.lineage ?? version.lineage,
    dataFormat: dataFormatAfter(version, edit)
  }
}

function dataFormatAfter(version: Version, edit: VersionEdit): DataFormat | undefined {
  const stated = laterFormat(version.dataFormat, edit.dataFormat)
  if (stated > firstFormat) return stated
  return edit.add.some(({ table }) => hasHeads(table)) ? features.collections.format : undefined
}

const withGarbage = (file: TableFile, bytes: number | undefined): TableFile =>
  bytes === undefined ? file : { ...file, garbageBytes: (file.garbageBytes ?? 0) + bytes }

// An edit may be applied after a newer one was made, and must not move the flushed position back.
function laterOf(now: FlushedState, then: FlushedState | undefined): FlushedState {
  return then === undefined || then.index < now.index ? now : then
}

export function withoutMembership({ index, term, timeMs, sequence }: FlushedState): FlushedState {
  return { index, term, timeMs, sequence }
}

function checkDisjoint(tables: readonly TableFile[]): void {
  tables.forEach((table, i) => {
    const next = tables[i + 1]
    const isApart = next === undefined || !overlaps(table, next.keyFirst, next.keyLast)
    assert(isApart, `tables ${table.number} and ${next?.number} of one level overlap`)
  })
}

/** Whether the table has a key in common with the given span. */
export function overlaps(table: TableFile, first: Buffer, last: Buffer, lastIsEnd = false): boolean {
  const below = table.keyLast.compare(first)
  if (below < 0 || (below === 0 && table.boundIsRangeEnd)) return false
  const above = last.compare(table.keyFirst)
  return above > 0 || (above === 0 && !lastIsEnd)
}

export const bytesOf = (tables: readonly TableFile[]): number => tables.reduce((sum, table) => sum + table.fileBytes, 0)

export const referredBytesOf = (tables: readonly TableFile[]): number =>
  tables.reduce((sum, { referredBytes = 0 }) => sum + referredBytes, 0)

/** The size of the tables together with the values that they refer to. */
export const weightOf = (tables: readonly TableFile[]): number => bytesOf(tables) + referredBytesOf(tables)

export function valueSizesOf(version: Version): { files: number; bytes: number; garbageBytes: number } {
  const files = valueFilesOf(version)
  const garbageBytes = files.reduce((sum, file) => sum + (file.garbageBytes ?? 0), 0)
  return { files: files.length, bytes: bytesOf(files), garbageBytes }
}

/** The smallest span that contains all tables; undefined if there are none. */
export function spanOf(tables: readonly TableFile[]): { first: Buffer; last: Buffer } | undefined {
  const [head, ...rest] = tables
  if (head === undefined) return undefined
  let { keyFirst: first, keyLast: last } = head
  for (const table of rest) {
    if (table.keyFirst.compare(first) < 0) first = table.keyFirst
    if (table.keyLast.compare(last) > 0) last = table.keyLast
  }
  return { first, last }
}

/** Differs between any two files, even if a restore has reused a number. */
export const identityOf = ({ number, id }: TableFile): string => `${number} ${id.join()}`
