// The cursor and the options of SCAN, HSCAN, SSCAN and ZSCAN.
import { type Arguments, wordOf } from '../../../base/protocol/description.ts'
import { type Glob, globOf } from '../../../base/protocol/glob.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from './argument-reader.ts'
import { refuse, syntaxError } from './arguments.ts'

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
export function scanOptionsOf(args: Arguments, from: number, own?: OwnScanOption): ScanOptions {
  const options: ScanOptions = {
    count: countByDefault,
    glob: undefined,
    type: undefined,
    isMembersOnly: false,
    hasTypes: false
  }
  for (const reader = new ArgumentReader(args, from); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'NOVALUES' || option === 'NOSCORES') {
      if (option !== own) refuse(`${option} option can only be used in ${option === 'NOVALUES' ? 'H' : 'Z'}SCAN`)
      options.isMembersOnly = true
    } else if (option === 'COUNT') {
      const count = reader.integer()
      options.count = count < 1 ? refuse(syntaxError) : Math.min(count, countMax)
    } else if (option === 'MATCH') {
      const pattern = reader.bytes()
      options.glob = isAll(pattern) ? undefined : globOf(pattern)
    } else if (option === 'TYPE' && own === 'TYPE') options.type = wordOf(reader.bytes()).toLowerCase()
    else if (option === 'WITHTYPE' && own === 'TYPE') options.hasTypes = true
    else refuse(syntaxError)
  }
  return options
}

const star = 0x2a
/** Whether the pattern is a single star. As in Redis, this pattern also matches the empty key. */
export const isAll = (pattern: Buffer): boolean => pattern.length === 1 && pattern[0] === star
