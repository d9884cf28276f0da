// Replays the records of the write-ahead log that are not yet in tables into a memtable.

import native from '#native'
import { join, walName } from '../../disk/files.ts'
import { outcome } from '../../disk/jobs.ts'

/** What the manifest records about the log. */
export interface LogEvidence {
  readonly flushed: {
    readonly index: number
    readonly term: number
    readonly timeMs: number
    readonly sequence: number
  }
  /** The entries up to this index were on disk. A log that lacks one of them is refused as damaged. */
  readonly syncedIndex: number
}

/** Which of the entries that are not yet in tables are applied. */
export type Applies = 'all' | 'none'

/** Replays the segments in the order of their numbers. `isOwner`: see ReplayRequest. */
export function replay(
  engine: native.Engine,
  directory: string,
  walNumbers: readonly number[],
  { flushed, syncedIndex }: LogEvidence,
  memtable: native.Memtable,
  { applies = 'all', isOwner = false }: { readonly applies?: Applies; readonly isOwner?: boolean } = {}
): Promise<native.ReplayResult> {
  return outcome(
    native.replayJob(engine, {
      segments: walNumbers.map((number) => ({ path: join(directory, walName(number)), number })),
      flushedIndex: flushed.index,
      flushedTerm: flushed.term,
      flushedSequence: flushed.sequence,
      flushedTimeMs: flushed.timeMs,
      syncedIndex,
      ...(applies === 'none' ? { applyTo: flushed.index } : {}),
      memtable,
      isOwner
    })
  )
}
