// The commands that add, read and remove the entries of a stream, as in Redis, and varve's XIMPORT. XDELEX and XACKDEL
// take account of the groups that refer to an entry.
import {
  acknowledgeEach,
  addAndTrim,
  addElement,
  compareIds,
  each,
  elementAt,
  excessOf,
  fewIdsMax,
  findGroup,
  highestId,
  idAtTime,
  idInMillisecond,
  isLowest,
  limitedRanks,
  parseId,
  type ReferencePolicy,
  type Removal,
  removeEach,
  removeExcess,
  repeat,
  type StoredStream,
  type StreamId,
  type Trim
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { emptyArray, integerReply, missing, missingArray, ok, type Reply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { atLeast, integerAt, refuse, syntaxError } from '../base/arguments.ts'
import { change, save, saveInSlices, streams } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWith } from '../base/elements.ts'
import type { Keyspace, ReplyOrSteps, Steps } from '../base/keyspace.ts'
import { refusalOfOption } from '../base/refused-options.ts'
import {
  changeAll,
  entries,
  idOf,
  idReply,
  idsPerPart,
  idTextOf,
  intervalEndOf,
  invalidId,
  isPolicy,
  isSign,
  leadingIds,
  policyUsage
} from './streams.ts'

interface Options {
  readonly trim: Trim | undefined
  readonly creates: boolean
  readonly asked: ReturnType<typeof askedIdOf>
  /** The index of the first argument that is no option. */
  readonly end: number
}

function notNegative(args: Arguments, index: number, name: string): number {
  const number = integerAt(args, index)
  return number >= 0 ? number : refuse(`The ${name} argument must be >= 0.`)
}

/** The options of XADD and XTRIM, in any order. */
function optionsOf(args: Arguments, isAdding: boolean): Options {
  let keep: Trim['keep'] | undefined
  let limit: number | undefined
  let isApproximate = false
  let creates = true
  let at = 1
  let policy: Trim['policy']
  for (; at < args.length && !isSign(argument(args, at), '*'); at++) {
    const word = wordOf(argument(args, at))
    const left = args.length - 1 - at
    if ((word === 'MAXLEN' || word === 'MINID') && left > 0) {
      if (keep !== undefined) refuse('syntax error, MAXLEN and MINID options at the same time are not compatible')
      isApproximate = left > 1 && isSign(argument(args, at + 1), '~')
      at += isApproximate || (left > 1 && isSign(argument(args, at + 1), '=')) ? 2 : 1
      keep = word === 'MAXLEN' ? notNegative(args, at, word) : idOf(argument(args, at))
    } else if (word === 'LIMIT' && left > 0) limit = notNegative(args, ++at, word)
    else if (word === 'NOMKSTREAM' && isAdding) creates = false
    else if (policy === undefined && isPolicy(word)) policy = word
    else break
  }
  if (at < args.length && !isAdding) refuse(syntaxError)
  const asked = at < args.length ? askedIdOf(argument(args, at)) : undefined
  if (limit && keep === undefined) refuse('syntax error, LIMIT cannot be used without specifying a trimming strategy')
  if (keep === undefined && !isAdding) refuse('syntax error, XTRIM must be called with a trimming strategy')
  if (limit !== undefined && !isApproximate) refuse('syntax error, LIMIT cannot be used without the special ~ option')
  return { trim: keep === undefined ? undefined : { keep, isApproximate, limit, policy }, creates, asked, end: at }
}

/** Undefined for `*`. `5-*` is the first id of that millisecond, and not exact. */
function askedIdOf(bytes: Buffer): { readonly id: StreamId; readonly isExact: boolean } | undefined {
  if (isSign(bytes, '*')) return undefined
  const text = idTextOf(bytes)
  const isExact = !text.endsWith('-*')
  return {
    id:
      parseId(isExact ? text : `${text.slice(0, -1)}0`) ?? refuse(refusalOfOption('XADD', wordOf(bytes)) ?? invalidId),
    isExact
  }
}

function add(db: Keyspace, args: Arguments): ReplyOrSteps {
  const { trim, creates, asked, end } = optionsOf(args, true)
  const fields = args.slice(end + 1)
  if (fields.length === 0 || fields.length % 2 === 1) refuse("wrong number of arguments for 'xadd' command")
  if (asked?.isExact === true && isLowest(asked.id)) refuse('The ID specified in XADD must be greater than 0-0')
  const stream = streams.get(db, argument(args, 0))
  if (!creates && !stream.exists) return missing
  const { lastId } = stream
  if (compareIds(lastId, highestId) === 0)
    refuse('The stream has exhausted the last possible ID, unable to add more items')
  const id =
    asked === undefined ? idAtTime(lastId, db.nowMs) : asked.isExact ? asked.id : idInMillisecond(lastId, asked.id)
  if (id === undefined || compareIds(id, lastId) <= 0)
    refuse('The ID specified in XADD is equal or smaller than the target stream top item')
  const excess = trim === undefined ? 0 : excessOf(stream, trim, id)
  if (excess > 0) return trimming(db, stream, addAndTrim(stream, { id, fields }, excess, trim), id)
  stream.insert({ id, fields })
  save(db, stream, 'xadd')
  return idReply(id)
}

function* trimming(db: Keyspace, stream: StoredStream, steps: Steps<number>, id: StreamId): Steps<Reply> {
  const removed = yield* steps
  yield* saveInSlices(db, stream, 'xadd')
  if (removed > 0) db.notify('xtrim', stream.key)
  return idReply(id)
}

const trimUsage = '(MAXLEN | MINID) [= | ~] threshold [LIMIT count]'

const xadd: Command = {
  name: 'XADD',
  arity: -5,
  flags: ['write', 'fast'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'stream',
  summary: 'Adds an entry to a stream, and returns its id.',
  usage: `key [NOMKSTREAM] ${policyUsage} [${trimUsage}] (* | id) field value [field value ...]`,
  run: add
}

const xtrim: Command = {
  name: 'XTRIM',
  arity: -4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Removes the oldest entries of a stream, and returns their number.',
  usage: `key ${trimUsage} ${policyUsage}`,
  run: (db, args) => {
    const { trim } = optionsOf(args, false)
    const stream = streams.get(db, argument(args, 0))
    const excess = excessOf(stream, trim as Trim)
    return excess === 0 ? integerReply(0) : trimmed(db, stream, removeExcess(stream, excess, trim))
  }
}

function* trimmed(db: Keyspace, stream: StoredStream, steps: Steps<number>): Steps<Reply> {
  const removed = yield* steps
  if (removed > 0) yield* saveInSlices(db, stream, 'xtrim')
  return integerReply(removed)
}

const xdel: Command = {
  name: 'XDEL',
  arity: -3,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Removes entries of a stream, and returns how many of them existed.',
  usage: 'key id [id ...]',
  run: (db, args) => {
    const stream = streams.get(db, argument(args, 0))
    if (!stream.exists) return integerReply(0)
    if (args.length - 1 > fewIdsMax)
      return changeAll(db, stream, { args, from: 1, event: 'xdel' }, (ids) => stream.removeAll(ids))
    const ids = args.slice(1).map(idOf)
    return change(db, stream, { count: ids.length, event: 'xdel' }, (i) => stream.remove(ids[i] as StreamId))
  }
}

const xlen: Command = {
  name: 'XLEN',
  arity: 2,
  flags: ['read', 'fast'],
  keyFlags: ['RO'],
  keys: oneKey,
  group: 'stream',
  summary: 'Returns the number of entries in a stream.',
  usage: 'key',
  run: (db, args) => integerReply(streams.read(db, argument(args, 0)).size)
}

const rangeCommand = (name: string, isReverse: boolean): Command => ({
  name,
  arity: -4,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'stream',
  summary: `Returns the entries of a stream between two ids, the ${isReverse ? 'newest' : 'oldest'} first.`,
  usage: `key ${isReverse ? 'end start' : 'start end'} [COUNT count]`,
  run: (db, args) => {
    const first = intervalEndOf(argument(args, isReverse ? 2 : 1), false)
    const last = intervalEndOf(argument(args, isReverse ? 1 : 2), true)
    let count = -1
    for (const reader = new ArgumentReader(args, 3); !reader.isAtEnd;) {
      if (reader.option() !== 'COUNT') return syntaxError
      count = Math.max(0, reader.integer())
    }
    const stream = streams.read(db, argument(args, 0))
    if (!stream.exists) return emptyArray
    if (count === 0) return missingArray
    const ranks = limitedRanks(stream.ranksOfIds(first, last), 0, count, isReverse)
    return replyWith(db, entries, ranks.end - ranks.start, stream.reader(ranks, isReverse))
  }
})

const xsetid: Command = {
  name: 'XSETID',
  arity: -3,
  flags: ['write', 'fast'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'stream',
  summary: 'Sets the last id of a stream, and what it remembers of removed entries.',
  usage: 'key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]',
  run: (db, args) => {
    const lastId = idOf(argument(args, 1))
    let entriesAdded: bigint | undefined
    let maxDeletedId: StreamId | undefined
    for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
      const option = reader.option()
      if (option === 'ENTRIESADDED') entriesAdded = reader.bigint()
      else maxDeletedId = option === 'MAXDELETEDID' ? idOf(reader.bytes()) : refuse(syntaxError)
      if (entriesAdded !== undefined && entriesAdded < 0n) refuse('entries_added must be positive')
      if (maxDeletedId !== undefined && compareIds(lastId, maxDeletedId) < 0)
        refuse('The ID specified in XSETID is smaller than the provided max_deleted_entry_id')
    }
    const stream = streams.get(db, argument(args, 0))
    if (!stream.exists) refuse('no such key')
    if (stream.size > 0 && compareIds(lastId, stream.idAt(stream.size - 1)) < 0)
      refuse('The ID specified in XSETID is smaller than the target stream top item')
    if (entriesAdded !== undefined && entriesAdded < stream.size)
      refuse('The entries_added specified in XSETID is smaller than the target stream length')
    stream.setHistory({
      lastId,
      entriesAdded: entriesAdded ?? stream.entriesAdded,
      maxDeletedId: maxDeletedId === undefined || isLowest(maxDeletedId) ? stream.maxDeletedId : maxDeletedId
    })
    save(db, stream, 'xsetid')
    return ok
  }
}

export const streamEntries: readonly Command[] = [
  xadd,
  xtrim,
  xdel,
  xlen,
  rangeCommand('XRANGE', false),
  rangeCommand('XREVRANGE', true),
  xsetid
]

interface DeleteOptions {
  readonly policy: ReferencePolicy
  /** The positions of the ids among the arguments. */
  readonly start: number
  readonly end: number
}

/** [policy] IDS numids id …, in any order */
function deleteOptionsOf(args: Arguments, from: number): DeleteOptions {
  let policy: ReferencePolicy | undefined
  let start = 0
  let end = 0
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

function* allMissing(db: Keyspace, { start, end }: DeleteOptions): Steps<Reply> {
  const array = db.array()
  yield* each(db.collections, { length: end - start }, () => array.add(replies.missing))
  return array.end()
}

function* removeInParts(
  db: Keyspace,
  stream: StoredStream,
  { args, start, end }: DeleteOptions & { readonly args: Arguments },
  remove: (ids: StreamId[]) => Steps<Removal[]>
): Steps<Reply> {
  // An invalid id has to be found before the first change.
  yield* each(db.collections, { length: end - start }, (_, i) => idOf(argument(args, start + i)))
  const array = db.array()
  const { size } = stream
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
    const stream = streams.get(db, argument(args, 0))
    const options = deleteOptionsOf(args, 1)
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
    const stream = streams.get(db, argument(args, 0))
    const options = deleteOptionsOf(args, 2)
    const group = findGroup(stream, argument(args, 1))
    if (group === undefined) return allMissing(db, options)
    return removeInParts(db, stream, { args, ...options }, (ids) => acknowledgeEach(group, ids, options.policy))
  }
}

/**
 * Adds what ELEMENTS has returned of a stream. The commands of Redis cannot set all of that: the time at which a
 * consumer was seen, or a pending entry that is gone from the stream.
 */
export const ximport: Command = {
  flags: ['write'],
  keyFlags: ['RW insert'],
  keys: oneKey,
  group: 'varve',
  category: ['stream', 'varve'],
  name: 'XIMPORT',
  arity: -2,
  summary: 'Adds what ELEMENTS has returned of a stream, and returns the number of its entries.',
  usage: 'key [element ...]',
  *run(db, args) {
    const stream = streams.get(db, argument(args, 0))
    if (!stream.exists) stream.create()
    let at = 1
    yield* repeat(db.collections, () => {
      if (at === args.length) return false
      const found = elementAt(args, at)
      const [element, end] = typeof found === 'string' ? refuse(found) : found
      const fault = addElement(stream, element)
      if (fault !== undefined) refuse(fault)
      db.collections.spend(2)
      at = end
      return true
    })
    yield* saveInSlices(db, stream, 'xchange')
    return integerReply(stream.size)
  }
}
