// Attribute: a part of an index, which turns a document into terms or into one vector.

import type { Document } from './document.ts'
import type { Span } from './spans.ts'
import type { VectorOptions } from './vector.ts'

/** An attribute of an index. Its functions may throw a CacheMiss. REQUIRES: the index covers the document. */
export interface Attribute {
  readonly name: string
  /** The first bytes of each term. No other prefix begins with them. It is empty if the index has one attribute. */
  readonly prefix: string
  /** Returns the terms of a document. For a vector, the only term is the prefix. */
  termsOf(document: Document): ReadonlySet<string>
  /** Returns the index keys with a bigint for each long integer, if the attribute keeps their digits (exact-terms.ts). */
  readonly exactKeysOf?: ((document: Document) => readonly unknown[]) | undefined
  /** Returns the time at which the terms of the document expire. */
  expiryOf(document: Document): number | undefined
  /** Whether a document with several terms gets the extra term `prefix + '\xff'`, so that it can be counted once. */
  readonly marksSeveral?: true
  readonly vector?: VectorOptions
  /** Returns the vector of the document as 32-bit floats, which is the value of its index entry. */
  vectorOf?(document: Document): Uint8Array | undefined
}

/** The attributes of an index, and the documents that it covers. */
export interface Coverage {
  readonly attributes: readonly Attribute[]
  /** The ranges of keys that the index covers, sorted and disjoint. */
  readonly keys: readonly Span[]
  /** Whether the index covers the document. The expiry of a field must not change that, as no write follows it. */
  covers(document: Document): boolean
}

export const noTerms: ReadonlySet<string> = new Set()
