// The arguments of the commands that take `FIELDS numfields field …`, with the checks and error texts of Redis.
import { fieldExpiryMax } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, shownText, wordOf } from '../../../base/protocol/description.ts'
import { atLeast, integerAt, refuse } from '../base/arguments.ts'
import { type ExpiryWord, invalidExpiry, isExpiryWord } from '../base/expiry.ts'

const countMax = 2 ** 31 - 1
const givenTwice = 'FIELDS keyword specified multiple times'
const missingFields = 'missing FIELDS argument'

const refuseUnknown = (word: Buffer): never => refuse(`unknown argument: ${shownText(word)}`)

/** For a command without options. */
export function plainFieldsOf(args: Arguments, countName = 'numfields'): Arguments {
  if (wordOf(argument(args, 1)) !== 'FIELDS')
    refuse('Mandatory argument FIELDS is missing or not at the right position')
  const count = atLeast(1, args, 2, 'Number of fields must be a positive integer')
  if (count !== args.length - 3) refuse(`The \`${countName}\` parameter must match the number of arguments`)
  return args.slice(3)
}

/** The arguments after the word FIELDS at `at` and its number. Each field has `width` of them. */
function fieldsAt(args: Arguments, at: number, width: number, badCount: string): Arguments {
  const count = atLeast(1, args, at + 1, badCount)
  if (count > countMax) refuse(badCount)
  const end = at + 2 + count * width
  return end <= args.length ? args.slice(at + 2, end) : refuse('wrong number of arguments')
}

/** In milliseconds since 1970. */
export function timeAt(args: Arguments, at: number, unit: ExpiryWord, nowMs: number, command: string): number {
  const given = integerAt(args, at)
  if (given < 0) refuse('invalid expire time, must be >= 0')
  const atMs = given * (unit.startsWith('E') ? 1_000 : 1) + (unit.endsWith('AT') ? 0 : Math.floor(nowMs))
  return atMs <= fieldExpiryMax ? atMs : refuse(invalidExpiry(command.toLowerCase()))
}

/** What follows the time in HEXPIRE and its relatives. */
export function expireOptionsOf(args: Arguments): { fields: Arguments; condition: string | undefined } {
  let fields: Arguments | undefined
  const conditions = new Set<string>()
  for (let at = 2; at < args.length; at++) {
    const word = wordOf(argument(args, at))
    if (word === 'FIELDS') {
      if (fields !== undefined) refuse(givenTwice)
      if (at + 2 >= args.length) refuse('FIELDS requires at least numfields and one field argument')
      fields = fieldsAt(args, at, 1, 'Parameter `numFields` should be greater than 0')
      at += 1 + fields.length
    } else if (word === 'NX' || word === 'XX' || word === 'GT' || word === 'LT') conditions.add(word)
    else refuseUnknown(argument(args, at))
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

export function accessOptionsOf(args: Arguments, command: 'HGETEX' | 'HSETEX', nowMs: number): AccessOptions {
  const isSet = command === 'HSETEX'
  const keyword = isSet ? 'KEEPTTL' : 'PERSIST'
  const options: AccessOptions = { fields: [] }
  const takeFields = (at: number): number => {
    if (options.fields.length > 0) refuse(givenTwice)
    if (at + 1 === args.length) refuse(`wrong number of arguments for '${command.toLowerCase()}' command`)
    options.fields = fieldsAt(args, at, isSet ? 2 : 1, 'invalid number of fields')
    return at + 1 + options.fields.length
  }
  const takeExpiry = (at: number, word: string): number => {
    if (options.atMs !== undefined || options.hasKeyword)
      refuse(`Only one of EX, PX, EXAT, PXAT or ${keyword} arguments can be specified`)
    if (!isExpiryWord(word)) options.hasKeyword = true
    else if (at + 1 === args.length) refuse('missing expire time')
    else options.atMs = timeAt(args, at + 1, word, nowMs, command)
    return options.hasKeyword ? at : at + 1
  }
  for (let at = 1; at < args.length; at++) {
    const word = wordOf(argument(args, at))
    if (word === 'FIELDS') at = takeFields(at)
    else if (word === keyword || isExpiryWord(word)) at = takeExpiry(at, word)
    else if (isSet && (word === 'FNX' || word === 'FXX')) {
      if (options.condition !== undefined) refuse('Only one of FXX or FNX arguments can be specified')
      options.condition = word
    } else if (isSet && word === 'COUNTNEW') options.countsNew = true
    else refuseUnknown(argument(args, at))
  }
  return options.fields.length > 0 ? options : refuse(missingFields)
}
