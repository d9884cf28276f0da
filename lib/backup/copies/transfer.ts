// Copies the tables of a database that goes on changing. If the pin has to give way (engine/tree/version-pins.ts), the
// copy continues with the newest version, and keeps the tables that both have.

import { noop } from '../../base/empty.ts'
import { timers } from '../../base/timers.ts'
import { isNotFound } from '../../disk/fs.ts'
import { CopyAttempts } from '../../engine/tree/copy-attempts.ts'
import { bytesOf, fileBytesOf, filesOf, type TableFile, type Version } from '../../engine/tree/version.ts'
import { type Cancellation, type CopyOptions, Progress } from './cancellation.ts'
import { inParallel } from './parallel.ts'
import type { CopySource, SourcePin } from './source.ts'

export interface TableSink {
  readonly tablesAtOnce: number
  /** Drops the tables of earlier versions that this one lacks, and returns those that have to be added. */
  prepare(version: Version): Promise<readonly TableFile[]>
  /** Resolves when the sink does not need the file of the database any more. */
  add(table: TableFile): Promise<void>
}

/** Resolves with a version whose tables are all in the sink. It contains everything that was visible at the call. */
export async function transferTables(
  source: CopySource,
  sink: TableSink,
  options: CopyOptions,
  cancellation: Cancellation
): Promise<Version> {
  const attempts = new CopyAttempts(cancellation.what)
  const isTransferred = async (pin: SourcePin): Promise<boolean> => {
    const { version } = pin
    const missing = new Set(await sink.prepare(version))
    attempts.begin(version, bytesOf([...missing]), timers.monotonicMs())
    const progress = new Progress(fileBytesOf(version.levels), options)
    const finish = (table: TableFile): void => {
      missing.delete(table)
      pin.release(table.number)
      progress.add(table.fileBytes)
    }
    for (const table of filesOf(version.levels)) if (!missing.has(table)) finish(table)
    await inParallel(
      byUrgency(pin, [...missing]),
      () => sink.tablesAtOnce,
      async (table) => {
        cancellation.check()
        await sink.add(table)
        attempts.noteCopied(table.fileBytes)
        finish(table)
      }
    )
    return missing.size === 0
  }
  await cancellation.race(source.flush())
  for (;;) {
    cancellation.check()
    const pin = await pinOf(source, cancellation)
    try {
      if (await isTransferred(pin)) return pin.version
    } catch (error) {
      if (!isNotFound(error) || !(await pin.state(true)).hasGivenWay) throw error
    } finally {
      pin.unpin()
    }
  }
}

// Another process may take long to answer.
async function pinOf(source: CopySource, cancellation: Cancellation): Promise<SourcePin> {
  const pinning = Promise.resolve(source.pin())
  try {
    const pin = await cancellation.race(pinning)
    return { ...pin, state: (isFileMissing) => cancellation.race(Promise.resolve(pin.state(isFileMissing))) }
  } catch (error) {
    pinning.then(({ unpin }) => unpin(), noop)
    throw error
  }
}

// Replaced tables go first, because their space is freed at once. The deepest levels follow, because their tables stay
// of use for longest if the copy is interrupted.
export async function* byUrgency(
  pin: Pick<SourcePin, 'state'>,
  tables: readonly TableFile[]
): AsyncGenerator<TableFile> {
  const left = new Map(tables.toReversed().map((table) => [table.number, table]))
  for (const deepest of left.values()) {
    while (left.has(deepest.number)) {
      const { replaced, hasGivenWay } = await pin.state()
      if (hasGivenWay) return
      const table = left.get(replaced.find((number) => left.has(number)) ?? deepest.number) as TableFile
      left.delete(table.number)
      yield table
    }
  }
}
