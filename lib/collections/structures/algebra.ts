// Unions, intersections and differences of sets and sorted sets, with bounded memory. The members of a set have the score 1.

import { noBytes } from '../../base/empty.ts'
import type { Steps } from '../../base/source.ts'
import { BTree } from './b-tree.ts'
import { keyBytesOf } from './nodes.ts'
import { itemOf, Position, type Scored, scoredOf } from './scores.ts'
import type { StoredSet } from './set.ts'
import { StoredSortedSet } from './sorted-set.ts'
import { announce, type CollectionStore, drain, each, type Reader, readerOf } from './store.ts'

export type SetOperation = 'union' | 'intersection' | 'difference'
export type Aggregate = 'sum' | 'min' | 'max'

export interface Operand {
  readonly collection: StoredSet | StoredSortedSet
  /** The factor for its scores. */
  readonly weight: number
}

export interface Combination {
  readonly operation: SetOperation
  /** At least one. */
  readonly operands: readonly Operand[]
  readonly aggregate: Aggregate
}

/** The most that a union merges, or that a pass of `inOrder` sorts, in memory. */
const inMemoryMax = { size: 100_000, bytes: 16 * 2 ** 20 } as const
const elementsPerRead = 256

/** The elements of the result, each once and in no particular order. */
export function combine({ operation, operands, aggregate }: Combination): Reader<Scored> {
  if (operation === 'union') return union(bySize(operands), aggregate)
  if (operation === 'intersection') return intersection(bySize(operands), aggregate)
  const [first, ...others] = operands as [Operand, ...Operand[]]
  return filtered(first, [], others, (_, score) => score)
}

/** The size of the result, but at most `limit` unless that is 0. */
export function* countOf(combination: Combination, limit = 0): Steps<number> {
  let count = 0
  yield* drain(combine(combination), () => ++count !== limit)
  return count
}

/** Adds the result to an empty collection. @see Collection.fill */
export function* combineInto(target: StoredSet | StoredSortedSet, combination: Combination): Steps<void> {
  const { operation, operands, aggregate } = combination
  // The target merges the members of a union, so each operand is read once however many there are.
  const isUnion = operation === 'union'
  const reader = isUnion ? chained(bySize(operands).map((operand) => () => weighted(operand))) : combine(combination)
  if (target instanceof StoredSortedSet) {
    return yield* target.fillAsWhole(reader, (element) => {
      const before = isUnion ? target.scoreOf(element.member) : undefined
      const score = before === undefined ? element.score : aggregated(aggregate, before, element.score)
      target.add(element.member, score, { tellsZerosApart: true })
      return element
    })
  }
  yield* target.fill(reader, ({ member }) => {
    target.insert(member)
    return member
  })
}

/** Sorts distinct elements as a sorted set does. If they do not fit into memory, it reads them several times. */
export function inOrder(store: CollectionStore, read: () => Reader<Scored>): Reader<Scored> {
  let [tree, rank, isLastPass] = [scratchTree(store), 0, false]
  return function* () {
    if (rank === tree.size) {
      if (isLastPass) return undefined
      const last = rank === 0 ? undefined : tree.read(rank - 1, 1)[0]
      tree = scratchTree(store)
      rank = 0
      isLastPass = yield* sortFirst(store, read(), tree, last)
    }
    if (store.isSliceOver) yield
    const items = rank < tree.size ? tree.read(rank, elementsPerRead) : []
    rank += items.length
    return items.map(scoredOf)
  }
}

/** Fills the tree with the first elements after an item. Returns whether it has taken all. */
function* sortFirst(
  store: CollectionStore,
  reader: Reader<Scored>,
  tree: BTree,
  last: Buffer | undefined
): Steps<boolean> {
  const start = last && new Position(last, 'both', true)
  let end: Position | undefined
  let bytes = 0
  const add = ({ member, score }: Scored): void => {
    const item = itemOf(score, member)
    if (start?.isAfter(item, 0, item.length, true) === true || end?.isAfter(item, 0, item.length, true) === false)
      return
    tree.step(() => tree.insert(tree.search(new Position(item, 'both', false)), item))
    bytes += item.length
    while (tree.size > inMemoryMax.size || (bytes > inMemoryMax.bytes && tree.size > 1)) {
      const dropped = tree.read(tree.size - 1, 1)[0] as Buffer
      tree.step(() => tree.remove(tree.seek(tree.size - 1), 1))
      bytes -= dropped.length
      end = new Position(dropped, 'both', false)
    }
  }
  for (let all = yield* reader(); all !== undefined; all = yield* reader()) yield* each(store, all, add)
  return end === undefined
}

/** Its pages are never written. */
function scratchTree(store: CollectionStore): BTree {
  return new BTree(
    { store, key: noBytes, id: undefined },
    { isPacked: true, content: noBytes, size: 0, nextPage: 0 },
    keyBytesOf.item
  )
}

/** Redis adds the scores in this order, which decides how sums are rounded. */
const bySize = (operands: readonly Operand[]): Operand[] =>
  operands.toSorted((a, b) => a.collection.size - b.collection.size)

function aggregated(aggregate: Aggregate, sum: number, score: number): number {
  if (aggregate === 'sum') return orZero(sum + score)
  return (aggregate === 'min' ? score < sum : score > sum) ? score : sum
}

const orZero = (score: number): number => (Number.isNaN(score) ? 0 : score)

function weighted({ collection, weight }: Operand): Reader<Scored> {
  announce(collection.store, collection.size)
  const reader: Reader<Buffer | Scored> = collection.reader()
  const scored = (element: Buffer | Scored): Scored =>
    element instanceof Uint8Array
      ? { member: element, score: weight }
      : { member: element.member, score: orZero(element.score * weight) }
  return function* () {
    return (yield* reader())?.map(scored)
  }
}

function scoreIn({ collection }: Operand, member: Buffer): number | undefined {
  if (collection instanceof StoredSortedSet) return collection.scoreOf(member)
  return collection.has(member) ? 1 : undefined
}

/** Returns the new score, or undefined to drop the member. `found` is its score in `other`, without the weight. */
type Rule = (other: Operand, score: number, found: number | undefined) => number | undefined

/** The elements of `first` that are in none of `without`, after the rule was applied for each of `others`. */
function filtered(first: Operand, others: readonly Operand[], without: readonly Operand[], rule: Rule): Reader<Scored> {
  const { store } = first.collection
  const reader = weighted(first)
  const all = [...without, ...others]
  return function* () {
    let elements = yield* reader()
    for (const [i, other] of all.entries()) {
      if (elements === undefined || elements.length === 0) break
      const kept: Scored[] = []
      yield* each(store, elements, ({ member, score }) => {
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
  return filtered(first as Operand, others, [], ({ weight }, score, found) =>
    found === undefined ? undefined : aggregated(aggregate, score, found * weight)
  )
}

/** A small union is merged in memory. In a large one, each member is looked up in the other operands. */
function union(operands: readonly Operand[], aggregate: Aggregate): Reader<Scored> {
  const rule: Rule = ({ weight }, score, found) =>
    found === undefined ? score : aggregated(aggregate, score, orZero(found * weight))
  const readers = operands.map((first, i) => () => filtered(first, operands.slice(i + 1), operands.slice(0, i), rule))
  let reader: Reader<Scored> | undefined
  return function* () {
    reader ??= (yield* merged(operands, aggregate)) ?? chained(readers)
    return yield* reader()
  }
}

/** Undefined if the result is too large. */
function* merged(operands: readonly Operand[], aggregate: Aggregate): Steps<Reader<Scored> | undefined> {
  const { store, size } = (operands.at(-1) as Operand).collection
  if (size > inMemoryMax.size) return undefined
  const scores = new Map<string, number>()
  let bytes = 0
  const fits = (): boolean => scores.size <= inMemoryMax.size && bytes <= inMemoryMax.bytes
  yield* drain(chained(operands.map((operand) => () => weighted(operand))), ({ member, score }) => {
    const name = member.toString('latin1')
    const before = scores.get(name)
    scores.set(name, before === undefined ? score : aggregated(aggregate, before, score))
    if (before === undefined) bytes += name.length
    store.spend(1)
    return fits()
  })
  if (!fits()) return undefined
  const entries = scores.entries()
  return readerOf(store, () => {
    const elements: Scored[] = []
    for (const [name, score] of entries)
      if (elements.push({ member: Buffer.from(name, 'latin1'), score }) === elementsPerRead) break
    store.spend(elements.length)
    return elements.length === 0 ? undefined : elements
  })
}

function chained<Element>(readers: readonly (() => Reader<Element>)[]): Reader<Element> {
  let index = 0
  let reader: Reader<Element> | undefined
  return function* () {
    reader ??= readers[index++]?.()
    if (reader === undefined) return undefined
    const elements = yield* reader()
    if (elements === undefined) reader = undefined
    return elements ?? []
  }
}
