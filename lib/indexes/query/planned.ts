// PlannedQuery: the form to which both front ends translate their queries, and its result.

import type { Attribute } from '../model/attribute.ts'
import type { Document } from '../model/document.ts'
import type { Span } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { Explanation } from '../model/types.ts'
import type { Condition } from './condition.ts'
import type { Predicate } from './predicate.ts'

export interface Order {
  readonly index: StoredIndex
  readonly attribute: Attribute
  /** Documents without a term come last, in both directions. By default they do not match. */
  readonly includesMissing?: boolean | undefined
  /** The index has no entries for this attribute, so the matches have to be sorted. */
  readonly isUnindexed?: boolean | undefined
}

/** `term` is '' in the order of the keys. */
export interface IndexPosition {
  readonly term: string
  readonly key: string
}

export interface PlannedNearest {
  readonly index: StoredIndex
  /** REQUIRES: it has vectors of the length of `vector`. */
  readonly attribute: Attribute
  readonly vector: Float32Array
  /** Only the nearest so many match, before `offset` and `limit` apply. It may be Infinity. */
  readonly count: number
  readonly distanceMax?: number | undefined
}

export interface PlannedQuery {
  readonly where?: Predicate | undefined
  /** An equality that every document of a schema meets. REQUIRES: each condition of `where` implies it. */
  readonly all?: Condition | undefined
  readonly keys?: Span | undefined
  /** Other keys are not read, and count for nothing. */
  readonly acceptsKey?: ((key: string) => boolean) | undefined
  /** Is asked only about documents that meet all other conditions. It may throw a CacheMiss. */
  readonly filter?: ((document: Document) => boolean) | undefined
  /** Default: the keys. */
  readonly order?: Order | undefined
  /** Sorts by distance, in place of `order` and `reverse`. Documents without a vector do not match. */
  readonly nearest?: PlannedNearest | undefined
  /** A document matches once for each term of the order, and not only for the first. */
  readonly eachTerm?: boolean | undefined
  readonly reverse?: boolean | undefined
  /** Only documents behind this place match. */
  readonly after?: IndexPosition | undefined
  readonly offset?: number | undefined
  readonly limit?: number | undefined
  /** The result ends before the document that would exceed this size, unless that is its first. */
  readonly bytesMax?: number | undefined
  readonly wantsTotal?: boolean | undefined
}

export interface Ranked {
  /** The result is sorted by this text: the term of the order, if there is one, and the key. */
  readonly rank: string
  readonly key: string
}

export interface Match extends Ranked {
  readonly document: Document
  readonly distance?: number
}

export interface QueryResult {
  readonly matches: Match[]
  /** With `wantsTotal`: the number of matches without `offset` and `limit`. */
  readonly total: number | undefined
  /** Whether `bytesMax` has ended the result. */
  readonly isCut: boolean
  readonly explanation: Explanation
}
