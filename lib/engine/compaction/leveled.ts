// LeveledPicker: leveled compaction as pure functions. Level 0 is compacted by its number of tables, deeper levels by
// their size, which includes the values that they refer to.
//
// The last level has no limit. Each level above it may hold a tenth of the level below. The base level is the deepest
// level whose size or limit is at most 16 memtables. Level 0 is merged into the base level. So a small database
// consists of level 0 and one other level, which minimises rewriting and space.
//
// Under steady writes to a larger database, the limits of single levels give way to the rules of tiers.ts.

import { limits } from '../../options/options.ts'
import { garbageBacklogOf, garbageMax } from '../tree/garbage.ts'
import { totalsOf } from '../tree/totals.ts'
import {
  bytesOf,
  filesOf,
  keyLevelsOf,
  overlapOf,
  overlaps,
  spanOf,
  type TableFile,
  type Version,
  valueLevel,
  weightOf
} from '../tree/version.ts'
import { bytesMaxForKeysOf, entriesMaxOf, fileBytesOn, leastBytesOn, tableBytesMaxOn } from './file-sizes.ts'
import { heldBy, inputBytesOf, oldestGroupOf, overlapping, sampleOf, tablesOf, withTablesBelow } from './merges.ts'
import { firstPartOf, fits, isWithin } from './parts.ts'
import type { Compaction, OutputLimits, Picker, PickerOptions, Room, Tiering } from './picker.ts'
import { pickSmallFiles } from './small-files.ts'
import {
  aligned,
  gainOf,
  intoLastLevel,
  mergedBytesMaxOf,
  pickMove,
  pickRange,
  pickRuns,
  runTablesOf,
  tieredBytesOf,
  tieredLimitOf,
  wideLevelOf
} from './tiers.ts'
import { pickValueGc } from './value-gc.ts'

const lastLevel = limits.levels - 1
/** Tables below this share of `tableBytes` are small. */
const smallShare = 1 / 128
/** A merge of level 0 continues to the next level if it would fill its level this many times. */
const overLimitFactor = 2
/** The most that this may add from one level, as a multiple of level 0. */
const furtherFactor = 2
/** A merge into the last level gains about this much when the levels have their usual sizes. */
const throughGainMin = 2 / limits.levelFactor
const anyRoom: Room = { spaceBytes: Number.POSITIVE_INFINITY }

interface Targets {
  readonly base: number
  /** The size limit of each level in bytes; Infinity for the last level and those above the base level. */
  readonly bytes: readonly number[]
  /** Smaller tables are merged with their neighbours. */
  readonly smallBytes: number
}

function targetsOf(version: Version, options: PickerOptions): Targets {
  const baseBytes = options.memtableBytes * limits.baseMemtables
  const bytes = new Array<number>(limits.levels).fill(Number.POSITIVE_INFINITY)
  let base = lastLevel
  let target = Math.max(
    ...keyLevelsOf(version)
      .slice(1)
      .map((tables) => totalsOf(tables).bytes + totalsOf(tables).referredBytes)
  )
  while (target > baseBytes && base > 1) {
    target /= limits.levelFactor
    base--
    bytes[base] = target
  }
  // Tables above the base level remain from a time when the database was larger. They move down first.
  const highest = keyLevelsOf(version).findIndex((tables, level) => level > 0 && tables.length > 0)
  for (let level = highest; level > 0 && level < base; level++) bytes[level] = 0
  return {
    base: highest > 0 ? Math.min(base, highest) : base,
    bytes,
    smallBytes: options.tableBytes * smallShare
  }
}

/** The tables that overlap the inputs, and the small ones directly before and after them. */
function withSmallNeighbours(
  tables: readonly TableFile[],
  inputs: readonly TableFile[],
  isSmall: (table: TableFile) => boolean
): readonly TableFile[] {
  const span = spanOf(inputs)
  if (span === undefined) return []
  const [start, end] = overlapOf(tables, span.first, span.last)
  const smallAt = (at: number): number => Number(tables[at] !== undefined && isSmall(tables[at]))
  return tables.slice(start - smallAt(start - 1), end + smallAt(end))
}

// If a small level 0 were moved, the number of tables would grow with the number of flushes.
function pickLevel0(
  version: Version,
  busy: ReadonlySet<number>,
  { base, smallBytes }: Targets,
  level0: readonly TableFile[]
): Compaction | undefined {
  if (level0.length === 0 || level0.some((table) => busy.has(table.number))) return undefined
  const isSmall = bytesOf(level0) < smallBytes
  const joins = (table: TableFile): boolean => isSmall && table.fileBytes < smallBytes && !busy.has(table.number)
  const below = withSmallNeighbours(version.levels[base] ?? [], level0, joins)
  if (below.some((table) => busy.has(table.number))) return undefined
  const disjoint = level0.every((one, i) =>
    level0.every((other, j) => i === j || !overlaps(other, one.keyFirst, one.keyLast))
  )
  return {
    reason: 'level0',
    inputs: [{ level: 0, tables: level0 }, ...(below.length > 0 ? [{ level: base, tables: below }] : [])],
    outputLevel: base,
    isMove: below.length === 0 && disjoint && !isSmall
  }
}

/**
 * After a burst of writes, level 0 may be larger than the limit of the base level, so the output would have to be merged
 * again at once. This merges it with the following levels in one pass, unless they are much larger than level 0.
 */
function mergedFurther(picked: Compaction, version: Version, busy: ReadonlySet<number>, targets: Targets): Compaction {
  const { inputs, outputLevel, isMove } = picked
  const tables = tablesOf(inputs)
  if (isMove || heldBy(tables) <= overLimitFactor * (targets.bytes[outputLevel] ?? Number.POSITIVE_INFINITY))
    return picked
  const below = overlapping(version.levels[outputLevel + 1] ?? [], tables)
  const isSmall = bytesOf(below) <= furtherFactor * bytesOf(inputs[0]?.tables ?? [])
  if (below.length === 0 || !isSmall || below.some((table) => busy.has(table.number))) return picked
  const further = {
    ...picked,
    inputs: [...inputs, { level: outputLevel + 1, tables: below }],
    outputLevel: outputLevel + 1
  }
  return mergedFurther(further, version, busy, targets)
}

/** Of the ways to compact level 0, returns the one that writes least in the end. If none fits, its older tables go first. */
function pickLevel0Within(
  version: Version,
  busy: ReadonlySet<number>,
  targets: Targets,
  room: Room,
  level0 = version.levels[0] ?? []
): Compaction | undefined {
  const picked = pickLevel0(version, busy, targets, level0)
  if (picked === undefined) return undefined
  const further = mergedFurther(picked, version, busy, targets)
  const first = isWithin(further, room) ? further : firstPartOf(picked, room)
  if (first !== undefined || level0.length < 2) return first
  return pickLevel0Within(version, busy, targets, room, level0.slice(level0.length >> 1))
}

/** Of a level with more tables, an evenly spaced sample is compared. */
const candidatesMax = 256

/** Of the tables whose merge or its first part fits, picks the one that overlaps the least of the next level for its size. */
function pickTable(
  version: Version,
  busy: ReadonlySet<number>,
  room: Room,
  level: number,
  tables: readonly TableFile[] = version.levels[level] ?? []
): Compaction | undefined {
  const next = version.levels[level + 1] ?? []
  const choices = sampleOf(tables, candidatesMax).map((table) => {
    const below = next.slice(...overlapOf(next, table.keyFirst, table.keyLast, table.boundIsRangeEnd))
    return { table, below, ratio: bytesOf(below) / Math.max(1, weightOf([table])) }
  })
  for (const { table, below } of choices.sort((a, b) => a.ratio - b.ratio)) {
    if (busy.has(table.number) || below.some((one) => busy.has(one.number))) continue
    const inputs = [{ level, tables: [table] }, ...(below.length > 0 ? [{ level: level + 1, tables: below }] : [])]
    const first = firstPartOf({ reason: 'size', inputs, outputLevel: level + 1, isMove: below.length === 0 }, room)
    if (first !== undefined) return first
  }
  return undefined
}

/**
 * `pickTable` for a level that holds far too much, as after tiering. Its table passes several levels in one merge, if that
 * is short: all of them if that gains enough, and otherwise those that should be empty.
 */
function pickThrough(
  version: Version,
  busy: ReadonlySet<number>,
  room: Room,
  level: number,
  options: PickerOptions,
  among?: readonly TableFile[]
): Compaction | undefined {
  const picked = pickTable(version, busy, room, level, among)
  if (picked === undefined || picked.isMove || picked.cutsAlways || options.mergesSingly) return picked
  if (picked.outputLevel === lastLevel) return picked
  const all = withTablesBelow(version, level, picked.inputs[0]?.tables ?? [], lastLevel)
  const outputLevel = targetsOf(version, options).bytes.findIndex((bytes, at) => at > level && bytes > 0)
  const merge =
    gainOf(all) >= throughGainMin
      ? intoLastLevel(version, all)
      : { ...picked, inputs: all.filter((input) => input.level <= outputLevel), outputLevel }
  const tables = tablesOf(merge.inputs)
  const { spaceBytes, partBytes = spaceBytes } = room
  const isShort = bytesOf(tables) <= Math.min(spaceBytes, partBytes, mergedBytesMaxOf(version, options))
  return isShort && !tables.some(({ number }) => busy.has(number)) ? merge : picked
}

/** Work that is due. That with the highest score goes first. */
interface Due {
  readonly score: number
  readonly pick: () => Compaction | undefined
}

function dueByLevels(version: Version, busy: ReadonlySet<number>, options: PickerOptions, room: Room): Due[] {
  const targets = targetsOf(version, options)
  const due: Due[] = []
  const level0 = (version.levels[0]?.length ?? 0) / limits.level0Trigger
  if (level0 >= 1)
    due.push({ score: level0, pick: () => pickLevel0Within(version, busy, targets, room, oldestGroupOf(version)) })
  for (let level = 1; level < lastLevel; level++) {
    const held = heldBy(version.levels[level])
    const limit = targets.bytes[level] ?? Number.POSITIVE_INFINITY
    if (held <= limit) continue
    // The levels that should be empty go first, from the top.
    const score = limit === 0 ? Number.MAX_SAFE_INTEGER - level : held / limit
    const pick = () =>
      score > overLimitFactor ? pickThrough(version, busy, room, level, options) : pickTable(version, busy, room, level)
    due.push({ score, pick })
  }
  return due
}

/** Makes a run of level 0. */
function pickRun(
  version: Version,
  options: PickerOptions,
  spaceBytes: number,
  level0 = version.levels[0] ?? []
): Compaction | undefined {
  const targets = { ...targetsOf(version, options), base: 1, bytes: [] }
  const all = withTablesBelow(version, 0, level0, lastLevel)
  const picked = pickLevel0Within(version, new Set(), targets, { spaceBytes }, level0)
  if (picked === undefined || picked.isMove) return picked
  const isSmall = bytesOf(level0) < targets.smallBytes
  const cheapBytes = isSmall ? 0 : Math.min(spaceBytes, (1 + furtherFactor) * bytesOf(level0))
  const cheap = all.filter((_, at) => inputBytesOf(all.slice(0, at + 1)) <= cheapBytes)
  if (cheap.length === all.length) return { ...picked, inputs: all, outputLevel: lastLevel }
  const outputLevel = wideLevelOf(version, cheap)
  if (outputLevel === undefined) return aligned(picked, version, options)
  const inputs = cheap.filter(({ level }) => level <= outputLevel)
  return aligned({ ...picked, inputs, outputLevel }, version, options)
}

function dueByTiers(version: Version, options: PickerOptions, spaceBytes: number, tiering: Tiering): Due[] {
  const [level0 = [], level1 = []] = version.levels
  const { smallBytes } = targetsOf(version, options)
  const { limitBytes, runTables = runTablesOf(version) } = tiering
  const runBytes = runTables * options.memtableBytes
  const due: Due[] = [{ score: Number.MAX_SAFE_INTEGER, pick: () => pickMove(version, smallBytes) }]
  // A new run first waits until level 1 is free. It goes ahead of a range before writers are slowed.
  const lateness = (level0.length - runTables) / (limits.level0Slow - runTables)
  if (lateness >= 0)
    due.push({ score: 1 + 1.5 * lateness, pick: () => pickRun(version, options, spaceBytes, oldestGroupOf(version)) })
  const excess = tieredBytesOf(version) - limitBytes
  // The limit can drop at once when the disk fills, and that must not stop the writers of a large database.
  const excessStep = Math.max(runBytes, totalsOf(version.levels[lastLevel]).bytes / limits.levelFactor)
  if (excess > 0) due.push({ score: 2 + excess / excessStep, pick: () => pickRange(version, options) })
  const waiting = level1.find(({ fileBytes }) => fileBytes >= smallBytes)
  if (waiting !== undefined)
    due.push({ score: 1 + bytesOf(level1) / runBytes, pick: () => pickRuns(version, waiting, options) })
  return due
}

export class LeveledPicker implements Picker {
  readonly #options: PickerOptions

  constructor(options: PickerOptions) {
    this.#options = options
  }

  pick(version: Version, busy: ReadonlySet<number>, room = anyRoom, tiering?: Tiering): Compaction | undefined {
    const isTiered = tiering !== undefined && busy.size === 0
    const byTiers = isTiered
      ? this.#firstOf(dueByTiers(version, this.#options, room.spaceBytes, tiering), version, busy, room)
      : undefined
    // The merges of tiered runs cannot be divided, so one that is too long gives way to those of single levels.
    const isLong = byTiers !== undefined && byTiers.outputLevel !== valueLevel && !isWithin(byTiers, room)
    if (isTiered && !isLong) return byTiers
    return this.#firstOf(dueByLevels(version, busy, this.#options, room), version, busy, room) ?? byTiers
  }

  #firstOf(due: Due[], version: Version, busy: ReadonlySet<number>, room: Room): Compaction | undefined {
    // Merges come first, because they reveal garbage, unless the garbage already slows the writers down.
    due.push({
      score: garbageBacklogOf(version, this.#options.memtableBytes) / limits.level0Slow,
      pick: () => this.collect(version, busy, garbageMax.busy, room.spaceBytes)
    })
    for (const { pick } of due.sort((a, b) => b.score - a.score)) {
      const picked = pick()
      if (picked !== undefined && fits(picked, room)) return picked
    }
    return undefined
  }

  tieredLimit(version: Version, spaceBytes: number): number {
    return tieredLimitOf(version, this.#options, spaceBytes)
  }

  isTiered(version: Version): boolean {
    const { bytes } = targetsOf(version, this.#options)
    return bytes.some((limit, level) => heldBy(version.levels[level]) > overLimitFactor * limit)
  }

  mergeLevel0(version: Version, busy: ReadonlySet<number>, room: Room, isTiered = false): Compaction | undefined {
    if (isTiered && busy.size === 0) return pickRun(version, this.#options, room.spaceBytes)
    return pickLevel0Within(version, busy, targetsOf(version, this.#options), room)
  }

  mergeDown(
    version: Version,
    busy: ReadonlySet<number>,
    room: Room,
    level: number,
    tables?: readonly TableFile[]
  ): Compaction | undefined {
    return pickThrough(version, busy, room, level, this.#options, tables)
  }

  collect(version: Version, busy: ReadonlySet<number>, garbage: number, spaceBytes: number): Compaction | undefined {
    const outputBytes = leastBytesOn(valueLevel, this.#options)
    const grownBytes = fileBytesOn(valueLevel, version, this.#options, spaceBytes)
    return pickValueGc(version, busy, { garbage, outputBytes, grownBytes, spaceBytes })
  }

  join(version: Version, busy: ReadonlySet<number>, spaceBytes: number, bytesMax: number): Compaction | undefined {
    return pickSmallFiles(version, busy, this.#options, spaceBytes, bytesMax)
  }

  outputLimitsOf(
    { inputs, outputLevel, outputBytesMax, cutBytesMin }: Compaction,
    version: Version,
    spaceBytes: number
  ): OutputLimits {
    const entries = version.options?.tableBytes === undefined ? entriesMaxOf(this.#options) : Number.MAX_SAFE_INTEGER
    // Level 0 must not get more tables.
    if (outputLevel === 0) return { bytes: Number.MAX_SAFE_INTEGER, entries: Number.MAX_SAFE_INTEGER }
    if (outputBytesMax !== undefined) return { bytes: outputBytesMax, entries }
    // A tiered run has at most one table over each table of the last level.
    const grown = fileBytesOn(cutBytesMin === undefined ? outputLevel : lastLevel, version, this.#options, spaceBytes)
    const tables = filesOf(inputs.map((input) => input.tables))
    const most = tables.reduce((bytes, table) => Math.min(bytes, bytesMaxForKeysOf(table)), grown)
    return { bytes: Math.min(Math.max(this.#options.tableBytes, most), tableBytesMaxOn(version, spaceBytes)), entries }
  }
}

/**
 * Selects all tables that overlap the span, on all levels, to be merged into the deepest level that has any. Returns
 * undefined if there are none. The span grows with the selected tables: everything below a table that moves down must
 * move with it.
 */
export function pickManual(version: Version, first: Buffer, last: Buffer): Compaction | undefined {
  const inputs: { level: number; tables: readonly TableFile[] }[] = []
  let low = first
  let high = last
  let lastIsEnd = true
  keyLevelsOf(version).forEach((all, level) => {
    const touched = all.filter((table) => overlaps(table, low, high, lastIsEnd))
    if (touched.length === 0) return
    // Tables of level 0 overlap, so they must move down together.
    const tables = level === 0 ? all : touched
    inputs.push({ level, tables })
    const span = spanOf(tables)
    if (span !== undefined && span.first.compare(low) < 0) low = span.first
    if (span === undefined || span.last.compare(high) < 0) return
    high = span.last
    lastIsEnd = false
  })
  const deepest = inputs.at(-1)
  if (deepest === undefined) return undefined
  const outputLevel = deepest.level === 0 ? lastLevel : deepest.level
  return { reason: 'manual', inputs, outputLevel, isMove: false }
}
