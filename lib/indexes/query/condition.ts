// Condition: the terms of an index that a read asks for.

import { invalid } from '../../base/errors.ts'
import { checkOptions } from '../../base/known-options.ts'
import { describeType } from '../../bytes/codec.ts'
import { explained, shown } from '../../bytes/explained.ts'
import type { Attribute } from '../model/attribute.ts'
import { boundNames, contains, everything, prefixed, type Span, termOf, termSpanOf } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { IndexRange } from '../model/types.ts'

export const rangeNames: readonly string[] = ['eq', 'in', ...boundNames]

/** @see Attribute.marksSeveral */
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
  readonly #span: Span
  readonly #listed: ReadonlySet<string> | undefined

  /** `wanted` is what `where` has for the index: an index key or a range. */
  static of(index: StoredIndex, wanted: unknown): Condition {
    // A Set has no bounds, and would match every entry if it counted as a range.
    const isRange = Object.prototype.toString.call(wanted) === '[object Object]'
    const range = (isRange ? wanted : { eq: wanted }) as IndexRange
    checkOptions(`The condition on the index '${index.record.name}'`, range, rangeNames)
    return new Condition(index, range)
  }

  /** `term` begins with the prefix of the attribute. */
  static ofTerm(index: StoredIndex, attribute: Attribute, term: string): Condition {
    return new Condition(index, term, attribute)
  }

  /** `range` has index keys, or is one term. */
  constructor(index: StoredIndex, range: IndexRange | string, attribute = index.definition.attributes[0] as Attribute) {
    const { prefix } = attribute
    this.index = index
    this.attribute = attribute
    if (attribute.vector !== undefined)
      throw invalid(`The index '${index.record.name}' has vectors. Query it with nearest.`)
    try {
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
      const listed = listedIn(range)
      for (const key of listed ?? []) index.definition.checkWanted(key)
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

  accepts(term: string): boolean {
    if (this.term !== undefined) return term === this.term
    return this.#listed?.has(term) ?? contains(this.#span, term)
  }
}

const isEquality = (range: IndexRange): boolean =>
  range.eq !== undefined &&
  !('in' in range) &&
  range.gt === undefined &&
  range.gte === undefined &&
  range.lt === undefined &&
  range.lte === undefined &&
  range.prefix === undefined

function listedIn(range: IndexRange): readonly unknown[] | undefined {
  if (!('in' in range)) return range.eq === undefined ? undefined : [range.eq]
  if (Array.isArray(range.in)) return [...range.in]
  throw invalid(`in takes an array of index keys, not ${describeType(range.in)}.`)
}
