// Parses the arguments of the index commands, with errors that name the argument. The clauses of VARVE.QUERY,
// VARVE.COUNT and VARVE.EXPLAIN become a query of the library.
import { isUtf8 } from 'node:buffer'
import { messageOf, nearest, VarveError } from '../../../../lib/internal/base.ts'
import { cursorBefore } from '../../../../lib/internal/indexes.ts'
import { type Arguments, wordOf } from '../../../base/protocol/description.ts'
import { beginningOf, printable } from '../../../base/protocol/printable.ts'
import { type Operator, operators, parseIndexKey, queryLimits } from '../../../base/protocol/queries.ts'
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
export function readValue(
  reader: ArgumentReader,
  what: string,
  counts = { elements: 0 },
  keepsDigits = false
): unknown {
  const text = readText(reader, what)
  if (/^[[{]/.test(text)) {
    const json = reader.last
    for (let i = 0; i < json.length; i++)
      if (json[i] === comma || json[i] === bracket || json[i] === brace) counts.elements++
    refuseAbove(queryLimits.elementsMax, counts.elements, 'elements in JSON')
  }
  try {
    return parseIndexKey(text, keepsDigits)
  } catch (error) {
    return refuseLast(reader, messageOf(error))
  }
}

export const clausesUsage =
  '[WHERE index operator value ...] [FROM key] [TO key] [PREFIX key] [ORDERBY index [EACH]] [REV] ' +
  '[NEAREST index vector [WITHIN distance]] [LIMIT n] [CURSOR cursor | BEFORE cursor [INCLUSIVE]] [KEYS] [WITHCURSORS]'

export interface Clauses {
  readonly query: {
    readonly where: Record<string, Partial<Record<Operator, unknown>>>
    range?: { gte?: Buffer; lt?: Buffer; prefix?: Buffer }
    orderBy?: string
    reverse?: boolean
    limit?: number
    cursor?: string
    nearest?: { readonly index: string; readonly vector: unknown; readonly distanceMax?: unknown }
  }
  /** An entry appears once for each of its keys in the index of the order. */
  eachTerm: boolean
  hasValues: boolean
  hasCursors: boolean
  /** The number of keys in the lists of IN, and of elements in all JSON values. Both are limited. */
  listedKeys: number
  elements: number
}

const operatorNames = Object.keys(operators) as Operator[]
const operatorWords = new Map<string, Operator>([
  ...operatorNames.map((name) => [operators[name], name] as const),
  ...operatorNames.map((name) => [name.toUpperCase(), name] as const)
])

function parseCondition(reader: ArgumentReader, clauses: Clauses): void {
  const { where } = clauses.query
  const name = readText(reader, 'the name of an index')
  const operator = readWord(reader, operatorWords, 'an operator')
  const range = where[name] ?? {}
  if (operator in range)
    refuseLast(reader, 'The index has a condition with this operator already. IN takes several keys.')
  const value = readValue(reader, 'an index key', clauses, true)
  if (operator === 'in') {
    if (!Array.isArray(value)) refuseLast(reader, 'IN takes a JSON array, such as ["a","b"].')
    clauses.listedKeys += value.length
    refuseAbove(queryLimits.listedKeysMax, clauses.listedKeys, 'index keys in lists')
  }
  range[operator] = value
  where[name] = range
}

type Parser = (reader: ArgumentReader, clauses: Clauses) => void

const boundParser =
  (bound: 'gte' | 'lt' | 'prefix'): Parser =>
  (reader, { query }) => {
    const key = reader.bytes('a key')
    query.range = { ...query.range, ...(key.length > 0 && { [bound]: key }) }
  }

const parsers = new Map(
  Object.entries<Parser>({
    WHERE: parseCondition,
    AND: parseCondition,
    FROM: boundParser('gte'),
    TO: boundParser('lt'),
    PREFIX: boundParser('prefix'),
    ORDERBY(reader, clauses) {
      clauses.query.orderBy = readText(reader, 'the name of an index')
      clauses.eachTerm = reader.take('EACH') !== undefined
    },
    REV(_, { query }) {
      query.reverse = true
    },
    NEAREST(reader, clauses) {
      clauses.query.nearest = {
        index: readText(reader, 'the name of an index'),
        vector: readValue(reader, 'a vector', clauses),
        ...(reader.take('WITHIN') !== undefined && { distanceMax: readValue(reader, 'a distance', clauses) })
      }
    },
    LIMIT(reader, { query }) {
      query.limit = readInteger(reader, 0)
    },
    CURSOR(reader, { query }) {
      query.cursor = readText(reader, 'a cursor')
    },
    BEFORE(reader, { query }) {
      query.cursor = cursorBefore(readText(reader, 'a cursor'), reader.take('INCLUSIVE') !== undefined)
    },
    KEYS(_, clauses) {
      clauses.hasValues = false
    },
    WITHCURSORS(_, clauses) {
      clauses.hasCursors = true
    }
  })
)

/** An index may have the name __proto__. An object without any prototype would be a slow dictionary in V8. */
const withoutNames: object = Object.create(null)

export function parseClauses(args: Arguments): Clauses {
  const reader = readerOf(args)
  const query = { where: Object.create(withoutNames) }
  const clauses: Clauses = { query, eachTerm: false, hasValues: true, hasCursors: false, listedKeys: 0, elements: 0 }
  while (!reader.isAtEnd) readWord(reader, parsers, 'a clause')(reader, clauses)
  return clauses
}

export function usedIndexes(args: Arguments): string[] {
  const { where, orderBy, nearest } = parseClauses(args).query
  return [...Object.keys(where), orderBy, nearest?.index].filter((name) => name !== undefined)
}
