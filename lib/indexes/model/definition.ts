// Definition: what a program has declared about an index. It turns an entry into its terms.

import { createHash } from 'node:crypto'
import { invalid, VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import { keyBytesMax } from '../../base/keys.ts'
import { checkOptions } from '../../base/known-options.ts'
import { decodeBytes, describeType } from '../../bytes/codec.ts'
import { type Encodings, keyEncodingOf, valueEncodingOf } from '../../bytes/encodings.ts'
import { explained, shown, shownKey } from '../../bytes/explained.ts'
import type { StoredEntry } from '../../engine/read/entry.ts'
import { checkFields, keysOfFields } from './fields.ts'
import { termOf } from './spans.ts'
import type { IndexFields, IndexKeys, IndexOptions } from './types.ts'

export type KeysOf = (value: unknown, key: unknown) => IndexKeys

/** The head of a collection has no terms. */
type Indexable = Pick<StoredEntry, 'value' | 'isTyped'>

/** An index by field does not look at keys, so their encoding does not matter. */
export const fieldEncodings: Encodings = {
  keyEncoding: keyEncodingOf('buffer'),
  valueEncoding: valueEncodingOf('json')
}

export class Definition {
  readonly name: string
  readonly isUnique: boolean
  readonly encodings: Encodings
  readonly fingerprint: string
  readonly onProgress: IndexOptions['onProgress']
  /** undefined for an index by function. */
  readonly fields: IndexFields | undefined
  readonly version: IndexOptions['version']
  readonly keysOf: KeysOf
  /** The last result of `termsOf` for a single string. The entries that a read of an index meets often share their key. */
  #last: { readonly key: string; readonly primaryBytes: number; readonly terms: ReadonlySet<string> } | undefined

  constructor(name: string, source: KeysOf | IndexFields, options: IndexOptions, encodings: Encodings) {
    if (typeof name !== 'string' || name === '')
      throw invalid('The name of an index must be a string that is not empty.')
    checkOptions(`The index '${name}'`, options, ['unique', 'version', 'onProgress'])
    const { unique = false, version, onProgress } = options
    if (typeof unique !== 'boolean')
      throw invalid(`unique of the index '${name}' must be true or false, not ${describeType(unique)}.`)
    if (onProgress !== undefined && typeof onProgress !== 'function')
      throw invalid(`onProgress of the index '${name}' must be a function, not ${describeType(onProgress)}.`)
    this.name = name
    this.isUnique = unique
    this.version = version
    this.onProgress = onProgress
    let described: unknown[]
    if (typeof source === 'function') {
      this.keysOf = source
      this.encodings = encodings
      const { keyEncoding, valueEncoding } = encodings
      described = [version === undefined ? String(source) : version, unique, keyEncoding.name, valueEncoding.name]
    } else {
      checkFields(name, source)
      if (encodings.valueEncoding.kind !== 'json') {
        throw invalid(
          `The index '${name}' names a field, which needs the valueEncoding 'json', not '${encodings.valueEncoding.name}'. Open the space with it, or pass a function.`
        )
      }
      this.fields = typeof source === 'string' ? source : [...source]
      this.keysOf = keysOfFields(source)
      this.encodings = fieldEncodings
      described = [version, unique, source]
    }
    this.fingerprint = createHash('sha256').update(JSON.stringify(described)).digest('base64url')
  }

  /** A primary key as it appears in a message. */
  shownKey(primary: string): string {
    return shownKey(bytesOf(primary), this.encodings.keyEncoding)
  }

  /** The distinct terms of an entry as it is stored. A missing entry has none. */
  storedTermsOf(primary: string, entry: Indexable | undefined): ReadonlySet<string> {
    if (entry === undefined || entry.isTyped) return new Set()
    const { keyEncoding, valueEncoding } = this.encodings
    let key: unknown
    let value: unknown
    try {
      value = decodeBytes(valueEncoding, entry.value)
      if (this.fields === undefined) key = decodeBytes(keyEncoding, bytesOf(primary))
    } catch (error) {
      // A server or a tool that knows nothing of the index may store any bytes in the space.
      if (this.fields !== undefined) return new Set()
      throw this.#refusal(primary, error)
    }
    return this.termsOf(primary, value, key)
  }

  /** `storedTermsOf` for an entry that is already written. If the index refuses it, it has no index entries. */
  indexedTermsOf(primary: string, entry: Indexable | undefined): ReadonlySet<string> {
    try {
      return this.storedTermsOf(primary, entry)
    } catch {
      return new Set()
    }
  }

  /** `storedTermsOf` for a decoded entry. */
  termsOf(primary: string, value: unknown, key: unknown): ReadonlySet<string> {
    try {
      const keys = this.keysOf(value, key)
      const only = Array.isArray(keys) && keys.length === 1 ? keys[0] : keys
      const last = this.#last
      if (last !== undefined && only === last.key && primary.length <= last.primaryBytes) return last.terms
      const terms = new Set<string>()
      for (const one of Array.isArray(keys) ? keys : [keys]) {
        if (one === undefined || one === null) continue
        const term = termOf(one)
        if (term.length + (this.isUnique ? 0 : primary.length) > keyBytesMax) {
          const text = `An index key and the key of its entry are limited to ${keyBytesMax} bytes together.`
          throw new VarveError('VARVE_TOO_LARGE', text)
        }
        terms.add(term)
      }
      if (typeof only === 'string') this.#last = { key: only, primaryBytes: primary.length, terms }
      return terms
    } catch (error) {
      throw this.#refusal(primary, error)
    }
  }

  #refusal(primary: string, error: unknown): Error {
    const other = this.fields === undefined ? ', or let the function return undefined for such a value' : ''
    return explained(
      error,
      `The index '${this.name}' cannot take the entry ${this.shownKey(primary)}. Correct or delete the entry${other}. If the build has failed, declare the index again afterwards.`
    )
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
