// Selection: the checked conditions and the order of a query. It decides whether an entry belongs to the result.

import { invalid } from '../../base/errors.ts'
import { checkOptions } from '../../base/known-options.ts'
import { describeType } from '../../bytes/codec.ts'
import {
  type CallEncodings,
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  type ValueEncoding
} from '../../bytes/encodings.ts'
import { limitOf } from '../../engine/read/bounds.ts'
import { beyond, boundNames, contains, everything, intersection, keySpanOf, type Span } from '../model/spans.ts'
import type { Query } from '../model/types.ts'
import { Condition } from './condition.ts'
import { cursorOf, type IndexPosition, placeOf } from './cursor.ts'
import { ReadEntry, type Stored } from './entry.ts'
import type { Scope } from './reading.ts'

export type AnyQuery = Query<unknown, unknown> & CallEncodings<KeyEncoding, ValueEncoding>

/** An entry that may belong to the result, and the index entry through which it was found. */
export interface Candidate {
  readonly primary: string
  readonly through?: Condition
  readonly term?: string
  /** The value in the snapshot, if it was read ahead. */
  readonly stored?: Stored | undefined
}

export interface Match {
  /** The result is sorted by this text: the term of the order, if there is one, and the primary key. */
  readonly rank: string
  readonly primary: string
  readonly entry: [unknown, unknown]
}

export const readNames: readonly string[] = ['reverse', 'limit', 'snapshot', 'signal', 'keyEncoding', 'valueEncoding']
const queryNames = ['where', 'range', 'filter', 'orderBy', 'cursor', ...readNames]

export class Selection {
  readonly conditions: Condition[]
  readonly keys: Span
  /** undefined if the result is in the order of the primary keys. */
  readonly order: Condition | undefined
  readonly reverse: boolean
  readonly limit: number
  /** The result begins behind this place. */
  readonly after: IndexPosition | undefined
  readonly filter: AnyQuery['filter']
  readonly encodings: Encodings

  constructor({ indexed, encodings }: Scope, query: AnyQuery) {
    checkOptions('query', query, queryNames)
    const { where = {}, range = {}, orderBy, filter, cursor } = query
    if (typeof where !== 'object' || where === null)
      throw invalid(`where must be an object, not ${describeType(where)}.`)
    if (filter !== undefined && typeof filter !== 'function')
      throw invalid(`filter must be a function, not ${describeType(filter)}.`)
    checkOptions('range', range, boundNames)
    this.conditions = Object.entries(where).map(([name, wanted]) => Condition.of(indexed.named(name), wanted))
    if (orderBy !== undefined && !Object.hasOwn(where, orderBy))
      this.conditions.push(new Condition(indexed.named(orderBy), {}))
    this.order = this.conditions.find(({ live, term }) => live.record.name === orderBy && term === undefined)
    this.reverse = query.reverse === true
    this.limit = limitOf(query.limit)
    this.filter = filter
    this.encodings = encodingsOf(query, encodings)
    this.after = cursor === undefined ? undefined : placeOf(this.#orderName, cursor)
    this.keys = keySpanOf(range, this.encodings.keyEncoding)
    if (this.after !== undefined && this.order === undefined)
      this.keys = intersection(this.keys, beyond(everything, this.after.primary, this.reverse))
  }

  get #orderName(): string {
    return `${this.reverse ? '-' : '+'}${this.order?.live.record.name ?? ''}`
  }

  cursorAfter({ rank, primary }: Match): string {
    return cursorOf(this.#orderName, { term: rank.slice(0, rank.length - primary.length), primary })
  }

  /** Whether `a` comes before `b` in the direction of the query. */
  readonly precedes = (a: string, b: string): boolean => (this.reverse ? a > b : a < b)

  match({ primary, through, term }: Candidate, stored: Stored): Match | undefined {
    if (!contains(this.keys, primary)) return undefined
    const read = new ReadEntry(primary, stored, this.encodings)
    let rank = primary
    for (const condition of this.conditions) {
      let first: string | undefined
      for (const one of read.termsIn(condition.live.definition)) {
        if (condition.accepts(one) && (first === undefined || this.precedes(one, first))) first = one
      }
      // An entry with several accepted terms is taken at the first of them, so it is in the result only once.
      if (first === undefined || (condition === through && first !== term)) return undefined
      if (condition === this.order) rank = first + primary
    }
    if (this.after !== undefined && !this.precedes(this.after.term + this.after.primary, rank)) return undefined
    const entry = read.decoded()
    return this.filter === undefined || this.filter(entry[1], entry[0]) ? { rank, primary, entry } : undefined
  }
}
