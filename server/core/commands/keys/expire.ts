// The commands that set, remove and return the expiry time of a key: EXPIRE, PERSIST, TTL, EXPIRETIME and their
// relatives. The conditions and errors are those of Redis, and a time in the past deletes the key. A reply of -1 means
// that the key does not expire, and -2 that it does not exist.
import { keyExpiryOf } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, shownText, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, type Reply } from '../../../base/protocol/reply.ts'
import { notANumber } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { expireAt, expiryAfter, invalidExpiry, ownExpiryOf, shownExpiry, timeOf } from '../base/expiry.ts'
import type { Keyspace } from '../base/keyspace.ts'
import { wholeNumberOf } from '../base/number.ts'

type Condition = 'NX' | 'XX' | 'GT' | 'LT'

const isCondition = (word: string): word is Condition =>
  word === 'NX' || word === 'XX' || word === 'GT' || word === 'LT'

interface ExpireVariant {
  readonly name: string
  readonly unitMs: bigint
  readonly isRelative: boolean
  readonly summary: string
  readonly argument: string
}

function expireCommand({ name, unitMs, isRelative, summary, argument: shown }: ExpireVariant): Command {
  const invalid = invalidExpiry(name.toLowerCase())
  return {
    name,
    arity: -3,
    flags: ['write', 'fast', 'allow_oom'],
    keyFlags: ['RW update'],
    keys: oneKey,
    group: 'generic',
    summary,
    usage: `key ${shown} [NX | XX | GT | LT]`,
    run: (db, args) => {
      const conditions = conditionsOf(args)
      if ('kind' in conditions) return conditions
      const number = wholeNumberOf(argument(args, 1))
      if (number === undefined) return notANumber
      const expiry = expiryAfter(number * unitMs, isRelative)
      return expiry === undefined ? invalid : expireIf(db, argument(args, 0), timeOf(expiry, db), conditions)
    }
  }
}

function conditionsOf(args: Arguments): ReadonlySet<Condition> | Reply {
  const found = new Set<Condition>()
  for (const option of args.slice(2)) {
    const word = wordOf(option)
    if (!isCondition(word)) return errorReply(`Unsupported option ${shownText(option)}`)
    found.add(word)
  }
  if (found.has('NX') && found.size > 1) {
    return errorReply('NX and XX, GT or LT options at the same time are not compatible')
  }
  if (found.has('GT') && found.has('LT')) {
    return errorReply('GT and LT options at the same time are not compatible')
  }
  return found
}

/** As in Redis, GT and LT treat an entry without an expiry time as one that expires last. */
function expireIf(db: Keyspace, key: Buffer, at: number, conditions: ReadonlySet<Condition>): Reply {
  const entry = db.getAny(key)
  if (entry === undefined) return integerReply(0)
  const expiresAt = shownExpiry(db, keyExpiryOf(entry))
  const isRefused =
    (conditions.has('NX') && expiresAt !== undefined) ||
    (conditions.has('XX') && expiresAt === undefined) ||
    (conditions.has('GT') && (expiresAt === undefined || at <= expiresAt)) ||
    (conditions.has('LT') && expiresAt !== undefined && at >= expiresAt)
  if (isRefused) return integerReply(0)
  expireAt(db, key, entry, at)
  return integerReply(1)
}

export const expire = expireCommand({
  name: 'EXPIRE',
  unitMs: 1_000n,
  isRelative: true,
  summary: 'Lets a key expire in so many seconds.',
  argument: 'seconds'
})
export const pexpire = expireCommand({
  name: 'PEXPIRE',
  unitMs: 1n,
  isRelative: true,
  summary: 'Lets a key expire in so many milliseconds.',
  argument: 'milliseconds'
})
export const expireat = expireCommand({
  name: 'EXPIREAT',
  unitMs: 1_000n,
  isRelative: false,
  summary: 'Lets a key expire at a time in seconds since 1970.',
  argument: 'seconds'
})
export const pexpireat = expireCommand({
  name: 'PEXPIREAT',
  unitMs: 1n,
  isRelative: false,
  summary: 'Lets a key expire at a time in milliseconds since 1970.',
  argument: 'milliseconds'
})

export const persist: Command = {
  name: 'PERSIST',
  arity: 2,
  flags: ['write', 'fast', 'allow_oom'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'generic',
  summary: 'Removes the expiry time of a key.',
  usage: 'key',
  run: (db, args) => {
    const entry = db.getAny(argument(args, 0))
    if (entry === undefined || keyExpiryOf(entry) === undefined) return integerReply(0)
    expireAt(db, argument(args, 0), entry, undefined)
    return integerReply(1)
  }
}

function ttlCommand(name: string, summary: string, of: (expiresAt: number, nowMs: number) => number): Command {
  return {
    name,
    arity: 2,
    flags: ['read', 'fast', 'no_touch'],
    keys: oneKey,
    group: 'generic',
    summary,
    usage: 'key',
    run: (db, args) => {
      const entry = db.read(argument(args, 0), false)
      if (entry === undefined) return integerReply(-2)
      const expiresAt = shownExpiry(db, ownExpiryOf(db, argument(args, 0), entry))
      return integerReply(expiresAt === undefined ? -1 : of(expiresAt, db.nowMs))
    }
  }
}

const seconds = (ms: number): number => Math.floor((ms + 500) / 1_000)
const left = (expiresAt: number, nowMs: number): number => Math.max(expiresAt - nowMs, 0)

export const ttl = ttlCommand('TTL', 'In how many seconds a key expires.', (at, now) => seconds(left(at, now)))
export const pttl = ttlCommand('PTTL', 'In how many milliseconds a key expires.', left)
export const expiretime = ttlCommand('EXPIRETIME', 'When a key expires, in seconds since 1970.', seconds)
export const pexpiretime = ttlCommand('PEXPIRETIME', 'When a key expires, in milliseconds since 1970.', (at) => at)
