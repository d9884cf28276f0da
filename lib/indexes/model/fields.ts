// The index keys or the vector of an index by field. Every document is accepted: what is no index key is left out.

import { isUtf8 } from 'node:buffer'
import { VarveError } from '../../base/errors.ts'
import { isLongInteger, parseMarked, unmarked } from '../../base/json-numbers.ts'
import { type Attribute, noTerms } from './attribute.ts'
import type { FieldDeclaration } from './declaration.ts'
import { boundedJsonOf, type Document, earlier } from './document.ts'
import { checkTextSize } from './heap-bound.ts'
import type { IndexKey } from './types.ts'
import { problemOfVector, type VectorOptions, vectorOfBytes, vectorOfJson } from './vector.ts'

/** The most index keys that one entry may have in an index of several columns, where arrays multiply them. */
const combinationsMax = 10_000
const decimal = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i

const isNumeric = (key: IndexKey): boolean =>
  typeof key === 'string' ? decimal.test(key) : typeof key === 'number' || typeof key === 'bigint'

/** Why a field gives no index key or vector. `text` continues a sentence about the field. */
export interface FieldProblem {
  readonly field: string
  readonly cause: 'object' | 'text' | 'typed array' | 'length' | 'no vector'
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

  /** The JSON at the path, or the bytes of a field of a hash that are not JSON. Arrays on the way stand for their elements. */
  #valuesOf(document: Document, isVector: boolean): unknown[] {
    const walk = (json: unknown, depth: number): unknown[] =>
      isVector ? [valueAt(json, this.#path.slice(depth))] : collect(json, this.#path, depth, [], true)
    if (document.kind === 'value') return walk(document.json(), 0)
    const bytes = document.field(this.#field)?.value
    if (bytes === undefined) return []
    const json = this.#isJson || isVector ? boundedJsonOf(document.key, bytes) : undefined
    if (json !== undefined) return this.#isJson ? walk(json, 1) : [json]
    return this.#isJson && this.#path.length > 1 ? [] : [bytes]
  }

  /** Returns undefined if the field is missing or null, or is as the index needs it. */
  problemOf(document: Document, vector: VectorOptions | undefined): FieldProblem | undefined {
    const value = this.#valuesOf(document, vector !== undefined).find((one) => one !== undefined && one !== null)
    if (value === undefined || (vector === undefined && this.keysOf(document).length > 0)) return undefined
    const field = this.#path.join('.')
    if (vector !== undefined) return { field, ...vectorProblemOf(value, vector) }
    if (typeof value === 'object' && !Buffer.isBuffer(value))
      return {
        field,
        cause: 'object',
        text: 'is an object',
        remedy: 'Store a string or a number, or index a field inside it'
      }
    return {
      field,
      cause: 'text',
      text: 'is no decimal number',
      remedy: 'Store a number, or leave out the option numeric'
    }
  }

  expiryOf(document: Document): number | undefined {
    return (document.field(this.#field) ?? document).expiresAt
  }
}

/** Computes the index keys of a document, and the time at which they expire. */
export interface KeySource extends Pick<Attribute, 'expiryOf' | 'exactKeysOf'> {
  keysOf(document: Document): readonly unknown[]
}

export function keysOfFields(declaration: FieldDeclaration): KeySource {
  const { fields } = declaration
  if (typeof fields === 'string') return new Column(fields, declaration)
  const columns = fields.map((field) => new Column(field, declaration))
  return {
    keysOf: (document) => combinations(columns.map((column) => column.keysOf(document))),
    exactKeysOf: (document) => combinations(columns.map((column) => column.exactKeysOf(document))),
    expiryOf: (document) => columns.map((column) => column.expiryOf(document)).reduce(earlier)
  }
}

export function problemsOfFields(declaration: FieldDeclaration): (document: Document) => FieldProblem | undefined {
  const columns = [declaration.fields].flat().map((field) => new Column(field, declaration))
  return (document) => {
    for (const column of columns) {
      const problem = column.problemOf(document, declaration.vector)
      if (problem !== undefined) return problem
    }
    return undefined
  }
}

function vectorProblemOf(value: unknown, vector: VectorOptions): Omit<FieldProblem, 'field'> {
  const hasLength = Array.isArray(value) || Buffer.isBuffer(value)
  if (!hasLength && typeof value === 'object' && '0' in (value as object)) {
    const text = 'is an object, as JSON stores a Float32Array'
    return { cause: 'typed array', text, remedy: 'Store Array.from(vector)' }
  }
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
function collect(
  value: unknown,
  path: readonly string[],
  depth: number,
  keys: IndexKey[],
  withObjects = false
): IndexKey[] {
  const name = path[depth]
  if (Array.isArray(value)) for (const element of value) collect(element, path, depth, keys, withObjects)
  else if (name === undefined) {
    if (typeof value !== 'object' || withObjects) keys.push(value as IndexKey)
  } else if (typeof value === 'object' && value !== null && Object.hasOwn(value, name))
    collect((value as Record<string, unknown>)[name], path, depth + 1, keys, withObjects)
  return keys
}

function combinations(columns: readonly IndexKey[][]): IndexKey[][] {
  const count = columns.reduce((product, { length }) => product * length, 1)
  if (count === 0) return []
  if (count > combinationsMax) {
    const text = `The arrays in the fields combine to ${count} index keys; the limit is ${combinationsMax}.`
    throw new VarveError('VARVE_TOO_LARGE', text)
  }
  return columns.reduce<IndexKey[][]>((keys, column) => keys.flatMap((key) => column.map((one) => [...key, one])), [[]])
}
