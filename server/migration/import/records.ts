// Turns records with named fields, such as the objects of JSON lines, into entries.

import { badLine } from '../../tooling/terminal/exit.ts'
import { collectionFault, collectionFields, isCollectionRecord, partOf } from './collections.ts'
import { bytesOf, type FileEntry, type Reading } from './entry.ts'
import type { ExactJson } from './exact-json.ts'
import { type ExpiryField, expiryFieldOf, expiryOf } from './expiry.ts'

const known = new Set(['key', 'value', 'keyBase64', 'valueBase64'])

/** Reads one record. `json` is a parsed text, `value` the part of it that should be an entry. */
export function entryOfRecord(json: ExactJson, value: unknown, line: number, reading: Reading): FileEntry {
  const { file } = reading
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw badLine(file, line, 'not an object {"key": …, "value": …}')
  }
  const fields = value as Readonly<Record<string, unknown>>
  const key = keyOf(json, fields, line, reading)
  const isCollection = isCollectionRecord(fields, reading)
  if (isCollection) reportOthers(fields, collectionFields, reading)
  const entry = isCollection
    ? { line, key, value: '', part: partOf(json, fields, line, reading) }
    : { line, key, value: storedValueOf(json, fields, line, reading) }
  const expiresAt = expiryOfFields(json, fields, line, reading)
  return expiresAt === undefined ? entry : { ...entry, expiresAt }
}

function keyOf(
  json: ExactJson,
  fields: Readonly<Record<string, unknown>>,
  line: number,
  reading: Reading
): string | Buffer {
  const name = reading.key ?? 'key'
  const { [name]: key, keyBase64 } = fields
  if (reading.key === undefined && typeof keyBase64 === 'string') return bytesOf(keyBase64, 'keyBase64', line, reading)
  if (typeof key === 'string' || typeof key === 'number') return json.textOf(key)
  const hint = key === undefined && reading.key === undefined ? hintOf(fields) : ''
  throw badLine(reading.file, line, `the object needs a text "${name}"${hint}`)
}

/** The other fields, among which the key may be. */
function hintOf(fields: Readonly<Record<string, unknown>>): string {
  const names = Object.keys(fields).filter((name) => !known.has(name))
  return names.length === 0 ? '' : `, or --key with the name of another field: ${names.slice(0, 8).join(', ')}`
}

function storedValueOf(
  json: ExactJson,
  fields: Readonly<Record<string, unknown>>,
  line: number,
  reading: Reading
): string | Buffer {
  const { report } = reading
  const name = reading.value ?? 'value'
  const { [name]: value, valueBase64 } = fields
  if (reading.value === undefined && typeof valueBase64 === 'string') {
    return bytesOf(valueBase64, 'valueBase64', line, reading)
  }
  if (value !== undefined) {
    reportOthers(fields, [name, reading.key ?? 'key'], reading)
    return json.textOf(value)
  }
  if (reading.key === undefined || reading.value !== undefined) {
    const fault = reading.value === undefined ? collectionFault(fields) : undefined
    throw badLine(reading.file, line, fault ?? `the object needs a "${name}"`)
  }
  report.assume('Each value is the whole object as JSON.')
  return json.textOf(fields)
}

function reportOthers(fields: object, used: readonly string[], { report }: Reading): void {
  for (const name of Object.keys(fields)) {
    if (!used.includes(name) && !known.has(name) && expiryFieldOf(name) === undefined) {
      report.assume(`The field "${name}" is not imported.`)
    }
  }
}

function expiryOfFields(
  json: ExactJson,
  fields: Readonly<Record<string, unknown>>,
  line: number,
  reading: Reading
): number | undefined {
  let found: number | undefined
  for (const [name, value] of Object.entries(fields)) {
    const field = name === reading.key || name === reading.value ? undefined : expiryFieldOf(name)
    if (field === undefined || value === null) continue
    found = earlier(found, expiryIn(field, name, json.textOf(value), line, reading), reading)
  }
  return found
}

/** Chooses between two times of expiry of one entry. */
export function earlier(a: number | undefined, b: number | undefined, { report }: Reading): number | undefined {
  if (a === undefined || b === undefined) return a ?? b
  if (a !== b) report.assume('An entry with several times of expiry gets the earliest.')
  return Math.min(a, b)
}

/** Reads a field that says when its entry expires. */
export function expiryIn(
  field: ExpiryField,
  name: string,
  text: string,
  line: number,
  reading: Reading
): number | undefined {
  const time = expiryOf(field, name, text.trim(), reading)
  if (typeof time === 'object') throw badLine(reading.file, line, time.wrong)
  return time
}
