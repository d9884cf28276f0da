// Stream ids in arguments, and ids and entries in replies.
import {
  announceChange,
  each,
  highestId,
  idBytesOf,
  idTextMax,
  lowestId,
  neighbourOf,
  parseId,
  parseIdBytes,
  type StreamEntry,
  type StreamId
} from '../../../lib/internal/collections.ts'
import { type Arguments, argument } from '../../protocol/description.ts'
import { arrayReply, type Reply, valueReply } from '../../protocol/reply.ts'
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
export function* leadingIds({ collections }: Keyspace, args: Arguments, from: number): Steps<StreamId[]> {
  const ids: StreamId[] = []
  announceChange(collections, args.length)
  yield* each(collections, { length: args.length - from }, (_, i) => {
    const id = ids.length === i ? parseIdBytes(argument(args, from + i)) : undefined
    if (id !== undefined) ids.push(id)
  })
  return ids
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
