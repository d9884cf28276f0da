// Reads the records of a log object.

import native from '#native'
import { toVarveError, VarveError } from '../../../base/errors.ts'
import { outcome } from '../../../disk/jobs.ts'
import type { ArchiveMoment } from '../types.ts'
import type { Chain } from './chain.ts'
import type { LogObject, Position } from './log-object.ts'

/**
 * Applies the records of a log object after a position and up to a moment. Without a memtable they are only checked.
 */
export async function unpack(
  chain: Chain,
  executor: native.Executor,
  { link, body }: LogObject,
  after: Position,
  { timeMs = Number.MAX_SAFE_INTEGER, sequence = Number.MAX_SAFE_INTEGER }: Partial<ArchiveMoment> = {},
  memtable?: native.Memtable
): Promise<native.UnpackedRecords> {
  const request = { ...after, bodyCrc: link.records?.bodyCrc ?? 0, sequenceMax: sequence, timeMsMax: timeMs, memtable }
  const unpacked = await outcome(native.unpackRecords(executor, body, request)).catch((cause: unknown) => {
    const error = toVarveError(cause)
    const isDamage = error instanceof VarveError && ['VARVE_CORRUPTION', 'VARVE_TOO_LARGE'].includes(error.code)
    throw isDamage ? chain.damage(link.number, `is damaged: ${error.message}`) : error
  })
  if (unpacked.isAtLimit || unpacked.last.index === Math.max(after.index, link.last.index)) return unpacked
  throw chain.damage(link.number, 'has other records than its header states')
}
