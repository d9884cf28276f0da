// What the commands of streams share: opening a stream and finding a group in it.
import {
  type Consumer,
  findGroup,
  type ReferencePolicy,
  referencePolicies,
  type StoredGroup,
  type StoredStream,
  type StreamId
} from '../../../../lib/internal/collections.ts'
import { type Arguments, shownText } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, type Reply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { saveInSlices } from '../base/collections.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { areRisingIds, invalidId, leadingIds } from './ids.ts'

const shownBytesMax = 1_024
const shown = (bytes: Uint8Array): string => shownText(Buffer.from(bytes.subarray(0, shownBytesMax)))

/** For the commands of consumers. `context` ends the error. */
export function groupOf(stream: StoredStream, name: Buffer, context = ''): StoredGroup {
  const refusal = () => `No such key '${shown(stream.key)}' or consumer group '${shown(name)}'${context}`
  return findGroup(stream, name) ?? refuse(errorReply(refusal(), 'NOGROUP'))
}

/** For XGROUP and XINFO. */
export function managedGroupOf(stream: StoredStream, name: Buffer): StoredGroup {
  const refusal = () => `No such consumer group '${shown(name)}' for key name '${shown(stream.key)}'`
  return findGroup(stream, name) ?? refuse(errorReply(refusal(), 'NOGROUP'))
}

export const isPolicy = (word: string): word is ReferencePolicy =>
  (referencePolicies as readonly string[]).includes(word)
export const policyUsage = '[KEEPREF | DELREF | ACKED]'

/** Ids that need no sorting are taken in parts, so that their objects are freed while they are young. */
export const idsPerPart = 2_048

/** Changes a stream for arguments that all have to be ids, saves it, and replies with the number that `change` returns. */
export function* changeAll(
  db: Keyspace,
  stream: StoredStream,
  { args, from, event }: { readonly args: Arguments; readonly from: number; readonly event?: string },
  change: (ids: StreamId[]) => Steps<number>
): Steps<Reply> {
  const isInParts = args.length - from > idsPerPart && (yield* areRisingIds(db, args, from))
  let count = 0
  for (let start = from, end = from; start < args.length; start = end) {
    end = isInParts ? Math.min(args.length, start + idsPerPart) : args.length
    const ids = yield* leadingIds(db, args, start, end)
    if (start + ids.length < end) refuse(invalidId)
    count += yield* change(ids)
  }
  yield* saveInSlices(db, stream, event)
  return integerReply(count)
}

/** Finds or creates the consumer that reads or claims. */
export function meet(db: Keyspace, group: StoredGroup, name: Buffer): Consumer {
  const { consumer, isNew } = group.meet(name, Math.floor(db.nowMs))
  if (isNew) db.notify('xgroup-createconsumer', group.stream.key)
  return consumer
}
