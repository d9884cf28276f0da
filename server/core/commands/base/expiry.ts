// Expiry times in the arguments of SET, GETEX, EXPIRE and similar commands, with the checks and error texts of Redis.

import { messageOf, putFlags } from '../../../../lib/internal/base.ts'
import { deleteSubkeysAt, keyExpiryOf, withKeyExpiry } from '../../../../lib/internal/collections.ts'
import { expiryDespiteLead } from '../../../../lib/internal/workspace.ts'
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { isShifted } from '../../store/import-record.ts'
import type { Entry, Key } from '../../store/store.ts'
import { trueTime } from '../../store/true-times.ts'
import { notANumber, refuse } from './arguments.ts'
import type { Keyspace } from './keyspace.ts'
import { isInt64, smallNumberOf, wholeNumberOf } from './number.ts'

export interface Expiry {
  readonly ms: number
  /** `ms` counts from the time of the write, not from 1970. */
  readonly isRelative: boolean
}

/** The expiry time in milliseconds since 1970; at most `latestMs`. @throws CommandRefusal */
export const timeOf = ({ ms, isRelative }: Expiry, db: Keyspace): number =>
  Math.min(isRelative ? db.nowMs + ms : timeOfDate(ms, db), latestMs)

/** The time to store for an absolute expiry time of a client. @see expiryDespiteLead @throws CommandRefusal */
export function timeOfDate(dateMs: number, db: Keyspace): number {
  const time = db.caller.server.store.expiryTime
  if (time === undefined || time.leadMs === 0) return dateMs
  try {
    return expiryDespiteLead(dateMs, time)
  } catch (error) {
    return refuse(messageOf(error))
  }
}

/** The expiry time of the key itself, from an entry that may have been read without its value. */
export function ownExpiryOf(db: Keyspace, key: Key, entry: Entry | undefined): number | undefined {
  if (entry?.expiresAt === undefined || entry.isTyped !== true) return entry?.expiresAt
  return keyExpiryOf(db.getAny(key) ?? entry)
}

/** The expiry time of a key as clients see it. */
export const shownExpiry = (db: Keyspace, storedMs: number | undefined): number | undefined =>
  isShifted(storedMs, 'key') ? trueTime(db.collections, storedMs, 'key') : storedMs

export type ExpiryWord = 'EX' | 'PX' | 'EXAT' | 'PXAT'

export const isExpiryWord = (word: string): word is ExpiryWord =>
  word === 'EX' || word === 'PX' || word === 'EXAT' || word === 'PXAT'

/** The largest safe integer, in the year 287 396. Clients send later times to mean "never", and get this one. */
const latestMs = Number.MAX_SAFE_INTEGER

/** Undefined for a time that Redis refuses, because it does not fit into 64 bits. */
export function expiryAfter(ms: bigint, isRelative: boolean): Expiry | undefined {
  const span = Number(ms)
  if (!isInt64(isRelative && span > latestMs ? ms + BigInt(Date.now()) : ms)) return undefined
  return { ms: span, isRelative }
}

export const invalidExpiry = (command: string): Reply => errorReply(`invalid expire time in '${command}' command`)

/** Parses a positive expiry time. `command` is named in the error. */
export function expiryOf(word: ExpiryWord, argument: Buffer, command: string): Expiry | Reply {
  const isRelative = word === 'EX' || word === 'PX'
  const unitMs = word === 'EX' || word === 'EXAT' ? 1_000 : 1
  const small = smallNumberOf(argument) ?? 0
  if (small > 0) return { ms: small * unitMs, isRelative }
  const number = wholeNumberOf(argument)
  if (number === undefined) return notANumber
  const ms = number * BigInt(unitMs)
  return (number > 0n ? expiryAfter(ms, isRelative) : undefined) ?? invalidExpiry(command)
}

/** The options that SET and GETEX share, as far as they have been read. */
interface ExpiryOptions {
  word: ExpiryWord | undefined
  argument: Buffer | undefined
  /** The command's own option was given: KEEPTTL of SET or PERSIST of GETEX. */
  hasKeyword: boolean
}

/**
 * Reads an expiry option at index `i` and returns how many arguments it takes; 0 if there is none. A repeated option
 * replaces the previous value, as in Redis.
 */
export function takeExpiryOption(args: Arguments, i: number, other: string, options: ExpiryOptions): number {
  const word = wordOf(argument(args, i))
  if (word === other && options.word === undefined) {
    options.hasKeyword = true
    return 1
  }
  const isFree = options.word === undefined || options.word === word
  if (!isExpiryWord(word) || options.hasKeyword || !isFree || i + 1 >= args.length) return 0
  options.word = word
  options.argument = args[i + 1]
  return 2
}

export const noExpiryOptions = (): ExpiryOptions => ({ word: undefined, argument: undefined, hasKeyword: false })

/** The expiry that the options specify; undefined if they specify none. */
export const expiryOfOptions = ({ word, argument }: ExpiryOptions, command: string): Expiry | Reply | undefined =>
  word === undefined || argument === undefined ? undefined : expiryOf(word, argument, command)

/** Changes the expiry time of an entry of any type, or deletes it if that time has passed. */
export function expireAt(db: Keyspace, key: Key, { value, isTyped }: Entry, atMs: number | undefined): void {
  const event = atMs === undefined ? 'persist' : 'expire'
  if (atMs !== undefined && atMs <= db.workspace.nowMs) {
    if (isTyped === true) deleteSubkeysAt(db.collections, key)
    db.del(key)
  } else if (isTyped === true) {
    const head = withKeyExpiry(value, atMs)
    db.collections.putHead(key, head.value, head.expiresAt, putFlags.typed)
    db.notify(event, key)
  } else db.put(key, value, atMs, event)
}

/** Stores a value with a new expiry time, with the notifications of SET. */
export function setExpiring(db: Keyspace, key: Key, value: Uint8Array, atMs: number): void {
  db.put(key, value, atMs)
  db.notify('expire', key)
  if (atMs <= db.nowMs) db.notify('expired', key)
}
