// Reads a query that a user has typed: the clauses of VARVE.QUERY. Its words are those of a command line, but the value of
// a condition is written as in JSON, so it keeps its quotes and may have spaces.
//
//   WHERE zip = "10115" AND city IN ["Oslo", "New York"]  →  WHERE, zip, =, "10115", AND, city, IN, ["Oslo", "New York"]
import { copyWord, isSpace } from '../../../base/protocol/inline.ts'
import { quoteFault } from '../../../base/protocol/shell-words.ts'
import { CommandRefusal } from '../../../core/commands/base/keyspace.ts'
import { type Clauses, parseClauses } from '../../../core/commands/indexes/arguments.ts'
import { HttpError } from '../../answer.ts'

export function queryIn(text: string): { readonly words: readonly Buffer[]; readonly clauses: Clauses } {
  const words = wordsIn(Buffer.from(text))
  try {
    return { words, clauses: parseClauses(words) }
  } catch (error) {
    throw error instanceof CommandRefusal && error.reply.kind === 'error'
      ? new HttpError(400, error.reply.message)
      : error
  }
}

/** The number of words between a keyword and its value. */
const distances: Readonly<Record<string, number>> = { WHERE: 2, AND: 2, NEAREST: 1 }

function wordsIn(line: Buffer): Buffer[] {
  const text = line.toString('latin1')
  const output = { bytes: Buffer.allocUnsafe(line.length), end: 0 }
  const words: Buffer[] = []
  let valueIndex = -1
  for (let at = 0; at < line.length; at++) {
    if (isSpace(line[at])) continue
    const isValue = words.length === valueIndex
    const jsonEnd = isValue ? endOfJson(text, at) : undefined
    const start = output.end
    const end = jsonEnd ?? copyWord(line, at, output)
    if (end < 0) throw new HttpError(400, `In the query, ${quoteFault}.`)
    const typed = text.slice(at, end)
    const word = jsonEnd === undefined ? output.bytes.subarray(start, output.end) : line.subarray(at, end)
    // Single quotes around JSON are the form that redis-cli needs.
    const isString = isValue && jsonEnd === undefined && /^("|'(?!["[{]))/.test(typed)
    words.push(isString ? quoted(word) : word)
    const distance = words.length > valueIndex + 1 ? distances[typed.toUpperCase()] : undefined
    if (distance !== undefined) valueIndex = words.length + distance
    at = end
  }
  return words
}

/** It leaves the bytes as they are, so that a text which is no UTF-8 is still refused. */
const quoted = (word: Buffer): Buffer => Buffer.from(JSON.stringify(word.toString('latin1')), 'latin1')

/** Where the string, array or object at `start` ends. Undefined for other words, and for a string with escapes that JSON lacks. */
function endOfJson(text: string, start: number): number | undefined {
  if (!'"[{'.includes(text.charAt(start))) return undefined
  let depth = 0
  let isInString = false
  for (let at = start; at < text.length; at++) {
    const character = text.charAt(at)
    if (character === '"') isInString = !isInString
    else if (!isInString) depth += Number('[{'.includes(character)) - Number(']}'.includes(character))
    else if (character === '\\' && !'"\\/bfnrtu'.includes(text.charAt(++at)) && depth === 0) return undefined
    if (depth <= 0 && !isInString && isSpace(text.charCodeAt(at + 1))) return at + 1
  }
  return isInString ? undefined : text.length
}
