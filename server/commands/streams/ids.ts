// Stream ids in arguments, and ids and entries in replies.
import {
  highestId,
  lowestId,
  neighbourOf,
  parseId,
  type StreamEntry,
  type StreamId,
  textOfId
} from '../../../lib/internal/collections.ts'
import { bytesOfText } from '../../protocol/number-text.ts'
import { arrayReply, type Reply, valueReply } from '../../protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { type Form, singles } from '../base/elements.ts'

export const invalidId = 'Invalid stream ID specified as stream command argument'

const idBytesMax = 127

/** The text of an argument that may be an id. */
export const idTextOf = (bytes: Buffer): string => (bytes.length > idBytesMax ? '' : bytes.toString('latin1'))

/** Whether the argument is this single character. */
export const isSign = (bytes: Buffer, sign: string): boolean => bytes.length === 1 && bytes[0] === sign.charCodeAt(0)

export const idOf = (bytes: Buffer): StreamId => parseId(idTextOf(bytes)) ?? refuse(invalidId)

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

export const idBytesOf = (id: StreamId): Buffer => bytesOfText(textOfId(id))

export const idReply = (id: StreamId): Reply => valueReply(idBytesOf(id))

export const entryReply = ({ id, fields }: StreamEntry): Reply =>
  arrayReply([idReply(id), arrayReply(fields.map(valueReply))])

export const entries: Form<StreamEntry> = singles(entryReply)
