// Reads the arguments of a declaration or a query, with errors that name the argument.
import { isUtf8 } from 'node:buffer'
import { messageOf, nearest, VarveError } from '../../../../lib/internal/base.ts'
import { type Arguments, wordOf } from '../../../base/protocol/description.ts'
import { beginningOf, printable } from '../../../base/protocol/printable.ts'
import { parseIndexKey, queryLimits } from '../../../base/protocol/queries.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse } from '../base/arguments.ts'
import { wholeNumberOf } from '../base/number.ts'

const shownBytesMax = 40
const [comma, bracket, brace] = Buffer.from(',[{')

export function refuseAbove(max: number, count: number, what: string): void {
  if (count > max) refuse(errorReply(`The request has ${count} ${what}; the limit is ${max}.`, 'TOO_LARGE'))
}

/** Turns the library's errors about a request into replies, and throws other errors again. */
export function refuseInvalid(error: unknown): never {
  const code = error instanceof VarveError ? error.code : undefined
  if (code === 'VARVE_INVALID_ARGUMENT') refuse(errorReply(messageOf(error), 'BADQUERY'))
  if (code === 'VARVE_TOO_LARGE') refuse(errorReply(messageOf(error), 'TOO_LARGE'))
  throw error
}

export function readerOf(args: Arguments, bytesMax = queryLimits.bytesMax): ArgumentReader {
  refuseAbove(queryLimits.argumentsMax, args.length, 'arguments')
  const bytes = args.reduce((sum, { length }) => sum + length, 0)
  refuseAbove(bytesMax, bytes, 'bytes')
  return new ArgumentReader(args, 0, (reader, expected) => refuseLast(reader, `It must be followed by ${expected}.`))
}

/** Refuses the argument that was read last. */
export function refuseLast({ at, last }: ArgumentReader, sentence: string): never {
  const shown = printable(beginningOf(last, shownBytesMax))
  return refuse(errorReply(`At argument ${at} ('${shown}'): ${sentence}`, 'BADQUERY'))
}

export function readText(reader: ArgumentReader, what: string): string {
  const bytes = reader.bytes(what)
  return isUtf8(bytes) ? bytes.toString() : refuseLast(reader, `Expected ${what} in UTF-8.`)
}

/** The name of the index, for a command that begins with it. */
export const nameIn = (args: Arguments): string => readText(readerOf(args), 'a name')

/** Returns the meaning of the next word. */
export function readWord<Meaning>(
  reader: ArgumentReader,
  meanings: ReadonlyMap<string, Meaning>,
  what: string
): Meaning {
  const word = wordOf(reader.bytes(what))
  const meaning = meanings.get(word)
  if (meaning !== undefined) return meaning
  const meant = nearest(word, meanings.keys())
  const advice = meant ? ` Did you mean ${meant}?` : ''
  return refuseLast(reader, `Expected ${what}: ${[...meanings.keys()].join(', ')}.${advice}`)
}

export function readInteger(reader: ArgumentReader, min: number): number {
  const number = Number(wholeNumberOf(reader.bytes('a number')))
  if (Number.isSafeInteger(number) && number >= min) return number
  return refuseLast(reader, `Expected an integer of at least ${min}.`)
}

/**
 * Reads a value in the form of `parseIndexKey`. `counts` has the JSON elements of the request so far. They are limited,
 * because JSON is parsed in one step, whose time depends on their number.
 */
export function readValue(reader: ArgumentReader, what: string, counts = { elements: 0 }): unknown {
  const text = readText(reader, what)
  if (/^[[{]/.test(text)) {
    const json = reader.last
    for (let i = 0; i < json.length; i++)
      if (json[i] === comma || json[i] === bracket || json[i] === brace) counts.elements++
    refuseAbove(queryLimits.elementsMax, counts.elements, 'elements in JSON')
  }
  try {
    return parseIndexKey(text)
  } catch (error) {
    return refuseLast(reader, messageOf(error))
  }
}
