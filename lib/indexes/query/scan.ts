// Finds the candidates of a query in the entries of indexes, without testing a document.
//
// - `Scan` returns the candidates in ranges of an index or of the keys, in the order in which they are stored.
// - `Merge` returns the keys that meet a tree of equalities, in their order. The index entries of one term are sorted by
//   key, so it holds one page for each term, and skips to the first key that could still match.
// - `expand` turns a range, such as a prefix, into the equalities that a merge needs. A range itself cannot be merged,
//   because its entries are not in the order of the keys.

import type { IndexEntry, Steps } from '../../base/source.ts'
import { behind, intersection, isEmpty, prefixed, type Span } from '../model/spans.ts'
import { isKeyedByTerm, type StoredIndex, termIn } from '../model/stored-index.ts'
import { withLacked } from './lacked-entries.ts'
import { Condition, childrenOf, conditionsIn, type Predicate } from './query.ts'
import type { IndexPage, QueryReader, Tracker } from './reader.ts'
import type { Candidate, Selection } from './selection.ts'

export interface Candidates {
  /** Returns the next candidate; undefined if `fill` has to be called. */
  take(): Candidate | undefined
  /** Reads more candidates, for a caller that takes at least `wanted` of them. Returns false at the end. */
  fill(wanted: number): Steps<boolean>
}

export interface Ranges {
  /** The condition whose index is read; undefined for ranges of the keys. */
  readonly condition: Condition | undefined
  /** The ranges, in ascending order. */
  readonly spans: readonly Span[]
  /** Whether the caller reads the document of each entry. Default: true. */
  readonly readsDocuments?: boolean
}

const pageEntriesMax = 256

export class Scan implements Candidates {
  readonly #reader: QueryReader
  readonly #ranges: Ranges
  readonly #reverse: boolean
  readonly #earlier: readonly Condition[] | undefined
  #spansBegun = 0
  #rest: Span | undefined
  #tracker: Tracker | undefined
  #entries: readonly IndexEntry[] = []
  /** The entries of the page that are not lacked, and the number of those that were taken. */
  #stored: readonly IndexEntry[] = []
  #storedAt = 0
  #at = 0
  #passed = 0

  constructor(reader: QueryReader, ranges: Ranges, reverse: boolean, earlier?: readonly Condition[]) {
    this.#reader = reader
    this.#ranges = ranges
    this.#reverse = reverse
    this.#earlier = earlier
  }

  /** Returns the next candidate. From this moment, a transaction depends on its entry. */
  take(): Candidate | undefined {
    if (this.#at === this.#entries.length) return undefined
    const entry = this.#entries[this.#at++] as IndexEntry
    const through = this.#ranges.condition
    if (this.#tracker !== undefined && entry === this.#stored[this.#storedAt]) {
      this.#tracker.pass(entry[0])
      this.#storedAt++
    }
    const term = through && (through.term ?? termIn(through.index, entry[0], entry[1]))
    return { key: entry[through === undefined ? 0 : 1], through, term, earlier: this.#earlier, ahead: entry[2] }
  }

  *fill(wanted: number): Steps<boolean> {
    const { spans, condition, readsDocuments = true } = this.#ranges
    const index = condition?.index
    const reverse = this.#reverse
    if (this.#rest === undefined) {
      this.#tracker?.end()
      this.#rest = spans.at(reverse ? -++this.#spansBegun : this.#spansBegun++)
      if (this.#rest === undefined) return false
      this.#tracker = this.#reader.track({ index, span: this.#rest }, reverse)
    }
    // The entries that are read in vain are at most half as many as those before them.
    const limit = Math.min(pageEntriesMax, Math.max(1, wanted, this.#passed >> 1))
    const request = { index, span: this.#rest, reverse, limit, readsDocuments }
    const stored = yield* this.#reader.page(request)
    const page = withLacked(stored, request, condition?.lacked)
    this.#stored = stored.entries
    this.#entries = page.entries
    this.#rest = page.rest
    this.#at = this.#storedAt = 0
    this.#passed += page.entries.length
    return true
  }
}

/** The candidates of several parts, one after the other. */
export class Chain implements Candidates {
  readonly #partAt: (position: number) => Candidates | undefined
  #position = 0
  #part: Candidates | undefined

  constructor(partAt: (position: number) => Candidates | undefined) {
    this.#partAt = partAt
    this.#part = partAt(0)
  }

  take(): Candidate | undefined {
    return this.#part?.take()
  }

  *fill(wanted: number): Steps<boolean> {
    while (this.#part !== undefined && !(yield* this.#part.fill(wanted))) this.#part = this.#partAt(++this.#position)
    return this.#part !== undefined
  }
}

/** The most terms of a merge. It compares each key with every term, so reading documents is cheaper for more terms. */
const mergedTermsMax = 128
const mergePageEntries = 64

interface Term {
  readonly kind: 'term'
  readonly index: StoredIndex
  readonly term: string
  entries: readonly IndexEntry[]
  at: number
  rest: Span | undefined
}

type Node = Term | { readonly kind: 'and' | 'or' | 'not'; readonly children: readonly Node[] }

/**
 * Whether a merge can evaluate the predicate. A `not` needs `isExact`, which says that the indexes have no orphans,
 * because an orphan under it would exclude a document that matches.
 */
export function isMergeable(predicate: Predicate, isExact: boolean): boolean {
  if (predicate instanceof Condition)
    return predicate.isStored && predicate.terms?.every((term) => !isKeyedByTerm(predicate.index, term)) === true
  if ('test' in predicate || ('not' in predicate && !isExact)) return false
  const children = childrenOf(predicate)
  return children.every((child) => isMergeable(child, isExact)) && hasFewTerms(children)
}

export const hasFewTerms = (predicates: readonly Predicate[]): boolean =>
  conditionsIn(predicates).reduce((sum, { terms }) => sum + (terms?.length ?? 0), 0) <= mergedTermsMax

export class Merge implements Candidates {
  keysVisited = 0
  readonly #selection: Selection
  readonly #earlier: readonly Condition[] | undefined
  readonly #keys: Span
  readonly #terms: Term[] = []
  readonly #root: Node
  /** The key to which all terms skip, because no earlier one can still match. */
  #target: string | undefined
  #isTargetDone = false
  #isAtEnd = false

  /** REQUIRES: all conjuncts are mergeable, and one is indexed. */
  constructor(
    selection: Selection,
    conjuncts: readonly Predicate[],
    earlier?: readonly Condition[],
    keys = selection.keys
  ) {
    this.#selection = selection
    this.#keys = keys
    this.#earlier = earlier
    this.#root = this.#nodeOf({ and: conjuncts })
  }

  #nodeOf(predicate: Predicate): Node {
    if (!(predicate instanceof Condition)) {
      const kind = 'and' in predicate ? 'and' : 'or' in predicate ? 'or' : 'not'
      return { kind, children: childrenOf(predicate).map((child) => this.#nodeOf(child)) }
    }
    const { index, terms = [] } = predicate
    const keys = this.#keys
    const children = terms.map(
      (term): Term => ({ kind: 'term', index, term, entries: [], at: 0, rest: prefixed(term, keys) })
    )
    this.#terms.push(...children)
    return children.length === 1 ? (children[0] as Term) : { kind: 'or', children }
  }

  take(): Candidate | undefined {
    const terms = this.#terms
    for (let isOver = false; !isOver && !this.#isAtEnd;) {
      for (const term of terms) if (!this.#skip(term)) return undefined
      isOver = this.#selection.reader.spend(3 + (terms.length >>> 1))
      const key = this.#firstOf(this.#root) as string | undefined
      this.#isAtEnd = key === undefined
      if (key === undefined) break
      // The tree can be tested only when all terms have skipped to the key.
      this.#isTargetDone = key === this.#target
      this.#target = key
      if (this.#isTargetDone && holds(this.#root, key)) return { key, earlier: this.#earlier }
    }
    return undefined
  }

  *fill(): Steps<boolean> {
    if (this.#isAtEnd) return false
    if (this.#selection.reader.spend(0)) yield
    for (const term of this.#terms) while (!this.#skip(term)) yield* this.#read(term)
    return true
  }

  // Moves a term to the target. Returns false if the term needs its next page.
  #skip(term: Term): boolean {
    const target = this.#target
    for (; term.at < term.entries.length; term.at++) {
      const key = (term.entries[term.at] as IndexEntry)[1]
      if (target === undefined || (key === target ? !this.#isTargetDone : this.#selection.precedes(target, key)))
        return true
    }
    return term.rest === undefined
  }

  *#read(term: Term): Steps<void> {
    const { reader, reverse } = this.#selection
    const { index } = term
    let span = term.rest as Span
    if (this.#target !== undefined) {
      const from = term.term + this.#target
      span = intersection(span, reverse ? { start: '', end: `${from}\0` } : { start: from, end: undefined })
    }
    term.rest = undefined
    if (isEmpty(span)) return
    const { entries, rest } = yield* reader.page({
      index,
      span,
      reverse,
      limit: mergePageEntries,
      readsDocuments: false
    })
    const tracker = reader.track({ index, span }, reverse)
    if (tracker !== undefined) for (const [storedKey] of entries) tracker.pass(storedKey)
    if (rest === undefined) tracker?.end()
    this.keysVisited += entries.length
    term.entries = entries
    term.at = 0
    term.rest = rest
  }

  // Returns the first key for which the node may hold: undefined if there is none, and null if it may be any.
  #firstOf(node: Node): string | undefined | null {
    if (node.kind === 'term') return node.entries[node.at]?.[1]
    if (node.kind === 'not') return null
    const isAnd = node.kind === 'and'
    const neutral = isAnd ? null : undefined
    let first: string | undefined | null = neutral
    for (const child of node.children) {
      const key = this.#firstOf(child)
      if (key === neutral) continue
      if (typeof key !== 'string') return key
      if (typeof first !== 'string' || this.#selection.precedes(first, key) === isAnd) first = key
    }
    return first
  }
}

function holds(node: Node, key: string): boolean {
  if (node.kind === 'term') return node.entries[node.at]?.[1] === key
  if (node.kind === 'and') return node.children.every((child) => holds(child, key))
  return node.children.some((child) => holds(child, key)) === (node.kind === 'or')
}

const expansionPageEntries = 4

/** Returns an equality for each accepted term; undefined if they exceed `termsMax`, or the index may lack some. */
export function* expand(reader: QueryReader, condition: Condition, termsMax: number): Steps<Condition[] | undefined> {
  const { index, attribute } = condition
  if (!index.isComplete || reader.hasOwnWrites) return undefined
  const terms = new Set<string>()
  for (const whole of condition.spans) {
    for (let span: Span | undefined = whole; span !== undefined && !isEmpty(span);) {
      const page: IndexPage = yield* reader.page({
        index,
        span,
        reverse: false,
        limit: expansionPageEntries,
        readsDocuments: false
      })
      span = page.rest
      for (const [storedKey, key] of page.entries) {
        const term = termIn(index, storedKey, key)
        if (terms.add(term).size > termsMax) return undefined
        span &&= { start: behind(term), end: span.end }
      }
    }
  }
  return [...terms].map((term) => Condition.ofTerm(index, attribute, term))
}
