// Selection: the checked conditions and the order of a query. It decides whether an entry belongs to the result.

import { invalid } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import { decodeBytes, nameOf } from '../bytes/codec.ts'
import type { Encodings } from '../bytes/encodings.ts'
import { limitOf } from '../read/bounds.ts'
import { bytesOf } from '../write/pending.ts'
import type { IndexedSpace } from './indexed-space.ts'
import type { LiveIndex } from './live-index.ts'
import { boundNames, contains, everything, keySpanOf, type Span, termOf, termSpanOf } from './spans.ts'
import type { IndexRange, Query } from './types.ts'

export interface Condition {
  readonly live: LiveIndex
  readonly span: Span
  /** The only term in the span, if the condition is an equality. */
  readonly term: string | undefined
}

/** An entry that may belong to the result, and the index entry through which it was found. */
export interface Candidate {
  readonly primary: string
  readonly through?: Condition
  readonly term?: string
}

export interface Match {
  /** The result is sorted by this text. */
  readonly rank: string
  readonly entry: [unknown, unknown]
}

const queryNames = ['where', 'range', 'filter', 'orderBy', 'reverse', 'limit', 'snapshot', 'signal']

export class Selection {
  readonly conditions: Condition[]
  readonly keys: Span
  /** undefined if the result is in the order of the primary keys. */
  readonly order: Condition | undefined
  readonly reverse: boolean
  readonly limit: number
  readonly #filter: Query<unknown, unknown>['filter']
  readonly #encodings: Encodings

  constructor(indexed: IndexedSpace, encodings: Encodings, query: Query<unknown, unknown>) {
    checkOptions('query', query, queryNames)
    const { where = {}, range = {}, orderBy, filter } = query
    if (typeof where !== 'object' || where === null) throw invalid(`where must be an object, not ${nameOf(where)}.`)
    if (filter !== undefined && typeof filter !== 'function')
      throw invalid(`filter must be a function, not ${nameOf(filter)}.`)
    checkOptions('range', range, boundNames)
    this.conditions = Object.entries(where).map(([name, wanted]) => conditionOf(indexed.named(name), wanted))
    if (orderBy !== undefined && !Object.hasOwn(where, orderBy)) {
      this.conditions.push({ live: indexed.named(orderBy), span: everything, term: undefined })
    }
    this.order = this.conditions.find(({ live, term }) => live.record.name === orderBy && term === undefined)
    this.keys = keySpanOf(range, encodings.keyEncoding)
    this.reverse = query.reverse === true
    this.limit = limitOf(query.limit)
    this.#filter = filter
    this.#encodings = encodings
  }

  /** Whether `a` comes before `b` in the direction of the query. */
  readonly precedes = (a: string, b: string): boolean => (this.reverse ? a > b : a < b)

  match({ primary, through, term }: Candidate, stored: Buffer): Match | undefined {
    if (!contains(this.keys, primary)) return undefined
    const { keyEncoding, valueEncoding } = this.#encodings
    const [key, value] = [decodeBytes(keyEncoding, bytesOf(primary)), decodeBytes(valueEncoding, stored)]
    let rank = primary
    for (const condition of this.conditions) {
      const { definition } = condition.live
      const isDecoded =
        definition.encodings.keyEncoding === keyEncoding && definition.encodings.valueEncoding === valueEncoding
      let first: string | undefined
      for (const one of isDecoded
        ? definition.termsOf(value, key)
        : definition.storedTermsOf(primary, { value: stored })) {
        if (contains(condition.span, one) && (first === undefined || this.precedes(one, first))) first = one
      }
      // An entry with several terms in the span is accepted at the first of them, so it is in the result only once.
      if (first === undefined || (condition === through && first !== term)) return undefined
      if (condition === this.order) rank = first + primary
    }
    return this.#filter === undefined || this.#filter(value, key) ? { rank, entry: [key, value] } : undefined
  }
}

function conditionOf(live: LiveIndex, wanted: unknown): Condition {
  // A Date or a Set has no bounds, and would match every entry if it counted as a range.
  const isRange = Object.prototype.toString.call(wanted) === '[object Object]'
  const range = (isRange ? wanted : { eq: wanted }) as IndexRange
  checkOptions(`The condition on '${live.record.name}'`, range, ['eq', ...boundNames])
  return { live, span: termSpanOf(range), term: range.eq === undefined ? undefined : termOf(range.eq) }
}
