// Turns a schema into the attributes of an index. The prefix of an attribute is its number in two bytes:
//
//   0        one term for every document
//   2n + 1   the field n: its tags, words or numbers, the latitudes of its points, or its vector
//   2n + 2   the whole first value of the field n, if that is SORTABLE and not NUMERIC

import { unsliced, type WorkCounter } from '../../base/slices.ts'
import { atOnce, type Steps } from '../../base/source.ts'
import { compilePath, type JsonPath } from '../../json/paths/path.ts'
import { type Attribute, type Coverage, longUnits } from '../model/attribute.ts'
import type { Document } from '../model/document.ts'
import { checkTermCount, checkTextLength, checkValueCount, DocumentTooLarge } from '../model/heap-bound.ts'
import { parseLongJson } from '../model/long-json.ts'
import { behind, type Span, termOf } from '../model/spans.ts'
import { TermSet } from '../model/term-set.ts'
import { problemOfVector, vectorOfBytes, vectorOfJson } from '../model/vector.ts'
import { caseFolded } from './case-folding.ts'
import { type Piece, piecesOf } from './pieces.ts'
import type { Schema, SchemaField, VectorField } from './schema.ts'
import { decimalOf, pointsIn, stringsIn, tagsIn } from './values.ts'
import { defaultStopWords, indexKeyOfText, wordsIn } from './words.ts'

export interface CompiledSchema extends Coverage {
  readonly schema: Schema
  /** The fields, by their names in queries. */
  readonly fields: ReadonlyMap<string, CompiledField>
  /** The fields that a word without a field searches. */
  readonly texts: readonly CompiledField[]
  readonly stopWords: ReadonlySet<string>
  /** The attribute and the term that every document has. */
  readonly all: Attribute
  readonly termOfAll: string
}

const compiledSchemas = new WeakMap<Schema, CompiledSchema>()

export function compiledOf(schema: Schema): CompiledSchema {
  let compiled = compiledSchemas.get(schema)
  if (compiled === undefined) {
    compiled = compile(schema)
    compiledSchemas.set(schema, compiled)
  }
  return compiled
}

/** The values of a shorter document take no time worth estimating. */
const shortJsonBytes = 512
const openObject = 0x7b

/** Parses the text of a match. A short one is not worth slices. */
function* parseMatch(text: Buffer, counter: WorkCounter): Steps<unknown> {
  return text.length > 2 ** 16 ? yield* parseLongJson(text, counter) : JSON.parse(text.toString())
}

const prefixOf = (number: number): string => String.fromCharCode(number >> 8, number & 0xff)

function compile(schema: Schema): CompiledSchema {
  const stopWords = new Set(schema.stopWords ?? defaultStopWords)
  const fields = schema.fields.map((field, i) => new CompiledField(field, i, schema.on, stopWords))
  const termOfAll = prefixOf(0) + termOf(null)
  const terms = new Set([termOfAll])
  const all: Attribute = {
    name: '*',
    prefix: prefixOf(0),
    termsOf: () => terms,
    expiryOf: ({ expiresAt }) => expiresAt
  }
  const hasKind = schema.on === 'hash' ? isHash : isJson
  return {
    schema,
    fields: new Map(fields.map((field) => [field.declared.name, field])),
    texts: fields.filter(({ declared }) => declared.type === 'TEXT' && !declared.flags.includes('NOINDEX')),
    stopWords,
    all,
    termOfAll,
    attributes: [all, ...fields.flatMap(({ stored }) => stored)],
    keys: spansOf(schema.prefixes),
    covers: (document) => schema.prefixes.some((prefix) => document.key.startsWith(prefix)) && hasKind(document)
  }
}

const isHash = (document: Document): boolean => document.kind === 'hash'

/** Whether the value is a JSON object or array. Other JSON does not count, because a counter is valid JSON too. */
function isJson(document: Document): boolean {
  try {
    return typeof document.json() === 'object' && document.json() !== null
  } catch (error) {
    // The attributes of the fields refuse it.
    if (error instanceof DocumentTooLarge) return true
    throw error
  }
}

function spansOf(prefixes: readonly string[]): Span[] {
  const spans: Span[] = []
  for (const start of [...prefixes].sort()) {
    const last = spans.at(-1)
    if (last === undefined || !start.startsWith(last.start))
      spans.push({ start, end: /[^\xff]/.test(start) ? behind(start) : undefined })
  }
  return spans
}

/** A field of a schema, prepared to read documents. Its reads of a hash may throw a CacheMiss. */
export class CompiledField {
  readonly declared: SchemaField
  /** The compiled JSONPath of the field; undefined in a schema of hashes. */
  readonly path: JsonPath | undefined
  /** The attribute that conditions search. */
  readonly attribute: Attribute
  /** The attribute that SORTBY compares. */
  readonly order: Attribute
  /** The attributes among `attribute` and `order` that have index entries. */
  readonly stored: readonly Attribute[]
  readonly #stopWords: ReadonlySet<string>

  constructor(declared: SchemaField, position: number, on: Schema['on'], stopWords: ReadonlySet<string>) {
    const { type, flags, identifier } = declared
    this.declared = declared
    this.path = on === 'json' ? compilePath(identifier) : undefined
    this.#stopWords = stopWords
    const prefix = prefixOf(2 * position + 1)
    this.attribute =
      type === 'VECTOR'
        ? this.#vectorAttribute(prefix, declared)
        : this.#attributeOf(prefix, (values) => this.#keysIn(values))
    this.order =
      type === 'NUMERIC'
        ? this.attribute
        : this.#attributeOf(prefixOf(2 * position + 2), (values) => this.#sortKeysIn(values), true)
    const searched = flags.includes('NOINDEX') ? [] : [this.attribute]
    this.stored = flags.includes('SORTABLE') ? [...new Set([...searched, this.order])] : searched
  }

  /** Returns the text of a hash's field, or the matches of the path. An array is replaced by its items. */
  valuesOf(document: Document): readonly unknown[] {
    if (this.path?.isPlain === false) return atOnce(this.#valuesInSteps(document, unsliced))
    if (this.path !== undefined) {
      const matches = this.path.select(document.json(), document.bytes)
      const values = matches.some(Array.isArray) ? matches.flat() : matches
      let length = 0
      for (const value of values) if (typeof value === 'string') length += value.length
      checkTextLength(document.key, length)
      return values
    }
    const field = document.field(this.declared.identifier)
    checkTextLength(document.key, field?.value.length ?? 0)
    return field === undefined ? [] : [field.value.toString()]
  }

  *#valuesInSteps(document: Document, counter: WorkCounter): Steps<readonly unknown[]> {
    const { path } = this
    if (path === undefined || path.isPlain) {
      const values = this.valuesOf(document)
      counter.spend((values.length >>> 3) + (path === undefined ? this.unitsOf(document) >>> 5 : 0))
      return values
    }
    const values: unknown[] = []
    let length = 0
    // Matches may contain each other, so the objects and arrays among the values are not kept. No attribute reads them.
    for (const text of document.json() === undefined ? [] : yield* path.selectTexts(document.bytes, counter)) {
      const match = text[0] === openObject ? null : yield* parseMatch(text, counter)
      for (const value of Array.isArray(match) ? match : [match]) {
        if (typeof value === 'string') length += value.length
        if (typeof value !== 'object') checkValueCount(document.key, values.push(value))
      }
      checkTextLength(document.key, length)
      counter.spend(1)
      if (counter.isSliceOver) yield
    }
    return values
  }

  /** Estimates the work of reading and splitting the values. */
  unitsOf(document: Document): number {
    const { path } = this
    if (path === undefined) return (document.field(this.declared.identifier)?.value.length ?? 0) >>> 5
    if (!path.isPlain) return longUnits
    if (document.size < shortJsonBytes) return 0
    const match = path.isSingular ? path.select(document.json(), document.bytes)[0] : []
    return (typeof match === 'string' ? match.length : Array.isArray(match) ? document.size : 0) >>> 5
  }

  /** Whether `matches` holds for any piece of the values. It gets them in their order, in slices. */
  *somePiece(document: Document, counter: WorkCounter, matches: (piece: Piece) => boolean): Steps<boolean> {
    for (const piece of piecesOf(this.declared, yield* this.#valuesInSteps(document, counter))) {
      counter.spend(piece.units)
      if (matches(piece)) return true
      if (counter.isSliceOver) yield
    }
    return false
  }

  /** Returns the words of each value, without stop words. */
  wordsIn(values: readonly unknown[]): string[][] {
    const indexesEmpty = this.declared.flags.includes('INDEXEMPTY')
    return stringsIn(values).map((text) =>
      text === '' && indexesEmpty ? [''] : wordsIn(text).filter((word) => !this.#stopWords.has(word))
    )
  }

  /** Says why the value of a VECTOR field is not indexed; undefined if it is, or if it is missing or null. */
  vectorProblemOf(document: Document): string | undefined {
    const { name, identifier } = this.declared
    const value = this.path ? this.path.select(document.json(), document.bytes)[0] : document.field(identifier)?.value
    if (value === undefined || value === null || this.attribute.vectorOf?.(document) !== undefined) return undefined
    return `The vector of the field '${name}' ${problemOfVector(value, this.declared as VectorField)}.`
  }

  #keysIn(values: readonly unknown[]): readonly (string | number)[] {
    const { declared } = this
    if (declared.type === 'TEXT') {
      const distinct = new Set<string>()
      for (const words of this.wordsIn(values)) for (const word of words) distinct.add(word)
      return [...distinct]
    }
    if (declared.type === 'TAG') return tagsIn(declared, values)
    if (declared.type === 'GEO') return pointsIn(values).map(({ latitude }) => latitude)
    const numbers = this.path === undefined ? stringsIn(values).map(decimalOf) : values
    return numbers.filter((value) => typeof value === 'number')
  }

  #sortKeysIn(values: readonly unknown[]): readonly string[] {
    const first = values.find((value) => typeof value !== 'object')
    if (first === undefined) return []
    const { flags } = this.declared
    return [flags.includes('UNF') || flags.includes('CASESENSITIVE') ? String(first) : caseFolded(String(first))]
  }

  readonly #expiryOf = (document: Document): number | undefined =>
    (document.field(this.declared.identifier) ?? document).expiresAt

  /** `isWhole`: the keys cannot be computed from pieces of the values. */
  #attributeOf(
    prefix: string,
    keysIn: (values: readonly unknown[]) => readonly (string | number)[],
    isWhole = false
  ): Attribute {
    const marksSeveral = this.declared.type === 'NUMERIC'
    const add = (terms: TermSet, document: Document, values: readonly unknown[]): TermSet => {
      for (const key of keysIn(values)) {
        terms.add(prefix + termOf(typeof key === 'string' ? indexKeyOfText(key) : key))
        checkTermCount(document.key, terms.size)
      }
      return terms
    }
    const marked = (terms: TermSet): TermSet => (marksSeveral && terms.size > 1 ? terms.add(`${prefix}\xff`) : terms)
    const field = this
    function* inSteps(document: Document, counter: WorkCounter): Steps<TermSet> {
      const terms = new TermSet()
      if (isWhole) {
        add(terms, document, yield* field.#valuesInSteps(document, counter))
        counter.spend(field.unitsOf(document) >>> 2)
        return terms
      }
      yield* field.somePiece(document, counter, ({ values }) => {
        const { size } = terms
        counter.spend(add(terms, document, values).size - size)
        return false
      })
      return marked(terms)
    }
    return {
      name: this.declared.name,
      prefix,
      termsOf: (document) => marked(add(new TermSet(), document, this.valuesOf(document))),
      sliced: { unitsOf: (document) => this.unitsOf(document), termsOf: inSteps },
      expiryOf: this.#expiryOf,
      ...(marksSeveral && { marksSeveral })
    }
  }

  #vectorAttribute(prefix: string, { name, identifier, dimensions, metric }: VectorField): Attribute {
    const vector = { dimensions, metric }
    const { path } = this
    // Following a path that is not plain may take long, so its result is kept for `vectorOf`.
    const found = new WeakMap<Document, Uint8Array | undefined>()
    function* findVector(document: Document, counter: WorkCounter): Steps<Uint8Array | undefined> {
      if (found.has(document)) return found.get(document)
      const [text] = document.json() === undefined ? [] : yield* (path as JsonPath).selectTexts(document.bytes, counter)
      found.set(document, text && vectorOfJson(yield* parseMatch(text, counter), vector))
      return found.get(document)
    }
    const vectorOf = (document: Document): Uint8Array | undefined => {
      if (path?.isPlain === false) return atOnce(findVector(document, unsliced))
      if (path !== undefined) return vectorOfJson(path.select(document.json(), document.bytes)[0], vector)
      const field = document.field(identifier)
      return field && vectorOfBytes(field.value, vector)
    }
    const termsOf = (document: Document): Set<string> => new Set(vectorOf(document) === undefined ? [] : [prefix])
    const sliced: Attribute['sliced'] = {
      unitsOf: (document) =>
        path?.isPlain === false ? longUnits : path?.isSingular === false ? this.unitsOf(document) : 0,
      *termsOf(document, counter) {
        if (path?.isPlain === false) yield* findVector(document, counter)
        else counter.spend(document.size >>> 6)
        return termsOf(document)
      }
    }
    return { name, prefix, vector, vectorOf, termsOf, sliced, expiryOf: this.#expiryOf }
  }
}
