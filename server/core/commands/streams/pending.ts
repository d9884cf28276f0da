// The commands that list, acknowledge and claim the pending entries of a consumer group, as in Redis.
import {
  type Claim,
  claim,
  claimIdle,
  compareIds,
  fetched,
  fewIdsMax,
  findGroup,
  lowestId,
  type Pending,
  type StoredGroup,
  type StreamEntry,
  type StreamId,
  visitEach,
  visitPending
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, shownText, wordOf } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  emptyArray,
  integerReply,
  missing,
  missingArray,
  type Reply,
  valueReply
} from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { integerAt, refuse, syntaxError } from '../base/arguments.ts'
import { change, saveInSlices, streams } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { replyWithAll, singles } from '../base/elements.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { bytesOfNumber } from '../base/number.ts'
import { changeAll, entryReply, groupOf, idOf, idReply, intervalEndOf, leadingIds, meet } from './streams.ts'

const xack: Command = {
  name: 'XACK',
  arity: -4,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'stream',
  summary: 'Acknowledges entries of a group, and returns how many of them were pending.',
  usage: 'key group id [id ...]',
  run: (db, args) => {
    const stream = streams.get(db, argument(args, 0))
    const group = findGroup(stream, argument(args, 1))
    if (group === undefined) return integerReply(0)
    if (args.length - 2 > fewIdsMax) return changeAll(db, stream, { args, from: 2 }, (ids) => group.acknowledgeAll(ids))
    const ids = args.slice(2).map(idOf)
    return change(db, stream, { count: ids.length }, (i) => group.acknowledge(ids[i] as StreamId))
  }
}

function* summaryOf(group: StoredGroup): Steps<Reply> {
  const { count } = group.pending()
  if (count === 0) return arrayReply([integerReply(0), missing, missing, missingArray])
  const ends = [false, true].map((isLast) => idReply((group.outerPending(lowestId, isLast) as Pending).id))
  const counts: Reply[] = []
  yield* visitEach(group.stream.store, group.consumers().reader, (consumer) => {
    const { count } = group.pending({ consumer })
    if (count > 0) counts.push(arrayReply([valueReply(consumer.name), valueReply(bytesOfNumber(count))]))
  })
  return arrayReply([integerReply(count), ...ends, arrayReply(counts)])
}

/** key group [IDLE ms] start end count [consumer] */
function* listPending(db: Keyspace, args: Arguments): Steps<Reply> {
  if (args.length < 5 || args.length > 8) return syntaxError
  const hasIdle = wordOf(argument(args, 2)) === 'IDLE'
  const [minIdleMs, at] = hasIdle ? [integerAt(args, 3), 4] : [0, 2]
  if (args.length < at + 3) return syntaxError
  const countMax = Math.max(0, integerAt(args, at + 2))
  const first = intervalEndOf(argument(args, at), false)
  const last = intervalEndOf(argument(args, at + 1), true)
  const group = groupOf(streams.read(db, argument(args, 0)), argument(args, 1))
  const name = args[at + 3]
  const consumer = name && group.consumer(name)
  if (countMax === 0 || (name !== undefined && consumer === undefined)) return emptyArray
  const range = { first, last, consumer, countMax, minIdleMs, nowMs: Math.floor(db.nowMs) }
  const produce = (visit: (row: Reply) => void): Steps<void> =>
    visitPending(group, range, (pending, owner, idleMs) =>
      visit(arrayReply([idReply(pending.id), valueReply(owner), integerReply(idleMs), deliveriesReply(pending)]))
    )
  if (minIdleMs !== 0)
    return yield* replyWithAll(
      db,
      singles((row: Reply) => row),
      produce
    )
  const array = db.array(group.pending(range).count)
  yield* produce((row) => array.add(row))
  return array.end()
}

export const deliveriesReply = ({ deliveries }: Pick<Pending, 'deliveries'>): Reply =>
  integerReply(deliveries < 1_000_000n ? Number(deliveries) : BigInt.asIntN(64, deliveries))

const xpending: Command = {
  name: 'XPENDING',
  arity: -3,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'stream',
  summary: 'Counts or lists the entries that a group has delivered and that are not acknowledged.',
  usage: 'key group [[IDLE min-idle-time] start end count [consumer]]',
  run: (db, args) =>
    args.length > 2 ? listPending(db, args) : summaryOf(groupOf(streams.read(db, argument(args, 0)), argument(args, 1)))
}

interface ClaimOptions extends Pick<Claim, 'isIdOnly' | 'isForced' | 'deliveredAt' | 'deliveries'> {
  readonly lastId: StreamId
}

function claimOptionsOf(args: Arguments, from: number, nowMs: number): ClaimOptions {
  let isIdOnly = false
  let isForced = false
  let deliveredAt = nowMs
  let deliveries = -1n
  let lastId = lowestId
  for (const reader = new ArgumentReader(args, from); !reader.isAtEnd;) {
    const option = reader.option()
    const fault = `Invalid ${option} option argument for XCLAIM`
    const hasValue = !reader.isAtEnd
    if (option === 'FORCE') isForced = true
    else if (option === 'JUSTID') isIdOnly = true
    else if (option === 'IDLE' && hasValue) deliveredAt = nowMs - reader.integer(fault)
    else if (option === 'TIME' && hasValue) deliveredAt = reader.integer(fault)
    else if (option === 'RETRYCOUNT' && hasValue) deliveries = reader.bigint(fault)
    else if (option === 'LASTID' && hasValue) lastId = idOf(reader.bytes())
    else refuse(`Unrecognized XCLAIM option '${shownText(reader.last, 128)}'`)
  }
  if (deliveredAt < 0 || deliveredAt > nowMs) deliveredAt = nowMs
  return { isIdOnly, isForced, deliveredAt, deliveries: deliveries < 0n ? undefined : deliveries, lastId }
}

const claimedReply = (entry: StreamEntry, isIdOnly: boolean): Reply =>
  isIdOnly ? idReply(entry.id) : entryReply(entry)

/** `isConsumerEnsured`: a missing consumer is created also if it gets no entry. */
export function* claimIds(db: Keyspace, args: Arguments, isConsumerEnsured: boolean): Steps<Reply> {
  const stream = streams.get(db, argument(args, 0))
  const group = groupOf(stream, argument(args, 1))
  const minIdleMs = integerAt(args, 3, 'Invalid min-idle-time argument for XCLAIM')
  const nowMs = Math.floor(db.nowMs)
  const ids = yield* leadingIds(db, args, 4)
  const { lastId, ...given } = claimOptionsOf(args, 4 + ids.length, nowMs)
  const options = { ...given, nowMs, minIdleMs, consumer: () => meet(db, group, argument(args, 2)) }
  if (compareIds(lastId, group.lastId) > 0) group.moveTo({ lastId, entriesRead: group.entriesRead })
  if (isConsumerEnsured) yield* fetched(db.collections, () => group.consumer(argument(args, 2)) ?? options.consumer())
  const array = db.array()
  yield* claim(group, ids, options, (entry) => array.add(claimedReply(entry, options.isIdOnly)))
  yield* saveInSlices(db, stream)
  return array.end()
}

const xclaim: Command = {
  name: 'XCLAIM',
  arity: -6,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'stream',
  summary: 'Passes pending entries to a consumer, and returns them.',
  usage:
    'key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] ' +
    '[JUSTID] [LASTID id]',
  run: (db, args) => claimIds(db, args, false)
}

/** Redis refuses more. */
const claimedMax = 2 ** 59

const xautoclaim: Command = {
  name: 'XAUTOCLAIM',
  arity: -6,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Passes entries that have been pending for some time to a consumer, and returns them with a cursor.',
  usage: 'key group consumer min-idle-time start [COUNT count] [JUSTID]',
  *run(db, args) {
    const minIdleMs = integerAt(args, 3, 'Invalid min-idle-time argument for XAUTOCLAIM')
    const from = intervalEndOf(argument(args, 4), false)
    let count = 100
    let isIdOnly = false
    for (const reader = new ArgumentReader(args, 5); !reader.isAtEnd;) {
      const option = reader.option()
      if (option === 'JUSTID') isIdOnly = true
      else if (option === 'COUNT') count = reader.integer('COUNT must be > 0')
      else return syntaxError
      if (count < 1 || count > claimedMax) refuse('COUNT must be > 0')
    }
    const stream = streams.get(db, argument(args, 0))
    const group = groupOf(stream, argument(args, 1))
    const options = {
      nowMs: Math.floor(db.nowMs),
      minIdleMs,
      isIdOnly,
      consumer: () => meet(db, group, argument(args, 2))
    }
    const claimed = db.array()
    const deleted = db.array()
    const next = yield* claimIdle(group, from, count, options, (id, entry) =>
      entry === 'deleted' ? deleted.add(idReply(id)) : claimed.add(claimedReply(entry, isIdOnly))
    )
    yield* saveInSlices(db, stream)
    return arrayReply([idReply(next), claimed.end(), deleted.end()])
  }
}

export const pendingCommands: readonly Command[] = [xack, xpending, xclaim, xautoclaim]
