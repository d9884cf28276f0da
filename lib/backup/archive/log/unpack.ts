// Reads the records of a log object.

import native from '#native'
import { noBytes } from '../../../base/empty.ts'
import { toVarveError, VarveError } from '../../../base/errors.ts'
import { outcome } from '../../../disk/jobs.ts'
import type { ArchiveMoment } from '../types.ts'
import type { Chain } from './chain.ts'
import type { LogObject, Position } from './log-object.ts'

/**
 * Applies the records of a log object after a position and up to a moment. Without a memtable they are only checked.
 */
export function unpack(
  chain: Chain,
  executor: native.Executor,
  object: LogObject,
  after: Position,
  { timeMs = Number.MAX_SAFE_INTEGER, sequence = Number.MAX_SAFE_INTEGER }: Partial<ArchiveMoment> = {},
  memtable?: native.Memtable
): Promise<native.UnpackedRecords> {
  return runJob(chain, executor, object, { ...after, sequenceMax: sequence, timeMsMax: timeMs, memtable })
}

/** Checks all records of a log object, and returns them decompressed. */
export async function contentsOf(chain: Chain, executor: native.Executor, object: LogObject): Promise<Buffer> {
  chain.checkKey(object.link)
  const { records } = object.link
  if (records === undefined) return noBytes
  const after = { index: records.firstIndex - 1, term: 0, sequence: 0, timeMs: 0 }
  const limits = { sequenceMax: Number.MAX_SAFE_INTEGER, timeMsMax: Number.MAX_SAFE_INTEGER }
  return (await runJob(chain, executor, object, { ...after, ...limits, wantsContents: true })).contents ?? noBytes
}

async function runJob(
  chain: Chain,
  executor: native.Executor,
  { link, body }: LogObject,
  asked: Omit<native.UnpackRequest, 'bodyCrc'>
): Promise<native.UnpackedRecords> {
  if (link.isSealed) chain.checkKey(link)
  const request = { ...asked, bodyCrc: link.records?.bodyCrc ?? 0 }
  const unpacked = await outcome(native.unpackRecords(executor, body, request)).catch((cause: unknown) => {
    const error = toVarveError(cause)
    const isDamage = error instanceof VarveError && ['VARVE_CORRUPTION', 'VARVE_TOO_LARGE'].includes(error.code)
    throw isDamage ? chain.damage(link.number, `is damaged: ${error.message}`) : error
  })
  if (unpacked.isAtLimit || unpacked.last.index === Math.max(asked.index, link.last.index)) return unpacked
  throw chain.damage(link.number, 'has other records than its header states')
}
