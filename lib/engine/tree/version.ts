// Version: the immutable set of tables on each level. VersionEdit: the difference between two versions.
//
// Tables of level 0 may overlap and are sorted from newest to oldest. On deeper levels they are disjoint and sorted by
// key. After the last level, `levels` has the value files (native/core/table/value_files.h), sorted by their sequences.
// They have the format of tables, so code that copies, verifies or removes files need not tell them apart.

import type native from '#native'
import { assert } from '../../base/assert.ts'
import type { TimeAnchor } from '../../base/clock.ts'
import { type DataFormat, laterFormat } from '../../base/data-format.ts'
import type { ResumePoint } from '../../base/resume-token.ts'
import { atOnce, type Pausing } from '../../base/source.ts'
import { limits } from '../../options/options.ts'
import { changedOptions, type StoredOptions } from '../../options/stored-options.ts'
import { deriveTotals, filesPerStep, totalsOf } from './totals.ts'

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
  readonly sessions: readonly Session[]
  /** In a copy: the position at which it left the original, and the sequence of the same state in this lineage. */
  readonly fork?: { readonly origin: ResumePoint; readonly sequence: number; readonly seal?: number }
  /**
   * In a copy that `restoreIfMissing` has made: the number of the log object that has fenced the archive. The new
   * lineage keeps it in `fork`.
   */
  readonly seal?: number
  /** After `restoreIfMissing`: the earlier lineages whose records the log may have, the oldest first. */
  readonly ancestors?: readonly Ancestor[] | undefined
  /** The lineages that the data has come from, the newest first. That of `fork` may be missing. */
  readonly origins?: readonly string[]
  /** The lineages whose archive this database may take over, the newest first. */
  readonly predecessors?: readonly string[] | undefined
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
  /** A session to add to the present lineage. It takes precedence over `lineage`. */
  readonly session?: Session | undefined
  readonly timeAnchor?: TimeAnchor | undefined
  readonly archiveMark?: string | undefined
  readonly dataFormat?: DataFormat | undefined
}

export interface Version {
  readonly levels: Levels
  readonly flushed: FlushedState
  readonly syncedIndex: number
  readonly member?: MemberIdentity
  readonly options?: StoredOptions | undefined
  readonly lineage?: Lineage | undefined
  readonly timeAnchor?: TimeAnchor | undefined
  /** @see backup/archive/writer/mark.ts */
  readonly archiveMark?: string | undefined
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

type LevelsEdit = Pick<VersionEdit, 'add' | 'remove' | 'garbage'>

const orderOn = (level: number): ((a: TableFile, b: TableFile) => number) => {
  if (level === 0) return (a, b) => b.sequenceLast - a.sequenceLast || b.number - a.number
  return level === valueLevel
    ? (a, b) => a.sequenceFirst - b.sequenceFirst
    : (a, b) => compareKeys(a.keyFirst, b.keyFirst)
}

/** The first index from `start` on whose table passes. REQUIRES: all later tables pass too. */
function firstThat(tables: readonly TableFile[], start: number, passes: (table: TableFile) => boolean): number {
  let low = start
  let high = tables.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (passes(tables[middle] as TableFile)) high = middle
    else low = middle + 1
  }
  return low
}

/** Inserts sorted tables into a level, and returns their indexes. */
function insert(tables: TableFile[], added: readonly TableFile[], level: number): number[] {
  const order = orderOn(level)
  const places = added.map((table, i) => i + firstThat(tables, 0, (other) => order(other, table) > 0))
  for (const table of added) tables.push(table)
  for (let at = tables.length - 1, left = added.length; left > 0; at--)
    tables[at] = (at === places[left - 1] ? added[--left] : tables[at - left]) as TableFile
  return places
}

function* editedLevel(before: readonly TableFile[], level: number, edit: LevelsEdit): Pausing<readonly TableFile[]> {
  const garbage = level === valueLevel ? edit.garbage : undefined
  const numbers = new Set(edit.remove.filter((one) => one.level === level).map(({ number }) => number))
  const added = edit.add
    .filter((one) => one.level === level)
    .map(({ table }) => withGarbage(table, garbage?.[table.number]))
  if (numbers.size + added.length === 0 && garbage === undefined) return before
  const removed: TableFile[] = []
  const changed: TableFile[] = []
  const renewed: TableFile[] = []
  const kept = before.slice()
  if (numbers.size > 0 || garbage !== undefined) {
    let at = 0
    let length = 0
    // A loop in a generator would be slower.
    const step = (): void => {
      for (const end = renewed.length + filesPerStep; at < before.length && renewed.length < end; at++) {
        const table = before[at] as TableFile
        if (numbers.size > 0 && numbers.delete(table.number)) {
          removed.push(table)
          continue
        }
        const now = garbage === undefined ? table : withGarbage(table, garbage[table.number])
        kept[length++] = now
        if (now === table) continue
        changed.push(table)
        renewed.push(now)
      }
    }
    for (step(); at < before.length; step()) yield
    kept.length = length
  }
  assert(numbers.size === 0, `edit removes table ${[...numbers][0]}, which level ${level} does not hold`)
  const places = insert(kept, added.sort(orderOn(level)), level)
  if (level > 0 && level < valueLevel) {
    for (const place of places) {
      checkApart(kept[place - 1], kept[place])
      checkApart(kept[place], kept[place + 1])
    }
  }
  yield* deriveTotals(before, kept, removed.concat(changed), added.concat(renewed))
  return kept
}

/** The result of the last use of each edit. The installer, the manifest and the tree apply it one after the other. */
const applied = new WeakMap<LevelsEdit['add'], Omit<LevelsEdit, 'add'> & { before: Levels; after: Levels }>()

/** The levels after an edit, in steps. An `applyEdit` of the same edit to the same levels then has no work left. */
export function* editedLevels(before: Levels, edit: LevelsEdit): Pausing<Levels> {
  const { add, remove, garbage } = edit
  const last = applied.get(add)
  if (last?.before === before && last.remove === remove && last.garbage === garbage) return last.after
  const after: (readonly TableFile[])[] = []
  for (const [level, tables] of before.entries()) after.push(yield* editedLevel(tables, level, edit))
  applied.set(add, { before, after, remove, ...(garbage && { garbage }) })
  return after
}

/** The new version shares the levels that do not change. */
export const applyEdit = (version: Version, edit: VersionEdit): Version =>
  withState(version, edit, atOnce(editedLevels(version.levels, edit)))

/** Has the result of `applyEdit` for each edit, but changes each level only once. */
export function applyEdits(version: Version, edits: readonly VersionEdit[]): Version {
  const add = new Map<number, VersionEdit['add'][number]>()
  const remove: VersionEdit['remove'][number][] = []
  const garbage = new Map<number, number>()
  let state = version
  for (const edit of edits) {
    for (const one of edit.remove) {
      if (add.get(one.number)?.level === one.level) add.delete(one.number)
      else remove.push(one)
    }
    for (const one of edit.add) {
      assert(!add.has(one.table.number), `edit adds table ${one.table.number} twice`)
      add.set(one.table.number, one)
      garbage.delete(one.table.number)
    }
    for (const [number, bytes] of Object.entries(edit.garbage ?? {}))
      garbage.set(Number(number), (garbage.get(Number(number)) ?? 0) + bytes)
    state = withState(state, edit, version.levels)
  }
  const sum = { add: [...add.values()], remove, ...(garbage.size > 0 && { garbage: Object.fromEntries(garbage) }) }
  return { ...state, levels: atOnce(editedLevels(version.levels, sum)) }
}

function withState(version: Version, edit: VersionEdit, levels: Levels): Version {
  const member = edit.member ?? version.member
  return {
    levels,
    flushed: laterOf(version.flushed, edit.flushed),
    syncedIndex: edit.syncedIndex ?? version.syncedIndex,
    ...(member === undefined ? {} : { member }),
    options: edit.options === undefined ? version.options : changedOptions(version.options, edit.options),
    lineage:
      edit.session && version.lineage ? plusSession(version.lineage, edit.session) : (edit.lineage ?? version.lineage),
    timeAnchor: edit.timeAnchor ?? version.timeAnchor,
    archiveMark: edit.archiveMark ?? version.archiveMark,
    dataFormat: laterFormat(version.dataFormat, edit.dataFormat)
  }
}

export type Session = readonly [id: string, after: number]

/** Bounds the manifest. The sessions of older positions are not checked. */
export const sessionsMax = 256

/** Leaves out the sessions that have written nothing. */
export function plusSession(lineage: Lineage, session: Session): Lineage {
  const { sessions } = lineage
  const written = sessions.findLastIndex(([, after]) => after < session[1]) + 1
  return { ...lineage, sessions: [...sessions.slice(Math.max(0, written + 1 - sessionsMax), written), session] }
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

function checkApart(table: TableFile | undefined, next: TableFile | undefined): void {
  if (table === undefined || next === undefined || !overlaps(table, next.keyFirst, next.keyLast)) return
  assert(false, `tables ${table.number} and ${next.number} of one level overlap`)
}

/** `a.compare(b)`, without a native call if the keys differ early. */
function compareKeys(a: Buffer, b: Buffer): number {
  const length = Math.min(a.length, b.length)
  for (let at = 0; at < length; at++) {
    if (a[at] !== b[at]) return (a[at] as number) - (b[at] as number)
    if (at === 32) return a.compare(b)
  }
  return a.length - b.length
}

function endsBefore(table: TableFile, key: Buffer): boolean {
  const order = compareKeys(table.keyLast, key)
  return order < 0 || (order === 0 && table.boundIsRangeEnd)
}

function beginsAfter(table: TableFile, last: Buffer, lastIsEnd: boolean): boolean {
  const order = compareKeys(table.keyFirst, last)
  return order > 0 || (order === 0 && lastIsEnd)
}

/** Whether the table has a key in common with the given span. */
export const overlaps = (table: TableFile, first: Buffer, last: Buffer, lastIsEnd = false): boolean =>
  !endsBefore(table, first) && !beginsAfter(table, last, lastIsEnd)

/** The indexes of the tables that overlap the span. REQUIRES: the tables are disjoint and sorted, as below level 0. */
export function overlapOf(
  tables: readonly TableFile[],
  first: Buffer,
  last: Buffer,
  lastIsEnd = false
): [start: number, end: number] {
  const start = firstThat(tables, 0, (table) => !endsBefore(table, first))
  return [start, firstThat(tables, start, (table) => beginsAfter(table, last, lastIsEnd))]
}

/** How many files at the start and at the end of a level are the same in both of its states. */
export function keptOf(before: readonly TableFile[], after: readonly TableFile[]): [front: number, back: number] {
  if (before === after) return [before.length, 0]
  const isSame = (a: TableFile | undefined, b: TableFile | undefined): boolean => a === b || a?.number === b?.number
  const most = Math.min(before.length, after.length)
  let front = 0
  let back = 0
  while (front < most && isSame(before[front], after[front])) front++
  while (front + back < most && isSame(before[before.length - 1 - back], after[after.length - 1 - back])) back++
  return [front, back]
}

/** The files of all levels. It is many times faster than `flat`. */
export const filesOf = (levels: Levels): TableFile[] => ([] as TableFile[]).concat(...levels)

export const lastNumberOf = (levels: Levels): number =>
  filesOf(levels).reduce((last, { number }) => Math.max(last, number), 0)

/** The size of all files. */
export const fileBytesOf = (levels: Levels): number => levels.reduce((sum, files) => sum + totalsOf(files).bytes, 0)

export const bytesOf = (tables: readonly TableFile[]): number => tables.reduce((sum, table) => sum + table.fileBytes, 0)

export const referredBytesOf = (tables: readonly TableFile[]): number =>
  tables.reduce((sum, { referredBytes = 0 }) => sum + referredBytes, 0)

/** The size of the tables together with the values that they refer to. */
export const weightOf = (tables: readonly TableFile[]): number => bytesOf(tables) + referredBytesOf(tables)

export function valueSizesOf(version: Version): { files: number; bytes: number; garbageBytes: number } {
  const files = valueFilesOf(version)
  const { bytes, garbageBytes } = totalsOf(files)
  return { files: files.length, bytes, garbageBytes }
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

const identities = new WeakMap<TableFile, string>()

/** Differs between any two files, even if a restore has reused a number. */
export function identityOf(file: TableFile): string {
  let identity = identities.get(file)
  if (identity === undefined) {
    identity = `${file.number} ${file.id.join()}`
    identities.set(file, identity)
  }
  return identity
}
