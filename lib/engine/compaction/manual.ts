// The compaction that a user requests: it merges the tables of a key range, and then rewrites its value files.

import { sleep } from '../../base/clock.ts'
import { VarveError } from '../../base/errors.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import { startTask } from '../../disk/tasks.ts'
import type { FileGc } from '../tree/file-gc.ts'
import type { Health } from '../tree/health.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { keyLevelsOf, overlaps, type TableFile, type Version, valueFilesOf, valueLevel } from '../tree/version.ts'
import { listsGarbage } from './expiry.ts'
import { leastBytesOn } from './file-sizes.ts'
import { LeveledPicker, pickManual } from './leveled.ts'
import { inputBytesOf, tablesOf } from './merges.ts'
import { type Compaction, neededBytesOf, type PickerOptions } from './picker.ts'
import type { Scheduler } from './scheduler.ts'
import { pickWanted } from './value-gc.ts'

export interface ManualContext {
  readonly tree: LsmTree
  readonly scheduler: Scheduler
  readonly health: Health
  readonly fileGc: FileGc
  readonly settings: PickerOptions
  readonly time: { readonly now: () => number }
  readonly isClosed: boolean
}

/** How long a compaction waits for a holder of tables. An iterator has moved to the present view by then. */
const holderWait = { mostMs: 7_000, checkMs: 100 } as const

/** The stored keys of all spaces. */
export const everySpace = { first: Buffer.alloc(1), last: Buffer.alloc(10, 255) } as const

/** `first` and the exclusive `last` are stored keys. */
export interface Span {
  readonly first: Buffer
  readonly last: Buffer
}

/** Whether a merge of the span may drop something. Overwritten entries need two sorted runs, or a snapshot. */
function mayHaveGarbage(version: Version, { first, last }: Span, timeMs: number): boolean {
  const levels = keyLevelsOf(version).map((tables) => tables.filter((table) => overlaps(table, first, last, true)))
  const runs = (levels[0] ?? []).length + levels.slice(1).filter((tables) => tables.length > 0).length
  return runs > 1 || levels.flat().some((table) => listsGarbage(table, timeMs))
}

/** `scope`: 'garbage' leaves a span or a value file as it is if it has no garbage. */
export function compactSpan(context: ManualContext, span: Span, scope: 'all' | 'garbage' = 'all'): Promise<void> {
  // A join between two steps would copy the garbage of wanted value files into a file that is not wanted.
  return context.scheduler.withoutJoins(() => compactInSteps(context, span, scope))
}

type NextPart = (spaceBytes: number) => Compaction | 'unfit' | undefined

/**
 * Returns a function that picks the next part of a merge for which the disk has no room. The present entries move down
 * table by table, and the tables of the last level that this has not rewritten follow.
 */
function partsOf(whole: Compaction, { tree, settings }: ManualContext, { first, last }: Span): NextPart {
  const picker = new LeveledPicker(settings)
  const tables = tablesOf(whole.inputs)
  const numbers = new Set(tables.map(({ number }) => number))
  const sequence = tables.reduce((most, { sequenceLast }) => Math.max(most, sequenceLast), 0)
  const isWanted = (table: TableFile): boolean => table.sequenceFirst <= sequence && overlaps(table, first, last, true)
  let hasArrived = false
  return (spaceBytes) => {
    const { version, busy } = tree
    const levels = keyLevelsOf(version)
    const level = levels.findIndex((all) => all.some(isWanted))
    if (level < 0) return undefined
    const wanted = levels[level]?.filter(isWanted) ?? []
    if (level === levels.length - 1) {
      // Background work may have brought further tables here.
      for (const table of hasArrived ? [] : wanted)
        if (table.tombstones + table.rangeTombstones + (table.referredBytes ?? 0) > 0) numbers.add(table.number)
      hasArrived = true
      const table = wanted.find(({ number }) => numbers.has(number))
      if (table !== undefined && table.fileBytes > spaceBytes) return 'unfit'
      return table && { reason: 'manual', inputs: [{ level, tables: [table] }], outputLevel: level, isMove: false }
    }
    const room = { spaceBytes }
    // Level 0 can be cut only while level 1 is empty.
    const picked =
      level > 0
        ? picker.mergeDown(version, busy, room, level, wanted)
        : (picker.mergeLevel0(version, busy, room) ?? picker.mergeDown(version, busy, room, 1))
    if (picked === undefined) return 'unfit'
    // A move drops no garbage, so the table is rewritten when it has reached the last level.
    if (picked.isMove) for (const { number } of tablesOf(picked.inputs)) numbers.add(number)
    return { ...picked, reason: 'manual' }
  }
}

function noRoomError({ health, scheduler }: ManualContext, fits: (spaceBytes: number) => boolean): VarveError {
  const spaceBytes = health.spaceBytes - (health.held.hasHolder ? scheduler.room.keptBytes : 0)
  let bytes = Math.max(spaceBytes, 1 << 16)
  while (!fits(bytes) && bytes < Number.MAX_SAFE_INTEGER) bytes *= 1.25
  const advice = `Free ${Math.ceil(bytes - spaceBytes)} bytes, and call compact() again.${health.describeHolders()}`
  return new VarveError('VARVE_DISK_FULL', `The disk has no room for the next part of the compaction. ${advice}`)
}

/** Returns whether there was a holder of tables that has gone. */
async function outwaitHolder(context: ManualContext): Promise<boolean> {
  const { health } = context
  const endMs = timers.monotonicMs() + holderWait.mostMs
  while (health.held.mayPass && timers.monotonicMs() < endMs) {
    await sleep(keepAliveTimers, holderWait.checkMs)
    if (context.isClosed) return false
    await startTask(health.measure())
    if (!health.held.mayPass) return true
  }
  return false
}

async function compactInParts(context: ManualContext, { first, last }: Span, nextPart: NextPart): Promise<void> {
  const { tree, scheduler, health } = context
  const partFor = (spaceBytes: number): { merge: Compaction | undefined } | undefined => {
    const merge = nextPart(spaceBytes)
    return merge === 'unfit' ? undefined : { merge }
  }
  for (let hasFreedSpace = false; ;) {
    await startTask(health.measureAfterRemovals())
    const before = tree.version
    let part: ReturnType<typeof partFor>
    await scheduler.runExclusive(() => {
      part = scheduler.room.choose(partFor, ({ merge }) => merge)
      if (part !== undefined) return part.merge
      // A damaged table prevents its parts too. The whole merge reports it.
      return tree.aside.size > 0 ? pickManual(tree.version, first, last) : undefined
    })
    if (part !== undefined) {
      // Without a change, the database is closing.
      if (part.merge === undefined || tree.version === before) return
      hasFreedSpace = false
    } else if (tree.aside.size > 0) return
    else if (!hasFreedSpace) {
      await scheduler.freeSpace()
      hasFreedSpace = true
    } else if (await outwaitHolder(context)) hasFreedSpace = false
    else if (context.isClosed) return
    else throw noRoomError(context, (bytes) => nextPart(bytes) !== 'unfit')
  }
}

async function rewriteValueFiles(context: ManualContext, wanted: Set<number>): Promise<void> {
  const { tree, scheduler, settings } = context
  while (wanted.size > 0) {
    let unfitBytes = 0
    await scheduler.runExclusive(() => {
      const picked = pickWanted(tree.version, wanted, leastBytesOn(valueLevel, settings))
      if (picked === undefined) wanted.clear()
      else if (!scheduler.room.sparesReserve(picked)) unfitBytes = neededBytesOf(picked)
      else for (const { number } of tablesOf(picked.inputs)) wanted.delete(number)
      return unfitBytes > 0 ? undefined : picked
    })
    if (unfitBytes === 0 || (await outwaitHolder(context))) continue
    if (context.isClosed) return
    throw noRoomError(context, (bytes) => bytes >= unfitBytes)
  }
}

async function compactInSteps(context: ManualContext, span: Span, scope: 'all' | 'garbage'): Promise<void> {
  const { tree, scheduler, fileGc, time } = context
  const { first, last } = span
  let nextPart: NextPart | undefined
  await scheduler.runExclusive(() => {
    if (scope === 'garbage' && !mayHaveGarbage(tree.version, span, time.now())) return undefined
    const whole = pickManual(tree.version, first, last)
    if (whole === undefined || inputBytesOf(whole.inputs) <= scheduler.room.safeBytes) return whole
    nextPart = partsOf(whole, context, span)
    return undefined
  })
  if (nextPart !== undefined) await compactInParts(context, span, nextPart)
  // Files without garbage are rewritten for the present compression, unless they have keys outside of the span.
  const isWanted = (file: TableFile): boolean =>
    file.garbageBytes === undefined
      ? scope === 'all' && file.keyFirst.compare(first) >= 0 && file.keyLast.compare(last) < 0
      : overlaps(file, first, last, true)
  const wanted = new Set(
    valueFilesOf(tree.version)
      .filter(isWanted)
      .map(({ number }) => number)
  )
  await rewriteValueFiles(context, wanted)
  await fileGc.collect()
}
