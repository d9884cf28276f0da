// Definition: what a program has declared about an index. It turns an entry into its terms.

import { createHash } from 'node:crypto'
import { invalid } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import { decodeBytes, nameOf } from '../bytes/codec.ts'
import type { Encodings } from '../bytes/encodings.ts'
import { bytesOf } from '../write/pending.ts'
import { termOf } from './spans.ts'
import type { IndexKeys, IndexOptions } from './types.ts'

export type KeysOf = (value: unknown, key: unknown) => IndexKeys

export class Definition {
  readonly name: string
  readonly isUnique: boolean
  readonly encodings: Encodings
  readonly fingerprint: string
  readonly onProgress: IndexOptions['onProgress']
  readonly #keysOf: KeysOf

  constructor(name: string, keysOf: KeysOf, options: IndexOptions, encodings: Encodings) {
    if (typeof name !== 'string' || name === '')
      throw invalid('The name of an index must be a string that is not empty.')
    if (typeof keysOf !== 'function')
      throw invalid(`index takes a function that returns the index keys of a value, not ${nameOf(keysOf)}.`)
    checkOptions('index', options, ['unique', 'version', 'onProgress'])
    const { unique = false, version = String(keysOf), onProgress } = options
    if (typeof unique !== 'boolean') throw invalid(`unique must be true or false, not ${nameOf(unique)}.`)
    if (onProgress !== undefined && typeof onProgress !== 'function')
      throw invalid(`onProgress must be a function, not ${nameOf(onProgress)}.`)
    this.name = name
    this.isUnique = unique
    this.encodings = encodings
    this.onProgress = onProgress
    this.#keysOf = keysOf
    const described = JSON.stringify([version, unique, encodings.keyEncoding.name, encodings.valueEncoding.name])
    this.fingerprint = createHash('sha256').update(described).digest('base64url')
  }

  /** Decodes a primary key. */
  keyOf(primary: string): unknown {
    return decodeBytes(this.encodings.keyEncoding, bytesOf(primary))
  }

  /** The distinct terms of a decoded entry. */
  termsOf(value: unknown, key: unknown): Set<string> {
    const keys = this.#keysOf(value, key)
    const terms = new Set<string>()
    for (const one of Array.isArray(keys) ? keys : [keys]) if (one !== undefined && one !== null) terms.add(termOf(one))
    return terms
  }

  /** `termsOf` for an entry as it is stored. A missing entry has none. */
  storedTermsOf(primary: string, entry: { readonly value: Buffer } | undefined): Set<string> {
    if (entry === undefined) return new Set()
    return this.termsOf(decodeBytes(this.encodings.valueEncoding, entry.value), this.keyOf(primary))
  }

  /** The key of an index entry. */
  storedKeyOf(term: string, primary: string): string {
    return this.isUnique ? term : term + primary
  }

  /** The term in the key of an index entry. */
  termIn(storedKey: string, primary: string): string {
    return this.isUnique ? storedKey : storedKey.slice(0, storedKey.length - primary.length)
  }
}
