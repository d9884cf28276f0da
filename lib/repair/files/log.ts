// Examines the log of a damaged database, and saves its readable records as a table.

import native from '#native'
import type { VarveError } from '../../base/errors.ts'
import { join, nameOf, walName } from '../../disk/files.ts'
import { outcome } from '../../disk/jobs.ts'
import { replay } from '../../engine/log/replay.ts'
import { type FlushedState, type TableFile, tableFileOf, type Version } from '../../engine/tree/version.ts'
import { tableOptions } from '../../options/options.ts'
import { type DamagedFile, lostWritesOf } from './lost.ts'
import { damageOf } from './state.ts'
import { newTable, type RepairContext } from './tables.ts'

const memtableBytes = 1 << 20

export type ExaminedLog = { readonly lastIndex: number } | { readonly error: VarveError }

/** Returns the index of the last entry if recovery would accept the log, or the error if it would not. */
export async function examineLog(
  { disk, directory }: RepairContext,
  walNumbers: readonly number[],
  version: Version
): Promise<ExaminedLog> {
  // An engine can replay only one log, so this one is temporary.
  const engine = native.createEngine(disk.executor, disk.fs, 0)
  const memtable = native.createMemtable(engine, memtableBytes)
  try {
    const { index } = await replay(engine, directory, walNumbers, version, memtable)
    return { lastIndex: index }
  } catch (error) {
    return { error: damageOf(error) }
  } finally {
    native.release(memtable)
    native.release(engine)
  }
}

export interface SavedLog {
  /** The records that were not yet in tables; undefined if there are none. */
  readonly table: TableFile | undefined
  /** The last position in the tables and the saved log. */
  readonly upTo: FlushedState
  readonly damaged: readonly DamagedFile[]
}

export interface LogToSave {
  readonly walNumbers: readonly number[]
  /** The position up to which entries are in tables. If its index is 0, only its sequence is known. */
  readonly flushed: FlushedState
  /** At least the entries up to this index were on disk. */
  readonly syncedIndex: number
  /**
   * Whether the manifest records how far the log was synced. If it does not, a log without a sync mark at its end may
   * lack records.
   */
  readonly isEndKnown: boolean
  /** The last entry of an intact log. Records above it are a torn end. */
  readonly lastIndex: number | undefined
  /** Tables were lost, so records at or below `flushed` are saved as well. */
  readonly isFromStart: boolean
  readonly error: string
}

/** Writes the readable records of the log to a table. */
export async function saveLog(context: RepairContext, log: LogToSave): Promise<SavedLog> {
  const { engine, directory, signal } = context
  const memtable = native.createMemtable(engine, memtableBytes)
  try {
    const { flushed } = log
    const request = {
      segments: log.walNumbers.map((number) => ({ path: join(directory, walName(number)), number })),
      flushedIndex: flushed.index,
      flushedTerm: flushed.term,
      flushedSequence: flushed.sequence,
      flushedTimeMs: flushed.timeMs,
      syncedIndex: log.syncedIndex,
      isEndKnown: log.isEndKnown,
      fromStart: log.isFromStart,
      memtable,
      ...(log.lastIndex === undefined ? {} : { lastIndex: log.lastIndex })
    }
    const { index, term, sequence, timeMs, lost } = await outcome(native.salvageWal(engine, request), signal)
    const table = context.isDryRun ? undefined : await flush(context, memtable)
    const lastSequence = Math.max(sequence, flushed.sequence, table?.sequenceLast ?? 0)
    // If the index of the last flushed record is unknown, its sequence takes its place.
    const lastIndex = flushed.index === 0 ? Math.max(index, lastSequence) : Math.max(index, flushed.index)
    const upTo = { index: lastIndex, term: Math.max(1, term), timeMs, sequence: lastSequence }
    return { table, upTo, damaged: damagedFiles(lost, log.error) }
  } finally {
    native.release(memtable)
  }
}

async function flush(context: RepairContext, memtable: native.Memtable): Promise<TableFile | undefined> {
  const { entries, rangeTombstones } = native.memtableStats(memtable)
  if (entries + rangeTombstones === 0) return undefined
  const { number, path, id } = newTable(context)
  const everything = [[new Uint8Array(0), new Uint8Array(65_600).fill(255)]]
  const { outputs } = await outcome(
    native.flushJob(context.engine, {
      memtables: [memtable],
      output: { path, id },
      table: tableOptions,
      facts: { snapshots: [], expiredMs: 0, bottommost: false, deeper: everything }
    }),
    context.signal
  )
  const [written] = outputs
  return written === undefined ? undefined : tableFileOf(number, id, written.properties)
}

// Groups the losses by segment file.
function damagedFiles(lost: readonly native.LostRecords[], error: string): DamagedFile[] {
  const files = new Map<string, native.LostRecords[]>()
  for (const one of lost) {
    const name = one.file === '' ? 'wal' : nameOf(one.file)
    files.set(name, [...(files.get(name) ?? []), one])
  }
  return [...files].map(([name, records]) => ({ name, error, lost: records.map(lostWritesOf) }))
}
