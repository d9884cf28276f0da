// Definition: a declaration or a function, prepared to turn documents into their terms.

import { createHash } from 'node:crypto'
import type { DataFormat } from '../../base/data-format.ts'
import { invalid, VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import { keyBytesMax } from '../../base/keys.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { decodeLeniently } from '../../bytes/codec.ts'
import { type Encodings, keyEncodingOf, valueEncodingOf } from '../../bytes/encodings.ts'
import { explained, shown, shownKey } from '../../bytes/explained.ts'
import { compiledOf } from '../schema/attributes.ts'
import { type Attribute, type Coverage, noTerms } from './attribute.ts'
import {
  checkedDeclaration,
  checkFunctionOptions,
  coversHashes,
  type Declaration,
  declarationOf,
  type FieldDeclaration,
  formatOfDeclaration
} from './declaration.ts'
import type { Document } from './document.ts'
import { needsDigits } from './exact-terms.ts'
import {
  expiringAttribute,
  type FieldProblem,
  type KeySource,
  keysOfFields,
  otherValuesOf,
  problemsOfVector,
  vectorAttribute
} from './fields.ts'
import { checkTermCount, DocumentTooLarge } from './heap-bound.ts'
import { expiringTerm, hasNull, isNullTerm, type NullColumns, storedNullsOf } from './nulls.ts'
import { contains, everything, type Span, termOf } from './spans.ts'
import { flagOf, flagPrefix, storableKeyOf } from './stand-ins.ts'
import { TermSet, type Terms } from './term-set.ts'
import type { IndexFields, IndexKeys, IndexOptions } from './types.ts'

export type KeysOf = (value: unknown, key: unknown) => IndexKeys

/** The encodings of an index by field or a schema. Neither decodes keys, so the key encoding does not matter. */
export const fieldEncodings: Encodings = {
  keyEncoding: keyEncodingOf('buffer'),
  valueEncoding: valueEncodingOf('json')
}

/** The errors with which an index has refused a document, as opposed to those of reading it. */
const refusals = new WeakSet<object>()
export const isRefusal = (error: unknown): error is Error =>
  error instanceof DocumentTooLarge || refusals.has(error as object)

export class Definition implements Coverage {
  readonly name: string
  /** The stored declaration; undefined for an index by function. */
  readonly declaration: Declaration | undefined
  /** The fields of an index by field; undefined for other indexes. */
  readonly fields: IndexFields | undefined
  /** The function of an index by function; undefined for other indexes. */
  readonly keysOf: KeysOf | undefined
  readonly isUnique: boolean
  readonly version: IndexOptions['version']
  readonly onProgress: IndexOptions['onProgress']
  readonly encodings: Encodings
  readonly fingerprint: string
  readonly coversHashes: boolean
  readonly attributes: readonly Attribute[]
  readonly keys: readonly Span[] = [everything]
  /** The null terms that the index stores (nulls.ts). */
  readonly storedNulls: NullColumns = 'none'
  /** Whether one of the first `count` fields has a value, but no index key. It sorts as null, but null does not match it. */
  readonly hasOtherValue: (document: Document, count: number) => boolean = () => false
  /** Returns the reason why a document has no vector; undefined if it just lacks the field. */
  readonly problemOf: (document: Document) => FieldProblem | undefined = () => undefined
  readonly #schema: Coverage | undefined
  readonly #withNulls = new Map<NullColumns, Attribute>()
  /** The last index key that was a single string or number, with its terms. Neighbouring entries of an index often share it. */
  #last: { readonly key: unknown; readonly primaryBytes: number; readonly terms: Terms } | undefined

  /** Returns the definition of a declaration. It throws if a declaration by field is not valid. */
  static of(name: string, declaration: Declaration, onProgress?: IndexOptions['onProgress']): Definition {
    const reporting = onProgress === undefined ? {} : { onProgress }
    if ('schema' in declaration) return new Definition(name, declaration, reporting, fieldEncodings)
    const checked = checkedDeclaration(name, declaration)
    return new Definition(name, checked, { ...checked, ...reporting }, fieldEncodings)
  }

  /** Returns the definition for the arguments of `space.index`. */
  static declared(name: string, source: KeysOf | IndexFields, options: IndexOptions, encodings: Encodings): Definition {
    if (typeof source !== 'function')
      return new Definition(
        name,
        declarationOf(name, source, options, encodings.valueEncoding),
        options,
        fieldEncodings
      )
    checkFunctionOptions(name, options)
    return new Definition(name, source, options, encodings)
  }

  private constructor(
    name: string,
    source: KeysOf | Declaration,
    { unique = false, version, onProgress }: Pick<IndexOptions, 'unique' | 'version' | 'onProgress'>,
    encodings: Encodings,
    storedNulls?: NullColumns
  ) {
    this.name = name
    this.isUnique = unique
    this.version = version
    this.onProgress = onProgress
    this.encodings = encodings
    let described: unknown = source
    if (typeof source === 'function') {
      const { keyEncoding, valueEncoding } = encodings
      this.keysOf = source
      this.attributes = [this.#attributeOf(keysOfFunction(source, encodings))]
      described = [version === undefined ? String(source) : version, unique, keyEncoding.name, valueEncoding.name]
    } else if ('schema' in source) {
      this.declaration = source
      this.#schema = compiledOf(source.schema)
      this.attributes = this.#schema.attributes
      this.keys = this.#schema.keys
    } else {
      this.declaration = source
      this.fields = source.fields
      this.storedNulls = storedNulls ?? storedNullsOf(source)
      this.attributes = this.#attributesOfFields(source)
      this.hasOtherValue = otherValuesOf(source)
      if (source.vector !== undefined) this.problemOf = problemsOfVector(source, source.vector)
      const isPlain = source.hashes === undefined && source.vector === undefined && !('nulls' in source)
      if (isPlain) described = [version, unique, source.fields]
    }
    this.coversHashes = coversHashes(this.declaration)
    this.fingerprint = createHash('sha256').update(JSON.stringify(described)).digest('base64url')
  }

  /** The data format that a directory needs before it stores the record. */
  get format(): DataFormat {
    return formatOfDeclaration(this.declaration)
  }

  /**
   * Returns the definition for an index with this record. Earlier releases have built the same declaration without null
   * terms. Such an index keeps its form, so it needs neither a new build nor a new format.
   */
  storedAs(record: { readonly laterNulls?: true }): Definition {
    const { declaration } = this
    if (declaration === undefined || 'schema' in declaration || storedNullsOf(declaration) !== 'later') return this
    const nulls = record.laterNulls === true ? 'later' : 'none'
    if (nulls === this.storedNulls) return this
    const options = { ...declaration, ...(this.onProgress && { onProgress: this.onProgress }) }
    return new Definition(this.name, declaration, options, this.encodings, nulls)
  }

  /** Returns an attribute with these null terms, whether the index stores them or not. REQUIRES: an index by field. */
  attributeWith(nulls: 'none' | 'all'): Attribute {
    if (nulls === this.storedNulls && this.attributes.length === 1) return this.attributes[0] as Attribute
    const attribute =
      this.#withNulls.get(nulls) ?? this.#attributeOf(keysOfFields(this.declaration as FieldDeclaration, nulls))
    this.#withNulls.set(nulls, attribute)
    return attribute
  }

  /** Whether only one entry may have this term. */
  isUniqueTerm(term: string): boolean {
    return this.isUnique && (this.storedNulls === 'none' || !(term === expiringTerm || isNullTerm(term)))
  }

  covers(document: Document): boolean {
    if (this.#schema === undefined) return document.kind === 'value' || this.coversHashes
    return document.key.length <= schemaKeyBytesMax && this.#schema.covers(document)
  }

  /** Returns the steps that have to precede `covers` and the attributes, if they read the document as long JSON. */
  parsing(document: Document | undefined, counter: WorkCounter): Steps<void> | undefined {
    const steps = document?.parsing?.(counter)
    const { declaration } = this
    if (steps === undefined || declaration === undefined) return undefined
    const readsJson = !('schema' in declaration) || declaration.schema.on === 'json'
    return readsJson && this.keys.some((span) => contains(span, (document as Document).key)) ? steps : undefined
  }

  /** Returns the attribute to which a term or the key of an index entry belongs. */
  attributeAt(term: string): Attribute | undefined {
    return this.attributes.findLast(({ prefix }) => term.startsWith(prefix))
  }

  /** The most bytes that the term of an index key may have in the document with this key. */
  roomFor(primary: string, key?: unknown): number {
    return keyBytesMax - (this.isUnique && !(this.fields !== undefined && hasNull(key)) ? 0 : primary.length)
  }

  shownKey(primary: string): string {
    return shownKey(bytesOf(primary), this.encodings.keyEncoding)
  }

  /** Returns the terms of a value that was decoded with `encodings`. REQUIRES: this is an index by function. */
  termsOfDecoded(primary: string, value: unknown, key: unknown): Terms {
    try {
      return this.#termsOf(primary, listOf((this.keysOf as KeysOf)(value, key)))
    } catch (error) {
      throw this.#refusal(primary, error)
    }
  }

  #attributesOfFields(declaration: FieldDeclaration): Attribute[] {
    const { name, storedNulls } = this
    if (declaration.vector !== undefined) return [vectorAttribute(name, declaration, declaration.vector)]
    const main = this.#attributeOf(keysOfFields(declaration, storedNulls, true))
    const isTimeless = declaration.hashes === undefined || storedNulls === 'none'
    return isTimeless ? [main] : [main, expiringAttribute(name, declaration, storedNulls)]
  }

  #attributeOf(source: KeySource): Attribute {
    const termsOf = (document: Document): Terms => {
      try {
        return this.#termsOf(document.key, source.keysOf(document))
      } catch (error) {
        throw this.#errorOf(document, error)
      }
    }
    const sliced: Attribute['sliced'] = {
      unitsOf: (document) => {
        // This reads the fields of a hash, which then count in its size.
        if (document.kind === 'hash') source.expiryOf(document)
        return 32 * (document.size >>> 12)
      },
      termsOf: (document, counter) => this.#termsInSteps(source, document, counter)
    }
    const withDigits = source.exactKeysOf
    const exactKeysOf =
      withDigits &&
      ((document: Document) => withDigits(document).map((key) => storableKeyOf(key, this.roomFor(document.key, key))))
    const wholeKeysOf = (document: Document): readonly unknown[] => {
      const keys = source.keysOf(document)
      return withDigits !== undefined && needsDigits(keys, -1) ? withDigits(document) : keys
    }
    const expiryOf = (document: Document) => source.expiryOf(document)
    return { name: this.name, prefix: '', termsOf, sliced, exactKeysOf, wholeKeysOf, expiryOf }
  }

  #errorOf(document: Document, error: unknown): unknown {
    return document.kind === 'hash' && isOfRead(error) ? error : this.#refusal(document.key, error)
  }

  *#termsInSteps(source: KeySource, document: Document, counter: WorkCounter): Steps<Terms> {
    const terms = new TermSet()
    let keys: readonly unknown[] | undefined
    // Only a JSON value is parsed once for all indexes.
    counter.spend(document.size >>> (document.kind === 'hash' || this.keysOf !== undefined ? 6 : 10))
    for (let at = 0, length = 0; keys === undefined || at < keys.length; at++) {
      const before = length
      try {
        keys ??= source.keysOf(document)
        length = this.#addTerm(terms, length, document.key, keys[at])
      } catch (error) {
        throw this.#errorOf(document, error)
      }
      counter.spend((terms.has(flagPrefix) ? standInUnits : 1) + ((length - before) >>> 7))
      if (counter.isSliceOver) yield
    }
    try {
      return terms.has(flagPrefix) ? this.#withFlag(document.key, terms) : terms
    } catch (error) {
      throw this.#errorOf(document, error)
    }
  }

  #termsOf(primary: string, keys: readonly unknown[]): Terms {
    if (keys.length === 0) return noTerms
    const only = keys.length === 1 ? keys[0] : undefined
    const last = this.#last
    if (last !== undefined && only === last.key && primary.length <= last.primaryBytes) return last.terms
    const terms = new TermSet()
    let length = 0
    for (const one of keys) length = this.#addTerm(terms, length, primary, one)
    if (terms.has(flagPrefix)) return this.#withFlag(primary, terms)
    if (typeof only === 'string' || typeof only === 'number')
      this.#last = { key: only, primaryBytes: primary.length, terms }
    return terms
  }

  /** Replaces `flagPrefix`, by which `#addTerm` has noted a stand-in, with the flag of the document. */
  #withFlag(primary: string, terms: TermSet): Terms {
    terms.delete(flagPrefix)
    const flag = flagOf(primary, terms)
    if (flag.length > this.roomFor(primary)) refuseKey(null)
    return terms.add(flag)
  }

  /** `length` is that of all terms together. Returns the new length. */
  #addTerm(terms: TermSet, length: number, primary: string, key: unknown): number {
    if (key === undefined || (key === null && this.fields === undefined)) return length
    const roomBytes = this.roomFor(primary, key)
    let term = termWithin(key, roomBytes)
    if (term === undefined) {
      const storable = storableKeyOf(key, roomBytes)
      term = termWithin(storable, roomBytes) ?? refuseKey(storable)
      terms.add(flagPrefix)
    }
    const sum = terms.size < terms.add(term).size ? length + term.length : length
    checkTermCount(primary, terms.size, sum)
    return sum
  }

  #refusal(primary: string, error: unknown): Error {
    const other = this.fields === undefined ? ', or let the function return undefined for such a value' : ''
    const refusal = explained(
      error,
      `The index '${this.name}' cannot take the entry ${this.shownKey(primary)}. Correct or delete the entry${other}. If the build has failed, declare the index again afterwards.`
    )
    refusals.add(refusal)
    return refusal
  }

  /** Throws if the fields show that no entry can have a key of this form. */
  checkWanted(key: unknown): void {
    const { fields } = this
    if (fields === undefined) return
    if (typeof fields === 'string') {
      if (Array.isArray(key)) throw invalid(`An array is one key of several columns. Write { in: ${shown(key)} }.`)
    } else if (!Array.isArray(key) || key.length !== fields.length)
      throw invalid(`A key has the columns ${shown(fields)}. To give only the first ones, write { prefix: [...] }.`)
  }
}

const standInUnits = 8

/** The longest key that a schema covers. A longer one would leave no room for the term in the key of an index entry. */
const schemaKeyBytesMax = keyBytesMax - 1024

/** Returns undefined if the index key is too long, or has no term. */
function termWithin(key: unknown, roomBytes: number): string | undefined {
  // An error takes far longer than this test.
  if (typeof key === 'string' && !key.isWellFormed()) return undefined
  try {
    const term = termOf(key)
    return term.length <= roomBytes ? term : undefined
  } catch {
    return undefined
  }
}

// The text must differ from those of earlier releases, whose failed builds are repeated (catalog.ts).
function refuseKey(key: unknown): never {
  try {
    termOf(key)
  } catch (error) {
    if (!(error instanceof VarveError && error.code === 'VARVE_TOO_LARGE')) throw error
  }
  const text = `An index key has too many columns, or the key of its entry is too long: together they may have ${keyBytesMax} bytes.`
  throw new VarveError('VARVE_TOO_LARGE', text)
}

const isOfRead = (error: unknown): boolean =>
  error instanceof VarveError
    ? error.code !== 'VARVE_TOO_LARGE' && error.code !== 'VARVE_INVALID_ARGUMENT'
    : !(error instanceof RangeError)

const listOf = (keys: IndexKeys): readonly unknown[] => (Array.isArray(keys) ? keys : [keys])

// A function may change its value, and a codec may keep its bytes, so each call decodes a value of its own.
// Bytes that are not UTF-8 must not stop a build or a delete. Reading their entry reports them.
const keysOfFunction = (keysOf: KeysOf, { keyEncoding, valueEncoding }: Encodings): KeySource => ({
  keysOf: ({ key, bytes }) =>
    listOf(
      keysOf(
        decodeLeniently(valueEncoding, valueEncoding.isText ? bytes : Buffer.from(bytes)),
        decodeLeniently(keyEncoding, bytesOf(key))
      )
    ),
  expiryOf: ({ expiresAt }) => expiresAt
})
