// Makes a checkpoint: an independent database in another directory. Its tables are hard links, which take hardly any
// time or space, or copies where links are not possible. Writes continue meanwhile.
//
// The checkpoint contains everything that was visible at the call. It may also contain later writes, if they were
// flushed together with earlier ones.

import { timers } from '../../base/timers.ts'
import { checkPath } from '../../disk/directory.ts'
import { join, tableName } from '../../disk/files.ts'
import { bytesOf } from '../../engine/tree/version.ts'
import { Cancellation, type CopyOptions, checkOptions, Progress } from './cancellation.ts'
import { type CopySource, withPinned } from './source.ts'
import { copyTable, linkFile } from './tables.ts'
import { Target } from './target.ts'

/** The result of `checkpoint`. */
export interface Checkpoint {
  /** The number of table files, and their total size. */
  readonly tables: number
  readonly bytes: number
  /** Milliseconds for flushing the memtable. */
  readonly flushMs: number
  /** Milliseconds for everything else: links, manifest, syncs. */
  readonly linkMs: number
  /** The checkpoint contains all writes up to this sequence. */
  readonly sequence: number
}

/** @internal */
export async function checkpoint(
  source: CopySource,
  directory: string,
  options: CopyOptions = {}
): Promise<Checkpoint> {
  checkPath('checkpoint', directory)
  checkOptions('checkpoint', options)
  const path = source.outside.absolute(directory)
  const cancellation = new Cancellation('The checkpoint', source.closing, options.signal)
  cancellation.check()
  try {
    return await withPinned(source, cancellation, async ({ version }, flushMs) => {
      const start = timers.monotonicMs()
      const tables = version.levels.flat()
      const bytes = bytesOf(tables)
      const progress = new Progress(bytes, options)
      const target = await Target.make(source.outside, path, 'checkpoint', source.disk.key)
      try {
        for (const table of tables) {
          cancellation.check()
          const to = target.pathOf(table)
          const from = join(source.directory, tableName(table.number))
          const isLinked = await linkFile(source.disk, from, target.disk, to)
          if (!isLinked) await copyTable(source, table, target.disk, to, cancellation)
          progress.add(table.fileBytes)
        }
        cancellation.check()
        await target.finish(version, source.random(16))
      } catch (error) {
        await target.discard()
        throw error
      }
      const linkMs = Math.round(timers.monotonicMs() - start)
      return { tables: tables.length, bytes, flushMs, linkMs, sequence: version.flushed.sequence }
    })
  } catch (error) {
    throw cancellation.reason(error)
  }
}
