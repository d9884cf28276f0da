// Attribute: a part of an index, which turns a document into terms or into one vector.

import type { Document } from './document.ts'
import type { Span } from './spans.ts'
import type { VectorOptions } from './vector.ts'

/** Its functions may throw a CacheMiss. REQUIRES, for all of them: the index covers the document. */
export interface Attribute {
  readonly name: string
  /** It begins each term, and no prefix of another attribute. Empty if the index has only this attribute. */
  readonly prefix: string
  /** The only term of a document with a vector is the prefix. */
  termsOf(document: Document): ReadonlySet<string>
  /** When the document loses these terms. */
  expiryOf(document: Document): number | undefined
  /** A document with several terms also has the prefix and the byte 255 as a term, so ranges can be counted by keys. */
  readonly marksSeveral?: true
  readonly vector?: VectorOptions
  /** The value of the index entry: 32-bit floats. */
  vectorOf?(document: Document): Uint8Array | undefined
}

/** What an index has, and of which documents. */
export interface Coverage {
  readonly attributes: readonly Attribute[]
  /** They are sorted and disjoint. */
  readonly keys: readonly Span[]
  /** It tests the key too. The answer must not change when a field expires, because no write would notice that. */
  covers(document: Document): boolean
}

export const noTerms: ReadonlySet<string> = new Set()
