// What the search commands share: their limits, their errors, the reading of their arguments, and finding their index.

import { fetched } from '../../../../lib/internal/collections.ts'
import {
  type CompiledSchema,
  Condition,
  compiledOf,
  type QueryReader,
  readerOn,
  type Schema,
  type StoredIndex
} from '../../../../lib/internal/indexes.ts'
import { compilePath, JsonError, type JsonPath } from '../../../../lib/internal/json.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse } from '../base/arguments.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { smallNumberOf } from '../base/number.ts'
import { refusalOfOption } from '../base/refused-options.ts'

/** docs/server/search.md and docs/internals/rare-limits.md have the same numbers. */
export const searchLimits = {
  /** Of an index, a field, a path, a prefix or a stop word. */
  nameBytes: 1_024,
  /** The fields of a schema, and the items of a list such as PREFIX or RETURN. */
  listItems: 1_024,
  schemaBytes: 128 * 2 ** 10,
  arguments: 16_384,
  /** With the parameters that it uses, except vectors. */
  queryBytes: 128 * 2 ** 10,
  /** redis-om adds a level for each `and` and `or`. */
  nesting: 256,
  terms: 2_048,
  /** Each term may have its own field, sign and two pairs of parentheses, as in the queries of redis-om. */
  operators: 8_192,
  /** The conditions that no index answers, such as phrases. */
  documentTests: 128,
  phraseCharacters: 8_192,
  fuzzyCharacters: 64,
  /** The offset and the count of LIMIT. */
  results: 1_000_000,
  neighbours: 10_000,
  replyBytes: 256 * 2 ** 20
} as const

/**
 * Refuses the command. As in Redis the error has no code, because libraries compare its whole text.
 * REQUIRES: the message does not begin with a word in capitals, which clients would take for a code.
 */
export function fail(message: string): never {
  return refuse(errorReply(message, ''))
}

export function unsupported(what: string, reason: string): never {
  return refuse(`${what} is not supported, because ${reason}`)
}

export const noRanking = 'varve does not rank results. Use SORTBY'

/**
 * The languages that are written without spaces between words. The dictionaries of `Intl.Segmenter` differ between
 * versions of Node.js, so with them a member could not find or remove the terms that another has stored.
 */
const unspacedLanguages: readonly string[] = ['CHINESE', 'JAPANESE', 'THAI', 'LAO', 'KHMER', 'BURMESE', 'TIBETAN']

/** Refuses a LANGUAGE, in upper case, whose words varve would not find. Any other would only choose the stemming. */
export function checkLanguage(language: string): void {
  if (!unspacedLanguages.includes(language)) return
  unsupported(
    `LANGUAGE ${language.toLowerCase()}`,
    'varve splits text only at spaces and punctuation. Leave it out, and store the text with spaces between its words or search for *word*'
  )
}

/** A name that the client has sent, for a message. */
export const shortened = (text: string): string => (text.length > 128 ? `${text.slice(0, 128)}…` : text)

/** The place of a character in a query, as Redis names it. */
export function positionIn(query: string, at: number): string {
  const rest = query.slice(at, at + 32)
  const near = /^@?([\p{L}\p{N}_.]+|.)/su.exec(rest)?.[1] ?? 'the end'
  return `at offset ${Buffer.byteLength(query.slice(0, at))} near ${near}`
}

export function nameOf(bytes: Buffer, encoding: 'utf8' | 'latin1' = 'utf8'): string {
  if (bytes.length > searchLimits.nameBytes)
    fail(`A name, path or prefix has more than ${searchLimits.nameBytes} bytes`)
  return bytes.toString(encoding)
}

export function pathOf(text: string): JsonPath {
  try {
    return compilePath(text)
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    return fail(`Invalid JSONPath '${text}': ${error.message}`)
  }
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

export const readList = (reader: ArgumentReader, countMax: number = searchLimits.listItems): Buffer[] =>
  reader.list(readInteger(reader, 0, countMax))

/** Reads a list, and returns a reader of its arguments. */
export function readNested(outer: ArgumentReader, countMax?: number): ArgumentReader {
  const reader = readerOf(readList(outer, countMax), 0)
  reader.subject = outer.subject
  return reader
}

/** An index that FT.CREATE has declared, in the state that a command reads. */
export interface SearchIndex {
  readonly stored: StoredIndex
  readonly compiled: CompiledSchema
  readonly reader: QueryReader
  /** Every document of the index meets it. */
  readonly all: Condition
}

/** Undefined for an index of the library. */
export const schemaOf = ({ definition: { declaration } }: StoredIndex): Schema | undefined =>
  declaration !== undefined && 'schema' in declaration ? declaration.schema : undefined

export function* findIndex(db: Keyspace, name: string): Steps<SearchIndex | undefined> {
  const source = yield* db.indexes.open()
  const stored = yield* fetched(db.collections, () => db.indexes.named(name))
  const schema = stored && schemaOf(stored)
  if (stored === undefined || schema === undefined) return undefined
  const compiled = compiledOf(schema)
  const all = Condition.ofTerm(stored, compiled.all, compiled.termOfAll)
  return { stored, compiled, reader: readerOn(source, db.collections), all }
}

// Libraries expect the first text from FT.SEARCH, and the second from FT.INFO and FT.DROPINDEX.
export const noSuchIndex = (name: string): never => fail(`${name}: no such index`)
export const unknownIndex = (): never => fail('Unknown index name')

/** For a command whose first argument is the index. */
export const usedIndexes = (args: Arguments): string[] => [nameOf(argument(args, 0))]
