// Attribute: a part of an index, which turns a document into terms or into one vector.

import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import type { Document } from './document.ts'
import type { Span } from './spans.ts'
import type { Terms } from './term-set.ts'
import type { VectorOptions } from './vector.ts'

/** An attribute of an index. Its functions may throw a CacheMiss. REQUIRES: the index covers the document. */
export interface Attribute {
  readonly name: string
  /** The first bytes of each term. It is empty for the first attribute of an index that is no schema. */
  readonly prefix: string
  /** Returns the terms of a document. For a vector, the only term is the prefix. */
  termsOf(document: Document): Terms
  /** Set if `termsOf` may take long. */
  readonly sliced?: {
    /** Estimates the work of `termsOf` that does not show in the number of terms. */
    unitsOf(document: Document): number
    /** `termsOf` in slices. It reads nothing that `unitsOf` has not read. */
    termsOf(document: Document, counter: WorkCounter): Steps<Terms>
  }
  /** Returns the index keys with a bigint for each long integer, if the attribute keeps their digits (exact-terms.ts). */
  readonly exactKeysOf?: ((document: Document) => readonly unknown[]) | undefined
  /** Returns the index keys as the document has them, if the attribute stores stand-ins for some (stand-ins.ts). */
  readonly wholeKeysOf?: (document: Document) => readonly unknown[]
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

export const noTerms: Terms = new Set()

/** From this estimate on, the work on an attribute is done in slices. */
export const longUnits = 512

/** Returns the steps that compute the terms, if that takes long. Otherwise it counts the work, and the caller calls `termsOf`. */
export function termsInSteps(
  { sliced }: Attribute,
  document: Document,
  counter: WorkCounter
): Steps<Terms> | undefined {
  const units = sliced?.unitsOf(document) ?? 0
  if (units >= longUnits) return sliced?.termsOf(document, counter)
  if (units > 0) counter.spend(units)
  return undefined
}
