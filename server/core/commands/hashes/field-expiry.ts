// The commands for the expiry of hash fields, and HGETDEL, with the checks and error texts of Redis.
// All take `FIELDS numfields field …`.

import { announce, each, fieldExpiryMax, type StoredHash } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, shownText, wordOf } from '../../../base/protocol/description.ts'
import { integerReply, type Reply, valueOrMissing } from '../../../base/protocol/reply.ts'
import { trueTime } from '../../store/true-times.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { atLeast, integerAt, refuse } from '../base/arguments.ts'
import { hashes, saveInSlices } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { type ExpiryWord, invalidExpiry, isExpiryWord, timeOfDate } from '../base/expiry.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { removeExpired } from './hash.ts'

const countMax = 2 ** 31 - 1
const givenTwice = 'FIELDS keyword specified multiple times'
const missingFields = 'missing FIELDS argument'

const refuseUnknown = (word: Buffer): never => refuse(`unknown argument: ${shownText(word)}`)

/** For a command without options. */
function plainFieldsOf(args: Arguments): Arguments {
  if (wordOf(argument(args, 1)) !== 'FIELDS')
    refuse('Mandatory argument FIELDS is missing or not at the right position')
  const count = atLeast(1, args, 2, 'Number of fields must be a positive integer')
  if (count !== args.length - 3) refuse('The `numfields` parameter must match the number of arguments')
  return args.slice(3)
}

/** Reads the number after the word FIELDS, and the fields. Each field has `width` arguments. */
function readFields(reader: ArgumentReader, width: number, badCount: string): Arguments {
  const count = reader.atLeast(1, badCount)
  if (count > countMax) refuse(badCount)
  return count * width <= reader.left ? reader.list(count * width) : refuse('wrong number of arguments')
}

/** In milliseconds since 1970. */
function timeAt(args: Arguments, at: number, unit: ExpiryWord, db: Keyspace, command: string): number {
  const given = integerAt(args, at)
  if (given < 0) refuse('invalid expire time, must be >= 0')
  const ms = given * (unit.startsWith('E') ? 1_000 : 1)
  const atMs = unit.endsWith('AT') ? timeOfDate(ms, db) : ms + Math.floor(db.nowMs)
  return atMs <= fieldExpiryMax ? atMs : refuse(invalidExpiry(command.toLowerCase()))
}

/** What follows the time in HEXPIRE and its relatives. */
function expireOptionsOf(args: Arguments): { fields: Arguments; condition: string | undefined } {
  let fields: Arguments | undefined
  const conditions = new Set<string>()
  for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'FIELDS') {
      if (fields !== undefined) refuse(givenTwice)
      if (reader.left < 2) refuse('FIELDS requires at least numfields and one field argument')
      fields = readFields(reader, 1, 'Parameter `numFields` should be greater than 0')
    } else if (option === 'NX' || option === 'XX' || option === 'GT' || option === 'LT') conditions.add(option)
    else refuseUnknown(reader.last)
  }
  if (fields === undefined) refuse(missingFields)
  if (conditions.size > 1) refuse('Multiple condition flags specified')
  return { fields, condition: [...conditions][0] }
}

interface AccessOptions {
  /** In HSETEX, each is followed by its value. */
  fields: Arguments
  atMs?: number
  /** KEEPTTL of HSETEX, or PERSIST of HGETEX. */
  hasKeyword?: true
  condition?: 'FNX' | 'FXX'
  countsNew?: true
}

function accessOptionsOf(args: Arguments, command: 'HGETEX' | 'HSETEX', db: Keyspace): AccessOptions {
  const isSet = command === 'HSETEX'
  const keyword = isSet ? 'KEEPTTL' : 'PERSIST'
  const options: AccessOptions = { fields: [] }
  for (const reader = new ArgumentReader(args, 1); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'FIELDS') {
      if (options.fields.length > 0) refuse(givenTwice)
      if (reader.isAtEnd) refuse(`wrong number of arguments for '${command.toLowerCase()}' command`)
      options.fields = readFields(reader, isSet ? 2 : 1, 'invalid number of fields')
    } else if (option === keyword || isExpiryWord(option)) {
      if (options.atMs !== undefined || options.hasKeyword)
        refuse(`Only one of EX, PX, EXAT, PXAT or ${keyword} arguments can be specified`)
      if (!isExpiryWord(option)) options.hasKeyword = true
      else if (reader.isAtEnd) refuse('missing expire time')
      else options.atMs = timeAt(args, reader.skip(), option, db, command)
    } else if (isSet && (option === 'FNX' || option === 'FXX')) {
      if (options.condition !== undefined) refuse('Only one of FXX or FNX arguments can be specified')
      options.condition = option
    } else if (isSet && option === 'COUNTNEW') options.countsNew = true
    else refuseUnknown(reader.last)
  }
  return options.fields.length > 0 ? options : refuse(missingFields)
}

const common = { keys: oneKey, group: 'hash' } as const
const fieldsUsage = 'FIELDS numfields field [field ...]'
const timesUsage = 'EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds'

const noField = integerReply(-2)
const noExpiry = integerReply(-1)

/** Replies with one item for each field, and saves what `replyOf` has changed. Only a write has an `event`. */
function* eachField(
  db: Keyspace,
  hash: StoredHash,
  fields: Arguments,
  replyOf: (field: Buffer) => Reply,
  event?: string
): Steps<Reply> {
  if (event !== undefined) removeExpired(db, hash)
  const array = db.array(fields.length)
  announce(db.collections, fields.length)
  yield* each(db.collections, fields, (field) => array.add(replyOf(field)))
  yield* saveInSlices(db, hash, event)
  return array.end()
}

const eventOf = (db: Keyspace, atMs: number | undefined): string =>
  atMs === undefined ? 'hpersist' : atMs <= db.workspace.nowMs ? 'hdel' : 'hexpire'

const trueExpiryOf = (hash: StoredHash, field: Buffer): number | undefined =>
  trueTime(hash.store, hash.expiryOf(field), 'field')

/** GT and LT treat a field without an expiry time as one that expires last. */
function holds(condition: string, atMs: number, beforeMs = Number.POSITIVE_INFINITY): boolean {
  if (condition === 'GT') return atMs > beforeMs
  return condition === 'LT' ? atMs < beforeMs : Number.isFinite(beforeMs) === (condition === 'XX')
}

const expireCommand = (name: string, unit: ExpiryWord, time: string, summary: string): Command => ({
  ...common,
  name,
  arity: -6,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW update'],
  summary,
  usage: `key ${time} [NX | XX | GT | LT] ${fieldsUsage}`,
  run: (db, args) => {
    const hash = hashes.get(db, argument(args, 0))
    const atMs = timeAt(args, 1, unit, db, name)
    const { fields, condition } = expireOptionsOf(args)
    const event = eventOf(db, atMs)
    const expire = (field: Buffer): Reply => {
      if (!hash.has(field)) return noField
      // An import sends shifted times, and clients send true ones during its release.
      if (
        condition !== undefined &&
        !holds(condition, trueTime(db.collections, atMs, 'field'), trueExpiryOf(hash, field))
      )
        return integerReply(0)
      hash.expire(field, atMs)
      return integerReply(event === 'hdel' ? 2 : 1)
    }
    return eachField(db, hash, fields, expire, event)
  }
})

const ttlCommand = (name: string, summary: string, of: (atMs: number, nowMs: number) => number): Command => ({
  ...common,
  name,
  arity: -5,
  flags: ['read', 'fast'],
  keyFlags: ['RO access'],
  summary,
  usage: `key ${fieldsUsage}`,
  run: (db, args) => {
    const hash = hashes.read(db, argument(args, 0))
    return eachField(db, hash, plainFieldsOf(args), (field) => {
      const atMs = trueExpiryOf(hash, field)
      if (atMs !== undefined) return integerReply(of(atMs, db.nowMs))
      return hash.has(field) ? noExpiry : noField
    })
  }
})

const hpersist: Command = {
  ...common,
  name: 'HPERSIST',
  arity: -5,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW update'],
  summary: 'Removes the expiry times of fields of a hash.',
  usage: `key ${fieldsUsage}`,
  run: (db, args) => {
    const hash = hashes.get(db, argument(args, 0))
    const persist = (field: Buffer): Reply => {
      if (hash.expiryOf(field) === undefined) return hash.has(field) ? noExpiry : noField
      hash.expire(field, undefined)
      return integerReply(1)
    }
    return eachField(db, hash, plainFieldsOf(args), persist, 'hpersist')
  }
}

const hgetdel: Command = {
  ...common,
  name: 'HGETDEL',
  arity: -5,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW access delete'],
  summary: 'Removes fields of a hash, and returns their values.',
  usage: `key ${fieldsUsage}`,
  run: (db, args) => {
    const hash = hashes.get(db, argument(args, 0))
    const take = (field: Buffer): Reply => {
      const value = hash.get(field)
      if (value !== undefined) hash.remove(field, true)
      return valueOrMissing(value)
    }
    return eachField(db, hash, plainFieldsOf(args), take, 'hdel')
  }
}

const hgetex: Command = {
  ...common,
  name: 'HGETEX',
  arity: -5,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW access update'],
  summary: 'The values of fields of a hash. It can also change their expiry times.',
  usage: `key [${timesUsage} | PERSIST] ${fieldsUsage}`,
  run: (db, args) => {
    const hash = hashes.get(db, argument(args, 0))
    const { fields, atMs, hasKeyword } = accessOptionsOf(args, 'HGETEX', db)
    const get = (field: Buffer): Reply => {
      const value = hash.get(field)
      if (value !== undefined && (atMs !== undefined || hasKeyword)) hash.expire(field, atMs)
      return valueOrMissing(value)
    }
    return eachField(db, hash, fields, get, eventOf(db, atMs))
  }
}

/** With COUNTNEW, which Redis does not have, the reply is that of HSET. `varve/client` uses it. */
const hsetex: Command = {
  ...common,
  name: 'HSETEX',
  arity: -6,
  flags: ['write', 'fast'],
  keyFlags: ['RW update'],
  summary: 'Sets fields of a hash with an expiry time.',
  usage: `key [FNX | FXX] [${timesUsage} | KEEPTTL] FIELDS numfields field value [field value ...]`,
  *run(db, args) {
    const { fields, atMs, hasKeyword, condition, countsNew } = accessOptionsOf(args, 'HSETEX', db)
    const hash = hashes.get(db, argument(args, 0))
    removeExpired(db, hash)
    const count = fields.length / 2
    if (condition !== undefined) {
      const existing = yield* hash.changeInSlices(count, (i) => hash.has(argument(fields, 2 * i)))
      if (existing !== (condition === 'FXX' ? count : 0)) return integerReply(0)
    }
    const added = yield* hash.changeInSlices(count, (i) =>
      hash.set(argument(fields, 2 * i), argument(fields, 2 * i + 1), hasKeyword ? 'keep' : atMs)
    )
    // Redis goes by the number of fields in the request, even if they repeat.
    hash.isCompact &&= count <= db.collections.thresholds.hashEntries
    // A time that has passed leaves missing fields as they are, but has the same events.
    hash.isChanged = true
    if (!hash.isStored && !hash.exists) db.notify('new', hash.key)
    yield* saveInSlices(db, hash, 'hset', atMs === undefined ? undefined : eventOf(db, atMs))
    return integerReply(countsNew ? added : 1)
  }
}

const seconds = (ms: number): number => Math.ceil(ms / 1_000)
const left = (atMs: number, nowMs: number): number => Math.max(1, Math.ceil(atMs - nowMs))

export const fieldExpiryCommands: readonly Command[] = [
  expireCommand('HEXPIRE', 'EX', 'seconds', 'Lets fields of a hash expire in so many seconds.'),
  expireCommand('HPEXPIRE', 'PX', 'milliseconds', 'Lets fields of a hash expire in so many milliseconds.'),
  expireCommand('HEXPIREAT', 'EXAT', 'seconds', 'Lets fields of a hash expire at a time in seconds since 1970.'),
  expireCommand(
    'HPEXPIREAT',
    'PXAT',
    'milliseconds',
    'Lets fields of a hash expire at a time in milliseconds since 1970.'
  ),
  ttlCommand('HTTL', 'In how many seconds fields of a hash expire.', (at, now) => seconds(left(at, now))),
  ttlCommand('HPTTL', 'In how many milliseconds fields of a hash expire.', left),
  ttlCommand('HEXPIRETIME', 'When fields of a hash expire, in seconds since 1970.', seconds),
  ttlCommand('HPEXPIRETIME', 'When fields of a hash expire, in milliseconds since 1970.', (at) => at),
  ...[hpersist, hgetdel, hgetex, hsetex]
]
