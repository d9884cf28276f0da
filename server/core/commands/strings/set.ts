// SET, SETNX, SETEX and PSETEX: store a value, with the conditions and expiry options of Redis.

import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { integerReply, missing, ok, type Reply, valueOrMissing } from '../../../base/protocol/reply.ts'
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
import { unknownOption } from '../base/refused-options.ts'
import { hasValue } from '../base/strings.ts'

export const set: Command = {
  name: 'SET',
  arity: -3,
  flags: ['write'],
  keys: oneKey,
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
      if (matches === (condition === 'NX' || condition === 'IFNE')) return gets ? reply : missing
    }
    if (expiry === undefined) db.put(key, argument(args, 1), keepsExpiry ? ownExpiryOf(db, key, before) : undefined)
    else setExpiring(db, key, argument(args, 1), timeOf(expiry, db.nowMs))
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
export function setOptionsOf(args: Arguments, from: number, name: 'SET' | 'MSETEX'): SetOptions | Reply {
  let condition: SetOptions['condition']
  let compared: Buffer | undefined
  let gets = false
  const timing = noExpiryOptions()
  for (let i = from; i < args.length; ) {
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
    group: 'string',
    summary: `Stores a value for so many ${unit}.`,
    usage: `key ${unit} value`,
    run: (db, args) => {
      const expiry = expiryOf(word, argument(args, 1), command)
      if ('kind' in expiry) return expiry
      setExpiring(db, argument(args, 0), argument(args, 2), timeOf(expiry, db.nowMs))
      return ok
    }
  }
}

export const setex = setWithExpiry('SETEX', 'EX', 'seconds')
export const psetex = setWithExpiry('PSETEX', 'PX', 'milliseconds')
