// Restores a moment of an archive: the newest base before it, and the whole records from there on.

import { types } from 'node:util'
import { invalid } from '../../base/errors.ts'
import { bytesOf } from '../../engine/tree/version.ts'
import { type Cancellation, type CopyOptions, Progress } from '../copies/cancellation.ts'
import type { Restored, RestoreOptions } from '../copies/restore.ts'
import type { Archive } from './archive.ts'
import { bytesOfObjects } from './chain.ts'
import { type ReplayContext, replay } from './replay.ts'
import type { Moment } from './spans.ts'

/** Without a zone, the moment would depend on the machine. */
const timePattern = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/i

function timeMsOf(time: unknown): number {
  if (typeof time === 'number' || types.isDate(time)) return new Date(time).getTime()
  const [text, day = ''] = (typeof time === 'string' && timePattern.exec(time.trim())) || []
  // Date.parse takes February 30 for a day in March.
  return text !== undefined && new Date(day).toJSON()?.startsWith(day) ? Date.parse(text) : Number.NaN
}

export function momentOf({ time, sequence, backup }: RestoreOptions): Moment {
  if ([time, sequence, backup].filter((given) => given !== undefined).length > 1) {
    throw invalid('restore takes only one of time, sequence and backup.')
  }
  if (sequence !== undefined) {
    if (Number.isSafeInteger(sequence) && sequence >= 0) return { sequence }
    throw invalid(`sequence must be a whole number from 0, not ${String(sequence)}.`)
  }
  if (time === undefined) return {}
  const timeMs = timeMsOf(time)
  if (timeMs >= 0) return { timeMs }
  throw invalid(
    `time must be a Date, milliseconds since 1970, or a text like 2026-01-31T12:00:00Z, not ${String(time)}.`
  )
}

/** Fills the target and makes it a database. After a failure, the caller removes its files. */
export async function restoreRoute(
  { chain, repository }: Archive,
  context: Omit<ReplayContext, 'chain' | 'progress'>,
  options: CopyOptions,
  cancellation: Cancellation
): Promise<Restored> {
  const { route, target, random } = context
  const { base, span, lastNumber } = route
  const listed = await chain.listExpected(Math.max(1, base.id), lastNumber)
  const total = bytesOf(base.tables.map(({ table }) => table)) + bytesOfObjects(listed)
  const progress = new Progress(total, options)
  await repository.restoreTables(base, target, progress, cancellation)
  const version = await replay({ ...context, chain, progress }, listed)
  options.onProgress?.(total, total)
  cancellation.check()
  await target.finish(version, random(16))
  const tables = version.levels.flat()
  const { sequence, timeMs } = version.flushed
  const reached = { sequence, timeMs: route.timeMs ?? Math.max(timeMs, span.first.timeMs), series: span.series }
  return { id: base.id, tables: tables.length, bytes: bytesOf(tables), ...reached }
}
