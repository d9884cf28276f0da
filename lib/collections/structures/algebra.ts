// Unions, intersections and differences of sets and sorted sets, with bounded memory. The members of a set have the score 1.

import type { Steps } from '../../base/source.ts'
import { inMemoryMax, ScoreArray } from './score-array.ts'
import type { Scored } from './scores.ts'
import { compareIntegers, StoredSet } from './set.ts'
import { isBefore, StoredSortedSet } from './sorted-set.ts'
import { announce, type CollectionStore, drain, mapped, type Reader } from './store.ts'

export type SetOperation = 'union' | 'intersection' | 'difference'
export type Aggregate = 'sum' | 'min' | 'max'

export interface Operand {
  readonly collection: StoredSet | StoredSortedSet
  /** The factor for its scores. */
  readonly weight: number
  /** Each member counts with the score 1, as in a set. */
  readonly ignoresScores?: boolean
}

export interface Combination {
  readonly operation: SetOperation
  /** At least one. */
  readonly operands: readonly Operand[]
  readonly aggregate: Aggregate
}

/** The elements of the result, each once and in no particular order. */
export function combine({ operation, operands, aggregate }: Combination): Reader<Scored> {
  if (operation === 'union') return union(ofUnion(operands), aggregate)
  if (operation === 'intersection') return intersection(bySize(operands), aggregate)
  const [first, ...others] = operands as [Operand, ...Operand[]]
  return filtered(first, [], others.filter(hasElements), (_, score) => score)
}

/** The size of the result, but at most `limit` unless that is 0. */
export function* countOf(combination: Combination, limit = 0): Steps<number> {
  let count = 0
  yield* drain(combine(combination), () => ++count !== limit)
  return count
}

/** Adds the result to an empty collection. @see Collection.build */
export function* combineInto(target: StoredSet | StoredSortedSet, combination: Combination): Steps<void> {
  const { operation, operands, aggregate } = combination
  // The target merges the members of a union, so each operand is read once however many there are.
  const isUnion = operation === 'union'
  const reader = isUnion ? chained(ofUnion(operands), weighted) : combine(combination)
  const merge = (before: number, score: number): number => aggregated(aggregate, before, score)
  if (target instanceof StoredSortedSet) yield* target.addAsWhole(reader, { tellsZerosApart: true, merge })
  else yield* target.addAll(mapped(reader, ({ member }) => member))
}

export interface Ordered {
  readonly count: number
  readonly reader: Reader<Scored>
}

/** Sorts distinct elements as a sorted set does. If they do not fit into memory, it reads them several times. */
export function* inOrder(store: CollectionStore, read: () => Reader<Scored>): Steps<Ordered> {
  let pass = yield* sortFirst(store, read(), undefined)
  function* reader(): Steps<readonly Scored[] | undefined> {
    const elements = yield* pass.reader()
    if (elements !== undefined || pass.last === undefined) return elements
    pass = yield* sortFirst(store, read(), pass.last)
    return []
  }
  return { count: pass.count, reader }
}

/** Counts all elements, and sorts those after `after`. If they do not fit into memory, the reader ends with `last`. */
function* sortFirst(
  store: CollectionStore,
  reader: Reader<Scored>,
  after: Scored | undefined
): Steps<Ordered & { readonly last: Scored | undefined }> {
  let held = new ScoreArray(store)
  let count = 0
  let last: Scored | undefined
  for (let elements = yield* reader(); elements !== undefined; elements = yield* reader()) {
    count += elements.length
    for (const element of elements)
      if ((!after || isBefore(after, element)) && (!last || isBefore(element, last)))
        held.push(element.member, element.score)
    if (!held.isFull) continue
    const kept = new ScoreArray(store)
    yield* drain(held.reader(yield* held.order()), ({ member, score }) => {
      kept.push(member, score)
      return kept.size < 0.75 * inMemoryMax.size && kept.bytes < 0.75 * inMemoryMax.bytes
    })
    held = kept
    last = kept.at(kept.size - 1)
  }
  return { count, reader: held.reader(yield* held.order()), last }
}

/** Redis adds the scores in this order, which decides how sums are rounded. */
const bySize = (operands: readonly Operand[]): Operand[] =>
  operands.toSorted((a, b) => a.collection.size - b.collection.size)

const hasElements = ({ collection }: Operand): boolean => collection.size > 0

/** Without the empty operands, unless all are empty. */
const ofUnion = (operands: readonly Operand[]): Operand[] =>
  bySize(operands.some(hasElements) ? operands.filter(hasElements) : operands.slice(0, 1))

const weigh = ({ weight, ignoresScores }: Operand, score: number): number =>
  ignoresScores === true ? weight : score * weight

function aggregated(aggregate: Aggregate, sum: number, score: number): number {
  if (aggregate === 'sum') return orZero(sum + score)
  return (aggregate === 'min' ? score < sum : score > sum) ? score : sum
}

const orZero = (score: number): number => (Number.isNaN(score) ? 0 : score)

function weighted({ collection, weight, ignoresScores }: Operand): Reader<Scored> {
  announce(collection.store, collection.size)
  const reader: Reader<Buffer | Scored> = collection.reader()
  const scored = (element: Buffer | Scored): Scored =>
    element instanceof Uint8Array
      ? { member: element, score: weight }
      : { member: element.member, score: ignoresScores === true ? weight : orZero(element.score * weight) }
  return mapped(reader, scored)
}

function scoreIn({ collection }: Operand, member: Buffer): number | undefined {
  if (collection instanceof StoredSortedSet) return collection.scoreOf(member)
  return collection.has(member) ? 1 : undefined
}

/** Returns the new score, or undefined to drop the member. `found` is its score in `other`, without the weight. */
type Rule = (other: Operand, score: number, found: number | undefined) => number | undefined

/** The elements of `first` that are in none of `without`, after the rule was applied for each of `others`. */
function filtered(first: Operand, others: readonly Operand[], without: readonly Operand[], rule: Rule): Reader<Scored> {
  const reader = weighted(first)
  const all = [...without, ...others]
  return function* () {
    let elements = yield* reader()
    for (const [i, other] of all.entries()) {
      if (elements === undefined || elements.length === 0) break
      const kept: Scored[] = []
      const given = elements
      const members = given.map(({ member }) => member)
      yield* other.collection.lookUpEach(members, (member, index) => {
        const { score } = given[index] as Scored
        const found = scoreIn(other, member)
        const next = i >= without.length ? rule(other, score, found) : found === undefined ? score : undefined
        if (next !== undefined) kept.push({ member, score: next })
      })
      elements = kept
    }
    return elements
  }
}

function intersection([first, ...others]: readonly Operand[], aggregate: Aggregate): Reader<Scored> {
  return filtered(first as Operand, others, [], (operand, score, found) =>
    found === undefined ? undefined : aggregated(aggregate, score, weigh(operand, found))
  )
}

/** A small union is merged in memory. In a large one, each member is looked up in the other operands. */
function union(operands: readonly Operand[], aggregate: Aggregate): Reader<Scored> {
  const rule: Rule = (operand, score, found) =>
    found === undefined ? score : aggregated(aggregate, score, orZero(weigh(operand, found)))
  const newIn = (first: Operand, i: number) => filtered(first, operands.slice(i + 1), operands.slice(0, i), rule)
  let reader: Reader<Scored> | undefined
  return function* () {
    reader ??= (yield* merged(operands, aggregate)) ?? chained(operands, newIn)
    return yield* reader()
  }
}

/** Undefined if the result is too large. */
function* merged(operands: readonly Operand[], aggregate: Aggregate): Steps<Reader<Scored> | undefined> {
  const { store, size } = (operands.at(-1) as Operand).collection
  if (size > inMemoryMax.size) return undefined
  const held = new ScoreArray(store, true)
  yield* drain(chained(operands, weighted), ({ member, score }) => {
    const index = held.indexOf(member)
    if (index < 0) held.push(member, score)
    else held.scores[index] = aggregated(aggregate, held.scores[index] as number, score)
    store.spend(1)
    return !held.isFull
  })
  if (held.isFull) return undefined
  if (held.size > ascendingSizeMax || !operands.every(hasOnlyIntegers)) return held.reader()
  store.spend(held.size)
  const members = Array.from({ length: held.size }, (_, i) => held.memberAt(i))
  const indexes = Int32Array.from(members.keys())
  return held.reader(indexes.sort((a, b) => compareIntegers(members[a] as Buffer, members[b] as Buffer)))
}

/** By default, Redis returns a union of up to this many integers in ascending order. */
const ascendingSizeMax = 512

const hasOnlyIntegers = ({ collection }: Operand): boolean => collection instanceof StoredSet && collection.isCompact

function chained(operands: readonly Operand[], read: (operand: Operand, i: number) => Reader<Scored>): Reader<Scored> {
  let index = 0
  let reader: Reader<Scored> | undefined
  return function* () {
    if (reader === undefined && index === operands.length) return undefined
    reader ??= read(operands[index] as Operand, index++)
    const elements = yield* reader()
    if (elements === undefined) reader = undefined
    return elements ?? []
  }
}
