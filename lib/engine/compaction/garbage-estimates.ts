// GarbageEstimates: how much of each table a rewrite would drop. docs/internals/compaction.md has the design.
//
// A table has two figures. The *known* garbage comes from the manifest and from a sample of that table. It is a lower
// bound, because garbage never comes back to life. The *suspected* garbage includes hints, which may be far too high.
// They only say which table to sample next.

import native from '#native'
import { outcome } from '../../disk/jobs.ts'
import { resultOf, type Task } from '../../disk/tasks.ts'
import { limits } from '../../options/options.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { totalsOf } from '../tree/totals.ts'
import {
  bytesOf,
  fileBytesOf,
  filesOf,
  keyLevelsOf,
  overlaps,
  type TableFile,
  type Version,
  valueSizesOf
} from '../tree/version.ts'
import type { PlacedTable } from './candidates.ts'
import { expiredShareOf, hasExpired, hasManyExpired } from './expiry.ts'
import { runsBelow, tablesOf } from './merges.ts'
import type { Compaction } from './picker.ts'

export interface Garbage {
  /** The bytes of the tables themselves. */
  readonly tableBytes: number
  /** The part of `tableBytes` that newer puts hide. */
  readonly overwrittenBytes: number
  /** The stored size of the large values that the dropped entries refer to. */
  readonly valueBytes: number
  /** The number of deleted or expired entries that lie in long rows. */
  readonly denseEntries: number
}

export interface EstimatesContext {
  readonly engine: native.Engine
  readonly tree: LsmTree
  readonly memtableBytes: number
  readonly snapshots: () => number[]
  readonly expiredMs: () => number
}

/** What decides whether an entry is garbage. */
export interface Horizon {
  readonly expiredMs: number
  readonly oldestSnapshot: number
}

/** When the next survey is due, from the rarest to the most frequent. */
export type Surveying = 'busy' | 'tight' | 'idle' | 'still' | 'full'

/** How far an estimate has seen the writes: all up to `sequence`, and up to `unpinned` without a snapshot in the way. */
interface Seen {
  readonly sequence: number
  readonly unpinned: number
}

interface Sample {
  readonly garbage: Garbage
  readonly sequence: number
  /** The result of `stateOf` at that time. In another state, the hints of the manifest count again. */
  readonly state: number | undefined
}

export const noGarbage: Garbage = { tableBytes: 0, overwrittenBytes: 0, valueBytes: 0, denseEntries: 0 }

/** A sample reads one block for this many bytes of its tables, within these limits. A survey reads the most. */
const sampled = { bytesPerBlock: 64 << 10, blocksMin: 32, blocksMax: 128 } as const
/** A survey is due when later writes may have made this share of the files garbage. The levels limit overwrites anyway. */
const surveyShare = { usual: 1 / 16, busyOverwrites: 1 / 4 } as const
/** About what a tombstone or a range tombstone takes in its table. */
export const tombstoneBytes = 16

const combined = (a: Garbage, b: Garbage, combine: (a: number, b: number) => number): Garbage => ({
  tableBytes: combine(a.tableBytes, b.tableBytes),
  overwrittenBytes: combine(a.overwrittenBytes, b.overwrittenBytes),
  valueBytes: combine(a.valueBytes, b.valueBytes),
  denseEntries: combine(a.denseEntries, b.denseEntries)
})
const largerOf = (a: Garbage, b: Garbage | undefined): Garbage => (b === undefined ? a : combined(a, b, Math.max))
export const sumOf = (a: Garbage, b: Garbage): Garbage => combined(a, b, (x, y) => x + y)

const shareOf = ({ fileBytes, referredBytes = 0 }: TableFile, share: number): Garbage => ({
  ...noGarbage,
  tableBytes: Math.min(1, share) * fileBytes,
  valueBytes: Math.min(1, share) * referredBytes
})

const stateOf = (table: TableFile, { expiredMs, oldestSnapshot }: Horizon): number =>
  Number(table.sequenceLast <= oldestSnapshot) + 2 * Number(hasManyExpired(table, expiredMs))

/** The stored size of large values, as a share of their size without compression. */
function storedShareOf(version: Version): number {
  const { bytes, garbageBytes } = valueSizesOf(version)
  const referred = keyLevelsOf(version).reduce((sum, tables) => sum + totalsOf(tables).referredBytes, 0)
  return Math.min(1, Math.max(0, bytes - garbageBytes) / Math.max(1, referred))
}

/** What the manifest suggests if all tombstones hide nothing, and all versions for closed snapshots are large. */
function listedHintOf(table: TableFile, { expiredMs, oldestSnapshot }: Horizon): Garbage | undefined {
  if (table.sequenceLast > oldestSnapshot) return undefined
  if (table.snapshotSequenceLast > 0) return shareOf(table, 1)
  const entries = table.tombstones + (hasManyExpired(table, expiredMs) ? table.expiring : 0)
  const tableBytes = entries === table.entries ? table.fileBytes : Math.min(table.fileBytes, entries * tombstoneBytes)
  return entries === 0 ? undefined : { ...noGarbage, tableBytes, denseEntries: entries }
}

export class GarbageEstimates {
  /** The number of surveys. */
  surveys = 0
  /** The garbage that the last survey has found in all files. */
  surveyedBytes = 0
  readonly #context: EstimatesContext
  readonly #withMemtables: boolean
  #hints = new WeakMap<TableFile, Garbage>()
  #samples = new WeakMap<TableFile, Sample>()
  #covered = new WeakSet<TableFile>()
  /** The tables for which the last survey has left a hint. */
  #surveyedTables = new WeakSet<TableFile>()
  #rangesSeen: (Seen & { readonly unflushed: string }) | undefined
  #surveySeen: Seen
  /** Whether garbage is suspected that no write since `#surveySeen` has caused. */
  #backlog: 'inherited' | 'found' | undefined
  #job: number | undefined

  /** `withMemtables`: the estimates are those after a flush. */
  constructor(context: EstimatesContext, withMemtables = false) {
    this.#context = context
    this.#withMemtables = withMemtables
    this.#backlog = withMemtables ? undefined : 'inherited'
    const { sequence } = context.tree.version.flushed
    this.#surveySeen = { sequence, unpinned: sequence }
  }

  /**
   * A quick test that most tables fail. A rewrite of the others cannot pay, if dropping one tombstone is worth at most
   * `tombstoneGain` written bytes.
   */
  mayHaveGarbage(table: TableFile, expiredMs: number, tombstoneGain: number): boolean {
    const { tombstones, entries, fileBytes } = table
    const hasManyTombstones = tombstones > 0 && (tombstones === entries || tombstones * tombstoneGain >= fileBytes)
    const isListed =
      hasManyTombstones || table.rangeTombstones + table.snapshotSequenceLast > 0 || hasExpired(table, expiredMs)
    return (isListed && !this.#withMemtables) || this.#hints.has(table) || this.#samples.has(table)
  }

  /** Whether range tombstones of other tables hide all of the table from all readers. */
  isCovered(table: TableFile): boolean {
    return this.#covered.has(table)
  }

  knownOf(placed: PlacedTable, horizon: Horizon): Garbage {
    const { table } = placed
    if (this.#covered.has(table)) return shareOf(table, 1)
    const share = expiredShareOf(table, horizon.expiredMs) + this.#unneededRangesShareOf(placed, horizon)
    return largerOf(share > 0 ? shareOf(table, share) : noGarbage, this.#samples.get(table)?.garbage)
  }

  #unneededRangesShareOf({ level, table }: PlacedTable, { oldestSnapshot }: Horizon): number {
    if (table.rangeTombstones === 0 || table.sequenceLast > oldestSnapshot) return 0
    if (runsBelow(this.#context.tree.version, level, [table]).length > 0) return 0
    return table.entries === 0 ? 1 : (table.rangeTombstones * tombstoneBytes) / table.fileBytes
  }

  /** The known garbage with the hints that measurements have given. */
  likelyOf(placed: PlacedTable, horizon: Horizon): Garbage {
    return largerOf(this.knownOf(placed, horizon), this.#hints.get(placed.table))
  }

  /** Adds the hints of the manifest to the result of `likelyOf`. */
  suspectedOf(table: TableFile, likely: Garbage, horizon: Horizon): Garbage {
    if (this.#withMemtables || this.#samples.get(table)?.state === stateOf(table, horizon)) return likely
    return largerOf(likely, listedHintOf(table, horizon))
  }

  get #seen(): Seen {
    const { engine, tree, snapshots } = this.#context
    const sequence = this.#withMemtables ? native.visibleSequence(engine) : tree.version.flushed.sequence
    return { sequence, unpinned: Math.min(sequence, snapshots()[0] ?? sequence) }
  }

  /** The tables with garbage that have been written since `last`, or that snapshots have released since. */
  #tablesSince(last: Seen, now: Seen): TableFile[] {
    const isNew = (table: TableFile): boolean =>
      (table.sequenceLast > last.sequence && table.sequenceLast <= now.sequence) ||
      (table.sequenceLast > last.unpinned && table.sequenceFirst <= now.unpinned && now.unpinned > last.unpinned)
    return keyLevelsOf(this.#context.tree.version).flatMap((tables) =>
      totalsOf(tables).reclaimable === 0 ? [] : tables.filter(isNew)
    )
  }

  /** Identifies the range tombstones of the memtable. It is empty if there are none. */
  get #unflushedRanges(): string {
    const { memtable } = this.#context.tree
    const count = this.#withMemtables ? native.memtableStats(memtable).rangeTombstones : 0
    return count === 0 ? '' : `${memtable} ${count}`
  }

  #hasNewRanges(now: Seen): boolean {
    const last = this.#rangesSeen ?? { sequence: -1, unpinned: -1, unflushed: '' }
    const unflushed = this.#unflushedRanges
    if (this.#withMemtables)
      return (
        unflushed !== '' &&
        (unflushed !== last.unflushed || (last.unpinned < last.sequence && now.unpinned > last.unpinned))
      )
    if (now.sequence === last.sequence && now.unpinned === last.unpinned) return false
    return this.#tablesSince(last, now).some(({ rangeTombstones }) => rangeTombstones > 0)
  }

  #isSurveyDue(now: Seen, surveying: Surveying): boolean {
    const { tree, memtableBytes } = this.#context
    const levels = keyLevelsOf(tree.version)
    const last = this.#surveySeen
    const isBusy = surveying === 'busy' || surveying === 'tight'
    const since = Math.max(now.sequence - last.sequence, now.unpinned - last.unpinned)
    const writes = this.#withMemtables ? Math.min(since, now.sequence - tree.version.flushed.sequence) : since
    const hasBacklog = this.#backlog === 'found' || (this.#backlog === 'inherited' && !isBusy)
    if (writes <= 0 && !hasBacklog) return false
    const runs = (levels[0]?.length ?? 0) + levels.slice(1).filter((tables) => tables.length > 0).length
    const bytes = fileBytesOf(tree.version.levels)
    if (runs < (this.#withMemtables ? 1 : 2) || bytes < Math.min(1 << 20, memtableBytes / 4)) return false
    // Each merge of level 0 rewrites such a small database anyway.
    if (isBusy && bytes <= limits.baseMemtables * memtableBytes) return false
    if (hasBacklog || surveying === 'full') return true
    // When the writes have ended, the worst case counts: each has hidden a value that fills its file.
    const fileBytesMax = Math.max(...tree.version.levels.map((files) => totalsOf(files).fileBytesMax))
    if (surveying === 'still') return writes * fileBytesMax >= surveyShare.usual * bytes
    const entries = levels.reduce((sum, tables) => sum + totalsOf(tables).entries, 0)
    if (surveying !== 'busy') return writes >= surveyShare.usual * entries
    const deletes = this.#tablesSince(last, now).reduce((sum, { tombstones }) => sum + tombstones, 0)
    return Math.min(deletes, writes) >= surveyShare.usual * entries || writes >= surveyShare.busyOverwrites * entries
  }

  /** Returns the task that renews the hints; undefined if too little has changed for that. */
  renewal(surveying: Surveying): Task<void> | undefined {
    const now = this.#seen
    if (this.#hasNewRanges(now)) return this.#findCovered(now)
    return this.#isSurveyDue(now, surveying) ? this.#survey(now) : undefined
  }

  *#findCovered(now: Seen): Task<void> {
    const unflushed = this.#unflushedRanges
    const tables = this.#tablesByNumber()
    const request = { ...this.#facts(), seed: now.sequence }
    for (const found of yield* this.#run(native.findCoveredTables(this.#context.engine, request))) {
      const table = tables.get(found.table) as TableFile
      if (found.isWhole) this.#covered.add(table)
      this.#hint(table, shareOf(table, found.isWhole ? 1 : found.bytes / (table.dataBytes ?? table.fileBytes)))
    }
    this.#rangesSeen = { ...now, unflushed }
  }

  *#survey(now: Seen): Task<void> {
    const found = yield* this.#sampleBlocks([], sampled.blocksMax)
    this.surveys++
    this.#surveySeen = now
    this.#backlog = undefined
    this.#surveyedTables = new WeakSet()
    this.surveyedBytes = found.reduce((sum, { garbage }) => sum + garbage.tableBytes + garbage.valueBytes, 0)
    for (const { table, garbage, sampledBytes } of found) {
      if (garbage.tableBytes + garbage.valueBytes === 0) continue
      // In a large database a block stands for more than its table. A value may have been hit without any block.
      const scale = sampledBytes === 0 ? 1 : table.fileBytes / sampledBytes
      const scaled = combined(garbage, garbage, (bytes) => bytes * scale)
      this.#hint(table, { ...scaled, valueBytes: Math.min(garbage.valueBytes, table.referredBytes ?? 0) })
      this.#surveyedTables.add(table)
    }
  }

  #hint(table: TableFile, garbage: Garbage): void {
    this.#hints.set(table, largerOf(garbage, this.#hints.get(table)))
  }

  /** Replaces the hints of the table by a sample, which may give hints for the tables below it. */
  *sample(table: TableFile, horizon: Horizon): Task<void> {
    const { sequence } = this.#seen
    const found = yield* this.#sampleTables([table])
    const garbage = found.find((one) => one.table === table)?.garbage ?? noGarbage
    this.#samples.set(table, { garbage, sequence, state: stateOf(table, horizon) })
    this.#hints.delete(table)
    for (const { table: lower, hiddenEntries } of found) {
      if (hiddenEntries === 0 || (this.#samples.get(lower)?.sequence ?? 0) >= table.sequenceLast) continue
      const hidden = { ...shareOf(lower, hiddenEntries / lower.entries), denseEntries: hiddenEntries }
      const before = this.#hints.get(lower) ?? this.#samples.get(lower)?.garbage ?? noGarbage
      this.#hints.set(lower, sumOf(before, hidden))
    }
  }

  /** The garbage of the inputs of a merge into the last level, which drops all their tombstones. */
  *sampleMerge({ inputs }: Compaction): Task<Garbage> {
    const tables = tablesOf(inputs)
    const found = yield* this.#sampleTables(tables)
    const neededTombstones = found.reduce((sum, { hiddenEntries }) => sum + hiddenEntries, 0)
    const tombstones = { ...noGarbage, tableBytes: neededTombstones * tombstoneBytes }
    return found.reduce((sum, { garbage }) => sumOf(sum, garbage), tombstones)
  }

  #sampleTables(tables: readonly TableFile[]): Task<Found[]> {
    const blocks = Math.ceil(bytesOf(tables) / sampled.bytesPerBlock)
    return this.#sampleBlocks(tables, Math.min(Math.max(blocks, sampled.blocksMin), sampled.blocksMax))
  }

  *#sampleBlocks(tables: readonly TableFile[], blocks: number): Task<Found[]> {
    const { engine, tree } = this.#context
    const byNumber = this.#tablesByNumber()
    const storedShare = storedShareOf(tree.version)
    const request = { ...this.#facts(), tables: tables.map(({ number }) => number), blocks }
    return (yield* this.#run(native.sampleGarbage(engine, request))).map((found) => {
      const table = byNumber.get(found.table) as TableFile
      // The index and the filter shrink with the blocks.
      const scale = table.fileBytes / Math.max(1, table.dataBytes ?? table.fileBytes)
      const garbage = {
        tableBytes: scale * found.tableBytes,
        overwrittenBytes: scale * found.overwrittenBytes,
        valueBytes: Math.max(storedShare * found.referredBytes, found.valueBytes),
        denseEntries: found.denseEntries
      }
      return { table, garbage, sampledBytes: scale * found.sampledBytes, hiddenEntries: found.hiddenEntries }
    })
  }

  #tablesByNumber(): Map<number, TableFile> {
    return new Map(filesOf(keyLevelsOf(this.#context.tree.version)).map((table) => [table.number, table]))
  }

  #facts(): native.GarbageFacts {
    const { tree, snapshots, expiredMs } = this.#context
    const damaged = [...tree.aside.keys()]
    return { snapshots: snapshots(), expiredMs: Math.floor(expiredMs()), damaged, withMemtables: this.#withMemtables }
  }

  *#run<Result>(job: native.Job<Result>): Task<Result> {
    this.#job = job
    try {
      return yield* resultOf(outcome(job))
    } finally {
      this.#job = undefined
    }
  }

  /** Whether a task waits for its native job. It does not once that job has ended, even if it has not been resumed. */
  get isSampling(): boolean {
    return this.#job !== undefined && native.progress(this.#job) !== undefined
  }

  /** Lets the running task fail soon. */
  cancel(): void {
    if (this.#job !== undefined) native.cancel(this.#job)
  }

  /** An optional merge has freed the garbage of its inputs. */
  noteFreed({ inputs }: Compaction): void {
    const tables = tablesOf(inputs)
    // A survey sees only some tables of a large database, so the next one may find more.
    if (tables.some((table) => this.#surveyedTables.has(table))) this.#backlog ??= 'found'
    for (const upper of filesOf(keyLevelsOf(this.#context.tree.version).slice(0, -1))) {
      const sample = upper.tombstones > 0 ? this.#samples.get(upper) : undefined
      // Its tombstones may hide nothing any more.
      if (sample !== undefined && tables.some(({ keyFirst, keyLast }) => overlaps(upper, keyFirst, keyLast)))
        this.#samples.set(upper, { ...sample, state: undefined })
    }
  }

  /** The hints have been wrong too often to try the rest of them. */
  forgetHints(): void {
    const covered = filesOf(keyLevelsOf(this.#context.tree.version)).filter((table) => this.#covered.has(table))
    this.#hints = new WeakMap(covered.map((table) => [table, shareOf(table, 1)]))
  }

  /** Keeps only how far the writes have been seen. */
  forget(): void {
    this.#hints = new WeakMap()
    this.#samples = new WeakMap()
    this.#covered = new WeakSet()
  }
}

interface Found {
  readonly table: TableFile
  readonly garbage: Garbage
  /** The bytes of files that the samples of this table stand for. */
  readonly sampledBytes: number
  readonly hiddenEntries: number
}
