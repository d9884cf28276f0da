// The number of a database in the arguments of SELECT, MOVE, COPY and SWAPDB, with the error texts of Redis.
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { databaseIndexes } from '../../store/store.ts'
import { notANumber } from './expiry.ts'
import { wholeNumberOf } from './number.ts'

const int32 = 2n ** 31n
const notInt32 = errorReply(`value is out of range, value must between ${-int32} and ${int32 - 1n}`)
export const noSuchDatabase = errorReply('DB index is out of range')

export function databaseOf(bytes: Buffer): number | Reply {
  const index = wholeNumberOf(bytes)
  if (index === undefined) return notANumber
  if (index >= int32 || index < -int32) return notInt32
  return databaseIndexes[Number(index)] ?? noSuchDatabase
}
