// The ways of finding the candidates of a query: a range of the keys, a range of an index, the union of such ranges, or
// a merge of equalities. An index that is not complete offers none.

import type { Steps } from '../../base/source.ts'
import { intersection, isEmpty, prefixed, type Span } from '../model/spans.ts'
import { isKeyedByTerm, storedKeyOf } from '../model/stored-index.ts'
import { Condition } from './condition.ts'
import { hasFewTerms, isMergeable, Merge } from './merge.ts'
import { childrenOf, isIndexed, type Predicate } from './predicate.ts'
import { type Candidates, Chain, type Ranges, Scan } from './scan.ts'
import type { Selection } from './selection.ts'

/** An access path: an indexed predicate that all matches meet, or the range of the keys. */
export type Path = Predicate | 'keys'

/** Ranges whose union has all candidates of a path. */
export interface Cover {
  readonly path: Path
  readonly parts: readonly Ranges[]
  readonly keys: number
}

export function spansOf(condition: Condition, { keys, order, query, reverse }: Selection): Span[] {
  const { index, terms } = condition
  let spans = terms === undefined || isKeyedByTerm(index) ? condition.spans : terms.map((term) => prefixed(term, keys))
  if (condition === order && query.after !== undefined) {
    // The key of the cursor is included, because it may be a term that another entry has taken since.
    const key = storedKeyOf(index, query.after.term, query.after.key)
    const rest = reverse ? { start: '', end: `${key}\0` } : { start: key, end: undefined }
    spans = spans.map((span) => intersection(span, rest))
  }
  return spans.filter((span) => !isEmpty(span))
}

const isInKeyOrder = (predicate: Predicate): boolean =>
  isMergeable(predicate, false) && (!(predicate instanceof Condition) || predicate.term !== undefined)

export class Plans {
  /** The paths of which one may be the smallest. */
  readonly paths: readonly Path[]
  /** The paths whose intersection is in the order of the result; none if that has no index. */
  readonly inOrder: readonly Path[]
  readonly #inKeyOrder: readonly Path[]
  readonly #selection: Selection
  #keysCounted = 0
  #merge: Merge | undefined

  constructor(selection: Selection) {
    const { conjuncts, order, query } = selection
    this.#selection = selection
    const indexed = conjuncts.filter(isIndexed)
    const equalities = indexed.filter(isInKeyOrder)
    while (equalities.length > 1 && !hasFewTerms(equalities)) equalities.length >>= 1
    const whole = query.all?.index.isComplete === true ? query.all : 'keys'
    this.#inKeyOrder = equalities.length > 0 ? equalities : [whole]
    if (order === undefined) this.inOrder = this.#inKeyOrder
    else this.inOrder = order.index.isComplete && query.order?.isUnindexed !== true ? [order] : []
    // The range of the keys contains that of each equality, and `all` has the documents of every other path.
    const isWholeUseful =
      whole === 'keys' ? this.inOrder !== equalities : indexed.length === 0 && this.inOrder.length === 0
    this.paths = isWholeUseful ? [...indexed, whole] : indexed
  }

  get keysVisited(): number {
    return this.#keysCounted + (this.#merge?.keysVisited ?? 0)
  }

  /** Returns the path with the fewest keys, or undefined if all have more than `keysMax`. */
  *smallest(keysMax: number, paths: readonly Path[] = this.paths): Steps<Cover | undefined> {
    let best: Cover | undefined
    for (const path of paths) {
      const cover = yield* this.#coverOf(path, best?.keys ?? keysMax)
      if (cover !== undefined && (best === undefined || cover.keys < best.keys || this.inOrder.includes(path)))
        best = cover
    }
    return best
  }

  *#coverOf(path: Path, keysMax: number): Steps<Cover | undefined> {
    let keys = 0
    if (path === 'keys' || path instanceof Condition) {
      const ranges = this.#rangesOf(path)
      for (const span of ranges.spans) {
        keys += yield* this.#selection.reader.estimate({ index: ranges.condition?.index, span }, keysMax - keys)
        if (keys > keysMax) break
      }
      this.#keysCounted += keys
      return keys > keysMax ? undefined : { path, parts: [ranges], keys }
    }
    if ('and' in path) return yield* this.smallest(keysMax, path.and.filter(isIndexed))
    const parts: Ranges[] = []
    for (const child of childrenOf(path)) {
      const cover = yield* this.#coverOf(child, keysMax - keys)
      if (cover === undefined) return undefined
      keys += cover.keys
      for (const part of cover.parts) parts.push(part)
    }
    return { path, parts, keys }
  }

  #rangesOf(path: Condition | 'keys'): Ranges {
    if (path !== 'keys') return { condition: path, spans: spansOf(path, this.#selection) }
    const { keys, query } = this.#selection
    const spans = query.all?.index.definition.keys.map((span) => intersection(span, keys)) ?? [keys]
    return { condition: undefined, spans: spans.filter((span) => !isEmpty(span)) }
  }

  /** A document is taken from the first part that has it, so the result does not depend on remembered keys. */
  candidatesOf({ parts }: Cover, readsDocuments = true): Candidates {
    const { reader, reverse } = this.#selection
    const earlier: Condition[] = []
    return new Chain((at) => {
      if (at > 0) earlier.push(parts[at - 1]?.condition as Condition)
      const part = parts[at]
      return part && new Scan(reader, { ...part, readsDocuments }, reverse, earlier)
    })
  }

  candidatesInOrder(): Candidates {
    const { order, missingTerm } = this.#selection
    const present = this.#intersect(this.inOrder)
    if (missingTerm === undefined) return present
    const parts = [present, this.#intersect(this.#inKeyOrder, [order as Condition])]
    return new Chain((at) => parts[at])
  }

  #intersect(paths: readonly Path[], earlier?: readonly Condition[]): Candidates {
    const { reader, reverse } = this.#selection
    const first = paths[0]
    if (paths.length === 1 && (first === 'keys' || first instanceof Condition))
      return new Scan(reader, this.#rangesOf(first), reverse, earlier)
    this.#merge = new Merge(this.#selection, paths as Predicate[], earlier)
    return this.#merge
  }
}
