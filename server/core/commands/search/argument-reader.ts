// Reads the arguments of a search command, with the error texts of Redis.
import type { Arguments } from '../../../base/protocol/description.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse } from '../base/arguments.ts'
import { smallNumberOf } from '../base/number.ts'
import { refusalOfOption } from '../base/refused-options.ts'
import { fail } from './errors.ts'
import { searchLimits } from './limits.ts'

export function nameOf(bytes: Buffer, encoding: 'utf8' | 'latin1' = 'utf8'): string {
  if (bytes.length > searchLimits.nameBytes)
    fail(`A name, path or prefix has more than ${searchLimits.nameBytes} bytes`)
  return bytes.toString(encoding)
}

export function readerOf(args: Arguments, from: number): ArgumentReader {
  if (args.length > searchLimits.arguments) fail(`The command has more than ${searchLimits.arguments} arguments`)
  return new ArgumentReader(args, from, (reader) => badArguments(reader, 'Expected an argument, but none provided'))
}

export function badArguments({ subject }: ArgumentReader, problem: string): never {
  return fail(`Bad arguments for ${subject}: ${problem}`)
}

export function refuseOption(command: string, option: string): never {
  return refuse(refusalOfOption(command, option) ?? fail(`Unknown argument \`${option}\``))
}

export const readName = (reader: ArgumentReader): string => nameOf(reader.bytes())

export function readInteger(reader: ArgumentReader, min: number, max: number): number {
  const number = smallNumberOf(reader.bytes()) ?? Number.NaN
  return number >= min && number <= max ? number : badArguments(reader, `Expected a whole number from ${min} to ${max}`)
}

/** Reads a count, and so many arguments. */
export const readList = (reader: ArgumentReader, countMax: number = searchLimits.listItems): Buffer[] =>
  reader.list(readInteger(reader, 0, countMax))

/** Reads a list, and returns a reader of its arguments. */
export function readNested(outer: ArgumentReader, countMax?: number): ArgumentReader {
  const reader = readerOf(readList(outer, countMax), 0)
  reader.subject = outer.subject
  return reader
}
