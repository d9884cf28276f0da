// The index keys or the vector of an index by field. A column without an index key counts as null (nulls.ts).

import { isUtf8 } from 'node:buffer'
import { VarveError } from '../../base/errors.ts'
import { isLongInteger, parseMarked, unmarked } from '../../base/json-numbers.ts'
import { type Attribute, noTerms } from './attribute.ts'
import type { FieldDeclaration } from './declaration.ts'
import { boundedJsonOf, type Document, earlier, hasExpiringFields } from './document.ts'
import { checkTextSize } from './heap-bound.ts'
import { expiringTerm, type NullColumns } from './nulls.ts'
import type { IndexKey } from './types.ts'
import { problemOfVector, type VectorOptions, vectorOfBytes, vectorOfJson } from './vector.ts'

/** The most index keys that one entry may have in an index of several columns, where arrays multiply them. */
const combinationsMax = 10_000
const decimal = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i

const isNumeric = (key: IndexKey): boolean =>
  typeof key === 'string' ? decimal.test(key) : typeof key === 'number' || typeof key === 'bigint'

/** Why a field gives no vector. `text` continues a sentence about the field. */
export interface FieldProblem {
  readonly field: string
  readonly cause: 'typed array' | 'length' | 'no vector'
  readonly text: string
  readonly remedy: string
}

class Column {
  readonly #path: readonly string[]
  readonly #isJson: boolean
  readonly #isNumeric: boolean
  /** The name of the field in a hash. If its value is JSON, the rest of the path leads into that value. */
  readonly #field: string

  constructor(field: string, { hashes, numeric }: FieldDeclaration) {
    this.#path = field.split('.')
    this.#isJson = hashes === 'json'
    this.#isNumeric = numeric?.includes(field) === true
    this.#field = this.#isJson ? (this.#path[0] as string) : field
  }

  keysOf(document: Document): IndexKey[] {
    if (document.kind === 'value') return collect(document.json(), this.#path, 0, [])
    const bytes = document.field(this.#field)?.value
    if (bytes === undefined) return []
    const keys = this.#keysIn(document.key, bytes)
    if (!this.#isNumeric) return keys
    return keys.filter(isNumeric).map(Number)
  }

  /** `keysOf` with a bigint for each long integer. */
  readonly exactKeysOf = (document: Document): IndexKey[] => {
    const isValue = document.kind === 'value'
    const bytes = isValue ? document.bytes : document.field(this.#field)?.value
    if (bytes === undefined) return []
    const isJson = isValue || (this.#isJson && boundedJsonOf(document.key, bytes) !== undefined)
    const keys = isJson
      ? collect(parseMarked(bytes.toString()), this.#path, isValue ? 0 : 1, []).map(unmarked)
      : this.#keysIn(document.key, bytes)
    if (isValue || !this.#isNumeric) return keys
    return keys.filter(isNumeric).map((key) => (isLongInteger(String(key)) ? BigInt(String(key)) : Number(key)))
  }

  // A client of a server may write plain text among JSON values.
  #keysIn(key: string, bytes: Buffer): IndexKey[] {
    const json = this.#isJson ? boundedJsonOf(key, bytes) : undefined
    if (json !== undefined) return collect(json, this.#path, 1, [])
    if (this.#isJson && this.#path.length > 1) return []
    checkTextSize(key, bytes)
    const text = bytes.utf8Slice(0, bytes.length)
    return [!text.includes('\ufffd') || isUtf8(bytes) ? text : bytes]
  }

  vectorOf(document: Document, options: VectorOptions): Uint8Array | undefined {
    if (document.kind === 'value') return vectorOfJson(valueAt(document.json(), this.#path), options)
    const bytes = document.field(this.#field)?.value
    if (bytes === undefined) return undefined
    const json = boundedJsonOf(document.key, bytes)
    return (
      vectorOfJson(this.#isJson ? valueAt(json, this.#path.slice(1)) : json, options) ?? vectorOfBytes(bytes, options)
    )
  }

  /** Whether the field has a value, but no index key. Examples are an object, and text in place of a number. */
  hasOtherValue(document: Document): boolean {
    return this.keysOf(document).length === 0 && !this.#isNull(document)
  }

  #isNull(document: Document): boolean {
    if (document.kind === 'value') return isNullAt(document.json(), this.#path, 0)
    const bytes = document.field(this.#field)?.value
    if (bytes === undefined) return true
    const json = this.#isJson ? boundedJsonOf(document.key, bytes) : undefined
    return json === undefined ? this.#isJson && this.#path.length > 1 : isNullAt(json, this.#path, 1)
  }

  /** The JSON at the path, or the bytes of a field of a hash that are not JSON. */
  #valueOf(document: Document): unknown {
    if (document.kind === 'value') return valueAt(document.json(), this.#path)
    const bytes = document.field(this.#field)?.value
    const json = bytes && boundedJsonOf(document.key, bytes)
    if (json !== undefined) return this.#isJson ? valueAt(json, this.#path.slice(1)) : json
    return this.#isJson && this.#path.length > 1 ? undefined : bytes
  }

  /** Returns why the field is no vector; undefined if it is missing or null. */
  problemOf(document: Document, vector: VectorOptions): FieldProblem | undefined {
    const value = this.#valueOf(document) ?? undefined
    return value === undefined ? undefined : { field: this.#path.join('.'), ...vectorProblemOf(value, vector) }
  }

  expiryOf(document: Document): number | undefined {
    return (document.field(this.#field) ?? document).expiresAt
  }
}

/** Computes the index keys of a document, and the time at which they expire. */
export interface KeySource extends Pick<Attribute, 'expiryOf' | 'exactKeysOf'> {
  keysOf(document: Document): readonly unknown[]
}

const columnsOf = (declaration: FieldDeclaration): Column[] =>
  [declaration.fields].flat().map((field) => new Column(field, declaration))

const onlyNull: readonly IndexKey[] = [null]

/** Returns the index keys with null in the columns `nulls`. With `isStored`, a hash with expiring fields has none of those. */
export function keysOfFields(declaration: FieldDeclaration, nulls: NullColumns, isStored = false): KeySource {
  const columns = columnsOf(declaration)
  const isSingle = typeof declaration.fields === 'string'
  if (isSingle && nulls === 'none') return columns[0] as Column
  const firstNullable = { none: columns.length, later: 1, all: 0 }[nulls]
  // A space of JSON cannot return a value that is not JSON.
  const takesNulls = (document: Document): boolean =>
    document.kind === 'value'
      ? declaration.hashes === true || document.json() !== undefined
      : !(isStored && hasExpiringFields(document))
  const rowsOf = (document: Document, isExact: boolean): readonly unknown[] => {
    const keys = columns.map((column, at) => {
      const found = isExact ? column.exactKeysOf(document) : column.keysOf(document)
      return found.length > 0 || at < firstNullable || !takesNulls(document) ? found : onlyNull
    })
    return isSingle ? (keys[0] as IndexKey[]) : combinations(keys)
  }
  return {
    keysOf: (document) => rowsOf(document, false),
    exactKeysOf: (document) => rowsOf(document, true),
    expiryOf: (document) => columns.map((column) => column.expiryOf(document)).reduce(earlier)
  }
}

/** Returns the attribute that gives `expiringTerm` to each hash that stores no null terms, but may have or get some. */
export function expiringAttribute(name: string, declaration: FieldDeclaration, nulls: NullColumns): Attribute {
  const required = nulls === 'all' ? undefined : columnsOf(declaration)[0]
  const terms = new Set([expiringTerm])
  return {
    name,
    prefix: expiringTerm,
    termsOf: (document) => (hasExpiringFields(document) && required?.keysOf(document).length !== 0 ? terms : noTerms),
    expiryOf: (document) => (required === undefined ? document.expiresAt : required.expiryOf(document))
  }
}

/** Returns the test whether one of the first `count` columns has a value, but no index key. */
export function otherValuesOf(declaration: FieldDeclaration): (document: Document, count: number) => boolean {
  const columns = columnsOf(declaration)
  return (document, count) => columns.some((column, at) => at < count && column.hasOtherValue(document))
}

export function problemsOfVector(
  declaration: FieldDeclaration,
  vector: VectorOptions
): (document: Document) => FieldProblem | undefined {
  const column = new Column(declaration.fields as string, declaration)
  return (document) => column.problemOf(document, vector)
}

function vectorProblemOf(value: unknown, vector: VectorOptions): Omit<FieldProblem, 'field'> {
  const hasLength = Array.isArray(value) || Buffer.isBuffer(value)
  const text = problemOfVector(value, vector)
  if (hasLength && value.length !== vector.dimensions * (Array.isArray(value) ? 1 : 4))
    return { cause: 'length', text, remedy: 'Store vectors of that length, or declare the index with other dimensions' }
  return { cause: 'no vector', text, remedy: `Store an array of ${vector.dimensions} finite numbers` }
}

export function vectorAttribute(name: string, declaration: FieldDeclaration, vector: VectorOptions): Attribute {
  const column = new Column(declaration.fields as string, declaration)
  const terms = new Set([''])
  return {
    name,
    prefix: '',
    vector,
    termsOf: (document) => (column.vectorOf(document, vector) === undefined ? noTerms : terms),
    vectorOf: (document) => column.vectorOf(document, vector),
    expiryOf: (document) => column.expiryOf(document)
  }
}

const valueAt = (value: unknown, path: readonly string[]): unknown =>
  path.reduce((outer, name) => (outer as Record<string, unknown> | null | undefined)?.[name], value)

// Adds the strings, numbers and booleans at the end of the path. An array on the way stands for each of its elements.
function collect(value: unknown, path: readonly string[], depth: number, keys: IndexKey[]): IndexKey[] {
  const name = path[depth]
  if (Array.isArray(value)) for (const element of value) collect(element, path, depth, keys)
  else if (name === undefined) {
    if (typeof value !== 'object') keys.push(value as IndexKey)
  } else if (typeof value === 'object' && value !== null && Object.hasOwn(value, name))
    collect((value as Record<string, unknown>)[name], path, depth + 1, keys)
  return keys
}

// Whether the path ends at null or nowhere. An empty array at its end is a value.
function isNullAt(value: unknown, path: readonly string[], depth: number): boolean {
  const name = path[depth]
  if (Array.isArray(value))
    return (name !== undefined || value.length > 0) && value.every((element) => isNullAt(element, path, depth))
  if (name === undefined) return value === null
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, name)) return true
  return isNullAt((value as Record<string, unknown>)[name], path, depth + 1)
}

function combinations(columns: readonly (readonly IndexKey[])[]): IndexKey[][] {
  const count = columns.reduce((product, { length }) => product * length, 1)
  if (count === 0) return []
  if (count === 1) return [columns.map((column) => column[0] as IndexKey)]
  if (count > combinationsMax) {
    const text = `The arrays in the fields combine to ${count} index keys; the limit is ${combinationsMax}.`
    throw new VarveError('VARVE_TOO_LARGE', text)
  }
  return columns.reduce<IndexKey[][]>((keys, column) => keys.flatMap((key) => column.map((one) => [...key, one])), [[]])
}
