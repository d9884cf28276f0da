// Selection: the conditions and the order of a query. It decides whether a document belongs to the result, and where.

import { sliceUnits, unsliced } from '../../base/slices.ts'
import { CacheMiss, type Steps, type Stored } from '../../base/source.ts'
import { type Attribute, longUnits } from '../model/attribute.ts'
import type { Document } from '../model/document.ts'
import { storedTermOf } from '../model/exact-terms.ts'
import { beyond, contains, everything, intersection, type Span } from '../model/spans.ts'
import type { Terms } from '../model/term-set.ts'
import { LongTest, Pause } from './long-test.ts'
import {
  Condition,
  conditionsIn,
  conjunctsOf,
  type IndexPosition,
  type Match,
  type PlannedQuery,
  type Predicate
} from './query.ts'
import type { QueryReader } from './reader.ts'

/** A document that may belong to the result, and the index entry through which it was found. */
export interface Candidate {
  readonly key: string
  readonly through?: Condition | undefined
  /** The term of the index entry. It is an exact term if `through` is the condition of the order. */
  readonly term?: string | undefined
  /** The conditions of the earlier parts of the plan. A document that meets one was already found there. */
  readonly earlier?: readonly Condition[] | undefined
  readonly ahead?: Stored | undefined
}

/** Returns the condition on the attribute of the order, if `where` requires one. */
export const requiredOrderOf = ({ order }: PlannedQuery, conjuncts: readonly Predicate[]): Condition | undefined =>
  order && conjuncts.find((one): one is Condition => one instanceof Condition && one.attribute === order.attribute)

/** Whether a read in this direction reaches the rank from the position. */
export function isBehind(after: IndexPosition | undefined, rank: string, reverse: boolean): boolean {
  if (after === undefined) return true
  const position = after.term + after.key
  return rank === position ? after.isIncluded === true : rank < position === reverse
}

export function keysFrom({ key, isIncluded }: IndexPosition, reverse: boolean): Span {
  if (isIncluded !== true) return beyond(everything, key, reverse)
  return reverse ? { start: '', end: `${key}\0` } : { start: key, end: undefined }
}

/** The test of a longer document can pause from its beginning. */
const shortBytesMax = 2 ** 14

// A value that is not longer than `shortBytesMax` takes long only because of a path, and a hash because of its fields.
const isLong = ({ index: { definition }, attribute }: Condition, document: Document): boolean =>
  (definition.fields === undefined ? definition.keysOf === undefined : document.kind === 'hash') &&
  definition.covers(document) &&
  (attribute.sliced?.unitsOf(document) ?? 0) >= longUnits

export class Selection {
  readonly reader: QueryReader
  readonly query: PlannedQuery
  /** The predicates that every match has to meet. */
  readonly conjuncts: readonly Predicate[]
  readonly keys: Span
  /** The condition by whose terms the result is sorted; undefined if it is in the order of the keys. */
  readonly order: Condition | undefined
  /** The term by which documents without a term of the order are sorted; undefined if they do not match. */
  readonly missingTerm: string | undefined
  readonly reverse: boolean
  entriesRead = 0
  /**
   * The size of the last examined document if the verdict on it is final, and otherwise 0. It is final once the plan
   * has reached the document at its first accepted term. The search need not read such a document again.
   */
  settledBytes = 0
  /** A cache of the terms of the document under test, because a tree may have many conditions on one attribute. */
  readonly #terms: Map<Attribute, Terms> | undefined
  #units = 0
  /** Set once the test of the document has turned out to take long. */
  #long: LongTest | undefined

  constructor(reader: QueryReader, query: PlannedQuery) {
    const { order, after, keys = everything } = query
    const conjuncts = conjunctsOf(query.where)
    this.reader = reader
    this.query = query
    this.conjuncts = conjuncts
    this.reverse = query.reverse === true
    const required = requiredOrderOf(query, conjuncts)
    if (required !== undefined) this.order = required.term === undefined ? required : undefined
    else if (order !== undefined) {
      const any = new Condition(order.index, {}, order.attribute)
      this.order = any
      if (order.includesMissing === true) this.missingTerm = order.attribute.prefix + (this.reverse ? '\0' : '\xff')
      else conjuncts.push(order.isUnindexed === true ? { test: (document) => this.#holds(any, document) } : any)
    }
    const isAfterKey = after !== undefined && this.order === undefined
    this.keys = isAfterKey ? intersection(keys, keysFrom(after, this.reverse)) : keys
    if (conjuncts.length > 2 || !conjuncts.every((one) => one instanceof Condition)) this.#terms = new Map()
  }

  /** Whether `a` comes before `b` in the direction of the query. */
  precedes(a: string, b: string): boolean {
    return this.reverse ? a > b : a < b
  }

  /** Reads and tests the document of a candidate. */
  *examine(candidate: Candidate): Steps<Match | undefined> {
    const { reader, query } = this
    const { key } = candidate
    let document: Document | undefined
    let match: Match | undefined
    const isAccepted = query.acceptsKey?.(key) !== false
    if (isAccepted) this.entriesRead++
    this.#units = 3
    this.settledBytes = 0
    this.#long = undefined
    while (isAccepted && contains(this.keys, key)) {
      try {
        document ??= reader.document(key, candidate.ahead)
        if (document !== undefined && document.size > shortBytesMax && this.#long === undefined) {
          this.#long = new LongTest(reader, document)
          for (const { index } of this.#conditions()) yield* index.definition.parsing(document, this.#long) ?? []
        }
        match = document && this.#match(candidate, document)
        reader.forget()
        break
      } catch (error) {
        if (error instanceof Pause) yield* error.steps
        else if (error instanceof CacheMiss) yield error
        else throw error
      }
    }
    // A long test has counted its work itself.
    const units = this.#long === undefined ? this.#units : Math.min(this.#units, sliceUnits)
    this.#long = undefined
    if (reader.spend(units)) yield
    return match
  }

  #conditions(): Condition[] {
    return conditionsIn([...this.conjuncts, this.order ?? [], this.query.all ?? []].flat())
  }

  /** Returns one match for each accepted term of a document, as `eachTerm` asks. It may throw a CacheMiss. */
  repeated({ key, document }: Match): Match[] {
    const order = this.order as Condition
    return [...order.exactTermsIn(document, this.reader.termsOf(document, order))]
      .filter((term) => order.accepts(term) && this.#isAfterCursor(term + key))
      .map((term) => ({ rank: term + key, key, document }))
  }

  #match({ key, through, term, earlier }: Candidate, document: Document): Match | undefined {
    const { order, conjuncts, query } = this
    this.#terms?.clear()
    // Only an index makes a hash a document.
    if (
      query.all === undefined ? conjuncts.length === 0 && document.kind === 'hash' : !this.#holds(query.all, document)
    )
      return undefined
    if (through !== undefined && !this.#isTakenAt(through, term as string, document)) return undefined
    if (query.eachTerm !== true) this.settledBytes = document.size
    for (const one of conjuncts) if (one !== through && one !== order && !this.#holds(one, document)) return undefined
    if (earlier?.some((one) => this.#holds(one, document))) return undefined
    let rank = key
    if (order !== undefined) {
      const first = order === through ? term : (this.#firstTerm(order, document) ?? this.missingTerm)
      if (first === undefined) return undefined
      rank = first + key
      if ((query.eachTerm !== true || order === through) && !this.#isAfterCursor(rank)) return undefined
    }
    return query.filter === undefined || query.filter(document) ? { rank, key, document } : undefined
  }

  // Whether the document enters the result at this term. Without `eachTerm`, only its first accepted term counts.
  #isTakenAt(through: Condition, term: string, document: Document): boolean {
    if (this.query.eachTerm === true && through === this.order) return this.#hasTerm(through, term, document)
    const first = this.#firstTerm(through, document)
    return (first !== undefined && through.isRounded && through !== this.order ? storedTermOf(first) : first) === term
  }

  #isAfterCursor(rank: string): boolean {
    return isBehind(this.query.after, rank, this.reverse)
  }

  #holds(predicate: Predicate, document: Document): boolean {
    if (predicate instanceof Condition) return this.#firstTerm(predicate, document) !== undefined
    if ('and' in predicate) return predicate.and.every((one) => this.#holds(one, document))
    if ('or' in predicate) return predicate.or.some((one) => this.#holds(one, document))
    if ('not' in predicate) return !this.#holds(predicate.not, document)
    if (
      this.#long !== undefined ||
      this.#units > sliceUnits ||
      predicate.testInSteps?.(document, unsliced) !== undefined
    )
      return this.#longOf(document).passes(predicate)
    this.#units += 1 + (document.size >>> 6)
    return predicate.test(document)
  }

  #firstTerm(condition: Condition, document: Document): string | undefined {
    const isShort = this.#long === undefined && this.#units <= sliceUnits && !isLong(condition, document)
    return isShort ? this.#findFirstTerm(condition, document) : this.#firstTermOfLong(condition, document)
  }

  #firstTermOfLong(condition: Condition, document: Document): string | undefined {
    return this.#longOf(document).verdictOn(condition, condition, () => this.#findFirstTerm(condition, document))
  }

  #hasTerm(condition: Condition, term: string, document: Document): boolean {
    const decide = (): boolean => condition.accepts(term) && this.#termsOf(condition, document).has(term)
    return this.#long === undefined ? decide() : this.#long.verdictOn(this.query, condition, decide)
  }

  #findFirstTerm(condition: Condition, document: Document): string | undefined {
    const terms = this.#termsOf(condition, document)
    this.#units += 0.1
    if (condition.term !== undefined && !condition.isRounded)
      return terms.has(condition.term) ? condition.term : undefined
    this.#units += terms.size >>> 4
    let first: string | undefined
    const isBackwards = this.query.isBackwards === true
    for (const one of terms)
      if (condition.accepts(one) && (first === undefined || this.precedes(one, first) !== isBackwards)) first = one
    return first
  }

  #longOf(document: Document): LongTest {
    this.#long ??= new LongTest(this.reader, document)
    return this.#long
  }

  #termsOf(condition: Condition, document: Document): Terms {
    const stored = this.#storedTermsOf(condition, document)
    if (!condition.isRounded && condition !== this.order) return stored
    const exact = condition.exactTermsIn(document, stored)
    if (exact !== stored) this.#units += 5 * exact.size + (document.size >>> 5)
    return exact
  }

  #storedTermsOf(condition: Condition, document: Document): Terms {
    let terms = this.#long?.termsOf(condition) ?? this.#terms?.get(condition.attribute)
    if (terms !== undefined) return terms
    terms = this.reader.termsOf(document, condition)
    this.#terms?.set(condition.attribute, terms)
    // A long text may have few distinct words.
    this.#units += terms.size + (document.size >>> 5)
    return terms
  }
}
