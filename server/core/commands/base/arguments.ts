// Parses the arguments of commands, with the checks and error texts of Redis. Most functions throw a CommandRefusal for
// a bad one.
import { type Arguments, argument, type CommandDescription, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { databaseIndexes } from '../../store/store.ts'
import { CommandRefusal } from './keyspace.ts'
import { smallNumberOf, wholeNumberOf } from './number.ts'

export const syntaxError = errorReply('syntax error')
export const notANumber = errorReply('value is not an integer or out of range')

export function refuse(reason: Reply | string): never {
  throw new CommandRefusal(typeof reason === 'string' ? errorReply(reason) : reason)
}

/** A 64-bit integer. It is rounded above 2^53, where no index or count makes a difference. */
export function integerAt(args: Arguments, index: number, fault: Reply | string = notANumber): number {
  const bytes = argument(args, index)
  return smallNumberOf(bytes) ?? Number(wholeNumberOf(bytes) ?? refuse(fault))
}

export function atLeast(min: number, args: Arguments, index: number, fault: string): number {
  const number = integerAt(args, index, fault)
  return number >= min ? number : refuse(fault)
}

export const countAt = (args: Arguments, index: number): number =>
  atLeast(0, args, index, 'value is out of range, must be positive')

/** An integer that can be negated. */
export function signedAt(args: Arguments, index: number): number {
  if (wholeNumberOf(argument(args, index)) === -(2n ** 63n))
    refuse('value is out of range, value must between -9223372036854775807 and 9223372036854775807')
  return integerAt(args, index)
}

export function isSecondOf(words: readonly [string, string], bytes: Buffer): boolean {
  const index = words.indexOf(wordOf(bytes))
  return index < 0 ? refuse(syntaxError) : index === 1
}

/** For a command whose keys follow their number. The arguments from `start` up to the number are keys, too. */
export const keysAfterCount = (index: number, start = 0): Pick<CommandDescription, 'keysIn' | 'keyCountAt'> => ({
  keyCountAt: index + 1,
  keysIn: (args) => {
    const count = smallNumberOf(argument(args, index)) ?? 0
    const isValid = count > 0 && index + count < args.length
    return isValid ? [...args.slice(start, index), ...args.slice(index + 1, index + 1 + count)] : []
  }
})

interface MultiPop {
  readonly keys: readonly Buffer[]
  readonly isLast: boolean
  readonly count: number
}

/** numkeys key [key …] end [COUNT count] */
export function multiPopOf(args: Arguments, ends: readonly [string, string]): MultiPop {
  const at = 1 + atLeast(1, args, 0, 'numkeys should be greater than 0')
  const isLast = isSecondOf(ends, args[at] ?? refuse(syntaxError))
  const hasCount = args.length > at + 2 && wordOf(argument(args, at + 1)) === 'COUNT'
  const count = hasCount ? atLeast(1, args, at + 2, 'count should be greater than 0') : 1
  if (args.length > at + (hasCount ? 3 : 1)) refuse(syntaxError)
  return { keys: args.slice(1, at), isLast, count }
}

const int32 = 2n ** 31n
const notInt32 = errorReply(`value is out of range, value must between ${-int32} and ${int32 - 1n}`)
export const noSuchDatabase = errorReply('DB index is out of range')

/** Parses the number of a database, as SELECT, MOVE, COPY and SWAPDB take it. */
export function databaseOf(bytes: Buffer): number | Reply {
  const index = wholeNumberOf(bytes)
  if (index === undefined) return notANumber
  if (index >= int32 || index < -int32) return notInt32
  return databaseIndexes[Number(index)] ?? noSuchDatabase
}
