// XREAD and XREADGROUP: read the entries after an id from several streams, and may wait for them, as in Redis.
import {
  deliverAgain,
  deliverNew,
  deliverOverdue,
  each,
  fetched,
  findGroup,
  findOverdue,
  hasNew,
  idBytesOf,
  neighbourOf,
  type StoredGroup,
  type StoredStream,
  type StreamEntry,
  type StreamId
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  missingArray,
  type Reply,
  valueReply
} from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { integerAt, refuse, syntaxError } from '../base/arguments.ts'
import { holds } from '../base/blocking.ts'
import { saveInSlices, streams } from '../base/collections.ts'
import type { Blocking, Command } from '../base/command.ts'
import { replyWith } from '../base/elements.ts'
import { CommandRefusal, isSteps, type Keyspace, type ReplyOrSteps, type Steps } from '../base/keyspace.ts'
import { bytesOfNumber } from '../base/number.ts'
import { deliveriesReply } from './pending.ts'
import { entries, entryReply, groupOf, idOf, idReply, isSign, meet } from './streams.ts'

interface Read {
  readonly countMax: number
  /** The index of the timeout; undefined without BLOCK. */
  readonly timeoutAt: number | undefined
  /** The names of group and consumer. */
  readonly names: readonly [Buffer, Buffer] | undefined
  readonly needsAcknowledgement: boolean
  /** Undefined without CLAIM. */
  readonly minIdleMs: number | undefined
  readonly keys: readonly Buffer[]
  readonly ids: readonly Buffer[]
}

function timeoutAtIndex(args: Arguments, at: number): number {
  const ms = integerAt(args, at, 'timeout is not an integer or out of range')
  if (ms < 0) refuse('timeout is negative')
  return ms || Number.POSITIVE_INFINITY
}

function minIdleAt(args: Arguments, at: number): number {
  const ms = integerAt(args, at, 'min-idle-time is not an integer or out of range')
  return ms < 0 ? refuse('min-idle-time must be a positive integer') : ms
}

const unbalanced = (name: string): string =>
  `Unbalanced '${name.toLowerCase()}' list of streams: for each stream key an ` +
  `${name === 'XREAD' ? "ID, '+', or '$'" : "ID or '>'"} must be specified.`

function readOf(args: Arguments, name: string): Read {
  const forGroups = (word: string): unknown =>
    name === 'XREADGROUP' || refuse(`The ${word} option is only supported by XREADGROUP. You called XREAD instead.`)
  let count = 0
  let needsAcknowledgement = true
  let timeoutAt: Read['timeoutAt']
  let names: Read['names']
  let minIdleMs: number | undefined
  for (const reader = new ArgumentReader(args); !reader.isAtEnd;) {
    const option = reader.option()
    const { left } = reader
    if (option === 'STREAMS' && left > 0) {
      if (left % 2 === 1) refuse(unbalanced(name))
      if (name === 'XREADGROUP' && names === undefined) refuse('Missing GROUP option for XREADGROUP')
      const countMax = count > 0 ? count : Number.POSITIVE_INFINITY
      const keys = reader.list(left / 2)
      const ids = reader.list(left / 2)
      return { countMax, timeoutAt, names, needsAcknowledgement, minIdleMs, keys, ids }
    }
    if (option === 'BLOCK') {
      timeoutAt = reader.skip()
      timeoutAtIndex(args, timeoutAt)
    } else if (option === 'COUNT') count = reader.integer()
    else if (option === 'GROUP' && left > 1 && forGroups(option)) names = [reader.bytes(), reader.bytes()]
    else if (option === 'NOACK' && forGroups(option)) needsAcknowledgement = false
    else if (option === 'CLAIM' && left > 0 && forGroups(option)) minIdleMs = minIdleAt(args, reader.skip())
    else break
  }
  return refuse(syntaxError)
}

/** Undefined if the arguments are invalid. */
function validReadOf(args: Arguments, name: string): Read | undefined {
  try {
    return readOf(args, name)
  } catch (error) {
    if (error instanceof CommandRefusal) return undefined
    throw error
  }
}

const blockingOf = (name: string): Blocking => ({
  timeoutOf: (args) => {
    const at = validReadOf(args, name)?.timeoutAt
    return at === undefined ? undefined : timeoutAtIndex(args, at)
  },
  withTimeout: (args, ms) =>
    args.with(
      readOf(args, name).timeoutAt as number,
      bytesOfNumber(Number.isFinite(ms) ? Math.max(1, Math.ceil(ms)) : 0)
    ),
  timeoutReply: missingArray
})

/** The entries of each stream under its key: a map in RESP3, and pairs in RESP2. */
function* streamsReply<Found extends { readonly stream: StoredStream }>(
  db: Keyspace,
  all: readonly Found[],
  entriesOf: (found: Found) => ReplyOrSteps
): Steps<Reply> {
  const outer = db.version === 3 ? db.array(2 * all.length, 'map') : db.array(all.length)
  for (const found of all) {
    const pair = db.version === 3 ? outer : db.array(2)
    pair.add(valueReply(found.stream.key))
    const outcome = entriesOf(found)
    pair.add(isSteps(outcome) ? yield* outcome : outcome)
    if (pair !== outer) outer.add(pair.end())
    db.collections.spend(streamUnits)
    if (db.isSliceOver) yield
  }
  return outer.end()
}

/** The work for a stream in a reply, without its entries. */
const streamUnits = 30

/** Without COUNT, a request that has waited gets at most this many entries. */
const wokenCountMax = 1_000

/** A request that has waited reads only the stream that was written. */
function narrowed({ readyKey }: Keyspace, options: Read): Read {
  if (readyKey === undefined) return options
  const id = argument(
    options.ids,
    options.keys.findIndex((key) => key.equals(readyKey))
  )
  const countMax = Number.isFinite(options.countMax) ? options.countMax : wokenCountMax
  return { ...options, keys: [readyKey], ids: [id], countMax }
}

/** The request keeps the wait queues of its first execution. */
const waitAgain = (db: Keyspace): Reply => db.waitFor({ keys: [], queues: [] }, missingArray)

const notForXread = 'The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.'

/** The id after which XREAD begins. `+` asks for the last entry, and `$` for later ones. */
function startOf(stream: StoredStream, given: Buffer): StreamId {
  if (isSign(given, '+') && stream.size > 0) return neighbourOf(stream.idAt(stream.size - 1), -1) ?? stream.lastId
  if (isSign(given, '+') || isSign(given, '$')) return stream.lastId
  return isSign(given, '>') ? refuse(notForXread) : idOf(given)
}

function* read(db: Keyspace, args: Arguments): Steps<Reply> {
  const options = readOf(args, 'XREAD')
  const { keys, ids, countMax, timeoutAt } = narrowed(db, options)
  if (db.readyKey !== undefined && !holds(db, db.readyKey, 'stream')) return waitAgain(db)
  const found: { readonly stream: StoredStream; readonly start: number; readonly end: number }[] = []
  const resolved: StreamId[] = []
  yield* each(db.collections, keys, (key, i) => {
    const stream = streams.read(db, key)
    const given = argument(ids, i)
    const after = startOf(stream, given)
    const ranks = stream.ranksAfter(after, countMax)
    resolved.push(after)
    if (ranks.start >= ranks.end) return
    found.push({ stream, ...ranks })
    db.countHeldCollection()
  })
  if (found.length > 0)
    return yield* streamsReply(db, found, (one) => replyWith(db, entries, one.end - one.start, one.stream.reader(one)))
  if (timeoutAt === undefined) return missingArray
  if (db.readyKey !== undefined) return waitAgain(db)
  const queues = resolved.map((id) => `after ${idBytesOf(id)}`)
  return db.waitFor({ keys, queues, args: [...args.slice(0, -ids.length), ...resolved.map(idBytesOf)] }, missingArray)
}

/** Undefined for new entries. */
function groupStartOf(given: Buffer): StreamId | undefined {
  if (isSign(given, '>')) return undefined
  if (!isSign(given, '$') && !isSign(given, '+')) return idOf(given)
  return refuse(
    `The ${given} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ` +
      `specifying a proper ID, or use the > ID to get new messages. The ${given} ID would just return an empty result set.`
  )
}

interface GroupRead {
  readonly group: StoredGroup
  /** Undefined for new entries. */
  readonly after: StreamId | undefined
}

/** With CLAIM, an entry also has the time since its last delivery, and the number of its deliveries before this one. */
const claimedReply = ({ id, fields }: StreamEntry, idleMs = 0, deliveries = 0n): Reply =>
  arrayReply([idReply(id), arrayReply(fields.map(valueReply)), integerReply(idleMs), deliveriesReply({ deliveries })])

/** Consumers that claim after different times wait for different entries. */
const queueOf = ({ names, minIdleMs }: Read): string =>
  `${minIdleMs === undefined ? '' : `claim ${minIdleMs} `}group ${names?.[0].toString('latin1')}`

/** Replies with the entries of one stream. If there are none, it returns the time at which one can be claimed. */
function* deliver(db: Keyspace, options: Read, { group, after }: GroupRead): Steps<Reply | number> {
  const { names, countMax, needsAcknowledgement, minIdleMs } = options
  const store = db.collections
  const nowMs = Math.floor(db.nowMs)
  if (after === undefined && db.mustWait(group.stream.key, queueOf(options))) return Number.POSITIVE_INFINITY
  const claims = after === undefined && minIdleMs !== undefined
  const overdue = claims ? yield* findOverdue(group, nowMs - minIdleMs, countMax) : undefined
  const dueCount = overdue?.due.length ?? 0
  const consumer = yield* fetched(store, () =>
    after !== undefined || dueCount > 0 || hasNew(group) ? meet(db, group, names?.[1] as Buffer) : undefined
  )
  if (consumer === undefined) return (overdue?.earliestAt ?? Number.POSITIVE_INFINITY) + (minIdleMs ?? 0)
  const array = db.array()
  if (overdue !== undefined)
    yield* deliverOverdue(group, consumer, overdue.due, (entry, { deliveredAt, deliveries }) =>
      array.add(claimedReply(entry, Math.floor(nowMs - deliveredAt), deliveries))
    )
  if (after === undefined)
    yield* deliverNew(group, { consumer, countMax: countMax - dueCount }, needsAcknowledgement, (entry) =>
      array.add(claims ? claimedReply(entry) : entryReply(entry))
    )
  else
    yield* deliverAgain(group, { consumer, countMax }, after, (id, entry) =>
      array.add(entry === undefined ? arrayReply([idReply(id), missingArray]) : entryReply(entry))
    )
  yield* saveInSlices(db, group.stream)
  return array.end()
}

const keyIsGone = errorReply('the stream key no longer exists', 'UNBLOCKED')
const groupIsGone = errorReply('the consumer group this client was blocked on no longer exists', 'NOGROUP')

/** These are the errors of Redis 7.0, by which the released clients of varve recognise a removed stream. */
function checkStillThere(db: Keyspace, key: Buffer, group: Buffer): void {
  if (!holds(db, key, 'stream')) refuse(keyIsGone)
  if (findGroup(streams.get(db, key), group) === undefined) refuse(groupIsGone)
}

function* readAsGroup(db: Keyspace, args: Arguments): Steps<Reply> {
  const options = narrowed(db, readOf(args, 'XREADGROUP'))
  const { keys, ids, names, timeoutAt } = options
  if (db.readyKey !== undefined) checkStillThere(db, db.readyKey, names?.[0] as Buffer)
  const reads: GroupRead[] = []
  // A key that is named twice is changed through one object.
  const groups = new Map<string, StoredGroup>()
  yield* each(db.collections, keys, (key, i) => {
    const name = key.toString('latin1')
    const group =
      groups.get(name) ?? groupOf(streams.get(db, key), names?.[0] as Buffer, ' in XREADGROUP with GROUP option')
    reads.push({ group, after: groupStartOf(argument(ids, i)) })
    db.countHeldCollection()
    groups.set(name, group)
  })
  const found: { readonly stream: StoredStream; readonly reply: Reply }[] = []
  let wakeAt = Number.POSITIVE_INFINITY
  for (const one of reads) {
    const { stream } = one.group
    const outcome = yield* deliver(db, options, one)
    if (typeof outcome !== 'number') found.push({ stream, reply: outcome })
    else wakeAt = Math.min(wakeAt, outcome, stream.expiresAt ?? wakeAt)
    db.collections.spend(3)
    if (db.isSliceOver) yield
  }
  if (found.length > 0) return yield* streamsReply(db, found, ({ reply }) => reply)
  if (timeoutAt === undefined) return missingArray
  const queue = queueOf(options)
  return db.waitFor(
    { keys, queues: keys.map(() => queue), needsKey: true, expiresInMs: wakeAt - db.nowMs },
    missingArray
  )
}

const common = (name: string, from: number): Pick<Command, 'name' | 'group' | 'keysIn' | 'keysAfter' | 'blocking'> => ({
  name,
  group: 'stream',
  keysIn: (args) => validReadOf(args, name)?.keys ?? [],
  keysAfter: { word: 'STREAMS', from },
  blocking: blockingOf(name)
})

const xread: Command = {
  ...common('XREAD', 1),
  arity: -4,
  flags: ['read', 'blocking'],
  keyFlags: ['RO access'],
  summary: 'Returns the entries of streams after given ids, or waits for some.',
  usage: '[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]',
  run: read
}

const xreadgroup: Command = {
  ...common('XREADGROUP', 4),
  arity: -7,
  flags: ['write', 'allow_oom', 'blocking'],
  keyFlags: ['RW access update'],
  summary: 'Delivers new or pending entries of streams to a consumer of a group, or waits for new ones.',
  usage:
    'GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] ' +
    'STREAMS key [key ...] id [id ...]',
  run: readAsGroup
}

export const streamReads: readonly Command[] = [xread, xreadgroup]
