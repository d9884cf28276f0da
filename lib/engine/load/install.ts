// Adds loaded tables to the tree, as one atomic write that the log does not have.
//
//   stop later writes → flush the memtable → one manifest edit → restart the log after the sequences of the tables
//
// After a crash before the edit, recovery removes the tables. After a later one it finds a log that ends before the
// tables do, and restarts it. View, sequence and log change in one turn, and snapshots have lower sequences.
//
// A synchronous read does not wait for the write queue, but applies it. If that lets a write through before the edit,
// the attempt is repeated. During the edit, such a read blocks until the manifest is synced.

import native from '#native'
import { assert } from '../../base/assert.ts'
import { noop } from '../../base/empty.ts'
import { limits, type Settings } from '../../options/options.ts'
import { LeveledPicker } from '../compaction/leveled.ts'
import { overlapping } from '../compaction/merges.ts'
import type { Scheduler } from '../compaction/scheduler.ts'
import type { Log } from '../log/log.ts'
import type { Health } from '../tree/health.ts'
import type { Installer } from '../tree/installer.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import {
  bytesOf,
  isValueFile,
  keyLevelsOf,
  overlaps,
  type TableFile,
  type Version,
  type VersionEdit,
  valueLevel
} from '../tree/version.ts'
import type { Writer } from '../write/writer.ts'

export interface InstallContext {
  readonly engine: native.Engine
  readonly settings: Settings
  readonly tree: LsmTree
  readonly log: Log
  readonly health: Health
  readonly installer: Installer
  readonly scheduler: Scheduler
  readonly writer: Writer
  /** Freezes the memtable unless it is empty. */
  rotate(): void
}

/** The output of a load: disjoint tables that are on disk, but not yet in the tree. */
export interface InstallableTables {
  /** The tables and their value files. */
  readonly files: readonly TableFile[]
  /** The sequence of the first table. The installation fails if the log has reached it. */
  readonly sequenceFirst: number
  readonly sequenceLast: number
  isInstalled: boolean
  /** Gives the files their final names and opens them, so that only the edit is left to do. */
  open(): Promise<void>
}

const attemptsMax = 3
/** The log indexes that the restart leaves for records that only advance the time, because those pass the barrier. */
const indexesAhead = 2 ** 16

/** A barrier in the write queue. Later writes wait behind it until it is released, or a synchronous read ends it. */
class Barrier {
  /** A promise that resolves when all earlier writes are applied. */
  readonly reached: Promise<void>
  isOver = false
  /** A function that runs if a synchronous read ends the barrier, before the next write is applied. */
  beforeEnd: () => void = noop
  #resume: () => void = noop

  constructor(writer: Writer) {
    const released = new Promise<void>((resolve) => {
      this.#resume = resolve
    })
    this.reached = new Promise((resolve) => {
      writer.defer((isForced) => {
        resolve()
        if (isForced && !this.isOver) {
          this.release()
          this.beforeEnd()
        }
        return this.isOver ? undefined : released
      })
    })
  }

  release(): void {
    this.isOver = true
    this.#resume()
  }
}

/** Sets `tables.isInstalled` on success. No write comes between the last call of `isAllowed` and the edit. */
export async function installTables(
  context: InstallContext,
  tables: InstallableTables,
  isAllowed: () => boolean
): Promise<void> {
  const { tree, scheduler, log, health, settings } = context
  // An early flush keeps the barrier short, and a compaction keeps level 0 small.
  await flush(context)
  await scheduler.runExclusive(() => {
    if (!meetsLevel0(tree.version, tables.files)) return undefined
    return new LeveledPicker(settings).mergeLevel0(tree.version, tree.busy, { spaceBytes: health.spaceBytes })
  })
  await freeUpperLevels(context, tables.files)
  await scheduler.exclusively(async () => {
    await tables.open()
    for (let left = attemptsMax; left > 0 && !tables.isInstalled && isAllowed(); left--)
      await attemptInstall(context, tables, isAllowed)
    if (tables.isInstalled) scheduler.noteLoaded(bytesOf(tables.files))
  })
  if (tables.isInstalled) await log.dropAll(tree.version.flushed.index)
}

/** Tiered levels would leave only level 0 to the files, and that takes few. The tables of level 0 may need a level too. */
async function freeUpperLevels(
  { tree, scheduler, health, settings }: InstallContext,
  files: readonly TableFile[]
): Promise<void> {
  const picker = new LeveledPicker(settings)
  if (files.length < limits.level0Slow / 2 || !picker.isTiered(tree.version)) return
  for (const level of [1, 2]) {
    const inTheWay = (): readonly TableFile[] => overlapping(tree.version.levels[level], files)
    for (let left = inTheWay().length; left > 0 && inTheWay().length > 0; left--) {
      await scheduler.runExclusive(() => {
        const picked = picker.mergeDown(tree.version, tree.busy, { spaceBytes: health.spaceBytes }, level, inTheWay())
        return picked && { ...picked, reason: 'size' }
      })
    }
  }
}

async function flush(context: InstallContext): Promise<void> {
  await context.writer.whenFree(() => context.rotate())
  const [newest] = context.tree.frozen
  if (newest !== undefined) await context.scheduler.drainFlushes(newest.upTo.index)
}

/** Makes one attempt. It installs nothing if a write gets past the barrier, or if the tables have no place. */
async function attemptInstall(
  context: InstallContext,
  tables: InstallableTables,
  isAllowed: () => boolean
): Promise<void> {
  const { engine, tree, log, writer, installer } = context
  await log.prepare()
  let barrier = new Barrier(writer)
  try {
    await barrier.reached
    const visible = native.visibleSequence(engine)
    await flush(context)
    const { index, term, timeMs, sequence } = log.state()
    assert(tree.busy.size === tree.aside.size, 'no compaction runs while loaded tables are placed')
    const edit = placementOf(tree.version, tables.files)
    if (edit === undefined || sequence >= tables.sequenceFirst) return
    const flushed = { index: index + indexesAhead, term: Math.max(1, term), timeMs, sequence: tables.sequenceLast }
    log.keepsNext = true
    const restart = await log.prepareRestart(flushed)
    await installer.install({ ...edit, flushed }, [], [], {
      confirm: (finishNow) => {
        if (barrier.isOver && writer.drain() === undefined) barrier = new Barrier(writer)
        if (barrier.isOver || native.visibleSequence(engine) !== visible || !isAllowed()) return false
        barrier.beforeEnd = finishNow
        return true
      },
      after: () => {
        tables.isInstalled = true
        tree.renewMemtable()
        log.keepsNext = false
        try {
          restart()
        } catch (error) {
          // Even after a full disk, only a recovery can begin the log again.
          throw writer.poison(error as Error)
        }
        writer.noteLoaded(flushed.sequence - visible)
      }
    })
  } finally {
    log.keepsNext = false
    barrier.release()
  }
}

const meets = (tables: readonly TableFile[], { keyFirst, keyLast }: TableFile): boolean =>
  tables.some((table) => overlaps(table, keyFirst, keyLast))

const meetsLevel0 = ({ levels }: Version, files: readonly TableFile[]): boolean =>
  files.some((file) => meets(levels[0] ?? [], file))

/**
 * Returns the edit that adds the files. Each table goes to the deepest level at which all older entries of its keys
 * stay below it. If a file overlaps level 0, the tables of that level first move down by the same rule. Returns
 * undefined if level 0 would get so many tables that writers are slowed down.
 * REQUIRES: the files are disjoint.
 */
function placementOf(version: Version, files: readonly TableFile[]): VersionEdit | undefined {
  const levels = keyLevelsOf(version).map((tables) => [...tables])
  const levelOf = (table: TableFile): number => {
    const met = levels.findIndex((tables) => meets(tables, table))
    return met < 0 ? levels.length - 1 : Math.max(0, met - 1)
  }
  const oldestFirst = meetsLevel0(version, files) ? (levels[0]?.splice(0).reverse() ?? []) : []
  const moved = oldestFirst.flatMap((table) => {
    const level = levelOf(table)
    levels[level]?.push(table)
    return level === 0 ? [] : [{ level, table }]
  })
  const loaded = files.map((table) => ({ level: isValueFile(table) ? valueLevel : levelOf(table), table }))
  const added = loaded.filter(({ level }) => level === 0).length
  if (added > 0 && added + (levels[0]?.length ?? 0) >= limits.level0Slow) return undefined
  return { add: [...moved, ...loaded], remove: moved.map(({ table }) => ({ level: 0, number: table.number })) }
}
