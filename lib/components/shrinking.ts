// Keeps the files of a small database in proportion to its data, however short its processes live. The log is flushed
// when it is long compared with the tables: at `open` (after a kill), at `close`, and while the database is idle.
//
// A log that is kept for others is not flushed early, because the flush would shorten it. That is the log of a cluster
// member, and one with a history.

import native from '#native'
import { noop } from '../base/empty.ts'
import { together } from '../disk/together.ts'
import type { Scheduler } from '../engine/compaction/scheduler.ts'
import type { Log } from '../engine/log/log.ts'
import { shortSegmentBytes } from '../engine/log/replayed-segments.ts'
import type { FileGc } from '../engine/tree/file-gc.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { type FlushedState, fileBytesOf } from '../engine/tree/version.ts'
import type { Writer } from '../engine/write/writer.ts'
import type { Settings } from '../options/options.ts'

export interface ShrinkingContext {
  readonly settings: Pick<Settings, 'historyBytes'>
  readonly recovered: { readonly segmentBytes: number }
  readonly log: Log
  readonly tree: LsmTree
  readonly writer: Writer
  readonly scheduler: Scheduler
  readonly fileGc: FileGc
  /** Freezes the memtable unless it is empty. */
  rotate(): void
  position(): FlushedState
}

/** A log is long from this share of the tables and value files on. So a large database gets no small tables. */
const longShare = 1 / 4
/** A shorter log is never long. An idle database may soon be written to again, so it keeps more. */
const longBytesMin = { start: 40 << 10, idle: 1 << 20 } as const
/** `open` and `close` wait for the flush of a log, and for the compactions of files, of at most this size. */
const quickBytes = 4 << 20
/**
 * At close, a memtable larger than this is flushed so that the next open is quick. A smaller one is replayed from the
 * log, unless the log is long.
 */
const closeFlushBytes = 3 << 20

const sizeOf = ({ tree }: ShrinkingContext): number => fileBytesOf(tree.version.levels)

/** Whether `open` and `close` wait for the compactions that are due. */
export const hasQuickCompactions = (components: ShrinkingContext): boolean => sizeOf(components) <= quickBytes

function isLogLong(components: ShrinkingContext, bytesMin: number): boolean {
  const { log } = components
  return !log.isKeptForOthers && log.usedBytes > Math.max(bytesMin, sizeOf(components) * longShare)
}

// Returns whether there was something to flush.
async function flushMemtable(components: ShrinkingContext): Promise<boolean> {
  await components.writer.whenFree(() => components.rotate())
  const isFrozen = components.tree.frozen.length > 0
  await components.scheduler.drainFlushes()
  return isFrozen
}

// The log may end in records that only advance its time. They keep their segment until a flush names their position.
async function flushEmptyRecords(components: ShrinkingContext): Promise<void> {
  const { writer, tree, scheduler } = components
  const index = await writer.whenFree(() => {
    const position = components.position()
    if (!tree.isMemtableEmpty || position.index <= tree.version.flushed.index) return 0
    tree.rotate(position)
    return position.index
  })
  await scheduler.drainFlushes(index)
}

async function dropFlushed(components: ShrinkingContext): Promise<void> {
  const { log, tree } = components
  if (log.isKeptForOthers || log.usedBytes < longBytesMin.start) return
  await flushEmptyRecords(components)
  const { index } = tree.version.flushed
  if (index === log.state().index) await log.shrink(index, longBytesMin.start)
}

/** Removes the files that have the records so far, unless the history or a reader of the log needs them. */
export async function emptyLog(components: ShrinkingContext): Promise<void> {
  const { log, tree } = components
  if (log.isKeptForOthers) return
  await log.beginUnusedSegment()
  await flushMemtable(components)
  await flushEmptyRecords(components)
  await log.dropBelow(tree.version.flushed.index)
}

// A process that ends soon would cancel each compaction, and its tables would pile up.
async function finishQuickCompactions(components: ShrinkingContext): Promise<void> {
  if (!hasQuickCompactions(components)) return
  await components.scheduler.finishCompactions()
  await components.fileGc.collect()
}

/** Never rejects: the scheduler reports a failed flush, and tries it again. */
export async function shrinkAtOpen(components: ShrinkingContext): Promise<void> {
  if (!isLogLong(components, longBytesMin.start) || components.log.usedBytes > quickBytes) return
  try {
    await flushMemtable(components)
    await dropFlushed(components)
    await finishQuickCompactions(components)
  } catch {
    // The log still has all entries.
  }
}

/** REQUIRES: no thread is writing. */
export function freezeBeforeClose(components: ShrinkingContext): void {
  if (native.memtableStats(components.tree.memtable).bytes > closeFlushBytes) components.rotate()
}

// The next run continues the last segment, and the history is shortened by whole segments.
async function endLongSegment({ log, tree, settings, recovered }: ShrinkingContext): Promise<void> {
  if (settings.historyBytes === 0 || tree.version.member !== undefined) return
  if (log.activeUsedBytes < shortSegmentBytes(recovered.segmentBytes, settings.historyBytes)) return
  await log.trim(0)
  await log.shrink(tree.version.flushed.index, 0)
}

export async function shrinkAtClose(components: ShrinkingContext): Promise<void> {
  await components.log.stopReserving()
  // The flushed segment is dropped only when there is a next one.
  if (isLogLong(components, longBytesMin.start))
    await together([flushMemtable(components), components.log.prepare().catch(noop)])
  // Without space for another segment the flushed one stays until the next open.
  await dropFlushed(components).catch(() => undefined)
  await endLongSegment(components).catch(() => undefined)
  await finishQuickCompactions(components)
}

/** Returns whether a memtable was flushed. REQUIRES: the database is no member of a cluster. */
export async function shrinkWhileIdle(components: ShrinkingContext): Promise<boolean> {
  await components.log.stopReserving()
  if (isLogLong(components, longBytesMin.idle) && (await flushMemtable(components))) return true
  await dropFlushed(components)
  await components.log.trim()
  return false
}
