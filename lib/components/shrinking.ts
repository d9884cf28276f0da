// Keeps the files of a small database in proportion to its data, however short its processes live. The log is flushed
// when it is long compared with the tables: at `open` (after a kill), at `close`, and while the database is idle.
//
// A log that is kept for others is not flushed early, because the flush would shorten it. That is the log of a cluster
// member, and one with a history.

import type { Scheduler } from '../engine/compaction/scheduler.ts'
import type { Log } from '../engine/log/log.ts'
import type { Sweeper } from '../engine/tree/file-gc.ts'
import type { Tree } from '../engine/tree/lsm-tree.ts'
import { bytesOf } from '../engine/tree/version.ts'
import type { Writer } from '../engine/write/writer.ts'

export interface ShrinkingContext {
  readonly log: Log
  readonly tree: Tree
  readonly writer: Writer
  readonly scheduler: Scheduler
  readonly sweeper: Sweeper
  /** Freezes the memtable unless it is empty. */
  rotate(): void
}

/** A log is long from this share of the tables and value files on. So a large database gets no small tables. */
const longShare = 1 / 4
/** A shorter log is never long. An idle database may soon be written to again, so it keeps more. */
const longBytesMin = { start: 40 << 10, idle: 1 << 20 } as const
/** `open` and `close` wait for the flush of a log, and for the compactions of files, of at most this size. */
const quickBytes = 4 << 20

const fileBytesOf = ({ tree }: ShrinkingContext): number => bytesOf(tree.version.levels.flat())

/** Whether `open` and `close` wait for the compactions that are due. */
export const hasQuickCompactions = (parts: ShrinkingContext): boolean => fileBytesOf(parts) <= quickBytes

function isLogLong(parts: ShrinkingContext, bytesMin: number): boolean {
  const { log } = parts
  return !log.isKeptForOthers && log.usedBytes > Math.max(bytesMin, fileBytesOf(parts) * longShare)
}

// Returns whether there was something to flush.
async function flushMemtable(parts: ShrinkingContext): Promise<boolean> {
  await parts.writer.whenFree(() => parts.rotate())
  const isFrozen = parts.tree.frozen.length > 0
  await parts.scheduler.drainFlushes()
  return isFrozen
}

async function dropFlushed({ log, tree }: ShrinkingContext): Promise<void> {
  const { index } = tree.version.flushed
  if (!log.isKeptForOthers && index === log.state().index) await log.shrink(index, longBytesMin.start)
}

// A process that ends soon would cancel each compaction, and its tables would pile up.
async function finishQuickCompactions(parts: ShrinkingContext): Promise<void> {
  if (!hasQuickCompactions(parts)) return
  await parts.scheduler.finishCompactions()
  await parts.sweeper.sweep()
}

/** Never rejects: the scheduler reports a failed flush, and tries it again. */
export async function shrinkAtOpen(parts: ShrinkingContext): Promise<void> {
  if (!isLogLong(parts, longBytesMin.start) || parts.log.usedBytes > quickBytes) return
  try {
    await flushMemtable(parts)
    await dropFlushed(parts)
    await finishQuickCompactions(parts)
  } catch {
    // The log still has all entries.
  }
}

export async function shrinkAtClose(parts: ShrinkingContext): Promise<void> {
  await parts.log.stopReserving()
  if (isLogLong(parts, longBytesMin.start)) await flushMemtable(parts)
  // Without space for another segment the flushed one stays until the next open.
  await dropFlushed(parts).catch(() => undefined)
  await finishQuickCompactions(parts)
}

/** Returns whether a memtable was flushed. REQUIRES: the database is no member of a cluster. */
export async function shrinkWhileIdle(parts: ShrinkingContext): Promise<boolean> {
  await parts.log.stopReserving()
  if (isLogLong(parts, longBytesMin.idle) && (await flushMemtable(parts))) return true
  await dropFlushed(parts)
  await parts.log.trim()
  return false
}
