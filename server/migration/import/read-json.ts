// Reads the entries of JSON files: JSON lines with one object each, or one JSON value over several lines. The latter is
// an array of such objects, or one object whose fields are the entries.

import { stringEnd } from '../../../lib/internal/base.ts'
import { badLine, messageOf } from '../../tooling/terminal/exit.ts'
import { isCollectionRecord } from './collections.ts'
import { lineEndsIn } from './decoding.ts'
import type { FileEntry, Reading } from './entry.ts'
import { type ExactJson, parseExact } from './exact-json.ts'
import { entryOfRecord } from './records.ts'

/** JSON lines. A file that begins with `[` is read as one value. */
export async function* readJsonLines(
  text: AsyncIterable<string>,
  reading: Reading
): AsyncGenerator<Iterable<FileEntry>> {
  let number = 0
  let rest = ''
  let isArray: boolean | undefined
  // A long line arrives in many chunks. It is searched for its end only when the text has doubled.
  let searchesFrom = 0
  for await (const chunk of text) {
    rest += chunk
    isArray ??= /^\s*(\S)/.exec(rest)?.[1]?.startsWith('[')
    if (isArray === true || rest.length < searchesFrom) continue
    const lines = rest.split('\n')
    rest = lines.pop() ?? ''
    searchesFrom = rest.length * 2
    yield entriesOfLines(lines, number, reading)
    number += lines.length
  }
  if (isArray === true && !isJsonLines(rest)) yield readJson(rest, reading)
  else yield entriesOfLines(rest.split('\n'), number, reading)
}

/** `before` is the number of lines before these. */
function* entriesOfLines(lines: readonly string[], before: number, reading: Reading): Generator<FileEntry> {
  let number = before
  for (const line of lines) yield* entriesOfLine(line, ++number, reading)
}

/** Files of old Macs have CR in place of line ends, which JSON otherwise has only between its parts. */
function* entriesOfLine(line: string, number: number, reading: Reading): Generator<FileEntry> {
  const parts = line.trimEnd().includes('\r') ? line.split('\r') : [line]
  for (const [i, part] of parts.entries()) {
    if (part.trim() === '') continue
    const json = parsed(part, number + i, reading)
    yield entryOfRecord(json, json.value, number + i, reading)
  }
}

function parsed(text: string, line: number, { file }: Reading): ExactJson {
  try {
    return parseExact(text)
  } catch (error) {
    // Some messages quote the text around the error, with its line breaks.
    const message = messageOf(error).replace(/\s+/g, ' ')
    throw badLine(file, line + lineEndsIn(text.slice(0, faultAt(text, message))), `not JSON: ${message}`)
  }
}

/** The position of a syntax error, which not all messages have. */
function faultAt(text: string, message: string): number {
  const named = /position (\d+)/.exec(message)?.[1]
  if (named !== undefined) return Number(named)
  const isArray = text.trimStart().startsWith('[')
  for (const { part, at } of partsOf(text)) {
    try {
      JSON.parse(isArray ? part : `{${part}}`)
    } catch (error) {
      const inPart = /position (\d+)/.exec(messageOf(error))?.[1] ?? 0
      return at + part.length - part.trimStart().length + Number(inPart)
    }
  }
  // All parts are valid, so the error is a comma behind the last one, or text around the brackets.
  const comma = /,\s*[\]}]\s*$/.exec(text)
  return comma?.index ?? 0
}

/** One JSON value, or JSON lines in a file that is called .json. */
export function* readJson(text: string, reading: Reading): Generator<FileEntry> {
  if (text.trim() === '') return
  if (isJsonLines(text)) {
    yield* entriesOfLines(text.split('\n'), 0, reading)
    return
  }
  const { value } = parsed(text, 1, reading)
  if (typeof value !== 'object' || value === null || isEntry(value, reading)) {
    const json = parsed(text, 1, reading)
    yield entryOfRecord(json, json.value, 1, reading)
    return
  }
  for (const { part, line } of partsOf(text)) {
    const json = parsed(Array.isArray(value) ? part : `{${part}}`, line, reading)
    if (Array.isArray(value)) yield entryOfRecord(json, json.value, line, reading)
    else {
      for (const [key, member] of Object.entries(json.value as object)) yield { line, key, value: json.textOf(member) }
    }
  }
}

/** Whether the first line is a whole object, and more lines follow. */
function isJsonLines(text: string): boolean {
  const [first = '', more] = text.trim().split('\n', 2)
  if (more === undefined || !first.startsWith('{')) return false
  try {
    JSON.parse(first)
    return true
  } catch {
    return false
  }
}

/** Whether an object is one entry, and not a collection of entries. */
export function isEntry(value: object, reading: Reading): boolean {
  const { key = 'key', value: valueName = 'value' } = reading
  if (Array.isArray(value) || !(key in value || 'keyBase64' in value)) return false
  return valueName in value || 'valueBase64' in value || isCollectionRecord(value as Record<string, unknown>, reading)
}

/** The items of an array, or the fields of an object, as they are written. */
function* partsOf(text: string): Generator<{ readonly part: string; readonly at: number; readonly line: number }> {
  const signs = /["{}[\],]/g
  let depth = 0
  let start = 0
  let line = 1
  for (let match = signs.exec(text); match !== null; match = signs.exec(text)) {
    const [sign] = match
    const { index } = match
    if (sign === '"') signs.lastIndex = stringEnd(text, index)
    else if (sign === '{' || sign === '[') {
      if (depth++ === 0) {
        line += lineEndsIn(text.slice(0, index))
        start = index + 1
      }
    } else if (depth === 1) {
      const part = text.slice(start, index)
      const space = part.length - part.trimStart().length
      if (part.trim() !== '') yield { part, at: start, line: line + lineEndsIn(part.slice(0, space)) }
      line += lineEndsIn(part)
      start = index + 1
      if (sign !== ',') return
    } else if (sign !== ',') depth--
  }
}
