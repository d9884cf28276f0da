// PlannedQuery: the form to which both front ends translate their queries, and its result. Its `where` is a Predicate,
// which is a tree of Conditions. A Condition describes the terms of one attribute that a read asks for.

import { invalid } from '../../base/errors.ts'
import { checkOptions } from '../../base/known-options.ts'
import { rangeNames as boundNames } from '../../base/selection.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { describeType } from '../../bytes/codec.ts'
import { explained, shown } from '../../bytes/explained.ts'
import type { Attribute } from '../model/attribute.ts'
import { isRange } from '../model/conditions.ts'
import type { Document } from '../model/document.ts'
import {
  exactTerms,
  exactTermsOf,
  fixedIntegersOf,
  needsDigits,
  storedSpanOf,
  storedTermOf
} from '../model/exact-terms.ts'
import { contains, everything, prefixed, type Span, termOf, termSpanOf } from '../model/spans.ts'
import { storableKeyOf } from '../model/stand-ins.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { Explanation, IndexRange } from '../model/types.ts'
import { CheckedRange, needsCheck } from './checked-range.ts'

export const rangeNames: readonly string[] = ['eq', 'in', ...boundNames]

/** Returns the extra term of the documents that have several terms. @see Attribute.marksSeveral */
export const severalTermOf = ({ prefix }: Attribute): string => `${prefix}\xff`

export class Condition {
  readonly index: StoredIndex
  readonly attribute: Attribute
  /** The sorted terms, if the condition lists them with `eq` or `in`. */
  readonly terms: readonly string[] | undefined
  /** The sorted ranges of the index entries. */
  readonly spans: readonly Span[]
  /** The only term, if the condition is an equality. */
  readonly term: string | undefined
  /**
   * Whether the condition has a long integer, or may meet a stand-in. Its ranges then have other index keys too, and it
   * accepts only what `exactTermsIn` returns.
   */
  readonly isRounded: boolean = false
  /** The number of leading long integers that all accepted terms have in common. */
  readonly fixedIntegers: number = 0
  readonly #span: Span
  readonly #listed: ReadonlySet<string> | undefined
  readonly #checked: CheckedRange | undefined

  /** Returns the condition for what `where` has for the index: an index key or a range. */
  static of(index: StoredIndex, wanted: unknown): Condition {
    const range = (isRange(wanted) ? wanted : { eq: wanted }) as IndexRange
    checkOptions(`The condition on the index '${index.record.name}'`, range, rangeNames)
    return new Condition(index, range)
  }

  /** Returns the equality with a term. REQUIRES: the term begins with the prefix of the attribute. */
  static ofTerm(index: StoredIndex, attribute: Attribute, term: string): Condition {
    return new Condition(index, term, attribute)
  }

  /** `range` is a range of index keys, or one term as a string. */
  constructor(index: StoredIndex, range: IndexRange | string, attribute = index.definition.attributes[0] as Attribute) {
    const { prefix } = attribute
    this.index = index
    this.attribute = attribute
    if (attribute.vector !== undefined && typeof range !== 'string')
      throw invalid(`The index '${index.record.name}' has vectors. Query it with nearest.`)
    try {
      if (typeof range !== 'string' && attribute.wholeKeysOf !== undefined && needsCheck(range)) {
        const checked = new CheckedRange(range, wantedIn(range, index))
        this.isRounded = true
        this.#checked = checked
        this.#span = everything
        this.terms = checked.terms
        this.spans = this.terms?.map((term) => prefixed(term, everything)) ?? [checked.storedSpan]
        this.term = checked.isSingle && this.terms?.length === 1 ? this.terms[0] : undefined
        return
      }
      if (typeof range !== 'string' && attribute.exactKeysOf !== undefined && hasLongIntegers(range)) {
        const { start, end = severalTermOf(attribute) } = termSpanOf(range, exactTerms)
        const span = { start, end }
        const listed = wantedIn(range, index)
        const exact = listed && new Set(listed.map(exactTerms.termOf).filter((term) => contains(span, term)))
        this.isRounded = true
        this.fixedIntegers = fixedIntegersOf(exact?.size === 1 ? prefixed([...exact].join(), everything) : span)
        this.#span = span
        this.#listed = exact
        this.terms = exact && [...new Set([...exact].map(storedTermOf))].sort()
        this.spans = this.terms?.map((term) => prefixed(term, everything)) ?? [storedSpanOf(span)]
        this.term = exact?.size === 1 ? this.terms?.[0] : undefined
        return
      }
      if (typeof range === 'string' || isEquality(range)) {
        const term = typeof range === 'string' ? range : prefix + termOf(range.eq)
        if (typeof range !== 'string') index.definition.checkWanted(range.eq)
        this.#span = prefixed(term, everything)
        this.term = term
        this.terms = [term]
        this.spans = [this.#span]
        return
      }
      const { start, end } = termSpanOf(range)
      const span = { start: prefix + start, end: end === undefined ? severalTermOf(attribute) : prefix + end }
      const listed = wantedIn(range, index)
      this.#span = span
      this.#listed = listed && new Set(listed.map((key) => prefix + termOf(key)).filter((term) => contains(span, term)))
    } catch (error) {
      const given = Object.fromEntries(Object.entries(range).filter(([name]) => rangeNames.includes(name)))
      throw explained(error, `The index '${index.record.name}' was asked for ${shown(given)}.`)
    }
    this.terms = this.#listed && [...this.#listed].sort()
    this.spans = this.terms?.map((term) => prefixed(term, everything)) ?? [this.#span]
    this.term = this.terms?.length === 1 ? this.terms[0] : undefined
  }

  /** Returns the exact terms of a document whose stored terms are given. It may throw a CacheMiss. */
  exactTermsIn(document: Document, stored: ReadonlySet<string>): ReadonlySet<string> {
    const { attribute } = this
    const terms = exactTermsOf(attribute, document, stored)
    const checked = this.#checked
    if (checked === undefined || terms.size === 0) return terms
    const roomBytes = this.index.definition.roomFor(document.key)
    const keys = attribute
      .wholeKeysOf?.(document)
      .filter((key) => key !== undefined && key !== null && checked.accepts(key))
    const exact = keys?.map((key) => exactTerms.termOf(storableKeyOf(key, roomBytes)))
    return new Set(terms === stored ? exact?.map(storedTermOf) : exact)
  }

  accepts(term: string): boolean {
    if (this.term !== undefined && !this.isRounded) return term === this.term
    return this.#listed?.has(term) ?? contains(this.#span, term)
  }
}

const hasLongIntegers = ({ eq, in: listed, gt, gte, lt, lte, prefix }: IndexRange): boolean =>
  needsDigits([eq, listed, gt, gte, lt, lte, prefix], -1)

const isEquality = (range: IndexRange): boolean =>
  range.eq !== undefined &&
  !('in' in range) &&
  range.gt === undefined &&
  range.gte === undefined &&
  range.lt === undefined &&
  range.lte === undefined &&
  range.prefix === undefined

/** Checks and returns the index keys that a range lists. */
function wantedIn(range: IndexRange, { definition }: StoredIndex): readonly unknown[] | undefined {
  const listed = listedIn(range)
  for (const key of listed ?? []) definition.checkWanted(key)
  return listed
}

function listedIn(range: IndexRange): readonly unknown[] | undefined {
  if (!('in' in range)) return range.eq === undefined ? undefined : [range.eq]
  if (Array.isArray(range.in)) return [...range.in]
  throw invalid(`in takes an array of index keys, not ${describeType(range.in)}.`)
}

/** A tree of conditions. An empty `and` is true, and an empty `or` is false. A `test` may throw a CacheMiss. */
export type Predicate =
  | Condition
  | { readonly and: readonly Predicate[] }
  | { readonly or: readonly Predicate[] }
  | { readonly not: Predicate }
  | Test

export interface Test {
  test(document: Document): boolean
  /** Returns the steps that take the place of `test`, if that takes long. The steps throw no CacheMiss. */
  testInSteps?(document: Document, counter: WorkCounter): Steps<boolean> | undefined
}

/** Returns the predicate for the documents that an index covers, but that have no term in it. */
export function missingIn(index: StoredIndex): Predicate {
  const { definition } = index
  const attribute = definition.attributes[0] as Attribute
  const any = attribute.vector === undefined ? new Condition(index, {}) : Condition.ofTerm(index, attribute, '')
  return { and: [{ test: (document) => definition.covers(document) }, { not: any }] }
}

export function childrenOf(predicate: Predicate): readonly Predicate[] {
  if ('and' in predicate) return predicate.and
  if ('or' in predicate) return predicate.or
  return 'not' in predicate ? [predicate.not] : []
}

/** Returns the parts of a predicate that all have to hold. */
export function conjunctsOf(predicate: Predicate | undefined, found: Predicate[] = []): Predicate[] {
  if (predicate === undefined) return found
  if ('and' in predicate || ('or' in predicate && predicate.or.length === 1))
    for (const child of childrenOf(predicate)) conjunctsOf(child, found)
  else found.push(predicate)
  return found
}

export function conditionsIn(predicates: readonly Predicate[], found: Condition[] = []): Condition[] {
  for (const predicate of predicates) {
    if (predicate instanceof Condition) found.push(predicate)
    else conditionsIn(childrenOf(predicate), found)
  }
  return found
}

/** Whether ranges of complete indexes contain every document for which the predicate holds. */
export function isIndexed(predicate: Predicate): boolean {
  if (predicate instanceof Condition) return predicate.index.isComplete
  if ('and' in predicate) return predicate.and.some(isIndexed)
  return 'or' in predicate && predicate.or.every(isIndexed)
}

export interface Order {
  readonly index: StoredIndex
  readonly attribute: Attribute
  /** Whether documents without a term match. They come last, in both directions. */
  readonly includesMissing?: boolean | undefined
  /** Whether the index has no entries for this attribute, so that the matches have to be sorted. */
  readonly isUnindexed?: boolean | undefined
}

/** A position in the order of a query. `term` is empty if that is the order of the keys. */
export interface IndexPosition {
  readonly term: string
  readonly key: string
  /** Whether the document at this position counts as behind it. */
  readonly isIncluded?: boolean | undefined
}

export interface PlannedNearest {
  readonly index: StoredIndex
  /** The attribute to search. REQUIRES: its vectors have the length of `vector`. */
  readonly attribute: Attribute
  readonly vector: Float32Array
  /** The most documents that match, nearest first, before `offset` and `limit` apply. It may be Infinity. */
  readonly count: number
  readonly distanceMax?: number | undefined
}

export interface PlannedQuery {
  readonly where?: Predicate | undefined
  /** An equality that every document of a schema meets. REQUIRES: each condition of `where` implies it. */
  readonly all?: Condition | undefined
  readonly keys?: Span | undefined
  /** A test of keys. A key that fails it is not read, and counts for no limit or total. */
  readonly acceptsKey?: ((key: string) => boolean) | undefined
  /** A last test, for the documents that meet all other conditions. It may throw a CacheMiss. */
  readonly filter?: ((document: Document) => boolean) | undefined
  /** The order of the result. Default: the order of the keys. */
  readonly order?: Order | undefined
  /** A vector by whose distance the result is sorted, in place of `order` and `reverse`. A match must have a vector. */
  readonly nearest?: PlannedNearest | undefined
  /** Whether a document matches once for each of its terms in the order, and not only for the first. */
  readonly eachTerm?: boolean | undefined
  /** Whether the ranks descend. */
  readonly reverse?: boolean | undefined
  /**
   * Whether it reads a previous page, against the direction that the user has asked for. `reverse` is that of the read. A
   * document with several terms keeps the place that it has in the user's direction.
   */
  readonly isBackwards?: boolean | undefined
  /** The names of the indexes in which a match must have no term, for the explanation. */
  readonly missing?: readonly string[] | undefined
  /** The position of a cursor. Only documents behind it, in the direction of the read, match. */
  readonly after?: IndexPosition | undefined
  readonly offset?: number | undefined
  readonly limit?: number | undefined
  /** The largest size of the result. It ends before the document that would exceed this, unless that is its first. */
  readonly bytesMax?: number | undefined
  readonly wantsTotal?: boolean | undefined
}

export interface Ranked {
  /** The text by which the result is sorted: the term of the order, if there is one, and the key. */
  readonly rank: string
  readonly key: string
}

export interface Match extends Ranked {
  readonly document: Document
  readonly distance?: number
}

export interface QueryResult {
  readonly matches: Match[]
  /** The number of matches without `offset` and `limit`; undefined unless the query has `wantsTotal`. */
  readonly total: number | undefined
  /** Whether `bytesMax` has ended the result. */
  readonly isCut: boolean
  readonly explanation: Explanation
}
