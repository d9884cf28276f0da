// Stream ids in arguments, and ids and entries in replies.
import {
  announceChange,
  compareIds,
  each,
  highestId,
  idBytesOf,
  idTextMax,
  lowestId,
  neighbourOf,
  parseId,
  parseIdBytes,
  repeat,
  type StreamEntry,
  type StreamId
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { arrayReply, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { type Form, singles } from '../base/elements.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'

export const invalidId = 'Invalid stream ID specified as stream command argument'

/** The text of an argument that may be an id. */
export const idTextOf = (bytes: Buffer): string => (bytes.length > idTextMax ? '' : bytes.toString('latin1'))

/** Whether the argument is this single character. */
export const isSign = (bytes: Buffer, sign: string): boolean => bytes.length === 1 && bytes[0] === sign.charCodeAt(0)

export const idOf = (bytes: Buffer): StreamId => parseIdBytes(bytes) ?? refuse(invalidId)

/** The ids from an index on, up to the first argument that is none. They are for a change. */
export function* leadingIds(
  { collections }: Keyspace,
  args: Arguments,
  from: number,
  end: number = args.length
): Steps<StreamId[]> {
  const ids: StreamId[] = []
  announceChange(collections, end - from)
  yield* each(collections, { length: end - from }, (_, i) => {
    const id = ids.length === i ? parseIdBytes(argument(args, from + i)) : undefined
    if (id !== undefined) ids.push(id)
  })
  return ids
}

/** Whether all arguments from an index on are ids, and none is below the one before it. */
export function* areRisingIds({ collections }: Keyspace, args: Arguments, from: number): Steps<boolean> {
  let [at, before] = [from, lowestId]
  announceChange(collections, args.length - from)
  yield* repeat(collections, () => {
    const id = parseIdBytes(argument(args, at))
    if (id === undefined || compareIds(id, before) < 0) return false
    before = id
    collections.spend(1)
    return ++at < args.length
  })
  return at === args.length
}

/** It also takes `-` and `+`. */
export function boundOf(bytes: Buffer, isEnd = false): StreamId {
  if (isSign(bytes, '-')) return lowestId
  return isSign(bytes, '+') ? highestId : (parseId(idTextOf(bytes), isEnd) ?? refuse(invalidId))
}

/** The first or last id of an interval. After `(` the id itself is left out. */
export function intervalEndOf(bytes: Buffer, isEnd: boolean): StreamId {
  if (bytes.length < 2 || bytes[0] !== 0x28) return boundOf(bytes, isEnd)
  const id = parseId(idTextOf(bytes.subarray(1)), isEnd) ?? refuse(invalidId)
  return neighbourOf(id, isEnd ? -1 : 1) ?? refuse(`invalid ${isEnd ? 'end' : 'start'} ID for the interval`)
}

export const idReply = (id: StreamId): Reply => valueReply(idBytesOf(id))

export const entryReply = ({ id, fields }: StreamEntry): Reply =>
  arrayReply([idReply(id), arrayReply(fields.map(valueReply))])

export const entries: Form<StreamEntry> = singles(entryReply)
