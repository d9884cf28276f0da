// PlannedQuery: the form to which both front ends translate their queries, and its result. Its `where` is a Predicate,
// which is a tree of Conditions. A Condition describes the terms of one attribute that a read asks for.

import { invalid } from '../../base/errors.ts'
import { checkOptions } from '../../base/known-options.ts'
import { rangeNames as boundNames } from '../../base/selection.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { describeType } from '../../bytes/codec.ts'
import { explained, shown } from '../../bytes/explained.ts'
import { type Attribute, noTerms } from '../model/attribute.ts'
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
import type { NullColumns } from '../model/nulls.ts'
import {
  anyContains,
  everything,
  hullOf,
  prefixed,
  type Span,
  storedTerms,
  type TermCoder,
  termOf,
  termSpanOf
} from '../model/spans.ts'
import { storableKeyOf } from '../model/stand-ins.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import type { Explanation, IndexFields, IndexRange } from '../model/types.ts'
import { CheckedRange, needsCheck, wholeTerms } from './checked-range.ts'
import { askedNullsOf, checkBounds, fieldSpansOf, nullColumnsIn, nullColumnsOf } from './field-ranges.ts'

export const rangeNames: readonly string[] = ['eq', 'in', ...boundNames]

/** Returns the extra term of the documents that have several terms. @see Attribute.marksSeveral */
export const severalTermOf = ({ prefix }: Attribute): string => `${prefix}\xff`

/** The terms that a condition accepts. @see Condition */
interface Accepted {
  readonly terms: readonly string[] | undefined
  readonly spans: readonly Span[]
  readonly term: string | undefined
  /** The spans and the list that `accepts` tests, which have exact terms if the condition has long integers. */
  readonly within: readonly Span[]
  readonly listed?: ReadonlySet<string> | undefined
  readonly fixedIntegers?: number
  readonly checked?: CheckedRange
}

export class Condition {
  readonly index: StoredIndex
  /** If the condition accepts null terms, this attribute has them all, also those that the index lacks. */
  readonly attribute: Attribute
  /** The sorted terms, if the condition lists them with `eq` or `in`. */
  readonly terms: readonly string[] | undefined
  /** The sorted ranges of the index entries. */
  readonly spans: readonly Span[]
  /** The only term, if the condition is an equality. */
  readonly term: string | undefined
  /**
   * Whether the condition has a long integer or null, or may meet a stand-in. Its ranges then have other index keys too,
   * and it accepts only what `exactTermsIn` returns.
   */
  readonly isRounded: boolean
  /** The number of leading long integers that all accepted terms have in common. */
  readonly fixedIntegers: number
  /** The columns in which an accepted term may have null. */
  readonly nullColumns: NullColumns = 'none'
  /** The sorted entries that the index lacks for this read; undefined if only a scan can find them. lacked.ts sets it. */
  lacked: readonly LackedEntry[] | undefined
  readonly #accepted: Accepted
  /** @see askedNullsOf */
  readonly #askedNulls: number = 0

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

  /** Returns the condition that accepts every index key, which in an index by field includes null. */
  static ofAll(index: StoredIndex): Condition {
    return new Condition(index, {}, undefined, true)
  }

  /** `range` is a range of index keys, or one term as a string. With `withNulls`, the range {} also accepts null. */
  constructor(index: StoredIndex, range: IndexRange | string, attribute?: Attribute, withNulls = false) {
    const { definition, record } = index
    const stored = attribute ?? (definition.attributes[0] as Attribute)
    let accepted: Accepted
    let coder = storedTerms
    if (typeof range === 'string') accepted = equalityWith(range)
    else if (stored.vector !== undefined)
      throw invalid(`The index '${record.name}' has vectors. Query it with nearest.`)
    else {
      try {
        const { fields } = definition
        const listed = wantedIn(range, index)
        if (stored.wholeKeysOf !== undefined && needsCheck(range)) coder = wholeTerms
        else if (stored.exactKeysOf !== undefined && hasLongIntegers(range)) coder = exactTerms
        const isPlain = coder === storedTerms && isEquality(range)
        const spans = isPlain ? [] : spansIn(range, fields, coder, withNulls)
        accepted = isPlain ? equalityWith(stored.prefix + termOf(range.eq)) : acceptedIn(spans, listed, stored, coder)
        if (fields !== undefined) {
          this.nullColumns = listed === undefined ? nullColumnsOf(fields, range, spans, coder) : nullColumnsIn(listed)
          this.#askedNulls = askedNullsOf(fields, range.prefix, listed)
        }
      } catch (error) {
        const given = Object.fromEntries(Object.entries(range).filter(([name]) => rangeNames.includes(name)))
        throw explained(error, `The index '${record.name}' was asked for ${shown(given)}.`)
      }
    }
    this.index = index
    this.attribute = attribute ?? (this.nullColumns === 'none' ? stored : definition.attributeWith('all'))
    this.terms = accepted.terms
    this.spans = accepted.spans
    this.term = accepted.term
    this.isRounded = coder !== storedTerms || this.#askedNulls > 0
    this.fixedIntegers = accepted.fixedIntegers ?? 0
    this.lacked = this.nullColumns === 'none' ? noEntries : undefined
    this.#accepted = accepted
  }

  /** Whether the stored entries of the index have all matches. */
  get isStored(): boolean {
    return this.index.isComplete && this.lacked?.length === 0
  }

  /** Returns the exact terms of a document whose stored terms are given. It may throw a CacheMiss. */
  exactTermsIn(document: Document, stored: Terms): Terms {
    const { attribute } = this
    const { definition } = this.index
    if (this.#askedNulls > 0 && stored.size > 0 && definition.hasOtherValue(document, this.#askedNulls)) return noTerms
    const terms = exactTermsOf(attribute, document, stored)
    const { checked } = this.#accepted
    if (checked === undefined || terms.size === 0) return terms
    const isKey = (key: unknown): boolean => key !== undefined && (key !== null || definition.fields !== undefined)
    const keys = attribute.wholeKeysOf?.(document).filter((key) => isKey(key) && checked.accepts(key))
    const exact = keys?.map((key) => exactTerms.termOf(storableKeyOf(key, definition.roomFor(document.key, key))))
    return new Set(terms === stored ? exact?.map(storedTermOf) : exact)
  }

  accepts(term: string): boolean {
    if (this.term !== undefined && !this.isRounded) return term === this.term
    const { listed, within } = this.#accepted
    return listed?.has(term) ?? anyContains(within, term)
  }
}

/** An index entry that is not stored: its key, the key of its document, and when that expires. */
export interface LackedEntry extends Ranked {
  readonly expiresAt: number | undefined
}

export const noEntries: readonly LackedEntry[] = []

function spansIn(range: IndexRange, fields: IndexFields | undefined, coder: TermCoder, withNulls: boolean): Span[] {
  if (fields === undefined) return [termSpanOf(range, coder)]
  checkBounds(fields, range)
  return fieldSpansOf(fields, range, coder, withNulls)
}

function equalityWith(term: string): Accepted {
  const spans = [prefixed(term, everything)]
  return { terms: [term], spans, term, within: spans }
}

/** `bounded` has the terms of the coder, without the prefix of the attribute. */
function acceptedIn(
  bounded: readonly Span[],
  keys: readonly unknown[] | undefined,
  attribute: Attribute,
  coder: TermCoder
): Accepted {
  const spansOf = (terms: readonly string[] | undefined) => terms?.map((term) => prefixed(term, everything))
  if (coder === wholeTerms) {
    const checked = new CheckedRange(bounded, keys)
    const { terms } = checked
    const term = checked.isSingle && terms?.length === 1 ? terms[0] : undefined
    return { terms, spans: spansOf(terms) ?? [checked.storedSpan], term, within: [everything], checked }
  }
  const { prefix } = attribute
  const within = bounded.map(({ start, end }) => ({
    start: prefix + start,
    end: end === undefined ? severalTermOf(attribute) : prefix + end
  }))
  const listed =
    keys && new Set(keys.map((key) => prefix + coder.termOf(key)).filter((term) => anyContains(within, term)))
  const isExact = coder === exactTerms
  const terms = listed && [...(isExact ? new Set([...listed].map(storedTermOf)) : listed)].sort()
  const term = listed?.size === 1 ? terms?.[0] : undefined
  if (!isExact) return { terms, spans: spansOf(terms) ?? within, term, within, listed }
  const hull = hullOf(within)
  const fixedIntegers = fixedIntegersOf(listed?.size === 1 ? prefixed([...listed].join(), everything) : hull)
  return { terms, spans: spansOf(terms) ?? [storedSpanOf(hull)], term, within, listed, fixedIntegers }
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

/** Returns the predicate for the documents that an index covers, but that lack an index key or one of its columns. */
export function missingIn(index: StoredIndex): Predicate {
  const { definition } = index
  const attribute = definition.attributes[0] as Attribute
  const any =
    attribute.vector === undefined
      ? new Condition(index, {}, definition.fields === undefined ? attribute : definition.attributeWith('none'))
      : Condition.ofTerm(index, attribute, '')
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
  if (predicate instanceof Condition) return predicate.index.isComplete && predicate.lacked !== undefined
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
