// Counts the entries of a range, exactly by scanning it, or approximately from the sizes of tables.

import native from '#native'
import { checkSignal } from '../../base/abort.ts'
import { callNative } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import type { Bounds } from './bounds.ts'
import { diskNeeded, type Tier, tiers, wouldBlock } from './reader.ts'
import type { Turn } from './turn.ts'

/** Entries to scan per call, which takes about a millisecond. */
const sliceEntries = 10_000
const doneFlag = 1
const blockedFlag = 8
const doNotFillCache = 2
const includeHeads = 4
const facts = new Float64Array(2)

export interface CountContext {
  readonly engine: native.Engine
  readonly space: number
  readonly bounds: Bounds
  /** -1: the latest state. */
  readonly sequence: number
  readonly nowMs: number
  readonly turn: Turn
  readonly signal: AbortSignal | undefined
  readonly withHeads?: boolean
}

/** Counts all entries of a range. The event loop continues between the slices. */
export function countEntries(context: CountContext): Promise<number> {
  const check = (): void => checkSignal('The count', context.signal)
  return withCountScan(context, (scan) => countNext(scan, Number.POSITIVE_INFINITY, { turn: context.turn, check }))
}

export async function withCountScan<Result>(
  { engine, space, bounds, sequence, nowMs, withHeads }: Omit<CountContext, 'signal'>,
  use: (scan: native.Scan) => Promise<Result>
): Promise<Result> {
  const flags = doNotFillCache | (withHeads === true ? includeHeads : 0)
  const scan = callNative(() => native.openScan(engine, space, flags, bounds.start, bounds.end, sequence, nowMs))
  try {
    return await use(scan)
  } finally {
    native.release(scan)
  }
}

/** Counts the next `wanted` entries of a scan, or fewer at its end. `check` may throw before each slice. */
export async function countNext(
  scan: native.Scan,
  wanted: number,
  { turn, check }: { readonly turn: Turn; check(): unknown }
): Promise<number> {
  let entries = 0
  const next = (): number => Math.min(wanted - entries, sliceEntries)
  for (let isDone = false; !isDone && entries < wanted;) {
    check()
    const asked = next()
    entries += callNative(() => native.scanCount(scan, tiers.noWait, asked, facts))
    const flags = facts[1] as number
    isDone = (flags & doneFlag) !== 0
    if (!isDone && (flags & blockedFlag) !== 0) {
      const slice = await outcome(callNative(() => native.scanCountJob(scan, next())))
      entries += slice.entries
      isDone = slice.done
    }
    const pause = turn.spend(asked / 4)
    if (pause !== undefined) await pause
  }
  return entries
}

export interface RangeCount {
  /** At most one more than the requested maximum. */
  readonly entries: number
  /** The highest sequence among the entries; 0 if there are none. */
  readonly sequenceLast: number
}

export interface CountedRange extends Bounds {
  readonly space: number
  readonly nowMs: number
  readonly entriesMax: number
  readonly withHeads?: boolean | undefined
}

/** Counts synchronously, by default in the latest state. Returns `diskNeeded` if the tier does not allow its reads. */
export function countIn(
  engine: native.Engine,
  range: CountedRange,
  tier: Tier,
  sequence = -1
): RangeCount | typeof diskNeeded {
  const { space, start, end, nowMs, entriesMax, withHeads } = range
  const answer = callNative(() =>
    native.checkRange(engine, space, start, end, sequence, nowMs, tier, entriesMax, facts, withHeads)
  )
  return answer === wouldBlock ? diskNeeded : { entries: facts[0] as number, sequenceLast: facts[1] as number }
}

/** `countIn` on a read thread, which may wait for the disk. */
export function countInFromDisk(engine: native.Engine, range: CountedRange): Promise<RangeCount> {
  const { space, start, end, nowMs, entriesMax, withHeads } = range
  return outcome(callNative(() => native.checkRangeJob(engine, space, start, end, -1, nowMs, entriesMax, withHeads)))
}

/**
 * Estimates the number of entries between two stored keys. Each table contributes its entries in proportion to the
 * bytes in the range. The memtables are assumed to have the same share of their entries in the range as the tables.
 */
export function estimateEntries(tree: LsmTree, first: Buffer, last: Buffer): number {
  let inRange = 0
  let inTables = 0
  for (const file of tree.openTables()) {
    const { handle } = tree.table(file.number)
    const bytes = native.tableOffset(handle, last) - native.tableOffset(handle, first)
    const kept = Math.max(0, file.entries - 2 * file.tombstones)
    inTables += kept
    // Offsets count only data blocks, which are nearly all of the file.
    inRange += kept * Math.min(1, Math.max(0, bytes) / file.fileBytes)
  }
  let inMemory = 0
  for (const memtable of [tree.memtable, ...tree.frozen.map((one) => one.memtable)]) {
    const { entries, tombstones } = native.memtableStats(memtable)
    inMemory += Math.max(0, entries - 2 * tombstones)
  }
  const share = inTables === 0 ? 1 : inRange / inTables
  return Math.round(inRange + inMemory * share)
}
