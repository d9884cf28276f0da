// The cursor and the options of SCAN, HSCAN, SSCAN and ZSCAN.
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { type Glob, globOf } from '../../../base/protocol/glob.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { notANumber, syntaxError } from './expiry.ts'
import { wholeNumberOf } from './number.ts'

export interface ScanOptions {
  count: number
  glob: Glob | undefined
  /** In lower case. */
  type: string | undefined
  /** NOVALUES or NOSCORES. */
  isMembersOnly: boolean
  /** WITHTYPE, which Upstash adds to SCAN. */
  hasTypes: boolean
}

/** The maximum number of keys or members that one call examines, whatever COUNT says. */
const countMax = 10_000
const countByDefault = 10

export const invalidCursor = errorReply('invalid cursor')

const greatest = 2n ** 64n - 1n

/** Parses a cursor like C's strtoul, as Redis does; undefined if it is invalid. */
export function cursorOf(bytes: Buffer): string | undefined {
  const text = bytes.toString('latin1', 0, 64)
  if (text === '') return '0'
  if (!/^[+-]?\d+$/.test(text)) return undefined
  const number = BigInt(text.replace(/^\+/, ''))
  return number > greatest || number < -greatest ? undefined : String(number)
}

/** An option that only one of the commands has. */
export type OwnScanOption = 'TYPE' | 'NOVALUES' | 'NOSCORES'

/** The options begin at `from`. */
export function scanOptionsOf(args: Arguments, from: number, own?: OwnScanOption): ScanOptions | Reply {
  const options: ScanOptions = {
    count: countByDefault,
    glob: undefined,
    type: undefined,
    isMembersOnly: false,
    hasTypes: false
  }
  for (let i = from; i < args.length; i++) {
    const word = wordOf(argument(args, i))
    if (word === 'NOVALUES' || word === 'NOSCORES') {
      if (word !== own) return errorReply(`${word} option can only be used in ${word === 'NOVALUES' ? 'H' : 'Z'}SCAN`)
      options.isMembersOnly = true
      continue
    }
    if (word === 'WITHTYPE' && own === 'TYPE') {
      options.hasTypes = true
      continue
    }
    const value = args[++i]
    if (value === undefined) return syntaxError
    if (word === 'COUNT') {
      const count = wholeNumberOf(value)
      if (count === undefined) return notANumber
      if (count < 1n) return syntaxError
      options.count = count > BigInt(countMax) ? countMax : Number(count)
    } else if (word === 'MATCH') options.glob = isAll(value) ? undefined : globOf(value)
    else if (word === 'TYPE' && word === own) options.type = wordOf(value).toLowerCase()
    else return syntaxError
  }
  return options
}

const star = 0x2a
/** Whether the pattern is a single star. As in Redis, this pattern also matches the empty key. */
export const isAll = (pattern: Buffer): boolean => pattern.length === 1 && pattern[0] === star
