// SET, SETNX, SETEX and PSETEX store a value, with the conditions and expiry options of Redis. MSET, MSETNX and MSETEX
// store several atomically: if a condition fails for one key, none is stored. CAS is varve's own.
import { type Arguments, argument, argumentsAt, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, missing, ok, type Reply, valueOrMissing } from '../../../base/protocol/reply.ts'
import { atLeast, refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import {
  type Expiry,
  type ExpiryWord,
  expiryOf,
  expiryOfOptions,
  noExpiryOptions,
  ownExpiryOf,
  setExpiring,
  takeExpiryOption,
  timeOf
} from '../base/expiry.ts'
import { eachKey, type Keyspace, type Steps } from '../base/keyspace.ts'
import { smallNumberOf } from '../base/number.ts'
import { unknownOption } from '../base/refused-options.ts'
import { hasValue } from '../base/strings.ts'

export const set: Command = {
  name: 'SET',
  arity: -3,
  flags: ['write'],
  keys: oneKey,
  isBlind: true,
  keyFlagsIn: (args) => {
    const words = args.slice(2).map(wordOf)
    if (words.includes('GET')) return ['RW access update']
    return [words.includes('IFEQ') || words.includes('IFNE') ? 'RW update' : 'OW update']
  },
  group: 'string',
  summary: 'Stores a value under a key.',
  usage:
    'key value [NX | XX | IFEQ ifeq-value | IFNE ifne-value] [GET] ' +
    '[EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | KEEPTTL]',
  run: (db, args) => {
    const options = setOptionsOf(args, 2, 'SET')
    if ('kind' in options) return options
    const { condition, compared, gets, keepsExpiry, expiry } = options
    const key = argument(args, 0)
    const before = gets ? db.read(key) : condition !== undefined || keepsExpiry ? db.get(key, false) : undefined
    const reply = gets ? valueOrMissing(before?.value) : ok
    if (condition !== undefined) {
      const matches = compared === undefined ? before !== undefined : hasValue(db, key, db.getAny(key), compared)
      if (matches === (condition === 'NX' || condition === 'IFNE')) {
        if (gets) db.noteUse(key)
        return gets ? reply : missing
      }
    }
    if (expiry === undefined) db.put(key, argument(args, 1), keepsExpiry ? ownExpiryOf(db, key, before) : undefined)
    else setExpiring(db, key, argument(args, 1), timeOf(expiry, db))
    return reply
  }
}

interface SetOptions {
  readonly condition: 'NX' | 'XX' | 'IFEQ' | 'IFNE' | undefined
  /** The value after IFEQ or IFNE. */
  readonly compared: Buffer | undefined
  readonly gets: boolean
  readonly keepsExpiry: boolean
  readonly expiry: Expiry | undefined
}

/** Only SET has GET and the comparisons. */
function setOptionsOf(args: Arguments, from: number, name: 'SET' | 'MSETEX'): SetOptions | Reply {
  let condition: SetOptions['condition']
  let compared: Buffer | undefined
  let gets = false
  const timing = noExpiryOptions()
  for (let i = from; i < args.length;) {
    const word = wordOf(argument(args, i))
    const isFree = condition === undefined || condition === word
    if ((word === 'NX' || word === 'XX') && isFree) condition = word
    else if (word === 'GET' && name === 'SET') gets = true
    else if ((word === 'IFEQ' || word === 'IFNE') && name === 'SET' && isFree && i + 1 < args.length) {
      condition = word
      compared = args[++i]
    } else {
      const taken = takeExpiryOption(args, i, 'KEEPTTL', timing)
      if (taken === 0) return unknownOption(name, word)
      i += taken
      continue
    }
    i++
  }
  const expiry = expiryOfOptions(timing, name === 'SET' ? 'set' : 'msetex')
  if (expiry !== undefined && 'kind' in expiry) return expiry
  return { condition, compared, gets, keepsExpiry: timing.hasKeyword, expiry }
}

export const setnx: Command = {
  name: 'SETNX',
  arity: 3,
  flags: ['write', 'fast'],
  keyFlags: ['OW insert'],
  keys: oneKey,
  group: 'string',
  summary: 'Stores a value under a key that has none.',
  usage: 'key value',
  run: (db, args) => {
    if (db.get(argument(args, 0), false) !== undefined) return integerReply(0)
    db.put(argument(args, 0), argument(args, 1))
    return integerReply(1)
  }
}

function setWithExpiry(name: string, word: ExpiryWord, unit: string): Command {
  const command = name.toLowerCase()
  return {
    name,
    arity: 4,
    flags: ['write'],
    keyFlags: ['OW update'],
    keys: oneKey,
    isBlind: true,
    group: 'string',
    summary: `Stores a value for so many ${unit}.`,
    usage: `key ${unit} value`,
    run: (db, args) => {
      const expiry = expiryOf(word, argument(args, 1), command)
      if ('kind' in expiry) return expiry
      setExpiring(db, argument(args, 0), argument(args, 2), timeOf(expiry, db))
      return ok
    }
  }
}

export const setex = setWithExpiry('SETEX', 'EX', 'seconds')
export const psetex = setWithExpiry('PSETEX', 'PX', 'milliseconds')

const everySecond = { first: 1, last: -1, step: 2 } as const

const unpaired = (name: string): Reply => errorReply(`wrong number of arguments for '${name}' command`)

export const mset: Command = {
  name: 'MSET',
  arity: -3,
  flags: ['write'],
  keyFlags: ['OW update'],
  keys: everySecond,
  group: 'string',
  summary: 'Stores several values, all at once.',
  usage: 'key value [key value ...]',
  run: (db, args) => (args.length % 2 === 0 ? putAll(db, args, ok) : unpaired('mset'))
}

export const msetnx: Command = {
  name: 'MSETNX',
  arity: -3,
  flags: ['write'],
  keyFlags: ['OW insert'],
  keys: everySecond,
  group: 'string',
  summary: 'Stores several values, all at once, if none of the keys has one.',
  usage: 'key value [key value ...]',
  *run(db, args) {
    if (args.length % 2 !== 0) return unpaired('msetnx')
    db.collections.expectWrites?.()
    let exists = false
    yield* eachKey(db, argumentsAt(everySecond, args), (key) => (exists ||= db.get(key, false) !== undefined))
    return exists ? integerReply(0) : yield* putAll(db, args, integerReply(1))
  }
}

/** None if their number is invalid. */
function countedKeys(args: Arguments): readonly Buffer[] {
  const last = 2 * (smallNumberOf(argument(args, 0)) ?? 0)
  return last > 0 && last < args.length ? argumentsAt({ first: 2, last, step: 2 }, args) : []
}

const invalidCount = 'invalid numkeys value'

export const msetex: Command = {
  name: 'MSETEX',
  arity: -4,
  flags: ['write'],
  keyFlags: ['OW update'],
  keysIn: countedKeys,
  keyCountAt: 1,
  countedKeyStep: 2,
  group: 'string',
  summary: 'Stores several values with one expiry time, all at once.',
  usage:
    'numkeys key value [key value ...] [NX | XX] ' +
    '[EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | KEEPTTL]',
  *run(db, args) {
    if (atLeast(1, args, 0, invalidCount) >= 2 ** 31) refuse(invalidCount)
    const keys = countedKeys(args)
    if (keys.length === 0) refuse('wrong number of key-value pairs')
    const options = setOptionsOf(args, 1 + 2 * keys.length, 'MSETEX')
    if ('kind' in options) return options
    const { condition, keepsExpiry, expiry } = options
    db.collections.expectWrites?.()
    let holds = true
    if (condition !== undefined)
      yield* eachKey(db, keys, (key) => (holds &&= (db.get(key, false) === undefined) === (condition === 'NX')))
    if (!holds) return integerReply(0)
    const expiresAt = expiry && timeOf(expiry, db)
    yield* eachKey(db, keys, (key, i) => {
      const value = argument(args, 2 + 2 * i)
      if (expiresAt === undefined)
        return db.put(key, value, keepsExpiry ? ownExpiryOf(db, key, db.get(key, false)) : undefined)
      // Redis sends these two events in the other order than for SET.
      db.put(key, value, expiresAt, 'expire')
      db.notify('set', key)
      if (expiresAt <= db.nowMs) db.notify('expired', key)
    })
    return integerReply(1)
  }
}

function* putAll(db: Keyspace, args: Arguments, reply: Reply): Steps<Reply> {
  for (let i = 0; i < args.length; i += 2) {
    if (db.isSliceOver) yield
    db.put(argument(args, i), argument(args, i + 1))
  }
  return reply
}

/**
 * Replaces the value of a key if it equals `expected`, and keeps its expiry time. Returns 1 if the value was replaced,
 * or 0 if it differs or the key is missing.
 */
export const cas: Command = {
  name: 'CAS',
  arity: 4,
  flags: ['write', 'fast'],
  keys: oneKey,
  group: 'varve',
  summary: 'Stores a value if the key has the expected one.',
  usage: 'key expected new',
  run: (db, args) => {
    const key = argument(args, 0)
    const entry = db.get(key)
    if (entry === undefined || !entry.value.equals(argument(args, 1))) return integerReply(0)
    db.put(key, argument(args, 2), entry.expiresAt)
    return integerReply(1)
  }
}
