// XDELEX and XACKDEL: remove entries with regard to the groups that refer to them, as in Redis.
import {
  acknowledgeEach,
  each,
  findGroup,
  type ReferencePolicy,
  type Removal,
  removeEach,
  type StoredStream,
  type StreamId
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { integerReply, type Reply } from '../../../base/protocol/reply.ts'
import { atLeast, refuse } from '../base/arguments.ts'
import { saveInSlices, streams } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { syntaxError } from '../base/expiry.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { idOf, leadingIds } from './ids.ts'
import { idsPerPart, isPolicy, policyUsage } from './streams.ts'

interface Options {
  readonly policy: ReferencePolicy
  /** The positions of the ids among the arguments. */
  readonly start: number
  readonly end: number
}

/** [policy] IDS numids id …, in any order */
function optionsOf(args: Arguments, from: number): Options {
  let policy: ReferencePolicy | undefined
  let [start, end] = [0, 0]
  for (let at = from; at < args.length; at++) {
    const word = wordOf(argument(args, at))
    if (word === 'IDS' && at + 1 < args.length) {
      start = at + 2
      end = start + atLeast(1, args, at + 1, 'Number of IDs must be a positive integer')
      if (end > args.length) refuse('The `numids` parameter must match the number of arguments')
      at = end - 1
    } else policy = policy === undefined && isPolicy(word) ? word : refuse(syntaxError)
  }
  return { policy: policy ?? 'KEEPREF', start, end }
}

const replies: Readonly<Record<Removal, Reply>> = {
  missing: integerReply(-1),
  removed: integerReply(1),
  referenced: integerReply(2)
}

function* allMissing(db: Keyspace, { start, end }: Options): Steps<Reply> {
  const array = db.array()
  yield* each(db.collections, { length: end - start }, () => array.add(replies.missing))
  return array.end()
}

function* removeInParts(
  db: Keyspace,
  stream: StoredStream,
  { args, start, end }: Options & { readonly args: Arguments },
  remove: (ids: StreamId[]) => Steps<Removal[]>
): Steps<Reply> {
  // An invalid id has to be found before the first change.
  yield* each(db.collections, { length: end - start }, (_, i) => idOf(argument(args, start + i)))
  const [array, { size }] = [db.array(), stream]
  for (let at = start; at < end; at += idsPerPart) {
    const ids = yield* leadingIds(db, args, at, Math.min(end, at + idsPerPart))
    for (const removal of yield* remove(ids)) array.add(replies[removal])
  }
  yield* saveInSlices(db, stream, stream.size < size ? 'xdel' : undefined)
  return array.end()
}

export const xdelex: Command = {
  name: 'XDELEX',
  arity: -5,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Removes entries of a stream with regard to its groups, and tells what has become of each.',
  usage: `key ${policyUsage} IDS numids id [id ...]`,
  run: (db, args) => {
    const [stream, options] = [streams.get(db, argument(args, 0)), optionsOf(args, 1)]
    if (!stream.exists) return allMissing(db, options)
    return removeInParts(db, stream, { args, ...options }, (ids) => removeEach(stream, ids, options.policy))
  }
}

export const xackdel: Command = {
  name: 'XACKDEL',
  arity: -6,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW update delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Acknowledges entries of a group and removes them, and tells what has become of each.',
  usage: `key group ${policyUsage} IDS numids id [id ...]`,
  run: (db, args) => {
    const [stream, options] = [streams.get(db, argument(args, 0)), optionsOf(args, 2)]
    const group = findGroup(stream, argument(args, 1))
    if (group === undefined) return allMissing(db, options)
    return removeInParts(db, stream, { args, ...options }, (ids) => acknowledgeEach(group, ids, options.policy))
  }
}
