// The arguments of the commands that take `FIELDS numfields field …`, with the checks and error texts of Redis.
import { fieldExpiryMax } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, shownText, wordOf } from '../../../base/protocol/description.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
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

/** Reads the number after the word FIELDS, and the fields. Each field has `width` arguments. */
function readFields(reader: ArgumentReader, width: number, badCount: string): Arguments {
  const count = reader.atLeast(1, badCount)
  if (count > countMax) refuse(badCount)
  return count * width <= reader.left ? reader.list(count * width) : refuse('wrong number of arguments')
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
  for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd; ) {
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

export function accessOptionsOf(args: Arguments, command: 'HGETEX' | 'HSETEX', nowMs: number): AccessOptions {
  const isSet = command === 'HSETEX'
  const keyword = isSet ? 'KEEPTTL' : 'PERSIST'
  const options: AccessOptions = { fields: [] }
  for (const reader = new ArgumentReader(args, 1); !reader.isAtEnd; ) {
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
      else options.atMs = timeAt(args, reader.skip(), option, nowMs, command)
    } else if (isSet && (option === 'FNX' || option === 'FXX')) {
      if (options.condition !== undefined) refuse('Only one of FXX or FNX arguments can be specified')
      options.condition = option
    } else if (isSet && option === 'COUNTNEW') options.countsNew = true
    else refuseUnknown(reader.last)
  }
  return options.fields.length > 0 ? options : refuse(missingFields)
}
