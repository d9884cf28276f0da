// OptionalMerges: chooses the merges that no level demands. One rule decides about all of them:
//
//   price × freed bytes + saved read work ≥ written bytes
//
// docs/internals/compaction.md explains the terms. Each call of `next` returns one step: a merge, or a task that improves
// the estimates. Every step removes garbage or replaces a guess by a sample, so the steps end.

import native from '#native'
import type { Task } from '../../disk/tasks.ts'
import { limits } from '../../options/options.ts'
import { garbageMax, prices } from '../tree/garbage.ts'
import type { Health } from '../tree/health.ts'
import { ReadAlarm, ReadWork } from '../tree/read-work.ts'
import { bytesOf, fileBytesOf, keyLevelsOf, type TableFile, valueFilesOf } from '../tree/version.ts'
import {
  type Choosing,
  dropOf,
  isLevel0Candidate,
  largestTableOf,
  mayBeRewritten,
  mergesInto,
  mergesOfRuns,
  type PlacedTable,
  rewriteOf
} from './candidates.ts'
import { hasExpired } from './expiry.ts'
import { tableBytesMaxOn } from './file-sizes.ts'
import {
  type EstimatesContext,
  type Garbage,
  GarbageEstimates,
  type Horizon,
  noGarbage,
  type Surveying,
  sumOf,
  tombstoneBytes
} from './garbage-estimates.ts'
import type { MergeRoom } from './merge-room.ts'
import { inputBytesOf, runsBelow, tablesOf } from './merges.ts'
import { type Compaction, neededBytesOf, type Picker, type Room } from './picker.ts'
import { mergedBytesMaxOf } from './tiers.ts'
import { mayReferTo } from './value-gc.ts'

/**
 * What the program does. `pausing`: it has hardly written for a second. `idle`: for several. `still`: not at all.
 * `closing`: a short run ends.
 */
export type Activity = 'writing' | 'pausing' | 'idle' | 'still' | 'closing'

export interface OptionalMergesContext extends EstimatesContext {
  readonly picker: Picker
  readonly tableBytes: number
  readonly health: Pick<Health, 'refusal' | 'isNearlyFull' | 'isTight'>
  readonly room: Pick<MergeRoom, 'allows'>
}

/** The state of the scheduler. */
export interface Occasion {
  readonly activity: Activity
  readonly room: Room
  /** The compaction that runs otherwise. Only garbage can then pay, and not that of its inputs. */
  readonly due?: Compaction | undefined
  /** Whether the levels are tiered, and if so, whether the writes still outweigh the reads. */
  readonly tiering?: 'steady' | 'left' | undefined
  /** A call waits for room, so any garbage is worth freeing. */
  readonly needsRoom?: boolean
  /** The database is closing, so no read would gain from a merge. */
  readonly isEnding?: boolean
}

export type Step = { readonly merge: Compaction } | { readonly estimate: Task<void> }

/** The terms on which merges for garbage are judged. */
interface Terms extends Horizon {
  readonly price: number
  /** Whether dense deletes count. No read has paid for them, so they wait until the writes have ended. */
  readonly countsDense: boolean
}

/** A table whose rewrite pays if its suspected garbage is there. */
interface Suspect extends PlacedTable {
  readonly known: Garbage
  /** The likely gain, less the cost. It is negative if only the hints of the manifest speak for the table. */
  readonly surplus: number
}

/** A dense deleted entry counts as this many freed bytes, because each scan has to pass it. */
const denseEntryBytes = 128
/** The due merge that brings the newer versions down frees overwritten entries anyway, so a rewrite gains less. */
const overwrittenWeight = 5 / 8
/** From this share of garbage in all files on, a busy database pays more for space. */
const muchGarbage = 1 / 8
/** The room for an output is its estimate times this. */
const outputMargin = 9 / 8
/** After this many samples in a row that have refuted their hints, the other hints are dropped. */
const refutedMax = 8
/** Each short run would take the same samples again. */
const closingRefutedMax = 32

const freedOf = (garbage: Garbage, { countsDense }: Terms): number =>
  garbage.tableBytes + garbage.valueBytes + (countsDense ? denseEntryBytes * garbage.denseEntries : 0)

const writtenOf = (inputBytes: number, { tableBytes }: Garbage): number => Math.max(0, inputBytes - tableBytes)

/** The rule. A merge pays if this is not negative. */
function surplusOf(inputBytes: number, garbage: Garbage, terms: Terms, readWork = 0): number {
  const gain = terms.price * freedOf(garbage, terms) + readWork
  return gain > 0 ? gain - writtenOf(inputBytes, garbage) : -inputBytes
}

const rewriteSurplusOf = ({ fileBytes }: TableFile, garbage: Garbage, terms: Terms): number =>
  surplusOf(fileBytes, garbage, terms) - terms.price * (1 - overwrittenWeight) * garbage.overwrittenBytes

/**
 * What an early merge of level 0 adds to the bytes that are written. Level 0 is merged anyway after four flushes. So a
 * merge of three tables, which comes one flush early, adds only a quarter of its bytes. No merge counts for less.
 */
function extraBytesOf(merge: Compaction): number {
  // A cut only prepares the merges of its pieces, so it saves none.
  if (merge.cutsAlways) return neededBytesOf(merge)
  const tables = merge.inputs.find(({ level }) => level === 0)?.tables.length ?? 0
  return (neededBytesOf(merge) * Math.max(1, limits.level0Trigger - tables)) / limits.level0Trigger
}

function reasonOf(table: TableFile, garbage: Garbage, { expiredMs }: Terms): Compaction['reason'] {
  if (table.snapshotSequenceLast > 0) return 'kept'
  if (hasExpired(table, expiredMs)) return 'expired'
  return 2 * garbage.overwrittenBytes > garbage.tableBytes ? 'garbage' : 'tombstones'
}

export class OptionalMerges {
  readonly readWork: ReadWork
  readonly #context: OptionalMergesContext
  readonly #estimates: GarbageEstimates
  readonly #afterFlush: GarbageEstimates
  readonly #readAlarm: ReadAlarm
  /** For each input of a merge that has filled the disk, the space with which it is tried again. */
  readonly #retryBytes = new WeakMap<TableFile, number>()
  /** Tables that were written to be small. Those that are not have an entry that is too large. */
  readonly #cutTables = new WeakSet<TableFile>()
  /** The sample of the merge that was considered last, by the numbers of its inputs. */
  #mergeSample: { readonly inputs: string; readonly garbage: Garbage } | undefined
  /** `close` has no time for a larger merge. */
  #quickBytes = Number.POSITIVE_INFINITY
  readonly #refuted = { inRow: 0, whileClosing: 0 }

  /** `onReads` is called when further reads may have paid for a merge. */
  constructor(context: OptionalMergesContext, onReads: () => void) {
    this.#context = context
    this.#estimates = new GarbageEstimates(context)
    this.#afterFlush = new GarbageEstimates(context, true)
    this.readWork = new ReadWork(context)
    this.#readAlarm = new ReadAlarm(context, onReads)
  }

  get surveys(): number {
    return this.#estimates.surveys + this.#afterFlush.surveys
  }

  /** Whether an estimate from `next` is still reading. */
  get isSampling(): boolean {
    return this.#estimates.isSampling
  }

  /** Returns undefined if no merge can pay. */
  next(occasion: Occasion): Step | undefined {
    const { tree, picker } = this.#context
    // A table that could not be opened is in no view, so a merge would not see it among its surroundings.
    if ([...tree.aside.keys()].some((number) => !tree.isOpen(number))) return undefined
    const choosing = { picker, version: tree.version, busy: tree.busy, room: occasion.room }
    const terms = this.#termsOf(occasion)
    const tried = (merge: Compaction | undefined): Compaction | undefined =>
      merge !== undefined && this.#mayTry(merge, occasion.room) ? merge : undefined
    const forRoom = occasion.due === undefined ? tried(this.#forRoom(choosing, terms)) : undefined
    const forGarbage = this.#forGarbage(choosing, occasion, terms, forRoom)
    if (forGarbage !== undefined || occasion.due !== undefined) return forGarbage
    const merge = forRoom ?? tried(this.#valueGc(choosing, terms)) ?? this.#forReads(choosing, occasion, terms)
    return merge && { merge }
  }

  #termsOf({ activity, needsRoom, due, isEnding }: Occasion, expiredMs = this.#context.expiredMs()): Terms {
    const { health, snapshots } = this.#context
    const isIdle = due === undefined && activity !== 'writing' && activity !== 'pausing'
    const state =
      health.refusal !== undefined || needsRoom === true
        ? 'full'
        : isIdle || health.isNearlyFull
          ? 'idle'
          : health.isTight
            ? 'tight'
            : 'busy'
    const oldestSnapshot = snapshots()[0] ?? Number.MAX_SAFE_INTEGER
    const countsDense = activity === 'still' && isEnding !== true
    return { price: prices[state], countsDense, expiredMs, oldestSnapshot }
  }

  #surveyingOf({ activity }: Occasion, { price }: Terms): Surveying {
    if (price === prices.idle) return activity === 'still' ? 'still' : 'idle'
    return price === prices.full ? 'full' : price === prices.tight ? 'tight' : 'busy'
  }

  /** `planned`: a merge that runs unless there is a step here. It frees the garbage of its inputs itself. */
  #forGarbage(choosing: Choosing, occasion: Occasion, usual: Terms, planned = occasion.due): Step | undefined {
    const estimates = this.#estimates
    const tables = this.#tablesWithGarbage(estimates, usual)
    const covered = tables.filter(({ table }) => estimates.isCovered(table) && table.referredBytes === undefined)
    const drop = dropOf(covered)
    if (drop !== undefined) return { merge: drop }
    const terms = this.#loweredIfLittle(tables, usual)
    const taken = new Set(tablesOf(planned?.inputs ?? []))
    // While writes go on, level 0 is soon merged anyway.
    const mayGo = ({ level, table }: PlacedTable): boolean =>
      estimates.isCovered(table) || (!taken.has(table) && (level > 0 || usual.price >= prices.idle))
    const suspects = this.#suspectsAmong(tables.filter(mayGo), estimates, terms)
    const stepOf = (suspect: Suspect): Step | undefined => this.#stepFor(suspect, choosing, occasion, terms)
    // Tombstones come after the entries that they hide, so that their table is rewritten only once.
    const renewal = (): Step | undefined => {
      const estimate = estimates.renewal(this.#surveyingOf(occasion, usual))
      return estimate && { estimate }
    }
    const likely = suspects.filter(({ surplus }) => surplus >= 0)
    return firstOf(likely, stepOf) ?? renewal() ?? firstOf(suspects.slice(likely.length), stepOf)
  }

  #tablesWithGarbage(estimates: GarbageEstimates, terms: Terms): PlacedTable[] {
    const tombstone = { ...noGarbage, tableBytes: tombstoneBytes, denseEntries: 1 }
    const tombstoneGain = terms.price * freedOf(tombstone, terms) + tombstoneBytes
    const { version } = this.#context.tree
    const isFree = this.#testOfFree()
    const found: PlacedTable[] = []
    for (const [level, tables] of keyLevelsOf(version).entries())
      for (const table of tables)
        if (estimates.mayHaveGarbage(table, terms.expiredMs, tombstoneGain) && isFree(table))
          found.push({ level, table })
    return found
  }

  /** Returns a test of whether a table may be an input. */
  #testOfFree(): (table: TableFile) => boolean {
    const { version, busy, aside } = this.#context.tree
    // A merge reads the index of a value file to count its garbage.
    const damaged = aside.size === 0 ? [] : valueFilesOf(version).filter(({ number }) => aside.has(number))
    return (table) => !busy.has(table.number) && !damaged.some((file) => mayReferTo(table, file))
  }

  #loweredIfLittle(tables: readonly PlacedTable[], terms: Terms): Terms {
    if (terms.price !== prices.busy) return terms
    const { tableBytes, valueBytes } = tables.reduce(
      (sum, placed) => sumOf(sum, this.#estimates.likelyOf(placed, terms)),
      noGarbage
    )
    const bytes = Math.max(tableBytes + valueBytes, this.#estimates.surveyedBytes)
    const isMuch = bytes >= muchGarbage * fileBytesOf(this.#context.tree.version.levels)
    return isMuch ? terms : { ...terms, price: prices.littleGarbage }
  }

  /** The most promising come first. */
  #suspectsAmong(tables: readonly PlacedTable[], estimates: GarbageEstimates, terms: Terms): Suspect[] {
    const { version } = this.#context.tree
    const suspects: Suspect[] = []
    for (const placed of tables) {
      const { table } = placed
      const likely = estimates.likelyOf(placed, terms)
      if (rewriteSurplusOf(table, estimates.suspectedOf(table, likely, terms), terms) < 0) continue
      if (!mayBeRewritten(version, placed)) continue
      const known = estimates.knownOf(placed, terms)
      suspects.push({ ...placed, known, surplus: rewriteSurplusOf(table, likely, terms) })
    }
    return suspects.sort((a, b) => b.surplus / b.table.fileBytes - a.surplus / a.table.fileBytes)
  }

  #stepFor(suspect: Suspect, choosing: Choosing, { activity }: Occasion, terms: Terms): Step | undefined {
    const { table, known } = suspect
    if (table.fileBytes > this.#quickBytes) return undefined
    if (rewriteSurplusOf(table, known, terms) < 0) {
      const maySample = this.#refuted.whileClosing < closingRefutedMax
      return maySample ? { estimate: this.#sample(this.#estimates, suspect, terms, activity) } : undefined
    }
    const judged = (merge: Compaction, garbage: Garbage): Step | undefined => {
      if (!this.#hasRoomFor(merge, garbage, choosing.room)) return undefined
      const isForReads = surplusOf(inputBytesOf(merge.inputs), garbage, { ...terms, countsDense: false }) < 0
      return { merge: { ...merge, reason: reasonOf(table, known, terms), isOptional: true, isForReads } }
    }
    const rewrite = judged(rewriteOf(suspect, 'garbage'), known)
    if (rewrite === undefined) return undefined
    // The rewrite costs less and frees its space sooner, so only a database with time and room takes the merge.
    const merge =
      terms.price === prices.idle && activity !== 'writing' ? this.#shortMergeInto(suspect, choosing) : undefined
    if (merge !== undefined && writtenOf(table.fileBytes, known) > 0) {
      const inputs = tablesOf(merge.inputs)
        .map(({ number }) => number)
        .join()
      if (this.#mergeSample?.inputs !== inputs) return { estimate: this.#sampleMerge(merge, inputs) }
      const { garbage } = this.#mergeSample
      const step = surplusOf(inputBytesOf(merge.inputs), garbage, terms) >= 0 ? judged(merge, garbage) : undefined
      if (step !== undefined) return step
    }
    return rewrite
  }

  #shortMergeInto(placed: PlacedTable, choosing: Choosing): Compaction | undefined {
    const { spaceBytes, partBytes = spaceBytes } = choosing.room
    const bytesMax = Math.min(spaceBytes, partBytes, mergedBytesMaxOf(choosing.version, this.#context))
    const isFree = this.#testOfFree()
    for (const merge of mergesInto(choosing, placed)) {
      const mayRun = tablesOf(merge.inputs).every(isFree) && this.#mayTry(merge, choosing.room)
      if (mayRun && this.#hasRoomFor(merge, undefined, { spaceBytes: bytesMax })) return merge
    }
    return undefined
  }

  /** Without a reserve the free space is unknown, so a merge that has filled the disk would do so again and again. */
  #mayTry(merge: Compaction, { spaceBytes }: Room): boolean {
    if (neededBytesOf(merge) > this.#quickBytes || !this.#context.room.allows(merge)) return false
    return Number.isFinite(spaceBytes) || !tablesOf(merge.inputs).some((table) => this.#retryBytes.has(table))
  }

  /** Without `garbage`, all inputs have to fit. */
  #hasRoomFor(merge: Compaction, garbage: Garbage | undefined, { spaceBytes }: Room): boolean {
    if (!this.#mayTry(merge, { spaceBytes })) return false
    const most = neededBytesOf(merge)
    const expected = garbage === undefined ? most : Math.min(most, outputMargin * writtenOf(most, garbage))
    return tablesOf(merge.inputs).every((table) => Math.max(expected, this.#retryBytes.get(table) ?? 0) <= spaceBytes)
  }

  *#sample(estimates: GarbageEstimates, placed: Suspect, terms: Terms, activity: Activity): Task<void> {
    const refuted = this.#refuted
    yield* estimates.sample(placed.table, terms)
    const pays = rewriteSurplusOf(placed.table, estimates.knownOf(placed, terms), terms) >= 0
    if (!pays && activity === 'closing') refuted.whileClosing++
    // A table of tombstones is sampled for the hints that it gives, so it refutes none.
    if (pays) refuted.inRow = 0
    else if (placed.surplus >= 0 && ++refuted.inRow >= refutedMax) {
      estimates.forgetHints()
      refuted.inRow = 0
    }
  }

  *#sampleMerge(merge: Compaction, inputs: string): Task<void> {
    this.#mergeSample = { inputs, garbage: yield* this.#estimates.sampleMerge(merge) }
  }

  /** Puts have to leave room for a copy of level 0 and of the largest table. These merges free that room. */
  #forRoom({ picker, version, busy, room }: Choosing, terms: Terms): Compaction | undefined {
    const { health } = this.#context
    if (!health.isNearlyFull) return undefined
    const bytesMax = tableBytesMaxOn(version, room.spaceBytes)
    const mayBeCut = (table: TableFile): boolean =>
      table.fileBytes <= room.spaceBytes && !busy.has(table.number) && !this.#cutTables.has(table)
    const largest = largestTableOf(version, 2 * bytesMax, mayBeCut)
    if (largest !== undefined) {
      const cut = { ...rewriteOf(largest, 'size'), outputBytesMax: bytesMax }
      if (this.#hasRoomFor(cut, undefined, room)) return cut
    }
    const whole = picker.mergeLevel0(version, busy, { spaceBytes: Number.POSITIVE_INFINITY })
    const freed = { ...noGarbage, valueBytes: bytesOf(version.levels[0] ?? []) }
    const pays = whole !== undefined && surplusOf(neededBytesOf(whole), freed, terms) >= 0
    return pays ? picker.mergeLevel0(version, busy, room) : undefined
  }

  // The garbage of value files is known exactly, so value-gc.ts applies the price to it.
  #valueGc({ picker, version, busy, room }: Choosing, { price }: Terms): Compaction | undefined {
    return 1 / price < garbageMax.busy ? picker.collect(version, busy, 1 / price, room.spaceBytes) : undefined
  }

  #forReads(usual: Choosing, { activity, tiering, isEnding }: Occasion, terms: Terms): Compaction | undefined {
    const { picker, version, busy } = usual
    const isTiered = tiering !== undefined
    const hasLevel0 = isLevel0Candidate(version, isTiered, activity === 'writing')
    if (isEnding === true || tiering === 'steady' || terms.price === prices.full || !(hasLevel0 || isTiered))
      return undefined
    // `close` cancels such a merge at once, so it need not be short.
    const choosing = { ...usual, room: { spaceBytes: usual.room.spaceBytes } }
    this.readWork.update()
    // Planning a new run takes milliseconds in a large database, so that waits until level 0 has paid for its own bytes.
    const level0 = version.levels[0] ?? []
    const level0Work = hasLevel0 && isTiered ? this.#workOf(level0) : Number.POSITIVE_INFINITY
    const isUnpaid = level0Work < bytesOf(level0)
    const ofLevel0 = hasLevel0 && !isUnpaid ? picker.mergeLevel0(version, busy, choosing.room, isTiered) : undefined
    const ofRuns = isTiered ? mergesOfRuns(choosing, (table) => this.readWork.bytesOf(table)) : []
    let missingBytes = isUnpaid && level0Work > 0 ? bytesOf(level0) - level0Work : undefined
    for (const merge of [...(ofLevel0 === undefined ? [] : [ofLevel0]), ...ofRuns]) {
      const work = this.#savedWorkOf(merge)
      const surplus = surplusOf(isTiered ? neededBytesOf(merge) : extraBytesOf(merge), noGarbage, terms, work)
      if (work > 0 && surplus >= 0 && this.#hasRoomFor(merge, undefined, choosing.room))
        return { ...merge, isOptional: true, isForReads: true }
      if (work > 0) missingBytes = Math.min(missingBytes ?? -surplus, -surplus)
    }
    // The next reads may concern another key range, whose merge is cheaper.
    this.#readAlarm.set(Math.min(missingBytes ?? 0, limits.baseMemtables * this.#context.memtableBytes))
    return undefined
  }

  #workOf(tables: readonly TableFile[]): number {
    return tables.reduce((sum, table) => sum + this.readWork.bytesOf(table), 0)
  }

  #savedWorkOf({ inputs, outputLevel }: Compaction): number {
    const runs = inputs.flatMap(({ level, tables }) => (level === 0 ? tables.map((table) => [table]) : [tables]))
    const works = runs.map((run) => this.#workOf(run))
    const isLast = runsBelow(this.#context.tree.version, outputLevel, tablesOf(inputs)).length === 0
    return works.reduce((sum, work) => sum + work, 0) - (isLast ? 0 : Math.max(...works))
  }

  /** Whether a merge may pay once the entries up to `timeMs` count as expired, although none does yet. */
  gainsFromTime(timeMs: number, occasion: Occasion): boolean {
    const later = this.#termsOf(occasion, timeMs)
    const tables = this.#tablesWithGarbage(this.#estimates, later).filter(({ table }) => hasExpired(table, timeMs))
    const countAt = (terms: Terms): number => this.#suspectsAmong(tables, this.#estimates, terms).length
    return tables.length > 0 && countAt(later) > countAt(this.#termsOf(occasion))
  }

  /** The bytes that a flush of the memtable causes. They include the new table's share of the next merge of level 0. */
  get flushBytes(): number {
    const { tree, memtableBytes } = this.#context
    const baseBytes = Math.min(fileBytesOf(keyLevelsOf(tree.version)), limits.baseMemtables * memtableBytes)
    return native.memtableStats(tree.memtable).usedBytes + baseBytes / limits.level0Trigger
  }

  /** Whether the memtable hides so much that the merges after a flush would pay for that too. */
  *flushPays(occasion: Occasion): Task<boolean> {
    // Otherwise a program that deletes in bursts would have its table rewritten in each pause.
    const terms = { ...this.#termsOf(occasion), countsDense: false }
    const estimates = this.#afterFlush
    const surveying = this.#surveyingOf(occasion, terms)
    try {
      // The second renewal is the survey, if the first one has looked at ranges. Writes must not cause further ones.
      for (let count = 0; count < 2; count++) yield* estimates.renewal(surveying) ?? []
      for (;;) {
        const suspects = this.#suspectsAmong(this.#tablesWithGarbage(estimates, terms), estimates, terms)
        const [best] = suspects
        if (best === undefined || suspects.reduce((sum, { surplus }) => sum + surplus, 0) < this.flushBytes)
          return false
        if (rewriteSurplusOf(best.table, best.known, terms) >= 0) return true
        yield* this.#sample(estimates, best, terms, occasion.activity)
      }
    } finally {
      estimates.forget()
    }
  }

  /** A merge from `next` has ended, and has written these tables. */
  noteMerged(merge: Compaction, outputs: readonly TableFile[]): void {
    this.#mergeSample = undefined
    if (merge.reason === 'size' && merge.seesSurroundings) for (const table of outputs) this.#cutTables.add(table)
    else if (merge.isDrop || merge.seesSurroundings) this.#estimates.noteFreed(merge)
  }

  /** A merge from `next` has not fitted into `spaceBytes`. It is tried again with twice as much. */
  noteFullDisk(merge: Compaction, spaceBytes: number): void {
    const most = neededBytesOf(merge)
    const bytes = Number.isFinite(spaceBytes) ? Math.max(spaceBytes + 1, Math.min(2 * spaceBytes, most)) : most
    for (const table of tablesOf(merge.inputs)) this.#retryBytes.set(table, bytes)
  }

  /** A merge could not end before the deadline of `close`. */
  noteTooSlow(merge: Compaction): void {
    this.#quickBytes = neededBytesOf(merge) / 2
  }

  /** Cancels the running estimate. */
  close(): void {
    this.#readAlarm.end()
    this.#estimates.cancel()
    this.#afterFlush.cancel()
  }
}

function firstOf<Item, Result>(
  items: readonly Item[],
  resultOf: (item: Item) => Result | undefined
): Result | undefined {
  for (const item of items) {
    const result = resultOf(item)
    if (result !== undefined) return result
  }
  return undefined
}
