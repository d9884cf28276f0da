// APPLY: executes several writes atomically if all checks hold. It exposes the engine's atomic primitive; Redis has no
// such command.
//
//   APPLY [SYNC] [EPOCH epoch] [WITHSLOTS]
//                { IF key sequence | IFVALUE key value | IFEXISTS key } [EACH]
//                { PUT key value | PUTPX key value ms | PUTPXAT key value time | DEL key | DELRANGE from to |
//                  TOUCHPX key ms | TOUCHPXAT key time | PERSIST key }
//   APPLY [SYNC] { check } ( INCRBYPX key n ms | INCRBYPXAT key n time )
//
//   APPLY IF stock 17 PUT stock 4 PUT sold 9   →  +OK, or nil if the entry of `stock` does not have sequence 17
//
// 1. Sequence 0 checks that the key is missing. All checks run before the first write.
// 2. DELRANGE removes keys from `from` (inclusive) to `to` (exclusive); an empty `to` is the end of all keys.
// 3. TOUCHPX, TOUCHPXAT and PERSIST change only the expiry of a key of any type, and do nothing if it is missing.
// 4. With SYNC the reply comes after the writes are on disk.
// 5. Each shard has its own sequences, so there a sequence above 0 needs the EPOCH that ENTRIES has returned with it.
// 6. A shard that lacks some slots takes DELRANGE only with WITHSLOTS. The reply is then the slots that it owns.
// 7. INCRBYPX and INCRBYPXAT reply like INCRBY, and set the expiry only if they create the key.
// 8. Indexes check the state after all writes, and with EACH after each of them.

import { keyExpiryOf } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { errorReply, missing, ok, type Reply } from '../../../base/protocol/reply.ts'
import { ifWithEpoch } from '../../../base/protocol/shard-scopes.ts'
import type { Key, Range, StoreOperation } from '../../store/store.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { notANumber } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { expireAt, setExpiring, timeOfDate } from '../base/expiry.ts'
import type { Keyspace } from '../base/keyspace.ts'
import { wholeNumberOf } from '../base/number.ts'
import { lacksSlots, onlyWith, slotsReply } from '../base/slots.ts'
import { delrange, rangeOf } from '../keys/range.ts'
import { add } from '../strings/increment.ts'

type Check =
  | { readonly key: Key; readonly sequence: number | 'any'; readonly value?: undefined }
  | { readonly key: Key; readonly value: Buffer }

/** A write. `putFor` is a put whose expiry time is relative to the time of the write. */
type ApplyOperation =
  | StoreOperation
  | { readonly type: 'putFor'; readonly key: Key; readonly value: Buffer; readonly ttlMs: number }
  | { readonly type: 'touch'; readonly key: Key; readonly ttlMs?: number; readonly expiresAt?: number }
  | Increment

interface Increment {
  readonly type: 'increment'
  readonly key: Key
  readonly by: bigint
  readonly ms: number
  readonly isRelative: boolean
}

interface Parsed {
  readonly sync: boolean
  readonly epoch: number | undefined
  readonly withSlots: boolean
  readonly checksEach: boolean
  readonly checks: readonly Check[]
  readonly operations: readonly ApplyOperation[]
}

const argumentsOf: Readonly<Record<string, number>> = {
  SYNC: 0,
  IF: 2,
  IFVALUE: 2,
  IFEXISTS: 1,
  PUT: 2,
  PUTPX: 3,
  PUTPXAT: 3,
  DEL: 1,
  DELRANGE: 2,
  TOUCHPX: 2,
  TOUCHPXAT: 2,
  PERSIST: 1,
  INCRBYPX: 3,
  INCRBYPXAT: 3,
  EPOCH: 1,
  WITHSLOTS: 0,
  EACH: 0
}

const noEpoch = errorReply(
  'In a sharded cluster, a condition needs the sequence and the epoch of the entry: { sequence, epoch } in varve/client, EPOCH in APPLY.',
  'NOEPOCH'
)

const noEach = errorReply('EACH cannot check an index by function. Send each write in a request of its own.')

export const apply: Command = {
  name: 'APPLY',
  arity: -2,
  flags: ['write'],
  keysIn: (args) => {
    const parsed = parse(args)
    return 'kind' in parsed ? [] : keysOf(parsed)
  },
  rangesIn: (args) => {
    const parsed = parse(args)
    return 'kind' in parsed ? [] : rangesOf(parsed)
  },
  keyFlagsIn: (args) => {
    const parsed = parse(args)
    const checks = 'kind' in parsed ? [] : parsed.checks
    const isIncrement = !('kind' in parsed) && parsed.operations[0]?.type === 'increment'
    return [
      ...checks.map(({ value }) => (value === undefined ? 'RO' : 'RO access')),
      isIncrement ? 'RW access update' : 'OW update'
    ]
  },
  partIn: (args) => (apply.rangesIn?.(args).length === 0 ? undefined : delrange),
  addsData: (args) => {
    const parsed = parse(args)
    return (
      !('kind' in parsed) &&
      parsed.operations.some(({ type }) => type === 'put' || type === 'putFor' || type === 'increment')
    )
  },
  *obstaclesIn(args) {
    const parsed = parse(args)
    if ('kind' in parsed) return
    const [range] = rangesOf(parsed)
    const [key] = keysOf(parsed)
    const check = parsed.checks.find(needsEpoch)
    if (range !== undefined) yield key === undefined ? ['divided'] : ['slots', key, range.gte ?? Buffer.alloc(0)]
    const isMarked = (word: Buffer, at: number): boolean => word === check?.key && String(args[at - 1]) === ifWithEpoch
    if (check !== undefined && !args.some(isMarked)) yield ['noEpoch', check.key]
  },
  group: 'varve',
  summary: 'Checks entries and writes, all at once or not at all.',
  usage:
    '[SYNC] [EPOCH epoch] [WITHSLOTS] [IF key sequence | IFVALUE key value | IFEXISTS key ...] [EACH] ' +
    '[PUT key value | PUTPX key value milliseconds | PUTPXAT key value time | DEL key | DELRANGE from to | ' +
    'TOUCHPX key milliseconds | TOUCHPXAT key time | ' +
    'INCRBYPX key increment milliseconds | INCRBYPXAT key increment time | PERSIST key ...]',
  needsSync: (args) => {
    const parsed = parse(args)
    return !('kind' in parsed) && parsed.sync
  },
  *run(db, args) {
    const parsed = parse(args)
    if ('kind' in parsed) return parsed
    const { ownership } = db
    const refusal = ownership === undefined && parsed.epoch === undefined ? undefined : shardRefusal(parsed, db)
    if (refusal !== undefined) return refusal
    const checksEach = parsed.checksEach && db.caller.server.store.indexes.mayExist
    if (checksEach && db.indexes.byFunction().length > 0) return noEach
    if (!parsed.checks.every((check) => holds(check, db))) return missing
    // A refusal has to precede the first write.
    const operations = parsed.operations.map((operation) => withStoredTime(operation, db))
    for (const operation of operations) {
      if (db.isSliceOver) yield
      if (operation.type === 'increment') return increment(operation, db)
      perform(operation, db)
      if (checksEach) yield* db.indexes.open()
    }
    return parsed.withSlots ? slotsReply(ownership) : ok
  }
}

const needsEpoch = (check: Check): boolean =>
  check.value === undefined && check.sequence !== 'any' && check.sequence > 0

function shardRefusal(parsed: Parsed, { ownership }: Keyspace): Reply | undefined {
  if (!parsed.withSlots && rangesOf(parsed).length > 0 && lacksSlots(ownership)) return onlyWith('WITHSLOTS')
  const check = parsed.checks.find(needsEpoch)
  if (check === undefined || ownership?.epochOf(check.key) === parsed.epoch) return undefined
  return parsed.epoch === undefined ? noEpoch : missing
}

function holds(check: Check, db: Keyspace): boolean {
  const entry = db.get(check.key, check.value !== undefined)
  if (check.value !== undefined) return entry?.value.equals(check.value) === true
  return check.sequence === 'any' ? entry !== undefined : (entry?.sequence ?? 0) === check.sequence
}

function withStoredTime(operation: ApplyOperation, db: Keyspace): ApplyOperation {
  if (operation.type === 'increment')
    return operation.isRelative ? operation : { ...operation, ms: timeOfDate(operation.ms, db) }
  if (!('expiresAt' in operation) || operation.expiresAt === undefined) return operation
  return { ...operation, expiresAt: timeOfDate(operation.expiresAt, db) }
}

function increment({ key, by, ms, isRelative }: Increment, db: Keyspace): Reply {
  const isNew = db.get(key) === undefined
  const reply = add(db, key as Buffer, by)
  const created = isNew ? db.get(key) : undefined
  if (created !== undefined) expireAt(db, key, created, isRelative ? db.nowMs + ms : ms)
  return reply
}

function perform(operation: Exclude<ApplyOperation, Increment>, db: Keyspace): void {
  if (operation.type === 'del') db.del(operation.key)
  else if (operation.type === 'deleteRange') db.deleteRange(operation.range)
  else if (operation.type === 'touch') {
    const { key, ttlMs, expiresAt } = operation
    const entry = db.getAny(key)
    const at = ttlMs === undefined ? expiresAt : db.nowMs + ttlMs
    if (entry !== undefined && keyExpiryOf(entry) !== at) expireAt(db, key, entry, at)
  } else if (operation.type === 'putFor') setExpiring(db, operation.key, operation.value, db.nowMs + operation.ttlMs)
  else if (operation.expiresAt === undefined) db.put(operation.key, operation.value)
  else setExpiring(db, operation.key, operation.value, operation.expiresAt)
}

function parse(args: Arguments): Parsed | Reply {
  let sync = false
  let withSlots = false
  let checksEach = false
  let epoch: number | undefined
  const checks: Check[] = []
  const operations: ApplyOperation[] = []
  for (const reader = new ArgumentReader(args); !reader.isAtEnd;) {
    const word = reader.option()
    const count = argumentsOf[word]
    if (count === undefined) return errorReply(`APPLY knows no ${shown(word)}, there are ${known}`)
    if (count > reader.left) return errorReply(`wrong number of arguments of ${word}`)
    const operands = reader.list(count)
    if (word === 'SYNC') sync = true
    else if (word === 'WITHSLOTS') withSlots = true
    else if (word === 'EACH') checksEach = true
    else if (word === 'EPOCH') {
      epoch = numberOf(argument(operands, 0), 0)
      if (epoch === undefined) return errorReply('an epoch is a whole number')
    } else if (word.startsWith('IF')) {
      if (operations.length > 0) return errorReply(`${word} stands before what is written`)
      const check = checkOf(word, operands)
      if ('kind' in check) return check
      checks.push(check)
    } else {
      const operation = operationOf(word, operands)
      if ('kind' in operation) return operation
      operations.push(operation)
    }
  }
  if (operations.length > 1 && operations.some(({ type }) => type === 'increment'))
    return errorReply('an increment must be the only write of APPLY')
  return { sync, epoch, withSlots, checksEach, checks, operations }
}

function checkOf(word: string, operands: Arguments): Check | Reply {
  const key = argument(operands, 0)
  if (word === 'IFEXISTS') return { key, sequence: 'any' }
  if (word === 'IFVALUE') return { key, value: argument(operands, 1) }
  const sequence = numberOf(argument(operands, 1), 0)
  return sequence === undefined ? errorReply('a sequence is a whole number, 0 for none') : { key, sequence }
}

function operationOf(word: string, operands: Arguments): ApplyOperation | Reply {
  const key = argument(operands, 0)
  if (word === 'DEL') return { type: 'del', key }
  if (word === 'PERSIST') return { type: 'touch', key }
  const value = argument(operands, 1)
  if (word === 'DELRANGE') return { type: 'deleteRange', range: rangeOf(key, value) }
  if (word === 'PUT') return { type: 'put', key, value }
  const ms = numberOf(argument(operands, operands.length - 1), 1)
  if (ms === undefined) return errorReply("invalid expire time in 'apply' command")
  if (word.startsWith('INCRBY')) {
    const by = wholeNumberOf(value)
    return by === undefined ? notANumber : { type: 'increment', key, by, ms, isRelative: word === 'INCRBYPX' }
  }
  if (word.startsWith('TOUCH')) return { type: 'touch', key, [word === 'TOUCHPX' ? 'ttlMs' : 'expiresAt']: ms }
  return word === 'PUTPX' ? { type: 'putFor', key, value, ttlMs: ms } : { type: 'put', key, value, expiresAt: ms }
}

/** The largest time that a Date can represent. */
const timeMsMax = 8.64e15

function numberOf(bytes: Buffer, min: number): number | undefined {
  const number = wholeNumberOf(bytes)
  return number === undefined || number < min || number > timeMsMax ? undefined : Number(number)
}

const known = Object.keys(argumentsOf).join(' ')
const shown = (word: string): string => (/^[\x21-\x7e]+$/.test(word) ? word : 'such word')

const keysOf = ({ checks, operations }: Parsed): Key[] => [
  ...checks.map(({ key }) => key),
  ...operations.flatMap((operation) => (operation.type === 'deleteRange' ? [] : [operation.key]))
]

const rangesOf = ({ operations }: Parsed): Range[] =>
  operations.flatMap((operation) => (operation.type === 'deleteRange' ? [operation.range] : []))
