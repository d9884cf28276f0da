// Merge: the keys that meet a tree of equalities, in their order, without reading a document. The index entries of one
// term are sorted by key. So the merge holds one page for each term, and skips to the first key that could still match.

import type { Steps } from '../../base/source.ts'
import { intersection, isEmpty, prefixed, type Span } from '../model/spans.ts'
import { isKeyedByTerm, type StoredIndex } from '../model/stored-index.ts'
import { Condition } from './condition.ts'
import { childrenOf, conditionsIn, type Predicate } from './predicate.ts'
import type { IndexEntry } from './reader.ts'
import type { Candidates } from './scan.ts'
import type { Candidate, Selection } from './selection.ts'

/** Each key costs a comparison with every term. With more terms, it is cheaper to read the documents. */
const termsMax = 128
const pageEntries = 64

interface Term {
  readonly kind: 'term'
  readonly index: StoredIndex
  readonly term: string
  entries: readonly IndexEntry[]
  at: number
  rest: Span | undefined
}

type Node = Term | { readonly kind: 'and' | 'or' | 'not'; readonly children: readonly Node[] }

/** `isExact`: the indexes have no orphans. Otherwise the entries under a `not` would exclude documents that match. */
export function isMergeable(predicate: Predicate, isExact: boolean): boolean {
  if (predicate instanceof Condition)
    return predicate.terms !== undefined && predicate.index.isComplete && !isKeyedByTerm(predicate.index)
  if ('test' in predicate || ('not' in predicate && !isExact)) return false
  const children = childrenOf(predicate)
  return children.every((child) => isMergeable(child, isExact)) && hasFewTerms(children)
}

export const hasFewTerms = (predicates: readonly Predicate[]): boolean =>
  conditionsIn(predicates).reduce((sum, { terms }) => sum + (terms?.length ?? 0), 0) <= termsMax

export class Merge implements Candidates {
  keysVisited = 0
  readonly #selection: Selection
  readonly #earlier: readonly Condition[] | undefined
  readonly #terms: Term[] = []
  readonly #root: Node
  /** No key before this one is left. */
  #target: string | undefined
  #isTargetDone = false
  #isAtEnd = false

  /** REQUIRES: all conjuncts are mergeable, and one is indexed. */
  constructor(selection: Selection, conjuncts: readonly Predicate[], earlier?: readonly Condition[]) {
    this.#selection = selection
    this.#earlier = earlier
    this.#root = this.#nodeOf({ and: conjuncts })
  }

  #nodeOf(predicate: Predicate): Node {
    if (!(predicate instanceof Condition)) {
      const kind = 'and' in predicate ? 'and' : 'or' in predicate ? 'or' : 'not'
      return { kind, children: childrenOf(predicate).map((child) => this.#nodeOf(child)) }
    }
    const { index, terms = [] } = predicate
    const { keys } = this.#selection
    const children = terms.map(
      (term): Term => ({ kind: 'term', index, term, entries: [], at: 0, rest: prefixed(term, keys) })
    )
    this.#terms.push(...children)
    return children.length === 1 ? (children[0] as Term) : { kind: 'or', children }
  }

  take(): Candidate | undefined {
    const terms = this.#terms
    for (let isOver = false; !isOver && !this.#isAtEnd; ) {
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

  // Returns false if the term needs its next page.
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
    const { entries, rest } = yield* reader.page({ index, span, reverse, limit: pageEntries, readsDocuments: false })
    const tracker = reader.track({ index, span }, reverse)
    if (tracker !== undefined) for (const [storedKey] of entries) tracker.pass(storedKey)
    if (rest === undefined) tracker?.end()
    this.keysVisited += entries.length
    term.entries = entries
    term.at = 0
    term.rest = rest
  }

  // The first key for which the node may hold: undefined if there is none, and null if it may be any.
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
