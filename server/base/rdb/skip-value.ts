// Passes a value of the RDB format without decoding it, also one that varve cannot hold.
import { Listpack } from './compact.ts'
import { malformed, unsupported } from './fault.ts'
import type { RdbInput } from './input.ts'
import { arrayType, moduleTypes, templateTypes, valkeyHashType } from './read-value.ts'

type Skip = (input: RdbInput) => unknown

const string: Skip = (input) => input.skipString()
const length: Skip = (input) => input.length()
const word: Skip = (input) => input.skip(8)

const all =
  (...parts: Skip[]): Skip =>
  (input) => {
    for (const part of parts) part(input)
  }

/** A count, and this many times the parts. */
function each(...parts: Skip[]): Skip {
  const one = all(...parts)
  return (input) => {
    for (let left = input.length(); left > 0; left--) one(input)
  }
}

function textScore(input: RdbInput): void {
  const bytes = input.byte()
  if (bytes < 253) input.skip(bytes)
}

/** By the number before each: a signed and an unsigned integer, a float, a double and a string. */
const moduleFields: readonly (Skip | undefined)[] = [undefined, length, length, (input) => input.skip(4), word, string]

/** What a module has stored, up to its end mark. */
export function skipModuleFields(input: RdbInput): void {
  for (let kind = input.length(); kind !== 0; kind = input.length())
    (moduleFields[kind] ?? malformed('the data of a module is damaged'))(input)
}

/** By the number before each: a string, an integer, a double and a short string. */
const arrayValues: readonly Skip[] = [string, word, word, string]

/** count · 0, or 1 and the position for inserts · { index · kind · value } */
function array(input: RdbInput): void {
  const count = input.length()
  if (input.length() !== 0) input.length()
  for (let left = count; left > 0; left--) {
    input.length()
    ;(arrayValues[input.length()] ?? malformed('an array is damaged'))(input)
  }
}

/** @see read-stream.ts for its layout in each version */
function stream(version: 1 | 2 | 3 | 4 | 5): Skip {
  const since = (first: number, ...parts: Skip[]): Skip => all(...(version >= first ? parts : []))
  const id = all(length, length)
  const rawId = all(word, word)
  const consumers = each(string, word, since(3, word), each(rawId))
  const groups = each(string, id, since(2, length), each(rawId, word, length), consumers, since(5, each(rawId)))
  const producers = all(length, length, each(string, each(string, id)), length, length)
  return all(each(string, string), length, id, since(2, id, id, length), groups, since(4, producers))
}

/** For each file, the number of fields by the id of a template. A hash with a template does not state it. */
const templateSizes = new WeakMap<RdbInput, Map<number, number>>()
const templatesMax = 2 ** 21

function strings(input: RdbInput, count: number): number {
  for (let left = count; left > 0; left--) input.skipString()
  return count
}

/** id · count · field names */
export function skipTemplate(input: RdbInput): void {
  const sizes = templateSizes.getOrInsertComputed(input, () => new Map())
  if (sizes.size === templatesMax) unsupported(`it has over ${templatesMax} templates of hashes`)
  sizes.set(input.length(), strings(input, input.length()))
}

const sizeOfTemplate = (input: RdbInput): number =>
  templateSizes.get(input)?.get(input.length()) ?? malformed('a hash has an unknown template')

/** 0 · a listpack, or 1 · count · strings. Returns their number. */
function fieldNames(input: RdbInput): number {
  const form = input.length()
  if (form !== 0) return form === 1 ? strings(input, input.length()) : malformed('a template has an unknown form')
  let count = 0
  for (const names = new Listpack(input.string()); names.pass() !== undefined;) count++
  return count
}

const skips = new Map<number, Skip>([
  ...[0, 9, 10, 11, 12, 13, 16, 17, 20, 23].map((type) => [type, string] as const),
  ...[1, 2, 14].map((type) => [type, each(string)] as const),
  ...[15, 19, 21, 26, 27].map((type, i) => [type, stream((i + 1) as 1)] as const),
  [3, each(string, textScore)],
  [4, each(string, string)],
  [5, each(string, word)],
  [moduleTypes.annotated, all(length, skipModuleFields)],
  [18, each(length, string)],
  [22, each(length, string, string)],
  [24, all(word, each(length, string, string))],
  [25, all(word, string)],
  [arrayType, array],
  [templateTypes.packed, all(fieldNames, string)],
  [templateTypes.packedById, string],
  [templateTypes.plain, (input) => strings(input, fieldNames(input))],
  [templateTypes.plainById, (input) => strings(input, sizeOfTemplate(input))],
  [valkeyHashType, each(string, string, word)]
])

/** False for a type whose end only its module or a later version can find. */
export const canSkip = (type: number): boolean => skips.has(type)

/** REQUIRES: `canSkip`. @throws RdbFault */
export const skipValue = (input: RdbInput, type: number): void => void skips.get(type)?.(input)
